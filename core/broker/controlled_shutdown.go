package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
)

// Controlled shutdown: a cluster member keeps serving until its leaderships have moved, so that clients do not have
// to wait for a dead leader to be detected.
//
//	this broker                                active controller
//	  | --BrokerHeartbeat{WantShutdown}--------> |   has it hand over, then removes it from all ISRs
//	  | <----------------------metadata log----- |
//	  |   shards and routers apply the change and redirect clients
//	  | --BrokerHeartbeat{WantShutdown}--------> |   fences the broker
//	  |   shards stop
//
// Without a controller, the broker stops after a timeout, or immediately if a majority of voters is unreachable. When
// several brokers shut down together, the quorum leader goes last.

// advanceControlledShutdown requests the leadership transfer and stops the shards once it is done or cannot be done
// (K-9). It reports whether it made progress.
func (mm *metadataManager) advanceControlledShutdown(out *event.Buf) bool {
	if late := mm.now >= mm.nextShutdownDeadline() || mm.quorumUnreachable(); late || mm.handoverComplete() {
		if late {
			out.Hit("broker/shutdown-unconfirmed")
		}
		mm.stopShards(out)
		return true
	}
	if mm.now < mm.heartbeats.next {
		return false
	}
	mm.heartbeats.next = mm.now + mm.times.heartbeat/5
	_, leads := mm.log.Leads()
	switch leader := mm.log.Leader().Node; {
	case leads && mm.image.Broker(mm.node).IsActive():
		mm.active.BeginShutdown(mm.controllerInput())
		return true
	case !leads && leader != event.NoNode:
		b := mm.newHeartbeat()
		b.WantShutdown = mm.image.Broker(mm.node).IsActive() // announceShutdown sends the second request
		if b.WantShutdown {
			b.Stop = mm.heartbeats.stop
		}
		mm.log.SendRequest(leader, b, out)
	}
	return false
}

// announceShutdown sends a final heartbeat and resigns quorum leadership, so that neither fencing nor the election
// has to wait for a timeout.
func (mm *metadataManager) announceShutdown(out *event.Buf) {
	if mm.standalone() {
		return
	}
	_, leads := mm.log.Leads()
	if leader := mm.log.Leader().Node; mm.phase == serving && !leads && leader != event.NoNode {
		b := mm.newHeartbeat()
		b.WantShutdown = true
		mm.log.SendRequest(leader, b, out)
	}
	mm.log.Resign(mm.now, out)
}

// trackReachability updates the list of unreachable peers from the result of a request.
func (mm *metadataManager) trackReachability(ev *event.Event) {
	i := slices.Index(mm.unreachable, ev.Peer)
	switch gone := ev.Body == nil && ev.Status == event.StatusNotFound; {
	case gone && i < 0:
		mm.unreachable = append(mm.unreachable, ev.Peer)
	case ev.Body != nil && i >= 0:
		mm.unreachable = slices.Delete(mm.unreachable, i, i+1)
	}
}

// quorumUnreachable reports whether fewer than a majority of the voters are reachable.
func (mm *metadataManager) quorumUnreachable() bool {
	reachable, voters := 0, mm.log.Voters()
	for _, v := range voters {
		if !slices.Contains(mm.unreachable, v.Node) {
			reachable++
		}
	}
	return reachable < quorum.Majority(len(voters))
}

// handoverComplete reports whether all local state machines know the new leaders. The active controller also waits
// for other brokers' controlled shutdowns.
func (mm *metadataManager) handoverComplete() bool {
	p := &mm.publisher
	if p.stage != published || p.image != mm.image || p.image.Broker(mm.node).IsActive() {
		return false
	}
	_, leads := mm.log.Leads()
	return !leads || mm.active.CanStop(mm.controllerInput())
}

// nextShutdownDeadline returns when controlled shutdown times out, or Never if it is not in progress.
func (mm *metadataManager) nextShutdownDeadline() event.Time {
	if mm.shutdownDeadline == 0 || mm.phase != serving {
		return event.Never
	}
	if mm.log.Leader().Node != event.NoNode { // The controller may be waiting for successors to catch up.
		return mm.shutdownDeadline + active.ShutdownHandoverTimeout
	}
	return mm.shutdownDeadline
}
