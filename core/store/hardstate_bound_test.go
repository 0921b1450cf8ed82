package store

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// pause is runFor without its last step, which skips ahead to the next deadline.
func (w *world) pause(d event.Time) {
	end := w.now + d
	for len(w.disk.inFlight) > 0 || w.store.NextDeadline() <= end {
		w.step()
	}
	w.now = max(w.now, end)
}

func newBoundWorld(t testing.TB) *world {
	w := newWorld(t, 3)
	w.cfg.CheckpointAge, w.cfg.MaxChunks = 80*event.Second, 64
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: testTP(0)})
	w.appendAndFlush(100)
	w.pause(event.Second)
	return w
}

// openWithoutLastWrite returns the state of a store whose idle journal has lost its last write and the seal.
func openWithoutLastWrite(t testing.TB) State {
	w := newBoundWorld(t)
	before := map[event.File][]byte{}
	for f, data := range w.disk.volatile {
		if f.Kind == event.FileChunk {
			before[f] = bytes.Clone(data)
		}
	}
	w.appendAndFlush(100)
	w.pause(200 * event.Millisecond)
	w.durableOps = len(w.ops)
	w.crash(false)
	for f, data := range before {
		w.modifyFile(f, func([]byte) []byte { return data })
	}
	return w.reopen()
}

func TestOpen_RefusesAJournalThatLostItsLastWriteAndTheSeal(t *testing.T) {
	if got := openWithoutLastWrite(t); got != Refused {
		t.Errorf("got %v, want a refusal", got)
	}
}

// keepsIdleHighWater reports whether a high watermark that no write follows survives a power loss.
func keepsIdleHighWater(t testing.TB) bool {
	w := newBoundWorld(t)
	p := w.store.Get(testTP(0))
	end := p.Log().Flushed()
	w.store.HighWater(p, end, &w.out)
	w.pause(maxHighWaterLag + 100*event.Millisecond)
	w.durableOps = len(w.ops)
	w.crash(true)
	return w.reopen() == Ready && end > 0 && w.store.Get(testTP(0)).HighWater() == end
}

func TestHighWater_IsWrittenWhenIdle(t *testing.T) {
	if !keepsIdleHighWater(t) {
		t.Error("the high watermark is lost")
	}
}

func TestMaybeSaveBound_LimitsTheSavesOfPauses(t *testing.T) {
	for pause, limit := range map[event.Time]uint64{10 * event.Millisecond: 2, 100 * event.Millisecond: idleSaves + 2} {
		w := newBoundWorld(t)
		before := w.store.hard.saveSeq
		for range 40 {
			w.appendAndFlush(100)
			w.pause(pause)
		}
		// Each chunk that the journal adds takes a save too.
		if got := w.store.hard.saveSeq - before; got > limit+uint64(len(w.chunks())) {
			t.Errorf("40 writes with pauses of %d ns cause %d saves, want at most %d", pause, got, limit)
		}
	}
}
