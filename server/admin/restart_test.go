package admin

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func TestCheckRestart(t *testing.T) {
	quorum, minISR, noSpare := finding.RestartLosesQuorum.ID, finding.RestartUnderMinISR.ID, finding.RestartNoSpare.ID
	missing := []Condition{{Kind: finding.StoreMissing.ID}}
	for name, tc := range map[string]struct {
		node   int32
		change func(c *Cluster, p *Partition)
		want   []string
	}{
		"healthy":        {1, func(*Cluster, *Partition) {}, nil},
		"another lags":   {1, func(_ *Cluster, p *Partition) { p.ISR = []int32{1, 2} }, []string{minISR}},
		"it lags itself": {1, func(_ *Cluster, p *Partition) { p.ISR = []int32{2} }, nil},
		"another just died": {1, func(c *Cluster, _ *Partition) { c.Brokers[1].Error = "EOF" },
			[]string{quorum, minISR}},
		"another has lost its files": {1, func(c *Cluster, _ *Partition) { c.Brokers[1].Conditions = missing },
			[]string{quorum, minISR, finding.StoreMissing.ID}},
		"an unrelated broker has lost its files": {1, func(c *Cluster, _ *Partition) {
			c.Brokers[3].Conditions = missing
		}, nil},
		"it is down": {2, func(c *Cluster, _ *Partition) { c.Brokers[1].Fenced = true }, nil},
		"two replicas": {1, func(_ *Cluster, p *Partition) { p.Replicas, p.ISR = []int32{1, 2}, []int32{1, 2} },
			[]string{noSpare}},
		"one replica": {1, func(_ *Cluster, p *Partition) { p.Replicas, p.ISR = []int32{1}, []int32{1} },
			[]string{noSpare}},
		"silent voter": {1, func(c *Cluster, _ *Partition) { c.Quorum.Members[2].SinceFetchMs = 2000 },
			[]string{quorum}},
		"voter with a new disk": {1, func(c *Cluster, _ *Partition) { c.Quorum.Members[3].Node = 3 },
			[]string{quorum}},
		"observer": {4, func(c *Cluster, _ *Partition) { c.Brokers[2].Fenced = true }, nil},
		"no controller": {4, func(c *Cluster, _ *Partition) { c.Quorum.Leader = -1 },
			[]string{finding.NoController.ID}},
	} {
		c := &Cluster{Quorum: Quorum{Leader: 1}}
		for n := int32(1); n <= 4; n++ {
			c.Brokers = append(c.Brokers, Broker{Node: n})
			c.Quorum.Members = append(c.Quorum.Members, QuorumMember{Node: n, Voter: n < 4})
		}
		topics := []Topic{{Name: "t", Partitions: []Partition{{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}}}}
		tc.change(c, &topics[0].Partitions[0])
		r, got := c.checkRestart(tc.node, topics, map[string]int{"t": 2}), []string(nil)
		for _, f := range r.Findings {
			got = append(got, f.ID)
		}
		if !slices.Equal(got, tc.want) || r.Safe != (tc.want == nil) {
			t.Errorf("%s: got %+v, want %v", name, r, tc.want)
		}
	}
}
