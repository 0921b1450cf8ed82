package interop

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	for name, d := range drivers {
		register(
			scenario{name: name + " group", run: func(e *env) { group(e, d) }},
			scenario{name: name + " compacted", run: func(e *env) { compacted(e, d) }, long: name == "console"},
		)
	}
	for _, name := range []string{"java", "confluent-kafka"} {
		register(scenario{name: name + " group KIP-848", run: func(e *env) {
			group(e, drivers[name], "group.protocol=consumer")
		}})
	}
}

// group checks that a client produces, resumes from committed offsets, commits and leaves. In the full form, a second
// member joins and then takes over. Every record must be consumed exactly once.
func group(e *env, d driver, properties ...string) {
	e.createTopic()
	e.produce(records(60, "skipped"))
	e.await(func() error { return e.admin.CommitAllOffsets(e.Context(), e.topic, e.endOffsets().Offsets()) })
	want := records(100, "first")
	e.run(d(e, "produce", properties...), want...)
	member := e.start(d(e, "consume", properties...))
	outputs := []string{member.stdout}
	settle := func() {
		e.Helper()
		e.awaitLines(want, outputs...)
		e.awaitCommits()
	}
	settle()
	if testsize.AtLeast(testsize.Nightly) {
		second := e.start(d(e, "consume", properties...))
		outputs = append(outputs, second.stdout)
		e.awaitMembers(2)
		want = append(want, e.produce(records(60, "shared"))...)
		settle()
		if e.read(second.stdout) == "" {
			e.Fatal("the second member consumed nothing")
		}
		e.stop(member)
		member = second
		e.awaitMembers(1)
		want = append(want, e.produce(records(60, "last"))...)
		settle()
	}
	e.stop(member)
	e.awaitMembers(0)
	e.awaitLines(want, outputs...)
}

// compacted checks that a client reads a log with gaps, partly removed batches and tombstones.
func compacted(e *env, d driver) {
	e.createTopic("cleanup.policy=compact", "max.compaction.lag.ms=100", "min.cleanable.dirty.ratio=0")
	e.produce(records(90, "old"))
	var mixed, want []string
	for i, line := range records(90, "kept") {
		if i < 60 {
			line = strings.Replace(line, "kept", "old", 1)
		} else {
			want = append(want, line)
		}
		mixed = slices.Insert(mixed, len(mixed)/2, line)
	}
	e.produce(mixed)
	e.produce(records(60, "old"))
	want = append(want, e.produce(append(records(60, "new")[20:], records(20, "null")...))...)
	e.await(func() error {
		if e.cluster.IsKafka { // Kafka seals a segment only on an append
			for range partitions {
				want = append(want, e.produce([]string{fmt.Sprintf("filler-%d x", len(want))})...)
			}
		}
		if n := e.countRecords(); n != len(want) {
			return fmt.Errorf("the topic has %d records, want %d after compaction", n, len(want))
		}
		return nil
	})
	member := e.start(d(e, "consume"))
	e.awaitLines(want, member.stdout)
	e.awaitCommits()
	e.awaitLines(want, member.stdout)
}

// countRecords reads the topic, which must have no empty partition, to its end.
func (e *env) countRecords() (n int) {
	ends := e.endOffsets()[e.topic]
	client, err := kgo.NewClient(append(slices.Clip(e.client.Opts()), kgo.ConsumeTopics(e.topic))...)
	target.Must(e, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(e.Context(), timeout)
	defer cancel()
	for len(ends) > 0 {
		fetches := client.PollFetches(ctx)
		target.Must(e, fetches.Err())
		for r := range fetches.RecordsAll() {
			n++
			if r.Offset+1 == ends[r.Partition].Offset {
				delete(ends, r.Partition)
			}
		}
	}
	return n
}

// awaitCommits waits until the group has committed the end of every partition.
func (e *env) awaitCommits() {
	e.Helper()
	ends := e.endOffsets()
	e.await(func() error {
		committed, err := e.admin.FetchOffsets(e.Context(), e.topic)
		ends.Each(func(end kadm.ListedOffset) {
			if at := committed[e.topic][end.Partition].At; err == nil && at != end.Offset {
				err = fmt.Errorf("partition %d is committed at %d, want %d", end.Partition, at, end.Offset)
			}
		})
		return err
	})
}

// awaitMembers waits until the group has n members and is not rebalancing, and each member has partitions.
func (e *env) awaitMembers(n int) {
	e.Helper()
	e.await(func() error {
		modern, err := e.admin.DescribeConsumerGroups(e.Context(), e.topic)
		state, members := modern[e.topic].State, len(modern[e.topic].Members)
		if err != nil || modern[e.topic].Err != nil {
			classic, err := e.admin.DescribeGroups(e.Context(), e.topic)
			if err != nil {
				return err
			}
			state, members = classic[e.topic].State, len(classic[e.topic].Members)
			for _, m := range classic[e.topic].Members {
				if a, ok := m.Assigned.AsConsumer(); ok && len(a.Topics) == 0 {
					return fmt.Errorf("member %s has no partitions", m.MemberID)
				}
			}
		}
		if members != n || state != "Stable" && state != "Empty" {
			return fmt.Errorf("the group is %s with %d members, want %d", state, members, n)
		}
		return nil
	})
}
