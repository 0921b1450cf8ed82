package store

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// dirContents is the decoded but not yet validated content of a store directory.
type dirContents struct {
	dir        string // path, for messages
	hard       [2]slot[HardState]
	identity   [2]slot[identity]
	images     [2]checkpointCopy
	chunks     int
	partitions int  // partition directories, including tombstones
	hasForeign bool // the top-level directory has unrecognized entries
}

// errOtherGeneration is why recovery cannot use a checkpoint that is intact.
var errOtherGeneration = errors.New("the hard state names another generation")

// slot is the decoded value, or the error, of one slot of a mirrored file.
type slot[T any] struct {
	value T
	save  uint64
	err   error
}

// validation is the result of validateDir.
type validation struct {
	refusal     *Refusal
	needsFormat bool // the directory is empty, or formatting was interrupted
	hard        HardState
	save        uint64
	image       *image // nil if no checkpoint was ever taken
	copy        int    // checkpoint file that holds image
	older       bool   // the newest checkpoint is unusable; the journal must still continue this one
	slotCorrupt bool   // one slot was unusable and the other was used
	unsettled   bool   // the slots of the hard state or the identity file differ, or one is unusable
	hardFirst   int    // the unused hard state slot, which the next save writes first
	identity    identityState
}

// validateDir decides whether a directory can be used (WAL7, WAL8). A checkpoint durably advances the generation in
// this order: checkpoint file (C), one identity slot (S), hard state (H), other identity slot. A crash can only leave:
//
//	C     S       H
//	g     g|g     g     no checkpoint in progress, or a torn write of the older file
//	g+1   g|g     g     crash after the checkpoint file
//	g+1   g|g+1   g     crash after the first identity slot
//	g     g-1|g   g     crash after the hard state
//
// Anything else means a foreign, stale or corrupt file. In particular, "g+1 g+1|g+1 g" means that an old hard state
// was restored, and a journal restored with it would lack acknowledged records.
//
// The hard state publishes a checkpoint, and recovery uses none that it has not published. Such an image may come from
// a recovery that misread the last frames. Those frames lack the partial blocks that the image ends in, so replaying
// them over it would rewrite the blocks unprotected (WAL4).
//
// If the newest checkpoint is corrupt, C = g-1 is accepted here, and checkJournal checks that the journal still
// continues it.
func validateDir(e *dirContents) validation {
	if v, done := validateUnformatted(e); done {
		return v
	}
	v := validation{}
	e.rejectForeignSlots()
	hard := pickSlot(e.hard)
	if err := hard.err; errors.Is(err, format.ErrNewerVersion) {
		return refuseNewer(e, "its hard state", err)
	} else if errors.Is(err, format.ErrOlderVersion) {
		return refuseOlder(e, err)
	} else if err != nil {
		return refuseDir(e, "its hard state is not readable (%v), so the broker's identity and votes are unknown. "+
			"Restore %s/hard-state from the same point in time, or give the broker an empty directory and a new "+
			"node ID",
			err, e.dir)
	}
	side := pickSlot(e.identity)
	if err := side.err; errors.Is(err, format.ErrNewerVersion) {
		return refuseNewer(e, "topics/identity", err)
	} else if err != nil {
		return refuseDir(e, "its segments cannot be identified (%v): topics/identity is missing or damaged. Mount "+
			"the volume that belongs at %s/topics", err, e.dir)
	}
	if side.value.directory != hard.value.Directory {
		return refuseDir(e, "its segments belong to directory %s, but its journal belongs to directory %s. Restore "+
			"segments and journal from the same directory", side.value.directory, hard.value.Directory)
	}
	v.hard, v.save, v.slotCorrupt = hard.value, hard.save, hard.otherCorrupt || side.otherCorrupt
	v.hardFirst, v.identity = 1-hard.index, identityState{generation: side.value.generation, other: 1 - side.index}
	announced := side.value.generation == hard.value.Generation+1
	if announced && !side.otherCorrupt {
		v.identity.other = side.index // If the other slot were torn first, the checkpoint would count as published.
	}
	newest := uint64(0)
	for i := range e.images {
		c := &e.images[i]
		c.selectDirectory(hard.value.Directory)
		if errors.Is(c.err, format.ErrNewerVersion) {
			return refuseNewer(e, "a checkpoint", c.err)
		}
		if c.image == nil || c.image.directory != hard.value.Directory {
			continue
		}
		newest = max(newest, c.image.generation)
		if announced && side.otherCorrupt && c.image.generation == side.value.generation {
			// The lost slot may have shown that the hard state is a stale copy, and the journal has moved on.
			v.hard.Generation = c.image.generation
		}
		published := c.image.generation <= v.hard.Generation
		if mutant.Enabled(mutant.UnpublishedImageUsed) {
			published = true
		}
		if published && (v.image == nil || c.supersedes(&e.images[v.copy])) {
			v.image, v.copy = c.image, i
		}
	}
	v.unsettled = !isSettled(e.hard) || !isSettled(e.identity)
	identityGeneration := side.value.generation
	if side.otherCorrupt && identityGeneration+1 == hard.value.Generation {
		identityGeneration++ // a crash after the hard state, and the newer identity slot is unreadable
	}
	if announced && !side.otherCorrupt && !isSettled(e.identity) {
		identityGeneration-- // The other slot shows that the publication has not ended, whatever became of its image.
	}
	return validateGenerations(e, v, newest, identityGeneration)
}

// isSettled reports whether both slots are intact and come from the same save.
func isSettled[T any](slots [2]slot[T]) bool {
	return slots[0].err == nil && slots[1].err == nil && slots[0].save == slots[1].save
}

