package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// A checkpoint's payload, little-endian: directory id, generation, Seq; number of partitions and each of them; number of
// deleted partitions that frame Seq may speak of or whose removal is not done, and each with its cover. A partition is its TP, cover, known high
// watermark, log (length and bytes, see core/log), derived state (length and bytes), CRC of the partial last block, and
// its kept damage. Frames below Seq are covered for every partition.
type image struct {
	directory  event.UUID
	generation uint64
	seq        uint64
	parts      []imagePartition
	deleted    []imageDeletion
	payload    []byte // that it was read from
}

type imagePartition struct {
	tp      event.TP
	count   int32 // entries of frame seq that are covered
	hw      int64
	log     *log.Log
	derived []byte
	headCRC uint32
	damage  []Damage
}

type imageDeletion struct {
	tp    event.TP
	count int32
	done  bool // nothing of it is on the disk; only frame seq may still speak of it
}

const (
	imagePartitionSize = 60 // at least, in bytes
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

// around is the image in pieces, whose partitions are encoded already.
func (m *image) encodeWith(parts [][]byte) [][]byte {
	head := AppendInt64(slices.Clone(m.directory[:]), int64(m.generation), int64(m.seq))
	head = AppendUint32(head, uint32(len(parts)))
	gone := AppendUint32(nil, uint32(len(m.deleted)))
	for _, g := range m.deleted {
		gone = AppendBool(AppendUint32(AppendTP(gone, g.tp), uint32(g.count)), g.done)
	}
	return slices.Concat([][]byte{head}, parts, [][]byte{gone})
}

func (m *imagePartition) appendTo(p []byte) []byte {
	p = AppendUint32(AppendTP(p, m.tp), uint32(m.count))
	p = AppendInt64(p, m.hw)
	p = AppendBytes(p, m.log.AppendTo(nil))
	p = AppendBytes(p, m.derived)
	p = AppendUint32(p, m.headCRC)
	p = AppendUint32(p, uint32(len(m.damage)))
	for _, d := range m.damage {
		p = AppendInt64(p, d.From, d.To)
		p = AppendBytes(p, []byte(d.Reason))
	}
	return p
}

// directoryOf is the directory of the image in a payload.
func directoryOf(payload []byte) event.UUID {
	f := Decoder{Rest: payload}
	return f.UUID()
}

// edition tells the images of a directory apart. Two may have one generation: one that a power cut took before anybody was told of it, and the one that ended
// the recovery, which covers more frames.
type imageVersion struct{ generation, seq uint64 }

// editionOf is that of the image in a payload.
func imageVersionOf(payload []byte) imageVersion {
	f := Decoder{Rest: payload}
	f.UUID()
	return imageVersion{f.Uint64(), f.Uint64()}
}

func (e imageVersion) isNewer(than imageVersion) bool {
	return e.generation > than.generation || e.generation == than.generation && e.seq > than.seq
}

// decodeImage reads an image in its envelope.
func decodeImage(settings log.Settings, envelope []byte) (*image, error) {
	p, err := Unwrap(MagicCheckpoint, envelope)
	if err != nil {
		return nil, err
	}
	return decodePayload(settings, p)
}

func decodePayload(settings log.Settings, p []byte) (m *image, err error) {
	f := Decoder{Rest: p}
	m = &image{directory: f.UUID(), generation: f.Uint64(), seq: f.Uint64(), payload: p}
	for n := f.Count(imagePartitionSize); n > 0; n-- {
		part, err := f.imagePartition(settings)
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
	return m, f.Err
}

func (f *Decoder) imagePartition(settings log.Settings) (m imagePartition, err error) {
	m = imagePartition{tp: f.TP(), count: f.Int32(), hw: f.Int64()}
	encoded := f.Bytes()
	m.derived, m.headCRC = f.Bytes(), f.Uint32()
	for n := f.Count(damageSize); n > 0; n-- {
		m.damage = append(m.damage, Damage{From: f.Int64(), To: f.Int64(), Reason: string(f.Bytes()), Kept: true})
	}
	if f.Err != nil {
		return m, f.Err
	}
	m.log, encoded, err = log.Decode(settings, encoded)
	if err == nil && len(encoded) > 0 {
		err = fmt.Errorf("%d bytes behind the log state", len(encoded))
	}
	if err != nil {
		return m, fmt.Errorf("partition %s-%d: %w", m.tp.Topic, m.tp.Partition, err)
	}
	return m, nil
}

// booked is the log of p as the records staged so far will leave it.
func (p *Partition) stagedLog() *log.Log {
	start := p.stagedStart()
	if start == p.log.Start() {
		return p.log
	}
	l := p.log.Clone()
	if start > l.End() {
		l.Gap(start)
		l.Flush(start)
	}
	l.Advance(start)
	return l
}

// image is p as it is now, in an image that covers the frames below seq.
func (p *Partition) image(seq uint64) imagePartition {
	m := imagePartition{tp: p.tp, hw: p.hw, log: p.stagedLog()}
	if p.applied.Seq == seq {
		m.count = p.applied.Count
	}
	if p.derived != nil && !p.derivedPartial {
		m.derived = p.derived.AppendTo(nil)
	}
	if f := p.active(); f.size%event.BlockSize != 0 {
		m.headCRC = record.Checksum(f.bytes(&p.tail, floorBlock(f.size), f.size))
	}
	for _, d := range damageFrom(p.damage, p.stagedStart()) {
		if d.Kept {
			m.damage = append(m.damage, d)
		}
	}
	return m
}

// imageRest is what the next checkpoint's image says of the store as it is now, beside its partitions.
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
