package reference

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// request is a client request that awaits its response.
type request struct {
	body    event.Body
	conn    event.ConnID
	worker  int
	clock   uint64
	event   uint64     // event number on arrival
	arrived event.Time // by the broker's clock
	// arrivedTrue is the same moment in the simulator's time.
	arrivedTrue event.Time
	wall        int64
	image       int                    // index of the router's image on arrival
	latest      int                    // index of the latest committed image on arrival
	watched     event.Time             // when a fetch reached the shards
	reading     int                    // the shards that have yet to return records to a fetch
	readAt      event.Time             // when the router asked them
	parts       []event.FetchPartition // of a fetch, including those in its session
	starved     bool                   // a shard has deferred it, or waited in vain for memory that other reads held

	restricted string   // the principal, if ACLs restrict it
	aclFloor   int      // of the node, on arrival
	listed     []string // by the coordinators, for a restricted principal
}

func (m *Model) routerStepped(ev *event.Event, effects []event.Effect) {
	n, w := m.node, &m.node.workers[m.worker]
	if update, ok := ev.Body.(*event.ImageUpdate); ok {
		w.images = append(w.images, update.Image.(*metadata.Image))
		m.forgetImages()
		m.checkAssignments(w.images[len(w.images)-1])
	}
	if notice, ok := ev.Body.(*event.ImageStale); ok {
		w.staleUntil = m.clock
		if *notice == (event.ImageStale{Stale: true, CutOff: notice.CutOff}) {
			w.staleUntil = math.MaxUint64
		}
	}
	if ev.Kind == event.KindRequest {
		q := &request{
			body: ev.Body, conn: ev.RequestID.Conn, clock: m.clock, arrived: m.now, wall: m.wall, worker: m.worker,
			event: m.cl.Event(), image: len(w.images) - 1, latest: max(0, len(m.images)-1), arrivedTrue: m.cl.Now(),
		}
		if ev.Client != nil && ev.Client.Principal != event.Anonymous && ev.Client.Principal != fault.Hoarder {
			q.restricted, q.aclFloor = ev.Client.Principal, n.aclFloor
		}
		n.requests[ev.RequestID] = q
		m.noteCreations(ev.Body)
		m.audit.noteRequest(ev.Body)
		if f, ok := ev.Body.(*event.Fetch); ok {
			q.parts = n.sessions[q.conn].partitionsOf(f)
		}
	}
	if result, ok := ev.Body.(*event.CoordinatorResult); ok && n.requests[ev.RequestID] != nil {
		n.requests[ev.RequestID].noteListed(result.Reply)
	}
	if _, ok := ev.Body.(*event.ShardData); ok && n.requests[ev.RequestID] != nil {
		n.requests[ev.RequestID].reading--
	}
	for i := range effects {
		e := &effects[i]
		q := n.requests[e.RequestID]
		if q == nil {
			continue
		}
		switch body := e.Body.(type) {
		case *event.CoordinatorCall:
			m.checkForwarded(q, body)
		case *event.ShardWatch:
			q.watched = m.now
		case *event.ShardRead:
			q.reading++
			q.readAt = m.now
			m.checkWakeUp(q)
		case *event.ShardDeleteRecords:
			m.noteDeletions(q.body.(*event.DeleteRecords))
		}
		if e.Op == event.OpReply {
			delete(n.requests, e.RequestID)
			m.checkResponse(q, e.Body)
		}
	}
}

// forgetImages releases the images of the current router that no request needs. They are most of the memory of a large
// cluster.
func (m *Model) forgetImages() {
	images := m.node.workers[m.worker].images
	needed := len(images) - 1
	for _, q := range m.node.requests {
		if q.worker == m.worker {
			needed = min(needed, q.image)
		}
	}
	clear(images[:needed])
}

func (m *Model) checkResponse(q *request, reply event.Body) {
	if q.restricted != "" {
		m.cl.Exempt(property.AdminResponse, "restricted-principal")
		m.checkAuthorization(q, reply)
		return
	}
	switch req := q.body.(type) {
	case *event.Produce:
		if req.Txn == nil {
			m.checkProduce(q, req, reply.(*event.ProduceReply))
		} else {
			m.cl.Exempt(property.ProduceResponse, "transactional")
		}
	case *event.InitProducerID:
		if !req.Transactional {
			m.checkProducerID(reply.(*event.InitProducerIDReply))
		}
	case *event.Fetch:
		m.checkFetch(q, req, reply.(*event.FetchReply))
	case *event.DescribeLogDirs:
		m.checkLogDirs(q, req, reply.(*event.DescribeLogDirsReply))
	case *event.AlterReplicaLogDirs:
		m.checkReplicaMoves(q, req, reply.(*event.AlterReplicaLogDirsReply))
	case *event.ListOffsets:
		m.checkListOffsets(q, req, reply.(*event.ListOffsetsReply))
	case *event.OffsetForLeaderEpoch:
		m.checkEpochEnds(q, req, reply.(*event.OffsetForLeaderEpochReply))
	case *event.DeleteRecords:
		m.checkDeleteRecords(q, req, reply.(*event.DeleteRecordsReply))
	default:
		if m.routerImage() != nil {
			m.checkDescription(q.body, reply)
			m.checkAdmin(q, reply)
		}
	}
}

