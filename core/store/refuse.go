package store

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// evidence is what a directory shows before anything of it is believed.
type dirContents struct {
	dir        string // of the store, for messages
	hard       [2]slot[Hard]
	sidecar    [2]slot[sidecar]
	images     [2]checkpointCopy
	chunks     int
	partitions int  // folders, tombstones included
	hasForeign bool // entries that no store makes
}

// slot is one slot of a mirrored file: its value, or why it has none.
type slot[T any] struct {
	value T
	save  uint64
	err   error
}

// verdict is what a directory is good for.
type validation struct {
	refusal     *Refusal
	needsFormat bool // it is empty, or its formatting was interrupted before anything could be stored
	hard        Hard
	save        uint64
	image       *image       // nil where no checkpoint was ever made
	copy        int          // which copy that is
	older       bool         // the newer checkpoint copy is unusable: the journal must still cover the older one
	slotCorrupt bool         // some slot was unusable and its twin served
	hardFirst   int          // the slot of the hard state that is not believed: the next save begins with it
	sidecar     sidecarState // the sidecar, likewise
}

// judge decides whether a directory can be used (WAL7, WAL8). A checkpoint moves three generations, in this order and each
// durably before the next: its own copy (C), one slot of the sidecar (S), the hard state (H), the other slot of the sidecar.
// So what crashes leave behind is
//
//	C S H            what happened
//	g g|g g          nothing was under way, or a copy was torn, in one half or in both: it is the older one, and not counted
//	g+1 g|g g        a crash behind the copy
//	g+1 g|g+1 g      a crash behind the sidecar's first slot
//	g g-1|g g        a crash behind the hard state
//
// and everything else is another directory's file, an older one put back, or rot. Above all, g+1 g+1|g+1 g is no crash: the
// hard state had said g+1, and everything acknowledged since then would be missing from a journal that came with this one. If
// the newest copy is rotten, C = g-1 is used, provided that the journal still has every frame from its point on; whoever
// replays finds out.
func validateDir(e *dirContents) validation {
	if v, done := validateUnformatted(e); done {
		return v
	}
	v := validation{}
	e.rejectForeignSlots()
	hard := pickSlot(e.hard)
	if err := hard.err; errors.Is(err, ErrNewerVersion) {
		return refuseDir(e, "its hard state is %v. Start the newer version", err)
	} else if err != nil {
		return refuseDir(e, "its hard state is not readable (%v), so nobody knows what this broker has promised. "+
			"Restore %s/hard-state from the same moment, or give the broker an empty directory and a new node id", err, e.dir)
	}
	side := pickSlot(e.sidecar)
	if err := side.err; errors.Is(err, ErrNewerVersion) {
		return refuseDir(e, "the identity of its segments is %v. Start the newer version", err)
	} else if err != nil {
		return refuseDir(e, "its segments carry no readable identity (%v): topics/identity is missing or damaged. "+
			"Mount the volume that belongs to %s/topics", err, e.dir)
	}
	if side.value.directory != hard.value.Directory {
		return refuseDir(e, "its segments belong to directory %s, its journal to directory %s. "+
			"Put back the halves that belong together", side.value.directory, hard.value.Directory)
	}
	v.hard, v.save, v.slotCorrupt = hard.value, hard.save, hard.otherCorrupt || side.otherCorrupt
	v.hardFirst, v.sidecar = 1-hard.index, sidecarState{generation: side.value.generation, other: 1 - side.index}
	for i := range e.images {
		c := &e.images[i]
		c.selectDirectory(hard.value.Directory)
		if errors.Is(c.err, ErrNewerVersion) {
			return refuseDir(e, "a checkpoint is %v. Start the newer version", c.err)
		}
		if c.image == nil || c.image.directory != hard.value.Directory {
			continue
		}
		published := c.image.generation <= max(hard.value.Generation, side.value.generation)
		if (published || !c.isUnmirrored()) && (v.image == nil || c.image.generation > v.image.generation) {
			v.image, v.copy = c.image, i
		}
	}
	settled := e.sidecar[0].err == nil && e.sidecar[1].err == nil && e.sidecar[0].save == e.sidecar[1].save
	sidecarGeneration := side.value.generation
	if side.otherCorrupt && sidecarGeneration+1 == hard.value.Generation {
		sidecarGeneration++ // a crash behind the hard state, and the slot that says the same cannot be read
	}
	return validateGenerations(e, v, sidecarGeneration, settled)
}

