package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/vfs"
)

const (
	// readBuffer is enough for most requests but Produce. Every connection has one, so it is small: what
	// does not fit is read into the request's own memory.
	readBuffer = 512
	// A client must take each part of a response (vfs.Sender) in writeTime, or it is
	// given up.
	writeTime = 60 * time.Second
	// keepBuffer is the largest response buffer kept for the next response.
	keepBuffer = 16 << 20
)

// buffers holds response buffers between uses.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// conn is one client's connection.
type conn struct {
	server  *Server
	on      listener
	nc      net.Conn
	host    string
	life    *lifetimes
	backlog *backlog
	resume  func() // backlog.resume
	memory  *api.Conn
	session session

	stranger bool // the node does not know the client yet: see strangers.go

	restUntil atomic.Int64  // when the reader may go on, by the server's rates; 0: now. See throttle.go
	untold    atomic.Bool   // the client is not told that it has to wait. See throttle.go
	encoding  time.Duration // what the encoding of answers took that was not counted yet; the writer's

	client api.Client      // of the newest request
	ctx    context.Context // life.parked with client
}

// hostOf returns the address that a connection comes from, without its port.
func hostOf(nc net.Conn) string {
	host, _, err := net.SplitHostPort(nc.RemoteAddr().String())
	if err != nil {
		return nc.RemoteAddr().String()
	}
	return host
}

func newConn(s *Server, life *lifetimes, on listener, nc net.Conn, host string) *conn {
	if on.tls != nil {
		nc = tls.Server(nc, on.tls)
	}
	c := &conn{server: s, on: on, nc: nc, host: host, life: life.child(), memory: api.NewConn()}
	c.backlog = newBacklog(c.answer)
	c.resume = c.backlog.resume
	c.client = api.Client{Host: host}
	c.session = session{conn: c, began: time.Now(), open: !on.sasl}
	c.ctx = api.WithClient(c.life.parked, c.client)
	return c
}

// run serves the connection until the client or the server ends it.
func (c *conn) run() {
	defer c.nc.Close()
	defer c.life.end()
	// Whatever ends the lifetime also unblocks a stuck read or write.
	stop := context.AfterFunc(c.life.gone, func() { c.nc.Close() })
	defer stop()

	defer c.met(false)
	err := c.handshake()
	if err == nil {
		err = c.identify()
	}
	if err == nil {
		if c.session.open && c.life.gone.Err() == nil {
			c.met(true)
		}
		err = c.read()
	}
	if err != nil {
		c.server.Log.Log(c.life.gone, c.server.levelOf(err, c.host), "closing connection", "listener", c.on.kind.String(), "host", c.host, "client", c.client.ID, "err", err)
	}
	c.life.release() // what is still parked is answered now
	c.backlog.drain()
	c.session.awaitHeard()
	c.memory.End()
}

// stopReading makes the reader end as if the client had nothing more to say.
func (c *conn) stopReading() { c.nc.SetReadDeadline(time.Unix(1, 0)) }

// read starts requests as they arrive. It returns nil when the client has
// closed the connection or the server stops, an error when the client has sent
// what cannot be answered.
func (c *conn) read() error {
	in := bufio.NewReaderSize(c.nc, readBuffer)
	defer c.session.begin()()
	var admitted admission
	defer func() { admitted.share.giveBack() }() // of a request that was not started
	for {
		for c.backlog.full() {
			select {
			case <-c.backlog.eased:
			case <-c.life.parked.Done():
				return nil
			}
		}
		admitted = admission{conn: c}
		frame, err := readFrame(in, c.session.mostBytes(), admitted.begin, admitted.arrived)
		if err = c.session.arrived(frame, admitted.end(err)); err != nil {
			if errors.Is(err, errFrameSize) && c.on.tls == nil && beginsTLS(in) {
				return wrongSettings{why: fmt.Sprintf("a client speaks TLS to listener %s, which is %s: check its security.protocol", c.on.name, c.on.protocol)}
			}
			return c.readError(err)
		}
		c.rest()
		req, err := api.ParseRequest(frame, c.server.memory.largest)
		if err != nil {
			reuse.Put(frame)
			return err
		}
		req.ReleaseFrame, req.Streams, req.Resume = func() { reuse.Put(frame) }, true, c.resume
		req.Listener, req.ListenerName, req.Principal = c.on.kind, c.on.name, c.session.principal
		req.Host, req.Conn, req.Gone = c.host, c.memory, c.life.gone.Done()
		if req.ClientID != c.client.ID {
			c.client.ID = req.ClientID
			c.ctx = api.WithClient(c.life.parked, c.client)
		}
		c.server.boundFetch(req)
		c.throttleWriter(req, len(frame))
		begun := c.server.clock()
		wait, err := c.start(req)
		if err != nil {
			return err
		}
		if admitted.brief {
			admitted.share.giveBack()
			admitted.share = share{}
		}
		c.backlog.add(&startedRequest{req, wait, len(frame), admitted.share, sinceClock(begun)})
		admitted.share = share{}
		if c.session.failed != nil {
			return c.session.failed
		}
	}
}

