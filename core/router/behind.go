package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// catchUp is how long a request waits for the image to know what its client knows.
const catchUp = 200 * event.Millisecond

// behind reports whether a client knows of a later leadership than the image: whoever led before has told it whom to ask (KIP-951), and it was
// faster than the metadata log. An error would have it wait for longer than that takes.
func (f *Router) behind(body event.Body) bool {
	later := func(name string, id event.UUID, partition, epoch int32) bool {
		if epoch < 0 {
			return false
		}
		t, code := f.topic(name, id)
		if code != event.CodeNone {
			return false
		}
		p := t.Partition(partition)
		return p != nil && epoch > p.LeaderEpoch
	}
	switch req := body.(type) {
	case *event.Fetch:
		return slices.ContainsFunc(req.Partitions, func(p event.FetchPartition) bool { return later(p.Name, p.ID, p.Partition, p.CurrentEpoch) })
	case *event.ListOffsets:
		return slices.ContainsFunc(req.Partitions, func(p event.ListOffsetsPartition) bool {
			return later(p.Name, event.UUID{}, p.Partition, p.CurrentEpoch)
		})
	case *event.OffsetForLeaderEpoch:
		return slices.ContainsFunc(req.Partitions, func(p event.EpochPartition) bool { return later(p.Name, event.UUID{}, p.Partition, p.CurrentEpoch) })
	}
	return false
}

// serveCaughtUp serves what the image has caught up with, and what has waited for long enough.
func (f *Router) serveCaughtUp(now event.Time, out *event.Buf) {
	parked := f.ahead.parked
	f.ahead.parked = nil
	for _, r := range parked {
		if r.deadline > now && f.behind(r.body) {
			f.ahead.parked = append(f.ahead.parked, r)
		} else {
			f.serve(now, r.requestID, r.body, out)
		}
	}
}
