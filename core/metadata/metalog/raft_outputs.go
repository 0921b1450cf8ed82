package metalog

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// applyOutputs executes Raft outputs and reports the resulting log changes back, until there are no more outputs.
func (l *Log) applyOutputs(outputs []raft.Output, out *event.Buf) {
	for {
		for i := range outputs {
			l.applyOutput(&outputs[i], out)
		}
		switch {
		case l.halted != "":
			return
		case l.votersChanged:
			l.votersChanged = false
			outputs = l.notifyVoters()
		case l.logChanged:
			l.logChanged = false
			outputs = l.raft.LogChanged(l.now)
		default:
			return
		}
	}
}

func (l *Log) applyOutput(o *raft.Output, out *event.Buf) {
	switch o.Kind {
	case raft.Persist:
		h := o.Hard
		number := l.store.SaveHard(func(hard *store.HardState) {
			hard.Term, hard.Vote, hard.VoteDirectory, hard.LostHardState = h.Epoch, h.Vote.Node, h.Vote.Directory,
				h.Lost
		}, out)
		// The store merges the changes that wait for one write, so a hung disk leaves at most two entries.
		l.saves = slices.DeleteFunc(l.saves, func(s pendingSave) bool { return s.number == number })
		l.saves = append(l.saves, pendingSave{number: number, generation: o.Generation})
	case raft.Send:
		l.send(o.Packet, out)
	case raft.AppendLeaderChange:
		out.Hit("metalog/elected")
		l.checkEpochDurable(o)
		l.appendLeaderChange(o, out)
	case raft.AppendVoters:
		out.Hit("metalog/voters-changed")
		l.append(votersBatch(o.Offset, o.Epoch, l.wall, l.buildVotersRecord(o.Voters)), out)
	case raft.StorePiece:
		l.storePiece(o.Snapshot, o.Offset, out)
	case raft.Install:
		l.installSnapshot(o.Snapshot, out)
	case raft.Append:
		l.checkEpochDurable(o)
		l.appendFetched(o.Epoch, out)
	case raft.Truncate:
		if hw := l.HighWatermark(); o.Offset < hw {
			invariant.Violated("ML-6: truncation to offset %d, below the high watermark %d", o.Offset, hw)
		}
		out.Hit("metalog/truncated")
		l.store.Truncate(l.part, o.Offset, o.Epoch, out)
		if mutant.Enabled(mutant.TruncatedVotersKept) {
			l.control.truncate(o.Offset)
		}
		l.logChanged, l.votersChanged = true, l.control.truncate(o.Offset) || l.votersChanged
	case raft.HighWatermark:
		l.store.HighWater(l.part, o.Offset, out)
	case raft.Halt:
		l.halted = o.Reason
	case raft.RoleChanged, raft.Rejected: // diagnostics only
	}
}

// checkEpochDurable checks ML-5 for an output that may append the first batch of its epoch.
func (l *Log) checkEpochDurable(o *raft.Output) {
	if durable := l.store.Hard().Term; o.Epoch > durable {
		invariant.Violated("ML-5: %v in epoch %d, but the durable epoch is %d", o.Kind, o.Epoch, durable)
	}
}

// appendLeaderChange appends the batch that starts an epoch (KIP-595). The journal reserves space for control
// records.
func (l *Log) appendLeaderChange(o *raft.Output, out *event.Buf) {
	if l.logDamaged() {
		l.halted = "this node was elected leader, but its log is damaged"
		return
	}
	voters := make([]event.NodeID, 0, len(l.Voters()))
	for _, v := range l.Voters() {
		voters = append(voters, v.Node)
	}
	l.store.EpochStart(l.part, o.Epoch, o.Offset, out)
	l.append(record.LeaderChange(o.Offset, o.Epoch, l.wall, l.cfg.Self.Node, voters, o.Granting), out)
}

// append appends a batch whose base offset is the log end, and applies it if it is a control batch.
func (l *Log) append(b record.Batch, out *event.Buf) {
	l.store.Append(l.part, b, out)
	l.logChanged = true
	if n := len(l.control.sets); b.Control() {
		l.control.Apply(b)
		l.votersChanged = l.votersChanged || len(l.control.sets) > n
	}
}

// notifyVoters passes the current voter set to Raft. If Raft has not seen the previous set, as after a restart or a
// fetch of several records, that one goes first: it determines whether this node's own removal is pending.
func (l *Log) notifyVoters() []raft.Output {
	n := len(l.control.sets)
	if n == 0 {
		l.votersOffset = -1
		return l.raft.VotersChanged(l.now, -1, nil)
	}
	set := l.control.sets[n-1]
	if n > 1 && l.control.sets[n-2].offset > l.votersOffset {
		set, l.votersChanged = l.control.sets[n-2], true
	}
	ids := make([]event.VoterID, len(set.voters))
	for i, v := range set.voters {
		ids[i] = v.VoterID
	}
	l.votersOffset = set.offset
	return l.raft.VotersChanged(l.now, set.offset, ids)
}

