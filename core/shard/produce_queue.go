package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
)

// produceQueue holds the produce requests that wait for their followers or for the store. Connections take turns, so
// one that sends too much slows only itself down. Their budgets bound its size.
type produceQueue struct {
	flow.Queue[sender, *pendingProduce]
	// first is the request that waits for the store, or nil. None overtakes it, so that a large batch cannot starve.
	first   *pendingProduce
	changes uint64 // replication.Set.AdmissionChanges at the last attempt
	stale   bool   // a request may be able to continue, although no follower has advanced
	// These describe the requests that were skipped.
	awaitsFollower, awaitsBulk bool
	// Before nextFullPass, an attempt ends after maxSkips. incomplete is set if that has left requests untried.
	nextFullPass event.Time
	incomplete   bool
}

// When the first requests must wait, the others usually must too. Trying them all after each flush of a follower would
// make the time for a request grow with the number of connections.
const (
	maxSkips = 32
	// pausePerSkip is the time between two passes over the whole queue, for each request that the first has skipped.
	pausePerSkip = 10 * event.Microsecond
)

// sender is a client's connection, the mirrors, or with the zero value the coordinators.
type sender struct {
	conn   event.ConnID
	mirror bool
}

func (w *pendingProduce) sender() sender {
	items := w.response.Items
	return sender{conn: w.requestID.Conn, mirror: len(items) > 0 && items[0].Mirrored}
}

// NextBytes returns the size of the next batch, for flow.Queue.
func (w *pendingProduce) NextBytes() int64 {
	if w.next == len(w.response.Items) {
		return 0
	}
	return int64(len(w.response.Items[w.next].Batch))
}

// submit appends the batches of a new request until one must wait, and then queues the request (H-3).
func (q *produceQueue) submit(s *Shard, w *pendingProduce, out *event.Buf) {
	outcome := flow.Skipped
	isNewSender := !q.Has(w.sender())
	if q.first == nil && isNewSender {
		outcome = flow.Advanced
	}
	for outcome == flow.Advanced {
		outcome = q.serve(s, w, out)
	}
	if outcome == flow.Done {
		return
	}
	out.Hit("shard/produce-held")
	q.Push(w.sender(), w)
	q.stale = q.stale || isNewSender
	if q.first == nil || !q.first.preparing {
		s.count.blocked++
	}
}

// resume continues the requests that no longer have to wait. It reports whether any item was processed.
func (q *produceQueue) resume(s *Shard, out *event.Buf) (advanced bool) {
	if !q.stale && q.first == nil && s.now < q.deadline(s) {
		return false
	}
	q.stale = false
	q.changes = s.replicas.AdmissionChanges()
	q.awaitsFollower = false
	q.awaitsBulk = false
	q.first = nil
	q.incomplete = false
	skips := 0
	q.Serve(func(w *pendingProduce) flow.Outcome {
		if skips == maxSkips && s.now < q.nextFullPass {
			q.incomplete = true
			return flow.Stopped
		}
		out.Touch(1)
		outcome := q.serve(s, w, out)
		advanced = advanced || outcome == flow.Done || outcome == flow.Advanced
		if outcome == flow.Skipped {
			skips++
		}
		return outcome
	})
	if skips > maxSkips {
		q.nextFullPass = s.now + event.Time(skips)*pausePerSkip
	}
	return advanced
}

// serve processes the next item of w.
func (q *produceQueue) serve(s *Shard, w *pendingProduce, out *event.Buf) flow.Outcome {
	if w.next < len(w.response.Items) && w.response.Results[w.next].Code == codePending {
		w.admitted = w.admitted || q.admit(s, w, out)
		if !w.admitted {
			return flow.Skipped
		}
		hadSpace := s.produceItem(w, w.next, out)
		if !hadSpace {
			q.first = w
			return flow.Blocked
		}
	}
	w.admitted = false
	w.next = min(w.next+1, len(w.response.Items))
	if w.next < len(w.response.Items) {
		return flow.Advanced
	}
	return flow.Done
}

