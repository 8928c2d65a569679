package api

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/group"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/routing"
	"lockstep/broker/internal/wire"
)

// Listener is the kind of listener a request came in on.
type Listener uint8

// The listeners.
const (
	Normal Listener = iota // ordinary clients
	Local                  // clients that read from this node only: it passes itself off as leader of everything
	Peer                   // another node, which forwards what a client of its local-read listener wants
)

// String names the listener, for logs and metrics.
func (l Listener) String() string {
	switch l {
	case Local:
		return "local"
	case Peer:
		return "peer"
	default:
		return "normal"
	}
}

// Request is one request, decoded.
type Request struct {
	Key           int16
	Version       int16
	CorrelationID int32
	Arrived       time.Time
	ClientID      string   // "" when the client gave none
	Host          string   // the client's address, without the port
	Listener      Listener // set by whoever received the request
	ListenerName  string   // the one that the client dialled; "" when unknown

	// Principal is who sent the request, as it was logged in when the request was read. The zero value is a
	// client that was not asked.
	Principal access.Principal

	// Conn is the connection it came on; nil when there is none, as for what
	// another node forwards.
	Conn *Conn

	// Forwarded is the name of the client's connection to the node that has forwarded the request.
	Forwarded string

	// Body is the decoded body, of the kmsg type of Key; it may share memory
	// with the received frame (see ReleaseFrame). Nil when kmsg cannot
	// decode Version.
	Body kmsg.Request

	// Streams says that who sends the answer can send records from the log: the
	// response may be one for Encode only.
	Streams bool

	// ReleaseFrame, if set, gives the frame's memory back for the next request. Who calls it makes
	// sure that nobody looks at the frame any more, or at bytes of Body that lie in it (strings do
	// not). Not calling it is no error.
	ReleaseFrame func()

	// If a Wait has set ReleaseRecords, call it when the response was sent, or will not be. Then
	// the log can use the memory of the response's records again. Not calling it is no error.
	ReleaseRecords func()

	// Resume, if set, lets a Wait that has to wait for long return Parked instead. The Wait is then
	// called again when LookAgain has passed, or when Resume is called, which does not block. Either
	// may come too early. After the end of ctx the Wait does not return Parked.
	Resume    func()
	LookAgain time.Duration // set by the Wait

	// Gone is closed when the answer can no longer be sent. Unlike the ctx, it stays open while a
	// stopping node still lets answers out. So it bounds the wait for something that will come by
	// itself, as a commit. Nil when there is no such moment.
	Gone <-chan struct{}

	// HangUp is set by a Wait after whose response (which may be nil) the
	// connection is to be closed.
	HangUp bool

	entry *entry
}

// Parked is what a Wait returns that has no answer yet (Request.Resume).
var Parked kmsg.Response = &struct{ kmsg.Response }{}

// Conn is what the handlers remember of one connection. Its methods may be
// called concurrently, and on nil, which remembers nothing.
type Conn struct {
	name string // no other connection to any node has it

	mu   sync.Mutex
	open map[sequel]open // batches that are not known to be stored
	// joining is what is known of transactions whose first batches are on their way: see produce_transaction.go.
	joining map[partition.Key]*joining

	line   line
	visits routing.Visits
}

// NewConn is for a new connection.
func NewConn() *Conn { return &Conn{name: rand.Text()} }

// connection returns the name of the connection between the client and whichever node it has dialled. No other one has it.
func (r *Request) connection() string {
	if r.Conn == nil {
		return r.Forwarded
	}
	return r.Conn.name
}

// End is to be called when the connection has ended.
func (c *Conn) End() {
	c.line.end()
	c.visits.End()
}

func (c *Conn) visited() *routing.Visits {
	if c == nil {
		return nil
	}
	return &c.visits
}

// Errors of ParseRequest and API.Start; each means that the connection must be
// closed, for what follows on it cannot be understood or answered.
var (
	ErrUnknownAPI         = errors.New("unknown API key")
	ErrMalformed          = errors.New("malformed request")
	ErrUnsupportedVersion = errors.New("unsupported version")
)

// Name is the name of the request's API.
func (r *Request) Name() string { return kmsg.NameForKey(r.Key) }

