package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// imaging is how a checkpoint takes its image of a store with many partitions: a few of them in each step, so that nobody waits for
// all. The image speaks of one moment all the same, that in which it was begun. A partition that is about to change before its turn has
// come is taken first:
//
//	begun        a  b  c  d  e  f  g      those that there are, in order
//	tick        [a][b]
//	append to f                [f]        taken, then changed
//	tick              [c][d]
//	tick                    [e]   [g]     the image is whole
//
// So one number says for all of them which frames are covered, and what is staged meanwhile lies behind it (WAL6).
type imaging struct {
	open  bool
	parts []*Partition // of the store, when the image was begun
	taken [][]byte     // what the image says of each; nil before it is taken
	next  int          // of parts: all before it are taken
	rest  image        // all but the partitions
	seen  []moment     // of parts, where S-20 is checked
}

// moment is what every change of a partition that an image speaks of moves.
type moment struct {
	cover                      cover
	hw, start, end, generation int64
	stale                      bool
}

func (p *Partition) moment() moment {
	return moment{cover: p.cover, hw: p.hw, start: p.begins(), end: p.log.End(), generation: p.log.Generation(), stale: p.stale}
}

// beginImage begins the image that c.seq stands for. It is taken at once where nobody is served, or Config.ImageStep asks for that.
func (s *Store) beginImage() {
	m := &s.ckpt.imaging
	*m = imaging{open: true, parts: slices.Clone(s.parts), taken: make([][]byte, len(s.parts)), rest: s.imageRest()}
	if invariant.Expensive {
		for _, p := range m.parts {
			m.seen = append(m.seen, p.moment())
		}
	}
	if s.state == Opening || s.ckpt.final || s.cfg.ImageStep == 0 {
		s.takeParts(len(m.parts))
		return
	}
	s.takeParts(s.cfg.ImageStep)
}

// takeParts goes on with the next n partitions. Behind the last one the image is whole.
func (s *Store) takeParts(n int) {
	m := &s.ckpt.imaging
	for end := min(m.next+n, len(m.parts)); m.next < end; m.next++ {
		s.takePart(m.next)
	}
	if m.next < len(m.parts) {
		return
	}
	s.ckpt.image = wrap(magicCheckpoint, m.rest.around(m.taken)...)
	*m = imaging{}
}

// keepImage is called before anything of p changes that an image speaks of.
func (s *Store) keepImage(p *Partition) {
	m := &s.ckpt.imaging
	if !m.open {
		return
	}
	if mutant.Enabled(mutant.ImageOfLater) {
		return
	}
	if i, found := searchParts(m.parts, p.tp); found && m.parts[i] == p { // another one of that name is younger than the image
		s.takePart(i)
	}
}

// takePart takes partition i as it is, unless that was done, and has everything written that the image then says of it.
func (s *Store) takePart(i int) {
	m := &s.ckpt.imaging
	if m.taken[i] != nil {
		return
	}
	p := m.parts[i]
	p.closed("image")
	if invariant.Expensive && m.seen[i] != p.moment() {
		invariant.Violated("S-20: the image begun at frame %d is to have %s-%d as it was then, %+v, and finds %+v",
			s.ckpt.seq, p.tp.Topic, p.tp.Partition, m.seen[i], p.moment())
	}
	part := p.image(s.ckpt.seq)
	m.taken[i] = part.appendTo(nil)
	s.aim(p)
}

// takesMore reports whether the next tick goes on with an image.
func (s *Store) takesMore() bool {
	return s.ckpt.imaging.open && (s.state == Ready || s.state == Stopping)
}
