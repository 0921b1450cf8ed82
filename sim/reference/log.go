package reference

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
)

// batch is a batch that a leader appended.
type batch struct {
	header     record.Batch
	base, next int64
	epoch      int32
	timestamps []int64    // by record
	appendedAt event.Time // simulated time
	path       path       // ends with this batch
	extended   bool       // another path has taken the spare capacity of this one
}

// path is a log from offset 0, including deleted records. Paths fork where leaders diverged.
type path []*batch

func (p path) end() int64 {
	if len(p) == 0 {
		return 0
	}
	return p[len(p)-1].next
}

// from returns the batches that end after offset.
func (p path) from(offset int64) path {
	return p[sort.Search(len(p), func(i int) bool { return p[i].next > offset }):]
}

// below returns the batches that end at or before offset.
func (p path) below(offset int64) path { return p[:len(p)-len(p.from(offset))] }

func (p path) hasPrefix(q path) bool {
	return len(q) == 0 || len(q) <= len(p) && p[len(q)-1] == q[len(q)-1]
}

// measure returns the size in bytes and the largest timestamp, or -1.
func (p path) measure() (size, maxTimestamp int64) {
	maxTimestamp = -1
	for _, b := range p {
		size, maxTimestamp = size+int64(b.header.Size()), max(maxTimestamp, b.header.MaxTimestamp())
	}
	return size, maxTimestamp
}

// position identifies a batch, because each leader epoch has one writer.
type position struct {
	epoch int32
	next  int64
}

// partition is the model of one partition.
type partition struct {
	tp        event.TP
	name      string
	excluded  bool
	batches   map[position]*batch // never iterated
	committed path
	newest    map[int64]*batch // by producer, on any path; never iterated
	deletions []int64          // offsets of DeleteRecords requests
	deletable int64            // highest log start offset that a leader chose legitimately
	replicas  []replicaModel   // by node
}

func (p *partition) String() string { return fmt.Sprintf("%s/%d", p.name, p.tp.Partition) }

func (m *Model) partition(tp event.TP, name string) *partition {
	p := m.partitions[tp]
	if p == nil {
		p = &partition{
			tp: tp, name: name, excluded: metadata.InternalTopic(name), batches: map[position]*batch{},
			replicas: make([]replicaModel, len(m.nodes)), newest: map[int64]*batch{},
		}
		for i := range p.replicas {
			p.replicas[i] = replicaModel{
				partition: p, states: []*state{{}}, reported: map[int32]int64{}, received: map[int32]int64{},
			}
		}
		m.partitions[tp] = p
	}
	return p
}

// modelled reports whether the model still applies to p.
func (m *Model) modelled(p *partition) bool {
	p.excluded = p.excluded || m.w.UncleanElected(p.tp) || m.w.Damaged() && m.w.Damage().Affects(p.tp)
	return !p.excluded
}

// pathOf returns the batches that a log claims to have.
func (p *partition) pathOf(l *log.Log) (_ path, ok bool) {
	if l.Start() == l.End() {
		return p.committed.below(l.End()), true
	}
	if b := p.batches[position{epochAt(l.Epochs(), l.End()-1), l.End()}]; b != nil {
		return b.path, true
	}
	return nil, false
}

func epochAt(epochs []log.EpochEntry, offset int64) int32 {
	for _, e := range slices.Backward(epochs) {
		if e.Start <= offset {
			return e.Epoch
		}
	}
	return -1
}

// Appending implements event.Observer.
func (m *Model) Appending(tp event.TP, data []byte) {
	r, view := m.observeNow(tp)
	if r == nil {
		return
	}
	s, b := r.current(), record.Batch(data)
	r.excluded = b.Transactional()
	if r.excluded {
		return // package check covers partitions with transactions
	}
	at := position{b.LeaderEpoch(), b.NextOffset()}
	m.checkRoll(r, view.Log, b)
	known := r.batches[at]
	if s.role != replica.Leader {
		m.noteCopied(tp, b)
		compacted := b.BaseOffset() < s.rewritten
		if known == nil || !compacted && !bytes.HasPrefix(b, known.header) || !known.path.hasPrefix(s.path) {
			m.failf(property.LogStructure,
				"%s: follower appends batch [%d, %d) of epoch %d, which no leader appended to this log: %s", r,
				b.BaseOffset(), at.next, at.epoch, s)
		}
		return
	}
	if known != nil || at.epoch != s.epoch || b.BaseOffset() != s.path.end() {
		m.failf(property.LogStructure,
			"%s: leader appends batch [%d, %d) of epoch %d, expected a new batch at its log end: %s", r, b.BaseOffset(),
			at.next, at.epoch, s)
	}
	added := &batch{
		header: slices.Clone(b[:record.HeaderSize]), base: b.BaseOffset(), next: at.next, epoch: at.epoch,
		timestamps: m.timestampsOf(b), appendedAt: m.w.Now(), path: slices.Clip(s.path),
	}
	if n := len(s.path); n > 0 && !s.path[n-1].extended {
		added.path, s.path[n-1].extended = s.path[n-1].path, true
	}
	added.path = append(added.path, added)
	r.batches[at], r.newest[b.ProducerID()] = added, added
	m.checkAppend(r, added)
}

