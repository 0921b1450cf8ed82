package tier

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestHistory writes far more than local retention keeps while brokers and the store are killed, and reads it all
// back. It then destroys the cluster, and restores the topic in a new one.
func TestHistory(t *testing.T) {
	for _, implementation := range implementations() {
		name, _, _ := strings.Cut(implementation, "=")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testHistory(t, s3.New(t, implementation))
		})
	}
}

func testHistory(t *testing.T, server *s3.Server) {
	const partitions = 4
	total, local, segment, rounds := int64(5<<30), int64(256<<20), int64(16<<20), int64(16)
	if !testsize.AtLeast(testsize.Nightly) {
		total, local, segment, rounds = 128<<20, 8<<20, 1<<20, 2
	}
	store := objectstore.Config{URL: "s3://" + s3.Bucket + "/history", Endpoint: server.Endpoint()}
	c, end := start(t, 3, store), total/partitions/valueSize
	c.createTopic("history", partitions, 3, "retention.ms=-1", "segment.bytes="+strconv.FormatInt(segment, 10),
		"local.retention.bytes="+strconv.FormatInt(local/partitions, 10))

	begun, peak := time.Now(), int64(0)
	notePeak := func() {
		for _, n := range c.Nodes {
			_, resident := process.Memory(t, n.PID())
			peak = max(peak, resident)
		}
	}
	for round := range rounds {
		done := make(chan error, 1)
		go func() { done <- c.produce("history", partitions, round*end/rounds, (round+1)*end/rounds) }()
		uploaded := len(c.keys(""))
		target.Eventually(t, timeout, func() error { // the kill must interrupt uploads
			if len(done) == 0 && len(c.keys("")) == uploaded {
				return os.ErrDeadlineExceeded
			}
			return nil
		})
		time.Sleep(rand.N(300 * time.Millisecond))
		notePeak()
		if node := c.Nodes[rand.N(len(c.Nodes))]; round%4 == 1 {
			server.Kill()
			time.Sleep(time.Second)
			server.Start(t)
		} else {
			node.Kill(t)
			time.Sleep(rand.N(3 * time.Second))
			node.Start(t)
		}
		target.Must(t, <-done)
	}
	state := c.await("history", func(p admin.TieredPartition) bool {
		return p.PendingBytes == 0 && p.HighWatermark == end &&
			(end-p.LocalStart)*valueSize <= local/partitions+segment
	})
	for _, n := range c.Nodes {
		target.Eventually(t, timeout, func() error {
			if segmentBytes(n.Data) > local+3*partitions*segment {
				return &fs.PathError{Op: "local retention", Path: n.Data, Err: os.ErrDeadlineExceeded}
			}
			return nil
		})
	}
	t.Logf("wrote %d MiB with %d kills in %s; broker 1 keeps %d MiB of segments", total>>20, rounds,
		time.Since(begun).Round(time.Second), segmentBytes(c.Nodes[0].Data)>>20)

	begun = time.Now()
	c.consume("history", 0, end, end, end, end)
	notePeak()
	t.Logf("read it back in %s; peak resident memory of a broker %d MiB",
		time.Since(begun).Round(time.Second), peak>>20)
	if peak > 1<<30 {
		t.Errorf("a broker used %d MiB, above its memory.max.bytes", peak>>20)
	}
	c.Run(t, 0, "tier verify --quick")

	for _, n := range c.Nodes {
		n.Kill(t)
		target.Must(t, os.RemoveAll(n.Data))
	}
	c = start(t, 3, store)
	c.Run(t, 1, "tier restore", "belongs to cluster", "--take-over")
	c.Run(t, 0, "tier restore --take-over", "restored topic history")
	var ends []int64
	for i, p := range c.await("history", func(admin.TieredPartition) bool { return true }) {
		// A later leader may have uploaded more, because its segments end elsewhere.
		ends = append(ends, p.HighWatermark)
		if p.LogStart != 0 || p.HighWatermark < state[i].RemoteEnd || p.HighWatermark > end {
			t.Fatalf("restored %+v, but the old cluster had %+v", p, state[i])
		}
	}
	c.consume("history", 0, ends...)
	t.Logf("restored and read the offsets below %v of %d", ends, end)
	target.Must(t, c.produce("history", 1, ends[0], ends[0]+10))
	c.consume("history", ends[0]-10, ends[0]+10)
}

func segmentBytes(dir string) (total int64) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // files vanish meanwhile
		if err == nil && strings.HasSuffix(path, ".log") {
			if info, err := d.Info(); err == nil {
				total += info.Size()
			}
		}
		return nil
	})
	return total
}
