//go:build mutants

package simtool

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/shrink"
	"github.com/highwater-log/highwater/sim/world"
)

// sweepMutant enables a mutant for the rest of the test and runs a sweep that must fail.
func sweepMutant(t *testing.T, name, flags string) (r sweepReport) {
	t.Cleanup(func() { mutant.Enable(mutant.None) })
	runSim(t, "sweep --results r.json --mutant "+name+" "+flags, cli.ExitIncorrect, "replay: ")
	if err := readJSON("r.json", &r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestMutant_FailuresAreGrouped(t *testing.T) {
	t.Chdir(t.TempDir())
	r := sweepMutant(t, "ack-before-flush", "--profile calm --seeds 1-8 --keep=")
	if r.Failed != 8 || len(r.Groups) > 3 {
		t.Errorf("got %d failures in groups %v, want 8 in at most 3", r.Failed, r.Groups)
	}
	runSim(t, "merge r.json --junit r.xml", cli.ExitIncorrect, "8 of 8 seeds failed")
	if report := readText(t, "r.xml"); strings.Count(report, "<failure") != 8 {
		t.Errorf("want eight failures:\n%s", report)
	}
}

func TestMutant_LeavesBundle(t *testing.T) {
	t.Chdir(t.TempDir())
	r := sweepMutant(t, "replica-no-minimum", "--profile replicas --jobs 1 --fail-fast --shrink-for 2s")
	f := r.Failures[0]
	if r.Failed != 1 || r.Stopped != stoppedByFailures {
		t.Errorf("--fail-fast gave %d failures, stopped=%q", r.Failed, r.Stopped)
	}
	runSim(t, strings.TrimPrefix(f.Replay, "highwater sim"), cli.ExitIncorrect, f.Digest)
	runSim(t, "replay --match-digest "+f.Bundle, cli.ExitIncorrect, "checker="+string(f.Checker))
	if text := runSim(t, "report "+f.Bundle, 0, "leads epoch"); text != readText(t, f.Bundle+"/"+timelineText) {
		t.Errorf("the report differs from the bundle's timeline:\n%s", text)
	}
	t.Run("page", func(t *testing.T) { checkPage(t, f.Bundle+"/"+timelinePage) })

	plan := f.Bundle + "/" + shrunkPlan
	editFile(t, plan, plan, `"seed":`, `"seed":1`)
	runSim(t, "replay "+f.Bundle, cli.ExitUsage, "shrunk.plan has SHA-256")
}

func TestMutant_MirrorFailureLeavesABundle(t *testing.T) {
	t.Chdir(t.TempDir())
	const flags = "--profile mirror --seeds 1-4 --fail-fast --jobs 1 --shrink-for 1s"
	f := sweepMutant(t, "mirror-writable", flags).Failures[0]
	if f.Checker != property.MirrorReadOnly || f.Bundle == "" {
		t.Errorf("got %+v, want a violation of mirror-read-only and a bundle", f)
	}
	runSim(t, strings.TrimPrefix(f.Replay, "highwater sim")+" --plan p --trace t", cli.ExitIncorrect, f.Digest)
	runSim(t, "replay p --match-digest", cli.ExitIncorrect, "checker="+string(f.Checker))
	if trace := readText(t, "t"); !strings.Contains(trace, "\n ") || !strings.Contains(trace, "\ntarget ") {
		t.Errorf("the trace lacks a cluster: %.200s", trace)
	}
}

// pageChecks sets the title to the names of the checks that fail.
const pageChecks = `<script>
const all = s => [...document.querySelectorAll(s)], box = e => e.getBoundingClientRect(), lanes = all(".lane");
const checks = {
	verdict: box(all("#verdict")[0]).height > 0,
	lanePerBroker: lanes.length > 1 && lanes.length == all("th").length - 2,
	stacked: lanes.every((l, i) => i == 0 || box(l).top >= box(lanes[i-1]).bottom),
	leader: all("rect.leader").some(r => box(r).width > 0),
	offsets: all("path.end").some(p => p.getTotalLength() > 0) && all("path.hw").length == all("path.end").length,
	links: all("svg a").length > 0 && all("svg a").every(a => all(a.getAttribute("href")).length == 1),
	fits: document.documentElement.scrollWidth <= innerWidth,
	selfContained: all("[src], link").length == 0,
};
document.title = "failed: [" + Object.keys(checks).filter(name => !checks[name]) + "]";
</script>`

// checkPage lays the page out in Chromium.
func checkPage(t *testing.T, page string) {
	browser, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed")
	}
	name := filepath.Join(t.TempDir(), "page.html")
	editFile(t, page, name, "style-src", "script-src 'unsafe-inline'; style-src")
	editFile(t, name, name, "</html>", pageChecks)
	args := strings.Fields("--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking " +
		"--disable-component-update --disable-sync --window-size=1280,800 --dump-dom")
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox")
	}
	dom, err := exec.CommandContext(t.Context(), browser,
		append(args, "--user-data-dir="+t.TempDir(), name)...).Output()
	if title := regexp.MustCompile(`<title>.*`).Find(dom); err != nil || !bytes.Contains(title, []byte("failed: []")) {
		t.Errorf("got %s, error %v", title, err)
	}
}

// The budget is a number of runs, so that the result does not depend on the machine. The log gives the times.
func TestNightly_ClusterFailuresShrink(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "takes minutes")
	t.Chdir(t.TempDir())
	var sizes []int
	via := newRunner()
	defer via.pool.Close()
	for _, name := range []string{
		"ack-at-handover", "producers-uncopied", "follower-uncommitted", "trim-unfollowed", "wiped-leads",
		"stale-controller", "replica-no-minimum", "replica-cut-to-watermark", "standing-outsider",
		"replica-leaving-uncounted",
	} {
		r := sweepMutant(t, name, "--profile clusters --seeds 1-4000 --fail-fast --keep=")
		p, _ := world.Generate(r.Failures[0].Seed, r.Profile)
		config, calls, began := via.shrinkConfig(t.Context(), shrinkBudget{jobs: 2}), 0, time.Now()
		config.Continue = func() bool { calls++; return calls < 500 }
		small, stats, err := shrink.Shrink(p, config)
		if err != nil {
			t.Fatal(name, err)
		}
		run, err := via.run(job{Plan: small, Timeline: true})
		if err != nil {
			t.Fatal(name, err)
		}
		t.Logf("%s: %+v in %s\n%s", name, stats, time.Since(began).Round(time.Second), run.Timeline.Text(timelineLines))
		sizes = append(sizes, stats.OpsAfter+stats.FaultsAfter)
	}
	slices.Sort(sizes)
	if sizes[len(sizes)/2] > 15 {
		t.Errorf("plans shrank to %v lines, want a median of at most 15", sizes)
	}
}
