package flow

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// deepestReads keeps readers waiting beside a flush every 10 ms, and returns the most bytes that were in flight in the
// second half of the run. A flush takes 1 ms, and 0.25 ms more for each MiB that the disk cannot read in parallel.
func deepestReads(parallel int64) (deepest int64) {
	const size, wanted, flushes = 1 << 20, 64 << 20, 1000
	var d DiskReads
	d.OnFlushed(0, ms, event.BlockSize, false)
	for i := range event.Time(flushes) {
		now, inFlight := i*10*ms, int64(0)
		for ; inFlight < wanted && d.IsReady(now, inFlight); inFlight += size {
			d.Charge(now, size)
		}
		d.OnFlushed(now, ms+event.Time(max(inFlight-parallel, 0)/size)*ms/4, event.BlockSize, inFlight > 0)
		if i >= flushes/2 {
			deepest = max(deepest, inFlight)
		}
	}
	return deepest
}

func checkReadDepth() error {
	for _, parallel := range []int64{0, 8 << 20, 32 << 20} {
		if got := deepestReads(parallel); got < parallel || got > parallel+5<<20 {
			return fmt.Errorf("a disk that reads %d MiB in parallel has up to %d MiB in flight", parallel>>20, got>>20)
		}
	}
	return nil
}

func TestDiskReads_AreAsDeepAsTheDiskIsParallel(t *testing.T) {
	if err := checkReadDepth(); err != nil {
		t.Error(err)
	}
}
