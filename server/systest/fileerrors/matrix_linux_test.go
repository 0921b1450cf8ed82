package fileerrors

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var (
	highwater  string // the path of the binary under test
	selection  = flag.String("cases", "", "run the cases that match this regular expression")
	everyError = flag.Bool("every-error", false, "inject all six errors in each case, not one of each class")
	clusters   = flag.Int("clusters", 4, "the number of clusters that run at once")
)

// fewCases selects the cases that run below the nightly size.
const fewCases = `(start|recover):read:.*-segment:all|run:write:home-journal:all|run:open:shard-index:one`

func TestMain(m *testing.M) {
	if socket := os.Getenv(socketVariable); socket != "" {
		fmt.Fprintln(os.Stderr, execIntercepted(socket, os.Args[1:]))
		os.Exit(1)
	}
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// use is a kind of operation on a kind of file.
type use struct{ operation, file string }

// testCase fails one use with each error in turn.
type testCase struct {
	use
	phase   string // start (after a clean stop), recover (after a kill), run or stop
	brokers int    // 1 or 3
	number  int
}

func (x testCase) String() string {
	return strings.Join([]string{x.phase, x.operation, x.file, map[int]string{1: "one", 3: "all"}[x.brokers]}, ":")
}

// listCases observes which uses occur in each phase. It leaves out those of a stop that also occur before it, and
// those of a recovery that also occur at a start, except for the reads of records.
func listCases(t *testing.T) (cases []testCase) {
	c := startCluster(t, highwater, false)
	seen := map[testCase]bool{}
	observe := func(phase string) {
		c.intercept(func(_ int, u use) unix.Errno {
			covered := seen[testCase{use: u, phase: map[string]string{"stop": "run", "recover": "start"}[phase]}]
			hasRecords := strings.HasSuffix(u.file, "-journal") || strings.HasSuffix(u.file, "-segment")
			if !covered || u.operation == "read" && hasRecords {
				seen[testCase{use: u, phase: phase}] = true
			}
			return 0
		})
	}
	stop(t, c.brokers)
	restart(t, c.brokers, func() { observe("start") })
	target.Eventually(t, timeout, func() error { return c.checkStatus(t) })
	c.intercept(nil)
	c.writeDirect(t)
	restart(t, c.brokers, func() { observe("recover") })
	target.Eventually(t, timeout, func() error { return c.checkStatus(t) })
	observe("run")
	target.Eventually(t, timeout, func() error { return c.exercise(target.Deadline(t, timeout)) })
	observe("stop")
	stop(t, c.brokers)
	c.intercept(nil)
	for x := range seen {
		for _, x.brokers = range []int{1, 3} {
			cases = append(cases, x)
		}
	}
	slices.SortFunc(cases, func(a, b testCase) int {
		return cmp.Or(b.brokers-a.brokers, strings.Compare(a.String(), b.String()))
	})
	return cases
}

// writeDirect writes batches that recovery reads from their segments and not from the journal.
func (c *cluster) writeDirect(t *testing.T) {
	for range 2 {
		target.Eventually(t, timeout, func() error { return c.write(target.Deadline(t, timeout), 140_000) })
	}
}

// totals counts the faults that have failed an operation, and those whose operation did not occur.
var totals struct{ injected, unreached atomic.Int64 }

func TestMatrix(t *testing.T) {
	if *selection == "" && !testsize.AtLeast(testsize.Nightly) {
		*selection = fewCases
	}
	all, selected := listCases(t), regexp.MustCompile(*selection)
	queue := make(chan testCase, len(all))
	for i, x := range all {
		x.number = i
		if selected.MatchString(x.String()) {
			queue <- x
		}
	}
	close(queue)
	count := len(queue)
	t.Cleanup(func() {
		injected, unreached := totals.injected.Load(), totals.unreached.Load()
		fmt.Printf("matrix: %d of %d cases, %d faults injected, %d not reached\n", count, len(all), injected, unreached)
		if injected <= 4*unreached {
			t.Errorf("got %d faults injected and %d not reached, want over 80%% injected", injected, unreached)
		}
	})
	for i := range *clusters {
		t.Run(fmt.Sprint(1+i%2, "-directories"), func(t *testing.T) {
			t.Parallel()
			for started := true; started && len(queue) > 0; { // A failed case ends its cluster.
				started = false
				t.Run("cluster", func(t *testing.T) {
					c := startCluster(t, highwater, i%2 == 1)
					started = true
					for x := range queue {
						if !t.Run(x.String(), func(t *testing.T) { c.run(t, x) }) {
							return
						}
					}
					c.awaitRecovery(t, c.refused > 0)
				})
			}
		})
	}
}

// errors returns one error of each class that the disk loops tell apart. The cases take turns with those of one class.
func (x testCase) errors() []unix.Errno {
	alike := []unix.Errno{unix.EACCES, unix.EROFS, unix.EMFILE, unix.ENOMEM}
	distinct := []unix.Errno{unix.ENOSPC, unix.EIO}
	if *everyError {
		return append(alike, distinct...)
	}
	if slices.Contains([]string{"open", "read", "stat", "lock"}, x.operation) { // These do not wait for space.
		alike, distinct = append(alike, unix.ENOSPC), distinct[1:]
	}
	return append([]unix.Errno{alike[(x.number+x.number/8)%len(alike)]}, distinct...)
}

// run injects the errors of one case. The cluster must recover after each, or after a series of refused starts.
func (c *cluster) run(t *testing.T, x testCase) {
	defer c.intercept(nil)
	brokers := c.brokers[:x.brokers]
	for _, errno := range x.errors() {
		if c.refused > x.brokers || c.refused > 0 && x.phase != "start" {
			c.awaitRecovery(t, true)
		}
		if x.phase == "recover" && x.use == (use{"read", "shard-segment"}) {
			c.writeDirect(t)
		}
		backsOff := func(b *process.Broker) bool { return strings.Contains(b.Output(), "attempt=5") }
		isCached := x.operation == "open" || x.operation == "read"
		if x.phase == "run" && (isCached || slices.ContainsFunc(brokers, backsOff)) {
			stop(t, brokers)
			restart(t, brokers, func() {}) // This empties the caches, and resets the backoff.
			for _, b := range brokers {
				target.Must(t, b.AwaitReady())
			}
		}
		hits := c.inject(t, x, errno)
		refused := x.phase == "start" && haveExited(brokers)
		t.Logf("%s %s: %d failed calls, refused=%t", x, unix.ErrnoName(errno), hits, refused)
		if hits > 0 {
			totals.injected.Add(1)
		} else {
			totals.unreached.Add(1)
		}
		if refused {
			c.refused = x.brokers
		} else {
			c.awaitRecovery(t, x.phase != "run")
		}
	}
}

// A fault lasts for faultTime after each of its brokers has met it, which includes a first attempt to reopen the
// stores. It also ends with its phase.
const faultTime = 600 * time.Millisecond

// inject runs the phase of x with the fault, ends the fault, and returns how many calls have failed.
func (c *cluster) inject(t *testing.T, x testCase, errno unix.Errno) (hits int) {
	var extra time.Duration
	if x.phase == "start" && x.operation == "read" && errno == unix.EIO {
		extra = 9 * time.Second // Recovery gives the bytes up after 8 s, and that verdict must end too.
	}
	ctx, end := context.WithTimeout(t.Context(), timeout)
	defer end()
	brokers, met := c.brokers[:x.brokers], map[int]bool{}
	begin := func() {
		c.intercept(func(broker int, u use) unix.Errno {
			if broker > x.brokers || u != x.use {
				return 0
			}
			if !met[broker] && len(met) == x.brokers-1 {
				time.AfterFunc(faultTime+extra, end)
			} else if hits == 0 { // The failure of this broker may keep the others from getting as far.
				time.AfterFunc(4*faultTime+extra, end)
			}
			met[broker] = true
			hits++
			return errno
		})
	}
	switch x.phase {
	case "start":
		stop(t, brokers)
		fallthrough
	case "recover":
		restart(t, brokers, begin)
		isStarting := func(b *process.Broker) bool { return !b.Exited() && !strings.Contains(b.Output(), "msg=ready") }
		for ctx.Err() == nil && slices.ContainsFunc(brokers, isStarting) {
			time.Sleep(100 * time.Millisecond)
		}
		if !haveExited(brokers) {
			target.Sleep(ctx, faultTime) // Some files are written just after a broker is ready.
		}
	case "run":
		begin()
		for i := 0; i < 4 && ctx.Err() == nil; i++ { // That is long enough for a checkpoint of the metadata store.
			_ = c.exercise(ctx) // Requests may fail. Only what is acknowledged counts.
		}
	case "stop":
		begin()
		stop(t, brokers)
	}
	c.intercept(nil)
	return hits
}
