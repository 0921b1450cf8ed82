package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// An unreadable slot is tolerated like a corrupt one.
func TestOpen_ToleratesOneUnreadableSlot(t *testing.T) {
	for _, kind := range []event.FileKind{event.FileHardState, event.FileIdentity} {
		for slot := range int64(2) {
			w := newFilledWorld(t, 20, 500)
			w.drainAndKill()
			w.disk.unreadable = map[blockAddr]bool{
				{event.File{Kind: kind, Store: w.cfg.Machine}, slot * slotSize}: true,
			}
			if got := w.reopen(); got != Ready {
				t.Errorf("slot %d of kind %d: %v: %s", slot, kind, got, w.store.Refusal().Text)
			}
		}
	}
}

// Examine and Open must agree about unreadable blocks (SH-6).
func TestExamine_BlocksThatCannotBeRead(t *testing.T) {
	refused := 0
	for _, kind := range []event.FileKind{event.FileHardState, event.FileIdentity, event.FileCheckpoint} {
		for both := range 2 {
			for i := range int64(2) {
				w := newFilledWorld(t, 20, 500)
				w.checkpoint()
				w.crash(true)
				f := w.files()
				w.disk.unreadable = map[blockAddr]bool{}
				for _, n := range []int64{i, 1 - i}[:1+both] {
					spots := []blockAddr{{event.File{Kind: kind, Store: w.cfg.Machine}, n * slotSize}}
					if kind == event.FileCheckpoint {
						file := checkpointFile(n)
						spots = []blockAddr{{file, 0}, {file, halfSize(int64(len(w.disk.volatile[file])))}}
					}
					for _, at := range spots {
						w.disk.unreadable[at] = true
						f.Unread = append(f.Unread, Finding{File: at.file, Pos: at.off, Text: "no"})
					}
				}
				refusal := Examine(f).Refusal
				if refusal != nil {
					refused++
				}
				state := w.reopen()
				if refusal == nil && kind == event.FileCheckpoint {
					continue // only Open checks that the journal continues the older checkpoint
				}
				if (refusal == nil) != (state == Ready) {
					t.Errorf("copy %d of kind %d, both: %d: Examine returned %+v, but Open ended as %v",
						i, kind, both, refusal, state)
				}
			}
		}
	}
	if refused != 6 {
		t.Errorf("got %d refusals, want the 6 cases that lose both copies", refused)
	}
}

// The I/O layer may call NextDeadline before Open.
func TestNextDeadline_OfAStoreThatIsNotOpenedYet(t *testing.T) {
	if got := New(newWorld(t, 1).cfg).NextDeadline(); got != event.Never {
		t.Errorf("got deadline %d, want Never", got)
	}
}
