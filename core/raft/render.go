package raft

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// String renders an order in one line, for traces and scripts.
func (o Output) String() string {
	switch o.Kind {
	case Persist:
		return "persist " + o.Hard.String()
	case Send:
		return "send " + o.Packet.String()
	case AppendLeaderChange:
		return fmt.Sprintf("append leader change at %d, voted for by %v", o.Offset, o.Granting)
	case AppendVoters:
		return fmt.Sprintf("append voters %s at %d", nodes(o.Voters), o.Offset)
	case StorePiece:
		return fmt.Sprintf("store what came of snapshot (%d, %d) at byte %d", o.Snapshot.Epoch, o.Snapshot.End, o.Offset)
	case Install:
		return fmt.Sprintf("install snapshot (%d, %d)", o.Snapshot.Epoch, o.Snapshot.End)
	case Append:
		return "append what came"
	case Truncate:
		return fmt.Sprintf("truncate to %d", o.Offset)
	case HighWatermark:
		return fmt.Sprintf("high watermark %d", o.Offset)
	case RoleChanged:
		return fmt.Sprintf("%s%s", o.Role, event.Leader{Node: o.Leader, Epoch: o.Epoch})
	case Refused:
		return fmt.Sprintf("refused %s: %s", o.Packet, o.Reason)
	}
	return "halt: " + o.Reason
}

// nodes names voters by their nodes.
func nodes(voters []event.VoterID) string {
	var list []event.NodeID
	for _, v := range voters {
		list = append(list, v.Node)
	}
	return fmt.Sprint(list)
}

// String renders a hard state.
func (h HardState) String() string {
	s := fmt.Sprintf("epoch %d", h.Epoch)
	if !h.Vote.Nobody() {
		s += fmt.Sprintf(", vote for %d", h.Vote.Node)
	}
	if h.Amnesiac {
		s += ", amnesiac"
	}
	return s
}
