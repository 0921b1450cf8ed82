package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestClusterStatus_FindsWhatIsWrong(t *testing.T) {
	well := func() *clusterFacts {
		f := &clusterFacts{Partitions: 6, Quorum: quorumFacts{Leader: 1}}
		for n := range int32(3) {
			f.Brokers = append(f.Brokers, brokerFacts{Node: n + 1})
			f.Quorum.Members = append(f.Quorum.Members, memberFacts{Node: n + 1, Votes: true})
		}
		return f
	}
	for what, c := range map[string]struct {
		change func(f *clusterFacts)
		want   []string
	}{
		"nothing": {func(*clusterFacts) {}, nil},
		"an observer is behind": {func(f *clusterFacts) {
			f.Quorum.Members = append(f.Quorum.Members, memberFacts{Node: 4, Silent: -1, Behind: -1})
		}, nil},
		"a broker that is alone": {func(f *clusterFacts) { f.Brokers, f.Quorum.Members = f.Brokers[:1], f.Quorum.Members[:1] }, nil},
		"two voters":             {func(f *clusterFacts) { f.Quorum.Members = f.Quorum.Members[:2] }, []string{findNoSpareVoter}},
		"a dead broker": {func(f *clusterFacts) {
			f.Brokers[2].Fenced, f.Offline, f.Thin, f.Short = true, []string{"a-0"}, []string{"b-0", "b-1"}, []string{"b-0"}
			f.Quorum.Members[2].Behind = 2 * voterPatience
		}, []string{findBrokerFenced, findOffline, findUnderMinISR, findUnderReplicated, findVoterLagging, findNoSpareVoter}},
		"a voter that never came": {func(f *clusterFacts) { f.Quorum.Members[2].Behind = -1 }, []string{findVoterLagging, findNoSpareVoter}},
		"most voters are dead":    {func(f *clusterFacts) { f.Quorum.Leader, f.Quorum.Error = -1, "nobody" }, []string{findNoController}},
	} {
		f, got := well(), []string(nil)
		c.change(f)
		f.judge()
		for _, one := range f.Findings {
			if got = append(got, one.ID); one.Reason == "" || one.Count < 1 {
				t.Errorf("%s: %s without a reason", what, one.ID)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: found %v, want %v", what, got, c.want)
		}
	}
}

// Partitions are counted by what they need: one without a leader is offline and nothing else.
func TestClusterStatus_CountsPartitions(t *testing.T) {
	f := &clusterFacts{Brokers: []brokerFacts{{Node: 1}, {Node: 2}, {Node: 3}}}
	for i, p := range []struct {
		leader int32
		isr    []int32
		least  int
	}{{1, []int32{1, 2, 3}, 2}, {1, []int32{1, 2}, 2}, {2, []int32{2}, 2}, {2, []int32{2}, 1}, {3, []int32{1, 3}, 9}, {-1, []int32{1}, 2}} {
		f.count("t", &partitionFacts{Partition: int32(i), Leader: p.leader, Replicas: []int32{1, 2, 3}, ISR: p.isr}, p.least)
	}
	if !slices.Equal(f.Offline, []string{"t-5"}) || !slices.Equal(f.Thin, []string{"t-1", "t-2", "t-3", "t-4"}) ||
		!slices.Equal(f.Short, []string{"t-2", "t-4"}) {
		t.Errorf("offline %v, under-replicated %v, under min.insync.replicas %v", f.Offline, f.Thin, f.Short)
	}
	if f.Partitions != 6 || f.Brokers[0].Leads != 2 || f.Brokers[2].Replicas != 6 {
		t.Errorf("%+v", f)
	}
}

// Who is to lead whatever it lacks has to have the most, unless its log cannot be read: then the operator knows better.
func TestPartition_WhoHasTheMost(t *testing.T) {
	p := &partitionFacts{Logs: []logFacts{
		{Node: 1, End: 100, Epoch: 1}, {Node: 2, End: 90, Epoch: 2}, {Node: 3, End: 95, Epoch: 2}, {Node: 4, End: -1, Epoch: -1, Error: "damaged"}, {Node: 5, End: 95, Epoch: 2},
	}}
	for node, want := range map[int32]int32{1: 3, 2: 3, 3: 3, 4: 4, 5: 5, 6: 3} {
		if got := p.most(node); got.Node != want {
			t.Errorf("for broker %d: broker %d has the most, want %d", node, got.Node, want)
		}
	}
}

// runTwo is an operator: it sees a cluster of two, whose quorum has nobody to spare, and takes a vote away and gives it back. b is one of its brokers.
func runTwo(t *testing.T, b string) {
	t.Helper()
	must := func(code int, want string, args ...string) (stdout string) {
		t.Helper()
		got, stdout, stderr := try(append(args, "-b", b)...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: exit %d, %q, %q; want exit %d and %q", strings.Join(args, " "), got, stdout, stderr, code, want)
		}
		return stdout
	}
	must(exitFinding, findNoSpareVoter, "cluster", "status")
	must(exitOK, "BROKER", "cluster", "describe")
	must(exitOK, "HAD ALL", "cluster", "quorum")
	must(exitError, "is no observer", "cluster", "add-voter", "2")
	must(exitError, "is up", "cluster", "unregister-broker", "2")
	must(exitUsage, "no node id", "cluster", "remove-voter", "two")
	moveTwo(must)
	must(exitOK, "no vote", "cluster", "remove-voter", "2")
	must(exitError, "is no voter", "cluster", "remove-voter", "2")
	must(exitError, "only voter", "cluster", "remove-voter", "1")
	must(exitOK, "node 2 votes", "cluster", "add-voter", "2")
	var f clusterFacts
	if err := json.Unmarshal([]byte(must(exitFinding, "", "cluster", "status", "--output", "json")), &f); err != nil {
		t.Fatal(err)
	}
	if len(f.Brokers) != 2 || len(f.Quorum.voters()) != 2 || f.Quorum.Leader < 1 || len(f.Findings) != 1 || f.Findings[0].ID != findNoSpareVoter {
		t.Errorf("%+v", f)
	}
}
