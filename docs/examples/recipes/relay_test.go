package recipes

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/faultgen"
)

var bug = flag.String("bug", "", "give each relay a bug: noflush or acks1")

var relayCluster = ht.Config{Topics: map[string]int{"payments": 2, "receipts": 2}}

// A publisher connects to a cluster, and returns a function that writes one payment.
type publisher func(testing.TB, *ht.Cluster) func(key, value []byte) error

// searchRelay searches for faults with which a relay fails to copy a payment to the receipts.
func searchRelay(t *testing.T, connect publisher, relay func(context.Context, *ht.Process) error) {
	t.Parallel()
	faultgen.Check(t, relayCluster, nil, func(t testing.TB, c *ht.Cluster) {
		c.Run("relay", relay)
		publish := connect(t, c)
		for i := range 20 {
			retry(t, func() error { return publish(fmt.Append(nil, "account ", i%4), fmt.Append(nil, "payment ", i)) })
			time.Sleep(300 * time.Millisecond)
		}
		// Once the group has committed everything, a missing receipt will not come. In real time, a short second
		// timeout saves minutes.
		c.Require(t, 5*time.Minute, ht.FaultsEnded(), ht.CaughtUp("relay", "payments"))
		c.Require(t, 10*time.Second, ht.AtLeastOnce("payments", "receipts"))
	})
}

// retry calls f until it succeeds. By default, sarama and kafka-go give up sooner than an outage ends.
func retry(t testing.TB, f func() error) {
	deadline := time.Now().Add(5 * time.Minute)
	for err := f(); err != nil; err = f() {
		if time.Now().After(deadline) {
			t.Fatalf("the publisher has failed for five minutes: %v", err)
		}
		time.Sleep(time.Second)
	}
}