// admit reports whether the next batch of w may be appended as soon as the store has room.
func (q *produceQueue) admit(s *Shard, w *pendingProduce, out *event.Buf) bool {
	if awaitsFollowers(s, w, w.next, q.awaitsFollower || s.verifier.awaitsFollower) {
		out.Hit("shard/produce-awaits-followers")
		q.awaitsFollower = true
		return false
	}
	item, bulk := &w.response.Items[w.next], int64(0)
	if item.Mirrored && !isRejected(s, w, w.next) {
		bulk = w.NextBytes()
		acquired := acquireForMirror(s, bulk, len(s.partitions[item.TP].Replica().Assignment().ISR)-1)
		if !acquired {
			out.Hit("shard/mirror-awaits-bulk-limit")
			q.awaitsBulk = true
			return false
		}
	}
	s.receiving().Count(w.NextBytes(), bulk)
	return true
}

// acquireForMirror spends the allowances for a mirrored batch, and reports whether it has. The batch has come over the
// incoming link, and leaves over the outgoing one for each follower.
func acquireForMirror(s *Shard, bytes int64, followers int) bool {
	sent := bytes * int64(followers)
	s.receiving().Acquire(s.now, flow.Mirrors, bytes)
	s.sending().Acquire(s.now, flow.Mirrors, sent)
	if mirrorsWait(s) {
		return false
	}
	s.receiving().Spend(flow.Mirrors, bytes)
	s.sending().Spend(flow.Mirrors, sent)
	return true
}

// awaitsFollowers reports whether item i of w must wait until more is committed. A rejection does not wait. Neither do
// the coordinators, which write little and bound their own writes.
func awaitsFollowers(s *Shard, w *pendingProduce, i int, overtakes bool) bool {
	item := &w.response.Items[i]
	p := s.partitions[item.TP]
	if p == nil || s.replicas.HasRoom(p.Partition, len(item.Batch), overtakes) {
		return false
	}
	return w.sender() != (sender{}) && !isRejected(s, w, i)
}

// isRejected reports whether the partition of item i of w takes no records at present.
func isRejected(s *Shard, w *pendingProduce, i int) bool {
	p := s.partitions[w.response.Items[i].TP]
	_, rejected := s.produceRejection(p, w.acks)
	return rejected || p.deleted
}

func mirrorsWait(s *Shard) bool {
	return s.sending().IsWaiting(flow.Mirrors) || s.receiving().IsWaiting(flow.Mirrors)
}

// deadline returns when a request can continue without any other event.
func (q *produceQueue) deadline(s *Shard) event.Time {
	if mutant.Enabled(mutant.QueuedWriteNotResumed) {
		return event.Never
	}
	switch {
	case q.Len() == 0 || q.first != nil:
		return event.Never
	case q.changes != s.replicas.AdmissionChanges(), q.awaitsBulk && !mirrorsWait(s):
		return s.now
	case q.incomplete:
		return q.nextFullPass
	}
	return event.Never
}

// remove removes and returns the request of from for which match is true, or nil.
func (q *produceQueue) remove(from sender, match func(*pendingProduce) bool) *pendingProduce {
	w, ok := q.Remove(from, match)
	q.stale = q.stale || ok
	if q.Len() == 0 {
		*q = produceQueue{}
	}
	return w
}

// cancel removes and returns a client's request, or nil. That of a restore has mirrored batches.
func (q *produceQueue) cancel(id event.RequestID) *pendingProduce {
	match := func(w *pendingProduce) bool { return w.requestID == id }
	w := q.remove(sender{conn: id.Conn}, match)
	if w == nil {
		w = q.remove(sender{conn: id.Conn, mirror: true}, match)
	}
	return w
}

// fail completes the waiting items of all requests with r.
func (q *produceQueue) fail(s *Shard, r event.ProducePartitionReply, out *event.Buf) {
	q.Serve(func(w *pendingProduce) flow.Outcome {
		for ; w.next < len(w.response.Items); w.next++ {
			s.completeProduceItem(w, w.next, r, out)
		}
		return flow.Done
	})
	*q = produceQueue{}
}
