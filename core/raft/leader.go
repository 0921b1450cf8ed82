package raft

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// announce tells voters that did not fetch since the last time who leads. One of them may be in a larger epoch: its answer ends
// this one, and then it can follow somebody again.
func (r *Raft) announce() {
	for i := range r.voters {
		v := &r.voters[i]
		if v.id != r.cfg.Self && !v.fetched {
			r.send(v.id, event.BeginQuorumEpoch{LeaderEpoch: r.hard.Epoch})
		}
		v.fetched = false
	}
	if !r.alone() {
		// Who is silent for two of these periods is asked, and has answered before the fetch timeout of either side.
		r.timers.Set(retry, r.now+r.cfg.FetchTimeout/3)
	}
}

// serve answers a fetch. If the asker's log is a prefix of this one, all of it is flushed there and in this one's order: that
// counts, if a voter says so.
func (r *Raft) serve(p *event.Packet) {
	f := p.Message.(event.QuorumFetch)
	if f.FetchOffset < 0 {
		r.refuse(p, event.CodeOffsetOutOfRange, "it asks for what was never there")
		return
	}
	v := r.follower(p.From)
	v.fetched = true
	r.hear(v)
	if r.lacks(f) {
		a := r.fetchAnswer(f)
		a.Snapshot = r.log.Snapshot()
		r.reply(p, a)
		return
	}
	epoch, end := r.endOf(f.LastFetchedEpoch)
	if f.FetchOffset > 0 && (epoch < f.LastFetchedEpoch || end < f.FetchOffset) {
		a := r.fetchAnswer(f)
		a.Diverging, a.DivergingEpoch, a.DivergingEnd = true, epoch, max(end, 0)
		r.reply(p, a)
		return
	}
	if v.end = max(v.end, f.FetchOffset); f.FetchOffset >= v.goal {
		v.caught = max(v.caught, v.asked)
	}
	if v.asked, v.goal = r.now, r.log.End(); f.FetchOffset >= v.goal {
		v.caught = r.now
	}
	r.advance()
	r.reply(p, r.fetchAnswer(f))
	r.handOver()
}

// follower is who fetches, be it a voter or an observer.
func (r *Raft) follower(id event.VoterID) *peer {
	if v := r.member(id); v != nil {
		return v
	}
	return r.observer(id)
}

// fetchAnswer is the answer to f as far as it is the same for all.
func (r *Raft) fetchAnswer(f event.QuorumFetch) event.QuorumFetchReply {
	return event.QuorumFetchReply{
		AskedEpoch: f.CurrentLeaderEpoch, FetchOffset: f.FetchOffset, LastFetchedEpoch: f.LastFetchedEpoch,
		HighWatermark: r.hw, Leader: r.knows(),
	}
}

// hear notes that a voter follows. When a majority does, itself included, since it last was one, the leader has another fetch timeout. One
// that is cut off must end: its followers have elected another, and its clients wait in vain. One whose followers have slow disks must
// not: they fetch when they have flushed, and until then they answer to BeginQuorumEpoch.
func (r *Raft) hear(v *peer) {
	v.counted, v.seen = true, r.now
	counted := 0
	for i := range r.voters {
		if r.voters[i].counted || r.voters[i].id == r.cfg.Self {
			counted++
		}
	}
	if counted < quorum.Majority(len(r.voters)) || r.leaving || r.alone() {
		return
	}
	for i := range r.voters {
		r.voters[i].counted = false
	}
	r.timers.Set(contact, r.now+r.cfg.FetchTimeout)
}

// advance moves the high watermark to what a majority has flushed, if that reaches into the epoch of this leader. A record of an
// older epoch is not committed by its copies alone, but by one of this epoch behind it (Raft 5.4.2, figure 8).
func (r *Raft) advance() {
	r.ends = r.ends[:0]
	for i := range r.voters {
		end := r.voters[i].end
		if r.voters[i].id == r.cfg.Self {
			end = r.log.Flushed()
			if mutant.Enabled(mutant.RaftUnflushed) {
				end = r.log.End()
			}
		}
		r.ends = append(r.ends, end)
	}
	if mutant.Enabled(mutant.RaftRemovedCounts) {
		if r.member(r.cfg.Self) == nil {
			slices.Sort(r.ends)
			r.ends[0] = r.log.Flushed()
		}
	}
	hw := quorum.Committed(r.ends)
	inOwnEpoch := hw > r.start
	if mutant.Enabled(mutant.RaftOlderEpoch) {
		inOwnEpoch = true
	}
	if hw > r.hw && inOwnEpoch {
		r.setHW(hw)
	}
}

// setHW moves the high watermark and tells the caller.
func (r *Raft) setHW(hw int64) {
	if hw < r.hw || hw > r.log.End() || r.role == Leader && hw <= r.start {
		invariant.Violated("E-5: high watermark from %d to %d as %v, in a log that ends at %d", r.hw, hw, r.role, r.log.End())
	}
	r.hw = hw
	r.put(Output{Kind: HighWatermark, Offset: hw})
	if mutant.Enabled(mutant.RaftVotersOnCommit) {
		if r.changed < hw {
			r.regroup()
		}
	}
}

// lookAfter sets a leader's timers for new voters, and tells them who leads. The only voter has nobody to look after.
func (r *Raft) lookAfter() {
	if r.alone() {
		r.timers.Clear(contact)
		r.timers.Clear(retry)
		return
	}
	r.timers.SetEarlier(contact, r.now+r.cfg.FetchTimeout)
	r.announce()
}

// handOver resigns a leadership that is to end: of a leader that was removed, when that is committed; and of one that was asked to, when another
// voter has all of the log. That one wins at once.
func (r *Raft) handOver() {
	removed := r.member(r.cfg.Self) == nil && r.changed < r.hw
	has := func(v peer) bool { return v.id != r.cfg.Self && v.end >= r.log.End() }
	if removed || r.leaving && (r.alone() || slices.ContainsFunc(r.voters, has)) {
		r.resign()
	}
}

// resign gives the epoch up. Who holds most of the log is asked to stand first.
func (r *Raft) resign() {
	others := slices.DeleteFunc(slices.Clone(r.voters), func(v peer) bool { return v.id == r.cfg.Self })
	slices.SortStableFunc(others, func(v, w peer) int { return cmp.Compare(w.end, v.end) })
	end := event.EndQuorumEpoch{LeaderEpoch: r.hard.Epoch}
	for _, v := range others {
		end.PreferredSuccessors = append(end.PreferredSuccessors, v.id.Node)
	}
	r.enter(Resigned, event.NoNode)
	for _, v := range others {
		r.send(v.id, end)
	}
}
