package interop

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	for _, name := range []string{"java", "confluent-kafka", "sarama", "kafkajs"} {
		register(scenario{name: name + " transactions", run: func(e *env) { transactions(e, drivers[name]) }})
	}
	register(
		scenario{name: "tool transactions", run: transactionsTool},
		scenario{name: "franz-go suite: transactions", run: func(e *env) {
			e.match(franzGoSuite(e, "^TestTxnEtl$", "^$"), 6, `--- PASS: TestTxnEtl/`)
		}},
	)
}

// openTransaction leaves a transaction open on every partition, under the scenario's transactional ID.
func (e *env) openTransaction() *kgo.Client {
	producer := newEnv(e.T, e.cluster, e.topic, kgo.TransactionalID(e.topic), kgo.TransactionTimeout(4*timeout))
	target.Must(e, producer.client.BeginTransaction())
	producer.produce(records(60, "open"))
	return producer.client
}

// transactions checks that a client fences its predecessor, commits and aborts records together with offsets, and
// reads only committed records.
func transactions(e *env, d driver) {
	e.createTopic()
	zombie := e.openTransaction()
	var script, want []string
	for i, outcome := range []string{"commit", "abort", "abort", "commit", "commit", "abort"} {
		line := outcome
		for k := range 12 {
			line += fmt.Sprintf(" key-%d-%d", i, k)
			if outcome == "commit" {
				want = append(want, fmt.Sprintf("key-%d-%d commit", i, k))
			}
		}
		script = append(script, line)
	}
	e.run(d(e, "transact"), script...)
	if zombie.EndTransaction(e.Context(), kgo.TryCommit) == nil {
		e.Error("the fenced producer committed")
	}
	want = append(want, e.produce(records(60, "plain"))...) // shows that the consumer has passed the last abort
	e.awaitLines(want, e.start(d(e, "consume", "isolation.level=read_committed")).stdout)
	e.await(func() error {
		committed, err := e.admin.FetchOffsets(kadm.RequireStable(e.Context()), e.topic+"-input")
		if got := committed[e.topic][0]; err == nil && got.At != 5 {
			err = fmt.Errorf("the committed offset is %+v, want that of transaction 5", got)
		}
		return err
	})
}

func transactionsTool(e *env) {
	run := func(args ...string) string { return e.run(tool(e, "TransactionsCommand", args...)) }
	awaitStable := func(partition int32) {
		e.await(func() error {
			stable, err := e.admin.ListCommittedOffsets(e.Context(), e.topic)
			if err == nil && stable[e.topic][partition].Offset <= 0 {
				err = fmt.Errorf("the transaction is still open on partition %d", partition)
			}
			return err
		})
	}
	e.createTopic()
	e.openTransaction()
	e.match(run("describe", "--transactional-id", e.topic), partitions, e.topic+`-\d`)
	run("abort", "--topic", e.topic, "--partition", "0", "--start-offset", "0")
	awaitStable(0)
	if !testsize.AtLeast(testsize.Nightly) {
		return
	}
	e.match(run("list"), 1, "^"+e.topic+`\s+\d\s+\d+\s+Ongoing`)
	e.match(run("describe-producers", "--topic", e.topic, "--partition", "1"), 1, `^\d+\s+0\s+-1\s+\d+\s+\d{13}\s+0\b`)
	e.match(run("find-hanging", "--topic", e.topic, "--max-transaction-timeout", "0"), 1, `^\S`) // only the header
	run("forceTerminateTransaction", "--transactionalId", e.topic)
	awaitStable(1)
}
