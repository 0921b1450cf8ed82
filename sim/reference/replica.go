package reference

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
)

// snapshot is the comparable part of a replica's state. The zero value means that the node has no replica.
type snapshot struct {
	log                     *log.Log
	role                    replica.Role
	epoch, partitionEpoch   int32
	start, hw, flushed, end int64
	visible                 int64 // the log start offset for clients; below start if records are remote
	tier                    event.TierState
	generation, activeBase  int64
	rewritten               int64 // batches below this offset may be compacted
	pageCursor              int64 // the next page of producer state to inherit; 0 if none is missing
	limits                  event.TopicLimits
	damaged, rebuilding     bool
	stopping                bool // the store accepts no more writes
}

// state is a replica's state from one step until its next change.
type state struct {
	snapshot
	clock      uint64
	since      event.Time
	path       path
	leader     event.NodeID
	isr        []event.NodeID
	minISR     int
	epochStart int64 // log end offset when the replica entered the epoch
	epochSince event.Time
	epochs     []log.EpochEntry
}

func (s *state) String() string {
	if s.log == nil {
		return "{no replica}"
	}
	return fmt.Sprintf("{%s in epoch %d, log [%d, %d), flushed %d, high watermark %d, ISR %v of at least %d}",
		s.role, s.epoch, s.start, s.end, s.flushed, s.hw, s.isr, s.minISR)
}

// replicaModel is the history of a partition on one node.
type replicaModel struct {
	*partition
	states   []*state        // in this incarnation; never empty
	last     *state          // latest state with a log, in any incarnation
	reported map[int32]int64 // highest flushed offset sent to the leader, by leader epoch
	proposed int32           // one more than the partition epoch of the last ISR proposal
	removed  bool            // a reassignment has removed this replica at some point
	savedHW  int64           // high watermark when the last shutdown began
	trimming int64           // highest log start offset requested in this incarnation
	expired  expiry
	received map[int32]int64 // the part of reported that reached the leader
}

func (r *replicaModel) current() *state { return r.states[len(r.states)-1] }

func (r *replicaModel) restart() { r.states, r.trimming, r.expired = []*state{{}}, 0, expiry{} }

// statesSince returns the state at the given clock and all later ones.
func (r *replicaModel) statesSince(clock uint64) []*state {
	i := len(r.states) - 1
	for i > 0 && r.states[i].clock > clock {
		i--
	}
	return r.states[i:]
}

func (m *Model) storeOf(tp event.TP) *store.Store {
	return m.broker().Shard(int(metadata.ShardOf(tp, len(m.node.workers)))).Store()
}

func (m *Model) shardStepped(ev *event.Event, effects []event.Effect) {
	w, sh, n := &m.node.workers[m.worker], m.broker().Shard(m.worker), 0
	stopping := sh.Store().State() != store.Ready
	for view := range sh.Replicas() {
		if n == len(w.replicas) || w.replicas[n].tp != view.TP {
			r := &m.partition(view.TP, view.Replica.Assignment().Name).replicas[m.node.id]
			w.replicas = slices.Insert(slices.DeleteFunc(w.replicas, func(o *replicaModel) bool { return o == r }), n,
				r)
		}
		m.observe(w.replicas[n], &view, stopping)
		n++
	}
	for _, gone := range w.replicas[n:] {
		gone.states, gone.last = append(gone.states, &state{clock: m.clock}), nil
	}
	w.replicas = w.replicas[:n]
	if !ev.More {
		m.checkExpiry(w.replicas, sh.Store())
	}
	m.noteReplicaFetch(ev)
	for i := range effects {
		switch body := effects[i].Body.(type) {
		case *event.ReplicaFetch:
			m.checkReport(body)
			m.checkFollowerThrottle(body)
		case *event.AlterPartition:
			m.checkProposals(body)
		case *event.ReplicaFetched:
			m.checkDivergence(body)
			m.checkLeaderThrottle(effects[i].RequestID, body)
		}
	}
}