// Supported reports whether the request's version is served.
func (r *Request) Supported() bool { return r.Version >= r.entry.min && r.Version <= r.entry.max }

// anyRequest returns what makes requests of an API, for ParseRequest.
func anyRequest[B kmsg.Request](blank func() B) func() kmsg.Request {
	return func() kmsg.Request { return blank() }
}

// ParseRequest decodes a frame without its length prefix: a request header, version 0 to 2, and a
// body. The body may take most bytes of memory beside the frame. The error wraps ErrUnknownAPI or
// ErrMalformed.
func ParseRequest(frame []byte, most int64) (*Request, error) {
	r := kbin.Reader{Src: frame}
	req := &Request{Key: r.Int16(), Version: r.Int16(), CorrelationID: r.Int32(), Arrived: time.Now()}
	if !r.Ok() {
		return nil, fmt.Errorf("%w: %d bytes are too few for a header", ErrMalformed, len(frame))
	}
	req.entry = registry[req.Key]
	if req.entry == nil {
		return nil, fmt.Errorf("%w %d", ErrUnknownAPI, req.Key)
	}
	if id := r.NullableString(); id != nil {
		req.ClientID = *id
	}
	if !r.Ok() {
		return nil, fmt.Errorf("%w: header of %s ends early", ErrMalformed, req.Name())
	}
	body := req.entry.blank()
	if req.Version < 0 || req.Version > body.MaxVersion() {
		return req, nil // Start answers it, if that is possible at all
	}
	body.SetVersion(req.Version)
	if body.IsFlexible() {
		if !skipTags(&r) {
			return nil, fmt.Errorf("%w: header of %s version %d ends early", ErrMalformed, req.Name(), req.Version)
		}
	}
	memory, err := wire.Measure(body, r.Src, req.entry.most)
	if int64(memory) > most {
		err = fmt.Errorf("%w: unpacked it takes %d bytes of memory, at most %d are allowed here; ask for less at once", wire.ErrLimit, memory, most)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s version %d: %w", ErrMalformed, req.Name(), req.Version, err)
	}
	if err := body.ReadFrom(r.Src); err != nil {
		return nil, fmt.Errorf("%w: %s version %d: %w", ErrMalformed, req.Name(), req.Version, err)
	}
	req.Body = body
	return req, nil
}

// skipTags skips tagged fields and reports whether they were whole. It stops
// where the frame does, whatever the number of fields that it claims to have.
func skipTags(r *kbin.Reader) bool {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		r.Uvarint()
		r.Span(int(r.Uvarint()))
	}
	return r.Ok()
}

// Chunk is a piece of an encoded response: bytes, or records that are still in the
// log.
type Chunk struct {
	Bytes []byte
	Part  *partition.Part // nil for Bytes
}

// Encode is AppendResponse for responses that may be streamed. It returns the
// pieces to send one after the other, and their length in bytes. The first piece
// begins with dst. buffer is the memory that Bytes lie in.
func Encode(dst []byte, req *Request, resp kmsg.Response) (chunks []Chunk, buffer []byte, length int) {
	if s, ok := resp.(*streamed); ok {
		return s.encode(dst, req)
	}
	dst = AppendResponse(dst, req, resp)
	return []Chunk{{Bytes: dst}}, dst, len(dst)
}

// AppendResponse appends the response's header and body, without a length
// prefix.
func AppendResponse(dst []byte, req *Request, resp kmsg.Response) []byte {
	dst = slices.Grow(dst, sizeOf(resp))
	dst = kbin.AppendInt32(dst, req.CorrelationID)
	// ApiVersions is answered with the old header in every version, since the
	// client cannot know yet which the broker speaks (KIP-511).
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		dst = append(dst, 0) // no tags
	}
	return resp.AppendTo(dst)
}

// sizeOf estimates how long a response gets, generously: records outweigh all
// else, and growing by doubling would copy them again and again.
func sizeOf(resp kmsg.Response) int {
	const header, each = 64, 128
	n := header
	if f, ok := resp.(*kmsg.FetchResponse); ok {
		for _, t := range f.Topics {
			n += each + len(t.Topic)
			for _, p := range t.Partitions {
				n += each + len(p.RecordBatches)
			}
		}
	}
	return n
}

