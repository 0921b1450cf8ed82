package shard

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/recent"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// resolver ends orphans: open transactions whose marker, or whose state at the coordinator, is lost
// (docs/internals/design/coordinators.md#transactions-after-a-loss). It looks at the oldest transaction of each led
// partition, which is the one that holds back consumers.
//
//	open for orphanAge --> QueryPeek --> QueryConfirm --> QueryFence --> marker
//	                          ^    pending    |               ^
//	                          +---------------+               +-- open at an unclean election
//
// A coordinator lists a partition from before the first batch until the marker is committed. So if none lists it, and
// the transaction is still open afterwards, no marker will come. The marker aborts the transaction unless the
// coordinator knows that it has committed, and has the next producer epoch, which fences late writes.
type resolver struct {
	inFlight map[uint64]*inquiry // by request sequence; lookups only
	ended    recent.List[Orphan]
}

// inquiry is the resolver's progress with one transaction in one leader epoch.
type inquiry struct {
	orphan      Orphan
	leaderEpoch int32
	mode        event.QueryMode // of the next or current query
	due         event.Time      // of the next query; Never while a request is in flight
}

// Orphan is a transaction that the leader of a partition has ended.
type Orphan struct {
	Name      string // topic name
	TP        event.TP
	Txn       producer.Open
	ID        string // the transactional ID, or "" if no coordinator remembers it
	Committed bool
}

const (
	// orphanAge is how long a transaction is open before its leader asks about it, and the time between two queries.
	orphanAge = 3 * event.Second
	// maxInquiries limits the inquiries that a shard has in flight, and those that it starts in a second.
	maxInquiries = 16
)

// wasOpenAtElection reports whether x has a batch that precedes the last unclean election of p. That election may have
// lost its other batches or its marker.
func (p *partition) wasOpenAtElection(x producer.Open) bool {
	unclean := p.Replica().Assignment().UncleanEpoch
	if mutant.Enabled(mutant.TxnInDoubtContinues) {
		unclean = 0
	}
	if unclean == 0 {
		return false
	}
	epoch, ok := p.Log().RecordEpoch(max(x.First, p.Log().Start()))
	return ok && epoch < unclean
}

// isInDoubt reports whether the next batch or marker of the producer of x may belong to a later transaction.
func (p *partition) isInDoubt(x producer.Open) bool {
	q := p.inquiry
	return q != nil && q.mode == event.QueryFence && p.concerns(q, x) || p.wasOpenAtElection(x)
}

func (p *partition) concerns(q *inquiry, x producer.Open) bool {
	return q.orphan.Txn == x && q.leaderEpoch == p.Replica().Epoch()
}

// awaitsResolver reports whether item would add to a transaction that is in doubt, or might commit it in place of a
// later one. A group coordinator applies the same rule to its own log.
func (p *partition) awaitsResolver(item *event.ShardProduceItem) bool {
	x, open := p.Producers().OpenOf(record.Batch(item.Batch).ProducerID())
	if !open || item.Mirrored || !p.isInDoubt(x) {
		return false
	}
	if m := item.Marker; m != nil {
		return m.Commit && !m.Identifies(x.Producer.Epoch)
	}
	return !item.Internal
}

// updateInquiry makes p.inquiry the one about the oldest open transaction, or nil if the resolver must not end that. A
// new inquiry starts at the given time, or at once after an unclean election.
func (p *partition) updateInquiry(due event.Time) {
	x, open := p.Producers().OldestOpen()
	usable := p.Replica().Role() == replica.Leader && p.checkTxnState() == event.CodeNone && !p.isSuspended()
	switch {
	case !open || !usable || p.mirror == event.Mirrored || p.isLeftByMirror(x):
		p.inquiry = nil
	case p.inquiry == nil || !p.concerns(p.inquiry, x):
		p.inquiry = &inquiry{
			orphan: Orphan{Name: p.Name(), TP: p.TP(), Txn: x}, leaderEpoch: p.Replica().Epoch(), due: due,
		}
		if p.wasOpenAtElection(x) {
			p.inquiry.mode = event.QueryFence
			p.inquiry.due = 0
		}
	}
}

// isLeftByMirror reports whether abortMirrored ends x.
func (p *partition) isLeftByMirror(x producer.Open) bool {
	isSame := func(other event.ProducerState) bool { return other.ID == x.Producer.ID }
	role := p.mirror
	return (role == event.Promoted || role == event.FailingBack) && slices.ContainsFunc(openMirrored(p), isSame)
}

