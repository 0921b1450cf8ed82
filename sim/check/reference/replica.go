package reference

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// state is a replica's state from one step until its next change.
type state struct {
	ledger.State
	clock      uint64
	since      event.Time
	leader     event.NodeID
	isr        []event.NodeID
	minISR     int
	epochStart int64 // log end offset when the replica entered the epoch
	epochSince event.Time
	epochs     []log.EpochEntry
}

func (s *state) String() string {
	if s == nil {
		return "{the broker has no replica yet}"
	}
	if s.Log == nil {
		return "{no replica}"
	}
	return fmt.Sprintf("{%s in epoch %d, log [%d, %d), flushed %d, high watermark %d, ISR %v of at least %d}",
		s.Role, s.Epoch, s.Start, s.End, s.Flushed, s.HW, s.isr, s.minISR)
}

// replicaModel is the history of a partition on one node.
type replicaModel struct {
	*partition
	// assignedIn is the node.generation in which checkAssignments has passed it, or 0 if it has changed since.
	assignedIn int
	worker     *worker // that lists it in this incarnation

	states   []*state        // in this incarnation; never empty
	last     *state          // latest state with a log, in any incarnation
	lastBoot int             // the node's boots when last was observed
	reported map[int32]int64 // highest flushed offset sent to the leader, by leader epoch
	proposed int32           // one more than the partition epoch of the last ISR proposal
	moved    bool            // it has switched to another shard at some point
	removed  bool            // a reassignment has removed this replica at some point
	savedHW  int64           // high watermark when the last shutdown began
	trimming int64           // highest log start offset requested in this incarnation
	trimmed  []epochLogStart // of all copies on this node, by ascending epoch
	expired  expiry
	reset    unconfirmedReset
	placed   map[event.ConnID]placement // the last acknowledged batch in this incarnation; never iterated

	passedLimits limitInputs // see checkLimits
}

func (r *replicaModel) current() *state { return r.states[len(r.states)-1] }

func (r *replicaModel) restart() {
	r.states, r.trimming, r.expired = []*state{noReplica}, 0, expiry{}
	clear(r.placed)
}

// unconfirmedReset is a reset that has replaced records of another branch, and that a crash may still undo. Recovery
// can then find an empty log that ends at the same offset, so nothing tells whose producer state it should have.
type unconfirmedReset struct {
	log  *log.Log // that the latest reset has created; nil if the follower has reported its position since
	from int64    // the first offset that may differ
}

// noteReset records that a reset has replaced the log in state prev.
func (r *replicaModel) noteReset(prev, s *state) {
	shared := s.Path.Common(prev.Path).End()
	switch {
	case r.reset.log != nil:
		r.reset = unconfirmedReset{s.Log, min(r.reset.from, shared)}
	case shared < prev.Path.End():
		r.reset = unconfirmedReset{s.Log, shared}
	}
}

// epochLogStart is the highest log start offset that a replica had in a leader epoch.
type epochLogStart struct {
	epoch  int32
	offset int64
}

func (r *replicaModel) noteLogStart(epoch int32, offset int64) {
	if n := len(r.trimmed); n == 0 || r.trimmed[n-1].epoch < epoch {
		r.trimmed = append(r.trimmed, epochLogStart{epoch: epoch})
	}
	last := &r.trimmed[len(r.trimmed)-1]
	last.offset = max(last.offset, offset)
}

// logStartIn returns the highest log start offset in the given leader epoch. If the replica has missed that epoch, it
// uses the one before.
func (r *replicaModel) logStartIn(epoch int32) int64 {
	for _, t := range slices.Backward(r.trimmed) {
		if t.epoch <= epoch {
			return t.offset
		}
	}
	return 0
}

// statesSince returns the state at the given clock and all later ones.
func (r *replicaModel) statesSince(clock uint64) []*state {
	i := len(r.states) - 1
	for i > 0 && r.states[i].clock > clock {
		i--
	}
	return r.states[i:]
}

// shardOf returns the shard of the current node that has a replica of tp, or else the one that should.
func (m *Model) shardOf(tp event.TP) int {
	for i := range m.node.workers {
		if _, ok := m.broker().Shard(i).Replica(tp); ok {
			return i
		}
	}
	if _, p := m.latestImage().StoredPartition(tp); p != nil {
		return int(m.latestImage().ShardOf(m.node.id, len(m.node.workers), tp.Topic, p))
	}
	return int(metadata.HashShard(tp, len(m.node.workers)))
}

// hasMovedSince reports whether the local replica of tp has left the shard to which im routes. Shards apply a move
// before the routers do.
func (m *Model) hasMovedSince(im *metadata.Image, tp event.TP) bool {
	_, p := im.StoredPartition(tp)
	return int(im.ShardOf(m.node.id, len(m.node.workers), tp.Topic, p)) != m.shardOf(tp)
}

func (m *Model) workerOf(tp event.TP) *worker { return &m.node.workers[m.shardOf(tp)] }

func (m *Model) storeOf(tp event.TP) *store.Store { return m.broker().Shard(m.shardOf(tp)).Store() }

