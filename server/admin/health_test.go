package admin

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func TestCheckHealth(t *testing.T) {
	healthy := func() *Cluster {
		f := &Cluster{Partitions: 6, Quorum: Quorum{Leader: 1}}
		for n := range int32(3) {
			f.Brokers = append(f.Brokers, Broker{Node: n + 1, Address: fmt.Sprint("h:", n)})
			f.Quorum.Members = append(f.Quorum.Members, QuorumMember{Node: n + 1, Voter: true})
		}
		return f
	}
	for what, c := range map[string]struct {
		change func(f *Cluster)
		want   []string
	}{
		"nothing": {func(*Cluster) {}, nil},
		"lagging observer": {func(f *Cluster) {
			f.Quorum.Members = append(f.Quorum.Members, QuorumMember{Node: 4, SinceFetchMs: -1, SinceCaughtUpMs: -1})
		}, nil},
		"single broker": {func(f *Cluster) { f.Brokers, f.Quorum.Members = f.Brokers[:1], f.Quorum.Members[:1] }, nil},
		"two voters": {func(f *Cluster) { f.Quorum.Members = f.Quorum.Members[:2] },
			[]string{finding.NoSpareVoter.ID}},
		"a dead broker": {func(f *Cluster) {
			f.Brokers[2].Fenced, f.Offline, f.UnderReplicated, f.UnderMinISR = true, []string{"a-0"},
				[]string{"b-0", "b-1"}, []string{"b-0"}
			f.Brokers[2].Offline = 6
			f.Quorum.Members[2].SinceCaughtUpMs = 2 * maxVoterLagMs
		}, []string{finding.BrokerFenced.ID, finding.PartitionsOffline.ID, finding.UnderMinISR.ID,
			finding.UnderReplicated.ID,
			finding.VoterLagging.ID, finding.NoSpareVoter.ID}},
		"voter never caught up": {func(f *Cluster) {
			f.Quorum.Members[2].SinceCaughtUpMs = -1
		}, []string{finding.VoterLagging.ID, finding.NoSpareVoter.ID}},
		"voter with a new disk": {func(f *Cluster) {
			f.Quorum.Members = append(f.Quorum.Members, QuorumMember{Node: 3, Directory: "new"})
		}, []string{finding.VoterReplaced.ID, finding.NoSpareVoter.ID}},
		"offline disk":   {func(f *Cluster) { f.Brokers[1].Offline = 3 }, []string{finding.DiskOffline.ID}},
		"shared address": {func(f *Cluster) { f.Brokers[1].Address = "h:0" }, []string{finding.BrokerUnreachable.ID}},
		"majority lost": {func(f *Cluster) {
			f.Quorum.Leader, f.Quorum.Error = -1, "no leader"
		}, []string{finding.NoController.ID}},
	} {
		f, got := healthy(), []string(nil)
		c.change(f)
		f.checkHealth()
		for _, one := range f.Findings {
			got = append(got, one.ID)
			if one.Reason == "" || one.Count < 1 {
				t.Errorf("%s: finding %s has no reason or count", what, one.ID)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got findings %v, want %v", what, got, c.want)
		}
	}
}

// A leaderless partition counts only as offline.
func TestClusterStatus_CountsPartitions(t *testing.T) {
	f := &Cluster{Brokers: []Broker{{Node: 1}, {Node: 2}, {Node: 3}}}
	for i, p := range []struct {
		leader int32
		isr    []int32
		minISR int
	}{{1, []int32{1, 2, 3}, 2}, {1, []int32{1, 2}, 2}, {2, []int32{2}, 2}, {2, []int32{2}, 1}, {3, []int32{1, 3}, 9},
		{-1, []int32{1}, 2}} {
		f.addPartition("t", &Partition{Partition: int32(i), Leader: p.leader, Replicas: []int32{1, 2, 3}, ISR: p.isr},
			p.minISR)
	}
	if !slices.Equal(f.Offline, []string{"t-5"}) ||
		!slices.Equal(f.UnderReplicated, []string{"t-1", "t-2", "t-3", "t-4"}) ||
		!slices.Equal(f.UnderMinISR, []string{"t-2", "t-4"}) {
		t.Errorf("offline %v, under-replicated %v, under min.insync.replicas %v",
			f.Offline, f.UnderReplicated, f.UnderMinISR)
	}
	if f.Partitions != 6 || f.Brokers[0].Leads != 2 || f.Brokers[2].Replicas != 6 {
		t.Errorf("%+v", f)
	}
}

func TestDegradedBroker_IsNamedWithoutItsPeers(t *testing.T) {
	c := Cluster{Healing: &Healing{Waits: []HealingNote{
		{Kind: "queued", Broker: 2}, {Kind: "broker-cut-off", Broker: 1, Detail: "broker 1"},
	}}}
	c.Quorum.brokenLinks = []event.Link{{From: 1, To: 2}, {From: 2, To: 1}, {From: 3, To: 1}}
	c.checkDegraded()
	c.checkLinks(t.Context(), nil)
	if want := []Finding{{finding.BrokerDegraded.ID, 1, "broker 1"}}; !slices.Equal(c.Findings, want) {
		t.Errorf("got %+v, want %+v", c.Findings, want)
	}
}
