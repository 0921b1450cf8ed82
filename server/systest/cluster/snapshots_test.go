package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// writeParts writes 100 records to the topic orders, and returns them. Each of its four writes also makes the high
// watermark of the previous one durable.
func (o operator) writeParts(label string) (written string) {
	for part := range 4 {
		records := strings.Repeat(fmt.Sprintln(label, part), 25)
		o.run(0, records, "produce", "orders")
		written += records
	}
	return written
}

func (o operator) awaitOutput(t *testing.T, text string, args ...string) {
	t.Helper()
	target.Eventually(t, timeout, func() error {
		r := process.Run(t, timeout, highwater, append(args, "-b", o.at.Address)...)
		if !strings.Contains(r.Stdout, text) {
			return fmt.Errorf("%v lacks %q:\n%s%s", args, text, r.Stdout, r.Stderr)
		}
		return nil
	})
}

// After an outage of all brokers, the leader starts on a snapshot of its disk.
func TestRestoredLeader_ErasesNothing(t *testing.T) {
	for _, run := range []string{"last", "earlier"} {
		t.Run(run+" run", func(t *testing.T) {
			t.Parallel()
			brokers := start(t)
			o := operator{t, brokers[0]}
			o.run(0, "", "topic", "create", "orders")
			o.awaitStatus()
			want, leader := o.writeParts("old"), o.describe("orders").Leader
			victim := brokers[leader-1]
			copyFrozen(t, victim)
			if run == "earlier" {
				victim.Kill(t)
				victim.Start(t)
			}
			o.awaitStatus()
			target.Until(t, timeout, "the preferred leader", func() bool {
				return o.describe("orders").Leader == leader
			})
			want += o.writeParts("new")

			killTogether(t, brokers)
			restoreCopy(t, victim, "")
			startTogether(t, brokers)
			o.awaitOutput(t, fmt.Sprintf("broker %d", leader), "cluster", "status")
			o.awaitOutput(t, "disk-rolled-back", "cluster", "status")
			if got := o.run(0, "", "consume", "orders"); got != want {
				t.Errorf("consumed %d records, want 200", strings.Count(got, "\n"))
			}
			target.Until(t, timeout, "the ISR", func() bool { return len(o.describe("orders").ISR) == members })
		})
	}
}

// The followers hold only a record of an epoch that the snapshot has none of, and do not yet know it to be committed.
func TestRestoredLeader_YieldsToTrimmedFollowers(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.awaitStatus()
	o.writeParts("old")
	leader := o.describe("orders").Leader
	victim := brokers[leader-1]
	victim.Kill(t)
	victim.Start(t)
	o.awaitStatus()
	target.Until(t, timeout, "the preferred leader", func() bool { return o.describe("orders").Leader == leader })
	copyFrozen(t, victim)
	o.awaitStatus()
	o.run(0, "", "topic", "delete-records", "orders", "--before", "100")
	o.run(0, "new\n", "produce", "orders")

	killTogether(t, brokers)
	restoreCopy(t, victim, "")
	startTogether(t, brokers)
	target.Until(t, timeout, "the ISR", func() bool { return len(o.describe("orders").ISR) == members })
	if got := o.run(0, "", "consume", "orders"); got != "new\n" {
		t.Errorf("consumed %d records, want only the new one", strings.Count(got, "\n"))
	}
}

// The snapshot lacks no record, but a deletion.
func TestRestoredLeader_ServesNoDeletedRecords(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.awaitStatus()
	o.writeParts("old")
	victim := brokers[o.describe("orders").Leader-1]
	copyFrozen(t, victim)
	o.awaitStatus()
	o.run(0, "", "topic", "delete-records", "orders", "--before", "75")

	killTogether(t, brokers)
	restoreCopy(t, victim, "")
	startTogether(t, brokers)
	if got := o.run(0, "", "consume", "orders"); got != strings.Repeat("old 3\n", 25) {
		t.Errorf("consumed %d records, want the last 25", strings.Count(got, "\n"))
	}
}

// The only replica with the last record returns late, and does not know that those which the leader has deleted were
// committed. The topic requires three replicas at first, which holds the high watermark back.
func TestNightly_RestoredLeaderYieldsDespiteAnOldHighWatermark(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits twice for the ISR to shrink")
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders", "--config", "min.insync.replicas=3")
	o.awaitStatus()
	o.writeParts("old")
	first := o.describe("orders").Leader - 1
	leader, other, late := brokers[first], brokers[(first+1)%members], brokers[(first+2)%members]
	o.at = leader
	awaitISR := func(n int) {
		target.Until(t, timeout, "the ISR", func() bool { return len(o.describe("orders").ISR) == n })
	}
	other.Kill(t)
	awaitISR(2)
	o.run(0, "the one before\n", "produce", "orders", "--acks", "1")
	awaitRecord(t, leader, "the one before")
	copyFrozen(t, leader)
	o.run(0, "the last one\n", "produce", "orders", "--acks", "1")
	awaitRecord(t, late, "the last one")

	killTogether(t, []*process.Broker{leader, late})
	restoreCopy(t, leader, "shard-*")
	startTogether(t, []*process.Broker{leader, other})
	o.run(0, "", "topic", "alter", "orders", "--config", "min.insync.replicas=2")
	o.awaitOutput(t, "the one before", "consume", "orders")
	o.run(0, "", "topic", "delete-records", "orders", "--before", "101")

	late.Start(t)
	awaitISR(members)
	if got := o.run(0, "", "consume", "orders"); got != "the last one\n" {
		t.Errorf("consumed %q, want only the last record", got)
	}
}