// RecordBytes returns how many bytes of records a response has.
func RecordBytes(resp kmsg.Response) (n int) {
	var fetch *kmsg.FetchResponse
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		fetch = r
	case *streamed:
		fetch = r.FetchResponse
		for _, parts := range r.records {
			for i := range parts {
				n += parts[i].Len()
			}
		}
	default:
		return 0
	}
	for i := range fetch.Topics {
		for j := range fetch.Topics[i].Partitions {
			n += len(fetch.Topics[i].Partitions[j].RecordBatches)
		}
	}
	return n
}

// Start begins to answer req. An error ends the connection: it wraps ErrUnsupportedVersion where the version
// is not served and the protocol has no way to say so.
func (a *API) Start(ctx context.Context, req *Request) (Wait, error) {
	a.Metrics.Requests.WithLabelValues(req.Name()).Inc()
	if req.Supported() {
		refusal, err := a.admit(ctx, req)
		if refusal != nil || err != nil {
			return func() kmsg.Response { return refusal }, err
		}
		return req.entry.start(a, ctx, req), nil
	}
	if req.entry.refuse != nil {
		if resp := req.entry.refuse(a, req); resp != nil {
			return func() kmsg.Response { return resp }, nil
		}
	}
	return nil, fmt.Errorf("%w %d of %s (%d to %d are served)", ErrUnsupportedVersion, req.Version, req.Name(), req.entry.min, req.entry.max)
}

// Client is who sent a request, for log lines.
type Client struct{ ID, Host string }

type clientKey struct{}

// WithClient returns a context from which ClientOf finds c.
func WithClient(ctx context.Context, c Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// ClientOf returns who the request of ctx is from; the zero Client if unknown.
func ClientOf(ctx context.Context) Client {
	c, _ := ctx.Value(clientKey{}).(Client)
	return c
}

// distinct drops what is asked for again, by its key: an answer has everything once,
// however often a small request names something large.
func distinct[T any, K comparable](asked []T, key func(T) K) []T {
	seen := map[K]bool{}
	return slices.DeleteFunc(slices.Clone(asked), func(a T) bool {
		k := key(a)
		again := seen[k]
		seen[k] = true
		return again
	})
}

// Every request has one deadline, which counts from its arrival. The answers of a connection leave
// in the order of the requests, so a request may have waited for others when its turn comes. Waits
// that began only then would add up.
//
// Produce is not among these: its batches are appended as they come, and its client says how long
// it waits for their commit (produce.go).

const (
	// patience is how long a request may take whose client names no time-out.
	patience = 5 * time.Second
	// mostPatience bounds the time-outs that clients name.
	mostPatience = 10 * time.Second
	// lastChance is what a request gets whose deadline is over when its turn comes: enough where
	// nothing is wrong any more.
	lastChance = 250 * time.Millisecond
)

// bounded returns a context that ends at the request's deadline.
func (r *Request) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline := r.Arrived.Add(r.patience())
	if late := time.Now().Add(lastChance); deadline.Before(late) {
		deadline = late
	}
	return context.WithDeadline(ctx, deadline)
}

// patience is how long the request may take. What a client asks to wait for comes on top: records,
// or the other members of its group.
func (r *Request) patience() time.Duration {
	switch body := r.Body.(type) {
	case *kmsg.FetchRequest:
		return patience + named(body.MaxWaitMillis)
	case *kmsg.JoinGroupRequest:
		return patience + named(max(body.SessionTimeoutMillis, body.RebalanceTimeoutMillis))
	case *kmsg.SyncGroupRequest:
		return group.MaxSessionTimeout // the group's members bound it before
	case kmsg.TimeoutRequest:
		if t := named(body.Timeout()); t > 0 {
			return min(t, mostPatience)
		}
	}
	return patience
}

// named is a time that a client names in milliseconds; 0 for less than none.
func named(n int32) time.Duration { return time.Duration(max(n, 0)) * time.Millisecond }

// lastWords is the context of what a client says before it goes. The deadline is the request's, but
// the end of the connection does not count.
func lastWords(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, _ := ctx.Deadline() // bounded has set it
	return context.WithDeadline(context.WithoutCancel(ctx), deadline)
}
