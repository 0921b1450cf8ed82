package compare

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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
// member, which every second fetches one of 100 partitions, commits its position and sends a heartbeat. Three brokers
// share the partitions, which have one replica. The test needs an open file limit of 16,384.
func TestScale_Clients(t *testing.T) {
	const partitions, window = 100, 10 * time.Second
	producers, groups := scaled(10_000), scaled(1000)
	c := target.Highwater(t, highwater, 3)
	topics, err := prepareGroups(t, c, partitions).ListTopics(t.Context(), consumedTopic)
	target.Must(t, err)
	dialLeader := func(partition int32) *groupConn {
		conn, err := dialGroupConn(c.Nodes[topics[consumedTopic].Partitions[partition].Leader-1].Address)
		target.Must(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	producing := make([]*scaleProducer, producers)
	for i := range producing {
		producing[i] = newScaleProducer(t, dialLeader(int32(i%partitions)), int32(i%partitions))
	}
	members := make([]*scaleMember, groups)
	for i := range members {
		coordinator, _ := commitAnywhere(t, c, groupName(i))
		members[i] = newScaleMember(coordinator, dialLeader(int32(i%partitions)), groupName(i), int32(i%partitions))
	}
	concurrently(t, groups, func(i int) error { return members[i].sendHeartbeat(t.Context()) })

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
		"in %.1f s; brokers at %.0f%% of a core, the first at a peak of %d MiB\n", producers, groups,
		percentiles(delays[:producers]), percentiles(delays[producers:]), consumed, took.Seconds(),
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

func newScaleProducer(t *testing.T, conn *groupConn, partition int32) *scaleProducer {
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
	coordinator, leader *groupConn
	heartbeat           kmsg.ConsumerGroupHeartbeatRequest
	partition           int32
	offset              int64
}

func newScaleMember(coordinator, leader *groupConn, group string, partition int32) *scaleMember {
	heartbeat := kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: group, RebalanceTimeoutMillis: 45_000,
		SubscribedTopicNames: []string{consumedTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	return &scaleMember{coordinator: coordinator, leader: leader, heartbeat: heartbeat, partition: partition}
}

func (m *scaleMember) sendHeartbeat(ctx context.Context) error {
	req := &m.heartbeat
	resp, err := req.RequestWith(ctx, m.coordinator)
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
	}).RequestWith(ctx, m.coordinator)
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
	resp, err := req.RequestWith(ctx, m.leader)
	if err != nil || resp.ErrorCode != 0 {
		return cmp.Or(err, errors.New("the fetch failed as a whole"))
	}
	got := &resp.Topics[0].Partitions[0]
	for rest := got.RecordBatches; len(rest) > 0; m.offset++ { // each batch has one record
		_, rest, err = record.Parse(rest)
		if err != nil {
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

// Three dedicated controllers hold the metadata, and one broker follows it. The three replicas of each partition are on
// 50 further brokers, which only send heartbeats.
func TestScale_Partitions(t *testing.T) {
	const perTopic, maxWait = 1000, 5 * time.Minute
	topics := scaled(1000)
	name := fmt.Sprintf("compare: %d partitions", topics*perTopic)
	nodes, controllers := startWithControllers(t, 3, 1)
	var ids []int32
	for id := range int32(50) {
		ids = append(ids, 100+id)
	}
	idle := startIdleBrokers(t, controllers, ids)
	conn, err := dialGroupConn(nodes[3].Address)
	target.Must(t, err)
	defer conn.Close()
	create := func(topic string, partitions int) {
		target.Eventually(t, maxWait, func() error { return createOn(t.Context(), conn, topic, partitions, ids) })
	}
	begun := time.Now()
	for i := range topics {
		create(fmt.Sprint("t", i), perTopic)
	}
	fmt.Printf("%s: created in %.1f s\n", name, time.Since(begun).Seconds())

	quorum, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}).RequestWith(t.Context(), conn)
	target.Must(t, err)
	controller := nodes[quorum.Topics[0].Partitions[0].LeaderID-1]
	report := func(role string, b *process.Broker) {
		resident, peak := process.Memory(t, b.PID())
		fmt.Printf("%s: %s: %d MiB resident, peak %d MiB\n", name, role, resident>>20, peak>>20)
	}
	report("active controller", controller)
	report("broker without replicas", nodes[3])

	begun = time.Now()
	controller.Kill(t)
	create("probe", 1)
	fmt.Printf("%s: controller killed, next topic created after %.1f s\n", name, time.Since(begun).Seconds())
	begun = time.Now()
	controller.Launch(t)
	awaitReadyMessage(t, controller)
	fmt.Printf("%s: controller restarted in %.1f s\n", name, time.Since(begun).Seconds())
	report("restarted controller", controller)

	begun = time.Now()
	idle.silence(ids[0])
	target.Until(t, maxWait, "the silent broker leads nothing", func() bool {
		return !leads(t, nodes[3].Address, fmt.Sprint("t", topics-1), ids[0]) // the last by name
	})
	fmt.Printf("%s: broker silent, leaders changed after %.1f s\n", name, time.Since(begun).Seconds())
	log := nodes[3].Output()
	fmt.Printf("%s: %d controller elections and %d fencings in all\n",
		name, strings.Count(log, "active controller elected"), strings.Count(log, "broker fenced"))
}

// createOn creates a topic whose partitions have three replicas each, spread over the given brokers.
func createOn(ctx context.Context, conn *groupConn, topic string, partitions int, brokers []int32) error {
	wanted := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		a := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p)}
		for i := range 3 {
			a.Replicas = append(a.Replicas, brokers[(p+i)%len(brokers)])
		}
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment, a)
	}
	req := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{wanted}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return nil // an earlier attempt timed out
}

// startWithControllers starts dedicated controllers, followed by brokers. Element i has node ID i+1. It also returns
// the addresses of the controllers.
func startWithControllers(t *testing.T, controllers, brokers int) (nodes []*process.Broker, addresses []string) {
	var voters []string
	for i := range controllers {
		addresses = append(addresses, process.FreeAddress(t))
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, addresses[i]))
	}
	for i, data := range process.DataDirs(t, controllers+brokers) {
		properties, listeners := "process.roles=broker", "{address},CONTROLLER://"+process.FreeAddress(t)
		if i < controllers {
			properties, listeners = "process.roles=controller", "CONTROLLER://"+addresses[i]
		}
		config := process.ConfigFile(t, properties)
		nodes = append(nodes, process.New(t, highwater, data, "--config", config, "--listen", listeners,
			"--node-id", strconv.Itoa(i+1), "--quorum", strings.Join(voters, ",")))
		nodes[i].Launch(t)
	}
	for _, node := range nodes {
		awaitReadyMessage(t, node)
	}
	return nodes, addresses
}

// awaitReadyMessage waits for a node that may have no client listener.
func awaitReadyMessage(t *testing.T, node *process.Broker) {
	if node.AwaitOutput(2*time.Minute, "msg=ready") == "" {
		t.Fatal("a node did not become ready")
	}
}

// leads reports whether the broker at address names node as a leader of topic.
func leads(t *testing.T, address, topic string, node int32) bool {
	conn, err := dialGroupConn(address)
	target.Must(t, err)
	defer conn.Close()
	req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(t.Context(), conn)
	target.Must(t, err)
	target.Must(t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	return slices.ContainsFunc(resp.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader == node
	})
}
