//go:build synctests

package faultgen_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/faultgen"
)

// No generated schedule may fail the cluster's checks or keep a group from reading all records in order.
func TestSchedule_LosesNothing(t *testing.T) {
	targets := []ht.Target{ht.Leader("t", 0), ht.Follower("t", 0), ht.Controller(), ht.GroupCoordinator("g")}
	schedule := faultgen.Schedule(20*time.Second, faultgen.Outage(append(targets, ht.AllBrokers())...),
		faultgen.Disk(targets...), faultgen.DropResponse(kmsg.Produce, kmsg.Fetch, kmsg.OffsetCommit),
		faultgen.Slowdown(append(targets, ht.Client("kgo"))...), faultgen.ForceRebalance("g"),
		faultgen.OneOf(faultgen.Restart(ht.AllBrokers()), faultgen.MoveLeader(targets[0], targets[3])),
		faultgen.RetriableError(kmsg.Produce, kmsg.Fetch, kmsg.JoinGroup, kmsg.Heartbeat),
		faultgen.On(faultgen.Outage(targets[0], ht.Client("kgo")), ht.Response(kmsg.Produce), ht.Rebalance("g")))
	rapid.Check(t, func(t *rapid.T) {
		seed, faults := faultgen.Seed().Draw(t, "seed"), schedule.Draw(t, "faults")
		rapid.SyncTest(t, func(t *rapid.T) {
			c := ht.New(t, ht.Config{Seed: seed, Topics: map[string]int{"t": 1}})
			client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.ConsumeTopics("t"),
				kgo.ConsumerGroup("g"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.AlwaysRetryEOF())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			c.Inject(faults...)
			for i := range int64(20) {
				sent := &kgo.Record{Topic: "t", Value: []byte(strings.Repeat(fmt.Sprint(i), 1000))}
				if err := client.ProduceSync(ctx, sent).FirstErr(); err != nil || sent.Offset != i {
					t.Fatalf("record %d got offset %d: %v", i, sent.Offset, err)
				}
				for !slices.ContainsFunc(client.PollFetches(ctx).Records(), func(r *kgo.Record) bool {
					return slices.Equal(r.Value, sent.Value)
				}) {
					if ctx.Err() != nil {
						t.Fatalf("record %d was not consumed", i)
					}
				}
				time.Sleep(time.Second)
			}
			client.Close()
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
		})
	})
}
