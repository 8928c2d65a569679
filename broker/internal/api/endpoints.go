package api

import "lockstep/broker/internal/controller"

// endpoint is where the client of req dials a broker; ok is false when that has no listener of
// the name that the client uses.
func endpoint(b controller.Broker, req *Request) (e controller.Endpoint, ok bool) {
	return b.At(req.ListenerName, req.Listener == Local)
}

// shown is endpoint for a list of brokers: on the local-read listener this node is all
// there is.
func (a *API) shown(b controller.Broker, req *Request) (e controller.Endpoint, ok bool) {
	if req.Listener == Local && b.ID != a.Config.NodeID {
		return e, false
	}
	return endpoint(b, req)
}

// optional is s for a nullable field, in which "" means none.
func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// leaderSet collects the leaders that an answer names, for their endpoints go
// with it once (KIP-951).
type leaderSet map[int32]struct{}

func (s leaderSet) add(node int32) { s[node] = struct{}{} }

// endpointsOf returns the alive brokers of the set, with the address that the client of req dials
// as Client. It returns none on the local-read listener, whose clients know of no other node.
func (a *API) endpointsOf(s leaderSet, req *Request) []controller.Broker {
	if req.Listener == Local {
		return nil
	}
	var named []controller.Broker
	for _, b := range a.router.BrokersToTell() {
		e, ok := endpoint(b, req)
		if _, asked := s[b.ID]; asked && ok && b.Alive {
			b.Client = e
			named = append(named, b)
		}
	}
	return named
}
