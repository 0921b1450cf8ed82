package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// metadataCounter counts a client's Metadata requests.
type metadataCounter struct{ atomic.Int32 }

func (q *metadataCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Metadata) {
		q.Add(1)
	}
}

var _ kgo.HookBrokerWrite = (*metadataCounter)(nil)

// moveLeader makes broker to the leader of partition 0 and waits until all brokers agree.
func moveLeader(t *testing.T, brokers []*process.Broker, topic string, to int32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	var addresses []string
	replicas := []int32{to}
	for i, b := range brokers {
		addresses = append(addresses, b.Address)
		if int32(i+1) != to {
			replicas = append(replicas, int32(i+1))
		}
	}
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, replicas)
	a := admin(t, brokers[0])
	if _, err := a.AlterPartitionAssignments(ctx, move); err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := a.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}}); err != nil {
			t.Fatal(err)
		}
		if err := ledger.AwaitReplicas(ctx, topic, addresses...); err != nil {
			t.Fatal(err)
		}
		if now, err := ledger.Replicas(ctx, topic, addresses[0]); err != nil || now[0].Leader == to {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// After each leader change, the old leader's error response gives the new leader and its address (KIP-951).
func TestHints_ClientsFindTheNextLeaderWithoutMetadata(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if _, err := admin(t, brokers[0]).CreateTopic(ctx, 1, members, nil, "moving"); err != nil {
		t.Fatal(err)
	}
	moveLeader(t, brokers, "moving", 1)
	var requests metadataCounter
	client := func(more ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(more, kgo.SeedBrokers(brokers[0].Address), kgo.WithHooks(&requests),
			kgo.MetadataMaxAge(time.Hour))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	producer := client(kgo.DefaultProduceTopic("moving"))
	consumer := client(kgo.ConsumeTopics("moving"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchMaxWait(100*time.Millisecond))
	trip := func(value string) time.Duration {
		begun := time.Now()
		if err := producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for {
			got := consumer.PollFetches(ctx)
			if err := got.Err(); err != nil {
				t.Fatal(err)
			}
			if records := got.Records(); len(records) > 0 {
				if len(records) > 1 || string(records[0].Value) != value {
					t.Fatalf("%d records, the first of them %q, want %q", len(records), records[0].Value, value)
				}
				return time.Since(begun)
			}
		}
	}
	trip("first")
	needed := int32(0)
	for _, to := range []int32{2, 3, 1, 3} {
		before := requests.Load()
		moveLeader(t, brokers, "moving", to)
		took := trip(fmt.Sprint("led by ", to))
		t.Logf("leader %d: round trip took %s and %d Metadata requests", to, took, requests.Load()-before)
		needed += requests.Load() - before
	}
	if needed > 1 { // on a slow machine, a new leader may learn of its election late
		t.Errorf("got %d Metadata requests for four leader changes, want at most 1", needed)
	}
}
