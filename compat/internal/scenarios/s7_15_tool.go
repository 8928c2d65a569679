package scenarios

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/scenario"
)

// 7.15: an operator looks at an open transaction with kafka-transactions, and aborts it. The next one is ended by its transactional id.
//
// Must be seen:
//   - list, describe and describe-producers tell the same producer, the partition, and where the transaction begins
//   - find-hanging does not name a transaction that its coordinator knows
//   - after abort and after forceTerminateTransaction nothing is open, though the client has ended nothing
//   - nobody reads a record of either
func transactionsTool() *scenario.Scenario {
	return &scenario.Scenario{ID: "7.15", Title: "kafka-transactions lists, describes and aborts", Limit: 5 * time.Minute, Transactions: true,
		With: func(k clients.Kind) bool { return k.Name == "java" }, Run: runTransactionsTool}
}

func runTransactionsTool(ctx context.Context, c *scenario.Cell) error {
	x, err := newTxnRun(ctx, c, 1) // Apache Kafka would tear a transaction of several partitions: 7.7
	if err != nil {
		return err
	}
	defer x.hush()
	w := x.unopened(x.client, "writer")
	w.options.TransactionTimeout = 10 * time.Minute // only the operator ends anything
	if err := w.open(ctx); err != nil {
		return err
	}
	o := &txnOperator{c: c, id: w.options.TransactionalID, topic: x.topic.Name}
	if err := w.begin(ctx, 5); err != nil {
		return err
	}
	if err := o.inspects(ctx); err != nil {
		return err
	}
	if err := o.ends(ctx, w, "abort", "--topic", o.topic, "--partition", "0", "--start-offset", "0"); err != nil {
		return err
	}
	if err := w.begin(ctx, 5); err != nil {
		return err
	}
	if err := o.ends(ctx, w, "forceTerminateTransaction", "--transactionalId", o.id); err != nil {
		return err
	}
	return x.finish(ctx, w)
}

// txnOperator runs kafka-transactions for one transactional id, which writes to the only partition of a topic.
type txnOperator struct {
	c         *scenario.Cell
	id, topic string
	runs      int
}

// inspects compares what the tool tells with the first transaction, which is open.
func (o *txnOperator) inspects(ctx context.Context) error {
	listed, err := o.shows(ctx, row{"TransactionalId": o.id, "TransactionState": "Ongoing"}, "list")
	if err != nil {
		return err
	}
	described, err := o.shows(ctx, row{"ProducerId": listed["ProducerId"], "CoordinatorId": listed["Coordinator"], "TransactionState": "Ongoing",
		"TransactionTimeoutMs": "600000", "TopicPartitions": o.topic + "-0"}, "describe", "--transactional-id", o.id)
	if err != nil {
		return err
	}
	if _, err := o.shows(ctx, row{"ProducerId": listed["ProducerId"], "ProducerEpoch": described["ProducerEpoch"], "LastSequence": "4",
		"CurrentTransactionStartOffset": "0"}, "describe-producers", "--topic", o.topic, "--partition", "0"); err != nil {
		return err
	}
	hanging, err := o.run(ctx, "find-hanging", "--topic", o.topic, "--max-transaction-timeout", "0")
	if err == nil && len(hanging) > 0 {
		err = fmt.Errorf("find-hanging names a transaction that its coordinator knows: %v", hanging)
	}
	return err
}

// ends has a command end the open transaction. Then the writer gets a new producer, as its own may be fenced.
func (o *txnOperator) ends(ctx context.Context, w *txnWriter, command ...string) error {
	if _, err := o.run(ctx, command...); err != nil {
		return err
	}
	awaiting, cancel := context.WithTimeout(ctx, passWithin)
	defer cancel()
	if _, err := o.c.AwaitStable(awaiting, scenario.Topic{Name: o.topic}, 1); err != nil {
		return fmt.Errorf("the transaction is open after %s: %w", command[0], err)
	}
	if err := w.client.CloseHandle(ctx, w.handle); err != nil {
		return err
	}
	return w.open(ctx)
}

// shows returns the row of a command's table that has these values.
func (o *txnOperator) shows(ctx context.Context, want row, command ...string) (row, error) {
	rows, err := o.run(ctx, command...)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(rows, func(r row) bool { return r.has(want) })
	if i < 0 {
		return nil, fmt.Errorf("kafka-transactions %s has no row with %v: %v", command[0], want, rows)
	}
	return rows[i], nil
}

func (o *txnOperator) run(ctx context.Context, command ...string) ([]row, error) {
	o.runs++
	printed, err := runTool(ctx, o.c, fmt.Sprintf("%d-%s", o.runs, command[0]), "org.apache.kafka.tools.TransactionsCommand",
		append([]string{"--bootstrap-server", strings.Join(o.c.Cluster.Bootstrap(), ",")}, command...)...)
	return tableOf(printed), err
}

// row is a line of a tool's table, by the names of the columns.
type row map[string]string

func (r row) has(values row) bool {
	with := maps.Clone(r)
	maps.Copy(with, values)
	return maps.Equal(with, r)
}

// tableOf reads the table among what a tool has printed. Tabs part its columns, and its first line names them.
func tableOf(printed string) (rows []row) {
	var names []string
	for line := range strings.Lines(printed) {
		cells := strings.Split(strings.TrimRight(line, "\t\n"), "\t")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		switch {
		case names == nil && len(cells) > 2: // a line of a stack trace has one tab
			names = cells
		case len(cells) == len(names):
			r := row{}
			for i, name := range names {
				r[name] = cells[i]
			}
			rows = append(rows, r)
		}
	}
	return rows
}
