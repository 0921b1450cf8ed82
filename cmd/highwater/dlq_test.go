package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
)

func TestDeadLetterCommands(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	f.run(cli.ExitOK, "", "topic create t --partitions 1")
	var records []*kgo.Record
	for i := range 3 { // one compressed batch
		records = append(records, &kgo.Record{
			Topic: "t", Key: make([]byte, 100), Value: fmt.Append(nil, i), Headers: []kgo.RecordHeader{{Key: "h"}},
		})
	}
	if err := f.client().ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitUsage, "not KEY=VALUE", "group config s x")
	f.run(cli.ExitError, "at most 10", "group config s share.delivery.count.limit=99")
	f.run(cli.ExitOK, "", "group reset c --topic t --to 2")
	rejectSecond(f, "copies", "errors.deadletterqueue.copy.record.enable=true")
	f.await("copies", func(d groups.Description) bool { return d.Partitions[0].Blocked != "" })
	f.run(cli.ExitFinding, "dead-letters-blocked 1", "cluster status")
	f.run(cli.ExitOK, "t 0 0 1 3 1", "group describe copies")
	f.run(cli.ExitOK, "", "topic create dlq.t --config errors.deadletterqueue.group.enable=true")
	rejectSecond(f, "references")
	rejectSecond(f, "late")
	for _, group := range []string{"copies", "references", "late"} {
		f.await(group, func(d groups.Description) bool { return *d.Offsets == 0 })
	}
	f.run(cli.ExitOK, "healthy", "cluster status")

	f.run(cli.ExitUsage, "not TOPIC:PARTITION", "group skip c t")
	f.run(cli.ExitError, "does not exist", "group skip typo t:0")
	f.run(cli.ExitError, "partition t-9", "group skip c t:9")
	f.run(cli.ExitError, "is a share group", "group skip copies t:0")
	f.run(cli.ExitError, "has offset 2, not 1", "group skip c t:0 --offset 1")
	f.run(cli.ExitOK, "", "topic create small --config max.message.bytes=70")
	f.run(cli.ExitError, "was not skipped", "group skip c t:0 --to small")
	f.run(cli.ExitOK, "would move t-0@2 to dlq.t", "group skip c t:0 --dry-run")
	f.run(cli.ExitOK, "moved t-0@2 to dlq.new-0@0", "group skip c t:0 --to dlq.new")
	f.run(cli.ExitError, "no record to skip", "group skip c t:0")
	f.run(cli.ExitOK, "c t-0@2 0 true false Offset skipped", "dlq list dlq.new")
	f.run(cli.ExitError, "no committed offset in dlq.new-0", "group skip c dlq.new:0")
	f.run(cli.ExitOK, "would move dlq.new-0@0", "group skip c dlq.new:0 --offset 0 --dry-run")

	// A share group with the ID of the progress group refuses commits, as a missing ACL would.
	create := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "highwater-redrive.c"}
	if _, err := create.RequestWith(t.Context(), f.client()); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitError, "commit the offset", "dlq redrive dlq.new")
	f.run(cli.ExitOK, "t 0 0 3 3 0", "group describe c") // nothing was appended

	f.run(cli.ExitOK, "copies t-0@1 1 true false Offset rejected", "dlq list dlq.t")
	f.run(cli.ExitOK, "3 record(s) to t dry run", "dlq redrive dlq.t --dry-run")
	f.run(cli.ExitOK, "1 record(s) to t", "dlq redrive dlq.t --group references")
	if _, err := kadm.NewClient(f.client()).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {At: 3}}}); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitError, "--skip-missing", "dlq redrive dlq.t --group late")
	f.run(cli.ExitOK, "1 record(s) to t 1 record(s) no longer exist", "dlq redrive dlq.t --skip-missing")
	f.run(cli.ExitOK, "nothing to redrive", "dlq redrive dlq.t")
	f.run(cli.ExitOK, "[]", "dlq list dlq.t --output json")
	f.run(cli.ExitOK, "[]", "dlq list t --output json")
	f.run(cli.ExitError, "absent", "dlq list absent")
	for _, r := range pollN(f, f.client(kgo.ConsumeTopics("t")), 2) {
		if len(r.Key) != 100 || string(r.Value) != "1" || fmt.Sprint(r.Headers) != "[{h []}]" {
			t.Errorf("redriven record differs from the original: %+v", r)
		}
	}
	f.run(cli.ExitOK, "copies t 0 3 5", "group reset copies --to end")
	f.run(cli.ExitOK, "t 0 3 5 5 0", "group describe copies")
	f.run(cli.ExitOK, "deleted", "group delete copies")
}

