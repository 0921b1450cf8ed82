package raft

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// String formats the output as one line, for traces and test scripts.
func (o Output) String() string {
	switch o.Kind {
	case Persist:
		return "persist " + o.Hard.String()
	case Send:
		return "send " + o.Packet.String()
	case AppendLeaderChange:
		return fmt.Sprintf("append leader change at %d, voted for by %v", o.Offset, o.Granting)
	case AppendVoters:
		return fmt.Sprintf("append voters %s at %d", formatVoters(o.Voters), o.Offset)
	case StorePiece:
		return fmt.Sprintf("store piece of snapshot (%d, %d) at byte %d", o.Snapshot.Epoch, o.Snapshot.End, o.Offset)
	case Install:
		return fmt.Sprintf("install snapshot (%d, %d)", o.Snapshot.Epoch, o.Snapshot.End)
	case Append:
		return "append fetched records"
	case Truncate:
		return fmt.Sprintf("truncate to %d", o.Offset)
	case HighWatermark:
		return fmt.Sprintf("high watermark %d", o.Offset)
	case RoleChanged:
		return fmt.Sprintf("%s%s", o.Role, event.Leader{Node: o.Leader, Epoch: o.Epoch})
	case Rejected:
		return fmt.Sprintf("rejected %s: %s", o.Packet, o.Reason)
	}
	return "halt: " + o.Reason
}

// formatVoters lists the voters' node IDs.
func formatVoters(voters []event.VoterID) string {
	var list []event.NodeID
	for _, v := range voters {
		list = append(list, v.Node)
	}
	return fmt.Sprint(list)
}

// String formats the hard state for traces.
func (h HardState) String() string {
	s := fmt.Sprintf("epoch %d", h.Epoch)
	if !h.Vote.IsZero() {
		s += fmt.Sprintf(", vote for %d", h.Vote.Node)
	}
	if h.Lost {
		s += ", hard state lost"
	}
	return s
}
