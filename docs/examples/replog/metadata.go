package replog

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/replica"
)

// Command is a record of the Raft log. Every node applies the same commands, and so derives the same assignments. A
// command with neither Elect nor ISR only registers its sender.
type Command struct {
	Node           event.NodeID // the sender
	BrokerEpoch    int64
	PartitionEpoch int32          // of the assignment to change
	Elect          bool           // the sender asks to lead
	ISR            []event.NodeID // the ISR that the leader proposes
}

// apply returns the assignment that follows a.
func (c Command) apply(a event.Assignment) event.Assignment {
	switch {
	case c.PartitionEpoch != a.PartitionEpoch: // The command is late or repeated.
	case c.Elect && slices.Contains(a.ISR, c.Node): // Only the ISR is sure to have every committed record.
		a.Leader, a.LeaderBrokerEpoch = c.Node, c.BrokerEpoch
		a.LeaderEpoch++
		a.PartitionEpoch++
	case c.ISR != nil:
		// A smaller ISR could commit nothing, and would leave no node to take over.
		if len(c.ISR) >= minISR && slices.Contains(c.ISR, a.Leader) {
			a.ISR = c.ISR
		}
		a.PartitionEpoch++ // The leader waits for a new epoch even after a rejection.
	}
	return a
}

// sendCommand sends the Raft leader the command that is due, if any.
func (n *Node) sendCommand(now event.Time) {
	c := Command{Node: n.cfg.ID, BrokerEpoch: n.local.BrokerEpoch, PartitionEpoch: n.assignment.PartitionEpoch}
	n.replica.ProposeISRChange(now)
	proposal, pending := n.replica.PendingProposal()
	switch {
	case !n.registered:
	case pending:
		c.ISR = []event.NodeID{}
		for _, member := range proposal.ISR {
			c.ISR = append(c.ISR, member.Node)
		}
	case n.replica.Role() != replica.Leader && now-n.lastContact > timeout:
		c.Elect = true
	default:
		return
	}
	if leader := n.raft.Leader().Node; leader != event.NoNode {
		n.cfg.Send(Message{To: leader, Command: &c})
	}
}

func (n *Node) appendCommand(now event.Time, c Command) error {
	epoch, leads := n.raft.Leads()
	if !leads {
		return nil // The sender retries.
	}
	if err := writeJSON(n.metadata, epoch, c); err != nil {
		return err
	}
	return n.applyOutputs(now, n.raft.LogChanged(now), nil)
}

// applyOutputs performs Raft's outputs in order. fetched has the batches of the message that caused them.
func (n *Node) applyOutputs(now event.Time, outputs []raft.Output, fetched []byte) error {
	end := n.metadata.End()
	for _, o := range outputs {
		var err error
		switch o.Kind {
		case raft.Persist:
			n.local.Hard, n.generation = o.Hard, o.Generation
			err = writeJSON(n.state, 0, n.local)
		case raft.Send:
			err = n.sendPacket(o.Packet)
		case raft.AppendLeaderChange:
			err = writeJSON(n.metadata, o.Epoch, Command{Node: event.NoNode})
		case raft.Append:
			err = n.metadata.writeBatches(parseBatches(fetched)...)
		case raft.Truncate:
			err = n.metadata.truncate(o.Offset)
		case raft.HighWatermark:
			err = n.applyCommands(now, o.Offset)
		case raft.Halt:
			err = fmt.Errorf("the metadata log of node %d has halted: %s", n.cfg.ID, o.Reason)
		}
		if err != nil {
			return err
		}
	}
	if n.metadata.End() != end {
		return n.applyOutputs(now, n.raft.LogChanged(now), nil)
	}
	return n.applyValues()
}

func (n *Node) sendPacket(p event.Packet) (err error) {
	m := Message{To: p.To.Node, Raft: &p}
	if r, ok := p.Message.(event.QuorumFetchReply); ok && r.ErrorCode == event.CodeNone && !r.Diverging {
		m.Batches, err = n.metadata.readBatches(r.FetchOffset, maxFetchRecords)
		if err != nil {
			return err
		}
	}
	n.cfg.Send(m)
	return nil
}

// applyCommands applies the commands below the high watermark hw, and gives the replica the resulting assignment.
func (n *Node) applyCommands(now event.Time, hw int64) error {
	for ; n.appliedMetadata < hw; n.appliedMetadata++ {
		var c Command
		if err := readJSON(n.metadata, n.appliedMetadata, &c); err != nil {
			return err
		}
		n.assignment = c.apply(n.assignment)
		if c.Node == n.cfg.ID && c.BrokerEpoch == n.local.BrokerEpoch {
			n.registered = true
		}
	}
	if !n.registered {
		// The assignment may be older than the data, and name a deposed leader that lacks committed records.
		return nil
	}
	if n.assignment.LeaderEpoch != n.replica.Epoch() {
		n.lastContact = now
		clear(n.waiting) // The new leader may have other records at these offsets.
	}
	n.replica.Assign(now, n.assignment, n.local.BrokerEpoch)
	return nil
}
