package coordinators

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// saveRetry is longer than a share partition waits before it repeats a failed save.
const saveRetry = 2 * event.Second

// save is a snapshot that has no response yet.
type save struct {
	*savedState
	version int64
}

// loadKey identifies one load of a group's state in a partition.
type loadKey struct {
	group string
	tp    event.TP
	token int64
}

// savedState is what a share partition has sent to its coordinator.
type savedState struct {
	statuses        []segment // of the last snapshot, or as loaded; nil if a save has failed since
	inFlight        int
	sent, committed int64      // versions
	retryBy         event.Time // after a failure
}

// checkSaving checks that a share partition with nothing to wait for has sent every change to its coordinator. It may
// wait for the end of the turn, for a read, for earlier saves, and after a failed one.
func (s *shareStep) checkSaving(views []share.View, effects []event.Effect, turnEnded bool) {
	m := s.manager
	savedOf := func(v *share.View) *savedState {
		key := loadKey{v.Group, v.TP, v.Token}
		if m.saved[key] == nil {
			m.saved[key] = &savedState{}
			if _, loaded := s.ev.Body.(*event.ShareResult); loaded { // Otherwise the leader has chosen the start.
				m.saved[key].statuses = stored(v)
			}
		}
		return m.saved[key]
	}
	switch body := s.ev.Body.(type) {
	case *event.ShardData:
		delete(m.reads, s.ev.RequestID)
	case *event.ShareResult:
		if saved, ok := m.saves[s.ev.RequestID]; ok {
			delete(m.saves, s.ev.RequestID)
			saved.inFlight--
			if body.Code != event.CodeNone {
				saved.statuses, saved.retryBy = nil, s.now+saveRetry
			} else {
				saved.committed = max(saved.committed, saved.version)
			}
		}
	}
	for i := range effects {
		switch body := effects[i].Body.(type) {
		case *event.ShardRead:
			m.reads[effects[i].RequestID] = true
		case *event.ShareOp:
			if v := findView(views, string(body.GroupID), body.TP); v != nil && body.Kind == event.ShareSave {
				saved := savedOf(v)
				*saved = savedState{statuses: stored(v), inFlight: saved.inFlight + 1, committed: saved.committed}
				saved.sent = body.State.Version
				m.saves[effects[i].RequestID] = save{saved, saved.sent}
			}
		}
	}

	for i := range views {
		v := &views[i]
		if saved := savedOf(v); turnEnded && len(m.reads) == 0 && saved.inFlight == 0 && s.now >= saved.retryBy {
			s.compareSaved(v, saved.statuses)
		}
	}
}

func (s *shareStep) compareSaved(v *share.View, saved []segment) {
	s.cl.Count(property.ShareSaving)
	if saved == nil {
		s.failf(property.ShareSaving, "share group %q does not save the start of %s, or repeat a failed save",
			v.Group, v.TP)
	} else if now := stored(v); !slices.Equal(now, saved) {
		s.failf(property.ShareSaving, "share group %q does not save a change of %s: %s", v.Group, v.TP,
			firstDifference(now, saved))
	}
}
