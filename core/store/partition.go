package store

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Partition is the log of one partition in a Store.
type Partition struct {
	tp            event.TP
	log           *log.Log
	files         []*segmentFile // parallel to log.Segments()
	obsolete      []*segmentFile // truncated or trimmed away, awaiting removal
	busy          []*segmentFile // files that are active or may still need I/O
	tail          tail
	run           run
	rate          appendRate
	cachedEnd     int64      // tail batches below this offset are written and may be evicted
	cacheUntil    event.Time // when it stops counting as read; see Config.CacheReadAge
	scans         []*scan
	derived       derivedState
	hw            int64 // the largest known high watermark
	hwRecorded    int64 // the largest high watermark in the journal or a checkpoint
	damage        []Damage
	patch         *patchJob // latest repair attempt, or nil
	damageChanges *uint64   // points to partitionSet.damageChanges
	applied       journalPosition
	trims         []pendingTrim // staged but not yet applied, lowest first
	// needPrefix means that the journal may release the bytes of the active segment's partial block, so the next
	// append must journal them again (WAL4).
	needPrefix  bool
	queued      bool // in segmentWriter.queue
	flushQueued bool // in logWriter.flushed
	hwQueued    bool // in logWriter.hwDirty
	deleted     bool
	hasDir      bool // its directory may exist
	// replacements counts the segments that compaction has swapped in since startup.
	replacements int64
}

// journalPosition identifies a prefix of one partition's journal entries: all those in frames below Seq, and the
// first Count in frame Seq.
type journalPosition struct {
	Seq   uint64
	Count int32
}

// advance moves past one entry in frame seq.
func (c *journalPosition) advance(seq uint64) {
	if c.Seq != seq {
		c.Seq, c.Count = seq, 0
	}
	c.Count++
}

// Damage is an offset range [From, To) whose records are missing or corrupt. Offsets below From are still served.
type Damage struct {
	From, To int64
	Reason   string
	// Kept means that the damage is saved in checkpoints. Other damage was found by a read, and after a restart the
	// next read finds it again.
	Kept bool
}

// TP returns the topic ID and partition index.
func (p *Partition) TP() event.TP { return p.tp }

// Log returns the partition's log state. The caller must not modify it.
func (p *Partition) Log() *log.Log { return p.log }

// HighWater returns the largest high watermark that was set or recovered (REPL7).
func (p *Partition) HighWater() int64 { return p.hw }

// Derived returns the partition's derived state, or nil if Config.NewDerived is nil. A rebuild replaces it.
func (p *Partition) Derived() Derived { return p.derived.current }

// Rebuilding reports whether Derived is incomplete because it is being rebuilt, as after a truncation.
func (p *Partition) Rebuilding() bool { return p.derived.stale }

// DerivedHasGaps reports whether damage may have kept batches from Derived.
func (p *Partition) DerivedHasGaps() bool {
	return p.derived.partial || p.Repairing() || slices.ContainsFunc(p.damage, func(d Damage) bool { return d.Kept })
}

// Buffered returns the batch that contains offset if it is in memory, as every unflushed batch is, and nil otherwise.
// It is read-only, and valid until the next call to the store.
func (p *Partition) Buffered(offset int64) record.Batch {
	if b := p.tail.containing(offset); b != nil {
		return b.batch
	}
	return nil
}

// SetSegments changes the size in bytes and the age in milliseconds at which the partition's segments are rolled.
func (p *Partition) SetSegments(size, age int64) { p.log.SetSegments(size, age) }

// Offline returns CodeKafkaStorageError and a description of the first damage if the partition cannot accept appends,
// and CodeNone otherwise.
func (p *Partition) Offline() (event.Code, string) {
	if len(p.damage) == 0 {
		return event.CodeNone, ""
	}
	d := p.damage[0]
	return event.CodeKafkaStorageError, fmt.Sprintf("partition %s-%d: offsets [%d, %d) %s",
		p.tp.Topic, p.tp.Partition, d.From, d.To, d.Reason)
}

