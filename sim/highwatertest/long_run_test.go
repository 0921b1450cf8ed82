//go:build synctests

package highwatertest_test

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// With retention, memory must not grow with the data or the faults. A corrupt replica must also be allowed to copy its
// whole log again, which it does if the leader has deleted the damaged range.
func TestLongRun_HasBoundedMemory(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes 400 MiB")
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Topics: orders.Topics, BrokerConfigs: map[string]string{
			"log.retention.bytes": "1048576", "log.segment.bytes": "1048576", "log.retention.check.interval.ms": "1000",
		}})
		client := newClient(t, c, kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(100*time.Millisecond))
		for round := range 100 {
			broker := ht.Broker(round % 3)
			c.Inject(ht.Corrupt(broker).Optional(), ht.Kill(broker).After(time.Second).For(time.Second).Optional())
			for i := range 100 {
				produce(client, 1+(round*100+i)*7919%(80<<10))
				time.Sleep(40 * time.Millisecond)
			}
		}
		if heap := liveHeap(); heap > 384<<20 {
			t.Errorf("the heap has %d MiB, want about 250", heap>>20)
		}
	})
}
