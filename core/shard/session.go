package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// session is what one shard of another broker follows here, and its question, if one waits for news. What was said of a partition is kept at the
// partition, so that neither a question nor an answer goes through those that are quiet.
//
//	question 7: "X to 120" --> X: remembered -------------------------------> question 8 names X again, or other ones, or none
//	                               |                                                    ^
//	                               +--- X grows: it is news --> answer: X [120, 150) ---+   and nothing is remembered of X
//
// A question of another session, or one that does not follow the last one, is late or comes behind one that was lost. It counts nothing, and who
// asked begins anew.
type session struct {
	node   event.NodeID
	shard  uint8
	bulk   bool
	broker int64 // registration of the node
	number int32
	epoch  int32 // of the next question

	asks      *event.ReplicaFetch // the question that waits; nil for none
	from      event.Machine       // who carries the answer to it
	requestID event.RequestID
	until     event.Time

	ready  []event.ReplicaResponse // that go out with the next answer
	news   []*partition            // that there is something to say of, in the order in which it happened
	urgent bool                    // some of it does not wait
}

// heard is what a follower said of a partition, until it is answered.
type heard struct {
	by     *session
	state  event.ReplicaState
	epoch  int32 // partition epoch that it was counted under
	listed bool  // in session.news
}

// tellWatermark is how long news of the high watermark alone may wait: records that come meanwhile carry it, and nobody but the next leader needs
// it sooner.
const tellWatermark = 10 * event.Millisecond

// onReplicaFetch counts what a follower has on its disk, and answers it at the end of the turn or when there is news.
func (s *Shard) onReplicaFetch(ev *event.Event, m *event.ReplicaFetch, out *event.Buf) {
	out.Touch(len(m.Partitions))
	f := s.sessionOf(m, out)
	if f == nil {
		out.Hit("shard/session-unknown")
		out.SendMachine(ev.From, ev.RequestID, &event.ReplicaFetched{Code: event.CodeFetchSessionIDNotFound, BrokerEpoch: s.broker})
		return
	}
	f.epoch++
	f.asks, f.from, f.requestID, f.until = m, ev.From, ev.RequestID, s.now+max(m.MaxWait, 0)
	if len(f.news) > 0 {
		f.until = min(f.until, s.now+tellWatermark)
	}
	for i := range m.Partitions {
		s.hear(f, &m.Partitions[i], out)
	}
	s.compare(f, m.Ranges, out)
}

// sessionOf is the session that m goes on with or begins, nil if it does neither. A question of it that still waits is answered now.
func (s *Shard) sessionOf(m *event.ReplicaFetch, out *event.Buf) (f *session) {
	i := slices.IndexFunc(s.served, func(f *session) bool { return f.node == m.Node && f.shard == m.From && f.bulk == m.Bulk })
	if i >= 0 {
		f = s.served[i]
	}
	begins := m.Epoch == 0
	if !begins && (f == nil || f.broker != m.BrokerEpoch || f.number != m.Session || f.epoch != m.Epoch) {
		return nil
	}
	if f != nil && f.asks != nil {
		s.serve(f, out)
	}
	if !begins {
		return f
	}
	f = &session{node: m.Node, shard: m.From, bulk: m.Bulk, broker: m.BrokerEpoch, number: m.Session}
	if i < 0 {
		s.served = append(s.served, f)
	} else {
		s.served[i] = f
	}
	return f
}

