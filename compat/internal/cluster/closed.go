package cluster

import "slices"

// A process that has ended refuses connections. Toxiproxy before it does not. It accepts them,
// finds nobody to connect them to, and closes them. Clients take that for something else than a
// node that is gone: franz-go for a missing TLS. So the proxies of a node that does not run are
// closed.

// closeTo closes the open proxies of a node that has ended.
func (c *Cluster) closeTo(node int) error {
	if c.Proxies == nil {
		return nil
	}
	c.gates.Lock()
	defer c.gates.Unlock()
	for e := range c.dials {
		if !e.to(node) {
			continue
		}
		changed, err := c.Proxies.set(e, false)
		if err != nil {
			return err
		}
		if changed {
			c.closed[node] = append(c.closed[node], e)
		}
	}
	return nil
}

// openTo opens what closeTo closed. What a fault has closed stays closed.
func (c *Cluster) openTo(node int) error {
	c.gates.Lock()
	defer c.gates.Unlock()
	closed := c.closed[node]
	delete(c.closed, node)
	for _, e := range closed {
		if _, err := c.Proxies.set(e, true); err != nil {
			return err
		}
	}
	return nil
}

// Refuse has an edge refuse connections, and resets those that are open. It stays so when the node that it leads to starts.
func (c *Cluster) Refuse(e Edge) error {
	c.gates.Lock()
	defer c.gates.Unlock()
	for n, closed := range c.closed {
		c.closed[n] = slices.DeleteFunc(closed, func(x Edge) bool { return x == e })
	}
	_, err := c.Proxies.set(e, false)
	return err
}

// Admit ends a Refuse: at once, or when the node that the edge leads to starts.
func (c *Cluster) Admit(e Edge) error {
	c.gates.Lock()
	defer c.gates.Unlock()
	for _, n := range c.Members() {
		if e.to(n) && !c.Running(n) {
			c.closed[n] = append(c.closed[n], e)
			return nil
		}
	}
	_, err := c.Proxies.set(e, true)
	return err
}
