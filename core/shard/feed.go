package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// feed answers, at the end of a turn, the followers that there is news for, and those that have waited for long enough.
func (s *Shard) feed(out *event.Buf) {
	for _, p := range s.grown {
		p.grown = false
		s.offer(p)
	}
	clear(s.grown)
	s.grown = s.grown[:0]
	for _, f := range s.served {
		if f.asks != nil && (f.urgent || s.now >= f.until) {
			s.serve(f, out)
		}
	}
}

// feedDue is when a follower has waited for long enough.
func (s *Shard) feedDue() event.Time {
	due := event.Never
	for _, f := range s.served {
		if f.asks != nil {
			due = min(due, f.until)
		}
	}
	return due
}

// serving is an answer to a follower on its way to its records.
type serving struct {
	from      event.Machine // who carries it
	requestID event.RequestID
	reply     event.ReplicaFetched
	began     []readBegan // for each partition of reply
	open      int         // reads that are under way, and one more while others are begun
}

// serve answers the question of f with the news there is, as far as there is room for records. Records go out before they are durable here: the
// follower's disk need not wait for this one. What has waited longest comes first, so that no partition takes all the room for long.
func (s *Shard) serve(f *session, out *event.Buf) {
	x := &serving{from: f.from, requestID: f.requestID, began: make([]readBegan, len(f.ready)), open: 1}
	x.reply.BrokerEpoch, x.reply.Partitions = s.broker, f.ready
	left := int64(f.asks.MaxBytes)
	n := 0
	for ; n < len(f.news) && left > 0; n++ {
		left -= s.serveOne(x, f, f.news[n], left, out)
	}
	rest := copy(f.news, f.news[n:])
	clear(f.news[rest:])
	f.news, f.urgent, f.ready, f.asks = f.news[:rest], rest > 0, nil, nil
	x.finish(s, out)
}

// patchBytes bounds the records of one answer to a follower that has lost some: mostly a few blocks.
const patchBytes = 64 << 10

// serveOne tells f the news of p, and returns about how many bytes of records that takes. What f said of p was judged when it was heard, and is not
// counted again: a leader's log only grows, so the follower's is still a part of it.
func (s *Shard) serveOne(x *serving, f *session, p *partition, left int64, out *event.Buf) int64 {
	h, ok := p.forget(f)
	if !ok || s.partitions[p.tp] != p || p.replica.Epoch() != h.state.LeaderEpoch {
		return 0 // it was answered before, or is led by somebody else
	}
	st, log := &h.state, p.log.Log()
	a := event.ReplicaResponse{
		TP: p.tp, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset, LastEpoch: st.LastEpoch, LogStart: log.Start(),
		HighWatermark: p.replica.HighWatermark(),
	}
	if st.Offset < log.Start() && !lacks(st) {
		a.Code, a.Producers = event.CodeOffsetOutOfRange, p.known(log.Start(), knownBytes)
	}
	i := len(x.began)
	x.reply.Partitions, x.began = append(x.reply.Partitions, a), append(x.began, readBegan{})
	if a.Code != event.CodeNone || log.End() <= st.Offset {
		return int64(len(a.Producers))
	}
	x.began[i] = readBegan{p: p, epoch: p.replica.Epoch()}
	x.open++
	cookie := s.nextCookie()
	if lacks(st) {
		left = min(left, patchBytes)
	}
	if mutant.Enabled(mutant.VariantSmallResponses) {
		left = min(left, 1)
	}
	took := min(left, log.BytesBetween(st.Offset, log.End()))
	done, now := s.store.Read(store.Read{TP: p.tp, From: st.Offset, To: log.End(), Bytes: left, Whole: true, Beyond: true, Cookie: cookie}, out)
	if now {
		x.take(s, i, &done, out)
	} else {
		out.Hit("shard/follower-reads-from-disk")
		s.reads[cookie] = pending{x, i}
	}
	return took
}

// take puts the records of partition i into their place.
func (x *serving) take(s *Shard, i int, done *store.ReadDone, out *event.Buf) {
	a := &x.reply.Partitions[i]
	if a.Code = done.Code; done.Code == event.CodeNone {
		a.Records = done.Batches
	}
	x.reply.Held = append(x.reply.Held, done.Held...)
	x.finish(s, out)
}

// finish counts a read, and sends the answer with the last one: of each partition only what this replica may still say then (REPL13).
func (x *serving) finish(s *Shard, out *event.Buf) {
	if x.open--; x.open > 0 {
		return
	}
	for i, began := range x.began {
		if a := &x.reply.Partitions[i]; began.p != nil && (s.partitions[a.TP] != began.p || began.p.replica.Role() != replica.Leader || began.p.replica.Epoch() != began.epoch) {
			out.Hit("shard/answer-outlived-its-epoch")
			a.Code, a.Records = event.CodeNotLeaderOrFollower, nil
		}
	}
	s.lending.lend(x.reply.Held)
	out.SendMachine(x.from, x.requestID, &x.reply)
}
