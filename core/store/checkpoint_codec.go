package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// image is the content of a checkpoint. It covers all frames below seq. The little-endian encoding is:
//   - directory ID, generation and seq;
//   - the live partitions, each with its TP, covered entry count, high watermark, log state (see core/log), derived
//     state, CRC of the partial last block, and persistent damage;
//   - the deleted partitions that frame seq may mention or whose files are not yet removed;
//   - once the store has retained journal chunks, a retained.Snapshot.
type image struct {
	directory  event.UUID
	generation uint64
	seq        uint64
	parts      []imagePartition
	deleted    []imageDeletion
	chunks     []byte            // the encoded snapshot
	retained   retained.Snapshot // decoded from chunks
	payload    []byte            // the bytes that the image was decoded from
}

type imagePartition struct {
	tp           event.TP
	count        int32 // number of this partition's entries in frame seq that are covered
	hw           int64
	log          *log.Log
	derived      []byte
	lastBlockCRC uint32
	damage       []Damage
}

type imageDeletion struct {
	tp    event.TP
	count int32
	done  bool // its files are removed, but frame seq may still mention it
}

const (
	imagePartitionSize = 60 // minimum encoded size, in bytes
	imageDeletionSize  = 28
	damageSize         = 20
)

func (m *image) encode() []byte {
	parts := make([][]byte, len(m.parts))
	for i := range m.parts {
		parts[i] = m.parts[i].appendTo(nil)
	}
	return slices.Concat(m.encodeWith(parts)...)
}

// encodeWith returns the encoded image in pieces, given its already encoded partitions.
func (m *image) encodeWith(parts [][]byte) [][]byte {
	head := format.AppendInt64(slices.Clone(m.directory[:]), int64(m.generation), int64(m.seq))
	head = format.AppendUint32(head, uint32(len(parts)))
	gone := format.AppendUint32(nil, uint32(len(m.deleted)))
	for _, g := range m.deleted {
		gone = format.AppendBool(format.AppendUint32(format.AppendTP(gone, g.tp), uint32(g.count)), g.done)
	}
	return slices.Concat([][]byte{head}, parts, [][]byte{gone, m.chunks})
}

func (m *imagePartition) appendTo(p []byte) []byte {
	const fixedSize = 48
	state := m.log.AppendTo(make([]byte, 0, 512)) // A log with few segments fits on the stack.
	p = slices.Grow(p, fixedSize+len(state)+len(m.derived))
	p = format.AppendUint32(format.AppendTP(p, m.tp), uint32(m.count))
	p = format.AppendInt64(p, m.hw)
	p = format.AppendBytes(p, state)
	p = format.AppendBytes(p, m.derived)
	p = format.AppendUint32(p, m.lastBlockCRC)
	p = format.AppendUint32(p, uint32(len(m.damage)))
	for _, d := range m.damage {
		p = format.AppendInt64(p, d.From, d.To)
		p = format.AppendBytes(p, []byte(d.Reason))
	}
	return p
}

// directoryOf returns the directory ID of an encoded image.
func directoryOf(payload []byte) event.UUID {
	f := format.Decoder{Rest: payload}
	return f.UUID()
}

// imageVersion orders the images of one directory. Two can share a generation: one that a power loss left
// unpublished, and the one written by the following recovery, which covers more frames.
type imageVersion struct{ generation, seq uint64 }

func imageVersionOf(payload []byte) imageVersion {
	f := format.Decoder{Rest: payload}
	f.UUID()
	return imageVersion{f.Uint64(), f.Uint64()}
}

func (e imageVersion) isNewer(than imageVersion) bool {
	return e.generation > than.generation || e.generation == than.generation && e.seq > than.seq
}

// decodeImage decodes an image from its envelope.
func decodeImage(settings log.Settings, envelope []byte) (*image, error) {
	p, err := format.Unwrap(format.MagicCheckpoint, envelope)
	if err != nil {
		return nil, err
	}
	return decodePayload(settings, p)
}

