package retained

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Sets holds the sets of one store.
type Sets struct {
	List    []*Set // oldest first
	NextID  int64  // above the ID of every set and index file
	Changed bool   // something happened that may allow a set to be freed or require it to be moved

	removedBelow uint64 // no frame from this one on holds a removed record
}

// Add appends a set.
func (all *Sets) Add(s *Set) { all.insert(len(all.List), s) }

func (all *Sets) insert(at int, s *Set) {
	s.owner = all
	all.List = slices.Insert(all.List, at, s)
	for _, id := range s.Indexes() {
		all.NextID = max(all.NextID, id+1)
	}
	all.Changed = true
}

// Frames is the journal frames with sequence numbers in [First, End). The zero value is empty.
type Frames struct{ First, End uint64 }

// IsEmpty reports whether f has no frame.
func (f Frames) IsEmpty() bool { return f.First >= f.End }

// Union returns the smallest Frames that includes f and g.
func (f Frames) Union(g Frames) Frames {
	switch {
	case f.IsEmpty():
		return g
	case g.IsEmpty():
		return f
	}
	return Frames{min(f.First, g.First), max(f.End, g.End)}
}

// Intersect returns the frames that f and g share.
func (f Frames) Intersect(g Frames) Frames {
	if both := (Frames{max(f.First, g.First), min(f.End, g.End)}); !both.IsEmpty() {
		return both
	}
	return Frames{}
}

// Set is the chunks that one checkpoint retained, and the index file with the tables of their ranges, or else the
// result of merging such sets.
type Set struct {
	ID        int64   // number of the index file; negative if there is none
	Chunks    []int64 // numbers of the chunk files, ascending
	IndexSize int64   // bytes in each of the index file's two copies, in whole blocks
	Frames    Frames  // includes all that the chunks hold
	Live      int64   // bytes in its ranges

	// Level is 0 unless the set is merged. It then replaces sets of the next lower level, which Members locates in its
	// index. MemberIDs are the numbers of their index files and of their members' ones, ascending.
	Level     int
	Members   Table
	MemberIDs []int64

	// Removed includes the frames that may hold a removed record. RemovedAt is the time of the first such removal,
	// which is before the start of the process if an earlier one saw it.
	Removed   Frames
	RemovedAt event.Time

	Index      []byte     // one copy of the index until the file is written, and then nil
	Erasing    bool       // zeros are being written after the frames of its chunks, so only its batches may be read
	Readers    int        // reads in flight
	Unsaved    bool       // it has lost bytes that the newest checkpoint image still refers to
	SavedBy    uint64     // generation of the checkpoint that records the set in its present state
	Suspect    bool       // a file may be damaged, so the chunks must not be recycled
	RetryAt    event.Time // when to try again after a move has failed
	MergeAfter event.Time // it has come from a split, which a merge would undo

	former  []*Set // those that it has replaced while they had reads in flight
	owner   *Sets
	merging bool // Merge is replacing it, or has
}

// Indexes returns the numbers of all index files of s.
func (s *Set) Indexes() []int64 {
	if s.ID < 0 {
		return s.MemberIDs
	}
	return append(slices.Clip(s.MemberIDs), s.ID)
}

// IsFree reports whether neither a read nor a recovery needs the set, given the newest durable checkpoint.
func (s *Set) IsFree(generation uint64) bool {
	saved := !s.Unsaved && generation >= s.SavedBy
	if mutant.Enabled(mutant.ChunkFreedBeforeCheckpoint) {
		saved = generation >= s.SavedBy
	}
	return s.Live == 0 && s.Readers == 0 && len(s.former) == 0 && s.Index == nil && saved
}

// EndRead ends a read of s, which may have been replaced since the read began.
func (s *Set) EndRead(failed bool) {
	s.Readers--
	s.Suspect = s.Suspect || failed
	if s.Live > 0 || s.Readers > 0 {
		return
	}
	s.owner.Changed = true
	for _, successor := range s.owner.List {
		if i := slices.Index(successor.former, s); i >= 0 {
			successor.Suspect = successor.Suspect || s.Suspect
			successor.former = slices.Delete(successor.former, i, i+1)
		}
	}
}

// HoldsRemoved reports whether the chunks may hold a record that has been removed from its log.
func (s *Set) HoldsRemoved() bool { return !s.Removed.IsEmpty() }

func (s *Set) noteRemoval(frames Frames, at event.Time) {
	frames = frames.Intersect(s.Frames)
	if frames.IsEmpty() {
		return
	}
	if !s.HoldsRemoved() || at < s.RemovedAt {
		s.RemovedAt = at
	}
	s.Removed = s.Removed.Union(frames)
}

// NoteRemoval records that some records in the given frames have been removed from their log.
func (all *Sets) NoteRemoval(frames Frames, now event.Time) {
	if frames.IsEmpty() {
		return
	}
	all.removedBelow, all.Changed = max(all.removedBelow, frames.End), true
	for _, s := range all.List {
		s.noteRemoval(frames, now)
	}
}

// AddRetained appends a set of chunks that leave the ring, where they may have collected removed records.
func (all *Sets) AddRetained(s *Set, now event.Time) {
	all.Add(s)
	if mutant.Enabled(mutant.RemovalInRingForgotten) {
		return
	}
	s.noteRemoval(Frames{End: all.removedBelow}, now)
}

// Frames returns the smallest Frames that includes those of all sets.
func (all *Sets) Frames() (f Frames) {
	for _, s := range all.List {
		f = f.Union(s.Frames)
	}
	return f
}

// NextExpiry returns the set with live bytes whose removed records are due first, and when to begin moving it so that
// no set is late. A set is due maxAge after its first removal. rate is in bytes per second, and 0 means unlimited. It
// returns nil if no set holds removed records, and skips those that wait for a retry.
func (all *Sets) NextExpiry(now, maxAge event.Time, rate int64) (first *Set, begin event.Time) {
	list := slices.DeleteFunc(slices.Clone(all.List), func(s *Set) bool {
		return s.Live == 0 || !s.HoldsRemoved() || now < s.RetryAt
	})
	if len(list) == 0 {
		return nil, event.Never
	}
	slices.SortStableFunc(list, func(a, b *Set) int { return cmp.Compare(a.RemovedAt, b.RemovedAt) })
	begin, backlog := event.Never, int64(0)
	for _, s := range list {
		copying := event.Time(0)
		if rate > 0 {
			backlog += s.Live
			copying = event.Time(backlog/rate) * event.Second
		}
		begin = min(begin, s.RemovedAt+maxAge-copying)
	}
	return list[0], begin
}
