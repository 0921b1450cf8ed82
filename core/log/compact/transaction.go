package compact

import (
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// filterMarker returns b, a control batch below End, or nil if it is removed. A marker is removed only if its
// transaction had no batch left when the pass began, and only by a pass that raises the purged offset. A follower that
// copied one of those batches thus sees that offset change (log.Log.MayMissMarkers).
func (p *Pass) filterMarker(b record.Batch) record.Batch {
	remains, hadData := p.txns[b.ProducerID()]
	delete(p.txns, b.ProducerID())
	if mutant.Enabled(mutant.TxnMarkerCompactedEarly) {
		remains, hadData = false, false
	}
	switch {
	case remains || b.NextOffset() >= p.End || p.cfg.NeedsMarker(b.ProducerID(), b.BaseOffset()):
	case hadData || b.BaseOffset() >= p.Purge || p.Purge <= p.Purged:
		p.keptMarkers = true
	default:
		p.purged = p.Purge
		p.Removed++
		return nil
	}
	return b
}
