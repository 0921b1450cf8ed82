package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/store/internal/retained"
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
	v := validateDir(f.decodeContents(s))
	x := Examination{Refusal: v.refusal, Empty: v.needsFormat, Hard: v.hard}
	if v.image != nil {
		x.ReplayFrom, x.Ring, x.segments = v.image.seq, v.image.retained.Ring, v.image.retained.Segments
	}
	return x
}

// DecodeHardState decodes the hard state slot at the start of p.
func DecodeHardState(p []byte) (HardState, error) {
	h, _, err := decodeHard(p[:min(len(p), slotSize)])
	return h, err
}
