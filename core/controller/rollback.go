package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// validateSuccessor checks the follower to which the leader of p yields because it is ahead. The leader has compared
// the logs, so the follower need not be electable, but it must be the process that the leader has seen.
func validateSuccessor(im *metadata.Image, tp event.TP, p *metadata.Partition, m *event.ISRMember) event.Code {
	switch {
	case m.Node == p.Leader || !slices.Contains(p.Replicas, m.Node):
		return event.CodeInvalidRequest
	case !canHost(im, m.Node, tp) || im.Broker(m.Node).Epoch != m.BrokerEpoch:
		return event.CodeIneligibleReplica
	}
	return event.CodeNone
}

// electSuccessor makes n the leader. One from outside the ISR becomes its only member, like a leader from the ELR.
func (s *partitionChange) electSuccessor(n event.NodeID) {
	s.leader = n
	if !slices.Contains(s.isr, n) {
		s.setISR([]event.NodeID{n})
	}
}
