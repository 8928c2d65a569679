package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	toxiproxy "github.com/Shopify/toxiproxy/v2/client"
)

// Proxies is toxiproxy's API for the edges of one cluster. Safe for concurrent use. On nil, which is no toxiproxy at all,
// everything that would break a link is an error that wraps ErrCannot.
type Proxies struct {
	api    string
	client *toxiproxy.Client
	silent atomic.Bool // the last answer did not come in time
}

// Traffic is what crossed an edge, in bytes, as toxiproxy counts it: Up from whoever dials, Down towards them.
// Toxiproxy adds a connection's bytes when the connection ends, not before.
type Traffic struct{ Up, Down int64 }

func newProxies(api string) *Proxies {
	return &Proxies{api: api, client: toxiproxy.NewClient(api)}
}

// errNoProxies is what there is to say without a toxiproxy.
var errNoProxies = fmt.Errorf("there is no toxiproxy before this cluster: %w", ErrCannot)

// How long toxiproxy may take for one answer. It needs milliseconds, and some seconds to take a toxic away from a connection
// that nobody reads from. Once it has been silent it is given less, so that a run with a toxiproxy that hangs ends soon.
const (
	answersWithin = 20 * time.Second
	wakesWithin   = 2 * time.Second
)

// ask bounds a question to toxiproxy, whose client takes no context.
func ask[T any](p *Proxies, question func() (T, error)) (T, error) {
	if p == nil {
		var none T
		return none, errNoProxies
	}
	type answer struct {
		is  T
		err error
	}
	answers := make(chan answer, 1)
	go func() { // the client gives up by itself after half a minute
		is, err := question()
		answers <- answer{is, err}
	}()
	within := answersWithin
	if p.silent.Load() {
		within = wakesWithin
	}
	select {
	case a := <-answers:
		p.silent.Store(false)
		return a.is, a.err
	case <-time.After(within):
		p.silent.Store(true)
		var none T
		return none, fmt.Errorf("toxiproxy at %s hangs: it has not answered for %v (its log is toxiproxy.log)", p.api, within)
	}
}

// tell is ask where nothing but an error is answered.
func (p *Proxies) tell(order func() error) error {
	_, err := ask(p, func() (struct{}, error) { return struct{}{}, order() })
	return err
}

// proxy finds an edge's proxy.
func (p *Proxies) proxy(e Edge) (*toxiproxy.Proxy, error) {
	return ask(p, func() (*toxiproxy.Proxy, error) { return p.client.Proxy(string(e)) })
}

// Ends is where each proxy listens and what it forwards to, as toxiproxy sees it.
func (p *Proxies) Ends() (listens, upstreams map[Edge]string, err error) {
	all, err := ask(p, p.client.Proxies)
	if err != nil {
		return nil, nil, err
	}
	listens, upstreams = map[Edge]string{}, map[Edge]string{}
	for name, x := range all {
		listens[Edge(name)], upstreams[Edge(name)] = x.Listen, x.Upstream
	}
	return listens, upstreams, nil
}

func (p *Proxies) populate(plans []proxyPlan) error {
	var config []toxiproxy.Proxy
	for _, x := range plans {
		config = append(config, toxiproxy.Proxy{Name: string(x.edge), Listen: x.listen, Upstream: x.upstream, Enabled: true})
	}
	if _, err := ask(p, func() ([]*toxiproxy.Proxy, error) { return p.client.Populate(config) }); err != nil {
		return fmt.Errorf("set up toxiproxy's proxies: %w", err)
	}
	return nil
}

// set opens or closes an edge, and tells whether that changed anything: a closed one refuses connections, and closing resets those
// that are open.
func (p *Proxies) set(e Edge, enabled bool) (changed bool, err error) {
	proxy, err := p.proxy(e)
	if err == nil && proxy.Enabled != enabled {
		proxy.Enabled, changed = enabled, true
		err = p.tell(proxy.Save)
	}
	if err != nil {
		return false, fmt.Errorf("proxy %s, enabled=%v: %w", e, enabled, err)
	}
	return changed, nil
}

// AddToxic puts a toxic on one stream (upstream or downstream) of an edge, under a name of its own.
func (p *Proxies) AddToxic(e Edge, name, kind, stream string, attrs map[string]any) error {
	proxy, err := p.proxy(e)
	if err == nil {
		_, err = ask(p, func() (*toxiproxy.Toxic, error) { return proxy.AddToxic(name, kind, stream, 1, attrs) })
	}
	if api := new(toxiproxy.ApiError); errors.As(err, &api) && api.Message == "invalid toxic type" {
		err = fmt.Errorf("%w: this toxiproxy is not the suite's own, compat/toxiproxy: %w", err, ErrCannot)
	}
	if err != nil {
		return fmt.Errorf("toxic %s on the %s of %s: %w", kind, stream, e, err)
	}
	return nil
}

// Hold keeps what those send who dial an edge, over connections that are open now, and lets new connections pass. Release ends it: what
// was kept is sent on.
func (p *Proxies) Hold(e Edge) error {
	if err := p.AddToxic(e, held, held, "upstream", nil); err != nil {
		return err
	}
	proxy, err := p.proxy(e)
	if err == nil {
		_, err = ask(p, func() (*toxiproxy.Toxic, error) { return proxy.UpdateToxic(held, 1, toxiproxy.Attributes{"new": true}) })
	}
	if err != nil {
		return fmt.Errorf("let new connections over %s pass: %w", e, err)
	}
	return nil
}

// Release ends Hold.
func (p *Proxies) Release(e Edge) error { return p.RemoveToxic(e, held) }

// held is the toxic's kind and name.
const held = "hold"

// RemoveToxic takes a toxic away.
func (p *Proxies) RemoveToxic(e Edge, name string) error {
	proxy, err := p.proxy(e)
	if err == nil {
		err = p.tell(func() error { return proxy.RemoveToxic(name) })
	}
	if err != nil {
		return fmt.Errorf("remove toxic %s of %s: %w", name, e, err)
	}
	return nil
}

// Reset enables every edge and takes every toxic away.
func (p *Proxies) Reset() error {
	if p == nil {
		return nil
	}
	if err := p.tell(p.client.ResetState); err != nil {
		return fmt.Errorf("reset toxiproxy: %w", err)
	}
	return nil
}

// Traffic of every edge since toxiproxy started, of connections that have ended.
func (p *Proxies) Traffic(ctx context.Context) (map[Edge]Traffic, error) {
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	body, err := httpGet(ctx, "http://"+p.api+"/metrics")
	if err != nil {
		return nil, fmt.Errorf("toxiproxy's counters: %w", err)
	}
	out := map[Edge]Traffic{}
	for _, s := range parseMetrics(string(body)) {
		// Received is counted where the bytes enter toxiproxy; sent is left out when the far side has gone.
		if s.name != "toxiproxy_proxy_received_bytes_total" {
			continue
		}
		e := Edge(s.labels["proxy"])
		t := out[e]
		switch s.labels["direction"] {
		case "upstream":
			t.Up += int64(s.value)
		case "downstream":
			t.Down += int64(s.value)
		}
		out[e] = t
	}
	return out, nil
}
