package interop

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{name: "share: Java", run: func(e *env) { javaShareConsumer(e, "batch_optimized") }},
		scenario{name: "share: Java record limit", long: true, run: func(e *env) {
			javaShareConsumer(e, "record_limit")
		}},
		scenario{name: "share: confluent-kafka", long: true, run: func(e *env) {
			e.createTopic()
			e.configureGroup()
			want := e.produce(records(100, "value"))
			member := e.start(drivers["confluent-kafka"](e, "share"))
			e.awaitLines(want, member.stdout)
			e.stop(member)
		}},
		scenario{name: "share: tool share-groups", run: shareGroupsTool},
		scenario{name: "share: franz-go suite", long: true, exclusive: true, run: func(e *env) {
			e.match(franzGoSuite(e, "^TestShareGroup", "^$"), 4, `^--- PASS: TestShareGroup`)
		}},
	)
}

// configureGroup makes the scenario's group start at the earliest offset, and sets further configs on every broker.
func (e *env) configureGroup(configs ...string) {
	for _, address := range e.cluster.Addresses() {
		args := []string{"group", "config", e.topic, "-b", address, "share.auto.offset.reset=earliest"}
		e.run(process.Command(e.Context(), highwater, append(args, configs...)...))
	}
}

func javaShareConsumer(e *env, mode string) {
	dlq, enabled := "dlq."+e.topic, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}
	e.createTopic()
	_, err := e.admin.CreateTopic(e.Context(), 2, -1, enabled, dlq)
	target.Must(e, err)
	e.configureGroup("errors.deadletterqueue.topic.name="+dlq, "errors.deadletterqueue.copy.record.enable=true")
	e.produce(slices.Concat(records(100, "ACCEPT"), records(3, "REJECT"), records(2, "RELEASE"), records(4, "RENEW")))
	out := e.run(kafka.Source(e, "testdata/ShareConsumer.java", e.cluster.Bootstrap(), e.topic, mode, "121"))
	for pattern, n := range map[string]int{"ACCEPT 1": 104, "REJECT 1": 3, "RELEASE": 10, "RELEASE 5": 2, "RENEW": 4} {
		e.match(out, n, pattern)
	}
	var letters string
	for _, r := range e.poll(e.cluster.Client(e, kgo.ConsumeTopics(dlq)), 5) {
		letters += fmt.Sprintf("%s %s\n", r.Value, r.Headers)
	}
	e.match(letters, 3, `^REJECT .*\.delivery\.count 1.*\.message Offset rejected by client\.`)
	e.match(letters, 2, `^RELEASE .*\.delivery\.count 5.*\.message Offset delivery count exceeded the threshold\.`)
}

// poll returns at least n records.
func (e *env) poll(cl *kgo.Client, n int) (all []*kgo.Record) {
	ctx, cancel := context.WithTimeout(e.Context(), timeout)
	defer cancel()
	for len(all) < n {
		fetches := cl.PollFetches(ctx)
		target.Must(e, fetches.Err())
		all = append(all, fetches.Records()...)
	}
	return all
}

func shareGroupsTool(e *env) {
	command := func(args ...string) string {
		args = append(args, "--timeout", fmt.Sprint(timeout.Milliseconds()))
		return e.run(tool(e, "consumer.group.ShareGroupCommand", args...))
	}
	run := func(args ...string) string { return command(append(args, "--group", e.topic)...) }
	consumeAll := func() *kgo.Client {
		member := e.cluster.Client(e, kgo.ShareGroup(e.topic), kgo.ConsumeTopics(e.topic),
			kgo.FetchMaxWait(100*time.Millisecond))
		member.MarkAcks(kgo.AckAccept, e.poll(member, 60)...)
		target.Must(e, member.FlushAcks(e.Context()))
		return member
	}
	e.createTopic()
	e.configureGroup()
	e.produce(records(60, "value"))
	member := consumeAll()
	e.match(run("--describe"), partitions, e.topic+` +\d +\d+ +0 *$`)
	if testsize.AtLeast(testsize.Nightly) {
		e.match(run("--describe", "--members"), 1, e.topic+`:0,1,2,3,4,5`)
		e.match(run("--describe", "--state"), 1, `Stable +1`)
		e.match(command("--list", "--state"), 1, "^"+e.topic+` +Stable`)
	}
	member.Close()
	e.match(run("--reset-offsets", "--to-earliest", "--all-topics", "--execute"), partitions, e.topic+` +\d +0`)
	consumeAll().Close()
	if testsize.AtLeast(testsize.Nightly) {
		e.match(run("--delete-offsets", "--topic", e.topic), 1, `Successful`)
		e.match(run("--delete"), 1, "was successful")
	}
}