// buildVotersRecord returns the record for a new voter set, with the known addresses and the nodes yet to rejoin.
func (l *Log) buildVotersRecord(ids []event.VoterID) votersRecord {
	next := votersRecord{voters: make([]event.Voter, len(ids))}
	for i, id := range ids {
		next.voters[i] = event.Voter{VoterID: id, Address: cmp.Or(addressIn(l.joining, id.Node), l.Address(id.Node))}
	}
	for _, n := range slices.Concat(l.RejoiningVoters(), l.replacing) {
		if !slices.ContainsFunc(ids, func(id event.VoterID) bool { return id.Node == n }) {
			next.rejoining = append(next.rejoining, n)
		}
	}
	return next
}

// AddVoter promotes an observer to voter. Only one voter change may be pending. If reason is empty, the change was
// appended, and is committed once the high watermark reaches the current End.
func (l *Log) AddVoter(v event.Voter, out *event.Buf) (code event.Code, reason string) {
	l.joining = []event.Voter{v}
	outputs, code, reason := l.raft.AddVoter(l.now, v.VoterID)
	l.applyOutputs(outputs, out)
	l.joining = nil
	return code, reason
}

// AcceptsVoterChange reports whether AddVoter, or else RemoveVoter, would succeed. It changes nothing.
func (l *Log) AcceptsVoterChange(now event.Time, id event.VoterID, add bool) bool {
	return l.raft.AcceptsVoterChange(now, id, add)
}

// RemoveVoter demotes a voter to observer, with the same results as AddVoter. If rejoining is set, the log records
// that the node should be added again with its new directory.
func (l *Log) RemoveVoter(id event.VoterID, rejoining bool, out *event.Buf) (code event.Code, reason string) {
	if rejoining {
		l.replacing = []event.NodeID{id.Node}
	}
	outputs, code, reason := l.raft.RemoveVoter(l.now, id)
	l.applyOutputs(outputs, out)
	l.replacing = nil
	return code, reason
}

// Append stamps b with the next offset and the leader's epoch, and appends it. It returns false if the log is damaged
// or the store is full.
func (l *Log) Append(b record.Batch, out *event.Buf) bool {
	if l.logDamaged() || l.store.AppendCapacity() < int64(len(b)) {
		out.Hit("metalog/no-space")
		return false
	}
	epoch, _ := l.raft.Leads()
	if role := l.raft.Role(); role != raft.Leader {
		invariant.Violated("ML-4: append at offset %d as %v in epoch %d", l.End(), role, epoch)
	}
	b.Stamp(l.End(), epoch)
	l.append(b, out)
	l.applyOutputs(nil, out)
	return true
}

// appendFetched appends the records of the current fetch response. It stops at a batch that is invalid, does not
// continue the log, is newer than epoch, or does not fit; the rest is fetched again.
func (l *Log) appendFetched(epoch int32, out *event.Buf) {
	// After an empty response, fetch again immediately, since the leader long-polls. Skip that if the retry timer has
	// already sent a newer fetch, or two would stay in flight forever.
	l.logChanged = len(l.fetchedRecords) == 0 && !l.staleResponse
	for rest := slices.Concat(l.fetchedRecords...); len(rest) > 0; {
		b, next, err := record.Parse(rest)
		if err != nil || b.BaseOffset() != l.End() || b.LeaderEpoch() < l.part.Log().LastEpoch() ||
			b.LeaderEpoch() > epoch || record.Verify(b) != nil {
			out.Hit("metalog/records-invalid")
			return
		}
		if l.logDamaged() || l.store.AppendCapacity() < int64(len(b)) {
			out.Hit("metalog/no-space")
			return
		}
		l.append(b, out)
		rest = next
	}
}

// send emits a Raft packet as a request or a response.
func (l *Log) send(p event.Packet, out *event.Buf) {
	if leader, ok := namedLeader(&p); ok {
		p.LeaderAddress = l.Address(leader.Node)
	}
	switch m := p.Message.(type) {
	case event.Vote, event.BeginQuorumEpoch, event.EndQuorumEpoch:
		l.SendRequest(p.To.Node, &p, out)
	case event.QuorumFetch, event.FetchSnapshot:
		l.lastFetchID = l.SendRequest(p.To.Node, &p, out)
	case event.QuorumFetchReply:
		l.serveFetch(p, m, out)
	case event.FetchSnapshotReply:
		l.sendPiece(p, out)
	default:
		out.Reply(p.RequestID, &p)
	}
}