// start queries the coordinators for those of the due partitions that have waited longest.
func (r *resolver) start(s *Shard, due []*partition, out *event.Buf) {
	slices.SortStableFunc(due, func(a, b *partition) int { return cmp.Compare(a.inquiry.due, b.inquiry.due) })
	for _, p := range due[:min(len(due), maxInquiries-len(r.inFlight))] {
		r.query(s, p.inquiry, out)
	}
}

func (r *resolver) query(s *Shard, q *inquiry, out *event.Buf) {
	query := &event.QueryTxn{Producer: q.orphan.Txn.Producer, TP: q.orphan.TP, LeaderEpoch: q.leaderEpoch, Mode: q.mode}
	r.send(s, q, query, out)
}

// send sends a request to the relay. It uses the verifier's sequence, because both receive TxnResults.
func (r *resolver) send(s *Shard, q *inquiry, request event.Body, out *event.Buf) {
	s.verifier.seq++
	q.due = event.Never
	r.inFlight[s.verifier.seq] = q
	out.SendMachine(s.verifier.relay, event.RequestID{Seq: s.verifier.seq}, request)
}

// onStatus takes the next step of an inquiry, unless its transaction or its leader epoch has ended meanwhile.
func (r *resolver) onStatus(s *Shard, id event.RequestID, status *event.TxnStatus, out *event.Buf) {
	q := r.inFlight[id.Seq]
	delete(r.inFlight, id.Seq)
	p := s.partitions[q.orphan.TP]
	if p == nil {
		return
	}
	p.updateInquiry(s.now + orphanAge)

	q.orphan.ID = status.ID
	q.orphan.Committed = status.CommittedMs != 0
	pending := status.Pending
	if mutant.Enabled(mutant.TxnOrphanUnasked) {
		pending = false
	}
	switch {
	case status.Code != event.CodeNone:
		q.due = s.now
	case p.inquiry != q:
		if q.mode == event.QueryFence && status.Pending && q.leaderEpoch == p.Replica().Epoch() {
			r.ended.Add(q.orphan) // The coordinator's own marker has arrived first.
		}
	case q.mode == event.QueryFence:
		r.writeMarker(s, p, status, out)
	case pending:
		out.Hit("shard/txn-still-pending")
		q.mode = event.QueryPeek
		q.due = s.now + orphanAge
	default:
		q.mode++
		r.query(s, q, out)
	}
}

// writeMarker ends the transaction of p.inquiry. The relay passes the marker to the group coordinator if p has one.
func (r *resolver) writeMarker(s *Shard, p *partition, status *event.TxnStatus, out *event.Buf) {
	q := p.inquiry
	x := q.orphan.Txn
	if current, open := p.Producers().OpenOf(x.Producer.ID); !open || current != x || !p.isInDoubt(x) {
		invariant.Violated("H-17: the leader of %s ends the transaction %+v, which is not in doubt", p.TP(), x)
	}
	marker := event.Marker{
		Producer: x.Producer, Commit: q.orphan.Committed, CommittedMs: status.CommittedMs, CoordinatorEpoch: -1,
	}
	if x.Producer.Epoch < math.MaxInt16 {
		marker.Producer.Epoch++
		marker.Bumped = true
	}
	r.send(s, q, &event.WriteMarker{Marker: marker, TP: p.TP(), LeaderEpoch: q.leaderEpoch}, out)
}

// onMarkerResult reports an orphan that has ended, and continues with the next transaction of its partition. It ignores
// the results of verifications.
func (r *resolver) onMarkerResult(s *Shard, id event.RequestID, result *event.TxnResult, out *event.Buf) {
	q := r.inFlight[id.Seq]
	if q == nil {
		return
	}
	delete(r.inFlight, id.Seq)
	q.due = s.now
	p := s.partitions[q.orphan.TP]
	if p == nil {
		return
	}
	// A marker that has timed out is in the log all the same, and is not written again.
	if x, open := p.Producers().OpenOf(q.orphan.Txn.Producer.ID); open && x == q.orphan.Txn {
		return
	}
	out.Hit("shard/orphan-ended")
	r.ended.Add(q.orphan)

	p.updateInquiry(s.now)
	if result.Code == event.CodeNone && p.inquiry != nil && p.inquiry.due <= s.now {
		r.query(s, p.inquiry, out)
	}
}
