package shard

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// stream is what this shard asks one shard of another broker about: the partitions that are led there and have a replica here. One question is
// under way, and the next one is asked when everything that the answer brought is on the disk: it says so.
//
//	ask: "all to 120, flushed to 120" --> [ the leader holds it back until there is news ] --> answer: [120, 150)
//	   ^                                                                                        |
//	   +-------- [120, 150) is durable <-------- appended to the turn's flush group <-----------+
//
// A question names the partitions that have changed, and the leader remembers the others: see session. Who changes while a question is held back does
// not wait for that: a second one is asked, and the leader answers the first at once.
type stream struct {
	leader  event.NodeID
	address string
	shard   uint8
	bulk    bool             // of partitions that have much to copy
	size    int              // partitions that follow on it
	session int32            // that the questions belong to
	epoch   int32            // of the next question; 0: it begins the session
	asks    []uint64         // questions without an answer, oldest first
	changed []*partition     // that the leader is to hear of
	hasty   event.Time       // when it is to hear of them though it has not answered the last question; Never for none
	next    event.Time       // no question before this
	behind  int              // partitions with something that is ordered and not durable
	heard   event.Time       // when the leader answered last; at first, when the stream began
	sound   []store.Scrubbed // that the leader is to compare
}

// following is what a partition has to do with its stream.
type following struct {
	stream  *stream            // nil for none
	said    event.ReplicaState // what its leader heard last
	asked   bool               // and has not answered
	changed bool               // it is in stream.changed
	behind  bool               // it counts in stream.behind
	again   event.Time         // it is not named before this
}

// Bounds of followers.
const (
	// holdAnswer is how long a leader may hold an answer back, at most.
	holdAnswer = 500 * event.Millisecond
	// askAgain is the pause behind an answer that brought nothing but an error, or that never came.
	askAgain = 20 * event.Millisecond
	// fetchBytes bounds the records of one answer.
	fetchBytes = 4 << 20
	// mostAsks is how many questions of one stream may be without an answer.
	mostAsks = 2
)

// enlist has p follow the leader that its assignment names, if it is a follower.
func (s *Shard) enlist(p *partition) {
	a := p.replica.Assignment()
	follows := p.replica.Role() == replica.Follower && a.Leader >= 0 && a.LeaderAddress != ""
	p.bulk = p.bulk && !p.replica.InSync()
	there := func(st *stream) bool {
		return st.leader == a.Leader && st.address == a.LeaderAddress && st.shard == a.LeaderShard && st.bulk == p.bulk
	}
	if p.stream != nil && (!follows || !there(p.stream)) {
		s.desert(p)
	}
	if !follows {
		return
	}
	if p.stream == nil {
		i := slices.IndexFunc(s.streams, there)
		if i < 0 {
			i = len(s.streams)
			s.streams = append(s.streams, &stream{leader: a.Leader, address: a.LeaderAddress, shard: a.LeaderShard, bulk: p.bulk, heard: s.now})
			if p.bulk {
				s.streams[i].next = s.resting
			}
			s.beginSession(s.streams[i])
		}
		p.stream = s.streams[i]
		p.stream.size++
	}
	p.again = 0
	s.tellLeader(p)
}

// desert takes p out of its stream. Its leader speaks of it once more at most. A stream without partitions goes: what it has asked is nobody's
// business any more.
func (s *Shard) desert(p *partition) {
	st := p.stream
	if st == nil {
		return
	}
	if p.changed {
		st.changed = slices.DeleteFunc(st.changed, func(q *partition) bool { return q == p })
	}
	if p.behind {
		st.behind--
	}
	p.following = following{}
	if st.size--; st.size == 0 {
		s.streams = slices.DeleteFunc(s.streams, func(x *stream) bool { return x == st })
	}
}

// tellLeader has the next question say how far p has come, unless the leader knows.
func (s *Shard) tellLeader(p *partition) {
	if p.stream == nil {
		return
	}
	p.stream.hasty = s.now
	if !p.changed {
		p.changed = true
		p.stream.changed = append(p.stream.changed, p)
	}
}

// pace has the stream of p wait as long as something that was ordered of its log is not durable.
func (s *Shard) pace(p *partition) {
	behind := p.stream != nil && !p.log.Settled()
	switch {
	case behind && !p.behind:
		p.stream.behind++
	case !behind && p.behind:
		p.stream.behind--
	}
	p.behind = behind
}

// beginSession forgets what was asked and said, and names every partition with the next question.
func (s *Shard) beginSession(st *stream) {
	s.sessions = s.sessions%math.MaxInt32 + 1
	st.session, st.epoch, st.asks = s.sessions, 0, nil
	for _, sp := range s.store.Partitions() {
		if p := s.partitions[sp.TP()]; p != nil && p.stream == st {
			p.asked = false
			s.tellLeader(p)
		}
	}
}

