package interop

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{name: "kafkajs nested aborts", run: func(e *env) {
			writeNestedAborts(e)
			readFromEveryOffset(e)
		}},
		scenario{name: "kafkajs nested aborts, compacted", run: func(e *env) {
			writeNestedAborts(e)
			compactAbortedRecords(e)
			readFromEveryOffset(e)
		}},
	)
}

// writeNestedAborts writes this log to partition 0, with the transactional producers A and B:
//
//	0: a1   1: b1   2: B aborts   3: b2   4: B commits   5: A aborts   6: end
func writeNestedAborts(e *env) {
	e.createTopic()
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	a := newEnv(e.T, e.cluster, e.topic, manual, kgo.TransactionalID(e.topic+"-a"), kgo.TransactionTimeout(timeout))
	b := newEnv(e.T, e.cluster, e.topic, manual, kgo.TransactionalID(e.topic+"-b"), kgo.TransactionTimeout(timeout))
	begin := func(producer *env, line string) {
		target.Must(e, producer.client.BeginTransaction())
		producer.produce([]string{line})
	}
	end := func(producer *env, outcome kgo.TransactionEndTry, marker int64) {
		target.Must(e, producer.client.EndTransaction(e.Context(), outcome))
		e.await(func() error {
			if got := e.endOffsets()[e.topic][0].Offset; got != marker+1 {
				return fmt.Errorf("the log ends at %d, want %d", got, marker+1)
			}
			return nil
		})
	}
	begin(a, "a1 abort")
	begin(b, "b1 abort")
	end(b, kgo.TryAbort, 2)
	begin(b, "b2 commit")
	end(b, kgo.TryCommit, 4)
	end(a, kgo.TryAbort, 5)
	newEnv(e.T, e.cluster, e.topic, manual).produce([]string{"end plain"})
}

// compactAbortedRecords turns compaction on, and waits until even a read_uncommitted consumer begins at b2.
func compactAbortedRecords(e *env) {
	altered, err := e.admin.AlterTopicConfigs(e.Context(), []kadm.AlterConfig{
		{Name: "cleanup.policy", Value: new("compact")}, {Name: "segment.ms", Value: new("1000")},
		{Name: "min.cleanable.dirty.ratio", Value: new("0")},
	}, e.topic)
	target.Must(e, err)
	target.Must(e, altered[0].Err)
	producer := newEnv(e.T, e.cluster, e.topic, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	e.await(func() error {
		producer.produce([]string{"later plain"}) // A segment rolls with a write.
		consumer := e.cluster.Client(e.T, kgo.ConsumeTopics(e.topic))
		defer consumer.Close()
		ctx, cancel := context.WithTimeout(e.Context(), timeout)
		defer cancel()
		fetches := consumer.PollRecords(ctx, 1)
		target.Must(e, fetches.Err())
		if first := fetches.Records()[0]; string(first.Key) != "b2" {
			return fmt.Errorf("the first record is %s, want b2", first.Key)
		}
		return nil
	})
}

// readFromEveryOffset starts KafkaJS at each offset of the log of writeNestedAborts.
func readFromEveryOffset(e *env) {
	var consumers []*child
	for start := range int64(7) {
		group := fmt.Sprint(e.topic, "-", start)
		var offsets kadm.Offsets
		offsets.AddOffset(e.topic, 0, start, -1)
		e.await(func() error { return e.admin.CommitAllOffsets(e.Context(), group, offsets) })
		consumers = append(consumers, e.start(drivers["kafkajs"](e, "consume", `consumer.groupId="`+group+`"`)))
	}
	for start, consumer := range consumers {
		want := ""
		if start <= 3 {
			want = "b2 commit\n"
		}
		e.await(func() error {
			got, _, ended := strings.Cut(e.read(consumer.stdout), "end plain\n")
			if !ended {
				return fmt.Errorf("the consumer from offset %d has not reached the end", start)
			}
			if got != want {
				e.Errorf("from offset %d: got %q, want %q", start, got, want)
			}
			return nil
		})
	}
}
