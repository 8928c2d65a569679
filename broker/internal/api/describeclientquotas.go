package api

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
)

// DescribeClientQuotas (key 48), versions 0 to 1.
//
// Any node answers, with all changes that were made when it is asked. Without components all quotas are found. A strict request finds none that
// has parts which it does not name.
func init() {
	register(kmsg.NewPtrDescribeClientQuotasRequest, 0, 1, "Shows the quotas of users and client ids.", needs{cluster: toDescribeConfigs}, later((*API).describeClientQuotas))
}

func (a *API) describeClientQuotas(ctx context.Context, req *Request, body *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	matches, err := quotaFilter(body)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = a.code(req, err), message(err)
		return resp // nil entries are for errors
	}
	a.catchUp(ctx, req)
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	for _, q := range a.cluster.Quotas().All() {
		if matches(q.Target) {
			resp.Entries = append(resp.Entries, describedQuota(q))
		}
	}
	return resp
}

func describedQuota(q access.Quota) kmsg.DescribeClientQuotasResponseEntry {
	e := kmsg.NewDescribeClientQuotasResponseEntry()
	add := func(kind string, p access.Part) {
		if p == (access.Part{}) {
			return
		}
		re := kmsg.NewDescribeClientQuotasResponseEntryEntity()
		re.Type = kind
		if !p.Default {
			re.Name = &p.Name
		}
		e.Entity = append(e.Entity, re)
	}
	add(userEntity, q.User)
	add(clientEntity, q.Client)
	for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
		value := kmsg.NewDescribeClientQuotasResponseEntryValue()
		value.Key, value.Value = name, q.Limits[name]
		e.Values = append(e.Values, value)
	}
	return e
}

// quotaFilter returns what a request looks for.
func quotaFilter(body *kmsg.DescribeClientQuotasRequest) (func(access.Target) bool, error) {
	parts := map[string]func(access.Part) bool{}
	for _, c := range body.Components {
		if _, again := parts[c.EntityType]; again {
			return nil, fmt.Errorf("the filter names %q twice: %w", c.EntityType, kerr.InvalidRequest)
		}
		match, err := quotaMatch(c)
		if err != nil {
			return nil, err
		}
		parts[c.EntityType] = match
	}
	if parts["ip"] != nil && len(parts) > 1 {
		return nil, fmt.Errorf("no quota is for addresses and for users or client ids at once: %w", kerr.InvalidRequest)
	}
	fits := func(kind string, p access.Part) bool {
		match, asked := parts[kind]
		if !asked {
			return !body.Strict || p == (access.Part{})
		}
		return match(p)
	}
	return func(t access.Target) bool {
		return parts["ip"] == nil && fits(userEntity, t.User) && fits(clientEntity, t.Client)
	}, nil
}

func quotaMatch(c kmsg.DescribeClientQuotasRequestComponent) (func(access.Part) bool, error) {
	switch c.EntityType {
	case userEntity, clientEntity, "ip":
	default:
		return nil, fmt.Errorf("quotas are for %s and %s, not for %q: %w", userEntity, clientEntity, c.EntityType, kerr.UnsupportedVersion)
	}
	switch {
	case c.MatchType == kmsg.QuotasMatchTypeExact && c.Match != nil:
		return func(p access.Part) bool { return p == access.Part{Name: *c.Match} }, nil
	case c.MatchType == kmsg.QuotasMatchTypeDefault:
		return func(p access.Part) bool { return p.Default }, nil
	case c.MatchType == kmsg.QuotasMatchTypeAny:
		return func(p access.Part) bool { return p != access.Part{} }, nil
	}
	return nil, fmt.Errorf("the filter for %s has an unknown match type %d, or no name: %w", c.EntityType, c.MatchType, kerr.InvalidRequest)
}