// due is when a stream may ask next.
func (st *stream) due() event.Time {
	switch {
	case st.behind > 0 || len(st.asks) == mostAsks:
		return event.Never
	case len(st.asks) > 0 || st.epoch == 0:
		return max(st.next, st.hasty)
	}
	return st.next
}

// fetch asks on every stream that may go on.
func (s *Shard) fetch(out *event.Buf) {
	if s.store.State() != store.Ready {
		return
	}
	for _, st := range s.streams {
		if s.now >= st.due() {
			s.ask(st, out)
		}
	}
}

// fetchDue is when fetch has something to do though nothing happens.
func (s *Shard) fetchDue() event.Time {
	due := event.Never
	if s.store.State() != store.Ready {
		return due
	}
	for _, st := range s.streams {
		due = min(due, max(st.due(), s.now))
	}
	return due
}

// ask tells a leader how far the partitions that have changed have come here.
func (s *Shard) ask(st *stream, out *event.Buf) {
	if st.epoch == math.MaxInt32 {
		s.beginSession(st)
	}
	named := s.confess(st, out)
	if len(named) == 0 && (len(st.asks) > 0 || st.epoch == 0) {
		return // the leader was asked already, or has heard of nothing yet
	}
	size := int64(fetchBytes)
	if st.bulk {
		size = s.cfg.Bulk
	}
	s.asked++
	seq := uint64(event.NewIOID(s.cfg.Store.Machine, s.asked))
	out.SendRequest(st.leader, st.address, seq, &event.ReplicaFetch{
		Node: s.cfg.Node, BrokerEpoch: s.broker, From: s.cfg.Store.Machine.Index, To: st.shard, Bulk: st.bulk, Session: st.session,
		Epoch: st.epoch, MaxWait: holdAnswer, MaxBytes: int32(size), Partitions: named, Ranges: s.ranges(st),
	})
	st.asks = append(st.asks, seq)
	st.epoch++
}

// confess lists how far the partitions that have changed have come. Those that wait for something are told of later.
func (s *Shard) confess(st *stream, out *event.Buf) []event.ReplicaState {
	out.Touch(len(st.changed))
	named := make([]event.ReplicaState, 0, len(st.changed))
	waiting := st.changed[:0]
	st.hasty = event.Never
	for _, p := range st.changed {
		f, ok := p.replica.NextFetch()
		wait := false
		if len(p.log.Damaged()) > 0 {
			if ok = ok && s.spare(p); ok {
				if f.ReplicaState, wait = s.wants(p, &f.ReplicaState, out); wait {
					p.again = s.now + askAgain/4 // it may be seconds: direct writes wait for a checkpoint
				}
			}
		}
		switch {
		case !ok:
			p.changed = false // and it is not followed until its assignment changes
		case wait || s.now < p.again || !s.store.Made(p.log) && !mutant.Enabled(mutant.CopyUnmade):
			waiting = append(waiting, p)
			st.hasty = min(st.hasty, max(p.again, s.now+event.Millisecond))
		case p.asked && p.said == f.ReplicaState:
			p.changed = false
		default:
			p.said, p.asked, p.changed = f.ReplicaState, true, false
			named = append(named, p.said)
		}
	}
	clear(st.changed[len(waiting):])
	st.changed = waiting
	return named
}

// onAnswered takes the answer to a question of a stream, or the news that there is none.
func (s *Shard) onAnswered(ev *event.Event, out *event.Buf) {
	i := slices.IndexFunc(s.streams, func(st *stream) bool { return slices.Contains(st.asks, ev.RequestID.Seq) })
	if i < 0 {
		return // its partitions have other leaders by now, or its session is over
	}
	st := s.streams[i]
	st.asks = slices.DeleteFunc(st.asks, func(seq uint64) bool { return seq == ev.RequestID.Seq })
	m, ok := ev.Body.(*event.ReplicaFetched)
	switch {
	case !ok:
		out.Hit("shard/leader-silent")
		st.next = s.now + askAgain
		s.beginSession(st)
		return
	case m.Code != event.CodeNone:
		out.Hit("shard/session-refused")
		s.beginSession(st)
		return
	}
	st.heard = s.now
	s.rest(st, m.Partitions)
	out.Touch(len(m.Partitions))
	for i := range m.Partitions {
		a := &m.Partitions[i]
		p := s.partitions[a.TP]
		if p == nil || p.stream != st || a.Offset != p.said.Offset || a.LastEpoch != p.said.LastEpoch {
			continue // it follows another leader by now, or this one has heard more since
		}
		p.asked = false
		switch {
		case s.store.State() != store.Ready:
		case len(p.log.Damaged()) > 0:
			s.mend(p, a, out)
		default:
			s.obey(p, m.BrokerEpoch, a, out)
		}
		s.tellLeader(p)
	}
}
