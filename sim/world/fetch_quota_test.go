package world_test

import (
	"errors"
	"testing"

	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

func TestGreedyFetches_StayWithinTheQuota(t *testing.T) {
	if err := runGreedyFetches(); err != nil {
		t.Error(err)
	}
}

// runGreedyFetches returns an error if connections with many fetches in flight exceed the quota that they share.
func runGreedyFetches() error {
	plan := fault.Cluster(3)
	plan.Header.Budgets = &fault.Budgets{
		Free: 1 << 10, Receive: 32 << 10, Requests: 64 << 10, Responses: 256 << 10,
		Abuse: fault.AbuseGreedyFetch, Abusers: 3,
	}
	if r := world.Run(plan, world.Options{}); r.Verdict != world.VerdictOK {
		return errors.New(r.Text)
	}
	return nil
}
