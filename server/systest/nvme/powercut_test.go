package nvme

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var (
	cuts        = flag.Int("cuts", 40, "power cuts for each kernel and file system, at least 4")
	fileSystems = flag.String("fs", "ext4,xfs,btrfs", "comma-separated file systems")
)

// The loads take the three paths to the disk: small batches are written to the journal and copied later, large ones go
// directly to their segments, and medium ones stay in journal chunks that the broker retains.
var (
	smallBatches = ledger.Config{Topic: "small", Partitions: 4, Clients: 3, Window: 20, Filler: 1200}
	largeBatches = ledger.Config{Topic: "large", Partitions: 2, Clients: 2, Window: 3, Size: 200_000}
	retained     = ledger.Config{
		Topic: "retained", Partitions: 32, Clients: 3, Window: 40, Size: 8000,
		Client: []kgo.Opt{kgo.ProducerBatchMaxBytes(20_000)},
	}
)

func TestPowerCut(t *testing.T) {
	forEachKernel(t, func(t *testing.T, series string) {
		for kind := range strings.SplitSeq(*fileSystems, ",") {
			t.Run(kind, func(t *testing.T) { cutPower(t, series, kind) })
		}
	})
}

func cutPower(t *testing.T, series, kind string) {
	r := startRecording(t, series, kind)
	marks := max(*cuts/4, 1) // Each of two phases checks two cuts for a mark.

	stopSmall, stopLarge := r.produce(t, smallBatches), r.produce(t, largeBatches)
	for range marks {
		r.mark(t)
	}
	stopSmall()
	stopLarge()

	stop := r.produce(t, retained)
	for l := r.ledgers[len(r.ledgers)-1]; !r.hasRetainedChunks(); {
		if l.Acked() > 50_000 {
			t.Fatalf("the broker has retained no chunk after %d records", l.Acked())
		}
		target.Must(t, l.AwaitAck(target.Deadline(t, timeout), 500))
	}
	for range marks {
		r.mark(t)
	}
	stop()

	failures := r.replay(t)
	for _, err := range failures {
		t.Error(err)
	}
	acked := 0
	for _, l := range r.ledgers {
		acked += l.Acked()
	}
	fmt.Printf("nvme: linux=%s fs=%s cuts=%d failed=%d acked=%d\n", series, kind, 2*len(r.marks), len(failures), acked)
}

// Without barriers, ext4 no longer flushes the disk, so writes to newly allocated blocks are not durable.
func TestPowerCut_DetectsMissingFlushes(t *testing.T) {
	series, _, _ := strings.Cut(*kernels, ",")
	r := startRecording(t, series, "ext4")
	stop := r.produce(t, largeBatches)
	r.mark(t)
	r.run(t, "sync && mount -o remount,nobarrier /mnt")
	r.mark(t)
	stop()
	failures := r.replay(t)
	if !errors.Is(errors.Join(failures...), errDamaged) {
		t.Fatalf("no cut has shown lost or damaged records; the other failures are %.2000v", failures)
	}
	t.Logf("detected: %.1000s", errors.Join(failures...))
	if strings.HasPrefix(failures[0].Error(), "mark 0, 0 entries later") {
		t.Error("a cut failed while the file system still flushed")
	}
}

// errDamaged marks a check that has run to its end and found a fault, unlike a failed mount or a timeout.
var errDamaged = errors.New("lost or damaged data")

// recording is a broker in a guest whose writes are logged.
type recording struct {
	*guest
	rand    *rand.Rand
	ledgers []*ledger.Ledger
	active  []*ledger.Ledger // those that are producing
	// marks has, for each mark in the log, what had been acknowledged. These ledgers connect to the broker recovered.
	marks     [][]*ledger.Ledger
	recovered *process.Broker // runs on the host, on the disk of a cut
}

func startRecording(t *testing.T, series, kind string) *recording {
	t.Helper()
	r := &recording{guest: boot(t, series, sectorBytes, sectorBytes), rand: rand.New(rand.NewPCG(testsize.Seed(t), 1))}
	r.recovered = process.New(t, highwater, filepath.Join(r.dir, "mnt", "data"), "--shards", "1",
		"--config", process.ConfigFile(t, settings...))
	r.run(t, `modprobe dm-log-writes && dmsetup create disk --table "0 %d log-writes $D0 $D1"`,
		diskBytes/4/sectorBytes)
	r.format(t, kind, "/dev/dm-0", "/mnt")
	r.serve(t, "--data /mnt/data --shards 1")
	t.Log(r.run(t, "grep -o 'disk I/O via .*' /tmp/broker.log"))
	return r
}

// format creates a file system and mounts it.
func (g *guest) format(t *testing.T, kind, device, dir string) {
	t.Helper()
	options := map[string]string{"ext4": "-E nodiscard -N 16384 -J size=16", "xfs": "-K", "btrfs": "-K"}[kind]
	g.run(t, "modprobe -q %s; mkfs.%[1]s -q %s %s && mkdir -p %s && mount -t %[1]s %[3]s %[4]s",
		kind, options, device, dir)
}

// newLedger creates the topic of a load on the broker at address.
func newLedger(t *testing.T, address string, load ledger.Config) *ledger.Ledger {
	t.Helper()
	load.Address = address
	load.Connection = []kgo.Opt{kgo.RequestTimeoutOverhead(10 * time.Minute)}
	l := target.Value(ledger.New(load))
	t.Cleanup(l.Close)
	target.Within(t, timeout, l.CreateTopic)
	return l
}

