package world

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// Broker 0 bootstraps the cluster, and loses its disk while only the observer can reach it. The voters then bootstrap
// a cluster with another ID, which the observer must join.
func TestBootstrap_ObserverSurvivesLostClusterID(t *testing.T) {
	p := fault.Cluster(4)
	p.Header.Voters, p.Header.FaultsUntil = 3, 2*event.Second
	p.Faults = []fault.Fault{
		{
			ID: 1, Do: fault.DoPartition, Side: []int{0}, Other: []int{1, 2}, For: event.Second,
			On: fault.Trigger{Probe: "broker/cluster-bootstrapped", Point: fault.AtDelivered, Nth: 1},
		},
		{ID: 2, Do: fault.DoKill, On: fault.Trigger{Point: fault.AtEvent, Nth: 1, NotBefore: event.Second / 2}},
		{ID: 3, Do: fault.DoWipe, On: fault.Trigger{Point: fault.AtBoot, Nth: 1, After: 2}},
	}
	if r := Run(p, Options{}); r.Verdict != VerdictOK || len(r.Stale) > 0 {
		t.Errorf("%s: %s; stale faults %v", r.Line(), r.Text, r.Stale)
	}
}
