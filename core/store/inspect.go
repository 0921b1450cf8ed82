package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Files holds the contents of a store's control files and journal, as read by an offline tool.
type Files struct {
	Machine     event.Machine
	Hard        []byte
	Identity    []byte
	Checkpoints [2][]byte
	Chunks      []journal.ChunkImage
	Partitions  int  // number of directories under topics/
	Foreign     bool // the store directory contains unrecognized entries
	// Unread lists unreadable blocks of the control files, which are zeroed above. Chunks list their own.
	Unread []Finding
	// Segment reads up to n bytes of a segment file. It is used to validate direct entries.
	Segment ReadFunc
}

// Inspection is the state that a store would recover, before comparing it with the segment files.
type Inspection struct {
	Hard       HardState
	From       uint64 // first frame that the checkpoint does not cover
	Torn       bool
	Partitions []PartitionInspection
	Findings   []Finding
	// Notes lists invalid slots and checkpoint copies for which an intact copy exists. A power loss during a write
	// can cause these; corruption looks the same.
	Notes []Finding
}

// PartitionInspection is one partition as it would be recovered.
type PartitionInspection struct {
	TP       event.TP
	Start    int64
	End      int64
	Epochs   []log.EpochEntry
	Segments []SegmentInspection
	Journal  []BatchInspection // batches appended after the checkpoint, in offset order
	Damage   []Damage
}

// SegmentInspection describes one segment. The checkpoint covers its first Written bytes, which must be in File
// or Retained.
type SegmentInspection struct {
	File      event.File
	Base, End int64
	Size      int64
	Written   int64
	Sum       uint64         // running checksum of the first Written bytes; 0 if unknown
	Retained  RetainedRanges // the bytes that are in retained chunks instead of File
	Index     bool           // recovery would keep the index file, if there is one
}

// BatchInspection describes a batch and its location: journal frame Seq, or byte Pos of its segment.
type BatchInspection struct {
	Base, Next int64
	Epoch      int32
	Records    int32
	Bytes      int
	Pos        int64
	Seq        uint64
	Batch      record.Batch // set only for batches recovered from the journal
}

// Finding is a problem at byte Pos of File.
type Finding struct {
	File event.File
	Pos  int64
	Text string
}

// Inspect validates and replays the files as Open would, without changing anything on disk.
func Inspect(f *Files) *Inspection {
	in := &Inspection{}
	s := newOffline(Config{Machine: f.Machine, SegmentBytes: 1 << 62, TailBytes: 1 << 62, IndexInterval: 4096})
	e := f.decodeContents(s)
	v := validateDir(e)
	in.reportControlFiles(f, s, e, &v)
	if v.refusal != nil {
		in.addFinding(s.dir(event.DirStore), 0, v.refusal.Text)
		return in
	}
	in.Hard = v.hard
	if v.needsFormat {
		return in
	}
	r, ring := s.recovery, journal.Layout{}
	r.validated, in.From = v, v.firstFrame()
	if v.image != nil {
		ring = v.image.retained.Ring
		r.loadImage(v.image)
	}
	rec := ring.Validate(v.hard.Super, in.From, f.Chunks)
	r.listEntries(rec)
	damage := slices.Concat(rec.Damage, f.checkDirectEntries(r))
	in.Torn = rec.Torn && rec.Lost == ""
	if rec.Lost != "" {
		in.addFinding(s.dir(event.DirJournal), 0, s.describeJournalLoss(rec))
	}
	for _, d := range damage {
		file, pos := f.locateDamage(v.hard.Super, &d)
		in.addFinding(file, pos, fmt.Sprintf("frame %d: %v of %s-%d [%d, %d): %v",
			d.Seq, d.Entry.Kind, d.Entry.TP.Topic, d.Entry.TP.Partition, d.Entry.Base, d.Entry.End, d.Err))
	}
	if err := r.replay(&event.Buf{}); err != nil {
		in.addFinding(s.dir(event.DirJournal), 0, err.Error())
	}
	frames := map[batchStart]uint64{} // A truncation can leave several entries for one offset, and the newest counts.
	for _, x := range r.entries {
		if x.holdsBatches() && x.lost == nil && !x.torn {
			frames[batchStart{x.TP, x.Base}] = x.seq
		}
	}
	for _, p := range s.parts.live {
		in.Partitions = append(in.Partitions, inspectPartition(s, p, frames))
	}
	return in
}

// locateDamage returns the position of a damaged entry's payload, or of its frame if the frame header is lost.
func (f *Files) locateDamage(super journal.Superblock, d *journal.Damage) (file event.File, pos int64) {
	file = event.File{Kind: event.FileChunk, Store: f.Machine}
	for _, x := range journal.Scan(super.Secret, f.Chunks) {
		if x.Incarnation != super.Incarnation || x.Seq+1 != d.Seq && x.Seq != d.Seq {
			continue
		}
		file.Base, pos = x.Chunk, x.Offset+int64(x.Size()) // right after the previous frame
		if x.Seq == d.Seq {
			pos = x.Offset + int64(x.HeaderLen)
			for i := 0; i < len(x.Entries) && x.Entries[i] != d.Entry; i++ {
				pos += int64(x.Entries[i].Len)
			}
			break
		}
	}
	return file, pos
}

