package simtool

import (
	"bytes"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/probe"
	"github.com/highwater-log/highwater/sim/sweep"
)

// runSim runs a `sim` command line, checks its exit code and that its output contains want, and returns the output.
func runSim(t *testing.T, line string, code int, want string) string {
	t.Helper()
	var out bytes.Buffer
	cmd := NewCommand()
	cmd.SilenceUsage = true
	cmd.SetFlagErrorFunc(cli.FlagError)
	cmd.SetArgs(strings.Fields(line))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if got := cli.ReportError(&out, cmd.ExecuteContext(t.Context())); got != code ||
		!strings.Contains(out.String(), want) {
		t.Fatalf("sim %s: exit code %d, want %d and %q in:\n%s", line, got, code, want, &out)
	}
	return out.String()
}

func readText(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// checkFiles checks that each named file contains the given text.
func checkFiles(t *testing.T, wants map[string]string) {
	t.Helper()
	for name, want := range wants {
		if text := readText(t, name); !strings.Contains(text, want) {
			t.Errorf("%s lacks %q:\n%s", name, want, text)
		}
	}
}

// editFile copies a file, replacing the first occurrence of old.
func editFile(t *testing.T, from, to, old, replacement string) {
	t.Helper()
	if err := os.WriteFile(to, []byte(strings.Replace(readText(t, from), old, replacement, 1)), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestShards_AreEqualAndCoverTheList(t *testing.T) {
	list, _ := sweep.ParseList("20-23,3,7,21-24")
	for count := uint16(1); count < 10; count++ {
		var all []uint64
		for index := range count {
			s := sweep.Shard{Index: index + 1, Count: count}
			n := list.Len(s)
			if _, more := list.At(s, n); more || n-7/uint64(count) > 1 {
				t.Errorf("shard %s has %d seeds (more: %t)", s, n, more)
			}
			for i := range n {
				seed, _ := list.At(s, i)
				all = append(all, seed)
			}
		}
		slices.Sort(all)
		if !slices.Equal(all, []uint64{3, 7, 20, 21, 22, 23, 24}) {
			t.Errorf("%d shards run %v", count, all)
		}
	}
}

func TestMerge_NeedsEveryShardOnce(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs several sweeps")
	t.Chdir(t.TempDir())
	runSim(t, "sweep --profile calm --seeds random:3@k --shard 1/2 --results 1", 0, "seeds=2 failed=0")
	runSim(t, "sweep --profile calm --seeds random:3@k --shard 2/2 --results 2", 0, "seeds=1 failed=0")
	runSim(t, "merge 2 1 --junit all.xml", 0, "seeds=3 failed=0")
	runSim(t, "merge 1 2", 0, "+crc32.") // a test binary has no commit
	if report := readText(t, "all.xml"); strings.Count(report, "<testcase") != 3 {
		t.Errorf("want three cases:\n%s", report)
	}
	editFile(t, "1", "edited", `"feature_pairs": {`, `"feature_pairs": {"plain-clients+groups": 1`)
	runSim(t, "merge edited 2 --stats", 0, "never met on a replicated cluster: plain-clients+transactions ")
	runSim(t, "merge 1", cli.ExitError, "missing results of shard 2/2")
	runSim(t, "merge 1 1", cli.ExitUsage, "repeats shard 1/2")
	for _, c := range []struct {
		old, replacement, want string
		code                   int
	}{
		{`"commit": "`, `"commit": "x`, "not from the same sweep", cli.ExitUsage},
		{`"seeds": 2`, `"seeds": 1`, "counts 1 of 2 seeds", cli.ExitUsage},
		{`"seeds": 2`, `"seeds": 1, "stopped": "interrupted"`, "interrupted after 1 of 2", cli.ExitError},
		{`"seeds": 2`, `"seeds": 1, "stopped": "interupted"`, "damaged", cli.ExitUsage},
		{`{`, ``, "damaged", cli.ExitUsage},
	} {
		editFile(t, "1", "edited", c.old, c.replacement)
		runSim(t, "merge edited 2", c.code, c.want)
	}
}

func TestSweep_ReportsAPassBriefly(t *testing.T) {
	t.Chdir(t.TempDir())
	out := runSim(t, "sweep --seeds 1-2 --report m --results r", 0, "The sweep passed: seeds=2 failed=0")
	if report := readText(t, "m"); len(out) > 600 || strings.Count(report, "\n") > 50 {
		t.Errorf("want at most 600 bytes of output and 50 lines of report, got:\n%s\n%s", out, report)
	}
	runSim(t, "merge r --stats --report m", 0, "per seed: ")
	checkFiles(t, map[string]string{"m": "Probes that were not reached"})
	runSim(t, "sweep --list-profiles", 0, "  single-broker ")
}

func TestSweep_AddsDigestsToResults(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	runSim(t, "sweep --profile calm --seeds 1 --digests --results r", 0, "failed=0")
	r, err := readShard("r")
	if err != nil {
		t.Fatal(err)
	}
	runSim(t, "run --profile calm --seed 1", 0, "digest="+r.Digests[1]+" ")
}

func TestMerge_KeepsNoEarlierVerdict(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	t.Setenv(bugVariable, "prediction")
	const sweepShard, merge = "sweep --profile calm --seeds 1-2 --strict --keep= ", "merge --junit j --report m "
	runSim(t, sweepShard+"--shard 1/2 --results passed", 0, "failed=0")
	runSim(t, sweepShard+"--shard 2/2 --results failed", cli.ExitIncorrect, "failed=1")

	runSim(t, merge+"passed --results r", cli.ExitError, "missing results of shard 2/2")
	checkFiles(t, map[string]string{
		"m": "sweep is incomplete", "j": `<error message="missing results of shard 2/2`, "r": stoppedMissing,
	})
	runSim(t, "merge r failed", cli.ExitUsage, "a merge with missing shards")
	runSim(t, "merge passed failed --results r --junit ./r", cli.ExitUsage, "use one file each")

	for _, c := range []struct{ inputs, want string }{
		{"passed passed", "repeats shard"},
		{"passed absent", "absent"},
		{"passed failed --mutation absent", "absent"},
		{"", "needs the files"},
	} {
		runSim(t, merge+"passed failed --results r", cli.ExitIncorrect, "1 of 2 seeds failed")
		runSim(t, merge+c.inputs+" --results r", cli.ExitUsage, c.want)
		if text := readText(t, "j") + readText(t, "m") + readText(t, "r"); text != "" {
			t.Errorf("after a merge of %q, the outputs still hold:\n%s", c.inputs, text)
		}
	}

	if err := os.WriteFile("empty", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, inputs := range []string{"failed", "empty failed"} {
		runSim(t, merge+inputs, cli.ExitIncorrect, "FAIL bytes-read, seeds [2]")
		checkFiles(t, map[string]string{"m": "seeds [2]", "j": "<failure"})
		checkFiles(t, map[string]string{"m": "shard 1/2 are missing", "j": "missing results of shard 1/2"})
	}
	runSim(t, "merge empty", cli.ExitError, "every results file is empty")
	runSim(t, "merge passed failed empty", cli.ExitUsage, "1 files are empty")

	// Only a complete result replaces an input.
	runSim(t, "merge passed passed --results ./passed", cli.ExitUsage, "repeats shard")
	runSim(t, "merge passed --results ./passed", cli.ExitError, "does not replace an input")
	runSim(t, "merge passed failed --results ./passed", cli.ExitIncorrect, "1 of 2 seeds failed")
	checkFiles(t, map[string]string{"passed": `"failed": 1`})
}

// Each shard is too short to show that a check never applies, but their sum is not.
func TestMerge_EnforcesFloorsOnlyIfStrict(t *testing.T) {
	t.Chdir(t.TempDir())
	for strict, code := range map[bool]int{false: 0, true: cli.ExitFinding} {
		for i, name := range []string{"a", "b"} {
			shard := sweep.Shard{Index: uint16(i + 1), Count: 2}
			r := newSweepReport("commit", fault.Mixed, sweep.List{{From: 1, To: 16}}, shard)
			r.Strict = strict
			counted := &sweepReport{Seeds: 8, Probes: map[string]int{}, Checks: probe.Checks{}}
			for _, w := range probe.Witnesses[fault.Mixed] {
				counted.Probes[w.Probe] = 8
			}
			for _, p := range property.All() {
				counted.Checks.Add(p.Name, probe.Held, 8)
			}
			counted.Checks[property.FetchResponse] = map[string]int{"damaged": 8}
			r.addTotals(counted)
			if err := errors.Join(r.verdict(), writeJSON(name, r)); err != nil {
				t.Fatal(err)
			}
		}
		runSim(t, "merge a b --stats --report m", code, "held=0 violated=0 not-applicable=16; exempt cases: damaged=16")
		checkFiles(t, map[string]string{"m": "check fetch-response applied in 0 of 16 seeds"})
	}
}

// writerFunc is an io.Writer that passes each write to a function.
type writerFunc func(text string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestSweep_WritesResultsBeforeShrinking(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	t.Setenv(bugVariable, "prediction")
	cmd := NewCommand()
	cmd.SetArgs(strings.Fields(
		"sweep --profile calm --seeds 2 --strict --shrink-for 0 --results r --junit j --report m"))
	cmd.SetOut(io.Discard)
	shrunk := false
	cmd.SetErr(writerFunc(func(text string) {
		if strings.HasPrefix(text, "shrinking seed") {
			shrunk = true
			checkFiles(t, map[string]string{"r": `"failed": 1`, "j": "<failure", "m": "sweep failed"})
		}
	}))
	if err := cmd.ExecuteContext(t.Context()); err == nil || !shrunk {
		t.Fatalf("got error %v and shrunk=%t, want a failed seed that is shrunk", err, shrunk)
	}
	checkFiles(t, map[string]string{"r": `"bundle": `, "j": timelineText})
	checkFiles(t, map[string]string{
		"j":                                 "shrinking ran out of time",
		"sim-failures/calm-2/" + replayFile: "sim shrink --for 10m shrunk.plan --strict",
	})
}

func TestSweep_ColdProbesFailEveryOutput(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	runSim(t, "sweep --profile calm --seeds 1 --no-cold --junit j --report m", cli.ExitFinding, "were not reached")
	checkFiles(t, map[string]string{"j": `type="cold-probes"`, "m": "sweep failed"})
	checkFiles(t, map[string]string{"m": " --no-cold\n"})
}

func TestSweep_BadFlagLeavesTheOutputsAlone(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("r", []byte("earlier"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--profile clam", "--seeds x", "--jobs 0", "--cpu-limit 0", "--report --strict"} {
		runSim(t, "sweep --results r "+flag, cli.ExitUsage, strings.Fields(flag)[0])
		checkFiles(t, map[string]string{"r": "earlier"})
	}
}

func TestMirror_RepeatsFromItsPlan(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates two clusters several times")
	t.Chdir(t.TempDir())
	swept := runSim(t, "sweep --profile mirror --seeds 2 --digests", 0, "seeds=1 failed=0")
	digest := regexp.MustCompile(`seed=2 digest=\w+`).FindString(swept)
	runSim(t, "run --profile mirror --seed 2 --plan p", 0, digest+" events=")
	runSim(t, "replay p --history h", 0, digest+" events=")
	runSim(t, "report p --cluster target --partition alpha-0 --lines 10000", 0, "topic's configs: ")
}

func TestBadInput_Exits2(t *testing.T) {
	t.Chdir(t.TempDir())
	runSim(t, "run --profile calm --plan p", 0, "verdict=ok")
	runSim(t, "report p --partition alpha-0", 0, "leads epoch")
	editFile(t, "p", "misspelled", `"produce"`, `"prodce"`)
	editFile(t, "p", "rejected", `"reserve":`, `"reserve":999`)
	editFile(t, "p", "torn", `"op",`, "\n")
	for line, want := range map[string]string{
		"sweep --shard 0/4":                "1 <= I <= N",
		"sweep --memory-limit much":        ": --memory-limit must be",
		"sweep --shard 5/4":                "1 <= I <= N",
		"sweep --seeds 3,,4":               "neither a seed",
		"sweep --seeds random --shard 1/2": "random:1000@KEY",
		"replay 12345":                     "use sim run --seed 12345",
		"replay misspelled":                `operation 1: unknown producer operation "prodce"`,
		"shrink torn":                      "line 2",
		"replay rejected":                  "broker configuration",
		"report rejected":                  "broker configuration",
		"shrink rejected --for 0":          "broker configuration",
		"report p --cluster target":        "no mirror",
		"report .":                         "not a complete bundle",
		"report p --partition alpha-99":    "use one of",
	} {
		runSim(t, line, cli.ExitUsage, want)
	}
}

func TestResults_SurviveAMistypedCommand(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	const sweepShard = "sweep --profile calm --seeds 1-2 --shard "
	runSim(t, sweepShard+"1/2 --results 1", 0, "failed=0")
	runSim(t, sweepShard+"2/2 --results 2", 0, "failed=0")
	runSim(t, sweepShard+"1/2 --results 1 --junit 1", cli.ExitUsage, "use one file each")
	runSim(t, sweepShard+"1/2 --results new --junit ./new", cli.ExitUsage, "use one file each")
	runSim(t, "merge --junit 1 1 2", cli.ExitUsage, "holds the results of a sweep")
	runSim(t, "merge --junit 1 2", cli.ExitUsage, "holds the results of a sweep")
	runSim(t, "merge 1 2", 0, "seeds=2 failed=0")
}

// A merged result does not say which seeds each shard has left out.
func TestMerge_RejectsAMergeWithGaps(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs sweeps in child processes")
	t.Chdir(t.TempDir())
	t.Setenv(bugVariable, "prediction")
	const sweepShard = "sweep --profile calm --seeds 2-5 --strict --fail-fast --jobs 1 --keep= --shard "
	runSim(t, sweepShard+"1/2 --results 1", cli.ExitIncorrect, "seeds=1 failed=1")
	runSim(t, sweepShard+"2/2 --results 2", 0, "seeds=2 failed=0")
	runSim(t, "merge 1 2 --results all", cli.ExitIncorrect, "seeds=3 failed=1")
	runSim(t, "merge all", cli.ExitUsage, "stopped early")
}

func TestSweep_WritesResultsToAPipe(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := syscall.Mkfifo("pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	var r sweepReport
	read := make(chan error, 1)
	go func() { read <- readJSON("pipe", &r) }()
	runSim(t, "sweep --profile calm --seeds 1 --results pipe", 0, "failed=0")
	if err := <-read; err != nil || r.Seeds != 1 {
		t.Errorf("the reader got %d seeds and error %v, want 1 seed", r.Seeds, err)
	}
}
