//go:build synctests

package faultgen_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/faultgen"
)

// A fault can let one instance do all the work, so that the other never uses its transactional ID.
func TestCheck_PassesTwoCorrectInstances(t *testing.T) { checkTwoInstances(t) }

// An instance takes over a partition, and fetches its committed offset from a former leader that is cut off.
// OFFSET_OUT_OF_RANGE would make it start again, and bill the orders twice.
func TestReplay_DeposedLeaderDoesNotResetConsumer(t *testing.T) {
	checkTwoInstances(t, faultgen.Replay("seed=375443; "+
		"partition transaction-coordinator:two name=a on=response:EndTxn nth=4 from=two for=1m0s optional; "+
		"isolate client:two when=fired:a after=10ms for=6s optional; "+
		"kill client:one on=request:EndTxn nth=4 from=one for=1s optional; "+
		"return-error Produce NOT_LEADER_OR_FOLLOWER nth=2 from=one optional; "+
		"isolate client:two name=d on=request:EndTxn nth=3 from=two for=1s optional; "+
		"pause transaction-coordinator:two when=fired:d after=10ms for=15s optional"))
}

func checkTwoInstances(t *testing.T, options ...faultgen.Option) {
	cfg := ht.Config{Topics: map[string]int{"orders": 2, "invoices": 1}}
	faultgen.Check(t, cfg, nil, func(t testing.TB, c *ht.Cluster) {
		c.Run("one", bill("one"))
		c.Run("two", bill("two"))
		client, _ := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
		defer client.Close()
		for i := range 12 {
			id := fmt.Append(nil, i)
			client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: id, Value: id})
			time.Sleep(500 * time.Millisecond)
		}
		c.Require(t, 5*time.Minute, ht.FaultsEnded(), ht.ExactlyOnce("orders", "invoices"))
	}, options...)
}

func bill(id string) func(context.Context, *ht.Process) error {
	return func(ctx context.Context, p *ht.Process) error {
		s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial),
			kgo.TransactionalID(id), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
		if err != nil {
			return err
		}
		defer s.Close()
		defer context.AfterFunc(ctx, s.Close)() // only Close interrupts ProduceSync
		for {
			fetches := s.PollRecords(ctx, 1)
			if err := errors.Join(fetches.Err(), s.Begin()); err != nil {
				return err
			}
			fetches.EachRecord(func(order *kgo.Record) {
				err = s.ProduceSync(ctx, &kgo.Record{Topic: "invoices", Value: order.Value}).FirstErr()
			})
			if _, err := s.End(ctx, err == nil); err != nil {
				return err
			}
		}
	}
}
