package powercut

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
)

// TestPowerCut_RetainedChunks cuts the power while the broker retains journal chunks instead of copying them.
func TestPowerCut_RetainedChunks(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes hundreds of megabytes")
	requireDevice(t, "ext4")
	h := newLoadedHarness(t, "ext4", highwater, 1, testsize.Seed(t), ledger.Config{
		Partitions: 32, Clients: 3, Window: 40, Size: 8000, Client: []kgo.Opt{kgo.ProducerBatchMaxBytes(20_000)},
	}, "--shards", "1")
	h.maxCuts = 4
	sets := func() int {
		indexes, _ := filepath.Glob(h.brokers[0].Data + "/shard-0/journal/*.index") // a valid pattern
		return len(indexes)
	}
	for h.cuts < h.maxCuts && !t.Failed() {
		for before, acked := sets(), h.ledger.Acked(); sets() == before; {
			if h.ledger.Acked()-acked > 20_000 {
				t.Skip("the test device is too slow for the broker to retain chunks")
			}
			if err := h.ledger.AwaitAck(t.Context(), 100); err != nil {
				t.Fatal(err)
			}
		}
		v, err := h.round(t)
		if err != nil {
			t.Fatal(err)
		}
		if !v.OK() {
			t.Error(v)
		}
	}
	h.finish(t)
	fmt.Printf("powercut: retained sets=%d cuts=%d acked=%d\n", sets(), h.cuts, h.ledger.Acked())
}