// observeNow records the state of a replica in the middle of a step. It returns nil if tp is not modelled.
func (m *Model) observeNow(tp event.TP) (*replicaModel, shard.ReplicaView) {
	view, ok := m.w.Replica(m.node.id, tp)
	if !ok {
		return nil, view
	}
	r := &m.partition(tp, view.Replica.Assignment().Name).replicas[m.node.id]
	m.observe(r, &view, false)
	if !m.modelled(r.partition) {
		return nil, view
	}
	return r, view
}

// observe records and checks the replica's state if it has changed.
func (m *Model) observe(r *replicaModel, view *shard.ReplicaView, stopping bool) {
	a, l, prev := view.Replica.Assignment(), view.Log, r.current()
	now := snapshot{
		log: l, role: view.Replica.Role(), epoch: a.LeaderEpoch, partitionEpoch: a.PartitionEpoch,
		start: l.Start(), hw: view.Replica.HighWatermark(), flushed: l.Flushed(), end: l.End(),
		visible: view.LogStart(), tier: view.Tier,
		generation: l.Generation(), activeBase: l.Active().Base, limits: a.Limits, rewritten: l.Compaction().Rewritten,
		damaged: len(view.Damage) > 0, rebuilding: view.Rebuilding, stopping: stopping,
		pageCursor: view.Producers().Missing(),
	}
	if now == prev.snapshot {
		return
	}
	s := &state{
		snapshot: now, clock: m.clock, since: m.now, leader: a.Leader, isr: a.ISR, epochs: l.Epochs(),
		minISR:     max(1, min(int(a.Limits.MinInsyncReplicas), len(a.Replicas))),
		epochStart: prev.epochStart, epochSince: prev.epochSince,
	}
	if prev.log == nil || s.epoch != prev.epoch || s.role != prev.role {
		s.epochStart, s.epochSince = s.end, m.now
	}
	r.states = append(r.states, s)
	if m.modelled(r.partition) {
		m.checkState(r, prev, s)
	}
	r.last = s
	if !stopping {
		r.savedHW = min(s.hw, s.flushed)
	}
}

func (m *Model) checkState(r *replicaModel, prev, s *state) {
	var ok bool
	s.path, ok = r.pathOf(s.log)
	if !ok {
		if !s.damaged {
			m.failf(property.LogStructure, "%s: no leader appended a batch that ends this log: %s with epochs %v", r, s,
				s.epochs)
		}
		return
	}
	if h := &m.w.Plan().Header; prev.log == nil && len(h.ShardCounts) > 0 && h.RetentionCheckMs > 0 {
		r.deletable = max(r.deletable, s.start) // retention also runs during resharding, which is not observed
	}
	if s.start > r.deletable {
		m.failf(property.Retention, "%s: log start offset is %d, but leaders deleted only up to %d", r, s.start,
			r.deletable)
	}
	if s.hw != prev.hw || s.generation != prev.generation {
		m.checkHighWatermark(r, prev, s)
	}
	if prev.log == nil && r.last != nil {
		m.checkRecovered(r, r.last, s)
	}
	if s.role == replica.Leader && prev.role != replica.Leader || s.flushed < prev.flushed {
		m.checkElectable(r.partition, s)
	}
	reshaped := s.log != prev.log || s.generation != prev.generation || s.start != prev.start ||
		s.epoch != prev.epoch || prev.rebuilding || prev.damaged || s.stopping != prev.stopping ||
		s.pageCursor != prev.pageCursor
	if reshaped && !s.damaged && !s.rebuilding {
		m.checkDerived(r, s)
	}
}

// isRemote reports whether the record at offset is only in remote storage.
func (s *state) isRemote(offset int64) bool { return s.visible <= offset && offset < s.start }

func (s *state) hasRemote() bool { return s.visible < s.start }

// needsManifest reports whether epoch precedes the local log, so that only the manifest of the remote records says
// where it ends. A new leader may not have loaded the manifest yet.
func (s *state) needsManifest(epoch int32) bool {
	return s.hasRemote() && 0 <= epoch && epoch < s.epoch && (len(s.epochs) == 0 || epoch < s.epochs[0].Epoch)
}
