package fault

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// SmallDisk is a producer that fills the disk of a single broker once the faults have ended. Sizes are in bytes.
type SmallDisk struct {
	Free       int64      `json:"free"` // when it begins
	Batch      int        `json:"batch"`
	Segment    int        `json:"segment,omitempty"`        // of the topic; 0 for 64 KiB
	Direct     bool       `json:"direct,omitempty"`         // The broker keeps its direct writes and retained chunks.
	CrashAfter event.Time `json:"crash_after_ns,omitempty"` // from the first rejected batch to a kill of the broker
}

// SmallDiskCheckpointAge replaces Store.CheckpointAge from the restart before a small disk fills.
const SmallDiskCheckpointAge = 2 * event.Second

// DrawSmallDisk gives a small disk to half of the single brokers that have no budgets.
func DrawSmallDisk(h *Header) {
	s := KnobSmallDisk.Rand(h.Seed).Seq()
	if h.NodeCount() > 1 || h.Budgets != nil || !s.OneIn(2) {
		return
	}
	h.SmallDisk = &SmallDisk{
		Free: int64(s.Between(2304, 3072)) << 10, Batch: s.Between(5000, 8000), Direct: s.OneIn(3),
		CrashAfter: Pick(s, 0, 0, 100*event.Millisecond, 3*event.Second), Segment: Pick(s, 0, 1<<20, 8<<20),
	}
}

// validate accepts a nil disk.
func (x *SmallDisk) validate(h *Header) error {
	if x == nil {
		return nil
	}
	return cmp.Or(
		within("nodes of a run with a small disk", 1, 1, h.NodeCount()),
		within("free bytes of the small disk", 2<<20, 64<<20, x.Free),
		within("batch of the small disk", 100, 8000, x.Batch),
		within("segment of the small disk", 0, 64<<20, x.Segment),
		within("crash_after_ns of the small disk", 0, 10*event.Second, x.CrashAfter),
	)
}
