package mirroring

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// maySkip reports whether the copy of a partition of logTopic may skip the offsets before next.
func (r *run) maySkip(partition int32, next int64) bool {
	m, _ := r.target.LatestImage().Mirror(mirrorName)
	return m.SkipDeleted != "" && next <= r.sourceLog(place{logTopic, partition}).deleted
}

// skipDeleted lets the first partition of logTopic continue after its deleted records. They include every marker that
// the copy lacks, and yet no transaction may stay open (mirror-tombstones).
func (s *scenario) skipDeleted(a *actor) {
	at := place{logTopic, 0}
	s.stopClients(a)
	s.write(a, at, 10, a.fill)
	var end int64
	a.retry(property.Liveness, func() string {
		got := a.read(s.source, at)
		if got == nil || got.stable < got.end {
			return "the source has an open transaction"
		}
		end = got.end - a.rand.Int64N(5) // which may be within a batch
		if code := a.deleteRecords(s.source, at, end); code != event.CodeNone {
			return fmt.Sprintf("DeleteRecords fails with %d", code)
		}
		return ""
	})
	a.configure(s.target, event.ResourceMirror, mirrorName, metadata.MirrorSkipDeleted, logTopic)
	a.sleep(a.between(0, 300*ms))
	s.injectFault(a, s.target)
	a.retry(property.MirrorProgress, func() string {
		if got := a.read(s.target, at); got == nil || got.start < end {
			return fmt.Sprintf("%s has not skipped to offset %d: %+v", at, end, a.checkpoint(at))
		}
		return ""
	})
	s.write(a, at, 10, a.fill)
	a.retry(property.MirrorTombstones, func() string {
		if got := a.read(s.target, at); got == nil || got.stable <= end {
			return fmt.Sprintf("%s has an open transaction from before offset %d", at, end)
		}
		return ""
	})
}
