package diskloop

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

type unresponsiveLoop struct{ Loop }

func (unresponsiveLoop) Submit(*event.Effect) {}

func TestWatch_ReportsOverdueOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Watch
		l := w.Wrap(unresponsiveLoop{})
		expect := func(want time.Duration) {
			t.Helper()
			if got := w.Overdue(); got != want {
				t.Errorf("Overdue() = %s, want %s", got, want)
			}
		}
		l.Submit(&event.Effect{IO: 1, Op: event.OpWriteFile})
		l.Submit(&event.Effect{IO: 2, Op: event.OpSyncFs})
		time.Sleep(transferLimit - time.Nanosecond)
		expect(0)
		time.Sleep(time.Nanosecond)
		expect(transferLimit)
		w.Complete(1)
		expect(0)
		time.Sleep(otherLimit - transferLimit)
		expect(otherLimit)
	})
}
