package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Two consumers per group share a topic, and keep consuming and committing after their coordinator is killed.
func TestGroups_SurviveKilledCoordinator(t *testing.T) {
	t.Parallel()
	const topic, partitions, perRound = "events", 4, 40
	const properties = "offsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n" +
		"group.consumer.heartbeat.interval.ms=100\ngroup.consumer.assignment.interval.ms=0\n"
	file := process.ConfigFile(t, properties)
	brokers := start(t, "--config", file)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	dial := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.MetadataMinAge(50*time.Millisecond),
			kgo.SeedBrokers(brokers[0].Address, brokers[1].Address, brokers[2].Address))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	producer := dial(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	adm := kadm.NewClient(producer)
	if _, err := adm.CreateTopic(ctx, partitions, members, nil, topic); err != nil {
		t.Fatal(err)
	}
	classic, kip848 := kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.ServerSideBalancer()
	groups := map[string][2]kgo.Opt{
		"classic": {classic, classic}, "kip848": {kip848, kip848}, "upgraded": {classic, kip848},
	}
	var owned sync.Map // by group and member: the number of assigned partitions
	for name, protocols := range groups {
		for i, protocol := range protocols {
			n := 0
			count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
				return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
					n += sign * len(changed[topic])
					owned.Store(fmt.Sprint(name, i), n)
				}
			}
			cl := dial(protocol, kgo.WithContext(ctx), kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic),
				kgo.HeartbeatInterval(100*time.Millisecond), kgo.AutoCommitInterval(100*time.Millisecond),
				kgo.FetchMaxWait(200*time.Millisecond), kgo.OnPartitionsAssigned(count(1)),
				kgo.OnPartitionsRevoked(count(-1)), kgo.OnPartitionsLost(count(-1)))
			go func() {
				for ctx.Err() == nil {
					cl.PollFetches(ctx)
				}
			}()
			target.Until(t, timeout, name+" to assign partitions", func() bool {
				got, _ := owned.Load(fmt.Sprint(name, i))
				return got == partitions/(i+1)
			})
		}
	}
	for round := range int64(2) {
		if round > 0 {
			brokers[adm.FindGroupCoordinators(ctx, "classic")["classic"].NodeID-1].Kill(t)
		}
		var records []*kgo.Record
		for i := range int32(perRound) {
			records = append(records, &kgo.Record{Topic: topic, Partition: i % partitions})
		}
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for name := range groups {
			target.Until(t, timeout, name+" to commit all records", func() bool {
				offsets, err := adm.FetchOffsets(ctx, name)
				sum := int64(0)
				offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
				if err == nil && sum < round*perRound {
					t.Fatalf("%s lost commits: the offsets add up to %d", name, sum)
				}
				return sum == (round+1)*perRound
			})
		}
	}
	if d, err := adm.DescribeConsumerGroups(ctx, "upgraded"); len(d["upgraded"].Members) != 2 {
		t.Errorf("got %+v, %v; want a KIP-848 group with two members", d, err)
	}
	const internal = "__consumer_offsets"
	if list, err := adm.ListTopicsWithInternal(ctx, internal); list[internal].Partitions.NumReplicas() != members {
		t.Errorf("got %+v, %v; want %d replicas", list, err, members)
	}
	err := producer.ProduceSync(ctx, &kgo.Record{Topic: internal, Key: []byte("k")}).FirstErr()
	if !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("produce to %s: got %v, want INVALID_TOPIC_EXCEPTION", internal, err)
	}
	if r, err := adm.UpdatePartitions(ctx, 2, internal); !errors.Is(r.Error(), kerr.InvalidRequest) {
		t.Errorf("adding a partition to %s: got %v, %v; want INVALID_REQUEST", internal, r, err)
	}
}
