package shard

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
)

// A leader that is alone in the ISR waits for a follower from the moment that it proposes to add it. If it then hears
// from neither the follower nor the controller, its requests must fail at their timeout.
func TestTimeouts_CoverProposedISRMember(t *testing.T) {
	for request, want := range map[string]string{
		"produce 1/1 -1 1 1": "c1/1 produced 0:error 7",
		"trim 1/1 10000 1@1": "c1/1 deleted 0:error 7",
	} {
		c := newIdleCluster(t, 1)
		for _, line := range []string{
			"stall 2", "1: produce 1/0 -1 1 1", "run 5000", "block-metadata 1", "resume 2", "run 1000", "stall 2",
		} {
			c.command(strings.Fields(line))
		}
		leader := c.node(1).s.partitions[partitionOf(1)].Replica()
		if proposal, _ := leader.PendingProposal(); len(leader.Assignment().ISR) != 1 || len(proposal.ISR) != 2 {
			t.Fatalf("the ISR is %v with proposal %v, want a pending expansion", leader.Assignment().ISR, proposal.ISR)
		}

		c.mute = false
		c.command(strings.Fields("1: " + request))
		c.run(10 * event.Second)
		if !slices.ContainsFunc(c.transcript, func(line string) bool { return strings.HasSuffix(line, want) }) {
			t.Errorf("%q has not timed out, want %q in:\n%s", request, want, strings.Join(c.transcript, "\n"))
		}
	}
}

// The leader of a tiered log waits for the controller to commit a new log start offset, even if it has no followers.
func TestTimeouts_CoverDeleteRecordsOfTieredLog(t *testing.T) {
	c := newCluster(t, 1)
	r := c.node(1)
	r.tier = tier.Config{Configured: true, Interval: event.Second, Memory: 1 << 20, BlockBytes: 4096}
	r.limits.Tier = event.TierLimits{Enabled: true, LocalMs: -1}
	c.boot(r)
	c.lead(1, 1)
	c.run(event.Second)
	for _, line := range []string{
		"1: produce 1/0 -1 1 1", "run 5000", "block-metadata 1", "1: trim 1/1 1000 1@1", "run 1100",
	} {
		c.command(strings.Fields(line))
	}
	const want = "c1/1 deleted 0:error 7"
	if got := strings.Join(c.transcript, "\n"); !strings.Contains(got, want) {
		t.Errorf("want %q in:\n%s", want, got)
	}
}

func TestStoppedShard_RespondsToWrites(t *testing.T) {
	c := newIdleCluster(t, 1)
	c.mute = false
	for _, line := range []string{"stall 2", "1: produce 1/0 -1 1 1", "1: stop", "run 100"} {
		c.command(strings.Fields(line))
	}
	if !c.node(1).s.terminated {
		t.Fatal("the shard has not stopped")
	}
	for _, line := range []string{"1: produce 1/1 -1 1 1", "1: trim 1/2 10000 1@0", "run 10000"} {
		c.command(strings.Fields(line))
	}
	got := strings.Join(c.transcript, "\n")
	for _, want := range []string{"c1/0 produced 0:error 7", "c1/1 produced 0:error 6", "c1/2 deleted 0:error 6"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}
