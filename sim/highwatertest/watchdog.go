package highwatertest

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// stallSeconds is the real time for which a cluster's bubble may be blocked without its clock advancing.
const stallSeconds = 15

// watchdogs is the set of *watchdog of the open clusters in synctest bubbles.
var watchdogs = startWatchdogs()

// startWatchdogs must run during initialization, because a timer that is started in a bubble stops with the bubble's
// clock. It keeps no goroutine that a leak detector would report.
func startWatchdogs() *sync.Map {
	var set sync.Map
	var tick func()
	tick = func() {
		for w := range set.Range {
			if err := w.(*watchdog).check(); err != nil {
				panic(err) // the test cannot return, and go test may buffer its output until the process exits
			}
		}
		time.AfterFunc(time.Second, tick)
	}
	if testing.Testing() {
		tick()
	}
	return &set
}

// watchdog detects that the clock of a synctest bubble has stopped, which synctest itself does not report.
type watchdog struct {
	bubble   string // as in stack traces
	advanced atomic.Bool
	stalls   int // consecutive checks without progress
}

var bubblePattern = regexp.MustCompile(`synctest bubble \d+`)

// start watches the caller's bubble, if there is one.
func (w *watchdog) start() {
	buf := make([]byte, 256)
	w.bubble = string(bubblePattern.Find(buf[:runtime.Stack(buf, false)]))
	if w.bubble != "" {
		watchdogs.Store(w, nil)
	}
}

func (w *watchdog) stop() { watchdogs.Delete(w) }

// check is called once per real second.
func (w *watchdog) check() error {
	var blockers []string
	if !w.advanced.Swap(false) {
		blockers = w.blockers()
	}
	w.stalls++
	if blockers == nil {
		w.stalls = 0
	}
	if w.stalls < stallSeconds {
		return nil
	}
	return fmt.Errorf("highwatertest: virtual time has been stopped for %ds by the goroutines below, which wait for a "+
		"mutex or real I/O: if they are in franz-go, run go test with -tags synctests; otherwise, run the test "+
		"without synctest\n\n%s", stallSeconds, strings.Join(blockers, "\n\n"))
}

// blockers returns the stacks of the goroutines that stop the clock, or nil if the bubble is merely busy.
func (w *watchdog) blockers() (stacks []string) {
	buf := make([]byte, 8<<20)
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		switch header, _, _ := strings.Cut(stack, "\n"); {
		case bubblePattern.FindString(header) != w.bubble, strings.Contains(header, "(durable)"):
		case strings.Contains(header, "[runn"): // running or runnable
			return nil
		default:
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
