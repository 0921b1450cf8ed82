package broker

import "github.com/highwater-log/highwater/core/event"

// isStale reports whether the quorum has not confirmed the image for so long that the controller has fenced this
// broker, if it does not hear from it. An idle quorum confirms it at least once per fetch timeout.
func (mm *metadataManager) isStale() bool {
	return mm.freshness.intervals > mm.times.intervalsIn(max(mm.times.session, mm.times.fetch))
}

// freshness tracks whether the image that the routers serve is the controller's. It is not if this broker is cut off
// from the controller, or cannot flush the metadata log, or if there is no controller.
type freshness struct {
	confirmedAt event.Time // when the image was last known to be current
	counted     event.Time // confirmedAt at the previous heartbeat interval
	// intervals counts the heartbeat intervals without a confirmation. Unlike a duration, it does not grow in a pause.
	intervals int
	announced event.ImageStale // the state that the other state machines have
}

// confirmImage notes how recent the published image is.
func (mm *metadataManager) confirmImage() {
	if im := mm.publisher.image; im != nil {
		mm.freshness.confirmedAt = max(mm.freshness.confirmedAt, mm.log.CurrentAt(mm.now, im.Offset()+1))
	}
}

// checkFreshness runs once per heartbeat interval. It tells the routers, shards and share managers when their image
// becomes stale or current.
func (mm *metadataManager) checkFreshness(out *event.Buf) {
	f := &mm.freshness
	f.intervals++
	if f.confirmedAt > f.counted {
		f.counted, f.intervals = f.confirmedAt, 0
	}
	mm.continueSurvey(out)
	state := event.ImageStale{Stale: mm.isStale(), CutOff: mm.isCutOff(0)}
	if state.Stale && mm.votersKnowMore() {
		out.Hit("broker/stale-behind-voters")
	}
	if state == f.announced {
		return
	}
	if state.Stale && !state.CutOff {
		out.Hit("broker/stale-without-controller")
	}
	roles := []event.Role{event.RoleShard}
	if state.Stale != f.announced.Stale {
		roles = append(roles, event.RoleRouter, event.RoleShare)
	}
	f.announced = state
	for i := range mm.shards {
		for _, role := range roles {
			out.SendMachine(event.Machine{Role: role, Index: uint8(i)}, event.RequestID{}, new(state))
		}
	}
}
