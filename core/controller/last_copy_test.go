package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func diverge(im *metadata.Image, n event.NodeID) *metadata.Image {
	records, _ := controller().AlterPartition(im, &event.AlterPartition{
		Broker: n, Epoch: im.Broker(n).Epoch,
		Partitions: []event.ISRProposal{{TP: im.TopicNamed("t").TP(0), Kind: event.ProposeDiverged}},
	})
	return Draft(im, records)
}

// findDroppedCopies tries reassignments that would delete a possible last copy, and describes those that succeed.
func findDroppedCopies(t *testing.T) (failures []string) {
	im := replicatedCluster(t, "2")
	moving := move(t, im, to(1, 2, 4))
	leaderless := applyEvents(t, moving, "-3 -2 -1")
	for name, c := range map[string]struct {
		im   *metadata.Image
		r    event.Reassignment
		want string
	}{
		"canceled without a leader": {leaderless, to(), "has no leader"},
		"damaged leader": {
			moving, event.Reassignment{PartitionNamed: tZero, Cancel: true, LeaderDamaged: true}, "corrupt",
		},
		"diverged and stopped": {applyEvents(t, diverge(im, 3), "-3"), to(1, 2, 4), "reconcile"},
	} {
		records, reply := controller().AlterPartitionReassignments(c.im, &event.AlterPartitionReassignments{
			Partitions: []event.Reassignment{c.r},
		})
		if got := reply.Partitions[0].Reason; len(records) > 0 || !strings.Contains(got, c.want) {
			failures = append(failures,
				fmt.Sprintf("%s: got %d records and %q, want a rejection with %q", name, len(records), got, c.want))
		}
	}
	return failures
}

func TestReassign_KeepsPossibleLastCopies(t *testing.T) {
	for _, failure := range findDroppedCopies(t) {
		t.Error(failure)
	}

	moving := move(t, replicatedCluster(t, "2"), to(1, 2, 4))
	im := proposeISR(t, diverge(moving, 3), 1, 2, 4)
	if got, want := formatPlacement(im), "1 [1 2 3 4] [1 2 4] +[4] -[3]"; got != want {
		t.Errorf("after a divergence during the move: got %s, want %s", got, want)
	}
	im = proposeISR(t, im, 1, 2, 3, 4)
	im = Draft(im, controller().CompleteReassignments(im))
	if got, want := formatPlacement(im), "1 [1 2 4] [1 2 4] +[] -[]"; got != want {
		t.Errorf("after the replica has rejoined: got %s, want %s", got, want)
	}
}