// outvote gives up a slot of another directory whose twin and the other file agree on this one: a write went to the wrong place. It would be
// the newer slot perhaps, and hide its twin.
func (e *dirContents) rejectForeignSlots() {
	h, s := &e.hard, &e.sidecar
	if h[0].err == nil && h[1].err == nil && h[0].value.Directory != h[1].value.Directory {
		for i := range h {
			if d := h[1-i].value.Directory; s[0].err == nil && s[1].err == nil && s[0].value.directory == d && s[1].value.directory == d {
				h[i].err = fmt.Errorf("it is of directory %s", h[i].value.Directory)
			}
		}
	}
	if s[0].err == nil && s[1].err == nil && s[0].value.directory != s[1].value.directory {
		for i := range s {
			if d := s[1-i].value.directory; h[0].err == nil && h[1].err == nil && h[0].value.Directory == d && h[1].value.Directory == d {
				s[i].err = fmt.Errorf("it is of directory %s", s[i].value.directory)
			}
		}
	}
}

// judgeFormat deals with directories that hold nothing yet: a store that was ever ready has a checkpoint and chunks, so one
// without them, and without a whole hard state, has promised nothing to anybody.
func validateUnformatted(e *dirContents) (validation, bool) {
	err := pickSlot(e.hard).err
	stored := e.chunks > 0 || e.partitions > 0 || e.images[0].image != nil || e.images[1].image != nil
	switch {
	case err == nil || stored || errors.Is(err, ErrNewerVersion):
		return validation{}, false
	case e.hasForeign:
		return refuseDir(e, "it is not empty and holds no store. Choose an empty directory"), true
	}
	return validation{needsFormat: true}, true
}

// judgeGenerations compares C, S and H, and asks for the journal's files. settled: both slots of the sidecar say the same.
func validateGenerations(e *dirContents, v validation, side uint64, settled bool) validation {
	have := uint64(0)
	if v.image != nil {
		have = v.image.generation
	}
	h := v.hard.Generation
	switch {
	case side < h:
		return refuseDir(e, "its segments are of generation %d, its journal of generation %d: the segments are an older copy. "+
			"Put back the segments that belong to this journal", side, h)
	case side > h+1 || side > h && (settled || have < side):
		return refuseDir(e, "its segments are of generation %d, its journal of generation %d: the journal is an older copy. "+
			"Put back the journal that belongs to these segments", side, h)
	case have > h+1:
		return refuseDir(e, "its checkpoint is of generation %d, its hard state of generation %d: the hard state is an older "+
			"copy. Put back the one that belongs to this checkpoint", have, h)
	case have == 0 && h > 0 || have+1 < h:
		return refuseDataLoss(e, "both checkpoint copies are missing or damaged (%v; %v), so nobody knows which offsets are whole. "+
			"Restore the directory, or give the broker an empty one", e.images[0].err, e.images[1].err)
	case v.hard.HasJournal && e.chunks == 0 && !v.hard.Clean:
		return refuseDir(e, "its journal is missing: there is no file in %s/journal. Mount the volume that holds it", e.dir)
	}
	v.older = have < h
	return v
}

// choice is the newer whole slot of a mirrored file.
type slotChoice[T any] struct {
	value        T
	save         uint64
	index        int  // of the slot
	otherCorrupt bool // the other one should have been whole
	err          error
}

// pick chooses between two slots.
func pickSlot[T any](slots [2]slot[T]) slotChoice[T] {
	a, b := slots[0], slots[1]
	use := func(i int, other error) slotChoice[T] {
		return slotChoice[T]{value: slots[i].value, save: slots[i].save, index: i, otherCorrupt: other != nil}
	}
	switch {
	case errors.Is(a.err, ErrNewerVersion), a.err != nil && b.err != nil && !errors.Is(b.err, ErrNewerVersion):
		return slotChoice[T]{err: a.err}
	case errors.Is(b.err, ErrNewerVersion):
		return slotChoice[T]{err: b.err}
	case a.err != nil || b.err == nil && b.save > a.save:
		return use(1, a.err)
	}
	return use(0, b.err)
}

func refuseDir(e *dirContents, format string, args ...any) validation {
	return validation{refusal: newRefusal(event.HaltRefused, e.dir, fmt.Sprintf(format, args...))}
}

func refuseDataLoss(e *dirContents, format string, args ...any) validation {
	return validation{refusal: newRefusal(event.HaltLost, e.dir, fmt.Sprintf(format, args...))}
}

func newRefusal(code event.HaltCode, dir, reason string) *Refusal {
	return &Refusal{Code: code, Text: fmt.Sprintf("the data in %s cannot be used: %s. Nothing in it was changed", dir, reason)}
}

// refuse ends the store before it has changed anything.
func (s *Store) refuse(code event.HaltCode, reason string, out *event.Buf) {
	dir := event.File{Kind: event.DirStore, Store: s.cfg.Machine}.Path()
	s.refuseWith(*newRefusal(code, dir, reason), out)
}

func (s *Store) refuseWith(r Refusal, out *event.Buf) {
	if s.state == Opening {
		s.state, s.refusal, s.recovery = Refused, r, nil
		out.Hit("store/refused")
	}
}
