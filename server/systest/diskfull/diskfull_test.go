package diskfull

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

var (
	rounds      = flag.Int("rounds", testsize.Pick(2, 3, 10), "how often the disk is filled")
	fileSystems = flag.String("fs", testsize.Pick("ext4", "ext4", "ext4,xfs"), "comma-separated file systems")
)

// roundsOnDisk limits the rounds per disk, because appended records accumulate.
const roundsOnDisk = 20

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(process.Tests{M: m, Path: &highwater})) }

func TestDiskFull(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills a real file system")
	for kind := range strings.SplitSeq(*fileSystems, ",") {
		t.Run(kind, func(t *testing.T) {
			if reason := device.SkipReason(kind); reason != "" {
				fmt.Printf("diskfull: fs=%s skipped: %s\n", kind, reason)
				t.Skipf("test device unavailable: %s", reason)
			}
			begun := time.Now()
			acked, lost, doubled := 0, 0, 0
			for from := 0; from < *rounds; from += roundsOnDisk {
				t.Run(fmt.Sprint("from ", from), func(t *testing.T) {
					r := newHarness(t, kind, highwater)
					for n := from; n < min(*rounds, from+roundsOnDisk); n++ {
						r.round(t, n)
					}
					v := r.finish(t)
					acked, lost, doubled = acked+r.ledger.Acked(), lost+v.Lost, doubled+v.Duplicated
				})
			}
			t.Logf("%s per round", (time.Since(begun) / time.Duration(*rounds)).Round(time.Millisecond))
			fmt.Printf("diskfull: fs=%s rounds=%d acked=%d lost=%d doubled=%d\n", kind, *rounds, acked, lost, doubled)
		})
	}
}
