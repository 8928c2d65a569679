package server

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/config"
)

// limit gives a client id a quota.
func (r *running) limit(client, name string, value float64) {
	target := access.Target{Client: access.Part{Name: client}}
	r.quotas.Store(r.quotas.Load().With([]access.QuotaChange{{Target: target, Set: map[string]*float64{name: &value}}}))
}

// written is a Produce request of about size bytes from a client id.
func written(correlation int32, client string, acks int16, size int) []byte {
	return writtenAs(9, correlation, client, acks, size)
}

func writtenAs(version int16, correlation int32, client string, acks int16, size int) []byte {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks = version, acks
	part := kmsg.NewProduceRequestTopicPartition()
	part.Records = make([]byte, size-60) // about what stands around them
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{part}}}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, req, correlation)
}

// receiveProduce reads the answer to a Produce request and returns its throttle time.
func (c *client) receiveProduce() time.Duration {
	c.t.Helper()
	frame, err := readAnswer(c.Conn)
	if err != nil {
		c.t.Fatal(err)
	}
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = 9
	if err := resp.ReadFrom(frame[5:]); err != nil { // after correlation id and tags
		c.t.Fatal(err)
	}
	return time.Duration(resp.ThrottleMillis) * time.Millisecond
}

func readAnswer(from net.Conn) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(from, head[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, int(head[2])<<8|int(head[3]))
	_, err := io.ReadFull(from, frame)
	return frame, err
}

// TestThrottle: the answer leaves at once, and then the connection rests, but no other.
func TestThrottle(t *testing.T) {
	const size, rest = 10_400, 400 * time.Millisecond // above ten seconds' worth
	r := start(t)
	r.limit("fast", "producer_byte_rate", 1000)
	c, other := r.dial(t, api.Normal), r.dial(t, api.Normal)
	begun := time.Now()
	c.send(written(1, "fast", 1, size-500))
	if got := c.receiveProduce(); got != 0 {
		t.Errorf("within the quota: throttled for %v", got)
	}
	c.send(written(2, "fast", 1, 500))
	got := c.receiveProduce()
	if got < rest-150*time.Millisecond || got > rest+20*time.Millisecond {
		t.Errorf("throttled for %v, want %v", got, rest)
	}
	answered := time.Now()
	if took := answered.Sub(begun); took > rest {
		t.Errorf("the throttled answer comes after %v", took)
	}
	c.send(written(3, "fast", 1, 100))
	other.send(written(4, "other", 1, size*10))
	if throttled := other.receiveProduce(); throttled != 0 || time.Since(answered) > rest {
		t.Errorf("another client is held up: throttled for %v, answered after %v", throttled, time.Since(answered))
	}
	c.receiveProduce()
	if took := time.Since(answered); took < got-10*time.Millisecond {
		t.Errorf("the next request is answered after %v, although the client has to rest %v", took, got)
	}
	if n := r.Metrics.Throttled.WithLabelValues("producer_byte_rate").Value(); n < 1 {
		t.Error("nothing is counted")
	}
}

// TestThrottleUntold: who writes as kafka-python 2 does is held back without being told.
func TestThrottleUntold(t *testing.T) {
	r := start(t)
	r.limit("fast", "producer_byte_rate", 1000)
	c := r.dial(t, api.Normal)
	c.send(writtenAs(oversleeps, 1, "fast", 1, 10_400))
	frame, err := readAnswer(c.Conn)
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = oversleeps
	if err := errors.Join(err, resp.ReadFrom(frame[4:])); err != nil {
		t.Fatal(err)
	}
	if resp.ThrottleMillis != 0 {
		t.Errorf("it is told to wait for %d ms", resp.ThrottleMillis)
	}
	answered := time.Now()
	c.send(writtenAs(oversleeps, 2, "fast", 1, 100))
	if _, err := readAnswer(c.Conn); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(answered); took < 200*time.Millisecond {
		t.Errorf("the next request is answered after %v", took)
	}
}

// TestThrottleSentAhead: of what a client sends without waiting for answers, no more is taken than its quota allows.
func TestThrottleSentAhead(t *testing.T) {
	r := start(t)
	release := make(chan struct{})
	defer close(release)
	r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
		return func() kmsg.Response { <-release; return empty(req) }, nil
	}
	r.limit("fast", "producer_byte_rate", 1000)
	c := r.dial(t, api.Normal)
	for id := range int32(6) {
		c.send(written(id, "fast", 1, 6000))
	}
	r.handler.hasStarted(t, 2) // the second is above ten seconds' worth
	time.Sleep(100 * time.Millisecond)
	r.handler.hasStartedAtMost(t, 2)
}

// TestThrottleLarge: a request that takes memory from others is not read meanwhile.
func TestThrottleLarge(t *testing.T) {
	r := start(t)
	r.limit("fast", "producer_byte_rate", 1000)
	c := r.dial(t, api.Normal)
	c.send(written(1, "fast", 1, 10_300))
	got := c.receiveProduce()
	answered := time.Now()
	c.send(written(2, "fast", 1, 100_000))
	for time.Since(answered) < got-50*time.Millisecond {
		if used := r.memory.used(); used != 0 {
			t.Fatalf("%d bytes are taken while the client rests", used)
		}
		time.Sleep(time.Millisecond)
	}
	if throttled := c.receiveProduce(); throttled < 90*time.Second {
		t.Errorf("a hundred seconds' worth is throttled for %v", throttled)
	}
	r.stop()
	select { // a reader that rests does not hold up the server's end
	case <-r.stopped:
	case <-time.After(drainTime / 2):
		t.Error("the server waits for a client that rests")
	}
}

