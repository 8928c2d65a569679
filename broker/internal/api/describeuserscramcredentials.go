package api

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeUserScramCredentials (key 50), version 0.
//
// Any node answers, with mechanisms and iterations only, and with all changes that were made when it is asked. Who asks for nobody hears of all users. A user that
// there is not is RESOURCE_NOT_FOUND.
//
// Who may not ask hears that for each user, or for one without a name. librdkafka frees the text of an error for
// the whole answer, which is not its own, and crashes.
func init() {
	register(kmsg.NewPtrDescribeUserSCRAMCredentialsRequest, 0, 0, "Lists users who have passwords.", needs{cluster: toDescribe}, later((*API).describeUserSCRAMCredentials), judging())
}

func (a *API) describeUserSCRAMCredentials(ctx context.Context, req *Request, body *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	refused := a.mayCluster(req)
	if refused == nil {
		a.catchUp(ctx, req)
	}
	users := a.cluster.Users()
	names := slices.Sorted(maps.Keys(users))
	if refused != nil {
		users, names = nil, []string{""}
	}
	if len(body.Users) > 0 {
		names = nil
		for _, u := range distinct(body.Users, func(u kmsg.DescribeUserSCRAMCredentialsRequestUser) string { return u.Name }) {
			names = append(names, u.Name)
		}
	}
	for _, name := range names {
		rr := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		rr.User = name
		user := users[name]
		if user == nil {
			err := firstError(refused, fmt.Errorf("user %q has no credentials: %w", name, kerr.ResourceNotFound))
			rr.ErrorCode, rr.ErrorMessage = a.code(req, err), message(err)
		}
		for _, number := range []int8{1, 2} {
			if c, ok := user.For(mechanisms[number]); ok {
				info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
				info.Mechanism, info.Iterations = number, int32(c.Iterations)
				rr.CredentialInfos = append(rr.CredentialInfos, info)
			}
		}
		resp.Results = append(resp.Results, rr)
	}
	return resp
}
