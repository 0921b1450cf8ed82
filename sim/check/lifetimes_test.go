package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/world"
)

// shortAgedPlan returns an aged run with the first bursts and no faults. Its hosts then run only briefly, on each
// of the days in wakes.
func shortAgedPlan(t *testing.T, bursts int, wakes ...event.Time) *fault.Plan {
	p := plan(t, 1, fault.Aged)
	p.Faults = nil
	end := event.Time(bursts) * fault.AgedBurstInterval
	p.Ops = slices.DeleteFunc(p.Ops, func(op fault.Op) bool { return op.NotBefore >= end })
	x, from := p.Header.Aged, 30*event.Second
	x.Suspensions = nil
	wake := func(at event.Time) {
		x.Suspensions = append(x.Suspensions, fault.Suspension{From: from, Until: at})
		from = at + 20*event.Second
	}
	for burst := range event.Time(bursts - 1) {
		wake((burst + 1) * fault.AgedBurstInterval)
	}
	for _, day := range wakes {
		for n := range event.Time(4) {
			wake(end + day*(fault.Day+fault.Hour) + n*11*fault.Minute)
		}
	}
	p.Header.FaultsUntil = from
	return p
}

// misconfiguration is a scenario that changes the configuration of each broker.
type misconfiguration struct {
	scenario.Base
	edit func(*broker.Config)
}

func (m misconfiguration) Configure(c *scenario.BrokerConfig) { m.edit(c.Config) }

func misconfigured(edit func(*broker.Config)) world.Options {
	return world.Options{Scenarios: []scenario.Scenario{misconfiguration{edit: edit}}}
}

func setConfig(key, value string) func(*broker.Config) {
	return func(c *broker.Config) { c.Configs = append(c.Configs, event.ConfigEntry{Key: key, Value: value}) }
}

func TestLifetimes_DetectOtherDefaults(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	const hour, weeks = "3600000", "2000000000"
	type days = []event.Time
	for _, tt := range []struct {
		name   string
		edit   func(*broker.Config)
		bursts int
		wakes  days
		want   property.Name
	}{
		{"defaults", func(*broker.Config) {}, 1, days{0, 1}, ""},
		{"late trash", setConfig("topic.trash.retention.ms", weeks), 1, days{1}, property.TrashLifetime},
		{"early trash", setConfig("topic.trash.retention.ms", hour), 1, days{0}, property.TrashLifetime},
		{"late producer", setConfig("producer.id.expiration.ms", weeks), 1, days{0, 1}, property.ProducerLifetime},
		{"early producer", setConfig("producer.id.expiration.ms", "1000"), 1, days{0}, property.ProducerState},
		{"late offset", setConfig("offsets.retention.minutes", "43200"), 1, days{7}, property.OffsetLifetime},
		{"early offset", setConfig("offsets.retention.minutes", "60"), 1, days{0}, property.OffsetLifetime},
		{"late ID", setConfig("transactional.id.expiration.ms", weeks), 1, days{7}, property.TransactionLifetime},
		{"late retention", setConfig("log.retention.check.interval.ms", weeks), 1, days{7}, property.Retention},
		{"early tombstone", setConfig("log.cleaner.delete.retention.ms", hour), 1, nil, property.CompactionDelay},
		{"no scrubbing", func(c *broker.Config) { c.SetScrub(0, 0) }, 1, days{7}, property.ScrubPeriod},
		{"no erasure", func(c *broker.Config) {
			for i := range c.Shards {
				c.Shards[i].EraseAfter = 0
			}
		}, 1, days{1}, property.Erasure},
		{"late chunks", func(c *broker.Config) {
			for i := range c.Shards {
				c.Shards[i].Retain.MaxAge = 30 * fault.Day
				c.Shards[i].PackFrames = false // The few records of this run must fill chunks.
			}
		}, 5, days{1}, property.Erasure},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.want != "" && tt.want != property.ProducerLifetime {
				testsize.Require(t, testsize.CI, "simulates days")
			}
			t.Parallel()
			opt := misconfigured(tt.edit)
			opt.Lenient = tt.want != "" // A promise must detect it, even if a prediction does so earlier.
			r := world.Run(shortAgedPlan(t, tt.bursts, tt.wakes...), opt)
			if r.Checker != tt.want {
				t.Errorf("got the violation %q, want %q: %s", r.Checker, tt.want, r.Text)
			}
		})
	}
}

func TestLifetimes_DetectOtherReplacementTimeouts(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates an outage of 16 minutes")
	for timeoutMs, want := range map[string]property.Name{
		"30000": property.HealingCautious, "3600000": property.HealingConverges,
	} {
		p := shortAgedPlan(t, 1)
		p.Header.FaultsUntil = 20 * fault.Minute
		p.Faults = []fault.Fault{{
			ID: 1, Do: fault.DoKill, For: fault.Hour,
			On: fault.Trigger{Point: fault.AtEvent, Nth: 1, NotBefore: 30 * event.Second},
		}}
		opt := misconfigured(setConfig("replica.replacement.timeout.ms", timeoutMs))
		opt.Lenient = true
		r := world.Run(p, opt)
		if r.Checker != want {
			t.Errorf("timeout of %s ms: got the violation %q, want %q: %s", timeoutMs, r.Checker, want, r.Text)
		}
	}
}
