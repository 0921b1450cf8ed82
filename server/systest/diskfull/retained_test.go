package diskfull

import (
	"context"
	"path/filepath"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestDiskFull_RetainedChunks fills the disk while two topics share retained journal chunks. Deleting one must free
// enough space for the other to continue. Resharding then moves all retained records to their segments.
func TestDiskFull_RetainedChunks(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes hundreds of megabytes")
	if reason := device.SkipReason("ext4"); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
	h := &harness{disk: device.New(t, "ext4"), binary: highwater, http: process.FreeAddress(t), stop: func() {}}
	const properties = "journal.bytes=67108864\nlog.reserve.bytes=4194304\njournal.retain.backlog.bytes=0\n"
	file := process.ConfigFile(t, properties)
	args := []string{"--config", file, "--http", h.http, "--shards", "1"}
	h.broker = process.New(t, highwater, filepath.Join(h.disk.Dir, "data"), args...)
	h.broker.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*timeout)
	defer cancel()
	h.ledger = newSmallBatchLedger(ctx, t, h.broker.Address, "kept")
	deleted := newSmallBatchLedger(ctx, t, h.broker.Address, "deleted")
	sets := func() int {
		indexes, _ := filepath.Glob(filepath.Join(h.broker.Data, "shard-0", "journal", "*.index")) // a valid pattern
		return len(indexes)
	}
	sending, stop := context.WithCancel(ctx)
	var load sync.WaitGroup
	load.Go(func() { h.ledger.Run(sending) })
	load.Go(func() { deleted.Run(sending) })
	for sets() < 8 && h.ledger.Acked() < 30_000 && !t.Failed() {
		target.Must(t, h.ledger.AwaitAck(ctx, 100))
	}
	retained := sets()
	target.Must(t, h.disk.Exhaust())
	target.Must(t, h.awaitReadyz(ctx, "file system is full"))
	stop()
	deleted.Close()
	if retained < 8 {
		t.Skip("the test device is too slow for the broker to retain chunks")
	}
	admin, err := kgo.NewClient(kgo.SeedBrokers(h.broker.Address))
	target.Must(t, err)
	defer admin.Close()
	_, err = kadm.NewClient(admin).DeleteTopics(ctx, "deleted")
	target.Must(t, err)
	target.Must(t, h.awaitReadyz(ctx, "ready\n"))
	t.Logf("%d of %d sets were left when the broker had space again", sets(), retained)
	load.Wait()
	target.Must(t, h.disk.Free())
	h.finish(t)

	h.broker.SetArgs(append(args[:4:4], "--shards", "2")...)
	h.broker.Start(t)
	if n := sets(); n > 0 {
		t.Errorf("%d sets are left after resharding", n)
	}
	h.finish(t)
}

// newSmallBatchLedger creates a topic, and producers whose batches go through the journal.
func newSmallBatchLedger(ctx context.Context, t *testing.T, address, topic string) *ledger.Ledger {
	t.Helper()
	l, err := ledger.New(ledger.Config{
		Address: address, Topic: topic, Partitions: 16, Clients: 2, Window: 30, Size: 8000,
		Client: []kgo.Opt{kgo.ProducerBatchMaxBytes(20_000)},
	})
	target.Must(t, err)
	t.Cleanup(l.Close)
	target.Must(t, l.CreateTopic(ctx))
	return l
}
