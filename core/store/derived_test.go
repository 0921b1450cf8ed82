package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Dropping the last batch reads only the end of the log, whatever happens before or after the truncation.
func TestTruncate_ReadsOnlyTheEndOfTheLog(t *testing.T) {
	for _, c := range []struct {
		name                        string
		stop, kill, append, recover bool
	}{
		{name: "running"},
		{name: "after a stop", stop: true},
		{name: "after a kill", kill: true},
		{name: "of a batch appended after a stop", stop: true, append: true},
		{name: "replayed by recovery", stop: true, recover: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, tp := newIndexedWorld(t, 0, 0), testTP(0)
			for range 200 {
				w.appendAndFlush(4000)
				w.store.HighWater(w.store.Get(tp), w.model()[tp].end(), &w.out)
			}
			w.appendAndFlush(100)
			w.appendAndFlush(100)
			to := w.model()[tp].end()
			w.appendAndFlush(2000) // larger than the cache
			w.checkpoint()
			if c.stop {
				w.stopOnly()
				w.reopen()
			} else if c.kill {
				w.drainAndKill()
				w.reopen()
			}
			if c.append {
				w.appendAndFlush(10)
				to = w.model()[tp].end()
				w.appendAndFlush(10)
			}
			read, size := int64(0), w.store.Get(tp).active().Size()
			w.disk.watch = func(e *event.Effect) {
				if e.Op == event.OpReadFile && e.File.Kind == event.FileSegment {
					read += e.Length
				}
			}
			w.do(op{kind: "truncate", tp: tp, to: to, epoch: w.store.Get(tp).Log().LastEpoch()})
			for w.turn(); w.store.journal.Durable() <= w.store.writer.lastSeq; {
				w.step()
			}
			if c.recover {
				w.crash(false)
				w.reopen()
			}
			for range 500 {
				w.step()
			}
			w.readNow(Read{TP: tp, From: to - 20, To: to, Bytes: 1, Whole: true}) // needs the index
			if p := w.store.Get(tp); p.Rebuilding() || p.Log().End() != to || read > size/4 {
				t.Errorf("read %d of %d bytes, log end %d, rebuilding %t; want at most a quarter, %d, false",
					read, size, p.Log().End(), p.Rebuilding(), to)
			}
			w.verify()
			w.checkIndexes()
		})
	}
}

// A truncation below every snapshot replays the whole log. Checkpoints continue, and recovery finishes the rebuild.
func TestCheckpoint_DoesNotWaitForRebuild(t *testing.T) {
	w, tp := newIndexedWorld(t, 200, 4000), testTP(0)
	p := w.store.Get(tp)
	w.do(op{kind: "truncate", tp: tp, to: w.model()[tp].batches[190].BaseOffset(), epoch: p.Log().LastEpoch()})
	w.turn()
	generation := w.store.ckpt.generation
	for ; w.store.ckpt.generation < generation+2 && p.Rebuilding(); w.step() {
		if w.store.ckpt.phase == checkpointIdle {
			w.store.ckpt.begin(&w.out)
		}
	}
	if !p.Rebuilding() {
		t.Fatal("the rebuild finished before the checkpoints")
	}
	w.crash(true)
	w.reopen()
	w.verify()
}

func TestSnapshots_FollowALaggingHighWatermark(t *testing.T) {
	const lag = 10
	var d derivedState
	for end := range int64(100) {
		hw := max(end-lag, 0)
		d.addSnapshot(derivedSnapshot{offset: end}, hw)
		if base := d.snapshots[0].offset; len(d.snapshots) > maxSnapshots || base > hw || base < hw-lag {
			t.Fatalf("high watermark %d: snapshots %v", hw, d.snapshots)
		}
	}
}
