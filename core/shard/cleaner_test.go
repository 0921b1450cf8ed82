package shard

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// newCompactedCluster returns nodes with the compacted topic 1, led by node 1. Its 40 batches of 1 KB write each of
// 20 keys twice. The first pass starts within a second.
func newCompactedCluster(t *testing.T, nodes int, rate int64) *cluster {
	c := newCluster(t, nodes)
	for _, r := range c.nodes {
		r.cleaner = CleanerConfig{Backoff: event.Second, MapBytes: 1 << 20, Rate: rate}
		r.limits.Compacted, r.limits.Compaction = true, event.CompactionPolicy{DeleteRetentionMs: math.MaxInt64}
		r.cfg.MaxReadBytes, r.cfg.ScrubPeriod, r.cfg.ScrubRate = 8<<10, event.Second, 1<<30
		c.boot(r)
	}
	c.lead(1, 1)
	c.run(10 * event.Millisecond)
	for i := range 40 {
		w := record.NewBuilder()
		w.Add(1000, fmt.Append(nil, i%20), make([]byte, 1000))
		c.node(1).produce(1, uint64(i+1), -1, w.Build(), 1)
		c.collect(c.node(1))
		c.run(event.Millisecond)
	}
	return c
}

// segmentFiles returns the contents of all segment files. They alias the disk.
func (r *harness) segmentFiles() (list [][]byte) {
	for _, f := range r.disk.list() {
		if f.Kind == event.FileSegment {
			list = append(list, r.disk.files[f])
		}
	}
	return list
}

func TestCleaner_FullDisk(t *testing.T) {
	c := newCompactedCluster(t, 1, 0)
	r := c.node(1)
	r.disk.noSpaceToCompact = true
	c.run(2 * event.Second)
	if s := r.s.Stats(); s.Cleaner.Passes != 0 || !strings.Contains(s.Cleaner.LastFailure, "disk is full") ||
		s.Store.Full || len(r.segmentFiles()) != 1 {
		t.Fatalf("%d segment files and %+v, want only the original, and a writable store", len(r.segmentFiles()), s)
	}
	r.disk.noSpaceToCompact = false
	c.run(4 * event.Second)
	if s := r.s.Stats().Cleaner; s.Passes != 1 || s.RecordsRemoved != 20 || len(r.segmentFiles()) != 1 {
		t.Errorf("with free space: %d segment files and %+v, want 1, and 20 records removed", len(r.segmentFiles()), s)
	}
}

func TestCleaner_Throttled(t *testing.T) {
	const rate, burst = 10_000, 16 << 10
	c := newCompactedCluster(t, 1, rate)
	for second := uint64(1); c.node(1).s.Stats().Cleaner.Passes == 0; second++ {
		c.run(event.Second)
		if s := c.node(1).s.Stats().Cleaner; s.BytesRead+s.BytesWritten > second*rate+burst || second > 13 {
			t.Fatalf("after %d seconds at %d bytes per second: %+v", second, rate, s)
		}
	}
}

// A compacted segment is patched if the leader has the same batches, and copied again otherwise.
func TestCleaner_CorruptionIsRepaired(t *testing.T) {
	for _, differs := range []bool{false, true} {
		c := newCompactedCluster(t, 2, 0)
		c.node(1).disk.noSpaceToCompact = differs
		c.run(4 * event.Second)
		r := c.node(2)
		want := bytes.Clone(r.segmentFiles()[0])
		r.segmentFiles()[0][500] ^= 1
		c.run(3 * event.Second)
		c.topics[0].isr = []event.NodeID{1} // the controller also starts a new epoch when a follower resigns
		c.lead(1, 1)
		c.run(8 * event.Second)
		if s := r.s.Stats(); s.Replication.Repaired.Total != 1 || r.probes["shard/repair-full-copy"] != differs ||
			!bytes.Equal(bytes.Join(r.segmentFiles(), nil), want) {
			t.Errorf("leader differs: %t: the segment was not restored; repairs: %+v", differs, s.Replication.Repaired)
		}
	}
}

func TestCleaner_SmallKeyMapTakesSeveralPasses(t *testing.T) {
	c := newCompactedCluster(t, 1, 0)
	r := c.node(1)
	r.setLimits(event.ShardLimits{CleanerBackoff: event.Second, CleanerMapBytes: 4 * compact.KeyBytes})
	c.run(event.Second)
	if s := r.s.Stats().Cleaner; s.Passes != 10 || s.RecordsRemoved != 20 || len(r.segmentFiles()) > 2 {
		t.Errorf("%d segment files and %+v, want at most 2, and 20 records removed in 10 passes",
			len(r.segmentFiles()), s)
	}
}