// hear counts what a follower says of one partition, and remembers it unless there is something to say at once.
func (s *Shard) hear(f *session, st *event.ReplicaState, out *event.Buf) {
	p := s.partitions[st.TP]
	if p == nil {
		f.answer(event.ReplicaResponse{
			TP: st.TP, Code: elsewhere, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset, LastEpoch: st.LastEpoch, HighWatermark: -1,
		})
		return
	}
	if code := refusesPatch(p, st); code != event.CodeNone {
		f.answer(event.ReplicaResponse{
			TP: st.TP, Code: code, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset, LastEpoch: st.LastEpoch, HighWatermark: -1,
		})
		return
	}
	if lacks(st) { // it says nothing that could count
		s.remember(f, p, st)
		return
	}
	before := p.replica.HighWatermark()
	a := p.replica.OnFollowerFetch(replica.FetchState{Node: f.node, BrokerEpoch: f.broker, ReplicaState: *st})
	if p.replica.HighWatermark() > before || len(p.trims) > 0 {
		s.release(p, out)
	}
	if a.Code != event.CodeNone || a.Diverging {
		p.revoke(f)
		if a.Code == event.CodeOffsetOutOfRange || a.Diverging && p.replica.Assignment().Recovering {
			a.Producers = p.known(a.LogStart, knownBytes)
		}
		f.answer(a.ReplicaResponse)
		return
	}
	s.remember(f, p, st)
}

// remember keeps what was said of p until there is something to say.
func (s *Shard) remember(f *session, p *partition, st *event.ReplicaState) {
	listed := p.revoke(f)
	p.heard = append(p.heard, heard{by: f, state: *st, epoch: p.replica.Assignment().PartitionEpoch, listed: listed})
	s.grew(p)
}

// revoke forgets what was said of p in f, or in sessions that f took the place of. listed: it is among the news of f. What the follower said on its other
// stream stays: nobody knows which came later, and an answer that it does not wait for costs little.
func (p *partition) revoke(f *session) (listed bool) {
	x, _ := p.forget(f)
	p.heard = slices.DeleteFunc(p.heard, func(x heard) bool { return x.by.node == f.node && x.by.bulk == f.bulk })
	return x.listed
}

// refusesPatch says why a follower that has lost something does not get here what it wants.
func refusesPatch(p *partition, st *event.ReplicaState) event.Code {
	log := p.log.Log()
	switch {
	case st.Offset < 0 && len(p.log.Damaged()) > 0:
		return event.CodeKafkaStorageError // it would give up what it has for what is not here
	case !lacks(st):
		return event.CodeNone
	case p.replica.Role() != replica.Leader || p.replica.Epoch() != st.LeaderEpoch:
		return event.CodeNotLeaderOrFollower
	case st.Offset < log.Segments()[0].Base || st.Offset >= log.End(): // the blocks around the damage may have deleted records
		return event.CodeOffsetOutOfRange
	}
	return event.CodeNone
}

// answer has the next answer say a.
func (f *session) answer(a event.ReplicaResponse) { f.ready, f.urgent = append(f.ready, a), true }

// forget takes out what was said of p last in f. ok is false if that is answered, or if the node has said something in another session since.
func (p *partition) forget(f *session) (x heard, ok bool) {
	i := slices.IndexFunc(p.heard, func(x heard) bool { return x.by == f })
	if i < 0 {
		return heard{}, false
	}
	x = p.heard[i]
	p.heard = slices.Delete(p.heard, i, i+1)
	return x, true
}

// grew is told of every partition that may be news for followers, until the turn ends.
func (s *Shard) grew(p *partition) {
	if !p.grown && len(p.heard) > 0 {
		p.grown = true
		s.grown = append(s.grown, p)
	}
}

// offer notes for whom there is news of p. A change of its assignment is news: what was said before may count no more. But who follows another epoch
// hears of this one by itself, and asks anew.
func (s *Shard) offer(p *partition) {
	log := p.log.Log()
	for i := range p.heard {
		x := &p.heard[i]
		switch st := &x.state; {
		case p.replica.Epoch() != st.LeaderEpoch:
			continue
		case p.replica.Assignment().PartitionEpoch != x.epoch || log.End() > st.Offset || log.Start() > st.LogStart:
			x.by.urgent = true
		case p.replica.HighWatermark() > st.HighWatermark:
			x.by.until = min(x.by.until, s.now+tellWatermark)
		default:
			continue
		}
		if !x.listed {
			x.listed = true
			x.by.news = append(x.by.news, p)
		}
	}
}
