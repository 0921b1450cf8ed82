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
type imageCapture struct {
	active   bool
	parts    []*Partition       // of the store, when the image was begun
	encoded  [][]byte           // what the image says of each; nil before it is taken
	next     int                // of parts: all before it are taken
	header   image              // all but the partitions
	versions []partitionVersion // of parts, where S-20 is checked
}

// moment is what every change of a partition that an image speaks of moves.
type partitionVersion struct {
	cover                      journalPosition
	hw, start, end, generation int64
	stale                      bool
}

func (p *Partition) version() partitionVersion {
	return partitionVersion{cover: p.applied, hw: p.hw, start: p.stagedStart(), end: p.log.End(), generation: p.log.Generation(), stale: p.derivedStale}
}

// beginImage begins the image that c.seq stands for. It is taken at once where nobody is served, or Config.ImageStep asks for that.
func (c *checkpointer) beginCapture() {
	m := &c.capture
	*m = imageCapture{active: true, parts: slices.Clone(c.parts.live), encoded: make([][]byte, len(c.parts.live)), header: c.imageHeader()}
	if invariant.Expensive {
		for _, p := range m.parts {
			m.versions = append(m.versions, p.version())
		}
	}
	if c.state == Opening || c.final || c.cfg.ImageStep == 0 {
		c.captureNext(len(m.parts))
		return
	}
	c.captureNext(c.cfg.ImageStep)
}

// takeParts goes on with the next n partitions. Behind the last one the image is whole.
func (c *checkpointer) captureNext(n int) {
	m := &c.capture
	for end := min(m.next+n, len(m.parts)); m.next < end; m.next++ {
		c.capturePartition(m.next)
	}
	if m.next < len(m.parts) {
		return
	}
	c.image = Wrap(MagicCheckpoint, m.header.encodeWith(m.encoded)...)
	*m = imageCapture{}
}

// keepImage is called before anything of p changes that an image speaks of.
func (c *checkpointer) captureBeforeChange(p *Partition) {
	m := &c.capture
	if !m.active {
		return
	}
	if mutant.Enabled(mutant.ImageOfLater) {
		return
	}
	if i, found := searchParts(m.parts, p.tp); found && m.parts[i] == p { // another one of that name is younger than the image
		c.capturePartition(i)
	}
}

// takePart takes partition i as it is, unless that was done, and has everything written that the image then says of it.
func (c *checkpointer) capturePartition(i int) {
	m := &c.capture
	if m.encoded[i] != nil {
		return
	}
	p := m.parts[i]
	p.checkNoOpenRun("image")
	if invariant.Expensive && m.versions[i] != p.version() {
		invariant.Violated("S-20: the image begun at frame %d is to have %s-%d as it was then, %+v, and finds %+v",
			c.seq, p.tp.Topic, p.tp.Partition, m.versions[i], p.version())
	}
	part := p.image(c.seq)
	m.encoded[i] = part.appendTo(nil)
	c.scheduleWrites(p)
}

// takesMore reports whether the next tick goes on with an image.
func (c *checkpointer) isCapturing() bool {
	return c.capture.active && (c.state == Ready || c.state == Stopping)
}

func (c *checkpointer) cancelCapture() { c.capture = imageCapture{} }
