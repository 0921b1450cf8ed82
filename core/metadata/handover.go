package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// nextHandover returns the handover of p, which r has derived from old. A handover ends when another broker leads, or
// when the successor leaves the ISR or is no longer electable.
func nextHandover(old, p *Partition, r *PartitionChangeRecord) event.Handover {
	if r.Handover != nil {
		return *r.Handover
	}
	to := old.Handover.To
	stays := slices.Contains(p.ISR, to) || slices.Contains(old.ELR, to) && slices.Contains(p.ELR, to)
	if p.Leader != old.Leader || !stays {
		return event.Handover{}
	}
	return old.Handover
}

// nextAwaitsISR returns Partition.AwaitsISR for p, which r has derived from old. The wait ends with the ELR, and when
// a member of the ISR has lost its replica.
func nextAwaitsISR(old, p *Partition, r *PartitionChangeRecord) bool {
	isLost := func(n event.NodeID) bool { return !slices.Contains(p.ISR, n) && !slices.Contains(p.ELR, n) }
	return (old.AwaitsISR || r.AwaitISR) && len(p.ISR) > 0 && len(p.ELR) > 0 && !slices.ContainsFunc(old.ISR, isLost)
}

// addAwaitsISR encodes a flag that is set as an empty field.
func (tags *tagSet) addAwaitsISR(set bool) {
	if set {
		tags.add(tagAwaitsISR, func(*wire.Writer) {})
	}
}

// addHandover encodes h as the ID of the successor, or as -1 if it is not pending.
func (tags *tagSet) addHandover(h event.Handover) {
	if !h.Pending {
		h.To = event.NoNode
	}
	tags.add(tagHandover, func(w *wire.Writer) { w.Int32(int32(h.To)) })
}

func readHandover(r *wire.Reader) event.Handover {
	to := event.NodeID(r.Int32())
	if to < 0 {
		return event.Handover{}
	}
	return event.Handover{Pending: true, To: to}
}
