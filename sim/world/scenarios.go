package world

import (
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/scenario/compaction"
	"github.com/highwater-log/highwater/sim/scenario/erasure"
	"github.com/highwater-log/highwater/sim/scenario/healing"
	"github.com/highwater-log/highwater/sim/scenario/outage"
	"github.com/highwater-log/highwater/sim/scenario/overload"
	"github.com/highwater-log/highwater/sim/scenario/rest"
	"github.com/highwater-log/highwater/sim/scenario/smalldisk"
	"github.com/highwater-log/highwater/sim/scenario/tiering"
)

// scenariosOf returns the scenarios that h selects. Their order is part of every digest, because it decides the IDs of
// their clients. The caller's scenarios precede them, because these expect a cluster that is left alone, and a mirror
// follows them.
func scenariosOf(h *fault.Header) (selected []scenario.Scenario) {
	if h.Aged != nil { // The configurations and limits of the others suit runs of seconds.
		return []scenario.Scenario{&scenario.Aged{}}
	}
	for _, s := range []struct {
		applies  bool
		scenario scenario.Scenario
	}{
		// The rolling restart of a growth must end before the liveness phase breaks a broker.
		{h.GrowAt > 0, &scenario.Growth{}},
		// An overload must not meet the return of the leaderships that an outage has moved.
		{h.Capacity != nil, &overload.Scenario{}},
		// The three with canary clients come next, because the others measure the time since the last fault.
		{h.Outage != nil, &outage.Scenario{}},
		{h.Budgets != nil, &scenario.Abuse{}},
		{h.Healing != nil, &healing.Scenario{}},
		{h.Large != nil, &scenario.Large{}},
		// Clients can turn on compaction and the topic policies in any run.
		{true, &compaction.Scenario{}},
		{true, &scenario.Policies{}},
		{h.Transactions != nil, &scenario.Transactions{}},
		{h.Transactions != nil && h.Transactions.ForcedElections > 0, &scenario.ForcedElections{}},
		{h.Share != nil, &scenario.ShareGroup{}},
		{h.Groups, &scenario.Groups{}},
		{true, &scenario.Trash{}}, // before tiering, which must then delete objects
		{h.Tier != nil, &tiering.Scenario{}},
		{h.ACLs, &scenario.ACLs{}},
		{h.Erratic != nil, &scenario.Erratic{}},
		{h.Streams != nil, &scenario.Streams{}},
		{h.Upgrade, &scenario.Upgrade{}},
		{h.Pools, &scenario.Pools{}},
		{h.Backup != nil, &scenario.Backups{}},
		{h.MirrorTarget, &scenario.MirrorTarget{}},
		{h.Store.EraseAfter > 0, &erasure.Scenario{}},
		{h.SmallDisk != nil, &smalldisk.Scenario{}},
		{h.Rest > 0, &rest.Scenario{}},
	} {
		if s.applies {
			selected = append(selected, s.scenario)
		}
	}
	return selected
}
