package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The brokers start on copies of their directories from three moments, and the oldest copy leads.
func TestNightly_RestoredSnapshotsContinueFromTheLongestLog(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "copies three data directories, and waits for the ISR to shrink")
	brokers := start(t)
	o := operator{t, brokers[0]}
	o.run(0, "", "topic", "create", "orders")
	o.awaitStatus()
	first, want := o.describe("orders").Leader-1, ""
	for i := range members {
		for part := range 4 { // Each write also makes the high watermark of the previous one durable.
			records := strings.Repeat(fmt.Sprintln(i, part), 25)
			o.run(0, records, "produce", "orders")
			want += records
		}
		copyFrozen(t, brokers[(first+i)%members])
		o.awaitStatus()
	}
	restoreCopies(t, brokers)

	awaitOutput := func(text string, args ...string) {
		t.Helper()
		target.Eventually(t, timeout, func() error {
			r := process.Run(t, timeout, highwater, append(args, "-b", o.at.Address)...)
			if !strings.Contains(r.Stdout, text) {
				return fmt.Errorf("%v lacks %q:\n%s%s", args, text, r.Stdout, r.Stderr)
			}
			return nil
		})
	}
	o.awaitStatus("replicas-diverged 1", "partitions-under-min-isr 1", "partitions-under-replicated 1")
	awaitOutput("from offset 100", "cluster", "status")
	o.run(1, "", "cluster", "reconcile", "--keep-leader")
	o.run(0, "", "cluster", "reconcile", "--dry-run")
	awaitOutput("from offset 100", "cluster", "status")

	o.run(0, "", "cluster", "reconcile")
	o.awaitStatus()
	o.run(0, "last\n", "produce", "orders")
	if got := o.run(0, "", "consume", "orders"); got != want+"last\n" {
		t.Errorf("consumed %d records, want 301", strings.Count(got, "\n"))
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

func restoreCopies(t *testing.T, brokers []*process.Broker) {
	t.Helper()
	for _, b := range brokers {
		b.Kill(t)
		if err := os.RemoveAll(b.Data); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(b.Data+".copy", b.Data); err != nil {
			t.Fatal(err)
		}
	}
	for _, b := range brokers {
		b.Launch(t)
	}
	for _, b := range brokers {
		if err := b.AwaitReady(); err != nil {
			t.Fatal(err)
		}
	}
}
