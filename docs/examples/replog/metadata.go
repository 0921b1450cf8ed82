package replog

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/replica"
)

// Command is a record of the Raft log. Every node applies the same commands, and so derives the same image.
type Command struct {
	Sender         event.VoterID
	BrokerEpoch    int64
	PartitionEpoch int32           // of the assignment to change; -1 in Raft's own records
	Register       uint64          // the incarnation that asks for a broker epoch
	Elect          bool            // the sender asks to lead
	ISR            []event.NodeID  // the ISR that the leader proposes
	Voters         []event.VoterID // set in a voters record
}

// image is the committed metadata.
type image struct {
	event.Assignment
	disks [3]event.VoterID // as last registered
}

func newImage(disks [3]event.VoterID) image {
	nodes := []event.NodeID{0, 1, 2}
	return image{disks: disks, Assignment: event.Assignment{
		Leader: event.NoNode, Replicas: nodes, ISR: nodes, Limits: event.TopicLimits{MinInsyncReplicas: minISR},
	}}
}

// apply applies c, unless that is late or repeated.
func (a *image) apply(c Command) (applied bool) {
	if c.PartitionEpoch != a.PartitionEpoch {
		return false
	}
	switch node := c.Sender.Node; {
	case c.Sender != a.disks[node]: // The new disk is empty, and the leader must forget the progress of the old one.
		a.disks[node] = c.Sender
		a.ISR = slices.DeleteFunc(slices.Clone(a.ISR), func(n event.NodeID) bool { return n == node })
		a.Leader = event.NoNode
		a.LeaderEpoch++
	case c.Elect && slices.Contains(a.ISR, node): // Only the ISR is sure to have every committed record.
		a.Leader, a.LeaderBrokerEpoch = node, c.BrokerEpoch
		a.LeaderEpoch++
	case len(c.ISR) >= minISR && slices.Contains(c.ISR, a.Leader): // A smaller ISR could commit nothing.
		a.ISR = c.ISR
	case c.Elect: // A new epoch would only make the request of an eligible node late.
		return false
	}
	a.PartitionEpoch++ // A leader waits for it even after a rejection.
	return true
}

// sendCommand sends the Raft leader the command that is due, if any.
func (n *Node) sendCommand(now event.Time) {
	c := Command{Sender: n.super.Self, BrokerEpoch: n.brokerEpoch, PartitionEpoch: n.image.PartitionEpoch}
	n.replica.ProposeISRChange(now)
	proposal, pending := n.replica.PendingProposal()
	switch {
	case n.brokerEpoch == 0:
		c.Register = n.incarnation
	case pending:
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
	if err := n.writeCommand(epoch, c); err != nil {
		return err
	}
	return n.reportMetadata(now)
}

// applyOutputs performs Raft's outputs in order. received is the message that caused them, if any.
func (n *Node) applyOutputs(now event.Time, outputs []raft.Output, received Message) error {
	changed := false
	for _, o := range outputs {
		var err error
		switch o.Kind {
		case raft.Persist:
			n.super.Hard, n.generation = o.Hard, o.Generation
		case raft.Send:
			err = n.sendPacket(now, o.Packet, received.Raft)
		case raft.AppendLeaderChange, raft.AppendVoters:
			err = n.writeCommand(o.Epoch, Command{PartitionEpoch: -1, Voters: o.Voters})
			changed = true
		case raft.Append:
			err = n.metadata.writeBatches(parseBatches(received.Batches)...)
			changed = true // even without batches, so that the follower fetches again at once
		case raft.Truncate:
			err = n.truncate(n.metadata, o.Offset)
			changed = true
		case raft.HighWatermark:
			err = n.applyCommands(now, o.Offset)
		case raft.Halt:
			err = fmt.Errorf("the metadata log of node %d has halted: %s", n.id, o.Reason)
		}
		if err != nil {
			return err
		}
	}
	if changed {
		return n.reportMetadata(now)
	}
	return nil
}

// sendPacket sends p, unless it would be an empty response to the fetch just received. received may be nil.
func (n *Node) sendPacket(now event.Time, p event.Packet, received *event.Packet) (err error) {
	m := Message{To: p.To.Node, Raft: &p}
	if r, ok := p.Message.(event.QuorumFetchReply); ok && r.ErrorCode == event.CodeNone && !r.Diverging {
		if received != nil && !n.hasMetadataNews(*received) {
			n.hold(heldFetch{
				from: m.To, log: n.metadata, deadline: now + maxWait,
				hasNews: func() bool { return n.hasMetadataNews(*received) },
				respond: func(now event.Time) error {
					return n.applyOutputs(now, n.raft.RetryFetch(now, *received), Message{})
				},
			})
			return nil
		}
		m.Batches, err = n.metadata.readBatches(r.FetchOffset, maxFetchRecords)
		if err != nil {
			return err
		}
	}
	n.cfg.Send(m)
	return nil
}

// hasMetadataNews reports whether a response to the fetch in p would tell the follower anything.
func (n *Node) hasMetadataNews(p event.Packet) bool {
	fetch := p.Message.(event.QuorumFetch)
	_, leads := n.raft.Leads()
	return !leads || n.metadata.End() > fetch.FetchOffset || n.raft.HighWatermark() > fetch.HighWatermark
}

// applyCommands applies the commands below the high watermark hw, and gives the replica the resulting assignment.
func (n *Node) applyCommands(now event.Time, hw int64) error {
	for ; n.appliedMetadata < hw; n.appliedMetadata++ {
		c, err := n.readCommand(n.appliedMetadata)
		if err != nil {
			return err
		}
		applied := n.image.apply(c)
		if applied && c.Register == n.incarnation {
			// This is higher than at any earlier start, even on another disk.
			n.brokerEpoch = int64(n.image.PartitionEpoch)
		}
	}
	if n.brokerEpoch == 0 {
		// The assignment may be older than the data, and name a deposed leader that lacks committed records.
		return nil
	}
	isNewEpoch := n.image.LeaderEpoch != n.replica.Epoch()
	n.replica.Assign(now, n.image.Assignment, n.brokerEpoch)
	if isNewEpoch {
		n.lastContact = now
		clear(n.waiting) // The new leader may have other records at these offsets.
		n.sendFetch(now)
	}
	return nil
}

func (n *Node) writeCommand(epoch int32, c Command) error {
	value, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return n.metadata.writeValue(epoch, value)
}

func (n *Node) readCommand(offset int64) (c Command, err error) {
	value, err := n.metadata.readValue(offset)
	if err != nil {
		return c, err
	}
	err = json.Unmarshal(value, &c)
	return c, err
}