// rejectForeignSlots invalidates a slot whose directory ID differs from that of the other three. It came from a
// misdirected write, and could otherwise be picked as the newer slot.
func (e *dirContents) rejectForeignSlots() {
	h, s := &e.hard, &e.identity
	if h[0].err == nil && h[1].err == nil && h[0].value.Directory != h[1].value.Directory {
		for i := range h {
			if d := h[1-i].value.Directory; s[0].err == nil && s[1].err == nil && s[0].value.directory == d &&
				s[1].value.directory == d {
				h[i].err = fmt.Errorf("belongs to another directory, %s", h[i].value.Directory)
			}
		}
	}
	if s[0].err == nil && s[1].err == nil && s[0].value.directory != s[1].value.directory {
		for i := range s {
			if d := s[1-i].value.directory; h[0].err == nil && h[1].err == nil && h[0].value.Directory == d &&
				h[1].value.Directory == d {
				s[i].err = fmt.Errorf("belongs to another directory, %s", s[i].value.directory)
			}
		}
	}
}

// validateUnformatted handles a directory that holds no store, and reports whether this is one. A store that was ever
// Ready has a checkpoint and a journal. Without those and without a valid hard state, nothing was ever acknowledged.
func validateUnformatted(e *dirContents) (validation, bool) {
	err := pickSlot(e.hard).err
	stored := e.chunks > 0 || e.partitions > 0 || e.images[0].image != nil || e.images[1].image != nil
	switch {
	case err == nil || stored || format.IsOtherVersion(err):
		return validation{}, false
	case e.hasForeign:
		return refuseDir(e, "it is not empty and holds no store. Choose an empty directory"), true
	}
	return validation{needsFormat: true}, true
}

// validateGenerations compares C, S and H (see validateDir) and checks that the journal exists. newest is C, whether
// or not it is published.
func validateGenerations(e *dirContents, v validation, newest, side uint64) validation {
	have := uint64(0)
	if v.image != nil {
		have = v.image.generation
	}
	h := v.hard.Generation
	switch {
	case side < h:
		return refuseDir(e,
			"its segments have generation %d, but its journal has generation %d: the segments are an older copy. "+
				"Restore the segments that belong to this journal", side, h)
	case side > h:
		return refuseDir(e,
			"its segments have generation %d, but its journal has generation %d: the journal is an older copy. "+
				"Restore the journal that belongs to these segments", side, h)
	case newest > h+1:
		return refuseDir(e,
			"its checkpoint has generation %d, but its hard state has generation %d: the hard state is an older "+
				"copy. Restore the one that belongs to this checkpoint", newest, h)
	case have == 0 && h > 0 || have+1 < h:
		return refuseDataLoss(e,
			"both checkpoint copies are missing or damaged (%v; %v), so the logs cannot be recovered. Restore the "+
				"directory, or give the broker an empty one", cmp.Or(e.images[0].err, errOtherGeneration),
			cmp.Or(e.images[1].err, errOtherGeneration))
	case have < h && len(v.image.retained.Sets) > 0: // the journal may have recycled chunks that this image lists
		return refuseDataLoss(e,
			"checkpoint %d is damaged, and checkpoint %d does not show which journal chunks are in use now. Restore "+
				"the directory, or give the broker an empty one", h, have)
	case v.hard.HasJournal && e.chunks == 0 && !v.hard.Clean:
		return refuseDir(e, "its journal is missing: there is no file in %s/journal. Mount the volume that holds it",
			e.dir)
	}
	v.older = have < h
	return v
}

// slotChoice is the newer intact slot of a mirrored file.
type slotChoice[T any] struct {
	value        T
	save         uint64
	index        int
	otherCorrupt bool
	err          error
}

// pickSlot returns the newer intact slot. A slot in a newer format is an error even if the other is usable. So is
// one in an older format, unless the other has replaced it.
func pickSlot[T any](slots [2]slot[T]) slotChoice[T] {
	a, b := slots[0], slots[1]
	use := func(i int, other error) slotChoice[T] {
		return slotChoice[T]{value: slots[i].value, save: slots[i].save, index: i, otherCorrupt: other != nil}
	}
	for i, s := range slots {
		other := slots[1-i]
		replaced := other.err == nil && other.save > s.save || errors.Is(other.err, format.ErrNewerVersion)
		if errors.Is(s.err, format.ErrNewerVersion) || errors.Is(s.err, format.ErrOlderVersion) && !replaced {
			return slotChoice[T]{err: s.err}
		}
	}
	switch {
	case a.err != nil && b.err != nil:
		return slotChoice[T]{err: a.err}
	case a.err != nil || b.err == nil && b.save > a.save:
		return use(1, a.err)
	}
	return use(0, b.err)
}

func refuseDir(e *dirContents, format string, args ...any) validation {
	return validation{refusal: newRefusal(event.HaltRefused, e.dir, fmt.Sprintf(format, args...))}
}

func refuseNewer(e *dirContents, file string, err error) validation {
	v := refuseDir(e, "%s was %v. Start the newer version", file, err)
	v.refusal.OtherVersion = true
	return v
}

func refuseOlder(e *dirContents, err error) validation {
	v := refuseDir(e, "its hard state was %v. Start every broker with a build of commit dbf40078, run 'highwater "+
		"cluster finalize', stop the brokers, and then start this version", err)
	v.refusal.OtherVersion = true
	return v
}

func refuseDataLoss(e *dirContents, format string, args ...any) validation {
	return validation{refusal: newRefusal(event.HaltLost, e.dir, fmt.Sprintf(format, args...))}
}

func newRefusal(code event.HaltCode, dir, reason string) *Refusal {
	return &Refusal{
		Code: code, Text: fmt.Sprintf("the data in %s cannot be used: %s. The directory was not modified", dir, reason),
	}
}
