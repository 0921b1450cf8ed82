package upgrade

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestLastRelease upgrades a cluster of the last release one broker at a time, and then rolls it back.
func TestLastRelease(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "builds the last release")
	tag, err := exec.Command("git", "describe", "--tags", "--abbrev=0", "--match", "v[0-9]*").Output()
	if err != nil {
		t.Skip("no earlier commit has the tag of a release")
	}
	released := process.BuildCommit(t, strings.TrimSpace(string(tag)))
	c := start(t, released, 3)
	want := c.populate()
	state := c.describe()
	producer := c.Client(t)
	for _, binary := range []string{highwater, released} {
		for _, b := range c.Brokers {
			b.Stop(t)
			b.SetBinary(binary)
			b.Launch(t)
			target.Must(t, b.AwaitReady())
			c.await("cluster status")
			want["orders"] = slices.Concat(want["orders"], write(t, producer, "orders", 20))
			c.expectRecords(want)
			c.expectState(state)
		}
		c.Binary = binary
	}
}