func decodePayload(settings log.Settings, p []byte) (m *image, err error) {
	f := format.Decoder{Rest: p}
	m = &image{directory: f.UUID(), generation: f.Uint64(), seq: f.Uint64(), payload: p}
	count := f.Count(imagePartitionSize)
	m.parts = slices.Grow(m.parts, count)
	for range count {
		part, err := decodeImagePartition(&f, settings)
		if err != nil {
			return nil, err
		}
		if k := len(m.parts); k > 0 && m.parts[k-1].tp.Compare(part.tp) >= 0 {
			return nil, fmt.Errorf("partition %s-%d is out of order", part.tp.Topic, part.tp.Partition)
		}
		m.parts = append(m.parts, part)
	}
	for n := f.Count(imageDeletionSize); n > 0; n-- {
		m.deleted = append(m.deleted, imageDeletion{tp: f.TP(), count: f.Int32(), done: f.Bool()})
	}
	if f.Err != nil {
		return m, f.Err
	}
	m.chunks = f.Rest
	m.retained, err = retained.Decode(m.chunks)
	return m, err
}

func decodeImagePartition(f *format.Decoder, settings log.Settings) (m imagePartition, err error) {
	m = imagePartition{tp: f.TP(), count: f.Int32(), hw: f.Int64()}
	encoded := f.Bytes()
	m.derived, m.lastBlockCRC = f.Bytes(), f.Uint32()
	for n := f.Count(damageSize); n > 0; n-- {
		m.damage = append(m.damage, Damage{From: f.Int64(), To: f.Int64(), Reason: string(f.Bytes()), Kept: true})
	}
	if f.Err != nil {
		return m, f.Err
	}
	m.log, encoded, err = log.Decode(settings, encoded)
	if err == nil && len(encoded) > 0 {
		err = fmt.Errorf("%d unexpected bytes after the log state", len(encoded))
	}
	if err != nil {
		return m, fmt.Errorf("partition %s-%d: %w", m.tp.Topic, m.tp.Partition, err)
	}
	return m, nil
}

// stagedLog returns the log state of p with its pending trims applied.
func (p *Partition) stagedLog() *log.Log {
	start := p.StagedStart()
	if start == p.log.Start() {
		return p.log
	}
	l := p.log.Clone()
	if start > l.End() {
		l.SkipTo(start)
		l.Flush(start)
	}
	l.AdvanceStart(start)
	return l
}

// image captures p for a checkpoint that covers the frames below seq. It overwrites scratch.
func (p *Partition) image(seq uint64, scratch *[event.BlockSize]byte) imagePartition {
	m := imagePartition{tp: p.tp, hw: p.hw, log: p.stagedLog()}
	if p.applied.Seq == seq {
		m.count = p.applied.Count
	}
	m.derived = p.derived.capture(p.log.End(), p.committedEnd())
	if f := p.active(); f.Size()%event.BlockSize != 0 {
		partial := scratch[:f.Size()%event.BlockSize]
		f.copyBytes(partial, &p.tail, floorBlock(f.Size()))
		m.lastBlockCRC = record.Checksum(partial)
	}
	damage := append(p.derived.captureRepair(), p.damage...)
	if p.HasPendingTrim() {
		damage = clipDamage(damage, p.StagedStart(), p.log.End())
	}
	for _, d := range damage {
		if d.Kept {
			m.damage = append(m.damage, d)
		}
	}
	return m
}

// imageHeader returns the next checkpoint's image without its live partitions.
func (c *checkpointer) imageHeader() image {
	m := image{directory: c.hard.wanted.Directory, generation: c.generation + 1, seq: c.seq}
	for _, g := range c.parts.deleted {
		count := int32(0)
		if g.applied.Seq == m.seq {
			count = g.applied.Count
		}
		m.deleted = append(m.deleted, imageDeletion{tp: g.p.tp, count: count, done: g.step == deletionDone})
	}
	return m
}
