package fileerrors

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var earlierBinary = flag.String("earlier-binary", "", "a build of commit 3eeaa7fd")

// Commit 3eeaa7fd took a segment that it could not open for a damaged one. It saved that in its checkpoints, and set
// its metadata log aside.
func TestVerdictsOfAnEarlierBuildEnd(t *testing.T) {
	if *earlierBinary == "" {
		testsize.Require(t, testsize.Nightly, "builds commit 3eeaa7fd, unless -earlier-binary names a build of it")
		*earlierBinary = process.BuildCommit(t, "3eeaa7fd")
	}
	for name, x := range map[string]struct {
		files   string
		brokers int
		verdict string
	}{
		"records":    {"shard-segment", 3, "damaged last block"},
		"two voters": {"-segment", 2, "set a copy of the metadata log aside"},
		"all voters": {"-segment", 3, "not in the metadata"}, // The empty logs have formed a new cluster.
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, *earlierBinary, false)
			stop(t, c.brokers)
			restart(t, c.brokers, func() {
				c.intercept(func(broker int, u use) unix.Errno {
					if broker <= x.brokers && u.operation == "open" && strings.HasSuffix(u.file, x.files) {
						return unix.EACCES
					}
					return 0
				})
			})
			target.Until(t, timeout, "two brokers print "+x.verdict, func() bool {
				silent := func(b *process.Broker) bool { return !strings.Contains(b.Output(), x.verdict) }
				return len(slices.DeleteFunc(slices.Clone(c.brokers), silent)) >= 2
			})
			restart(t, c.brokers, func() {
				c.binary = highwater
				for _, b := range c.brokers {
					b.SetBinary(highwater)
				}
			})
			c.awaitRecovery(t, false)
		})
	}
}
