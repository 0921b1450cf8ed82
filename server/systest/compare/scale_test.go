package compare

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/systest/torture"
)

var scalePercent = flag.Int("scale", 100, "size of the Scale runs, in percent")

// scaled returns the part of n that -scale selects.
func scaled(n int) int { return max(n**scalePercent/100, 1) }

// Each producer has its own connection and producer ID, and sends a record of 1 KiB every second. Each group has one
// member, which every second fetches one of 100 partitions, commits its position and sends a heartbeat.
func TestScale_Clients(t *testing.T) {
	const partitions, window = 100, 10 * time.Second
	producers, groups := scaled(10_000), scaled(1000)
	c := target.Highwater(t, highwater, 1, "max.connections=12000", "group.initial.rebalance.delay.ms=0")
	prepareGroups(t, c, partitions)
	conns := make([]*groupConn, groups)
	for i := range conns {
		conns[i], _ = commitAnywhere(t, c, groupName(i))
	}
	producing := make([]*scaleProducer, producers)
	for i := range producing {
		producing[i] = newScaleProducer(t, c.Nodes[0], int32(i%partitions))
	}
	members := make([]*scaleMember, groups)
	concurrently(t, groups, func(i int) (err error) {
		members[i], err = newScaleMember(t.Context(), conns[i], groupName(i), int32(i%partitions))
		return err
	})

	delays := make([][]time.Duration, producers+groups)
	begun, cpu := time.Now(), brokersCPU(t, c)
	concurrently(t, len(delays), func(i int) (err error) {
		if i < producers {
			delays[i], err = everySecond(t.Context(), begun, window, i, producers, producing[i].send)
		} else {
			delays[i], err = everySecond(t.Context(), begun, window, i-producers, groups, members[i-producers].poll)
		}
		return err
	})
	took, consumed := time.Since(begun), int64(0)
	for _, m := range members {
		consumed += m.offset
	}
	_, peak := process.Memory(t, c.Nodes[0].PID())
	fmt.Printf("compare: %d producers and %d groups: produce %s; fetch, commit and heartbeat %s; %d records consumed "+
		"in %.1f s; broker at %.0f%% of a core, peak %d MiB\n", producers, groups, percentiles(delays[:producers]),
		percentiles(delays[producers:]), consumed, took.Seconds(),
		100*(brokersCPU(t, c)-cpu).Seconds()/took.Seconds(), peak>>20)
}

// everySecond calls f on a fixed schedule, in slot i of n of each second. It returns how long after its scheduled time
// each call ended, so the delays include any backlog.
func everySecond(
	ctx context.Context, begun time.Time, window time.Duration, i, n int, f func(context.Context) error,
) (delays []time.Duration, err error) {
	for at := time.Second * time.Duration(i) / time.Duration(n); at < window && err == nil; at += time.Second {
		time.Sleep(time.Until(begun.Add(at)))
		err = f(ctx)
		delays = append(delays, time.Since(begun)-at)
	}
	return delays, err
}

func percentiles(delays [][]time.Duration) string {
	all := slices.Concat(delays...)
	slices.Sort(all)
	return fmt.Sprintf("p50 %.1f ms, p99 %.1f ms", all[len(all)/2].Seconds()*1e3, all[len(all)*99/100].Seconds()*1e3)
}

// scaleProducer is an idempotent producer of one partition.
type scaleProducer struct {
	conn      *groupConn
	partition int32
	batch     *record.Builder
}

func newScaleProducer(t *testing.T, node target.Node, partition int32) *scaleProducer {
	conn, err := dialGroupConn(node.Address)
	target.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	req := &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
	id, err := req.RequestWith(t.Context(), conn)
	target.Must(t, err)
	target.Must(t, kerr.ErrorForCode(id.ErrorCode))
	batch := record.NewBuilder()
	batch.ProducerID, batch.ProducerEpoch, batch.BaseSequence = id.ProducerID, id.ProducerEpoch, 0
	return &scaleProducer{conn, partition, batch}
}

func (p *scaleProducer) send(ctx context.Context) error {
	p.batch.Add(time.Now().UnixMilli(), nil, make([]byte, 1024))
	resp, err := (&kmsg.ProduceRequest{
		Version: 9, Acks: -1, TimeoutMillis: 60_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: consumedTopic, Partitions: []kmsg.ProduceRequestTopicPartition{
			{Partition: p.partition, Records: p.batch.Build()},
		}}},
	}).RequestWith(ctx, p.conn)
	if err != nil {
		return err
	}
	p.batch.BaseSequence++
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// scaleMember is the only member of a group, and consumes one partition.
type scaleMember struct {
	conn      *groupConn
	heartbeat kmsg.ConsumerGroupHeartbeatRequest
	partition int32
	offset    int64
}

func newScaleMember(ctx context.Context, conn *groupConn, group string, partition int32) (*scaleMember, error) {
	m := &scaleMember{conn: conn, partition: partition, heartbeat: kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: group, RebalanceTimeoutMillis: 45_000,
		SubscribedTopicNames: []string{consumedTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}}
	return m, m.sendHeartbeat(ctx)
}

