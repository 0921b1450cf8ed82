package store

import (
	"bytes"

	"github.com/highwater-log/highwater/core/event"
)

// The last block of an active segment is in memory as long as it is not full, and walks take it from there. In a quiet log it stays so for months, with the
// newest records, and the next start has nothing but the file. So the search for rot holds the one against the other, and what differs is written again:
//
//	file     [ . . . . . . . | . x . ]
//	head                     [ . . . ] --> journal (WAL4) --> file

// scrubHead reads the last block of f, if a walk has not.
func (s *Store) scrubHead(p *Partition, f *segfile, out *event.Buf) {
	size, head, generation := f.size, f.head, p.log.Generation()
	rests := func() bool {
		return s.state == Ready && !p.dead && p.log.Generation() == generation && p.active() == f && f.size == size && f.inFile()
	}
	if s.cfg.ScrubSparesHeads || !rests() || f.readable() == size || int64(len(head)) != size-floorBlock(size) {
		return
	}
	s.scrub.flying = true
	end := s.begin(p, f)
	sound := func(block []byte) bool { return bytes.Equal(block, head) }
	s.fetchSound(s.path(p, event.FileSegment, f.base), floorBlock(size), size, sound, func(block []byte, _ string, out *event.Buf) {
		s.scrub.flying = false
		if end(out); sound(block) || !rests() || s.Room() <= 0 { // an append writes the block anyway
			return
		}
		out.Hit("store/head-rewritten")
		s.scrub.count.Found++
		s.journalHead(p, f, out)
		f.suspect = true
	}, out)
}
