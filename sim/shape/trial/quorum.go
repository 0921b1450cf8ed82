package trial

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// quorumCanary measures for how long the nodes that have not failed are without an active controller.
type quorumCanary struct {
	activeAt event.Time // when they last had one
	stall    event.Time
	lasting  bool
}

// observeQuorum counts no controller that is cut off, because it serves none of the other nodes.
func (t *trial) observeQuorum() {
	q := &t.quorum
	if t.began == 0 || t.controller >= 0 && !slices.Contains(t.cutOff, t.controller) {
		q.activeAt = t.cluster.Now()
	}
	q.stall = max(q.stall, t.cluster.Now()-q.activeAt)
}

func (t *trial) collectQuorum() Effect {
	class := analysis.Class{Settings: analysis.Settings{Internal: metadata.LogName, Acks: clusterfile.AcksAll}}
	return Effect{
		Class: class, Observed: class, Partition: metadata.LogName + "-0", Stall: time.Duration(t.quorum.stall),
		Lasting: t.quorum.lasting, Timeline: t.timeline,
	}
}
