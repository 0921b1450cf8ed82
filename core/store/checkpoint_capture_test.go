package store

import (
	"bytes"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// newMultiPartitionWorld returns a Ready store with n checkpointed partitions. It captures one partition per tick and
// starts no checkpoint on its own.
func newMultiPartitionWorld(t *testing.T, n int) *world {
	w := newWorld(t, 5)
	w.cfg.ImageStep, w.cfg.CheckpointAge, w.cfg.CheckpointAt = 1, 1000*event.Second, 100
	w.recoverWithCrashes()
	for i := range n {
		w.do(op{kind: "create", tp: testTP(i)})
		for range 4 {
			w.appendSmall(i)
		}
		w.turn()
	}
	w.flush()
	w.store.ckpt.begin(&w.out)
	for w.turn(); w.store.ckpt.phase != checkpointIdle; {
		w.step()
	}
	return w
}

// appendSmall appends a small batch to partition i.
func (w *world) appendSmall(i int) {
	w.do(op{kind: "append", tp: testTP(i), batch: w.batch(w.model()[testTP(i)], 200)})
}

// flush waits until everything that was staged is durable.
func (w *world) flush() {
	for w.store.journal.Durable() <= w.store.writer.lastSeq {
		w.step()
	}
}

// captureAtOnce returns the image of the current state.
func (w *world) captureAtOnce() []byte {
	m := w.store.ckpt.imageHeader()
	for _, p := range w.store.parts.live {
		m.parts = append(m.parts, p.image(m.seq, new([event.BlockSize]byte)))
	}
	return format.Wrap(format.MagicCheckpoint, m.encode())
}

// An incremental capture must equal an immediate one, whatever changes in the meantime.
func TestImage_CaptureIsPointInTime(t *testing.T) {
	const partitions = 32
	w := newMultiPartitionWorld(t, partitions)
	second := func(i int) int64 { return w.model()[testTP(i)].batches[1].BaseOffset() }
	changes := []func(i int){
		func(i int) {
			w.appendSmall(i)
			if at := w.store.Get(testTP(i)).active().prefixSeq; at < w.store.ckpt.seq {
				t.Errorf("block prefix is in frame %d, but the checkpoint releases the frames below %d",
					at, w.store.ckpt.seq)
			}
		},
		func(i int) { w.do(op{kind: "truncate", tp: testTP(i), to: second(i), epoch: 9}) },
		func(i int) {
			w.do(op{kind: "truncate", tp: testTP(i), to: w.store.Get(testTP(i)).Log().End(), epoch: 9})
		},
		func(i int) { w.do(op{kind: "epoch", tp: testTP(i), to: w.store.Get(testTP(i)).Log().End(), epoch: 9}) },
		func(i int) { w.do(op{kind: "trim", tp: testTP(i), to: second(i)}) },
		func(i int) { w.do(op{kind: "trim", tp: testTP(i), to: w.store.Get(testTP(i)).Log().End()}) },
		func(i int) { w.store.HighWater(w.store.Get(testTP(i)), second(i), &w.out) },
		func(i int) { w.do(op{kind: "delete", tp: testTP(i)}) },
		func(i int) {
			w.do(op{kind: "delete", tp: testTP(i)})
			w.do(op{kind: "create", tp: testTP(i), to: 7})
			w.appendSmall(i)
		},
		func(int) { w.do(op{kind: "create", tp: testTP(partitions)}) },
	}
	w.appendSmall(partitions - 3)
	w.flush()
	trimmed := testTP(partitions - 1) // its trim is pending at the start, and applied before it is captured
	start := second(partitions - 1)
	w.do(op{kind: "trim", tp: trimmed, to: start})
	w.appendSmall(partitions - 2) // staged in the frame that the image partly covers
	w.store.ckpt.begin(&w.out)
	want := w.captureAtOnce()
	moved := false
	for n := 0; w.store.ckpt.capture.active; n++ {
		if n < len(changes) {
			changes[n](partitions - 3 - n)
		}
		for w.turn(); len(w.disk.inFlight) > 0; w.turn() {
			w.store.OnIO(w.disk.complete(w.now), &w.out)
		}
		moved = moved || w.store.Get(trimmed).Log().Start() == start
		before := w.store.ckpt.capture.next
		w.now += event.Millisecond
		w.store.OnTick(w.now, &w.out)
		if next := w.store.ckpt.capture.next; next > before+1 {
			t.Fatalf("one step went from partition %d to %d", before, next)
		}
		if n == len(changes) && !w.store.ckpt.capture.active {
			t.Fatal("the capture finished before all changes were made")
		}
	}
	if !moved {
		t.Error("no trim was applied during the capture")
	}
	if !bytes.Equal(w.store.ckpt.image, want) {
		t.Error("the image differs from the state when the checkpoint began")
	}
	for w.turn(); w.store.ckpt.phase != checkpointIdle; {
		w.step()
	}
	w.flush()
	w.durableOps = len(w.ops)
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

// Deleting a partition that the checkpoint waits for aborts the checkpoint and starts another.
func TestImage_DeletionRestartsCapture(t *testing.T) {
	w := newMultiPartitionWorld(t, 8)
	w.appendSmall(6)
	w.flush()
	w.store.ckpt.begin(&w.out)
	w.do(op{kind: "delete", tp: testTP(6)})
	if c := &w.store.ckpt; c.capture.active || c.phase != checkpointIdle || !c.restart {
		t.Fatalf("got phase %d, capturing %t, restart %t; want an aborted checkpoint",
			c.phase, c.capture.active, c.restart)
	}
	generation := w.store.ckpt.generation
	for w.turn(); w.store.ckpt.generation == generation; {
		w.step()
	}
	if slices.ContainsFunc(w.store.parts.live, func(p *Partition) bool { return p.tp == testTP(6) }) {
		t.Error("the partition is still there")
	}
	w.flush()
	w.durableOps = len(w.ops)
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

// The shard can ask for a checkpoint after the store's turn has ended, as when it begins a repair.
func TestCheckpoint_DeadlineCoversEveryCause(t *testing.T) {
	for name, cause := range map[string]func(*checkpointer){
		"repair":  (*checkpointer).saveRepair,
		"restart": func(c *checkpointer) { c.restart = true },
	} {
		w := newMultiPartitionWorld(t, 1)
		s := w.store
		for s.NextDeadline() <= s.now {
			w.step()
		}
		cause(&s.ckpt)
		if due := s.NextDeadline(); due > s.now {
			t.Errorf("%s: got a deadline in %d ns, want an immediate one", name, due-s.now)
		}
		s.OnTick(s.now, &w.out)
		if s.ckpt.phase == checkpointIdle {
			t.Errorf("%s: the tick has begun no checkpoint", name)
		}
	}
}
