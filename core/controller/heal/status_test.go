package heal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func (x *cluster) expectText(want string) {
	x.t.Helper()
	if got := fmt.Sprint(x.healer.Status()); !strings.Contains(got, want) {
		x.t.Errorf("got the status %s, want %q in it", got, want)
	}
}

// A controller that has restarted does not know when an outage began.
func TestStatus_GivesAnOutageAsALowerBound(t *testing.T) {
	x := newCluster(t, "aaaa", on(1, 2, 3))
	x.fence(3, true)
	x.run(timeout / 2)
	x.outages = Outages{}
	x.failOver()
	x.run(1)
	x.expectText("broker 3 has been down for an unknown time")
	x.run(2)
	x.expectText("broker 3 has been down for at least 2s")
	x.run(timeout)
	x.expectText("the former has been down for at least")
}

func TestStatus_DoesNotTakeSilenceForRecovery(t *testing.T) {
	for name, silence := range map[string]func(x *cluster){
		"fenced":     func(x *cluster) { x.fence(3, true) },
		"no reports": func(x *cluster) { x.silent = 3 },
		"hung disk": func(x *cluster) {
			x.amend = func(b *metadata.Broker, report *event.LoadReport) {
				if b.Node == 3 {
					report.Flush, report.Hung = 0, []event.HungStore{{Store: b.Directories[1], For: event.Second}}
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaa", on(1, 2, 3))
			x.apply(x.c.MarkSlow(x.im.Broker(3), true))
			x.run(1)
			silence(x)
			x.run(100)
			x.silent, x.amend = 0, nil
			x.fence(3, false)
			x.run(50)
			x.expectDegraded(3)
			x.run(15)
			x.expectText("broker 3 may lead again, because it has shown no symptom for 1m00s")
		})
	}
}

func TestStatus_NamesAFullDiskAsTheCause(t *testing.T) {
	x := newCluster(t, "abc", on(1, 2, 3))
	x.fence(3, true)
	x.fence(3, false)
	x.other[3] = 95
	x.lag(0, nil)
	x.run(timeout)
	x.expectText("racks. Its disk there is 9")
	x.expectText("free or add space. Check that broker's log")
}

func TestLog_WarnsOfAnOutageUnlessItIsPlanned(t *testing.T) {
	for _, planned := range []bool{false, true} {
		x := newCluster(t, "aaaa", on(1, 2, 3))
		if planned {
			x.apply(x.c.BeginControlledShutdown(x.im, 3)...)
		}
		x.fence(3, true)
		x.run(3)
		x.expectText("broker 3 has been down")
		if warned := len(x.log) > 0; warned == planned {
			t.Errorf("planned: %v: got the log %q, want a warning only for a crash", planned, x.log)
		}
	}
}
