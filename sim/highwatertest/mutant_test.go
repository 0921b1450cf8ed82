//go:build mutants

package highwatertest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/linearizability/property"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// Each scenario uses only franz-go. It must pass without its mutant, and violate the given invariant with it.
func TestMutants_FailClose(t *testing.T) {
	send := func(t *testing.T, c *ht.Cluster) { produce(newClient(t, c), 100) }
	// deposed sends a record to a leader that is being replaced, and learns of that before it gives up the write.
	deposed := func(t *testing.T, c *ht.Cluster) {
		client := newClient(t, c)
		produce(client, 1)
		c.Inject(ht.Partition(leader).For(3 * time.Second))
		produce(client, 2)
	}
	for _, tc := range []struct {
		bug       mutant.ID
		invariant property.Name
		minISR    string
		brokers   int
		run       func(*testing.T, *ht.Cluster)
	}{
		{mutant.AckBeforeFlush, property.DurableBeforeAck, "1", 1, send},
		{mutant.AckAtHandover, property.DurableBeforeAck, "2", 3, deposed},
		{mutant.AckAtHandover, property.LostRecord, "1", 3, deposed},
		{mutant.AckAtHandover, property.StableOffsets, "1", 3, func(t *testing.T, c *ht.Cluster) {
			deposed(t, c)
			send(t, c)
		}},
		// An unclean election in another topic waives nothing in this one.
		{mutant.AckAtHandover, property.LostRecord, "1", 3, func(t *testing.T, c *ht.Cluster) {
			electUnclean(t, c, "other")
			c.Inject(ht.Heal())
			time.Sleep(30 * time.Second)
			deposed(t, c)
		}},
		{mutant.ProducersUncopied, property.Idempotence, "2", 3, func(t *testing.T, c *ht.Cluster) {
			c.Inject(ht.DropResponse(kmsg.Produce).For(time.Second), ht.Kill(leader).After(time.Second/2))
			send(t, c)
		}},
		{mutant.ReadUncommitted, property.CommittedReads, "2", 3, func(t *testing.T, c *ht.Cluster) {
			client := newClient(t, c, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
			produce(client, 1)
			time.Sleep(time.Second)
			c.Inject(ht.Partition(leader))
			produce(client, 2)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			newClient(t, c, kgo.ConsumeTopics("orders")).PollFetches(ctx)
		}},
		{mutant.TxnReadsUnstable, property.AbortedRead, "2", 3, func(t *testing.T, c *ht.Cluster) {
			send(t, c)
			client := newClient(t, c, kgo.TransactionalID("t"))
			must(0, client.BeginTransaction())
			produce(client, 1)
			newClient(t, c, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted())).PollFetches(
				t.Context())
		}},
		{mutant.GroupCommitUnwritten, property.CommittedOffsets, "2", 3, func(t *testing.T, c *ht.Cluster) {
			offsets := kadm.OffsetsList{{Topic: "orders", At: 7}}.Offsets()
			must(kadm.NewClient(newClient(t, c)).CommitOffsets(t.Context(), "g", offsets))
		}},
	} {
		t.Run(fmt.Sprint(tc.bug, "/", tc.invariant), func(t *testing.T) {
			run := func(bug mutant.ID) (err error) {
				defer mutant.Enable(mutant.None)
				mutant.Enable(bug)
				synctest.Test(t, func(t *testing.T) {
					c := must(ht.Start(ht.Config{
						Brokers: tc.brokers, Topics: orders.Topics,
						BrokerConfigs: map[string]string{"min.insync.replicas": tc.minISR},
					}))
					t.Cleanup(func() { err = c.Close() })
					tc.run(t, c)
				})
				return err
			}
			if err := run(mutant.None); err != nil {
				t.Errorf("without the mutant: %v", err)
			}
			err := run(tc.bug)
			if v, ok := errors.AsType[*ht.Violation](err); !ok || v.Invariant != tc.invariant {
				t.Errorf("want a violation of %s", tc.invariant)
			}
			t.Log(err)
		})
	}
}
