package node

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/rafttransport"
)

// Nodes forward clients' requests to each other with who has sent them, so that the node that answers judges that
// client's rights too (ServiceKafkaFrom). Two older services do not say that. They go on between open nodes.

// forward has another node answer a request of from.
func (n *Node) forward(ctx context.Context, node int32, from api.Caller, request []byte) ([]byte, error) {
	answer, err := n.mux.Call(ctx, node, rafttransport.ServiceKafkaFrom, append(appendCaller(nil, from), request...))
	if !rafttransport.NoService(err, node, rafttransport.ServiceKafkaFrom) {
		return answer, err
	}
	if n.closed() {
		return nil, fmt.Errorf("node %d does not know users and ACLs yet: upgrade it first: %w", node, err)
	}
	named := append([]byte{byte(len(from.Listener))}, from.Listener...)
	answer, err = n.mux.Call(ctx, node, rafttransport.ServiceKafkaNamed, append(named, request...))
	if rafttransport.NoService(err, node, rafttransport.ServiceKafkaNamed) { // that version knows one address of each node
		return n.mux.Call(ctx, node, rafttransport.ServiceKafka, request)
	}
	return answer, err
}

// closed reports whether clients need rights.
func (n *Node) closed() bool { return n.cfg.AuthorizerMode() == config.AuthorizerOn }

// serveForwarded answers what other nodes forward.
func (n *Node) serveForwarded() {
	n.mux.Handle(rafttransport.ServiceKafkaFrom, func(ctx context.Context, node int32, data []byte) ([]byte, error) {
		from, request, err := readCaller(data)
		if err != nil {
			return nil, fmt.Errorf("request forwarded by node %d: %w", node, err)
		}
		return n.server.Dispatch(ctx, from, request)
	})
	n.mux.Handle(rafttransport.ServiceKafka, func(ctx context.Context, node int32, request []byte) ([]byte, error) {
		return n.dispatchOpen(ctx, node, "", request)
	})
	// Before the request come a byte with the length of a name, and the name of the listener that the client has dialled.
	n.mux.Handle(rafttransport.ServiceKafkaNamed, func(ctx context.Context, node int32, data []byte) ([]byte, error) {
		if len(data) == 0 || len(data) <= int(data[0]) {
			return nil, fmt.Errorf("request of %d bytes to service %d", len(data), rafttransport.ServiceKafkaNamed)
		}
		end := 1 + int(data[0])
		return n.dispatchOpen(ctx, node, string(data[1:end]), data[end:])
	})
}

// dispatchOpen answers a request of nobody knows whom. Where rights count it is refused.
func (n *Node) dispatchOpen(ctx context.Context, node int32, listener string, request []byte) ([]byte, error) {
	if n.closed() {
		return nil, fmt.Errorf("node %d forwards a request without its client's name: upgrade that node", node)
	}
	return n.server.Dispatch(ctx, api.Caller{Listener: listener}, request)
}

// appendCaller appends the listener's name, the principal, the host and the connection's name. Each
// has its length before it as a varint, as Kafka's compact strings.
func appendCaller(b []byte, c api.Caller) []byte {
	b = kbin.AppendCompactString(b, c.Listener)
	b = kbin.AppendCompactString(b, c.Principal.String())
	b = kbin.AppendCompactString(b, c.Host)
	return kbin.AppendCompactString(b, c.Connection)
}

func readCaller(data []byte) (c api.Caller, request []byte, err error) {
	r := kbin.Reader{Src: data}
	listener, principal, host, connection := r.CompactString(), r.CompactString(), r.CompactString(), r.CompactString()
	if !r.Ok() {
		return c, nil, fmt.Errorf("%d bytes end before the client's name does", len(data))
	}
	p, err := access.ParsePrincipal(principal)
	return api.Caller{Listener: listener, Principal: p, Host: host, Connection: connection}, r.Src, err
}
