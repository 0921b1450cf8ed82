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

	quoting "github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/sim/timeline"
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

// searchRun is the TB that package faultgen passes to New.
type searchRun interface {
	// WatchClock receives a function that returns why virtual time has stopped, or nil. The search calls it once per
	// real second, from outside the bubble.
	WatchClock(check func() error)
	// DeferReport receives a function that writes the page of a failed run, and returns the text for its log. The
	// search calls it only for the run that it reports, with the message of the failure, the output of the run, and
	// the KEY=VALUE that makes the test repeat it.
	DeferReport(report func(message, output, env string) string)
	// CheckNames receives the optional faults that did not fire and may name something that never existed, and a
	// function that returns an error for any such fault. That is no failure of this run, because its other faults may
	// have kept the application from using the name.
	CheckNames(suspects []Fault, check func(Fault) error)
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
		switch {
		case !failed && err == nil:
		case run != nil:
			run.DeferReport(c.failureReport(t.Name()))
		default:
			var output string // The testing package reveals neither the log of a test nor its message.
			if err != nil {
				output = err.Error()
			}
			t.Logf("%s", c.failureReport(t.Name())(t.Name()+" has failed", output, ""))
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

// failureReport returns the function of searchRun.DeferReport for a closed cluster. That may be called outside the
// bubble, so it does not use the cluster.
func (c *Cluster) failureReport(test string) func(message, output, env string) string {
	timeline, faults, closedAt, seed := c.Timeline(), c.Faults(), c.closedAt, c.cfg.Seed
	return func(message, output, env string) string {
		if timeline.failure().Kind == "" {
			timeline.Entries = append(timeline.Entries,
				Entry{At: closedAt, Kind: EntryFailure, Broker: noBroker, Text: message})
		}
		var b strings.Builder
		fmt.Fprintf(&b, "highwatertest: timeline with seed %d:\n%s", seed, timeline.Text(loggedEntries))
		for _, f := range faults {
			if f.State == Skipped {
				fmt.Fprintf(&b, "Fault %q did not fire: %s\n", f.Fault, f.Reason)
			}
		}
		pkg, tags := testBuild()
		repeat := "Repeat: " + repeatCommand(test, env, pkg, tags, os.Args[1:]) + "\n"
		page, file := timeline.page(), pagePath(path.Base(pkg)+"-"+test)
		page.Details = repeat + output
		if err := writePage(page, file); err != nil {
			fmt.Fprintf(&b, "The whole timeline was not saved: %v; set %s to a writable directory\n", err, ArtifactsEnv)
		} else {
			fmt.Fprintf(&b, "Whole timeline: %s\n", file)
		}
		return b.String() + repeat
	}
}

var unsafeCharacters = regexp.MustCompile(`[^\w.,/=:@-]+`)

func pagePath(name string) string {
	dir := cmp.Or(os.Getenv(ArtifactsEnv), filepath.Join(os.TempDir(), fmt.Sprint("highwatertest-", os.Getuid())))
	name = strings.NewReplacer("/", "-", ":", "_").Replace(unsafeCharacters.ReplaceAllString(name, "_"))
	return filepath.Join(dir, name[:min(len(name), 200)]+".html")
}

func writePage(t *timeline.Timeline, file string) error {
	var page bytes.Buffer
	if err := errors.Join(t.WriteHTML(&page), os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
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

// repeatCommand returns a shell command that runs the test again. env is KEY=VALUE or empty. args are those of the test
// binary, of which it keeps the test's own flags.
func repeatCommand(test, env, pkg, tags string, args []string) string {
	var words []string
	if key, value, ok := strings.Cut(env, "="); ok {
		words = append(words, key+"="+quoting.Shell(value))
	}
	words = append(words, "go test")
	if tags != "" {
		words = append(words, "-tags", quoting.Shell(tags))
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
	words = append(words, quoting.Shell(pkg), "-count=1 -run", quoting.Shell(pattern))
	own := false
	for _, arg := range args {
		if name := strings.TrimLeft(arg, "-"); name != arg { // otherwise it is the value of the previous flag
			own = !strings.HasPrefix(name, "test.") && !strings.HasPrefix(name, "rapid.")
		}
		if own {
			words = append(words, quoting.Shell(arg))
		}
	}
	return strings.Join(words, " ")
}
