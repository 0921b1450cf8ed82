package event

import "fmt"

// String formats p as "sender>receiver message".
func (p Packet) String() string {
	return fmt.Sprintf("%d>%d %v", p.From.Node, p.To.Node, p.Message)
}

// String formats l as a suffix for a response's trace line.
func (l Leader) String() string {
	if l.Node == NoNode {
		return fmt.Sprintf(" in epoch %d", l.Epoch)
	}
	return fmt.Sprintf(" in epoch %d, led by %d", l.Epoch, l.Node)
}

func (m Vote) String() string {
	return fmt.Sprintf("%s of epoch %d, log ends at (%d, %d)",
		voteName(m.PreVote), m.ReplicaEpoch, m.LastOffsetEpoch, m.LastOffset)
}

func (m VoteReply) String() string {
	verdict := "rejected"
	if m.VoteGranted {
		verdict = "granted"
	}
	return fmt.Sprintf("%s of epoch %d %s%s%s", voteName(m.PreVote), m.ReplicaEpoch, verdict, errorSuffix(m.ErrorCode),
		m.Leader)
}

func (m BeginQuorumEpoch) String() string { return fmt.Sprintf("BeginQuorumEpoch %d", m.LeaderEpoch) }

func (m EndQuorumEpoch) String() string {
	return fmt.Sprintf("EndQuorumEpoch %d, successors %v", m.LeaderEpoch, m.PreferredSuccessors)
}

func (m QuorumEpochReply) String() string {
	return fmt.Sprintf("QuorumEpochReply %d%s%s", m.RequestEpoch, errorSuffix(m.ErrorCode), m.Leader)
}

func (m QuorumFetch) String() string {
	return fmt.Sprintf("Fetch in epoch %d from (%d, %d)", m.CurrentLeaderEpoch, m.LastFetchedEpoch, m.FetchOffset)
}

func (m QuorumFetchReply) String() string {
	s := fmt.Sprintf("fetched in epoch %d from (%d, %d)%s",
		m.RequestEpoch, m.LastFetchedEpoch, m.FetchOffset, errorSuffix(m.ErrorCode))
	if m.Diverging {
		s += fmt.Sprintf(" diverging at (%d, %d)", m.DivergingEpoch, m.DivergingEnd)
	}
	if m.Snapshot.End > 0 {
		s += fmt.Sprintf(" needs snapshot (%d, %d)", m.Snapshot.Epoch, m.Snapshot.End)
	}
	return fmt.Sprintf("%s, high watermark %d%s", s, m.HighWatermark, m.Leader)
}

func (m FetchSnapshot) String() string {
	return fmt.Sprintf("FetchSnapshot in epoch %d of (%d, %d) from byte %d",
		m.CurrentLeaderEpoch, m.Snapshot.Epoch, m.Snapshot.End, m.Position)
}

func (m FetchSnapshotReply) String() string {
	return fmt.Sprintf("snapshot (%d, %d) from byte %d of %d%s%s",
		m.Snapshot.Epoch, m.Snapshot.End, m.Position, m.Size, errorSuffix(m.ErrorCode), m.Leader)
}

func voteName(pre bool) string {
	if pre {
		return "PreVote"
	}
	return "Vote"
}

func errorSuffix(code Code) string {
	if code == CodeNone {
		return ""
	}
	return " error " + code.String()
}
