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

func newBoundWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.cfg.CheckpointAge, w.cfg.MaxChunks = 80*event.Second, 64
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: testTP(0)})
	w.appendAndFlush(100)
	w.pause(event.Second)
	return w
}

func TestOpen_RefusesAJournalThatLostItsLastWriteAndTheSeal(t *testing.T) {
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
	if got := w.reopen(); got != Refused {
		t.Errorf("got %v, want a refusal", got)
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