// A response without records or an error would make the consumer repeat its fetch forever.
func TestCleaner_ReadOfRemovedOffsetsFails(t *testing.T) {
	c := newCompactedCluster(t, 1, 0)
	r := c.node(1)
	c.run(4 * event.Second)
	read := func(to int64) (code readCode) {
		cookie := r.s.nextCookie()
		r.s.reads[cookie] = readTarget{receiver: &code}
		var out event.Buf
		if done, now := r.s.store.Read(store.Read{TP: partitionOf(1), To: to, Whole: true, Cookie: cookie}, &out); now {
			return readCode(done.Code)
		}
		done, _ := r.disk.apply(&out.Effects()[0])
		r.step(done)
		r.drainIO()
		return code
	}
	if got := event.Code(read(20)); got != event.CodeOffsetNotAvailable {
		t.Errorf("up to the end of the gap: got code %d, want OFFSET_NOT_AVAILABLE", got)
	}
	r.segmentFiles()[0][500] ^= 1 // in the first record after the gap
	c.run(2 * event.Second)
	if got := event.Code(read(40)); got != event.CodeKafkaStorageError {
		t.Errorf("with damage after the gap: got code %d, want KAFKA_STORAGE_ERROR", got)
	}
}

// No record may ever follow such a filler, and consumers, mirrors and backups must reach the end of the log.
func TestRead_ReturnsOnlyAFillerThatEndsTheLog(t *testing.T) {
	r, _ := newRestartedHarness(t, 1)
	extend := func(b record.Batch) {
		r.produce(1, 100, -1, b, 1)
		r.drainIO()
	}
	wantRead := func(offset, base, next int64) {
		t.Helper()
		r.readFirstBatch(2, offset, false)
		got := lastMessage[*event.ShardData](r).Results[0]
		if len(got.Records) == 0 {
			t.Fatalf("offset %d: got no batch and code %s", offset, got.Code)
		}
		if b := firstBatch(got.Records); b.BaseOffset() != base || b.NextOffset() != next {
			t.Errorf("offset %d: got batch [%d, %d), want [%d, %d)", offset, b.BaseOffset(), b.NextOffset(), base, next)
		}
	}
	extend(record.Filler(40, 45, 0))
	extend(record.Filler(45, 50, 0))
	wantRead(41, 45, 50)
	extend(batch(1, 500, -1, 0))
	wantRead(41, 50, 51)
}

type readCode event.Code

func (c *readCode) onRead(_ *Shard, _ int, done *store.ReadDone, _ *event.Buf) {
	*c = readCode(done.Code)
}

// checkCompactionOfDeletedRecords compacts a log that starts inside its first batch, with a key map for that many keys.
// The deleted part of the batch has a value and its tombstone.
func checkCompactionOfDeletedRecords(t *testing.T, keys int64) error {
	c := newCluster(t, 1)
	r := c.node(1)
	r.cleaner = CleanerConfig{Backoff: event.Second, MapBytes: keys * compact.KeyBytes}
	r.limits.Compacted = true
	c.boot(r)
	c.lead(1, 1)
	c.run(10 * event.Millisecond)

	w := record.NewBuilder()
	w.Add(1000, []byte("a"), []byte("old value"))
	w.Add(1000, []byte("b"), []byte("other"))
	w.Add(1000, []byte("a"), nil)
	w.Add(1000, []byte("c"), []byte("last value"))
	r.produce(1, 1, -1, w.Build(), 1)
	c.collect(r)
	c.run(10 * event.Millisecond)
	p := r.s.partitions[partitionOf(1)]
	r.s.replicas.Trim(p.Partition, 3, new(event.Buf))
	c.run(10 * event.Second)

	l := p.Log()
	if state := l.Compaction(); l.Start() != 3 || state.Clean != 4 || state.Purged != 3 {
		t.Fatalf("the log starts at %d in the state %+v, want 3, clean below 4 and purged below 3", l.Start(), state)
	}
	data := bytes.Join(r.segmentFiles(), nil)
	if bytes.Contains(data, []byte("old value")) || !bytes.Contains(data, []byte("last value")) {
		return fmt.Errorf("the segments hold %q, want the last value and not the old one", data)
	}
	return nil
}

// A new follower copies the first batch whole, and serves all of it if it is elected before it has trimmed its log.
func TestCleaner_DeletedValueDoesNotOutliveItsTombstone(t *testing.T) {
	for _, keys := range []int64{1, 100} {
		if err := checkCompactionOfDeletedRecords(t, keys); err != nil {
			t.Errorf("key map for %d keys: %v", keys, err)
		}
	}
}

// The trim comes after the scan has read its range, and deletes all of it.
func TestCleaner_TrimOfTheWholeRangeEndsThePass(t *testing.T) {
	for name, keys := range map[string]int64{"part of a segment": 4, "whole segment": 100} {
		t.Run(name, func(t *testing.T) {
			c := newCompactedCluster(t, 1, 10_000)
			s := c.node(1).s
			cl := s.cleaner
			cl.cfg.MapBytes = keys * compact.KeyBytes
			for steps := 0; cl.job == nil || cl.job.next < cl.job.pass.End; steps++ {
				if steps == 1000 {
					t.Fatal("the scan did not end")
				}
				c.run(10 * event.Millisecond)
			}

			job := cl.job
			s.replicas.Trim(job.p.Partition, job.pass.End, new(event.Buf))
			for steps := 0; cl.job == job; steps++ {
				if steps == 1000 {
					t.Fatal("the pass did not end")
				}
				c.run(10 * event.Millisecond)
			}
			if !job.scanned || job.end != 0 || cl.stats.Failures != 0 || cl.stats.Passes != 0 {
				t.Errorf("got %+v and %+v, want a pass that ends after its scan and rewrites nothing", *job, cl.stats)
			}
		})
	}
}
