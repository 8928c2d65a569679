package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
	"lockstep/broker/internal/transaction"
)

// The first batch of a transaction in a partition is taken only if the coordinator says that the
// partition takes part. Those that follow it are, too, while the first one is on its way. A client
// ends no transaction before it knows what became of its batches. Afterwards the partition itself
// knows the transaction.

// joining is what a connection knows of the transaction that its client begins on a partition.
type joining struct {
	producer transaction.Producer
	where    *shard.InTransaction
	open     int // batches that are on their way
}

// joins finds out to which transaction a batch belongs, and leaves an error in part.result if to none. It returns false where it would
// have to wait and may not.
func (p *produce) joins(part *produced, mayWait bool) bool {
	b := part.batch
	if part.transaction != nil || part.where.log().InTransaction(b) {
		return true
	}
	of := transaction.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
	if part.transaction = p.req.Conn.joins(part.where.key, of, nil); part.transaction != nil {
		return true
	}
	if !mayWait {
		return false
	}
	return p.join(part, of)
}

// join asks the coordinator about a batch, and about all others of the request that it will have to answer for.
func (p *produce) join(part *produced, of transaction.Producer) bool {
	question := &verify{ID: p.body.TransactionID, Producer: of, Join: p.body.Version >= 12} // older clients have named the partitions
	leaderships := map[uint32]int{}
	var asked []*produced
	for _, other := range p.parts[p.next:] {
		if other.result.Err != nil || other.forwarded || other.batch.ProducerID() != of.ID || other.batch.ProducerEpoch() != of.Epoch || other.where.log().InTransaction(other.batch) {
			continue
		}
		leaderships[other.where.shard.ID()] = other.where.shard.Leadership()
		question.Parts = append(question.Parts, partOf(other.where))
		asked = append(asked, other)
	}
	answer, err := p.a.ask(p.ctx, inquiry{Shard: p.a.coordinatorOf(of.ID), Verify: question})
	if err != nil {
		part.result = shard.AppendResult{BaseOffset: -1, LogStart: -1, Err: outside(err, p.body.Version >= 11)}
		return true
	}
	for _, other := range asked {
		found := &shard.InTransaction{Leadership: leaderships[other.where.shard.ID()], Number: answer.Number, FromZero: question.Join}
		other.transaction = p.req.Conn.joins(other.where.key, of, found)
	}
	return true
}

// outside is what a producer is told whose batch belongs to no transaction, as far as that is known. knows is as for outsideTransaction.
func outside(err error, knows bool) error {
	switch kafkaError(err) {
	case kerr.InvalidTxnState, kerr.InvalidProducerIDMapping, kerr.ProducerFenced:
		return outsideTransaction(err, knows)
	default:
		return fmt.Errorf("the transaction's coordinator could not be asked: %w: %w", kerr.NotEnoughReplicas, err)
	}
}

// joins returns what is known of a producer's transaction on a partition while batches of it are on their way, and counts one more. With
// found it notes that first.
func (c *Conn) joins(k partition.Key, of transaction.Producer, found *shard.InTransaction) *shard.InTransaction {
	if c == nil {
		return found
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	j := c.joining[k]
	if found != nil {
		j = &joining{producer: of, where: found}
		if c.joining == nil {
			c.joining = map[partition.Key]*joining{}
		}
		c.joining[k] = j
	}
	if j == nil || j.producer != of {
		return nil
	}
	j.open++
	return j.where
}

// joined notes that a batch is not on its way any more.
func (c *Conn) joined(part *produced) {
	if c == nil || part.transaction == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if j := c.joining[part.where.key]; j != nil && j.where == part.transaction {
		if j.open--; j.open == 0 {
			delete(c.joining, part.where.key)
		}
	}
}