func TestDeadLetterCommands_RecreatedTopic(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	fill := func() {
		f.run(cli.ExitOK, "", "topic create t --partitions 1")
		results := f.client().ProduceSync(t.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"},
			&kgo.Record{Topic: "t"})
		if err := results.FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	fill()
	f.run(cli.ExitOK, "", "topic create dlq.t --config errors.deadletterqueue.group.enable=true")
	rejectSecond(f, "g")
	f.await("g", func(d groups.Description) bool { return *d.Offsets == 0 })
	f.run(cli.ExitOK, "", "topic delete t")
	fill()
	f.run(cli.ExitError, "topic t was created again", "dlq redrive dlq.t")
}

func TestDeadLetterCommands_LargeRecord(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, sharedServer(t).Address}
	f.run(cli.ExitOK, "", "topic create t --partitions 1 --config max.message.bytes=2000000")
	large := &kgo.Record{Topic: "t", Value: make([]byte, 1_999_900)}
	rand.Read(large.Value)
	if err := f.client(kgo.ProducerBatchMaxBytes(4<<20)).ProduceSync(t.Context(), large).FirstErr(); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitOK, "", "group reset c --topic t --to 0")
	f.run(cli.ExitOK, "", "topic create small")
	f.run(cli.ExitError, "raise its max.message.bytes", "group skip c t:0 --to small")
	f.run(cli.ExitOK, "moved t-0@0 to dlq.t-0@0", "group skip c t:0")
	f.run(cli.ExitError, "--limit 1 --to", "dlq redrive dlq.t --to small")
	f.run(cli.ExitOK, "1 record(s) to t", "dlq redrive dlq.t")
}

// A redrive sends batches, but stops exactly at a record that the destination refuses.
func TestDeadLetterCommands_RefusedRecord(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	f.run(cli.ExitOK, "", "topic create t --partitions 1 --config cleanup.policy=compact")
	f.run(cli.ExitOK, "", "topic create dlq.t --partitions 1")
	f.run(cli.ExitOK, "", "topic create aside")
	var letters []*kgo.Record
	for i := range 300 {
		letters = append(letters, &kgo.Record{Topic: "dlq.t", Key: fmt.Append(nil, i), Value: []byte("v")})
		for key, value := range map[string]string{"topic": "t", "partition": "0", "offset": "0", "group": "g"} {
			header := kgo.RecordHeader{Key: "__dlq.errors." + key, Value: []byte(value)}
			letters[i].Headers = append(letters[i].Headers, header)
		}
	}
	letters[3].Key = nil
	if err := f.client().ProduceSync(t.Context(), letters...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitError, "dlq.t-0@3: its destination refuses it", "dlq redrive dlq.t")
	f.run(cli.ExitOK, "1 record(s) to aside", "dlq redrive dlq.t --limit 1 --to aside")
	f.run(cli.ExitOK, "296 record(s) to t", "dlq redrive dlq.t")
	f.run(cli.ExitOK, "c t 0 - 299", "group reset c --topic t --to end")
}

// rejectSecond consumes t in a new share group, and rejects offset 1.
func rejectSecond(f groupFixture, group string, configs ...string) {
	f.run(cli.ExitOK, "reset=earliest",
		"group config "+group+" share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.t", configs...)
	cl := f.client(kgo.ShareGroup(group), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(10*time.Millisecond),
		kgo.MetadataMinAge(10*time.Millisecond))
	defer cl.Close()
	records := pollN(f, cl, 3)
	cl.MarkAcks(kgo.AckReject, records[1])
	cl.MarkAcks(kgo.AckAccept, records[0], records[2])
	if err := cl.FlushAcks(f.Context()); err != nil {
		f.Fatal(err)
	}
}

func pollN(f groupFixture, cl *kgo.Client, n int) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	for len(records) < n {
		fetches := cl.PollFetches(ctx)
		records = append(records, fetches.Records()...)
		if fetches.Err() != nil {
			f.Fatal(fetches.Err())
		}
	}
	return records
}
