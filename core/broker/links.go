package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Heartbeats show only that a broker can reach the active controller. Other broken links are found as follows
// (docs/internals/design/replication.md#broken-links):
//
//	broker A                       broker B         active controller
//	  | --replica fetch, relay--X     |                  |
//	  | --Introduce-------------X     |                  |   repeated until B responds
//	  | --BrokerHeartbeat{Unreachable: B}--------------> |   demotes B: moves its leaderships to other replicas

// suspect is a broker to which a request has failed, and which has not responded to a probe since.
type suspect struct {
	node event.NodeID
	seq  uint64 // sequence number of the probe in flight; 0 for none
	// intervals counts the heartbeat intervals since the first probe. Unlike a duration, it does not grow while this
	// broker is paused with the response already in its socket.
	intervals int
}

// suspects are the brokers that this broker is probing.
type suspects []suspect

// probeBytes is the padding of the response to a probe. It exceeds a jumbo frame, so that a probe fails on a link that
// loses only large packets. The request stays small, because heartbeats follow it on the same connection.
const probeBytes = 10 << 10

// probePadding returns the padding of the response to m.
func probePadding(m *event.Introduce) []byte {
	if mutant.Enabled(mutant.ProbeUnpadded) {
		return nil
	}
	if !m.Probe {
		return nil
	}
	return make([]byte, probeBytes)
}

// unreachable returns the suspects to report to the active controller. They have failed to respond for more than a
// session timeout, so a broker that is merely down or hung is fenced first.
func (ss suspects) unreachable(times *quorumTimes) (nodes []event.NodeID) {
	for _, s := range ss {
		if s.intervals > times.intervalsIn(times.session) {
			nodes = append(nodes, s.node)
		}
	}
	return nodes
}

// onPeerFailed starts to probe broker n. The failure alone proves nothing: a busy shard lets fetches time out too.
func (mm *metadataManager) onPeerFailed(n event.NodeID) {
	// A future replica may fetch from its own broker.
	if n != mm.node && !slices.ContainsFunc(mm.suspects, func(s suspect) bool { return s.node == n }) {
		mm.suspects = append(mm.suspects, suspect{node: n})
	}
}

// probeSuspects runs once per heartbeat interval. A probe waits for neither a disk nor a shard.
func (mm *metadataManager) probeSuspects(out *event.Buf) {
	mm.suspects = slices.DeleteFunc(mm.suspects, func(s suspect) bool { return mm.image.Broker(s.node) == nil })
	for i := range mm.suspects {
		s := &mm.suspects[i]
		s.intervals++
		if s.seq == 0 {
			s.seq = mm.log.SendRequest(s.node, &event.Introduce{Self: mm.self(), Cluster: mm.cluster, Probe: true}, out)
		}
	}
}

// onProbeResponse handles the result of a probe and reports whether ev was one.
func (mm *metadataManager) onProbeResponse(ev *event.Event) bool {
	i := slices.IndexFunc(mm.suspects, func(s suspect) bool { return s.seq != 0 && s.seq == ev.RequestID.Seq })
	switch {
	case i < 0:
		return false
	case ev.Body == nil:
		mm.suspects[i].seq = 0
	default:
		mm.suspects = slices.Delete(mm.suspects, i, i+1)
	}
	return true
}
