package store

import (
	"fmt"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/log"
)

// Partition is one partition's log as its store keeps it.
type Partition struct {
	tp             event.TP
	log            *log.Log
	files          []*segmentFile // one for each of the log's segments, in their order
	obsolete       []*segmentFile // cut away or trimmed: to be removed
	busy           []*segmentFile // of files, those that are not settled
	tail           tail
	run            run
	rate           appendRate
	cachedEnd      int64 // below it, batches in memory are in their segments and may be given up
	derived        Derived
	derivedStale   bool    // derived does not speak for the log: it has to be built anew
	derivedPartial bool    // it ends where it met damage
	rebuild        *cursor // builds it
	hw             int64   // the largest known high watermark
	hwRecorded     int64   // the largest that the journal or the checkpoint has
	damage         []Damage
	patch          *patchJob // of the first damage; nil while nobody has tried
	damageChanges  *uint64   // the store's: how often the damage of any of its partitions has changed
	applied        journalPosition
	trims          []pendingTrim // log starts on their way, lowest first
	// needPrefix: the journal may lose the bytes of the active segment's partial block, so the next append to it
	// journals them again (WAL4).
	needPrefix  bool
	queued      bool // in the work queue
	flushQueued bool // in the list of flushed partitions
	hwQueued    bool // in the list of partitions whose high watermark is not journalled
	deleted     bool // deleted
	hasDir      bool // its directory may exist
	// replayed counts the entries of one frame while it is replayed.
	replayed journalPosition
}

// cover says how far a partition's state goes in the journal: everything of frames below Seq, and the first Count of its
// entries in frame Seq.
type journalPosition struct {
	Seq   uint64
	Count int32
}

// take counts an entry of frame seq.
func (c *journalPosition) advance(seq uint64) {
	if c.Seq != seq {
		c.Seq, c.Count = seq, 0
	}
	c.Count++
}

// Damage is a range of offsets whose bytes are lost or rotten. What lies below From is served.
type Damage struct {
	From, To int64
	Reason   string
	// Kept damage is part of every checkpoint. The other kind was met by a reader and is found again by the next.
	Kept bool
}

// TP names the partition.
func (p *Partition) TP() event.TP { return p.tp }

// Log is the log's bookkeeping: to be read, not to be changed.
func (p *Partition) Log() *log.Log { return p.log }

// HighWater is the largest high watermark that this store was told of, this time or before (REPL7).
func (p *Partition) HighWater() int64 { return p.hw }

// Derived is the state that is kept along with the log, nil if the configuration has none.
func (p *Partition) Derived() Derived { return p.derived }

// Rebuilding reports whether Derived is being built anew after a truncation, and so does not speak for the whole log.
func (p *Partition) Rebuilding() bool { return p.derivedStale }

// SetSegments changes the size in bytes and the age in milliseconds at which the partition's segments are rolled.
func (p *Partition) SetSegments(size, age int64) { p.log.SetSegments(size, age) }

// Offline says why the partition takes no appends: CodeKafkaStorageError and the damaged range, or CodeNone.
func (p *Partition) Offline() (event.Code, string) {
	if len(p.damage) == 0 {
		return event.CodeNone, ""
	}
	d := p.damage[0]
	return event.CodeKafkaStorageError, fmt.Sprintf("partition %s-%d: offsets [%d, %d) %s",
		p.tp.Topic, p.tp.Partition, d.From, d.To, d.Reason)
}

// Damaged lists the damaged ranges, lowest first.
func (p *Partition) Damaged() []Damage { return p.damage }

// intact is the offset below which the log is served.
func (p *Partition) intactEnd() int64 {
	if len(p.damage) == 0 {
		return p.log.End()
	}
	return min(p.damage[0].From, p.log.End())
}

