package reference

import (
	"bytes"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

type (
	batch = ledger.Batch
	path  = ledger.Path
)

// partition is the model of one partition.
type partition struct {
	*ledger.Partition
	excluded  bool
	newest    map[int64]*batch // by producer, on any path; never iterated
	deletions []int64          // offsets of DeleteRecords requests
	resharded int64            // highest log start offset that resharding may have chosen
	replicas  []*replicaModel  // by node; see on
}

func (p *partition) scopes() []waiver.Scope { return []waiver.Scope{p.Damage()} }

// on returns the history of p on a node. It is created on first use, because most nodes of a large cluster never have
// the partition.
func (p *partition) on(id event.NodeID) *replicaModel {
	if p.replicas[id] == nil {
		p.replicas[id] = &replicaModel{
			placed:    map[event.ConnID]placement{},
			partition: p, states: []*state{noReplica}, reported: map[int32]int64{},
		}
	}
	return p.replicas[id]
}

// noReplica is the first state of every replica in each incarnation. It is never modified.
var noReplica = &state{}

func (m *Model) partition(tp event.TP, name string) *partition {
	p := m.partitions[tp]
	if p == nil {
		p = &partition{
			Partition: m.cl.Ledger().Declare(tp, name), excluded: metadata.InternalTopic(name),
			replicas: make([]*replicaModel, len(m.nodes)), newest: map[int64]*batch{},
		}
		m.partitions[tp] = p
	}
	return p
}

// onAppend checks a batch that a replica is about to append.
func (m *Model) onAppend(_ *cluster.Cluster, a ledger.Append) {
	r, b := m.localReplica(a.Replica.Partition.TP), a.Data
	if r == nil {
		return
	}
	r.excluded = b.Transactional()
	if r.excluded {
		m.cl.Exempt(property.LogStructure, "transactional")
		m.cl.Exempt(property.ReplicationRules, "transactional")
		return // package check covers partitions with transactions
	}
	s := r.current()
	m.cl.Count(property.LogStructure, property.SegmentRoll)
	m.checkRoll(r, s.Log, b)
	if s.Role != replica.Leader {
		m.noteCopied(r.TP, b)
		compacted := b.BaseOffset() < s.Rewritten
		if a.Batch == nil || !compacted && !bytes.HasPrefix(b, a.Batch.Header) || !a.Batch.Path.HasPrefix(s.Path) {
			m.failf(property.LogStructure,
				"%s: follower appends batch [%d, %d) of epoch %d, which no leader appended to this log: %s", r,
				b.BaseOffset(), b.NextOffset(), b.LeaderEpoch(), s)
		}
		return
	}
	if a.Reused || b.LeaderEpoch() != s.Epoch || b.BaseOffset() != s.End {
		m.failf(property.LogStructure,
			"%s: leader appends batch [%d, %d) of epoch %d, expected a new batch at its log end: %s", r, b.BaseOffset(),
			b.NextOffset(), b.LeaderEpoch(), s)
	}
	if s.Path.End() < s.End {
		m.cl.Hit("check/leader-starts-inside-a-batch")
	}
	r.newest[b.ProducerID()] = a.Batch
	m.checkAppend(r, a.Batch)
}

// checkRoll checks that b starts a new segment if segment.bytes or segment.ms requires it, and not otherwise.
func (m *Model) checkRoll(r *replicaModel, l *log.Log, b record.Batch) {
	s, segments := r.current(), l.Segments()
	full := func(g *log.Segment) bool {
		return g.Size+int64(len(b)) > s.Limits.SegmentBytes ||
			s.Limits.SegmentMs > 0 && g.First >= 0 && b.MaxTimestamp()-g.First > s.Limits.SegmentMs
	}
	before := r.states[len(r.states)-2]
	rolled := s.clock == m.clock && len(segments) > 1 && before.Log == l && before.ActiveBase < s.ActiveBase &&
		r.trimming < s.End && !s.Limits.Compacted // max.compaction.lag.ms also rolls
	g, name := l.Active(), property.LogStructure
	if g.Size == 0 {
		name = property.SegmentRoll
	}
	if g.Size > 0 && full(g) || g.Size == 0 && rolled && !full(&segments[len(segments)-2]) {
		m.failf(name, "%s: batch at offset %d (%d bytes) goes to segment %d (%d bytes), contrary to "+
			"segment.bytes=%d and segment.ms=%d",
			r, b.BaseOffset(), len(b), g.Base, g.Size, s.Limits.SegmentBytes, s.Limits.SegmentMs)
	}
}

// checkDerived compares everything that a replica derives from its batches with the model.
func (m *Model) checkDerived(r *replicaModel, s *state) {
	for _, b := range s.Path.From(s.Start) {
		if epochs := s.Log.Epochs(); log.EpochAt(epochs, max(b.Base, s.Start)) != b.Epoch ||
			log.EpochAt(epochs, b.Next-1) != b.Epoch {
			m.failf(property.LogStructure, "%s: epoch cache is %v, but batch [%d, %d) has epoch %d", r, epochs, b.Base,
				b.Next, b.Epoch)
		}
	}
	for i := range s.Log.Segments() {
		if g := &s.Log.Segments()[i]; g.Base >= s.Rewritten {
			m.checkSegment(r, s, g)
		}
	}
	m.checkProducerState(r, s)
	m.checkDeletedProducers(r, s)
}

func (m *Model) checkSegment(r *replicaModel, s *state, g *log.Segment) {
	gap := m.local(waiver.Files).In(r.TP) // A repaired segment may keep a gap below the log start offset.
	held := s.Path.Below(g.End).From(g.Base)
	size, newest := held.Measure()
	first := int64(-1)
	if len(held) > 0 {
		first = held[0].Header.MaxTimestamp()
	}
	// After a truncation, the largest timestamp is only an upper bound.
	if g.Size != size || g.First != first || g.MaxTimestamp < newest || len(m.nodes) == 1 && g.MaxTimestamp > newest {
		m.unless(gap).failf(property.LogStructure,
			"%s: segment [%d, %d) has %d bytes, first timestamp %d and largest %d, expected %d, %d and %d", r, g.Base,
			g.End, g.Size, g.First, g.MaxTimestamp, size, first, newest)
	}
	pos := int64(0)
	for _, e := range g.Index.Entries {
		for ; len(held) > 0 && held[0].Base < e.Offset; held = held[1:] {
			pos += int64(held[0].Header.Size())
		}
		if e.Pos != pos {
			m.unless(gap).failf(property.LogStructure, "%s: index puts offset %d at byte %d of segment %d, expected %d",
				r, e.Offset, e.Pos, g.Base, pos)
		}
	}
}

// checkProducerState checks that the replica would recognize exactly the retries of batches in its log.
func (m *Model) checkProducerState(r *replicaModel, s *state) {
	table := m.storeOf(r.TP).Get(r.TP).Derived().(*producer.Table)
	var seen []int64
	for _, last := range slices.Backward(s.Path.From(s.Start)) {
		id := last.Header.ProducerID()
		if id < 0 || slices.Contains(seen, id) {
			continue
		}
		seen = append(seen, id)
		run := runOf(s.Path, id)
		for i, b := range run[:min(len(run), dedupWindow+1)] {
			want := b.Base
			if i == dedupWindow {
				want = -1
			}
			if v := table.Check(b.Header); m.remembers(s, b) && (v.Kind != producer.Duplicate || v.Base != want) {
				m.unless(m.local(waiver.Files).In(r.TP), m.forgotten(s)).failf(property.LogStructure,
					"%s: producer state gives %+v for a retry of batch [%d, %d) by producer %d, expected a duplicate "+
						"of offset %d: %s", r, v, b.Base, b.Next, id, want, s)
			}
		}
	}
}
