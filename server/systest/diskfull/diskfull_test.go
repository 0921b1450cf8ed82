package diskfull

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// roundsOnDisk limits the rounds per disk, because appended records accumulate.
const roundsOnDisk = 20

func TestMain(m *testing.M) { os.Exit(device.Main(m)) }

func TestDiskFull(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a real file system; run make test FULL=1")
	}
	rounds, kinds := 2, []string{"ext4"}
	if text := os.Getenv("HIGHWATER_DISKFULL_ROUNDS"); text != "" {
		var err error
		rounds, err = strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
	}
	if text := strings.Fields(os.Getenv("HIGHWATER_DISKFULL_FS")); len(text) > 0 {
		kinds = text
	}
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			if reason := device.SkipReason(kind); reason != "" {
				fmt.Printf("diskfull: fs=%s skipped: %s\n", kind, reason)
				t.Skipf("test device unavailable: %s", reason)
			}
			binary, err := process.Build(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			begun := time.Now()
			acked, lost, doubled := 0, 0, 0
			for from := 0; from < rounds; from += roundsOnDisk {
				t.Run(fmt.Sprint("from ", from), func(t *testing.T) {
					r := newHarness(t, kind, binary)
					for n := from; n < min(rounds, from+roundsOnDisk); n++ {
						r.round(t, n)
					}
					v := r.finish(t)
					acked, lost, doubled = acked+r.ledger.Acked(), lost+v.Lost, doubled+v.Duplicated
				})
			}
			t.Logf("%s per round", (time.Since(begun) / time.Duration(rounds)).Round(time.Millisecond))
			fmt.Printf("diskfull: fs=%s rounds=%d acked=%d lost=%d doubled=%d\n", kind, rounds, acked, lost, doubled)
		})
	}
}
