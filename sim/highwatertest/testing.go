package highwatertest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// TB is the part of *testing.T, *testing.B and *rapid.T that this package uses.
type TB interface {
	Helper()
	Name() string
	Cleanup(func())
	Logf(format string, args ...any)
	Failed() bool
	Fatalf(format string, args ...any)
}

// Repeater is a TB whose test needs an environment variable to repeat its random choices. Package faultgen has one.
type Repeater interface {
	// RepeatEnv returns the variable, for the command that a failing test logs.
	RepeatEnv() (key, value string)
}

// searchRun is the TB that package faultgen passes to New.
type searchRun interface {
	// WatchClock receives a function that returns why virtual time has stopped, or nil. The search calls it once per
	// real second, from outside the bubble.
	WatchClock(check func() error)
	// DeferPage receives a function that writes the page. The search calls it only for the run that it reports.
	DeferPage(write func() error)
}

// ArtifactsEnv is the environment variable that names the directory for the pages of failed tests. The default is a
// directory under os.TempDir.
const ArtifactsEnv = "HIGHWATERTEST_ARTIFACTS"

// loggedEntries is the length of the timeline that a failed test logs.
const loggedEntries = 50

// heapFloor makes the garbage collector run less often in a test binary with a small heap, where it would otherwise run
// several times for each cluster. Nothing touches these bytes, so they use no physical memory themselves.
var heapFloor = sync.OnceValue(func() []byte { return make([]byte, 48<<20) })

// New starts a cluster that is closed when the test ends. An error from Start or Close fails the test.
//
// If the test has passed, the cluster stops without the recovery and the restart of [Cluster.Close], which only test
// Highwater and cost a third of a short test. Call Close to have them anyway.
//
// If the test fails, for whatever reason, its log gets a short timeline, the faults that did not fire, the path of a
// page with the whole timeline (see ArtifactsEnv), and the command that repeats the test.
func New(t TB, cfg Config) *Cluster {
	t.Helper()
	heapFloor()
	run, _ := t.(searchRun)
	c, err := start(cfg, run)
	if err != nil {
		t.Fatalf("highwatertest: %v", err)
	}
	t.Cleanup(func() {
		t.Helper()
		failed := t.Failed()
		err := c.close(failed)
		if failed || err != nil {
			t.Logf("highwatertest: %s", c.explainFailure(t))
		}
		report := t.Fatalf // rapid may miss an Errorf in a cleanup function
		if failed {
			report = t.Logf // keep the first failure as the one that rapid shrinks
		}
		if err != nil {
			report("highwatertest: seed %d: %v", cfg.Seed, err)
		}
	})
	return c
}

// Require is Await with a timeout, which fails the test instead of returning an error. The message of the failure names
// only the assertion, so that rapid recognizes it when it repeats. The details are logged.
func (c *Cluster) Require(t TB, timeout time.Duration, assertions ...Assertion) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := c.Await(ctx, assertions...)
	if failure, ok := errors.AsType[*AssertionError](err); ok {
		t.Logf("%s", failure.Detail)
		t.Fatalf("%q does not hold", failure.Assertion)
	} else if err != nil {
		t.Fatalf("highwatertest: %v", err)
	}
}

// explainFailure describes a closed cluster whose test has failed, and writes its page.
func (c *Cluster) explainFailure(t TB) string {
	var b strings.Builder
	timeline := c.Timeline()
	if timeline.failure().Kind == "" {
		timeline.Entries = append(timeline.Entries,
			Entry{At: c.closedAt, Kind: EntryFailure, Broker: noBroker, Text: t.Name() + " has failed"})
	}
	fmt.Fprintf(&b, "timeline with seed %d:\n%s", c.cfg.Seed, timeline.Text(loggedEntries))
	for _, f := range c.Faults() {
		if f.State == Skipped {
			fmt.Fprintf(&b, "Fault %q did not fire: %s\n", f.Fault, f.Reason)
		}
	}
	pkg, tags := testBuild()
	file := pagePath(path.Base(pkg) + "-" + t.Name())
	var err error
	if run, ok := t.(searchRun); ok {
		run.DeferPage(func() error { return writePage(timeline, file) })
	} else {
		err = writePage(timeline, file)
	}
	if err != nil {
		fmt.Fprintf(&b, "The whole timeline was not saved: %v; set %s to a writable directory\n", err, ArtifactsEnv)
	} else {
		fmt.Fprintf(&b, "Whole timeline: %s\n", file)
	}
	fmt.Fprintf(&b, "Repeat: %s", repeatCommand(t, pkg, tags, os.Args[1:]))
	return b.String()
}

var unsafeCharacters = regexp.MustCompile(`[^\w.,/=:@-]+`)

func pagePath(name string) string {
	dir := cmp.Or(os.Getenv(ArtifactsEnv), filepath.Join(os.TempDir(), fmt.Sprint("highwatertest-", os.Getuid())))
	name = strings.NewReplacer("/", "-", ":", "_").Replace(unsafeCharacters.ReplaceAllString(name, "_"))
	return filepath.Join(dir, name[:min(len(name), 200)]+".html")
}

func writePage(timeline *Timeline, file string) error {
	var page bytes.Buffer
	if err := errors.Join(timeline.WriteHTML(&page), os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
		return err
	}
	return os.WriteFile(file, page.Bytes(), 0o644)
}

// testBuild returns the import path of the package under test, and the build tags.
func testBuild() (pkg, tags string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ".", ""
	}
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			tags = s.Value
		}
	}
	return cmp.Or(strings.TrimSuffix(info.Path, ".test"), "."), tags
}

// repeatCommand returns a shell command that runs the test again. args are those of the test binary, of which it keeps
// the test's own flags.
func repeatCommand(t TB, pkg, tags string, args []string) string {
	var words []string
	if r, ok := t.(Repeater); ok {
		key, value := r.RepeatEnv()
		words = append(words, key+"="+shellQuote(value))
	}
	words = append(words, "go test")
	if tags != "" {
		words = append(words, "-tags", shellQuote(tags))
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	words = append(words, shellQuote(pkg), "-count=1 -run", shellQuote(pattern))
	own := false
	for _, arg := range args {
		if name := strings.TrimLeft(arg, "-"); name != arg { // otherwise it is the value of the previous flag
			own = !strings.HasPrefix(name, "test.") && !strings.HasPrefix(name, "rapid.")
		}
		if own {
			words = append(words, shellQuote(arg))
		}
	}
	return strings.Join(words, " ")
}

func shellQuote(word string) string {
	if word != "" && !unsafeCharacters.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
