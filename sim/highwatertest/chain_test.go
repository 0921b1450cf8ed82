package highwatertest_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestChains_CountFromTheNamedFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		client, slow := newClient(t, c), ht.Latency(ht.Broker(0), time.Millisecond)
		c.Inject(
			slow.WhenEnded("b").For(time.Second),
			slow.Named("b").WhenFired("a").After(time.Second).For(2*time.Second),
			ht.DropResponse(kmsg.Produce).Named("a").WhenEnded("start"),
			slow.Named("start").For(5*time.Second),
		)
		produce(client, 1) // too early to be dropped
		time.Sleep(10 * time.Second)
		if err := c.Check(ht.FaultsEnded()); err != nil {
			t.Errorf("a fault that waits for another holds up the test: %v", err)
		}
		produce(client, 1)
		c.Require(t, time.Minute, ht.FaultsEnded())
		s := c.Faults()
		if a := s[2].FiredAt; a < 10*time.Second || s[1].FiredAt != a+time.Second || s[0].FiredAt != a+3*time.Second {
			t.Errorf("got %+v", s)
		}
	})
}

func TestChains_SkipWhatFollowsASkippedFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := must(ht.Start(orders))
		c.Inject(ht.DropResponse(kmsg.Produce).Named("a").Optional())
		c.Inject(ht.Heal().WhenFired("a"))
		if err := c.Validate(ht.Heal().Named("a")); err == nil {
			t.Error("the name of a pending fault was accepted")
		}
		time.Sleep(11 * time.Second)
		if err := c.Validate(ht.Heal().Named("a")); err != nil {
			t.Error(err)
		}
		err := c.Close()
		if !errors.Is(err, ht.ErrNotFired) || !strings.Contains(err.Error(), `"a", which was skipped`) {
			t.Errorf("got %v", err)
		}
	})
}

func TestChains_RefuseBadReferences(t *testing.T) {
	for text, want := range map[string]string{
		"heal name=a; heal when=fired:b":                     `no fault has the name "b", and the names are ["a"]`,
		"heal name=a; kill all name=a":                       `"heal name=a" already has the name "a"`,
		"heal name=a when=ended:a":                           "a circle (a follows a)",
		"heal name=a when=ended:b; heal name=b when=fired:a": "a circle (a follows b follows a)",
		"heal when=skipped:a":                                "use when=fired:LABEL or when=ended:LABEL",
		"heal when=fired":                                    "is empty",
	} {
		var faults []ht.Fault
		var errs error
		for part := range strings.SplitSeq(text, ";") {
			f, err := ht.ParseFault(part, 3)
			faults, errs = append(faults, f), errors.Join(errs, err)
		}
		if err := errors.Join(errs, ht.ValidateChains(faults...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
