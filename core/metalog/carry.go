package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/raft"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// do carries out orders, and tells the machine of every change of the log that they made, until nothing more comes of it.
func (l *Log) do(orders []raft.Output, out *event.Buf) {
	for {
		for i := range orders {
			l.carry(&orders[i], out)
		}
		switch {
		case l.halted != "":
			return
		case l.regrouped:
			l.regrouped = false
			orders = l.votersMoved()
		case l.moved:
			l.moved = false
			orders = l.raft.LogMoved(l.now)
		default:
			return
		}
	}
}

func (l *Log) carry(o *raft.Output, out *event.Buf) {
	switch o.Kind {
	case raft.Persist:
		h := o.Hard
		number := l.store.SaveHard(func(hard *store.Hard) {
			hard.Term, hard.Vote, hard.VoteDirectory, hard.Amnesiac = h.Epoch, h.Vote.Node, h.Vote.Directory, h.Amnesiac
		}, out)
		l.saves = append(l.saves, save{number: number, generation: o.Generation})
	case raft.Send:
		l.send(o.Packet, out)
	case raft.AppendLeaderChange:
		l.open(o, out)
	case raft.AppendVoters:
		out.Hit("metalog/voters-changed")
		l.append(votersBatch(o.Offset, o.Epoch, l.wall, l.elect(o.Voters)), out)
	case raft.StorePiece:
		l.storePiece(o.Snapshot, o.Offset, out)
	case raft.Install:
		l.install(o.Snapshot, out)
	case raft.Append:
		l.take(o.Epoch, out)
	case raft.Truncate:
		out.Hit("metalog/truncated")
		l.store.Truncate(l.part, o.Offset, o.Epoch, out)
		l.moved, l.regrouped = true, l.marks.cut(o.Offset) || l.regrouped
	case raft.HighWatermark:
		l.store.HighWater(l.part, o.Offset, out)
	case raft.Halt:
		l.halted = o.Reason
	case raft.RoleChanged, raft.Refused: // for people
	}
}

// open appends the control batch that opens an epoch (KIP-595). It is a control record: the journal keeps room for those.
func (l *Log) open(o *raft.Output, out *event.Buf) {
	if l.hurt() {
		l.halted = "it was elected, and its log is damaged"
		return
	}
	voters := make([]event.NodeID, 0, len(l.Voters()))
	for _, v := range l.Voters() {
		voters = append(voters, v.Node)
	}
	l.store.EpochStart(l.part, o.Epoch, o.Offset, out)
	l.append(record.LeaderChange(o.Offset, o.Epoch, l.wall, l.cfg.Self.Node, voters, o.Granting), out)
}

// append appends a batch that lies at the log's end, and notes what it says if it is a control batch.
func (l *Log) append(b record.Batch, out *event.Buf) {
	l.store.Append(l.part, b, out)
	l.moved = true
	if n := len(l.marks.sets); b.Control() {
		l.marks.Apply(b)
		l.regrouped = l.regrouped || len(l.marks.sets) > n
	}
}

// votersMoved tells the machine who votes now.
func (l *Log) votersMoved() []raft.Output {
	n := len(l.marks.sets)
	if n == 0 {
		return l.raft.VotersMoved(l.now, -1, nil)
	}
	newest := l.marks.sets[n-1]
	ids := make([]event.VoterID, len(newest.voters))
	for i, v := range newest.voters {
		ids[i] = v.VoterID
	}
	return l.raft.VotersMoved(l.now, newest.offset, ids)
}

// elect is what the next record says: who votes, with what is known of where they listen, and who is awaited.
func (l *Log) elect(ids []event.VoterID) electorate {
	known, next := slices.Concat(l.joining, l.Voters()), electorate{voters: make([]event.Voter, len(ids))}
	for i, id := range ids {
		next.voters[i].VoterID = id
		if k := slices.IndexFunc(known, func(v event.Voter) bool { return v.VoterID == id }); k >= 0 {
			next.voters[i].Address = known[k].Address
		}
	}
	for _, n := range slices.Concat(l.Awaited(), l.replacing) {
		if !slices.ContainsFunc(ids, func(id event.VoterID) bool { return id.Node == n }) {
			next.awaited = append(next.awaited, n)
		}
	}
	return next
}

// AddVoter has the machine make a voter of an observer, RemoveVoter an observer of a voter: one at a time. Where why is empty, the change is
// committed when everything is that the log has by now.
func (l *Log) AddVoter(v event.Voter, out *event.Buf) (code event.Code, reason string) {
	l.joining = []event.Voter{v}
	orders, code, reason := l.raft.AddVoter(l.now, v.VoterID)
	l.do(orders, out)
	l.joining = nil
	return code, reason
}

// RemoveVoter is AddVoter's counterpart. With awaited, the log says that the node shall vote again, with another directory.
func (l *Log) RemoveVoter(id event.VoterID, awaited bool, out *event.Buf) (code event.Code, reason string) {
	if awaited {
		l.replacing = []event.NodeID{id.Node}
	}
	orders, code, reason := l.raft.RemoveVoter(l.now, id)
	l.do(orders, out)
	l.replacing = nil
	return code, reason
}

// Append appends a batch that was decided under the epoch of this leader, and reports whether there was room for it.
func (l *Log) Append(b record.Batch, out *event.Buf) bool {
	if l.hurt() || l.store.Room() < int64(len(b)) {
		out.Hit("metalog/no-room")
		return false
	}
	epoch, _ := l.raft.Leads()
	b.Stamp(l.End(), epoch)
	l.append(b, out)
	l.do(nil, out)
	return true
}

// take appends the records that came with an answer, as many as there is room for: the rest is fetched again. What is no continuation of
// this log, or newer than who sent it, is not taken.
func (l *Log) take(epoch int32, out *event.Buf) {
	// Nothing new: ask on, the leader holds the question back until there is something. One that was asked by the clock meanwhile is there already:
	// with two of them under way for ever, both sides would have twice the work.
	l.moved = len(l.came) == 0 && !l.late
	for rest := slices.Concat(l.came...); len(rest) > 0; {
		b, next, err := record.Parse(rest)
		if err != nil || b.BaseOffset() != l.End() || b.LeaderEpoch() < l.part.Log().LastEpoch() || b.LeaderEpoch() > epoch ||
			record.Verify(b) != nil {
			out.Hit("metalog/unfit-records")
			return
		}
		if l.hurt() || l.store.Room() < int64(len(b)) {
			out.Hit("metalog/no-room")
			return
		}
		l.append(b, out)
		rest = next
	}
}

// send lets a packet out: questions to their voter, answers to who asked.
func (l *Log) send(p event.Packet, out *event.Buf) {
	switch m := p.Message.(type) {
	case event.Vote, event.BeginQuorumEpoch, event.EndQuorumEpoch:
		l.Ask(p.To.Node, &p, out)
	case event.QuorumFetch, event.FetchSnapshot:
		l.fetching = l.Ask(p.To.Node, &p, out)
	case event.QuorumFetchReply:
		l.serve(p, m, out)
	case event.FetchSnapshotReply:
		l.sendPiece(p, out)
	default:
		out.Reply(p.RequestID, &p)
	}
}