func (m *Model) timestampsOf(b record.Batch) []int64 {
	list, records := make([]int64, 0, b.Count()), m.codec.Records(b)
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		for len(list) < int(r.OffsetDelta) {
			list = append(list, -1) // removed by compaction
		}
		if b.LogAppendTime() {
			list = append(list, b.MaxTimestamp())
		} else {
			list = append(list, b.BaseTimestamp()+r.TimestampDelta)
		}
	}
	return list
}

// checkRoll checks that b starts a new segment if segment.bytes or segment.ms requires it, and not otherwise.
func (m *Model) checkRoll(r *replicaModel, l *log.Log, b record.Batch) {
	s, segments := r.current(), l.Segments()
	full := func(g *log.Segment) bool {
		return g.Size+int64(len(b)) > s.limits.SegmentBytes ||
			s.limits.SegmentMs > 0 && g.First >= 0 && b.MaxTimestamp()-g.First > s.limits.SegmentMs
	}
	before := r.states[len(r.states)-2]
	rolled := s.clock == m.clock && len(segments) > 1 && before.log == l && before.activeBase < s.activeBase &&
		r.trimming < s.end && !s.limits.Compacted // max.compaction.lag.ms also rolls
	if g := l.Active(); g.Size > 0 && full(g) || g.Size == 0 && rolled && !full(&segments[len(segments)-2]) {
		m.failf(property.LogStructure, "%s: batch at offset %d (%d bytes) goes to segment %d (%d bytes), contrary to "+
			"segment.bytes=%d and segment.ms=%d",
			r, b.BaseOffset(), len(b), g.Base, g.Size, s.limits.SegmentBytes, s.limits.SegmentMs)
	}
}

// checkDerived compares everything that a replica derives from its batches with the model.
func (m *Model) checkDerived(r *replicaModel, s *state) {
	for _, b := range s.path.from(s.start) {
		if epochs := s.log.Epochs(); epochAt(epochs, max(b.base, s.start)) != b.epoch ||
			epochAt(epochs, b.next-1) != b.epoch {
			m.failf(property.LogStructure, "%s: epoch cache is %v, but batch [%d, %d) has epoch %d", r, epochs, b.base,
				b.next, b.epoch)
		}
	}
	if m.w.DiskDamaged(int(m.node.id)) || m.w.WasCorrupted(int(m.node.id), r.tp) {
		return // a segment may keep a gap below the log start offset
	}
	for i := range s.log.Segments() {
		if g := &s.log.Segments()[i]; g.Base >= s.rewritten {
			m.checkSegment(r, s, g)
		}
	}
	m.checkProducerState(r, s)
	m.checkDeletedProducers(r, s)
}

func (m *Model) checkSegment(r *replicaModel, s *state, g *log.Segment) {
	held := s.path.below(g.End).from(g.Base)
	size, newest := held.measure()
	first := int64(-1)
	if len(held) > 0 {
		first = held[0].header.MaxTimestamp()
	}
	// After a truncation, the largest timestamp is only an upper bound.
	if g.Size != size || g.First != first || g.MaxTimestamp < newest || len(m.nodes) == 1 && g.MaxTimestamp > newest {
		m.failf(property.LogStructure,
			"%s: segment [%d, %d) has %d bytes, first timestamp %d and largest %d, expected %d, %d and %d", r, g.Base,
			g.End, g.Size, g.First, g.MaxTimestamp, size, first, newest)
	}
	pos := int64(0)
	for _, e := range g.Index.Entries {
		for ; len(held) > 0 && held[0].base < e.Offset; held = held[1:] {
			pos += int64(held[0].header.Size())
		}
		if e.Pos != pos {
			m.failf(property.LogStructure, "%s: index puts offset %d at byte %d of segment %d, expected %d",
				r, e.Offset, e.Pos, g.Base, pos)
		}
	}
}

// checkProducerState checks that the replica would recognize exactly the retries of batches in its log.
func (m *Model) checkProducerState(r *replicaModel, s *state) {
	table := m.storeOf(r.tp).Get(r.tp).Derived().(*producer.Table)
	var seen []int64
	for _, last := range slices.Backward(s.path.from(s.start)) {
		id := last.header.ProducerID()
		if id < 0 || slices.Contains(seen, id) {
			continue
		}
		seen = append(seen, id)
		run := s.path.runOf(id)
		for i, b := range run[:min(len(run), dedupWindow+1)] {
			want := b.base
			if i == dedupWindow {
				want = -1
			}
			if v := table.Check(b.header); m.remembers(s, b) && (v.Kind != producer.Duplicate || v.Base != want) {
				m.failf(property.LogStructure,
					"%s: producer state gives %+v for a retry of batch [%d, %d) by producer %d, expected a duplicate "+
						"of offset %d: %s", r, v, b.base, b.next, id, want, s)
			}
		}
	}
}
