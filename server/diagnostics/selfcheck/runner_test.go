package selfcheck

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func pollFor(r *Runner, d time.Duration) {
	for range d / time.Second {
		time.Sleep(time.Second)
		r.Poll()
		synctest.Wait()
	}
}

func TestRunner_FindsAProblemAndItsRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table condition.Table
		var broken atomic.Bool
		r := NewRunner(&table, []Check{{
			Kind: finding.NextStartFailing, Interval: time.Hour, Costly: true, Passed: true, Run: func() []Problem {
				if broken.Load() {
					return []Problem{{finding.NextStartFailing, "file", "is missing"}}
				}
				return nil
			},
		}})
		expect := func(when string, want int) {
			t.Helper()
			if got := table.List(); len(got) != want {
				t.Fatalf("%s: got %+v, want %d conditions", when, got, want)
			}
		}
		broken.Store(true)
		pollFor(r, time.Minute)
		r.Refresh(t.Context(), false, time.Second)
		expect("before a costly check is due", 0)
		r.Refresh(t.Context(), true, time.Second)
		expect("after a refresh of all checks", 1)
		pollFor(r, 2*condition.Lifetime)
		expect("while the problem lasts", 1)
		broken.Store(false)
		pollFor(r, retryInterval)
		expect("after the repair", 0)
		broken.Store(true)
		pollFor(r, time.Hour)
		expect("after the interval", 1)
	})
}

func TestRunner_ACheckThatHangsHasNotPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table condition.Table
		var runs atomic.Int32
		release := make(chan struct{})
		r := NewRunner(&table, []Check{{Kind: finding.NextStartFailing, Interval: time.Second, Run: func() []Problem {
			runs.Add(1)
			<-release
			return nil
		}}})
		if got := r.Refresh(t.Context(), false, time.Second); len(got) != 1 || len(table.List()) != 0 {
			t.Errorf("got %+v and %+v, want an unfinished check, but no condition yet", got, table.List())
		}
		pollFor(r, hungAfter+2*condition.Lifetime)
		if got := table.List(); len(got) != 1 || runs.Load() != 1 {
			t.Errorf("got %+v after %d runs, want one condition and one run", got, runs.Load())
		}
		close(release)
		synctest.Wait()
		if got := table.List(); len(got) != 0 {
			t.Errorf("after the check has passed: got %+v, want no condition", got)
		}
	})
}
