// Package api answers the Kafka protocol: it turns one decoded request into one
// response. Connections, frames and the order of responses are package
// server's.
//
// Read registry.go first, then request.go, then the file of the API you are after. There is one for
// each API key. It opens with the versions served and what is answered, and registers itself:
//
//	func init() { register(kmsg.NewPtrDescribeClusterRequest, 0, 2, "Lists the nodes, also dead ones.", anybody, later((*API).describeCluster)) }
//
//	func (a *API) describeCluster(ctx context.Context, req *Request, body *kmsg.DescribeClusterRequest) kmsg.Response {
//		resp := kmsg.NewPtrDescribeClusterResponse()
//		resp.Version = body.Version // or body.ResponseKind(), which sets it
//		...
//		resp.ErrorCode = a.code(req, err)
//		return resp
//	}
//
// # Two steps
//
// Clients pipeline: they send requests before earlier ones are answered, and expect the answers in
// order. So a handler has two steps, which both run in the order of the requests. Its start runs on
// the connection's reader, and must not block. The Wait it returns runs on the connection's writer,
// and may. A handler for which only the answers' order matters puts everything into the second
// step, with later. Produce hands its batches to the shards in the first step. So batches pipelined
// on one connection keep their order and are replicated together. Batches that cannot be handed
// over without a wait stand in line for it (produce_order.go).
//
// The ctx of a request ends when its connection closes or the node stops. A Wait must then return
// soon, and what it returns is not sent. It also ends at the request's deadline, which counts from
// the arrival (Request.bounded): all waits for other nodes are bounded by it.
//
// # Listeners
//
// Request.Listener says where a request came in. On Local, this node passes itself off as the
// leader of every partition and the coordinator of every group. It forwards what only another node
// can do (API.forwardTo), which answers as on Peer. Handlers treat Peer as Normal.
//
// Request.ListenerName is the name that the operator gave the listener. Answers name brokers by
// what they advertise for that name (endpoint), also where another node answers for this one.
//
// # Rights
//
// Each API registers which rights it needs (authorize.go). A handler gets topics from a
// topicFinder, and coordinators from elsewhere or coordinated: these judge whether the client may
// have what it names. What is only about the cluster is judged before the handler is called
// (admit.go). Where each part of the answer has an error of its own, the handler calls mayCluster
// instead. TestEveryAPIAsksForRights (node/rights_test.go) asks every API as somebody without
// rights.
//
// # Errors
//
// A *kerr.Error, wrapped or not, is what the client is told; code turns any
// error into an error code, and counts it. Errors nobody foresaw become
// UNKNOWN_SERVER_ERROR and a log line.
package api
