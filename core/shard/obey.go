package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// obey does what the answer of a leader asks of the log of p.
func (s *Shard) obey(p *partition, leader int64, a *event.ReplicaResponse, out *event.Buf) {
	batches := s.parse(a.Records)
	o := p.replica.OnFetchResponse(s.now, replica.FetchResponse{LeaderBrokerEpoch: leader, ReplicaResponse: *a}, batches)
	switch o.Action {
	case replica.Append:
		s.copy(p, batches, out)
		p.replica.Learn(o.HighWatermark)
		s.beginWith(p, a.LogStart, out)
		s.release(p, out)
		s.sortOut(p, batches, out)
		s.pace(p)
	case replica.Truncate:
		if o.To <= p.log.Log().Start() {
			start := max(o.To, p.log.Log().Start())
			s.anew(p, start, p.known(start, knownBytes), out)
			return
		}
		out.Hit("shard/replica-truncated")
		s.store.Truncate(p.log, o.To, p.replica.Epoch(), out)
		s.pace(p)
	case replica.Reset:
		if s.anew(p, o.To, a.Producers, out) && o.Reason != "" {
			out.Hit("shard/records-given-up")
			s.givenUp = append(s.givenUp, Parted{Name: p.name, TP: p.tp, Reason: o.Reason})
		}
	case replica.Stop:
		out.Hit("shard/replica-stopped")
		s.stopped, s.insync.led = append(s.stopped, Parted{Name: p.name, TP: p.tp, Reason: o.Reason}), nil
		s.desert(p)
	case replica.Drop:
		if log := p.log.Log(); log.Start() == log.End() && len(batches) > 0 && batches[0].BaseOffset() < log.End() && log.End() < batches[0].NextOffset() &&
			!s.store.Full() && s.store.RoomAnew() >= int64(len(batches[0])) {
			out.Hit("shard/replica-begins-inside-a-batch") // as the leader's log does: the batch is here whole, too, and then the log begins where it should
			whole := *a
			whole.Offset = batches[0].BaseOffset()
			s.anew(p, whole.Offset, p.known(whole.Offset, s.store.RoomBeside(len(batches[0]))), out)
			s.obey(p, leader, &whole, out)
			return
		}
		if a.Code != event.CodeNone || a.Offset == p.log.Log().End() {
			out.Hit("shard/fetch-refused")
			p.again = s.now + askAgain
		}
	}
}

// parse takes the pieces of an answer apart. They are whole batches: the edge has looked.
func (s *Shard) parse(pieces [][]byte) []record.Batch {
	s.parsed = s.parsed[:0]
	for _, rest := range pieces {
		for len(rest) > 0 {
			b, next, err := record.Parse(rest)
			if err != nil {
				return s.parsed
			}
			s.parsed, rest = append(s.parsed, b), next
		}
	}
	return s.parsed
}

// copy appends what the leader sent, as it is, as far as there is room. The rest is fetched again.
func (s *Shard) copy(p *partition, batches []record.Batch, out *event.Buf) {
	log := p.log.Log()
	for _, b := range batches {
		if s.store.Full() || s.store.Room() < int64(len(b)) {
			out.Hit("shard/follower-throttled")
			if p.stream.behind == 0 && p.log.Settled() { // else there is room when that is durable, and no question before
				p.again = s.now + askAgain/4
			}
			break
		}
		if epoch := b.LeaderEpoch(); epoch > log.LastEpoch() {
			s.store.EpochStart(p.log, epoch, b.BaseOffset(), out)
		}
		s.store.Append(p.log, b, out)
		s.count.copied += uint64(len(b))
		if mutant.Enabled(mutant.ProducersUncopied) {
			p.producers().Reset()
		}
	}
}

// beginWith lets the log of p begin where the leader's does, as far as what goes is committed here too.
func (s *Shard) beginWith(p *partition, start int64, out *event.Buf) {
	start = min(start, p.replica.HighWatermark(), p.log.Log().Flushed())
	switch {
	case start <= p.log.Log().Start():
	case s.store.MayFree():
		s.letGo(p, start, out)
	default:
		p.again = s.now + askAgain
	}
}

// mayBegin reports whether there is room to begin a log anew, with what is known of producers. On a full file system that is left out.
func (s *Shard) mayBegin(known []byte) bool {
	return s.store.MayFree() && (s.store.Full() || s.store.RoomAnew() >= int64(len(known)))
}

// anew begins the log of p at an offset: the leader has nothing of what is here. known is what producers have written below it: a batch of
// theirs that comes again is a duplicate, though nobody has its records any more. The partition asks on when that is durable. Each time takes a
// frame of the journal, if need be from its reserve: where there is no other room, it waits, and the leader says the same again.
func (s *Shard) anew(p *partition, start int64, known []byte, out *event.Buf) (begun bool) {
	if !s.mayBegin(known) {
		out.Hit("shard/replica-anew-later")
		p.again = s.now + askAgain
		return false
	}
	if s.store.Full() {
		known = nil // the reserve is for what frees room
	}
	out.Hit("shard/replica-anew")
	a := *p.replica.Assignment()
	s.store.Delete(p.tp, out)
	p.log = s.store.Inherit(p.tp, start, known, out)
	p.log.SetSegments(a.Limits.SegmentBytes, a.Limits.SegmentMs)
	p.replica = replica.New(replica.Config{Self: s.cfg.Node, Lag: s.cfg.Lag}, p.log.Log(), start)
	p.replica.Assign(s.now, a, s.broker)
	p.again = s.now + event.Millisecond
	s.pace(p)
	return true
}
