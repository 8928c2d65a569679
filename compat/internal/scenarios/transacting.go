package scenarios

import (
	"context"

	"lockstep/compat/internal/scenario"
)

// Transacting is a client that writes one transaction after the other, and reads them, while somebody else breaks the cluster.
type Transacting struct {
	m      *txnMember
	ended  func()
	giveUp context.CancelFunc // ends the transaction that is under way
}

// Transact has the cell's client begin.
func Transact(ctx context.Context, c *scenario.Cell) (*Transacting, error) {
	ctx, giveUp := context.WithCancel(ctx)
	m, err := newTxnMember(ctx, c, txnSetup{})
	if err != nil {
		giveUp()
		return nil, err
	}
	return transacting(ctx, giveUp, m), nil
}

func transacting(ctx context.Context, giveUp context.CancelFunc, m *txnMember) *Transacting {
	return &Transacting{m: m, ended: writeOn(ctx, []*txnMember{m}), giveUp: giveUp}
}

// Topic is what it writes to.
func (t *Transacting) Topic() string { return t.m.topic.Name }

// GoOn waits until it has committed two more transactions.
func (t *Transacting) GoOn(ctx context.Context, after string) error { return t.m.commits(ctx, after) }

// Finish ends the writing, and gives the oracles what they need to judge all of it. A transaction that does not end is given up with ctx.
func (t *Transacting) Finish(ctx context.Context) error {
	defer t.giveUp()
	defer context.AfterFunc(ctx, t.giveUp)()
	t.ended()
	defer t.m.hush()
	return t.m.finish(ctx, t.m.w)
}
