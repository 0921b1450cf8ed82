package recovery

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
)

const (
	// longRun is the number of sequences in which every action and outcome must occur.
	longRun = 200
	// timeout limits every wait for a command or a response.
	timeout = time.Minute
)

var (
	highwater string
	sequences = flag.Int("sequences", testsize.Pick(3, 3, longRun), "number of sequences, with seeds from TEST_SEED")
	length    = flag.Int("actions", 40, "most actions in a sequence")
	useS3     = flag.Bool("s3", testsize.AtLeast(testsize.Nightly), "keep the backups in MinIO instead of a directory")
	settle    = flag.Duration("settle", 20*time.Second, "how long a cluster may differ from the model")
)

func TestMain(m *testing.M) {
	s3.UseCredentials()
	process.RealCPUs = true // The number of shards is explicit, and further threads would only cost time.
	// rapid draws lengths from a geometric distribution. With this mean, most sequences reach the limit -actions.
	flag.Set("rapid.steps", "2000")
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// Each seed is one sequence. rapid.Check would run them one at a time, and repeat cases between adjacent seeds.
func TestSequences(t *testing.T) {
	first, server, counts := firstSeed(t), startS3(t), newTally()
	t.Cleanup(func() { counts.report(t) })
	for i := range *sequences {
		seed := int(first) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rapid.Custom(func(draws *rapid.T) bool {
				defer func() { // Example would hide a panic by trying again.
					if cause := recover(); cause != nil {
						t.Fatalf("panic: %v\n%s", cause, debug.Stack())
					}
				}()
				runSequence(t, draws, server, counts)
				return true
			}).Example(seed)
		})
	}
}

// firstSeed is random only at the nightly size, because some sequences cost several times as much as others.
func firstSeed(t *testing.T) uint64 {
	if os.Getenv("TEST_SEED") == "" && !testsize.AtLeast(testsize.Nightly) {
		return 1
	}
	return testsize.Seed(t)
}

// TestShrink minimizes the sequence of TestSequences whose seed is -rapid.seed.
func TestShrink(t *testing.T) {
	if flag.Lookup("rapid.seed").Value.String() == "0" {
		t.Skip("needs -rapid.seed: it minimizes a sequence that has failed")
	}
	flag.Set("rapid.checks", "1")
	server := startS3(t)
	rapid.Check(t, func(draws *rapid.T) { runSequence(attempt{t, draws}, draws, server, newTally()) })
}

// attempt confines the failures and resources of the harness to one of rapid's test cases.
type attempt struct {
	testing.TB
	rapid *rapid.T
}

func (a attempt) Cleanup(f func())                  { a.rapid.Cleanup(f) }
func (a attempt) Failed() bool                      { return a.rapid.Failed() }
func (a attempt) Fatal(args ...any)                 { a.rapid.Fatal(args...) }
func (a attempt) Fatalf(format string, args ...any) { a.rapid.Fatalf(format, args...) }
func (a attempt) Errorf(format string, args ...any) { a.rapid.Errorf(format, args...) }
func (a attempt) Logf(format string, args ...any)   { a.rapid.Logf(format, args...) }

// startS3 returns nil if backups are kept in directories.
func startS3(t *testing.T) *s3.Server {
	if !*useS3 {
		return nil
	}
	return s3.New(t, s3.MinIO)
}

// tally counts the actions and outcomes of all sequences.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func newTally() *tally {
	c := &tally{counts: map[string]int{}}
	for _, a := range actions {
		c.counts[a.name] = 0
	}
	for _, name := range outcomes {
		c.counts[name] = 0
	}
	return c
}

func (c *tally) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[name]++
}

func (c *tally) report(t *testing.T) {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(c.counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, c.counts[name]))
		if c.counts[name] == 0 && c.counts[sequenceRun] >= longRun {
			t.Errorf("%q did not occur in %d sequences: correct its weight or precondition", name, *sequences)
		}
	}
	fmt.Printf("recovery: %s\n", strings.Join(parts, ", "))
}
