package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

const dayMs = 86_400_000

// checkTimes fails unless every worker of the running brokers expires by at most, and dates by at least, the true time.
// With exact, the broker with the wrong clock is the only one that may deviate from it, on the safe side.
func (c *cluster) checkTimes(exact bool) {
	c.t.Helper()
	for _, w := range c.all {
		for i := range w.broker.Workers() {
			doubt := w.broker.Workers()[i].ClockDoubt()
			reached, date := w.clockErrorMs-doubt.AheadMs, w.clockErrorMs+doubt.BehindMs
			if reached > 100 || date < -100 ||
				exact && (reached < min(w.clockErrorMs, 0)-100 || date > max(w.clockErrorMs, 0)+100) {
				c.t.Errorf("broker %d, worker %d, with an error of %d ms: expires by %d ms and dates by %d ms",
					w.broker.manager.node, i, w.clockErrorMs, reached, date)
			}
		}
	}
}

func TestClocks_OneThatIsWrongFromTheStartIsOutvoted(t *testing.T) {
	for _, size := range []int{2, 3, 5} {
		for victim := range size {
			for _, errorMs := range []int64{8 * dayMs, -8 * dayMs} {
				c := newCluster(t, size)
				c.all[victim].clockErrorMs = errorMs
				c.start()
				c.checkTimes(false)
				c.wait(3 * event.Second)
				c.checkTimes(size > 2)

				c.isolated[event.NodeID(victim+1)] = true
				c.wait(15 * event.Second)
				c.checkTimes(size > 2)
			}
		}
	}
}

func TestClocks_ASingleVoterWaitsForAnotherBroker(t *testing.T) {
	c := newCluster(t, 2)
	for _, w := range c.all {
		change := w.change
		w.change = func(cfg *Config) {
			change(cfg)
			cfg.Quorum = cfg.Quorum[:1]
		}
	}
	c.start()
	voter := c.at(1)
	c.kill(c.at(2), false)
	voter.clockErrorMs = 8 * dayMs
	voter.boot()
	c.run(c.ready)
	c.wait(15 * event.Second)
	if doubt := voter.broker.Workers()[0].ClockDoubt(); doubt.AheadMs < trueWallMs {
		t.Errorf("without another clock, the voter has %+v", doubt)
	}
	c.at(2).boot()
	c.run(c.ready)
	c.wait(3 * event.Second)
	if doubt := voter.broker.Workers()[0].ClockDoubt(); doubt.AheadMs/1000 != 8*dayMs/1000 {
		t.Errorf("with another clock, the voter has %+v", doubt)
	}
}
