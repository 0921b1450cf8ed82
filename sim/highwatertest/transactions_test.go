//go:build synctests

package highwatertest_test

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// A consume-transform-produce loop copies each record exactly once, although a fault strikes in an open transaction.
func TestTransactions_CopyExactlyOnce(t *testing.T) {
	for _, fault := range []ht.Fault{
		ht.Kill(ht.TransactionCoordinator("copier")),
		ht.Pause(ht.TransactionCoordinator("copier")).For(time.Minute),
		ht.Kill(ht.GroupCoordinator("copiers")),
		ht.Partition(ht.Leader("copies", 0)).For(20 * time.Second),
		ht.PowerLoss(ht.AllBrokers()).For(time.Minute),
		ht.DropResponse(kmsg.EndTxn),
	} {
		bubble(t, fault.String(), func(t *testing.T) {
			c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 1, "copies": 1}})
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			client, want := newClient(t, c), []int{1, 2, 3, 4, 5, 6}
			for _, size := range want {
				produce(client, size)
			}
			transactions, stopped := 0, make(chan struct{})
			go func() {
				defer close(stopped)
				for ; ctx.Err() == nil; time.Sleep(time.Second) {
					t.Log("copier stopped:", copyRecords(ctx, c, func() kgo.TransactionEndTry {
						transactions++
						if transactions == 4 {
							c.Inject(fault)
						}
						return transactions != 2
					}))
				}
			}()
			var got []int
			reader := newClient(t, c, kgo.ConsumeTopics("copies"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			for len(got) < len(want) && ctx.Err() == nil {
				reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, len(r.Value)) })
			}
			cancel()
			<-stopped
			c.Close() // for the final checks; New reports the result
			if !slices.Equal(got, want) {
				t.Errorf("copied %v, want %v", got, want)
			}
		})
	}
}

// dialer is a Cluster or a Process.
type dialer interface {
	Addrs() []string
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
}

// copyRecords copies one record per transaction until an error occurs.
func copyRecords(ctx context.Context, c dialer, commit func() kgo.TransactionEndTry, opts ...kgo.Opt) error {
	s := must(kgo.NewGroupTransactSession(append(opts, kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial),
		kgo.TransactionalID("copier"), kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("orders"))...))
	defer s.Close()
	if _, _, err := s.Client().ProducerID(ctx); err != nil { // ends the previous instance's transaction
		return err
	}
	for {
		fetches := s.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil {
			return err
		}
		if err := s.Begin(); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if err := s.ProduceSync(ctx, &kgo.Record{Topic: "copies", Value: r.Value}).FirstErr(); err != nil {
				return err
			}
		}
		if _, err := s.End(ctx, commit()); err != nil {
			return err
		}
	}
}
