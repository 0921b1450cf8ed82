package main

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// produce writes values that are an hour old to partition 0 of a topic.
func (f groupFixture) produce(cl *kgo.Client, topic string, values ...string) {
	f.Helper()
	for _, v := range values {
		r := &kgo.Record{Topic: topic, Value: []byte(v), Timestamp: time.Now().Add(-time.Hour)}
		if err := cl.ProduceSync(f.Context(), r).FirstErr(); err != nil {
			f.Fatal(err)
		}
	}
}

func TestUndelete(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	f.run(cli.ExitOK, "", "topic create t --config deletion.protection=true --config segment.ms=86400000")
	f.produce(f.client(), "t", "a", "b")
	f.run(cli.ExitOK, "", "group reset g --topic t --to 1")
	for _, line := range []string{"delete t", "delete t --purge", "delete-records t --before 1"} {
		f.run(cli.ExitError, "deletion.protection=true", "topic "+line)
		f.run(cli.ExitError, "deletion.protection=true", "topic "+line+" --dry-run")
	}
	f.run(cli.ExitOK, "", "topic alter t --delete-config deletion.protection")

	// The topic is deleted during a transaction and a long poll.
	txn := f.client(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
	if err := txn.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	f.produce(txn, "t", "c")
	polled := f.pollAtEnd("t", 3)
	f.run(cli.ExitOK, "would delete t Until", "topic delete t --dry-run")
	f.run(cli.ExitOK, "1 partition(s), 3 offset(s), 207 byte(s)", "topic delete t --purge --dry-run")
	f.run(cli.ExitOK, "undo that with: highwater topic undelete t", "topic delete t")
	if err := <-polled; !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.UnknownTopicID) {
		t.Errorf("the waiting fetch got %v", err)
	}
	f.run(cli.ExitOK, "no topics", "topic list")
	f.run(cli.ExitOK, "", "topic create t")
	f.run(cli.ExitOK, "", "group reset g --topic t --to start")
	if err := txn.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitError, "Choose another name with --as", "topic undelete t")
	f.run(cli.ExitOK, "", "topic delete t")
	f.run(cli.ExitError, "2 deleted topics had the name", "topic undelete t")
	f.run(cli.ExitError, "2 deleted topics had the name", "topic purge t")

	var deleted []admin.DeletedTopic
	listing := f.run(cli.ExitOK, "", "topic list --deleted --output json")
	if err := json.Unmarshal([]byte(listing), &deleted); err != nil {
		t.Fatal(err)
	}
	f.run(cli.ExitOK, "would undelete t as old", "topic undelete t --as old --dry-run --id", deleted[0].ID)
	f.run(cli.ExitOK, "undeleted t as old", "topic undelete t --as old --id", deleted[0].ID)
	f.run(cli.ExitOK, "abc", "consume old -f %v -n 3 --isolation read_committed")
	f.run(cli.ExitOK, "old 0 0 1 4", "group describe g")
	f.run(cli.ExitOK, "segment.ms", "topic describe old")
	f.run(cli.ExitOK, "would purge t", "topic purge t --dry-run")
	f.run(cli.ExitOK, "purged t", "topic purge t")

	f.run(cli.ExitOK, "", "topic alter old --config retention.ms=0")
	f.run(cli.ExitOK, "", "topic delete old")
	f.run(cli.ExitError, "would be deleted again at once", "topic undelete old")
	f.run(cli.ExitOK, "4 offset(s)", "topic undelete old --config retention.ms=-1")
	f.run(cli.ExitOK, "deleted and erased old", "topic delete old --purge")
	f.run(cli.ExitOK, "no deleted topics", "topic list --deleted")
	f.run(cli.ExitError, "no such topic", "topic undelete old")
}

// pollAtEnd sends a fetch that would wait for an hour, and delivers its error.
func (f groupFixture) pollAtEnd(topic string, end int64) <-chan error {
	cl, result := f.client(), make(chan error, 1)
	found, err := kmsg.NewPtrMetadataRequest().RequestWith(f.Context(), cl)
	if err != nil {
		f.Fatal(err)
	}
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.FetchOffset, p.PartitionMaxBytes = end, 1<<20
	req.MaxWaitMillis, req.MinBytes = 3_600_000, 1
	for _, t := range found.Topics {
		if *t.Topic == topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{
				Topic: topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p},
			})
		}
	}
	go func() {
		resp, err := req.RequestWith(f.Context(), cl.SeedBrokers()[0])
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		result <- err
	}()
	return result
}

// Each dry run prints its figures twice, so the first has changed nothing.
func TestDryRuns(t *testing.T) {
	t.Parallel()
	f := groupFixture{t, startServer(t).Address}
	f.run(cli.ExitOK, "", "topic create t")
	f.produce(f.client(), "t", "a", "b")
	txn := f.client(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
	if err := txn.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	f.produce(txn, "t", "c")
	f.run(cli.ExitOK, "", "group reset g --topic t --to 1")
	f.run(cli.ExitOK, "", "user set alice --generate")
	f.run(cli.ExitOK, "", "quota set --user alice producer_byte_rate=5 consumer_byte_rate=6")
	f.run(cli.ExitFinding, "was created", "mirror create m --source 127.0.0.1:1 --topics none")
	for line, want := range map[string]string{
		"topic delete-records t --before 2":            "0 2 2 dry run: nothing was changed",
		"topic alter t --config retention.ms=1000":     "is 604800000 now t: the change deletes 3 of 3",
		"group delete g":                               "would delete group g and its 1 offset(s)",
		"user delete alice":                            "would delete user alice and its 2 credential(s)",
		"quota delete --user alice producer_byte_rate": "user=alice producer_byte_rate 5 dry run",
		"txn abort x":                                  "records in: t [0]",
		"cluster reassign t=1":                         "t-0 [1] [1] []",
		"cluster elect":                                "0 partition(s) need an election",
		"mirror promote m --force":                     "would promote 0 partition(s)",
		"mirror delete m":                              "would delete mirror m",
	} {
		f.run(cli.ExitOK, want, line+" --dry-run")
		if out := f.run(cli.ExitOK, "", line+" --dry-run --output json"); !json.Valid([]byte(out)) {
			t.Errorf("%s: the output is not JSON: %s", line, out)
		}
		f.run(cli.ExitOK, want, line+" --dry-run")
	}
	f.run(cli.ExitOK, "running", "mirror list")
	f.run(cli.ExitError, "above the high watermark 3", "topic delete-records t --before 4 --dry-run")
	f.run(cli.ExitError, "no broker 2 is registered", "cluster reassign t=2 --dry-run")
	f.run(cli.ExitError, "broker 1 is named twice", "cluster reassign t=1,1 --dry-run")
	f.run(cli.ExitError, "named more than once", "cluster reassign t=1 t:0=1 --dry-run")
	f.run(cli.ExitError, "still running", "cluster unregister-broker 1 --dry-run")
	f.run(cli.ExitError, "only voter", "cluster remove-voter 1 --dry-run")
	f.run(cli.ExitError, "the partition has a leader", "cluster elect t --unclean-leader 1 --dry-run")
}
