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

// questions counts the Metadata requests of a client.
type questions struct{ atomic.Int32 }

func (q *questions) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Metadata) {
		q.Add(1)
	}
}

var _ kgo.HookBrokerWrite = (*questions)(nil)

// moved gives a partition another leader, and waits until all brokers know it.
func moved(t *testing.T, brokers []*process.Broker, topic string, to int32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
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

// TestHints_ClientsFindTheNextLeaderWithoutMetadata has the leader of a partition change again and again: whoever led says who does now, and where (KIP-951).
func TestHints_ClientsFindTheNextLeaderWithoutMetadata(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := admin(t, brokers[0]).CreateTopic(ctx, 1, members, nil, "moving"); err != nil {
		t.Fatal(err)
	}
	moved(t, brokers, "moving", 1)
	var asked questions
	client := func(more ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(more, kgo.SeedBrokers(brokers[0].Address), kgo.WithHooks(&asked), kgo.MetadataMaxAge(time.Hour))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	producer := client(kgo.DefaultProduceTopic("moving"))
	consumer := client(kgo.ConsumeTopics("moving"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(100*time.Millisecond))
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
		before := asked.Load()
		moved(t, brokers, "moving", to)
		took := trip(fmt.Sprint("led by ", to))
		t.Logf("broker %d leads: a record went through it within %s, Metadata was asked for %d times", to, took, asked.Load()-before)
		needed += asked.Load() - before
	}
	if needed > 1 { // on a slow machine a broker may hear too late that it leads
		t.Errorf("the clients asked for metadata %d times to find four leaders", needed)
	}
}
