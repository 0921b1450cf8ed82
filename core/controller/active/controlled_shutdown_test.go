package active

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestNextDeadline_IncludesTheHandoversOfAShutdown(t *testing.T) {
	c, later := &Controller{}, 2*ShutdownHandoverTimeout
	c.epoch.nextExpiry, c.epoch.links.graceEnds, c.epoch.rebalancer.next = later, event.Never, later
	c.epoch.shutdowns = []shutdownRequest{{deadline: ShutdownHandoverTimeout}}
	if got := c.NextDeadline(); got != ShutdownHandoverTimeout {
		t.Errorf("got the deadline %s, want %s", got, ShutdownHandoverTimeout)
	}
}
