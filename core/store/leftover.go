package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
)

// A segment that ends in the middle of a block may have other bytes behind its end: of batches that were cut away, or that a crash had on their
// way. To cut the file there is to write that block anew with other content, and a power cut in the middle of it may take all of it. So the file is
// cut behind the block at first, and exactly only when the journal has what stays of it (WAL4):
//
//	size                      [ . . . . . . . | . . . x x x ]
//	cut behind the block      [ . . . . . . . | . . . x x x ]     nothing is written anew
//	prefix journalled, cut    [ . . . . . . . | . . . ]           a recovery writes the block again, if it must

// tidy has the journal keep what stays of the last block of f.
func (s *Store) tidy(p *Partition, f *segfile, out *event.Buf) {
	size, from := f.size, floorBlock(f.size)
	if int64(len(f.head)) == size-from {
		out.Hit("store/leftover-journalled")
		s.journalHead(p, f, out)
		f.leftover = false
		return
	}
	lap, end := f.laps, s.begin(p, f)
	s.fetch(s.path(p, event.FileSegment, f.base), from, size, func(data []byte, _ string, out *event.Buf) {
		switch {
		case f.laps != lap || f.size != size:
		case int64(len(data)) == size-from:
			f.head = slices.Clone(data)
		default:
			f.leftover, f.exact = false, false // who reads it will say what is wrong with it
		}
		end(out)
	}, out)
}

// journalHead puts the last block of f into the journal, and has f looked at again when that is known to be durable.
func (s *Store) journalHead(p *Partition, f *segfile, out *event.Buf) {
	s.closeRun(p, out)
	seq, _, _ := s.stage(p, journal.Entry{Kind: journal.EntryPrefix, Base: f.base, Pos: floorBlock(f.size)}, f.head)
	f.prefixSeq, f.cutSeq = seq, seq
	s.cuts = append(s.cuts, cutting{seq: seq, p: p})
}

// untidy reports whether f should be cut in the middle of a block that has something else behind it, as soon as it is written to its end.
func (s *Store) untidy(f *segfile) bool {
	return f.leftover && (f.exact || s.stopAsked) && f.exists
}

// tidied reports whether a store that is asked to stop may, and has what is in the way seen to: its files shall hold batches only. On a full file
// system they keep what they have.
func (s *Store) tidied() bool {
	tidy := true
	for _, p := range s.parts {
		for _, f := range p.busy {
			if s.untidy(f) {
				f.target = max(f.target, f.size)
				s.enqueue(p)
			}
			tidy = tidy && !s.untidy(f) && !f.unresolved
		}
	}
	return tidy || s.Full()
}
