package scenarios

import (
	"context"
	"errors"
	"time"

	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

// connections lead to nodes, one to each, for whoever asks them again and again. Not for concurrent use.
type connections struct {
	c     *scenario.Cell
	conns map[int]*raw.Conn
	down  map[int]time.Time // when a node could not be reached
}

// redial is how long a node is let be that could not be reached. Else a dead one would be dialled a thousand times a second.
const redial = 50 * time.Millisecond

var errLetBe = errors.New("the node could not be reached a moment ago")

func newConnections(c *scenario.Cell) *connections {
	return &connections{c: c, conns: map[int]*raw.Conn{}, down: map[int]time.Time{}}
}

// node returns the connection to a node, and makes it if there is none.
func (cs *connections) node(ctx context.Context, node int) (*raw.Conn, error) {
	if conn := cs.conns[node]; conn != nil {
		return conn, nil
	}
	if time.Since(cs.down[node]) < redial {
		return nil, errLetBe
	}
	conn, err := raw.Dial(ctx, cs.c.Cluster.Direct(node))
	if err != nil {
		cs.down[node] = time.Now()
		return nil, err
	}
	cs.conns[node] = conn
	return conn, nil
}

// drop ends the connection to a node, over which no answer came.
func (cs *connections) drop(node int) {
	cs.conns[node].Close()
	delete(cs.conns, node)
}

func (cs *connections) close() {
	for _, conn := range cs.conns {
		conn.Close()
	}
}