// awaitRecord waits until a file of b has value.
func awaitRecord(t *testing.T, b *process.Broker, value string) {
	t.Helper()
	target.Until(t, timeout, "the record on the disk", func() bool {
		shards := target.Value(filepath.Glob(filepath.Join(b.Data, "shard-*")))
		return exec.CommandContext(t.Context(), "grep", append([]string{"-rqF", value}, shards...)...).Run() == nil
	})
}

// The leader has deleted records when the only replica with the last one returns.
func TestNightly_RestoredLeaderYieldsToAnUntrimmedFollower(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "copies two data directories, and waits for the ISR to shrink")
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.awaitStatus()
	o.writeParts("old")
	for _, b := range brokers[:2] {
		copyFrozen(t, b)
		o.awaitStatus()
	}
	o.run(0, "new\n", "produce", "orders")
	killTogether(t, brokers)
	for _, b := range brokers[:2] {
		restoreCopy(t, b, "shard-*")
	}
	startTogether(t, brokers[:2])
	target.Until(t, timeout, "an ISR of two", func() bool { return len(o.describe("orders").ISR) == 2 })
	o.awaitOutput(t, "old 3", "consume", "orders")
	o.run(0, "", "topic", "delete-records", "orders", "--before", "75")

	brokers[2].Start(t)
	target.Until(t, timeout, "the ISR", func() bool { return len(o.describe("orders").ISR) == members })
	if got := o.run(0, "", "consume", "orders"); got != strings.Repeat("old 3\n", 25)+"new\n" {
		t.Errorf("consumed %q, want the last 25 old records and the new one", got)
	}
}

// Two brokers start on old copies of their shards, and commit other records before the third returns.
func TestNightly_DivergedReplicaIsKeptUntilReconciled(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "copies two data directories, and waits for the ISR to shrink")
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.awaitStatus()
	want := o.writeParts("old")
	for _, b := range brokers[:2] {
		copyFrozen(t, b)
		o.awaitStatus()
	}
	want += o.writeParts("new")
	killTogether(t, brokers)
	for _, b := range brokers[:2] {
		restoreCopy(t, b, "shard-*")
	}
	startTogether(t, brokers[:2])
	o.run(0, "other\n", "produce", "orders")
	brokers[2].Start(t)

	o.awaitOutput(t, "from offset 100", "cluster", "status")
	o.run(1, "", "cluster", "reconcile", "--keep-leader")
	o.run(1, "", "cluster", "reconcile")
	o.run(0, "", "cluster", "reconcile", "--force")
	o.awaitStatus()
	o.run(0, "last\n", "produce", "orders")
	if got := o.run(0, "", "consume", "orders"); got != want+"last\n" {
		t.Errorf("consumed %d records, want 201", strings.Count(got, "\n"))
	}
}

// The coordinator's state is deleted while a transaction is open.
func TestNightly_OrphanedTransactionIsAborted(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits until the leader asks about the transaction")
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	write := func(value string) *kgo.Client {
		cl := bulkClient(t, o.at, kgo.TransactionalID("billing"), kgo.DefaultProduceTopic("orders"))
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		return cl
	}
	write("orphan")
	o.run(0, "", "topic", "delete", "__transaction_state")
	o.awaitStatus()
	if err := write("next").EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	o.awaitStatus("transactions-ended 1")
	if got := o.run(0, "", "consume", "orders", "--isolation", "read_committed"); got != "next\n" {
		t.Errorf("consumed %q, want only the committed record", got)
	}
}

func copyFrozen(t *testing.T, b *process.Broker) {
	t.Helper()
	b.Freeze(t)
	defer b.Thaw(t)
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", b.Data, b.Data+".copy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// restoreCopy replaces the entries of b's data directory that match pattern, or all of it, with those of copyFrozen.
func restoreCopy(t *testing.T, b *process.Broker, pattern string) {
	t.Helper()
	for _, from := range target.Value(filepath.Glob(filepath.Join(b.Data+".copy", pattern))) {
		to := b.Data + strings.TrimPrefix(from, b.Data+".copy")
		target.Must(t, os.RemoveAll(to))
		target.Must(t, os.Rename(from, to))
	}
}

// killTogether ends all brokers before any can notice the failure of another.
func killTogether(t *testing.T, brokers []*process.Broker) {
	t.Helper()
	for _, b := range brokers {
		b.Freeze(t)
	}
	for _, b := range brokers {
		b.Kill(t)
	}
}

func startTogether(t *testing.T, brokers []*process.Broker) {
	t.Helper()
	for _, b := range brokers {
		b.Launch(t)
	}
	for _, b := range brokers {
		target.Must(t, b.AwaitReady())
	}
}
