package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// staleImageWait is how long a request waits for the image to reach the client's leader epoch.
const staleImageWait = 200 * event.Millisecond

// imageIsStale reports whether a request carries a later leader epoch than the image. That happens when a leader hint
// (KIP-951) reaches the client before the metadata log reaches this broker. Waiting briefly is faster than an error
// and the client's backoff.
func (rt *Router) imageIsStale(request event.RequestID, body event.Body) bool {
	later := func(name string, id event.UUID, partition, epoch int32) bool {
		if epoch < 0 {
			return false
		}
		t, code := rt.topic(name, id)
		if code != event.CodeNone {
			return false
		}
		p := t.Partition(partition)
		// The delay would reveal that the topic exists.
		return p != nil && epoch > p.LeaderEpoch && rt.guard.SeesTopic(rt.image, rt.identity(request), t.Name)
	}
	switch req := body.(type) {
	case *event.Fetch:
		return slices.ContainsFunc(req.Partitions, func(p event.FetchPartition) bool {
			return later(p.Name, p.ID, p.Partition, p.CurrentEpoch)
		})
	case *event.ListOffsets:
		return slices.ContainsFunc(req.Partitions, func(p event.ListOffsetsPartition) bool {
			return later(p.Name, event.UUID{}, p.Partition, p.CurrentEpoch)
		})
	case *event.OffsetForLeaderEpoch:
		return slices.ContainsFunc(req.Partitions, func(p event.EpochPartition) bool {
			return later(p.Name, event.UUID{}, p.Partition, p.CurrentEpoch)
		})
	}
	return false
}

// serveCaughtUp serves the waiting requests whose epochs the image has reached or whose wait has expired.
func (rt *Router) serveCaughtUp(now event.Time, out *event.Buf) {
	parked := rt.ahead.parked
	rt.ahead.parked = nil
	for _, r := range parked {
		if r.deadline > now && rt.imageIsStale(r.requestID, r.body) {
			rt.ahead.parked = append(rt.ahead.parked, r)
		} else {
			rt.serve(now, r.requestID, r.body, out)
		}
	}
}
