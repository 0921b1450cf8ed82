package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// imageCapture encodes a checkpoint image a few partitions per tick, so that a store with many partitions does not
// stall the event loop. The image is still a point-in-time snapshot, because a partition that is about to change is
// captured first:
//
//	begin        a  b  c  d  e  f  g
//	tick        [a][b]
//	append to f                [f]        captured, then changed
//	tick              [c][d]
//	tick                    [e]   [g]     the image is complete
//
// One sequence number thus describes the covered frames of all partitions (WAL6).
type imageCapture struct {
	active   bool
	parts    []*Partition       // the partitions when the capture began
	encoded  [][]byte           // parallel to parts; nil until captured
	next     int                // parts[:next] are all captured
	header   image              // the image without its live partitions
	versions []partitionVersion // parallel to parts; only for checking S-20
}

// partitionVersion changes whenever the checkpointed state of a partition does.
type partitionVersion struct {
	cover                      journalPosition
	hw, start, end, generation int64
}

func (p *Partition) version() partitionVersion {
	return partitionVersion{
		cover: p.applied, hw: p.hw, start: p.StagedStart(), end: p.log.End(), generation: p.log.Generation(),
	}
}

// beginCapture starts capturing the image for c.seq. It captures everything at once if the store is not serving
// requests or Config.ImageStep is 0. chunks is the image's last section.
func (c *checkpointer) beginCapture(chunks []byte) {
	m := &c.capture
	*m = imageCapture{
		active: true, parts: slices.Clone(c.parts.live), encoded: make([][]byte, len(c.parts.live)),
		header: c.imageHeader(),
	}
	m.header.chunks = chunks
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

// captureNext captures the next n partitions, and assembles the image after the last.
func (c *checkpointer) captureNext(n int) {
	m := &c.capture
	for end := min(m.next+n, len(m.parts)); m.next < end; m.next++ {
		c.capturePartition(m.next)
	}
	if m.next < len(m.parts) {
		return
	}
	c.image = format.Wrap(format.MagicCheckpoint, m.header.encodeWith(m.encoded)...)
	*m = imageCapture{}
}

// captureBeforeChange must be called before any change to the checkpointed state of p.
func (c *checkpointer) captureBeforeChange(p *Partition) {
	m := &c.capture
	if !m.active {
		return
	}
	if mutant.Enabled(mutant.CheckpointCapturedLate) {
		return
	}
	if i, found := searchParts(m.parts, p.tp); found && m.parts[i] == p { // skip a partition recreated since
		c.capturePartition(i)
	}
}

// capturePartition captures partition i, unless that is already done, and schedules the writes that it needs.
func (c *checkpointer) capturePartition(i int) {
	m := &c.capture
	if m.encoded[i] != nil {
		return
	}
	p := m.parts[i]
	p.checkNoOpenRun("image")
	if invariant.Expensive && m.versions[i] != p.version() {
		invariant.Violated(
			"S-20: during the capture at frame %d, partition %s-%d changed from %+v to %+v before it was captured",
			c.seq, p.tp.Topic, p.tp.Partition, m.versions[i], p.version())
	}
	if c.scratch == nil {
		c.scratch = new([event.BlockSize]byte)
	}
	part := p.image(c.seq, c.scratch)
	if err := part.log.Validate(); err != nil {
		invariant.Violated("S-20: the checkpoint of %s-%d could not be recovered: %v", p.tp.Topic, p.tp.Partition, err)
	}
	m.encoded[i] = part.appendTo(nil)
	c.scheduleWrites(p)
}

// isCapturing reports whether the next tick has partitions to capture.
func (c *checkpointer) isCapturing() bool {
	return c.capture.active && (c.state == Ready || c.state == Stopping)
}
