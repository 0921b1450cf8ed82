package simtool

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/world"
)

// bugVariable names the bug that child processes have in the run of buggySeed, at its first Produce request.
const (
	bugVariable = "TEST_SIM_BUG"
	buggySeed   = 2
	// onceVariable names a directory that each child process must create, so that only the first one starts.
	onceVariable = "HIGHWATER_TEST_ONCE"
)

func TestMain(m *testing.M) {
	if slices.Equal(os.Args[1:], newRunner().pool.Args) {
		if dir := os.Getenv(onceVariable); dir != "" {
			if err := os.Mkdir(dir, 0o755); err != nil {
				panic(err)
			}
		}
		panic(serveJobs(cluster.Hooks{OnEvent: triggerBug}))
	}
	os.Exit(m.Run())
}

// leaked keeps the memory of the bug "leak" live.
var leaked []byte

func triggerBug(cl *cluster.Cluster, node int, ev *event.Event) {
	if _, ok := ev.Body.(*event.Produce); !ok || cl.Seed() != buggySeed {
		return
	}
	switch os.Getenv(bugVariable) {
	case "recursion":
		triggerBug(cl, node, ev)
	case "exit":
		os.Exit(1)
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // The process ends.
	case "leak":
		leaked = make([]byte, 64<<20)
		fallthrough // The run must last until the watchdog looks.
	case "loop":
		for {
			cl.Hit("endless")
		}
	case "prediction":
		cl.Fail(property.BytesRead, "a read was larger than predicted")
	}
}

func readResults(t *testing.T, name string) (r sweepReport) {
	t.Helper()
	if err := readJSON(name, &r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSweep_FatalBugIsOneFailedSeed(t *testing.T) {
	for bug, c := range map[string]struct {
		checker      property.Name
		seeds, flags string
		size         testsize.Size
	}{
		"recursion": {property.Crash, "2-3", "", testsize.CI},
		"loop":      {property.CPULimit, "2", " --cpu-limit 1s", testsize.Nightly},
	} {
		t.Run(bug, func(t *testing.T) {
			testsize.Require(t, c.size, "ends several child processes")
			t.Chdir(t.TempDir())
			t.Setenv(bugVariable, bug)
			runSim(t, "sweep --profile calm --jobs 1 --shrink-for 0 --results r --junit j --seeds "+c.seeds+c.flags,
				cli.ExitIncorrect, "failed=1")
			r := readResults(t, "r")
			f := r.Failures[0]
			if f.Seed != buggySeed || f.Checker != c.checker || r.Stopped != "" ||
				!strings.Contains(f.Text, "Produce") {
				t.Errorf("got %+v and stopped=%q, want a violation of %s at a Produce request", f, r.Stopped, c.checker)
			}
			for name, want := range map[string]string{
				"j":                           `type="` + string(c.checker),
				f.Bundle + "/" + stacksFile:   "triggerBug",
				f.Bundle + "/" + timelineText: "receives Produce",
				f.Bundle + "/" + manifestFile: `"runs": 2`,
			} {
				if text := readText(t, name); !strings.Contains(text, want) || strings.Contains(text, "shrink_error") {
					t.Errorf("%s lacks %q, or shrinking failed:\n%s", name, want, text)
				}
			}
			runSim(t, "replay --match-digest "+f.Bundle, cli.ExitIncorrect, "digest="+f.Digest)
		})
	}
}

func TestBundle_KeepsTheLimitsOfItsSweep(t *testing.T) {
	testsize.Require(t, testsize.CI, "ends several child processes")
	t.Chdir(t.TempDir())
	t.Setenv(bugVariable, "leak")
	const bundle, exceeded = "sim-failures/calm-2", "more than 32 MiB"
	const manifest, cpuLimit = bundle + "/" + manifestFile, `"cpu_limit_ns": 20000000000`
	runSim(t, "sweep --profile calm --seeds 2 --shrink-for 0 --memory-limit 32MiB --cpu-limit 20s",
		cli.ExitIncorrect, exceeded)
	checkFiles(t, map[string]string{manifest: cpuLimit})
	runSim(t, "replay "+bundle, cli.ExitIncorrect, exceeded)
	runSim(t, "report "+bundle, 0, exceeded)
	runSim(t, "shrink --for 0 "+bundle, 0, exceeded)
	runSim(t, "replay --memory-limit 48MiB "+bundle, cli.ExitIncorrect, "more than 48 MiB")

	editFile(t, manifest, manifest, cpuLimit, `"cpu_limit_ns": 1000000`)
	runSim(t, "replay --memory-limit 1GiB "+bundle, cli.ExitIncorrect, "more than 1ms")
	runSim(t, "replay --match-digest --memory-limit 1GiB --cpu-limit 2ms "+bundle, cli.ExitIncorrect, "more than 2ms")
	editFile(t, manifest, manifest, `"cpu_limit_ns": `, `"cpu_limit_ns": -`)
	runSim(t, "replay "+bundle, cli.ExitUsage, "negative CPU limit")
}

func TestSweep_ExplainsAKillFromOutside(t *testing.T) {
	t.Setenv(bugVariable, "kill")
	text := runSim(t, "sweep --profile calm --seeds 2 --keep=", cli.ExitIncorrect, "FAIL crash")
	if !strings.Contains(text, "killed from outside") || !strings.Contains(text, "lower --jobs") {
		t.Errorf("want the cause and the remedy in:\n%s", text)
	}
}

func TestSweep_PredictionFailsOnlyIfStrict(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	t.Setenv(bugVariable, "prediction")
	runSim(t, "sweep --profile calm --seeds 2 --results r", 0, "WARNING bytes-read in 1 seeds")
	runSim(t, "merge r --report r.md --junit j", 0, "WARNING bytes-read in 1 seeds")
	checkFiles(t, map[string]string{"j": "WARNING bytes-read in 1 seeds"})
	for _, want := range []string{"sweep passed", "sim sweep --seeds 2 --profile calm\n", "larger than predicted"} {
		if report := readText(t, "r.md"); !strings.Contains(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
	runSim(t, "sweep --profile calm --seeds 2 --strict --shrink-for 0", cli.ExitIncorrect, "--profile calm --strict")
	runSim(t, "replay --match-digest sim-failures/calm-2", cli.ExitIncorrect, "checker=bytes-read")
}

// A plan and its result lose nothing on their way between the processes.
func TestRunner_AgreesWithThisProcess(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs several seeds twice")
	via := newRunner()
	defer via.pool.Close()
	for seed := range uint64(3) {
		p, err := world.Generate(seed, "mixed")
		if err != nil {
			t.Fatal(err)
		}
		got, err := via.run(job{Plan: p})
		if err != nil {
			t.Fatal(err)
		}
		if want := runChecked(p, world.Options{}); got.Line() != want.Line() {
			t.Errorf("got %s, want %s", got.Line(), want.Line())
		}
	}
}

func TestSweep_KeepsItsResultsIfNoChildCanStart(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	for bug, want := range map[string]struct {
		code int
		text string
	}{
		"kill": {cli.ExitError, "interrupted after 1 of 3 seeds"},
		"exit": {cli.ExitIncorrect, "1 of 2 seeds failed"},
	} {
		t.Run(bug, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv(bugVariable, bug)
			t.Setenv(onceVariable, "started")
			runSim(t, "sweep --profile calm --seeds 1-3 --jobs 1 --results r", want.code, "before its first call")
			runSim(t, "merge r", want.code, want.text)
		})
	}
}
