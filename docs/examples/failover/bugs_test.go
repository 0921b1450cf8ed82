package failover

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestShop must find each bug and shrink the schedule to one fault. A search that first finds a rare race cannot shrink
// it, so each bug gets several searches. Every one of them must find the bug.
func TestBugs_AreFoundAndShrunk(t *testing.T) {
	shrunk := regexp.MustCompile(`(?s)\[rapid\] failed after.*draw faults: \S+\{("[^"]+")\}`)
	for bug, symptom := range map[string]string{
		"no-idempotence": "an order was not published exactly once",
		"commit-first":   "an order has no invoice",
	} {
		t.Run(bug, func(t *testing.T) {
			for seed := 1; seed <= 10; seed++ {
				out, err := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestShop$", "-"+bug,
					"-rapid.checks=1000", "-rapid.nofailfile",
					fmt.Sprint("-rapid.seed=", seed*1000)).CombinedOutput()
				if err == nil || !strings.Contains(string(out), symptom) {
					t.Fatalf("want the failure %q, got:\n%s", symptom, out)
				}
				if m := shrunk.FindSubmatch(out); m != nil {
					t.Logf("search %d: %s with the fault %s", seed, symptom, m[1])
					return
				}
				t.Logf("search %d did not shrink to one fault:\n%s", seed, out)
			}
			t.Fail()
		})
	}
}