// hurt marks a range as damaged, as far as it is not below the log start.
func (p *Partition) markDamaged(d Damage) {
	if d.From = max(d.From, p.log.Start()); d.To <= d.From {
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
	slices.SortFunc(p.damage, func(a, b Damage) int { return int(max(min(a.From-b.From, 1), -1)) })
}

// changed counts a change of the damage.
func (p *Partition) noteDamageChange() {
	if p.damageChanges != nil {
		*p.damageChanges++
	}
}

// active is the file of the active segment.
func (p *Partition) active() *segmentFile { return p.files[len(p.files)-1] }

// file is the file of the segment base, or nil.
func (p *Partition) file(base int64) *segmentFile {
	i := sort.Search(len(p.files), func(i int) bool { return p.files[i].base >= base })
	if i == len(p.files) || p.files[i].base != base {
		return nil
	}
	return p.files[i]
}

// segment is the log's segment whose file is f.
func (p *Partition) segment(f *segmentFile) *log.Segment {
	return &p.log.Segments()[p.log.Find(f.base)]
}

// open begins the file of the segment base behind the others: a new one, or one of that name that was to be removed.
func (p *Partition) openSegment(base int64) *segmentFile {
	f := &segmentFile{base: base}
	for i, d := range p.obsolete {
		if d.base == base {
			f = d
			f.reset()
			p.obsolete = slices.Delete(p.obsolete, i, i+1)
			break
		}
	}
	if n := len(p.files); n > 0 {
		last := p.files[n-1]
		last.sealed, last.exact, last.target = true, true, last.size
	}
	p.files = append(p.files, f)
	p.markBusy(f)
	p.needPrefix = false
	return f
}

// keepBusy has f visited until it is settled.
func (p *Partition) markBusy(f *segmentFile) {
	if !slices.Contains(p.busy, f) {
		p.busy = append(p.busy, f)
	}
}

// doom takes the file of the segment base out of the log, to be removed once frame seq is durable.
func (p *Partition) markObsolete(base int64, seq uint64) {
	for i, f := range p.files {
		if f.base == base {
			f.guardSeq, f.direct = seq, nil
			p.files = slices.Delete(p.files, i, i+1)
			p.busy = slices.DeleteFunc(p.busy, func(b *segmentFile) bool { return b == f })
			p.obsolete = append(p.obsolete, f)
			return
		}
	}
}

// path names a file of p.
func (e *env) path(p *Partition, kind event.FileKind, base int64) event.File {
	return event.File{Kind: kind, Store: e.cfg.Machine, Topic: p.tp.Topic, Partition: p.tp.Partition, Base: base}
}

// newPartition is an empty partition whose first offset is base.
func (ps *partitionSet) newPartition(tp event.TP, base int64) *Partition {
	p := &Partition{tp: tp, hw: -1, hwRecorded: -1, damageChanges: &ps.damageChanges}
	p.log = log.New(ps.settings(), base)
	p.openSegment(base)
	if ps.cfg.NewDerived != nil {
		p.derived = ps.cfg.NewDerived(tp)
	}
	return p
}

func (e *env) settings() log.Settings {
	return log.Settings{SegmentBytes: e.cfg.SegmentBytes, IndexInterval: e.cfg.IndexInterval}
}

// insert puts p among the partitions.
func (ps *partitionSet) insert(p *Partition) {
	i, found := ps.search(p.tp)
	if found {
		ps.live[i] = p
		return
	}
	ps.live = slices.Insert(ps.live, i, p)
}

func (ps *partitionSet) search(tp event.TP) (int, bool) {
	return searchParts(ps.live, tp)
}

// searchParts finds tp in a list that is sorted by TP.
func searchParts(list []*Partition, tp event.TP) (int, bool) {
	return slices.BinarySearchFunc(list, tp, func(p *Partition, tp event.TP) int { return p.tp.Compare(tp) })
}

// Partitions are the store's partitions, sorted by TP. The slice is the store's own, valid until the next change.
func (s *Store) Partitions() []*Partition {
	if s.state == Opening {
		return nil
	}
	return s.parts.live
}

// Get is the partition tp, or nil.
func (s *Store) Get(tp event.TP) *Partition {
	return s.parts.get(tp)
}

func (ps *partitionSet) get(tp event.TP) *Partition {
	i, found := ps.search(tp)
	if !found || ps.state == Opening {
		return nil
	}
	return ps.live[i]
}

// Create makes the partition tp, whose first offset is base. The record of it is in the turn's flush group; its files
// come into being when there is something to write.
func (s *Store) Create(tp event.TP, base int64, out *event.Buf) *Partition {
	p := s.parts.newPartition(tp, base)
	s.parts.insert(p)
	seq, _, _ := s.writer.stage(p, journal.Entry{Kind: journal.EntryCreate, Base: base})
	p.active().createSeq = seq
	if s.parts.hasPendingDeletion(tp) {
		s.journal.Demand(seq, s.now, out)
	}
	return p
}

// Inherit is Create for a log whose beginning others have deleted: known is what their Derived says of the records below base, nil for
// nothing. It has a place in the turn's frame: the caller has seen room for it.
func (s *Store) Inherit(tp event.TP, base int64, known []byte, out *event.Buf) *Partition {
	s.journal.Together(2, len(known))
	p := s.Create(tp, base, out)
	if len(known) > 0 && p.derived.Load(known) == nil {
		out.Hit("store/state-inherited")
		s.writer.stage(p, journal.Entry{Kind: journal.EntryKnown, Base: base}, known)
	}
	return p
}

// Made reports whether the record that made p, or its active segment, is durable.
func (s *Store) Made(p *Partition) bool { return p.active().createSeq < s.journal.Durable() }
