package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

// recoveryPhase says what recovery may do to the directory (S-31).
type recoveryPhase uint8

const (
	recoveryPlanning        recoveryPhase = iota // it only reads
	recoveryFormatting                           // it creates the control files of a new store
	recoveryExecuting                            // it writes, but leaves its input as it is
	recoveryPublished                            // its checkpoint has replaced that input
	recoveryStartingJournal                      // the same, while it waits for the new journal
)

// recovery takes a store from Open to Ready, or refuses to open it. The package documentation has an overview.
type recovery struct {
	*Store

	phase recoveryPhase
	steps []recoveryStep // those that have not run yet
	// again is set by a step that has to run once more, after the next event.
	again bool
	// startMore starts further operations of the current step, and reports whether it has started all (see forEach).
	startMore func(*event.Buf) (all bool)

	// What recovery has read.
	contents     dirContents
	validated    validation
	dirs         []event.FileInfo // partition directories and tombstones
	journalFiles []event.FileInfo
	foreign      bool // some directory of the store has unrecognized entries
	recovered    *journal.Recovery
	entries      []journalEntry                // those that the checkpoint does not cover, until they are replayed
	listings     map[event.TP][]event.FileInfo // the partition directories; nil for an offline tool
	// directBlocks has, for each segment file and in ascending order, the blocks that are the only copy of replayed
	// batches, because a direct write put them there.
	directBlocks map[event.File][]byteRange
	directEnds   map[event.File]int64 // the offset after the last batch in those blocks; see isGarbage
	// discardedIn has, for each partition, the frame of its last trim, truncation or deletion. It is 0 for a deletion
	// that the checkpoint lists.
	discardedIn map[event.TP]uint64
	gapped      []*Partition // partitions whose batches the replay found missing

	plan recoveryPlan
}

// recoveryStep is one step of recovery. It runs when all disk operations of the previous one have completed.
type recoveryStep func(*recovery, *event.Buf)

// recoverySteps returns all steps in their order.
func recoverySteps() []recoveryStep {
	return []recoveryStep{
		// Make the plan. These steps only read, so a refusal leaves the directory as it was. For an empty directory,
		// chooseCheckpoint inserts the steps that format it.
		(*recovery).readControlFiles,
		(*recovery).chooseCheckpoint,
		(*recovery).readJournal,
		(*recovery).checkJournal,
		(*recovery).readDirectEntries,
		(*recovery).listPartitions,
		(*recovery).replayJournal,
		(*recovery).matchFiles,
		(*recovery).readLastBlocks,
		(*recovery).recheckDamage,
		(*recovery).scanSegments,
		(*recovery).loadStaleIndexes,
		(*recovery).makePlan,

		// Execute it. A crash during these steps leaves the next recovery all that this one has needed.
		(*recovery).syncInput,
		(*recovery).settleSlots,
		(*recovery).emptyOtherCheckpoint,
		(*recovery).proveFrames,
		(*recovery).removeGarbage,
		(*recovery).createSegments,
		(*recovery).writeSegments,
		(*recovery).publishCheckpoint,

		// The old checkpoint and the old frames are no longer needed.
		(*recovery).removeLeftovers,
		(*recovery).zeroUnreadableBlocks,
		(*recovery).startJournal,
		(*recovery).writeInitialFrames,
		(*recovery).finish,
	}
}

// Open starts recovery, formatting the directory if it is empty. Recovery has ended when State is no longer Opening.
func (s *Store) Open(now event.Time, out *event.Buf) {
	s.now = now
	if s.cfg.Offline != "" {
		s.state, s.refusal = ReadOnly, Refusal{Code: event.HaltDisk, Text: s.cfg.Offline}
		return
	}
	s.recovery = s.newRecovery()
	s.recovery.run(out)
}

func (s *Store) newRecovery() *recovery {
	return &recovery{
		Store: s, steps: recoverySteps(), contents: dirContents{dir: s.dir(event.DirStore).Path()},
		directBlocks: map[event.File][]byteRange{}, directEnds: map[event.File]int64{},
		discardedIn: map[event.TP]uint64{},
	}
}

// run runs steps until one has to wait.
func (r *recovery) run(out *event.Buf) {
	for r.again = false; r.state == Opening && !r.again; {
		if r.startMore != nil && !r.startMore(out) || !r.disk.isIdle() {
			return
		}
		step := r.steps[0]
		r.startMore, r.steps = nil, r.steps[1:]
		step(r, out)
		if r.again {
			r.steps = append([]recoveryStep{step}, r.steps...)
		}
	}
}

// maxRecoveryOps limits the operations in flight of the steps that need little memory for each.
const maxRecoveryOps = 128

// forEach makes the current step call start for each item, whenever fewer than limit operations are in progress.
func forEach[T any](r *recovery, items []T, limit int, start func(T, *event.Buf)) {
	r.startMore = func(out *event.Buf) bool {
		for len(items) > 0 && len(r.disk.pending)+r.disk.queuedRetries() < limit {
			start(items[0], out)
			items = items[1:]
		}
		return len(items) == 0
	}
}

// proceed is the callback of an operation that only has to complete before the next step.
func proceed(*event.Buf) {}
