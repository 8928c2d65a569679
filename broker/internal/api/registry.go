package api

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/wire"
)

// Wait waits for what the start of a handler has begun and returns the
// response; nil when the protocol has none (Produce with acks=0).
type Wait func() kmsg.Response

// handler starts to answer a request. It is called in the order in which
// requests arrived on a connection and must not block.
type handler func(a *API, ctx context.Context, req *Request) Wait

// entry is one API in the registry.
type entry struct {
	blank      func() kmsg.Request // returns a request with the protocol's defaults
	min, max   int16               // versions that are served
	advertised int16               // smallest version that ApiVersions names; min except for Produce
	most       int                 // elements of all arrays in a request
	remark     string
	needs      needs
	start      handler
	// refuse answers a version out of range with the protocol's own error;
	// nil when the protocol has no place for one in that version. The
	// request's Body is nil if kmsg does not know the version either.
	refuse func(a *API, req *Request) kmsg.Response
	judges bool // the handler itself judges who may ask about the cluster
}

// registry is filled by the init functions of the APIs' files and read-only
// afterwards.
var registry = map[int16]*entry{}

// option changes an entry from what most APIs need.
type option func(*entry)

// advertiseFrom lets ApiVersions name versions below those that are served.
func advertiseFrom(v int16) option { return func(e *entry) { e.advertised = v } }

// naming sets how many elements a request may have, where each costs much.
func naming(most int) option { return func(e *entry) { e.most = most } }

// refuseWith sets the answer to versions out of range.
func refuseWith(f func(a *API, req *Request) kmsg.Response) option {
	return func(e *entry) { e.refuse = f }
}

// judging leaves it to the handler to judge who may ask about the cluster, and to say so in its answer.
func judging() option { return func(e *entry) { e.judges = true } }

// register adds the API whose requests blank makes, served from version lowest to version highest.
// (kmsg's own list of requests would bring those of all APIs into the program.) remark says in a sentence or two
// what it does, for docs/kafka-apis.md. needs are the rights that clients must have (authorize.go). It is for init functions,
// so what would be a programming error panics at start.
func register[B kmsg.Request](blank func() B, lowest, highest int16, remark string, needs needs, start handler, options ...option) {
	key := blank().Key()
	if registry[key] != nil {
		panic(fmt.Sprintf("api %s registered twice", kmsg.NameForKey(key)))
	}
	if known := blank().MaxVersion(); highest > known {
		panic(fmt.Sprintf("api %s: version %d is beyond %d, the highest that can be encoded", kmsg.NameForKey(key), highest, known))
	}
	if needs.none() {
		panic(fmt.Sprintf("api %s has no rule for who may use it", kmsg.NameForKey(key)))
	}
	e := &entry{blank: anyRequest(blank), min: lowest, max: highest, advertised: lowest, most: wire.MaxElements, remark: remark, needs: needs, start: start}
	for _, o := range options {
		o(e)
	}
	registry[key] = e
}

// Served is an API in the registry.
type Served struct {
	Key             int16
	Name            string
	Lowest, Highest int16 // versions
	Remark          string
	Rights          string // that clients need, where they need any
}

// AllServed lists the registry by key.
func AllServed() (all []Served) {
	for _, key := range slices.Sorted(maps.Keys(registry)) {
		e := registry[key]
		all = append(all, Served{Key: key, Name: kmsg.NameForKey(key), Lowest: e.min, Highest: e.max, Remark: e.remark, Rights: e.needs.String()})
	}
	return all
}

// answerer answers a request with a body of type B.
type answerer[B kmsg.Request] func(a *API, ctx context.Context, req *Request, body B) kmsg.Response

// later is the handler of an API that does all its work while it is waited for. Its requests take
// effect in the order of their answers. The ctx ends at the request's deadline (Request.bounded).
func later[B kmsg.Request](f answerer[B]) handler {
	return func(a *API, ctx context.Context, req *Request) Wait {
		body, ok := req.Body.(B)
		if !ok {
			panic(fmt.Sprintf("api %s registered with a handler for %T", req.Name(), body))
		}
		return func() kmsg.Response {
			ctx, cancel := req.bounded(ctx)
			defer cancel()
			return f(a, ctx, req, body)
		}
	}
}
