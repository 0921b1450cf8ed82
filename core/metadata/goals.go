package metadata

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// API keys of the records that say what self-healing should restore.
const (
	keySpreadGoal = 10_104
	keyQuorumGoal = 10_105
)

// SpreadGoalRecord sets Partition.SpreadGoal. It changes no epoch.
type SpreadGoalRecord event.SpreadGoal

// QuorumGoalRecord replaces Image.QuorumGoal.
type QuorumGoalRecord event.QuorumGoal

// QuorumGoal returns what self-healing must know about earlier voter changes. The caller must not modify its lists.
func (im *Image) QuorumGoal() event.QuorumGoal { return im.quorumGoal }

// Rack returns the rack of a node, or "" if it has none or is not registered.
func (im *Image) Rack(node event.NodeID) string {
	if b := im.Broker(node); b != nil {
		return b.Rack
	}
	return ""
}

// Spread counts the pairs of nodes that are in different racks. It is highest if the racks have equal shares.
func (im *Image) Spread(nodes []event.NodeID) (pairs int32) {
	for i, node := range nodes {
		for _, other := range nodes[:i] {
			if im.Rack(node) != im.Rack(other) {
				pairs++
			}
		}
	}
	return pairs
}

func (e *Edit) setSpreadGoal(r *SpreadGoalRecord) error {
	t, old := e.im.StoredPartition(r.TP)
	if old == nil {
		return fmt.Errorf("a spread goal refers to the unknown partition %s", r.TP)
	}
	p := *old
	p.SpreadGoal = r.Spread
	e.putPartition(t, &p)
	return nil
}

func (*SpreadGoalRecord) apiKey() int16                    { return keySpreadGoal }
func (*SpreadGoalRecord) version() int16                   { return 0 }
func (g *SpreadGoalRecord) encode(w *wire.Writer, _ int16) { w.Struct((*event.SpreadGoal)(g)) }
func (g *SpreadGoalRecord) decode(r *wire.Reader, _ int16) { r.Struct((*event.SpreadGoal)(g)) }

func (*QuorumGoalRecord) apiKey() int16                    { return keyQuorumGoal }
func (*QuorumGoalRecord) version() int16                   { return 0 }
func (g *QuorumGoalRecord) encode(w *wire.Writer, _ int16) { w.Struct((*event.QuorumGoal)(g)) }
func (g *QuorumGoalRecord) decode(r *wire.Reader, _ int16) { r.Struct((*event.QuorumGoal)(g)) }