func (m *Model) routerImage() *metadata.Image {
	images := m.node.workers[m.worker].images
	return images[len(images)-1]
}

// target is a partition as a request names it.
type target struct {
	name       string
	id         event.UUID
	partition  int32
	anyReplica bool // a follower may serve the request
}

func findTopic(im *metadata.Image, name string, id event.UUID) (t *metadata.Topic, ifMissing event.Code) {
	if id.IsZero() {
		return im.TopicNamed(name), event.CodeUnknownTopicOrPartition
	}
	return im.Topic(id), event.CodeUnknownTopicID
}

// route returns the local replica that serves at according to im, or the error.
func (m *Model) route(im *metadata.Image, at target) (*replicaModel, event.Code) {
	if im == nil {
		return nil, event.CodeNotLeaderOrFollower
	}
	t, code := findTopic(im, at.name, at.id)
	if t == nil {
		return nil, code
	}
	p := t.Partition(at.partition)
	if p == nil {
		return nil, event.CodeUnknownTopicOrPartition
	}
	r := m.partition(event.TP{Topic: t.ID, Partition: p.Number}, t.Name).on(m.node.id)
	switch {
	case p.Leader == m.node.id:
		return r, event.CodeNone
	case at.anyReplica && slices.Contains(p.Replicas, m.node.id):
		if b := im.Broker(m.node.id); b != nil && !b.Fenced {
			return r, event.CodeNone
		}
		return r, event.CodeNotLeaderOrFollower // a fenced follower may serve or refuse
	}
	return nil, event.CodeNotLeaderOrFollower
}

// window is the successive states of a replica while a request was in progress.
type window []*state

func (w window) first() *state                { return w[0] }
func (w window) last() *state                 { return w[len(w)-1] }
func (w window) any(f func(*state) bool) bool { return slices.ContainsFunc(w, f) }

// spans reports whether a field was at most v in some state and at least v in some state. A step can pass through
// values that the model does not see.
func (w window) spans(v int64, field func(*state) int64) bool {
	return w.any(func(s *state) bool { return s.Log != nil && field(s) <= v }) &&
		w.any(func(s *state) bool { return s.Log != nil && field(s) >= v })
}

// logStart returns the log start offset that a replica reports. The follower of a tiered partition cannot tell
// deleted records from uploaded ones, so it reports no more than its metadata shows to be deleted.
func logStart(s *state) int64 {
	if s.Role == replica.Follower && (s.Limits.Tier.Enabled || s.Tier.Active) {
		return min(s.Visible, s.Tier.Start)
	}
	return s.Visible
}

// interrupted reports whether a read may have been invalidated, which asks the client to retry.
func (w window) interrupted() bool {
	return w.any(func(s *state) bool {
		f := w.first()
		return s.Log != f.Log || s.Epoch != f.Epoch || s.Start != f.Start || s.Visible != f.Visible ||
			s.Generation != f.Generation ||
			s.ActiveBase != f.ActiveBase && f.Start == f.End || s.Rebuilding || s.Stopping
	})
}

