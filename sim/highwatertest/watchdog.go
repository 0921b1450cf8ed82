package highwatertest

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The real time for which a cluster's bubble may be blocked without its clock advancing. A search waits less, because
// it can continue in real time.
const (
	stallSeconds       = 15
	searchStallSeconds = 3
)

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
	stalls   int         // consecutive checks without progress
	inSearch bool        // the search calls checkForSearch, in place of the timer that calls check
	sarama   atomic.Bool // stopIfSarama has stopped the clock
}

var bubblePattern = regexp.MustCompile(`synctest bubble \d+`)

// start watches the caller's bubble, if there is one. run is nil outside a search.
func (w *watchdog) start(run searchRun) {
	buf := make([]byte, 256)
	w.bubble = string(bubblePattern.Find(buf[:runtime.Stack(buf, false)]))
	switch {
	case w.bubble == "":
	case run != nil:
		w.inSearch = true
		run.WatchClock(w.checkForSearch)
	default:
		watchdogs.Store(w, nil)
	}
}

func (w *watchdog) stop() { watchdogs.Delete(w) }

// check is called once per real second.
func (w *watchdog) check() error {
	blockers := w.poll(stallSeconds)
	if blockers == nil {
		return nil
	}
	return fmt.Errorf("highwatertest: virtual time has been stopped for %ds by the goroutines below, which wait for a "+
		"mutex or real I/O: if they are in franz-go, run go test with -tags synctests; otherwise, run the test "+
		"without synctest\n\n%s", stallSeconds, strings.Join(blockers, "\n\n"))
}

// callerPattern matches the functions in a stack trace whose import path starts with a domain.
var callerPattern = regexp.MustCompile(`(?m)^([\w-]+\.[\w.-]+/\S+)\(`)

// checkForSearch is check with an error of one line.
func (w *watchdog) checkForSearch() error {
	if w.sarama.Load() {
		return errors.New("sarama does not work in virtual time")
	}
	blockers := w.poll(searchStallSeconds)
	if blockers == nil {
		return nil
	}
	caller, remedy := "a goroutine", ""
	if match := callerPattern.FindStringSubmatch(blockers[0]); match != nil {
		caller = match[1]
	}
	if strings.Contains(caller, "/franz-go/") {
		remedy = " (go test -tags synctests avoids that)"
	}
	return fmt.Errorf("%s has stopped virtual time by waiting for a mutex or real I/O%s", caller, remedy)
}

// stopIfSarama stops the clock of a search's bubble and never returns, if sarama is among the callers. Waiting until
// sarama stops the clock itself would be too late: it keeps channels in a global pool, and the runtime ends the process
// if a channel of one bubble is used outside it.
func (w *watchdog) stopIfSarama() {
	if !w.inSearch || !bytes.Contains(debug.Stack(), []byte("/sarama.(*Broker).")) {
		return
	}
	w.sarama.Store(true)
	<-outsideBubbles
}

// outsideBubbles is never ready. It belongs to no bubble, so a goroutine that waits for it stops the clock of its own.
var outsideBubbles = make(chan struct{})

// poll returns the blockers once the clock has been stopped for the given number of consecutive calls.
func (w *watchdog) poll(calls int) (blockers []string) {
	if !w.advanced.Swap(false) {
		blockers = w.blockers()
	}
	w.stalls++
	if blockers == nil {
		w.stalls = 0
	}
	if w.stalls < calls {
		return nil
	}
	return blockers
}

// blockers returns the stacks of the goroutines that stop the clock, or nil if the bubble is merely busy.
func (w *watchdog) blockers() (stacks []string) {
	var dump strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&dump, 2) // a Builder cannot fail
	for stack := range strings.SplitSeq(dump.String(), "\n\n") {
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