func (m *scaleMember) sendHeartbeat(ctx context.Context) error {
	req := &m.heartbeat
	resp, err := req.RequestWith(ctx, m.conn)
	if err != nil {
		return err
	}
	req.MemberEpoch, req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = resp.MemberEpoch, -1, nil, nil
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (m *scaleMember) poll(ctx context.Context) error {
	if err := m.fetch(ctx); err != nil {
		return err
	}
	offsets := []kmsg.OffsetCommitRequestTopicPartition{{Partition: m.partition, Offset: m.offset, LeaderEpoch: -1}}
	resp, err := (&kmsg.OffsetCommitRequest{
		Version: 9, Group: m.heartbeat.Group, MemberID: m.heartbeat.MemberID, Generation: m.heartbeat.MemberEpoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: consumedTopic, Partitions: offsets}},
	}).RequestWith(ctx, m.conn)
	if err != nil {
		return err
	}
	return cmp.Or(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode), m.sendHeartbeat(ctx))
}

func (m *scaleMember) fetch(ctx context.Context) error {
	req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = m.partition, m.offset, 1<<20
	req.Version = 12
	req.Topics = []kmsg.FetchRequestTopic{{Topic: consumedTopic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, err := req.RequestWith(ctx, m.conn)
	if err != nil || resp.ErrorCode != 0 {
		return cmp.Or(err, errors.New("the fetch failed as a whole"))
	}
	got := &resp.Topics[0].Partitions[0]
	for rest := got.RecordBatches; len(rest) > 0; m.offset++ { // each batch has one record
		if _, rest, err = record.Parse(rest); err != nil {
			return err
		}
	}
	return kerr.ErrorForCode(got.ErrorCode)
}

// The brokers talk through proxies in both runs, so that the difference is the delay alone. It is added in one
// direction, because a process cannot sleep for much less than a millisecond.
func TestScale_NetworkDelay(t *testing.T) {
	network := torture.NewNetwork(t)
	c := target.Start(t, highwater, target.Options{Data: process.DataDirs(t, 3), Route: network.Route})
	for _, args := range []string{"produce --batch-size 1KiB --connections 1 --in-flight 1", smallArgs, typicalArgs} {
		for _, delay := range []time.Duration{0, time.Millisecond} {
			network.Delay(1, 2, delay)
			network.Delay(1, 3, delay)
			network.Delay(2, 3, delay)
			r := runBench(t, c, args, *peerWindow)
			fmt.Printf("compare: factor 3, round trip longer by %v, %s: %.1f MB/s, p50 %.2f ms, p99 %.2f ms\n",
				delay, args, r.Rate/1e6, r.Latency.P50/1e3, r.Latency.P99/1e3)
		}
	}
}

// Three brokers hold two replicas of each partition. The one that is killed is the active controller, and also leads a
// third of the partitions.
func TestScale_Partitions(t *testing.T) {
	const perTopic, patience = 1000, 10 * time.Minute
	topics := scaled(1000)
	name := fmt.Sprintf("compare: %d partitions", topics*perTopic)
	c := target.Highwater(t, highwater, 3, "memory.max.bytes=28%")
	adm, begun := c.Admin(t), time.Now()
	for i := range topics {
		topic := fmt.Sprint("t", i)
		target.Eventually(t, patience, func() error { return createTopic(t.Context(), adm, topic, perTopic) })
	}
	fmt.Printf("%s: created in %.1f s\n", name, time.Since(begun).Seconds())
	report := func(when string, nodes ...target.Node) {
		for _, n := range nodes {
			resident, peak := process.Memory(t, n.PID())
			fmt.Printf("%s: a broker %s: %d MiB resident, peak %d MiB\n", name, when, resident>>20, peak>>20)
		}
	}
	report("before the kill", c.Nodes...)

	quorum, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}).RequestWith(t.Context(), c.Client(t))
	target.Must(t, err)
	dead := quorum.Topics[0].Partitions[0].LeaderID
	survivors := &target.Cluster{Nodes: slices.Delete(slices.Clone(c.Nodes), int(dead-1), int(dead))}
	last := fmt.Sprint("t", topics-1)
	orphan := leaderships(t, c.Nodes[dead-1], last)[dead][0]
	begun = time.Now()
	c.Nodes[dead-1].Kill(t)
	for len(leaderships(t, survivors.Nodes[0], last)[dead]) > 0 && time.Since(begun) < patience {
		time.Sleep(20 * time.Millisecond)
	}
	moved := time.Since(begun)
	cl := survivors.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.RequiredAcks(kgo.LeaderAck()), kgo.MetadataMinAge(100*time.Millisecond))
	written := cl.ProduceSync(target.Deadline(t, patience), &kgo.Record{Topic: last, Partition: orphan})
	target.Must(t, written.FirstErr())
	fmt.Printf("%s: from SIGKILL to new leaders %.1f s, and to a write with acks=1 %.1f s\n",
		name, moved.Seconds(), time.Since(begun).Seconds())
	report("after the failover", survivors.Nodes...)
}

// createTopic creates a topic with two replicas. It may be called again after a timeout.
func createTopic(ctx context.Context, adm *kadm.Client, topic string, partitions int32) error {
	_, err := adm.CreateTopic(ctx, partitions, 2, nil, topic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// leaderships returns the partitions of a topic by leader, as one broker knows them.
func leaderships(t *testing.T, node target.Node, topic string) map[int32][]int32 {
	conn, err := dialGroupConn(node.Address)
	target.Must(t, err)
	defer conn.Close()
	led := map[int32][]int32{}
	target.Eventually(t, time.Minute, func() error {
		req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		resp, err := req.RequestWith(t.Context(), conn)
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			led[p.Leader] = append(led[p.Leader], p.Partition)
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
	return led
}
