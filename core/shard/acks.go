package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// ackQueue holds one partition's produce results until the flushed end or high watermark passes them, lowest offset
// first. Results almost always arrive in offset order and at a high rate, so a queue avoids a search and an
// allocation per result.
type ackQueue struct {
	list []ack
	head int // list[:head] has been released
}

// ack is a delayed produce result: item i of w completes with r once all offsets below end are durable (acks=1) or
// committed (acks=all).
type ack struct {
	w   *pendingProduce
	i   int
	end int64
	r   event.ProducePartitionReply
}

// push inserts x in offset order. New batches go at the back; a duplicate may belong earlier.
func (a *ackQueue) push(x ack) {
	if a.head == len(a.list) {
		a.list, a.head = a.list[:0], 0
	}
	a.list = append(a.list, x)
	for i := len(a.list) - 1; i > a.head && a.list[i-1].end > x.end; i-- {
		a.list[i-1], a.list[i] = a.list[i], a.list[i-1]
	}
}

// pop removes and returns the first ack if its end is at most passed.
func (a *ackQueue) pop(passed int64) (x ack, ok bool) {
	if a.head == len(a.list) || a.list[a.head].end > passed {
		return ack{}, false
	}
	x = a.list[a.head]
	a.list[a.head] = ack{}
	a.head++
	if a.head > 64 && a.head > len(a.list)/2 {
		n := copy(a.list, a.list[a.head:])
		clear(a.list[n:])
		a.list, a.head = a.list[:n], 0
	}
	return x, true
}

// queueAck delays the result of an appended or duplicate batch until the request's acks level is met.
func (s *Shard) queueAck(
	p *partition, w *pendingProduce, i int, r event.ProducePartitionReply, end int64, out *event.Buf,
) {
	x := ack{w: w, i: i, end: end, r: r}
	switch w.acks {
	case 0:
		s.completeProduceItem(w, i, r, out)
	case 1:
		if s.votersStopped == event.QuorumHasNoSpare {
			out.Hit("shard/leader-ack-without-spare-voter")
		}
		p.flushAcks.push(x)
		s.releaseFlushed(p, out)
	default:
		p.commitAcks.push(x)
		s.releaseCommitted(p, out)
	}
}

// mayStopWithoutHandover reports whether clean stops alone could lead to the election of a replica that lacks the
// uncommitted records of p. The next stop may end the quorum before the leader learns of it. A follower that stops then
// stays electable, and the leader can no longer hand over.
func (s *Shard) mayStopWithoutHandover(p *partition) bool {
	if s.stopExpected || s.votersStopped == event.QuorumStopped {
		return true
	}
	return s.votersStopped == event.QuorumHasNoSpare && p.Replica().EnoughReplicas()
}

// setVotersStopped adopts state, and sends the acknowledgements that no longer have to wait.
func (s *Shard) setVotersStopped(state event.VotersStopped, out *event.Buf) {
	before := s.votersStopped
	s.votersStopped = state
	if state < before {
		s.releaseAllFlushed(out)
	}
}

// releaseAllFlushed sends the acknowledgements for acks=1 that no longer have to wait for a commit.
func (s *Shard) releaseAllFlushed(out *event.Buf) {
	out.Touch(len(s.partitions))
	for _, p := range s.orderedPartitions() {
		s.releaseFlushed(p, out)
	}
}

// awaitsCommit reports whether the leader p acknowledges a write with these acks only once it is committed.
func (s *Shard) awaitsCommit(p *partition, acks int16) bool {
	if acks == 1 {
		return p.Replica().IsLeaving() || s.replacement.mayBeReplaced() || s.mayStopWithoutHandover(p)
	}
	return acks != 0
}

// willRedirect reports whether a write to p with these acks would wait behind uncommitted records until OnCutOff
// fails it.
func (s *Shard) willRedirect(p *partition, acks int16) bool {
	return s.replicas.CannotCommit(p.Partition) && s.awaitsCommit(p, acks) &&
		p.Replica().HighWatermark() < p.Log().End()
}

func (s *Shard) releaseFlushed(p *partition, out *event.Buf) {
	end := p.Log().Flushed()
	if s.awaitsCommit(p, 1) {
		end = min(end, p.Replica().HighWatermark())
		if q := &p.flushAcks; q.head < len(q.list) {
			s.replacement.confirmAfterPause(out)
		}
	}
	for {
		x, ok := p.flushAcks.pop(end)
		if !ok {
			return
		}
		if x.r.Code != event.CodeNotLeaderOrFollower { // A write that was refused has no records.
			s.replicas.OnLeaderAck(p.Partition, x.end)
		}
		s.acknowledge(p, x, out)
	}
}

func (s *Shard) releaseCommitted(p *partition, out *event.Buf) {
	for {
		x, ok := p.commitAcks.pop(p.Replica().HighWatermark())
		if !ok {
			return
		}
		s.acknowledge(p, x, out)
	}
}

// acknowledge completes x with its result, after checking H-1.
func (s *Shard) acknowledge(p *partition, x ack, out *event.Buf) {
	if flushed := p.Log().Flushed(); x.end > flushed {
		invariant.Violated("H-1: acknowledging a batch ending at %d, but the flushed end is %d", x.end, flushed)
	}
	if p.Replica().Role() != replica.Leader {
		invariant.Violated("H-1: replica with role %s is acknowledging a batch ending at %d", p.Replica().Role(), x.end)
	}
	if x.r.LogStart >= 0 {
		x.r.LogStart = p.logStart() // it may have advanced while the ack was queued
	}
	s.completeProduceItem(x.w, x.i, x.r, out)
}

// failPending fails every queued produce and DeleteRecords result of p with r. It is used when this broker can no
// longer learn their real outcome.
func (s *Shard) failPending(p *partition, r event.ProducePartitionReply, out *event.Buf) {
	for _, a := range []*ackQueue{&p.flushAcks, &p.commitAcks} {
		for _, x := range a.list[a.head:] {
			if mutant.Enabled(mutant.AckAtHandover) {
				if r.Code == event.CodeNotLeaderOrFollower {
					s.completeProduceItem(x.w, x.i, x.r, out)
				}
			}
			s.completeProduceItem(x.w, x.i, r, out)
		}
		*a = ackQueue{}
	}
	for _, x := range p.trims {
		s.completeTrimItem(x.w, x.i, r.Code, -1, out)
	}
	p.trims = nil
}
