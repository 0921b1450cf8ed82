//go:build synctests

package highwatertest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// These are the examples of docs/testing/applications.md.

func TestLostResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 1}})
		client, _ := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
		defer client.Close()

		c.Inject(ht.DropResponse(kmsg.Produce))
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.Require(t, 0, ht.NoDuplicates("orders")) // fails with kgo.DisableIdempotentWrite
	})
}

func TestCrashBeforeCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 1, "invoices": 1}})
		client, _ := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
		defer client.Close()
		for i := range 5 {
			client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i)})
		}

		c.Inject(ht.Kill(ht.Client("biller")).On(ht.Request(kmsg.EndTxn)).Nth(3).For(time.Second))
		c.Run("biller", bill)
		c.Require(t, 5*time.Minute, ht.FaultsEnded(), ht.ExactlyOnce("orders", "invoices"),
			ht.NoOpenTransactions(), ht.CaughtUp("billing", "orders"))
	})
}

func bill(ctx context.Context, p *ht.Process) error {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial),
		kgo.TransactionalID("biller"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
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
