package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// staleAfter is the number of heartbeat intervals after which metadata that the quorum has not confirmed is stale. By
// then the controller has fenced a broker that it does not hear from.
const staleAfter = 4

// freshness tracks whether the image that the routers serve is the controller's. It is not if this broker is cut off
// from the controller, or cannot flush the metadata log, or if there is no controller.
type freshness struct {
	confirmedAt event.Time // when the image was last known to be current
	counted     event.Time // confirmedAt at the previous heartbeat interval
	// intervals counts the heartbeat intervals without a confirmation. Unlike a duration, it does not grow in a pause.
	intervals int
}

// confirmImage notes how recent the published image is.
func (mm *metadataManager) confirmImage() {
	if im := mm.publisher.image; im != nil {
		mm.freshness.confirmedAt = max(mm.freshness.confirmedAt, mm.log.CurrentAt(mm.now, im.Offset()+1))
	}
}

// checkFreshness runs once per heartbeat interval. It tells the routers and share managers when their image becomes
// stale or current.
func (mm *metadataManager) checkFreshness(out *event.Buf) {
	f := &mm.freshness
	wasStale := f.intervals >= staleAfter
	f.intervals++
	if f.confirmedAt > f.counted {
		f.counted, f.intervals = f.confirmedAt, 0
	}
	if stale := f.intervals >= staleAfter; stale != wasStale {
		for i := range mm.shards {
			for _, role := range []event.Role{event.RoleRouter, event.RoleShare} {
				to := event.Machine{Role: role, Index: uint8(i)}
				out.SendMachine(to, event.RequestID{}, &event.ImageStale{Stale: stale})
			}
		}
	}
}

// metadataProgress is the active controller's view of whether a broker applies metadata. One whose metadata disk hangs
// still sends heartbeats, but would never learn that it has been elected.
type metadataProgress struct {
	offset    int64 // from the last heartbeat
	intervals int   // heartbeat intervals for which the broker has been behind at that offset
}

// observe notes the offset in a heartbeat, given the controller's own. Heartbeats that arrive together, as after a
// pause of the controller, do not begin a new interval.
func (p *metadataProgress) observe(offset, committed int64, newInterval bool) {
	switch {
	case offset != p.offset || offset >= committed:
		*p = metadataProgress{offset: offset}
	case newInterval:
		p.intervals++
	}
}

// stuckBrokers returns the active brokers that have stopped applying metadata.
func (mm *metadataManager) stuckBrokers(im *metadata.Image) (nodes []event.NodeID) {
	for i := range mm.active.sessions {
		if s := &mm.active.sessions[i]; s.metadata.intervals >= staleAfter {
			if b := im.Broker(s.node); b != nil && !isInactive(b) {
				nodes = append(nodes, s.node)
			}
		}
	}
	return nodes
}
