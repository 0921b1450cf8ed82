package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
)

// Controlled shutdown: a cluster member keeps serving until its leaderships have moved, so that clients do not have
// to wait for a dead leader to be detected.
//
//	this broker                                active controller
//	  | --BrokerHeartbeat{WantShutdown}--------> |   elects new leaders, removes the broker from all ISRs
//	  | <----------------------metadata log----- |
//	  |   shards and routers apply the change and redirect clients
//	  | --BrokerHeartbeat{WantShutdown}--------> |   fences the broker
//	  |   shards stop
//
// Without a controller, the broker stops after a timeout, or immediately if a majority of voters is unreachable. When
// several brokers shut down together, the quorum leader goes last.

// advanceControlledShutdown requests the leadership transfer and stops the shards once it is done or cannot be done
// (K-9). It reports whether it made progress.
func (h *home) depart(out *event.Buf) bool {
	if late := h.now >= h.leaving || h.deserted(); late || h.dismissed() {
		if late {
			out.Hit("broker/left-unheard")
		}
		h.quit(out)
		return true
	}
	if h.now < h.pulse.next {
		return false
	}
	h.pulse.next = h.now + h.times.heartbeat/5
	_, leads := h.log.Leads()
	switch leader := h.log.Leader().Node; {
	case leads && !departs(h.image.Broker(h.node)):
		h.desk.leaves(h.node)
		return true
	case !leads && leader != event.NoNode:
		b := h.heartbeat()
		b.WantStop = !departs(h.image.Broker(h.node)) // announceShutdown sends the second request
		h.log.Ask(leader, b, out)
	}
	return false
}

// announceShutdown sends a final heartbeat and resigns quorum leadership, so that neither fencing nor the election
// has to wait for a timeout.
func (h *home) leave(out *event.Buf) {
	if len(h.quorum) <= 1 {
		return
	}
	_, leads := h.log.Leads()
	if leader := h.log.Leader().Node; h.phase == serving && !leads && leader != event.NoNode {
		b := h.heartbeat()
		b.WantStop = true
		h.log.Ask(leader, b, out)
	}
	h.log.Resign(h.now, out)
}

// trackReachability updates the list of unreachable peers from the result of a request.
func (h *home) reach(ev *event.Event) {
	i := slices.Index(h.absent, ev.Peer)
	switch gone := ev.Body == nil && ev.Status == event.StatusNotFound; {
	case gone && i < 0:
		h.absent = append(h.absent, ev.Peer)
	case ev.Body != nil && i >= 0:
		h.absent = slices.Delete(h.absent, i, i+1)
	}
}

// quorumUnreachable reports whether fewer than a majority of the voters are reachable.
func (h *home) deserted() bool {
	there, voters := 0, h.log.Voters()
	for _, v := range voters {
		if !slices.Contains(h.absent, v.Node) {
			there++
		}
	}
	return there < quorum.Majority(len(voters))
}

// isInactive reports whether b is fenced or in controlled shutdown.
func departs(b *metadata.Broker) bool { return b.ControlledStop || b.Fenced }

// handoverComplete reports whether all local state machines know the new leaders. The active controller also waits
// for other brokers' controlled shutdowns.
func (h *home) dismissed() bool {
	p := &h.publishing
	if p.stage != published || p.image != h.image || !departs(p.image.Broker(h.node)) {
		return false
	}
	if _, leads := h.log.Leads(); !leads {
		return true
	}
	for b := range p.image.Brokers() {
		if b.Node != h.node && b.ControlledStop && !b.Fenced && !h.desk.sight(b.Node, h.now).gone {
			return false
		}
	}
	return !h.desk.round.open && len(h.desk.leavers) == 0
}

// nextShutdownDeadline returns when controlled shutdown times out, or Never if it is not in progress.
func (h *home) leaveDue() event.Time {
	if h.leaving == 0 || h.phase != serving {
		return event.Never
	}
	return h.leaving
}

// onHeartbeat handles a heartbeat on the controller. WantShutdown from an active broker starts its controlled
// shutdown; from an inactive one it means that the broker is exiting.
func (h *home) hear(from event.ConnID, b *event.BrokerHeartbeat) *event.BrokerHeartbeatReply {
	known := h.image.Broker(b.Broker)
	if _, leads := h.log.Leads(); !leads || !b.WantStop || known == nil || known.Epoch != b.Epoch {
		return h.onHeartbeat(from, b)
	}
	says := *b
	if says.WantStop = departs(known); !says.WantStop {
		h.desk.leaves(b.Broker)
	}
	reply := h.onHeartbeat(from, &says)
	reply.MayStop = departs(known)
	return reply
}

// queueShutdown schedules broker n's controlled shutdown for the next round.
func (d *desk) leaves(n event.NodeID) {
	if !slices.Contains(d.leavers, n) {
		d.leavers = append(d.leavers, n)
	}
}
