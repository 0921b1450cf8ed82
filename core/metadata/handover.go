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
