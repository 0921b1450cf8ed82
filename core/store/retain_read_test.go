package store

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

// replayPartitions is the number of partitions that take turns in the chunks of newReplayWorld.
const replayPartitions = 12

// newReplayWorld returns a world that has just opened, and has most batches of many partitions in retained chunks.
func newReplayWorld(t testing.TB, cacheBytes int64) *world {
	w := retainingWorld(t, 1)
	c := &w.cfg
	c.ChunkSize, c.MaxFrame, c.SegmentBytes, c.Retain.Percent = 512<<10, 256<<10, 8<<20, 70
	c.MaxReadBytes, c.CacheBytes, c.MaxReads = 128<<10, cacheBytes, 0
	w.recoverWithCrashes()
	w.appendRounds(replayPartitions, 160)
	w.stop()
	w.reopen()
	return w
}

type replayCost struct{ reads, bytes, delivered int64 }

// replay reads the first n partitions in turns, and returns the cost in reads of chunks. It returns an error if a
// result is wrong.
func (w *world) replay(n int) (cost replayCost, _ error) {
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpReadFile && e.File.Kind == event.FileChunk {
			cost.reads++
			cost.bytes += e.Length
		}
	}
	logs, next := w.model(), make([]int, n)
	for progress := true; progress; {
		progress = false
		for i := range n {
			l := logs[testTP(i)]
			if next[i] == len(l.batches) {
				continue
			}
			d := w.readNow(Read{TP: testTP(i), From: l.batches[next[i]].BaseOffset(), To: l.end(), Bytes: 64 << 10})
			if d.Code != event.CodeNone {
				return cost, fmt.Errorf("the read of batch %d of partition %d got %s", next[i], i, d.Code)
			}
			for _, b := range parseBatches(w.t, d.Batches) {
				if !bytes.Equal(b, l.batches[next[i]]) {
					return cost, fmt.Errorf("batch %d of partition %d differs", next[i], i)
				}
				next[i]++
				cost.delivered += int64(len(b))
				progress = true
			}
			d.Drop(&w.out)
			if held := w.store.Usage().CacheBytes; held > w.cfg.CacheBytes/chunkCacheShare {
				return cost, fmt.Errorf("the windows hold %d bytes of a cache of %d", held, w.cfg.CacheBytes)
			}
		}
	}
	return cost, nil
}

// checkSharedReplay returns an error unless neighbouring partitions share large reads, none of which is repeated.
func checkSharedReplay(t testing.TB) error {
	w := newReplayWorld(t, 16<<20)
	cost, err := w.replay(replayPartitions)
	if bad := w.store.Stats().BadReads; err == nil && bad > 0 {
		err = fmt.Errorf("got %d bad reads from an intact disk", bad)
	}
	if err == nil && (cost.reads > cost.delivered/(64<<10) || cost.bytes > cost.delivered*3/2) {
		err = fmt.Errorf("the replay cost %+v, want reads of 64 KiB or more, and each chunk read once", cost)
	}
	w.runFor(10 * event.Second)
	if held := w.store.Stats().ReadCache.Bytes; err == nil && held > 0 {
		err = fmt.Errorf("the cache has %d bytes after its readers have stopped, want none", held)
	}
	return err
}

func TestReplay_NeighboursShareReads(t *testing.T) {
	if err := checkSharedReplay(t); err != nil {
		t.Error(err)
	}
}

// Large reads would fetch many times the bytes that are wanted.
func TestReplay_ReadsLittleMoreThanItNeeds(t *testing.T) {
	for _, c := range []struct {
		partitions int
		cacheBytes int64
	}{{1, 16 << 20}, {2, 16 << 20}, {replayPartitions, 1 << 20}, {replayPartitions, 0}} {
		cost, err := newReplayWorld(t, c.cacheBytes).replay(c.partitions)
		if err != nil || cost.bytes > 2*cost.delivered {
			t.Errorf("%+v: the replay cost %+v, want at most twice the bytes delivered: %v", c, cost, err)
		}
	}
}

// checkBadWindows returns an error unless a replay survives a corrupt read of each chunk, and a block that cannot be
// read and holds no batch.
func checkBadWindows(t testing.TB) error {
	w := newReplayWorld(t, 16<<20)
	w.disk.corruptReads, w.disk.unreadable = map[event.File]int{}, map[blockAddr]bool{}
	for _, set := range w.store.retain.sets.List {
		w.disk.unreadable[blockAddr{chunkFile(event.Shard0, set.Chunks[0]), 0}] = true // the header of a frame
		for _, number := range set.Chunks[1:] {
			w.disk.corruptReads[chunkFile(event.Shard0, number)] = 1
		}
	}
	_, err := w.replay(replayPartitions)
	if err == nil && (w.store.Stats().BadReads == 0 || w.disk.probes["store/window-failed"] == 0) {
		err = fmt.Errorf("the faults were not met: %d bad reads, probes %v", w.store.Stats().BadReads, w.disk.probes)
	}
	if err == nil && w.store.DamageChanges() > 0 {
		err = errors.New("intact batches were reported as damage")
	}
	return err
}

func TestReplay_BadWindowIsNoDamage(t *testing.T) {
	if err := checkBadWindows(t); err != nil {
		t.Error(err)
	}
}

// A window also covers the end of a chunk, where the store may be writing zeros over the frames of an earlier use.
func TestReplay_ReadsNoWindowWhileLeftoversAreErased(t *testing.T) {
	w := newReplayWorld(t, 16<<20)
	for _, set := range w.store.retain.sets.List {
		hole := journal.Hole{Chunk: set.Chunks[0], Span: journal.Span{To: event.BlockSize}}
		w.store.retain.eraseLeftovers(set, []journal.Hole{hole}, &event.Buf{}) // The write never completes.
	}
	_, err := w.replay(replayPartitions)
	if windows := w.disk.probes["store/window-read"]; err != nil || windows > 0 {
		t.Errorf("got %d reads of windows and the error %v, want neither", windows, err)
	}
}

// A store that takes no more writes may get no other event for a long time.
func TestReplay_WindowsExpireWithoutWrites(t *testing.T) {
	for _, state := range []State{ReadOnly, Stopping} {
		w := newReplayWorld(t, 16<<20)
		if _, err := w.replay(replayPartitions); err != nil {
			t.Fatal(err)
		}
		s := w.store
		s.state, s.ckpt.final = state, state == Stopping
		want := max(s.reader.cache.nextEviction(), s.now)
		if got := s.NextDeadline(); got > want || want == event.Never {
			t.Errorf("%s: got the deadline %d, want one by the next eviction at %d", state, got, want)
		}
	}
}
