package api

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// currentTime is how long a request waits until a node that was just started knows who may do what.
const currentTime = time.Second

// ErrNotCurrent is an error of Start. It ends the connection: the client turns to another node, or comes again.
var ErrNotCurrent = errors.New("this node was just started, and does not know yet who may do what: only super users get in")

// admit does what is the same for all requests where rights count. It waits until this node knows
// them, and judges requests that are about the cluster as a whole. It returns the answer for who
// lacks the right. An error ends the connection.
func (a *API) admit(ctx context.Context, req *Request) (refusal kmsg.Response, err error) {
	r, n := a.rights, req.entry.needs
	if r == nil || n.nothing {
		return nil, nil
	}
	if !a.cluster.Current() && !r.tells && !r.super(req.Principal) {
		ctx, cancel := context.WithTimeout(ctx, currentTime)
		defer cancel()
		if a.cluster.AwaitCurrent(ctx); !a.cluster.Current() {
			return nil, ErrNotCurrent
		}
	}
	if n.cluster == 0 || n.topic != 0 || n.group != 0 || n.transaction != 0 {
		return nil, nil
	}
	resp := req.Body.ResponseKind()
	if req.entry.judges || !hasError(resp) {
		return nil, nil // each part of the answer has its own error
	}
	if err := a.mayCluster(req); err != nil {
		setError(resp, a.code(req, err), message(err))
		return resp, nil
	}
	return nil, nil
}

// hasError reports whether there is an error code for the whole of a response.
func hasError(resp kmsg.Response) bool {
	return reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").IsValid()
}

func setError(resp kmsg.Response, code int16, text *string) {
	to := reflect.ValueOf(resp).Elem()
	to.FieldByName("ErrorCode").SetInt(int64(code))
	if m := to.FieldByName("ErrorMessage"); m.IsValid() {
		m.Set(reflect.ValueOf(text))
	}
}