// checkDirectEntries reads and classifies the direct entries as recovery does, and returns the damaged ones.
func (f *Files) checkDirectEntries(r *recovery) (damage []journal.Damage) {
	for _, x := range r.decodeDirectEntries() {
		a, file := x.direct, x.direct.File(f.Machine, x.TP)
		blocks, err := f.Segment(file, a.From(), a.To()-a.From())
		x.assemble(blocks)
		if err != nil {
			a.err = readError(fmt.Sprintf("read %s at %d: %v", file.Path(), a.From(), err))
		}
	}
	r.classifyDirectEntries(&event.Buf{})
	for _, x := range r.entries {
		if x.direct != nil && x.lost != nil {
			damage = append(damage, journal.Damage{Seq: x.seq, Entry: *x.Entry, Err: x.lost})
		}
	}
	return damage
}

// halfAt returns the part of half i that exists in data, given the size of a half.
func halfAt(data []byte, i int, size int64) []byte {
	n := int64(len(data))
	return data[min(int64(i)*size, n):min(int64(i+1)*size, n)]
}

// decodeContents decodes the control files.
func (f *Files) decodeContents(s *Store) *dirContents {
	e := &dirContents{
		dir: s.dir(event.DirStore).Path(), chunks: len(f.Chunks), partitions: f.Partitions, hasForeign: f.Foreign,
	}
	for i := range 2 {
		h, c := &e.hard[i], &e.identity[i]
		h.value, h.save, h.err = decodeHard(halfAt(f.Hard, i, slotSize))
		c.value, c.err = decodeIdentity(halfAt(f.Identity, i, slotSize))
		c.save = c.value.generation
		e.images[i] = f.decodeCheckpoint(s, i)
	}
	for _, u := range f.Unread { // as in readControlFile, a read error affects only one slot
		switch err := readError(u.Text); u.File.Kind {
		case event.FileHardState:
			e.hard[u.Pos/slotSize&1].err = err
		case event.FileIdentity:
			e.identity[u.Pos/slotSize&1].err = err
		}
	}
	return e
}

// decodeCheckpoint decodes checkpoint file i.
func (f *Files) decodeCheckpoint(s *Store, i int) checkpointCopy {
	data := f.Checkpoints[i]
	size := halfSize(int64(len(data)))
	halves := [2]half{{data: halfAt(data, 0, size)}, {data: halfAt(data, 1, size)}}
	for _, u := range f.Unread {
		if u.File.Kind == event.FileCheckpoint && u.File.Base == int64(i) && u.Pos < int64(len(data)) {
			halves[u.Pos/size] = half{err: readError(u.Text)}
		}
	}
	return decodeMirrored(s.settings(), halves)
}

// reportControlFiles reports problems in the control files. A torn write can explain one bad slot, one bad half, or a
// bad checkpoint file that the hard state does not rely on. Those are Notes; the rest are Findings.
func (in *Inspection) reportControlFiles(f *Files, s *Store, e *dirContents, v *validation) {
	report := func(torn bool, file event.File, pos int64, err error) {
		found := Finding{File: file, Pos: pos}
		switch {
		case err == nil:
		case torn:
			found.Text = err.Error() + ": torn as it was written, or damaged; the other copy is used"
			in.Notes = append(in.Notes, found)
		default:
			found.Text = err.Error()
			in.Findings = append(in.Findings, found)
		}
	}
	usable := v.refusal == nil && !v.needsFormat
	for i := range 2 {
		report(usable, s.dir(event.FileHardState), int64(i)*slotSize, e.hard[i].err)
		report(usable, s.dir(event.FileIdentity), int64(i)*slotSize, e.identity[i].err)
		file := s.checkpointFile(i)
		if err := e.images[i].err; !errors.Is(err, format.ErrEmpty) {
			report(usable && !v.older, file, 0, err)
		}
		for k, err := range e.images[i].halfErrs {
			report(true, file, int64(k)*halfSize(int64(len(f.Checkpoints[i]))), err)
		}
	}
}

func (in *Inspection) addFinding(file event.File, pos int64, text string) {
	in.Findings = append(in.Findings, Finding{File: file, Pos: pos, Text: text})
}

// batchStart identifies the first batch of a journal entry.
type batchStart struct {
	tp   event.TP
	base int64
}

// inspectPartition describes p after replay.
func inspectPartition(s *Store, p *Partition, frames map[batchStart]uint64) PartitionInspection {
	x := PartitionInspection{
		TP: p.tp, Start: p.log.Start(), End: p.log.End(), Epochs: p.log.Epochs(), Damage: p.damage,
	}
	for i, f := range p.files {
		g := p.log.Segments()[i]
		seg := SegmentInspection{
			File: s.path(p, event.FileSegment, f.base), Base: g.Base, End: g.End, Size: g.Size,
			Written: min(f.Written(), g.Size), Index: f.canTrustIndex(),
			Retained: RetainedRanges{s.cfg.Machine, f.Ranges()},
		}
		if seg.Written > 0 {
			seg.Sum = p.checksumAt(f, seg.Written)
		}
		x.Segments = append(x.Segments, seg)
	}
	for _, b := range p.tail.live() {
		y := describeBatch(b.batch)
		y.Pos, y.Seq, y.Batch = b.pos, frames[batchStart{p.tp, b.base}], b.batch
		x.Journal = append(x.Journal, y)
	}
	return x
}

func describeBatch(b record.Batch) BatchInspection {
	return BatchInspection{
		Base: b.BaseOffset(), Next: b.NextOffset(), Epoch: b.LeaderEpoch(), Records: b.Count(), Bytes: len(b),
	}
}