// produce starts a load.
func (r *recording) produce(t *testing.T, load ledger.Config) (stop func()) {
	t.Helper()
	l := newLedger(t, r.address, load)
	r.ledgers, r.active = append(r.ledgers, l), append(r.active, l)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
		target.Within(t, timeout, l.Flush)
		r.active = slices.DeleteFunc(r.active, func(other *ledger.Ledger) bool { return other == l })
	}
}

func (r *recording) hasRetainedChunks() bool {
	_, err := r.try("ls /mnt/data/shard-0/journal/*.index")
	return err == nil
}

// mark lets the loads advance, suspends the disk, and marks that place in the log. The broker keeps running, so the
// ledgers receive every acknowledgement that it would send without a further write. All of those must survive a cut.
func (r *recording) mark(t *testing.T) {
	t.Helper()
	for _, l := range r.active {
		target.Must(t, l.AwaitAck(target.Deadline(t, timeout), l.Window*l.Clients*(1+r.rand.IntN(4))))
	}
	r.run(t, "dmsetup suspend --noflush --nolockfs disk && dmsetup message disk 0 mark %d && sleep 0.2", len(r.marks))
	time.Sleep(200 * time.Millisecond) // An acknowledgement that arrives later only makes this check weaker.
	var acked []*ledger.Ledger
	for _, l := range r.ledgers {
		fork := target.Value(l.Fork(r.recovered.Address, 1))
		t.Cleanup(fork.Close)
		acked = append(acked, fork)
	}
	r.marks = append(r.marks, acked)
	r.run(t, "dmsetup resume disk")
}

// replay stops the guest and applies its log to an empty disk. It checks the disk at each mark, and at a random entry
// before the next mark, where only a part of the writes before a flush may have survived.
func (r *recording) replay(t *testing.T) (failures []error) {
	t.Helper()
	// Removing the device completes the log, and adds a last mark.
	r.run(t, "kill -9 $broker; wait $broker; until umount /mnt; do sleep 0.2; done; dmsetup remove --retry disk")
	r.stop()
	entries := readWriteLog(t, r.image(1))
	if !slices.ContainsFunc(entries, func(e logEntry) bool { return e.flags&(flagFUA|flagFlush) == flagFUA }) {
		t.Fatal("the log has no write with FUA and without a flush")
	}
	disk := target.Value(os.Create(filepath.Join(r.dir, "replayed")))
	defer func() { _ = disk.Close() }() // Its content is no longer needed.
	target.Must(t, disk.Truncate(diskBytes/4))
	mark, markAt, laterAt := -1, -1, -1
	for i, e := range entries {
		target.Value(io.Copy(io.NewOffsetWriter(disk, e.offset), e.data))
		if e.mark == strconv.Itoa(mark+1) {
			mark, markAt = mark+1, i
			between := slices.IndexFunc(entries[i+1:], func(e logEntry) bool { return e.mark != "" })
			laterAt = i + 1 + r.rand.IntN(max(between, 1))
		}
		if i != markAt && i != laterAt {
			continue
		}
		if err := r.check(t, disk.Name(), r.marks[mark]); err != nil {
			failures = append(failures, fmt.Errorf("mark %d, %d entries later: %w", mark, i-markAt, err))
		}
	}
	if mark+1 != len(r.marks) {
		t.Fatalf("the log has %d marks, want %d", mark+1, len(r.marks))
	}
	return failures
}

// check recovers a copy of a disk, and compares the records with those acknowledged.
func (r *recording) check(t *testing.T, disk string, acked []*ledger.Ledger) error {
	t.Helper()
	cache.Run(t, r.dir, "cp", "--sparse=always", disk, "cut")
	unmount, err := mount(t, filepath.Join(r.dir, "cut"), filepath.Dir(r.recovered.Data))
	if err != nil {
		return err
	}
	defer unmount()
	verified := process.Run(t, timeout, highwater, "log", "verify", r.recovered.Data)
	switch verified.Code {
	case 0:
		return checkRecovery(t, r.recovered, acked...)
	case 10: // The check has found a problem.
		return fmt.Errorf("log verify: %w: %.2000s", errDamaged, verified.Stdout+verified.Stderr)
	}
	return fmt.Errorf("log verify exited with %d: %.2000s", verified.Code, verified.Stdout+verified.Stderr)
}

// checkRecovery starts a broker, checks its logs and kills it.
func checkRecovery(t *testing.T, b *process.Broker, acked ...*ledger.Ledger) error {
	t.Helper()
	b.Launch(t)
	defer b.EnsureKilled()
	if up, err := b.AwaitReadyOrExit(timeout); !up {
		return errors.Join(err, fmt.Errorf("the broker did not start: %.2000s", b.Output()))
	}
	for _, l := range acked {
		verdict, err := l.Check(target.Deadline(t, timeout))
		if err != nil {
			return fmt.Errorf("topic %s: %w", l.Topic, err)
		}
		if !verdict.OK() {
			return fmt.Errorf("topic %s: %w: %s", l.Topic, errDamaged, verdict)
		}
	}
	return nil
}