// explain reports whether routing, a failed disk operation or valid accounts for the result of one partition. If
// not, it also describes the replica's states. It counts the result as a case of the named property.
func (m *Model) explain(
	name property.Name, q *request, at target, code event.Code, valid func(*replicaModel, window) bool,
) (states mismatch, ok bool) {
	var tried *replicaModel
	var routed event.Code
	for _, im := range m.node.workers[m.worker].images[q.image:] {
		var r *replicaModel
		r, routed = m.route(im, at)
		if r != nil && code == event.CodeNotLeaderOrFollower && m.hasMovedSince(im, r.TP) {
			routed = code
		}
		if routed == code && code != event.CodeNone || metadata.InternalTopic(at.name) {
			return mismatch{}, true
		}
		if r != nil && code == event.CodeKafkaStorageError && m.diskExplainsError(q, im, r.TP) {
			m.cl.Exempt(name, "disk-error")
			return mismatch{}, true
		}
		if r == nil || r == tried {
			continue
		}
		tried = r
		w := window(r.statesSince(q.clock))
		switch {
		case r.excluded:
			m.cl.Exempt(name, "transactional")
		case w.any(func(s *state) bool { return s.Damaged }):
			m.cl.Exempt(name, string(waiver.Damaged))
		case code == event.CodeKafkaStorageError && w.any((*state).hasRemote) &&
			(w.last().Stopping || m.now >= q.arrived+remoteLookupWait),
			code == event.CodeNotLeaderOrFollower && w.any(func(s *state) bool { return s.Deleted }),
			code == event.CodeNotLeaderOrFollower && w.any((*state).loadsRemoteProducers),
			valid(r, w):
			m.cl.Count(name)
		default:
			continue
		}
		return mismatch{}, true
	}
	m.cl.Count(name)
	if tried == nil {
		return mismatch{text: fmt.Sprintf("expected error %s", routed)}, false
	}
	w := window(tried.statesSince(q.clock))
	states.text = fmt.Sprintf("%s went from %s to %s with epochs %v", tried, w.first(), w.last(), w.last().epochs)
	states.causes = tried.scopes()
	switch code {
	case event.CodeKafkaStorageError:
		states.causes = append(states.causes, m.local(waiver.Files).In(tried.TP).Since(q.event))
		if w.any((*state).hasRemote) { // An unclean election can leave a gap between the remote and the local records.
			states.causes = append(states.causes, m.local(waiver.Remote).Since(q.event), tried.Replacement())
		}
	case event.CodeNotLeaderOrFollower:
		if w.any((*state).mayRestartAtTier) {
			states.causes = append(states.causes, tried.Replacement())
		}
	case event.CodeInvalidTimestamp:
		states.causes = append(states.causes, m.local(waiver.Clock).Since(q.event))
	case event.CodeOutOfOrderSequence, event.CodeInvalidProducerEpoch, event.CodeDuplicateSequence:
		states.causes = append(states.causes, m.forgotten(w.last()))
	}
	return states, false
}

// mismatch describes the states of a replica that do not explain a response, and the losses that would.
type mismatch struct {
	text   string
	causes []waiver.Scope
}

func (x mismatch) String() string { return x.text }

func (x mismatch) scopes() []waiver.Scope { return x.causes }

// remoteLookupWait is how long a search by timestamp waits for remote data before it fails.
const remoteLookupWait = 20 * event.Second

// leaderCode returns the error for a request that needs the leader of epoch current, or of any epoch if it is -1.
func (s *state) leaderCode(current int32) event.Code {
	switch {
	case s.Log != nil && current > s.Epoch:
		return event.CodeUnknownLeaderEpoch
	case s.Role != replica.Leader || s.Comparing:
		return event.CodeNotLeaderOrFollower
	case current >= 0 && current < s.Epoch:
		return event.CodeFencedLeaderEpoch
	}
	return event.CodeNone
}

// checkHint checks that a leader hint names the leader of its epoch and comes with an endpoint (KIP-951).
func (m *Model) checkHint(q *request, at target, code event.Code, hint event.Leader, endpoints []event.Broker) {
	if !code.WrongLeader() || hint.Node < 0 {
		return
	}
	listed := slices.ContainsFunc(endpoints, func(b event.Broker) bool { return b.Node == hint.Node })
	if !listed && m.routerImage().Broker(hint.Node) != nil {
		m.failf(property.AdminResponse, "leader hint %+v for %+v has no endpoint in %v", hint, at, endpoints)
	}
	if !isCommittedHint(hint, at, m.node.workers[m.worker].images[q.image:], m.images) {
		m.failf(property.AdminResponse, "leader hint %+v for %+v matches no committed metadata", hint, at)
	}
}

// isCommittedHint reports whether one of the committed images has hint as the leader of the partition that at denotes
// in one of the router's images. The topic may have been deleted, and undeleted under another name, while the request
// waited.
func isCommittedHint(hint event.Leader, at target, routers, committed []*metadata.Image) bool {
	for _, routed := range routers {
		if routed == nil {
			continue
		}
		t, _ := findTopic(routed, at.name, at.id)
		if t == nil {
			continue
		}
		for _, im := range slices.Backward(committed) {
			if _, p := im.StoredPartition(t.TP(at.partition)); p != nil && p.Leader == hint.Node &&
				p.LeaderEpoch == hint.Epoch {
				return true
			}
		}
	}
	return false
}

// timedOut reports whether q has waited for the given number of milliseconds.
func (m *Model) timedOut(q *request, ms int32) bool {
	return m.now-q.arrived >= event.Time(ms)*event.Millisecond
}