func (m *Model) shardStepped(ev *event.Event, effects []event.Effect) {
	if sh := m.broker().Shard(m.worker); m.header.RetentionCheckMs > 0 && cluster.MayEndTurn(sh, ev) {
		m.checkExpiry(m.node.workers[m.worker].replicas, sh.Store())
	}
	if notice, ok := ev.Body.(*event.ImageStale); ok {
		w := &m.node.workers[m.worker]
		if notice.CutOff {
			w.cutOffUntil = math.MaxUint64
		} else {
			w.cutOffUntil = min(w.cutOffUntil, m.clock)
		}
	}
	m.noteReplicaFetch(ev)
	m.node.workers[m.worker].deletions.onStep(ev, effects, m.localReplica)
	for i := range effects {
		switch body := effects[i].Body.(type) {
		case *event.ReplicaFetch:
			body = m.withoutFutures(body)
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

// onChange records and checks a new state of a replica.
func (m *Model) onChange(_ *cluster.Cluster, c ledger.Change) {
	tp := c.Replica.Partition.TP
	r := m.partition(tp, c.Replica.Partition.Name).on(m.node.id)
	prev := r.current()
	r.assignedIn = 0
	if c.View == nil {
		same := func(other *replicaModel) bool { return other == r }
		for i := range m.node.workers {
			w := &m.node.workers[i]
			w.replicas = slices.DeleteFunc(w.replicas, same)
		}
		r.states = append(r.states, &state{clock: m.clock})
		if !r.moved || !m.hasFuture(tp) { // Otherwise the new copy is checked when it takes over.
			r.last = nil
		}
		return
	}
	if prev.Log == nil {
		r.worker = m.workerOf(tp)
		r.worker.replicas = append(r.worker.replicas, r)
	}
	a := c.View.Replica.Assignment()
	s := &state{
		State: c.Replica.State, clock: m.clock, since: m.now, leader: a.Leader, isr: a.ISR, epochs: c.View.Log.Epochs(),
		minISR:     max(1, min(int(a.Limits.MinInsyncReplicas), len(a.Replicas))),
		epochStart: prev.epochStart, epochSince: prev.epochSince,
	}
	if prev.Log == nil || s.Epoch != prev.Epoch || s.Role != prev.Role {
		s.epochStart, s.epochSince = s.End, m.now
	}
	if s.Log != prev.Log { // A leader that restarts its log at the end of remote storage begins its epoch there.
		s.epochStart = s.End
	}
	if c.NewLog && prev.Log != nil {
		r.noteReset(prev, s)
	}
	r.states = append(r.states, s)
	switch {
	case !s.Known && !s.Damaged:
		m.failf(property.LogStructure, "%s: no leader appended a batch that ends this log: %s with epochs %v", r, s,
			s.epochs)
	case s.Known && !r.excluded:
		m.checkState(r, prev, s, c.Commits)
	}
	r.last, r.lastBoot = s, m.node.boots
	r.noteLogStart(s.Epoch, s.Start)
	if !s.Stopping {
		r.savedHW = min(s.HW, s.Flushed)
	}
}

func (m *Model) checkState(r *replicaModel, prev, s *state, commits bool) {
	if h := m.header; prev.Log == nil && len(h.ShardCounts) > 0 && h.RetentionCheckMs > 0 {
		r.resharded = max(r.resharded, s.Start) // retention also runs during resharding, which is not observed
	}
	if deletable := max(r.Trimmed, r.resharded); s.Start > deletable {
		m.failf(property.Retention, "%s: log start offset is %d, but leaders deleted only up to %d", r, s.Start,
			deletable)
	}
	if commits || r.moved && prev.Log == nil {
		m.checkElectable(r.partition, s)
	}
	if s.HW != prev.HW || s.Generation != prev.Generation {
		m.checkHighWatermark(r, prev, s)
	}
	m.checkTransition(r, prev, s)
	if prev.Log == nil && r.last != nil {
		m.checkRecovered(r, r.last, s)
	}
	if s.Role == replica.Leader && prev.Role != replica.Leader || s.Flushed < prev.Flushed {
		m.checkElectable(r.partition, s)
	}
	reshaped := s.Log != prev.Log || s.Generation != prev.Generation || s.Start != prev.Start ||
		s.Epoch != prev.Epoch || prev.Rebuilding || prev.Damaged || s.Stopping != prev.Stopping ||
		s.PageCursor != prev.PageCursor
	if reshaped && !s.Damaged && !s.Rebuilding {
		m.checkDerived(r, s)
	}
}

// isRemote reports whether the record at offset is only in remote storage.
func (s *state) isRemote(offset int64) bool { return s.Visible <= offset && offset < s.Start }

func (s *state) hasRemote() bool { return s.Visible < s.Start }

// needsManifest reports whether epoch precedes the local log, so that only the manifest of the remote records says
// where it ends, and the leader has yet to load that.
func (s *state) needsManifest(epoch int32) bool {
	precedes := 0 <= epoch && epoch < s.Epoch && (len(s.epochs) == 0 || epoch < s.epochs[0].Epoch)
	return s.hasRemote() && precedes && !s.HasManifest
}

// mayRestartAtTier reports whether the log lacks the last uploaded batch, or is empty and starts after it. After an
// unclean election, such a leader serves nothing until its log has durably restarted there.
func (s *state) mayRestartAtTier() bool {
	uploaded := s.Path.Below(s.Tier.End)
	diverged := uploaded.End() < s.Tier.End || len(uploaded) > 0 && uploaded[len(uploaded)-1].Epoch != s.Tier.LastEpoch
	return s.Tier.Active && (diverged || s.Start == s.End && s.End == s.Tier.End)
}

// loadsRemoteProducers reports whether a leader has no local records, and lacks producer state that the object store
// has. It serves nothing until it has loaded that. A follower whose disk is full joins the ISR in this state.
func (s *state) loadsRemoteProducers() bool {
	return s.Role == replica.Leader && s.Tier.Active && s.PageCursor > 0 && s.Start == s.End && s.End == s.Tier.End
}