// Damaged lists the damaged ranges, lowest first. The first can lie below the log start offset: recovery found that
// Derived lacks batches which were already deleted. See Store.ForgetDeletedDamage.
func (p *Partition) Damaged() []Damage { return p.damage }

// DamagedAt reports whether offset is in or after the first damaged range. Such offsets must get a storage error: any
// other response could move a consumer past acknowledged records.
func (p *Partition) DamagedAt(offset int64) bool {
	return len(p.damage) > 0 && offset >= p.damage[0].From
}

// RangeChecksum is log.Log.RangeChecksum, but returns 0 until the byte position of a truncation is known. Until then
// the segment's checksum ends at an earlier index entry.
func (p *Partition) RangeChecksum(from, to int64) uint64 {
	if p.hasUnresolvedTruncation() {
		return 0
	}
	return p.log.RangeChecksum(from, to)
}

// intactEnd returns the first damaged offset, or the log end offset.
func (p *Partition) intactEnd() int64 {
	if len(p.damage) == 0 {
		return p.log.End()
	}
	return min(max(p.damage[0].From, p.log.Start()), p.log.End())
}

// markDamaged records the part of d that is at or above the log start offset.
func (p *Partition) markDamaged(d Damage) {
	d.From = max(d.From, p.log.Start())
	if d.To <= d.From {
		return
	}
	for i := range p.damage {
		if p.damage[i].From == d.From && p.damage[i].To == d.To {
			p.damage[i].Kept = p.damage[i].Kept || d.Kept
			p.noteDamageChange()
			return
		}
	}
	p.damage = append(p.damage, d)
	p.noteDamageChange()
	slices.SortFunc(p.damage, func(a, b Damage) int { return cmp.Compare(a.From, b.From) })
}

func (p *Partition) noteDamageChange() {
	if p.damageChanges != nil {
		*p.damageChanges++
	}
}

// active returns the file of the active segment.
func (p *Partition) active() *segmentFile { return p.files[len(p.files)-1] }

// file returns the file of the segment with the given base offset, or nil.
func (p *Partition) file(base int64) *segmentFile {
	i := sort.Search(len(p.files), func(i int) bool { return p.files[i].base >= base })
	if i == len(p.files) || p.files[i].base != base {
		return nil
	}
	return p.files[i]
}

// fileNamed returns the file of the segment that a segment or index name belongs to, or nil if it is not in the log.
func (p *Partition) fileNamed(name event.File) *segmentFile {
	if f := p.file(name.Base); f != nil && f.revision == name.Revision {
		return f
	}
	return nil
}

// segment returns the log segment stored in f.
func (p *Partition) segment(f *segmentFile) *log.Segment {
	return &p.log.Segments()[p.log.Find(f.base)]
}

// openSegment seals the last file and adds one for the segment at base. An obsolete file of the same name is reused.
func (p *Partition) openSegment(base int64) *segmentFile {
	f := &segmentFile{base: base}
	for i, d := range p.obsolete {
		if d.base == base && d.revision == 0 {
			f = d
			f.reset()
			p.obsolete = slices.Delete(p.obsolete, i, i+1)
			break
		}
	}
	if n := len(p.files); n > 0 {
		last := p.files[n-1]
		last.sealed, last.exact = true, true
		last.RequestAll()
	}
	p.files, p.busy = append(p.files, f), append(p.busy, f) // neither a new nor an obsolete file is in busy
	p.needPrefix = false
	return f
}

// markBusy makes the segment writer visit f until it is settled.
func (p *Partition) markBusy(f *segmentFile) {
	if !slices.Contains(p.busy, f) {
		p.busy = append(p.busy, f)
	}
}

