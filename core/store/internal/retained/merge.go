package retained

import (
	"errors"
	"iter"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// Merging keeps the number of sets and ranges logarithmic in the amount of data. It moves no record: the ranges that a
// segment has in the members become one, whose table lists them. Splitting is the inverse.
//
//	before   [ set 3 ]  [ set 4 ]   [ set 5 ]     three ranges, and between them bytes of the segment file
//	after    [ set 9 ........................ ]   one range
//
// The index of a merged set is the list of its members, and then those tables.

// memberRangeSize is the size of an entry in the table of a merged set: a range, and the size of its set's index.
const memberRangeSize = rangeSize + 8

// maxMergedChunks limits the chunks of a merged set, because a merge and a split each sort or decode their numbers in
// one step. As many chunks hold 1 TiB. A larger set would save few ranges, since each segment needs one.
const maxMergedChunks = 1 << 16

// ChooseMerge returns fanIn sets of one level that are worth merging, or nil. It leaves enough sets of each level that
// none is a large part of the whole, unless urgent is set. Sets with removed records merge only with each other, so
// that the others need not be moved with them.
func (all *Sets) ChooseMerge(fanIn int, urgent bool, usable func(*Set) bool) []*Set {
	enough := fanIn + fanIn*fanIn/4
	if urgent {
		enough = fanIn
	}
	var classes [][]*Set
	for _, s := range all.List {
		if s.Live == 0 || s.Index != nil || fanIn*len(s.Chunks) > maxMergedChunks || !usable(s) {
			continue
		}
		class := 2 * s.Level
		if s.HoldsRemoved() {
			class++
		}
		classes = append(classes, make([][]*Set, max(0, class+1-len(classes)))...)
		classes[class] = append(classes[class], s)
	}
	for _, sets := range classes {
		if fanIn > 1 && len(sets) >= enough {
			return sets[:fanIn]
		}
	}
	return nil
}

// Merge replaces the members, which ChooseMerge has returned, with one set. segments must yield all ranges of the
// store. The caller must write the new set's Index before a checkpoint lists the set.
func (all *Sets) Merge(members []*Set, segments iter.Seq[*Ranges]) *Set {
	merged := &Set{ID: all.NextID, Level: members[0].Level + 1, Unsaved: true}
	list := format.AppendUint32(nil, uint32(len(members)))
	for _, m := range members {
		list = appendSet(list, m)
		merged.Chunks = append(merged.Chunks, m.Chunks...)
		merged.MemberIDs = append(merged.MemberIDs, m.Indexes()...)
		merged.Frames = merged.Frames.Union(m.Frames)
		merged.Suspect = merged.Suspect || m.Suspect
		merged.succeed(m)
		m.merging = true
	}
	slices.Sort(merged.Chunks)
	slices.Sort(merged.MemberIDs)
	for _, m := range members {
		if m.HoldsRemoved() {
			merged.noteRemoval(merged.Frames, m.RemovedAt)
		}
	}
	merged.Index, merged.Members = list, tableOf(list, 0)
	for rs := range segments {
		rs.merge(merged)
	}
	for _, m := range members {
		m.checkReplaced()
	}
	all.insert(slices.Index(all.List, members[0]), merged)
	all.List = slices.DeleteFunc(all.List, func(s *Set) bool { return slices.Contains(members, s) })
	return merged
}

// succeed makes s wait for the reads in flight of a set that it replaces.
func (s *Set) succeed(old *Set) {
	s.former = append(s.former, old.former...)
	if old.Readers > 0 {
		s.former = append(s.former, old)
	}
}

func (s *Set) checkReplaced() {
	if s.Live != 0 {
		invariant.Violated("RC-2: set %d has been replaced, but still has %d bytes in ranges", s.ID, s.Live)
	}
}

// merge replaces each run of ranges in merging sets with one in merged, and appends its table to that set's index.
func (rs *Ranges) merge(merged *Set) {
	first := 0
	for first < len(*rs) && !(*rs)[first].Set.merging {
		first++
	}
	if first == len(*rs) {
		return
	}
	result := append(make(Ranges, 0, len(*rs)), (*rs)[:first]...)
	for rest := (*rs)[first:]; len(rest) > 0; {
		if !rest[0].Set.merging {
			result, rest = append(result, rest[0]), rest[1:]
			continue
		}
		r, at := Range{From: rest[0].From, Set: merged}, len(merged.Index)
		for ; len(rest) > 0 && rest[0].Set.merging; rest = rest[1:] {
			merged.Index = format.AppendInt64(appendRange(merged.Index, rest[0]), rest[0].Set.IndexSize)
			rest[0].Set.Live -= rest[0].Bytes
			r.To = rest[0].To
			r.Bytes += rest[0].Bytes
		}
		r.Table = tableOf(merged.Index, at)
		merged.Live += r.Bytes
		result = append(result, r)
	}
	*rs = slices.Clone(result) // Most segments never get another range, so spare capacity would stay unused.
}

// MemberRanges returns the ranges that r, which is in a merged set, has replaced, as far as they are in [from, to).
// data is the bytes of its table, and ok is false if those are corrupt. The sets of the results only locate an index.
func (r Range) MemberRanges(data []byte, from, to int64) (list Ranges, ok bool) {
	if !r.Table.matches(data) || len(data)%memberRangeSize != 0 {
		return nil, false
	}
	for f := (&format.Decoder{Rest: data}); len(f.Rest) > 0; {
		m, id := decodeRange(f)
		m.Set = &Set{ID: id, IndexSize: f.Int64(), Level: r.Set.Level - 1}
		if low, high := max(m.From, r.From), min(m.To, r.To); max(low, from) < min(high, to) {
			list = append(list, m.clip(low, high))
		}
	}
	return list, true
}

var errCorruptIndex = errors.New("both copies of the index are corrupt")

// Split replaces the ranges of a merged set with those of its members, which join the list. The merged set is left with
// nothing but its own index file. index is the content of that file, and segments must yield all ranges of the store.
// On an error nothing changes.
func (all *Sets) Split(merged *Set, index []byte, segments iter.Seq[*Ranges], mergeAfter event.Time) error {
	members, err := decodeMembers(merged.Members.readFrom(index, merged.IndexSize))
	if err != nil {
		return err
	}
	var changed []*Ranges
	var results []Ranges
	for rs := range segments {
		if !slices.ContainsFunc(*rs, func(r Range) bool { return r.Set == merged }) {
			continue
		}
		result, err := rs.split(merged, members, index)
		if err != nil {
			return err
		}
		changed, results = append(changed, rs), append(results, result)
	}
	at := slices.Index(all.List, merged)
	for i, m := range members {
		m.Unsaved, m.Suspect, m.MergeAfter = true, merged.Suspect, mergeAfter
		m.succeed(merged)
		all.insert(at+i, m)
		if mutant.Enabled(mutant.SplitForgetsRemoval) {
			continue
		}
		m.noteRemoval(merged.Removed, merged.RemovedAt)
	}
	for i, rs := range changed {
		rs.Drop()
		for _, r := range results[i] {
			rs.Add(r)
		}
	}
	merged.checkReplaced()
	merged.Chunks, merged.MemberIDs, merged.Unsaved = nil, nil, true
	return nil
}

// split returns rs with the ranges of the members in place of those of merged.
func (rs Ranges) split(merged *Set, members []*Set, index []byte) (result Ranges, _ error) {
	for _, r := range rs {
		if r.Set != merged {
			result = append(result, r)
			continue
		}
		list, ok := r.MemberRanges(r.Table.readFrom(index, merged.IndexSize), r.From, r.To)
		if !ok {
			return nil, errCorruptIndex
		}
		for _, m := range list {
			i := slices.IndexFunc(members, func(s *Set) bool { return s.ID == m.Set.ID })
			if i < 0 {
				return nil, errCorruptIndex
			}
			m.Set = members[i]
			result = append(result, m)
		}
	}
	return result, nil
}

func decodeMembers(data []byte) (members []*Set, _ error) {
	f := &format.Decoder{Rest: data}
	for range f.Count(setSize) {
		members = append(members, decodeSet(f))
	}
	if f.Err != nil {
		return nil, errCorruptIndex
	}
	return members, nil
}

// tableOf returns the Table of the bytes of index from at on.
func tableOf(index []byte, at int) Table {
	return Table{At: uint32(at), Size: uint32(len(index) - at), CRC: record.Checksum(index[at:])}
}

func (t Table) matches(data []byte) bool {
	return len(data) == int(t.Size) && record.Checksum(data) == t.CRC
}

// readFrom returns an intact copy of t's bytes in an index file whose copies have the given size, or nil.
func (t Table) readFrom(file []byte, size int64) []byte {
	for _, at := range [...]int64{int64(t.At), size + int64(t.At)} {
		if end := at + int64(t.Size); end <= int64(len(file)) && t.matches(file[at:end]) {
			return file[at:end]
		}
	}
	return nil
}
