//go:build linux

package failover

import (
	"flag"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

var binary = flag.String("highwater", "", "path of the highwater binary, for TestSpeed")

// TestSpeed is a benchmark; synctest does not accept a testing.B. It times one failover test on three simulated brokers
// and on three processes, including their startup and cleanup.
func TestSpeed(t *testing.T) {
	if *binary == "" {
		t.Skip("a benchmark: pass -highwater with the path of the binary")
	}
	const killAt = 5 * time.Second
	mean := func(name string, runs int, test func(t *testing.T, run int)) time.Duration {
		began := time.Now()
		for run := range runs {
			t.Run(name, func(t *testing.T) { test(t, run) })
		}
		return time.Since(began) / time.Duration(runs)
	}
	simulated := mean("simulated", 30, func(t *testing.T, run int) {
		synctest.Test(t, func(t *testing.T) {
			c := ht.New(t, ht.Config{Seed: uint64(run), Topics: topics})
			c.Inject(ht.Kill(ht.Leader("orders", 0)).After(killAt))
			checkShop(t, Shop{Connect: []kgo.Opt{kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial)}})
		})
	})
	processes := mean("processes", 3, func(t *testing.T, _ int) {
		c := target.Highwater(t, *binary, 3, "offsets.topic.num.partitions=3")
		admin := kadm.NewClient(c.Client(t))
		if _, err := admin.CreateTopics(t.Context(), 1, 3, nil, "orders", "invoices"); err != nil {
			t.Fatal(err)
		}
		defer time.AfterFunc(killAt, func() {
			listed, err := admin.ListTopics(t.Context(), "orders")
			if id := listed["orders"].Partitions[0].Leader; id > 0 {
				c.Nodes[id-1].Kill(t)
			} else {
				t.Errorf("orders has no leader: %v", err)
			}
		}).Stop()
		checkShop(t, Shop{Connect: []kgo.Opt{kgo.SeedBrokers(c.Addresses()...)}})
	})
	fmt.Printf("failover test: simulated %.3f s, processes %.2f s, ratio %.0f\n",
		simulated.Seconds(), processes.Seconds(), processes.Seconds()/simulated.Seconds())
}