// TestThrottleWithoutAnswer: who wants no answers rests too.
func TestThrottleWithoutAnswer(t *testing.T) {
	r := start(t)
	r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
		return func() kmsg.Response {
			if p, ok := req.Body.(*kmsg.ProduceRequest); ok && p.Acks == 0 {
				return nil
			}
			return empty(req)
		}, nil
	}
	r.limit("fast", "producer_byte_rate", 1000)
	c := r.dial(t, api.Normal)
	begun := time.Now()
	c.send(written(1, "fast", 0, 10_500))
	eventually(t, "the client is throttled", func() bool { return r.Metrics.Throttled.WithLabelValues("producer_byte_rate").Value() == 1 })
	c.send(written(2, "fast", 1, 100))
	c.receiveProduce()
	if took := time.Since(begun); took < 400*time.Millisecond {
		t.Errorf("the next request is answered after %v", took)
	}
}

// TestThrottleReaders: a Fetch is held to a second's worth, and counted by its records.
func TestThrottleReaders(t *testing.T) {
	r := start(t)
	asked := make(chan int32, 2)
	r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
		asked <- req.Body.(*kmsg.FetchRequest).MaxBytes
		resp := empty(req).(*kmsg.FetchResponse)
		part := kmsg.NewFetchResponseTopicPartition()
		part.RecordBatches = make([]byte, 10_300)
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{part}}}
		return func() kmsg.Response { return resp }, nil
	}
	r.limit("fast", "consumer_byte_rate", 1000)
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.MaxBytes = 12, 1<<20
	for client, want := range map[string]struct {
		bytes     int32
		throttled bool
	}{"fast": {1000, true}, "other": {1 << 20, false}} {
		c := r.dial(t, api.Normal)
		c.send(kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, fetch, 1))
		frame, err := readAnswer(c.Conn)
		if err != nil {
			t.Fatal(err)
		}
		resp := kmsg.NewPtrFetchResponse()
		resp.Version = 12
		if err := resp.ReadFrom(frame[5:]); err != nil {
			t.Fatal(err)
		}
		if bytes := <-asked; bytes != want.bytes || (resp.ThrottleMillis > 0) != want.throttled || resp.ThrottleMillis > 300 {
			t.Errorf("%s: asked for %d bytes, throttled for %d ms", client, bytes, resp.ThrottleMillis)
		}
	}
}

// TestThrottleWork: the time that answers take is limited, and rests for it are short.
func TestThrottleWork(t *testing.T) {
	r := start(t)
	r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
		return func() kmsg.Response {
			time.Sleep(20 * time.Millisecond) // stands for work
			return empty(req)
		}, nil
	}
	r.limit("me", "request_percentage", 0.1) // 10 ms in ten seconds
	c := r.dial(t, api.Normal)
	begun := time.Now()
	c.send(request(1, 12))
	c.receive()
	c.send(request(2, 12))
	c.receive()
	if took := time.Since(begun); took < mostRequestRest || took > 2*mostRequestRest {
		t.Errorf("two requests take %v", took)
	}
}

func TestConnectionsPerAddress(t *testing.T) {
	r := start(t, func(c *config.Config) { c.MaxConnectionsPerIP = 2 })
	first, second := r.dial(t, api.Normal), r.dial(t, api.Local)
	for _, c := range []*client{first, second} {
		c.send(request(1, 12))
		c.receive()
	}
	r.dial(t, api.Normal).closed()
	if !strings.Contains(r.log.String(), "--max-connections-per-ip") {
		t.Errorf("the log says: %s", r.log)
	}
	elsewhere := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	nc, err := elsewhere.Dial("tcp", r.Addr(api.Normal).String())
	if err != nil {
		t.Skip("no second loopback address here:", err)
	}
	defer nc.Close()
	other := &client{t, nc}
	other.send(request(1, 12))
	other.receive()
	first.Close()
	eventually(t, "a place is free again", func() bool {
		c := r.dial(t, api.Normal)
		c.send(request(1, 12))
		_, err := c.tryReceive()
		return err == nil
	})
}

// BenchmarkRequest is a small request over loopback: without quotas, with one for others, and with one that is not reached.
func BenchmarkRequest(b *testing.B) {
	for _, c := range []struct{ name, client string }{{"no quotas", ""}, {"others'", "other"}, {"its own", "me"}} {
		b.Run(c.name, func(b *testing.B) {
			r := start(b)
			if c.client != "" {
				r.limit(c.client, "request_percentage", 1e9)
			}
			nc, err := net.Dial("tcp", r.Addr(api.Normal).String())
			if err != nil {
				b.Fatal(err)
			}
			defer nc.Close()
			frame := request(1, 12)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := nc.Write(frame); err != nil {
					b.Fatal(err)
				}
				if _, err := readAnswer(nc); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
