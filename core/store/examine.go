package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/retained"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Examination is the result of validating a store's control files without opening it.
type Examination struct {
	// Refusal is why Open would reject these files, or nil.
	Refusal *Refusal
	// Empty means that the directory holds no store, and Open would format it.
	Empty bool
	// Hard is the stored hard state. It is zero if the directory is rejected or empty.
	Hard HardState
	// ReplayFrom is the first journal frame that recovery needs.
	ReplayFrom uint64
	// Directories lists the distinct directory IDs in the hard state and the identity file, as far as those can be
	// read, even if the directory is rejected. There are two if it combines the files of different stores.
	Directories []event.UUID
	// Partitions lists the partitions of the checkpoint. After a clean stop, the store has no others.
	Partitions []event.TP
	// Ring tells which chunks recovery reads. The others are retained.
	Ring journal.Layout

	segments []retained.Segment
}

// Retained returns the parts of a segment that are in retained chunks according to the checkpoint.
func (x *Examination) Retained(file event.File) RetainedRanges {
	for _, g := range x.segments {
		if g.TP == file.TP() && g.Base == file.Base && g.Revision == file.Revision {
			return RetainedRanges{file.Store, g.Ranges}
		}
	}
	return RetainedRanges{}
}

// Examine validates the control files as Open would. It only counts the journal chunks, so their data may be omitted.
// Opening modifies a store; a broker therefore examines all its stores first, so that a refusal to start leaves every
// one unchanged.
func Examine(f *Files) Examination {
	s := newOffline(Config{Machine: f.Machine, SegmentBytes: 1 << 62, IndexInterval: 4096})
	e := f.decodeContents(s)
	v := validateDir(e)
	x := Examination{Refusal: v.refusal, Empty: v.needsFormat, Hard: v.hard}
	if v.image != nil {
		x.ReplayFrom, x.Ring, x.segments = v.image.seq, v.image.retained.Ring, v.image.retained.Segments
		for i := range v.image.parts {
			x.Partitions = append(x.Partitions, v.image.parts[i].tp)
		}
	}
	if hard := pickSlot(e.hard); hard.err == nil {
		x.Directories = append(x.Directories, hard.value.Directory)
	}
	if side := pickSlot(e.identity); side.err == nil && !slices.Contains(x.Directories, side.value.directory) {
		x.Directories = append(x.Directories, side.value.directory)
	}
	return x
}

// DecodeHardState decodes the hard state slot at the start of p.
func DecodeHardState(p []byte) (HardState, error) {
	h, _, err := decodeHard(p[:min(len(p), slotSize)])
	return h, err
}
