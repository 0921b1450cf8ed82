package simtool

import (
	"io"
	"os"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/shape/report"
	"github.com/highwater-log/highwater/sim/shape/trial"
)

func TestSweep_Cluster(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"c.yaml": "brokers: 3\ntopics: {orders: {partitions: 3}}", "bad.yaml": "brokers: 3\nvoter: [1]",
		"isr.properties": "node.id=5\nmin.insync.replicas=3", "bad.properties": "\nmin.insync.replicas=x",
		"lax.yaml": "brokers: 1\nexpect: [{no_loss: [], max_stall: {}}, {no_loss: [broker]}]",
		"one.yaml": "brokers: 1",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const sweep = "sweep --jobs 1 --seeds 1 --cluster "
	runSim(t, sweep+"c.yaml --config isr.properties --junit j.xml --html p.html --results r.json", cli.ExitFinding,
		"example: highwater sim sweep --cluster c.yaml --config isr.properties --seeds 1")
	checkFiles(t, map[string]string{
		"j.xml": `<failure message="no loss, stalls until repair"`, "p.html": "<b>Set min.insync.replicas=2 with",
		"r.json": `"id": "min-insync-equals-replicas"`,
	})
	runSim(t, "sweep --fail-fast --cluster one.yaml", cli.ExitFinding, "nothing in the analysis and in 13 seeds")
	runSim(t, sweep+"lax.yaml", cli.ExitOK, "meets its expectations")
	runSim(t, sweep+"c.yaml --junit j.xml", cli.ExitCheckerUnknown, "some failures were not simulated")
	checkFiles(t, map[string]string{"j.xml": `<error message="The result is unknown`})
	runSim(t, sweep+"bad.yaml", cli.ExitUsage, `bad.yaml:2: voter: unknown key`)
	runSim(t, sweep+"c.yaml --config bad.properties", cli.ExitUsage, "bad.properties:2: min.insync.replicas")
	runSim(t, sweep+"c.yaml --html c.yaml", cli.ExitUsage, "c.yaml is an input")
	runSim(t, sweep+"c.yaml --profile large", cli.ExitUsage, "--profile does not apply")
	runSim(t, sweep+"lax.yaml --config=", cli.ExitUsage, "--config is empty")
	runSim(t, "sweep --html p.html", cli.ExitUsage, "--html needs --cluster")
}

func TestClusterVerdict_TellsBugsFromMissedExpectations(t *testing.T) {
	for name, want := range map[property.Name]int{
		property.LostRecord: cli.ExitIncorrect, property.Liveness: cli.ExitStuck,
	} {
		r := &report.Report{Verdict: report.Bug, Bugs: []report.Problem{{Bug: trial.Bug{Property: name}}}}
		if got := cli.ReportError(io.Discard, clusterVerdict(r)); got != want {
			t.Errorf("%s: the exit code is %d, want %d", name, got, want)
		}
	}
}
