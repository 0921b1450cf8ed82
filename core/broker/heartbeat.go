package broker

import "github.com/highwater-log/highwater/core/event"

// heartbeatTimer schedules this broker's heartbeats to the active controller.
type heartbeatTimer struct {
	next event.Time // Never before the broker is registered
	// resigned is set from when this broker resigns as the active controller until it knows its successor. The
	// successor gives it only a short session, so the first heartbeat must not wait.
	resigned bool
	// leaderAcks is set once a client has asked this process for acks=1, which a clean stop then has to protect.
	leaderAcks bool
	// stop is nil until all shards have responded to ShardPrepareStop. stopParts has their responses until then.
	stop      *event.StopReport
	stopParts [][]event.PartitionInEpoch
}

// noteLeaderAcks lets the active controller know at once that this broker takes writes with acks=1.
func (mm *metadataManager) noteLeaderAcks() {
	p := &mm.heartbeats
	if !p.leaderAcks && p.next != event.Never {
		p.next = mm.now
	}
	p.leaderAcks = true
}

// maybeHeartbeat sends a heartbeat if one is due. The active controller sends none. It reports whether a heartbeat
// interval has begun, in which case the controller may have found a broker to be stuck.
func (mm *metadataManager) maybeHeartbeat(out *event.Buf) bool {
	p := &mm.heartbeats
	if mm.standalone() {
		p.next = event.Never
		return false
	}
	if leader := mm.log.Leader().Node; p.resigned && leader != event.NoNode && leader != mm.node {
		p.resigned = false
		p.next = mm.now
	}
	if mm.now < p.next {
		return false
	}
	p.next = mm.now + mm.times.heartbeat
	mm.probeSuspects(out)
	mm.readClocks(out)
	mm.checkFreshness(out)
	_, leads := mm.log.Leads()
	if leader := mm.log.Leader().Node; !leads && leader != event.NoNode {
		mm.active.NoteLeader(leader)
		heartbeat := mm.newHeartbeat()
		heartbeat.Load = mm.load.takeReport(mm.now)
		mm.log.SendRequest(leader, heartbeat, out)
	}
	return true
}

// newHeartbeat builds a heartbeat. The broker must be registered.
func (mm *metadataManager) newHeartbeat() *event.BrokerHeartbeat {
	return &event.BrokerHeartbeat{
		Broker: mm.node, Epoch: mm.image.Broker(mm.node).Epoch, Offset: mm.image.Offset(), Offline: mm.offlineStores(),
		Unreachable: mm.suspects.unreachable(&mm.times), LeaderAcks: mm.heartbeats.leaderAcks,
	}
}