// markObsolete queues the file of the segment at base for removal once frame seq is proven.
func (p *Partition) markObsolete(base int64, seq uint64) {
	for i, f := range p.files {
		if f.base == base {
			f.guardSeq = seq
			f.Retire()
			f.cachedIndex.unlink()
			f.cached.forget()
			p.files = slices.Delete(p.files, i, i+1)
			p.busy = slices.DeleteFunc(p.busy, func(b *segmentFile) bool { return b == f })
			p.obsolete = append(p.obsolete, f)
			return
		}
	}
}

// Partitions returns the partitions sorted by TP, or nil while the store is Opening. The slice belongs to the store
// and is valid until a partition is created or deleted.
func (s *Store) Partitions() []*Partition {
	if s.state == Opening {
		return nil
	}
	return s.parts.live
}

// Get returns partition tp, or nil if it does not exist or the store is Opening.
func (s *Store) Get(tp event.TP) *Partition {
	return s.parts.get(tp)
}

// Create creates partition tp, starting at offset base, and stages its journal entry. Files are created on the first
// write. A caller that may delete and create tp many times in a row must wait for CanRecreate.
func (s *Store) Create(tp event.TP, base int64, out *event.Buf) *Partition {
	return s.create(tp, journal.Entry{Kind: journal.EntryCreate, Base: base}, out)
}

// CanRecreate reports whether the journal has space to delete a partition and create it again. No checkpoint can begin
// until that is durable, so its frame must fit in the first half of the reserve (S-12).
func (s *Store) CanRecreate() bool { return s.journal.CanExpedite(removalEntries) }

func (s *Store) create(tp event.TP, e journal.Entry, out *event.Buf) *Partition {
	p := s.parts.newPartition(tp, e.Base)
	if e.Pos == inPages {
		expectPages(p.derived.current)
	}
	s.parts.insert(p)
	seq, _, _ := s.writer.stage(p, e)
	p.active().createSeq = seq
	if s.parts.hasPendingDeletion(tp) {
		s.journal.Expedite(seq, s.now, out)
	}
	return p
}

// Inherit is like Create, for a replica whose leader has deleted the records below base. known is the encoded Derived
// state of those records or its first page, which may be empty, or nil if there is no state. The caller must have
// checked that it fits; see InheritCapacity.
func (s *Store) Inherit(tp event.TP, base int64, known []byte, out *event.Buf) *Partition {
	s.journal.KeepTogether(2, len(known))
	e := journal.Entry{Kind: journal.EntryCreate, Base: base}
	if known != nil {
		e.Pos = inPages
	}
	p := s.create(tp, e, out)
	if len(known) > 0 && p.derived.current.Load(known) == nil {
		p.derived.addSnapshot(derivedSnapshot{base, slices.Clone(known)}, base)
		out.Hit("store/state-inherited")
		s.writer.stage(p, journal.Entry{Kind: journal.EntryProducerSnapshot, Base: base}, known)
	}
	return p
}

// InheritPage adds a further page to the PagedDerived of p, and reports whether that accepted it. The caller must have
// checked AppendCapacity, and that p is not Rebuilding.
func (s *Store) InheritPage(p *Partition, page []byte, out *event.Buf) bool {
	s.direct.closeRun(p, out)
	s.ckpt.captureBeforeChange(p)
	ok := p.derived.merge(page, p.log.End())
	if ok {
		s.writer.stage(p, journal.Entry{Kind: journal.EntryProducerSnapshot, Base: p.log.End(), Pos: inPages}, page)
	}
	return ok
}

// inPages is the Pos of an EntryCreate whose derived state follows, and of an EntryProducerSnapshot that adds to the
// state instead of replacing it.
const inPages = 1

// IsDurable reports whether every entry staged for p is durable.
func (s *Store) IsDurable(p *Partition) bool {
	return p.applied.Count == 0 || p.applied.Seq < s.journal.Durable()
}

// IsCreateDurable reports whether the entry that created p, or its active segment, is durable.
func (s *Store) IsCreateDurable(p *Partition) bool { return p.active().createSeq < s.journal.Durable() }
