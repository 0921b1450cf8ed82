package disks

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// roll restarts brokers one at a time with another binary. The first is killed, so that its journal is recovered by
// the other release.
func (c *cluster) roll(binary string, brokers ...*process.Broker) {
	c.Helper()
	for i, b := range brokers {
		if i == 0 {
			b.Kill(c)
		} else {
			b.Stop(c)
		}
		b.SetBinary(binary)
		b.Start(c)
		c.awaitHealthy()
	}
}

func TestUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	testsize.Require(t, testsize.Nightly, "builds the previous release")
	previous := process.BuildPrevious(t)
	c := start(t, previous, process.DataDirs(t, 3))
	b := c.Brokers[2]
	c.roll(highwater, c.Brokers...)
	c.await("cluster finalize --dry-run", 0, "can be finalized")
	c.await("cluster features", 0, "finalized at level 1")
	c.await("topic create during --config retention.ms=1000", 0, "")
	c.roll(previous, c.Brokers...)

	c.roll(highwater, c.Brokers[:2]...)
	c.await("cluster finalize", 1, "broker 3 supports level 1")
	b.Stop(t)
	c.await("cluster finalize", 1, "Broker 3 supports highwater.version up to level 1")
	b.SetBinary(highwater)
	b.Start(t)
	b.Stop(t)
	c.await("cluster finalize", 0, "is finalized at level 3")
	c.await("cluster features", 0, "finalized at level 3")
	c.await("cluster finalize --level 1", 1, "cannot be lowered")

	// The older binary first learns of the level from the quorum, and the second time from its directory.
	for _, remedy := range []string{"Start the version that wrote it", "Start the newer version"} {
		b.SetBinary(previous)
		c.expectRefusal(b, remedy)
		b.SetBinary(highwater)
		b.Start(t)
		c.awaitHealthy()
		b.Kill(t)
	}
}
