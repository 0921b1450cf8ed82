package trial

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// A safe partition that loses records, or stalls until the repair, must not be blamed on its settings.
func TestSafeSettingsExplainNothing(t *testing.T) {
	f, err := clusterfile.Parse("cluster.yaml", []byte("brokers: 3"), nil)
	if err != nil {
		t.Fatal(err)
	}
	p := &probe{
		t: &trial{file: f, c: Case{Failure: clusterfile.Disk, nodes: []int{0}}}, acks: clusterfile.AcksAll,
		before: metadata.Partition{Replicas: []event.NodeID{0, 1, 2}}, minISR: 2,
		unclean: true, // The controller has held an election that the configs forbid.
	}
	loss := Effect{Lost: 1, LossCauses: p.explainLoss(), StallCauses: p.explainStall()}
	p.lastingWithout = []int{0}
	for want, e := range map[property.Name]Effect{
		property.LostRecord: loss, property.Liveness: {StallCauses: p.explainStall()},
	} {
		if bug := findUnexplained([]Effect{e}); bug == nil || bug.Property != want {
			t.Errorf("got %+v, want a violation of %s", bug, want)
		}
	}
}

func TestAwaitHealth_IsUnknownWithoutAcknowledgements(t *testing.T) {
	f, err := clusterfile.Parse("cluster.yaml", []byte("brokers: 1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	run := &trial{file: f, rand: rand.New(1), silent: []bool{false}}
	if err := run.start(1); err != nil {
		t.Fatal(err)
	}
	run.world.Crash(0, false, 1)
	if run.awaitHealth("before the failure") || !strings.Contains(run.unknown, "acknowledged nothing") {
		t.Errorf("the run counts as healthy, or its reason is %q", run.unknown)
	}
}