// start begins to answer a request, unless that is a part of a login: then it is answered already.
func (c *conn) start(req *api.Request) (api.Wait, error) {
	if c.on.sasl && ofLogin(req.Key) && req.Body != nil && req.Supported() {
		return c.session.answer(req)
	}
	if !c.on.sasl && ofLogin(req.Key) {
		c.complain(wrongSettings{why: fmt.Sprintf("a client logs in to listener %s, which is %s and asks nobody to: check its security.protocol", c.on.name, c.on.protocol)})
	}
	wait, err := c.server.API.Start(c.ctx, req)
	if errors.Is(err, api.ErrNotCurrent) { // many clients may come at once, and again
		err = wrongSettings{why: err.Error()}
	}
	return wait, err
}

// complain logs what is wrong with a client whose connection goes on.
func (c *conn) complain(err wrongSettings) {
	c.server.Log.Log(c.life.gone, c.server.levelOf(err, c.host), err.Error(), "listener", c.on.kind.String(), "host", c.host, "client", c.client.ID)
}

// readError decides what the end of reading means.
func (c *conn) readError(err error) error {
	switch {
	case errors.Is(err, errFrameSize), errors.Is(err, errStalled), errors.Is(err, errSessionEnded), errors.As(err, new(wrongSettings)):
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil // stopReading
	}
	// The client is gone, and with it every reason to answer.
	c.life.end()
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("client left in the middle of a request: %w", err)
	}
	return nil
}

// answer waits for one answer and sends it, unless that is parked.
func (c *conn) answer(p *startedRequest) (parked bool) {
	begun := c.server.clock()
	resp := p.wait()
	if computes(p.req.Key) {
		p.spent += sinceClock(begun)
	}
	if resp == api.Parked {
		return true
	}
	defer p.share.giveBack()
	defer func() {
		c.server.Metrics.RequestSeconds.WithLabelValues(p.req.Name()).Observe(time.Since(p.req.Arrived))
	}()
	if p.req.ReleaseRecords != nil {
		defer p.req.ReleaseRecords()
	}
	if c.life.gone.Err() != nil {
		return false
	}
	c.throttle(p, resp)
	if resp != nil {
		if err := c.send(p.req, resp); err != nil {
			level := slog.LevelDebug // the client is gone
			if errors.Is(err, vfs.ErrSource) {
				level = slog.LevelError
			}
			c.server.Log.Log(c.life.gone, level, "sending failed", "listener", c.on.kind.String(), "host", c.host, "client", p.req.ClientID, "api", p.req.Name(), "err", err)
			c.life.end()
		}
	}
	if p.req.HangUp {
		c.life.end()
	}
	return false
}

// send writes one frame.
func (c *conn) send(req *api.Request, resp kmsg.Response) error {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	begun := c.server.clock()
	chunks, frame, length := api.Encode(append((*buf)[:0], 0, 0, 0, 0), req, resp)
	c.encoding += sinceClock(begun)
	if cap(frame) <= keepBuffer {
		*buf = frame[:0]
	}
	if err := putLength(frame, length-4); err != nil {
		return err
	}
	opened, err := open(chunks)
	defer func() {
		for _, o := range opened {
			o.Close()
		}
	}()
	if err != nil {
		return fmt.Errorf("answer %s: %w", req.Name(), err)
	}
	if len(opened) > 0 {
		defer cork(c.nc)()
	}
	if err := c.sendChunks(chunks, opened); err != nil {
		return fmt.Errorf("write answer to %s: %w", req.Name(), err)
	}
	return nil
}

// sendChunks sends the pieces of an answer, with what was opened in place of those that are still in
// the log.
func (c *conn) sendChunks(chunks []api.Chunk, opened []*partition.Opened) error {
	to := vfs.NewSender(c.nc, c.renewDeadline)
	defer to.Close()
	for _, chunk := range chunks {
		var err error
		if chunk.Part == nil {
			err = to.Bytes(chunk.Bytes)
		} else {
			err, opened = opened[0].Send(to), opened[1:]
		}
		if err != nil {
			return err
		}
	}
	return to.Flush()
}

// open finds the records that are still in the log before anything is sent: once a
// frame has begun, there is no way to say that they are gone.
func open(chunks []api.Chunk) (opened []*partition.Opened, err error) {
	for _, chunk := range chunks {
		if chunk.Part == nil {
			continue
		}
		o, err := chunk.Part.Open()
		if err != nil {
			if !errors.Is(err, raft.ErrLogNotFound) { // or retention has just taken them
				err = fmt.Errorf("%w: %w", vfs.ErrSource, err)
			}
			return opened, err
		}
		opened = append(opened, o)
	}
	return opened, nil
}

func (c *conn) renewDeadline() error {
	if err := c.nc.SetWriteDeadline(time.Now().Add(writeTime)); err != nil {
		return fmt.Errorf("set write deadline: %w", err)
	}
	return nil
}
