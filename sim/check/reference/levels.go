package reference

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkLevelChange checks the batch that led from before to im (feature-level).
func (m *Model) checkLevelChange(before, im *metadata.Image, batch record.Batch) {
	if im.Level() < before.Level() {
		m.failf(property.FeatureLevel, "the feature level fell from %d to %d", before.Level(), im.Level())
	}
	for b := range im.Brokers() {
		if supported := event.SupportedLevel(b.Features); supported < im.Level() {
			m.failf(property.FeatureLevel, "level %d is finalized, but broker %d supports only %d", im.Level(), b.Node,
				supported)
		}
	}
	if im.Level() == m.header.NewLevel() || batch.Control() {
		return
	}
	_ = record.Walk(batch.Records(), batch.Count(), func(r *record.Record) error { // it was just applied
		rec, err := metadata.Decode(r.Value)
		if _, added := rec.(*metadata.TestRecord); added {
			m.failf(property.FeatureLevel, "%T%+v is committed at level %d, which lacks it", rec, rec, im.Level())
		}
		return err
	})
}

// checkPublishedLevel checks that a broker uses only a level that it supports and has stored (feature-level).
func (m *Model) checkPublishedLevel(effects []event.Effect) {
	for i := range effects {
		a, ok := effects[i].Body.(*event.ShardAssign)
		if !ok || len(a.Assign) == 0 {
			continue
		}
		_, st := m.broker().Quorum()
		stored, supported := max(st.Hard().Level, event.BaseLevel), m.cl.Release(int(m.node.id))
		m.cl.Count(property.FeatureLevel)
		if level := a.Assign[0].Level; level > min(stored, supported) {
			m.failf(property.FeatureLevel, "uses level %d, but has stored %d and supports %d", level, stored, supported)
		}
	}
}
