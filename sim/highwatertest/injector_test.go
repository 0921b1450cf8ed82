package highwatertest

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The cases that `sim serve` draws reach it again as text, in a run that may not use the same names.
func TestClose_ChecksOnlyNamesThatAPersonWrote(t *testing.T) {
	for option, want := range map[string]error{"optional": ErrNotFired, "generated": nil} {
		synctest.Test(t, func(t *testing.T) {
			f, err := ParseFault("pause transaction-coordinator:unused "+option, 1)
			if err != nil {
				t.Fatal(err)
			}
			c, err := Start(Config{Brokers: 1})
			if err != nil {
				t.Fatal(err)
			}
			c.Inject(f)
			if err := c.Close(); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", option, err, want)
			}
		})
	}
}

// A search drops the faults that did not fire from its case, which must not change what a power loss destroys.
func TestInject_SeedOfAFaultIgnoresFaultsThatAreNeverDue(t *testing.T) {
	seedOfLast := func(faults ...Fault) (seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			c := New(t, Config{Brokers: 1})
			c.Inject(faults...)
			c.lock()
			defer c.unlock()
			seed = c.faults.all[len(faults)-1].seed
		})
		return seed
	}
	loss, idle := PowerLoss(Broker(0)), DropResponse(kmsg.EndTxn).Optional()
	if got, want := seedOfLast(idle, loss), seedOfLast(loss); got != want || got == 0 {
		t.Errorf("got the seed %d after a fault that is not due, want %d as without it, and not 0", got, want)
	}
}
