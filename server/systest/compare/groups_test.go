package compare

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const consumedTopic = "consumed"

// groupConn sends one request at a time, in flexible versions. It costs much less than a full client, which would
// take CPU time from the brokers, and it has no backoff to blur a measurement.
type groupConn struct {
	net.Conn
	in  *bufio.Reader
	buf []byte
}

func dialGroupConn(address string) (*groupConn, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	return &groupConn{Conn: conn, in: bufio.NewReader(conn)}, conn.SetDeadline(time.Now().Add(10 * time.Minute))
}

// Request implements kmsg.Requestor.
func (c *groupConn) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	c.buf = kmsg.NewRequestFormatter(kmsg.FormatterClientID("compare")).AppendRequest(c.buf[:0], req, 0)
	if _, err := c.Write(c.buf); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c.in, c.buf[:4]); err != nil {
		return nil, err
	}
	frame, resp := make([]byte, binary.BigEndian.Uint32(c.buf)), req.ResponseKind()
	if _, err := io.ReadFull(c.in, frame); err != nil {
		return nil, err
	}
	return resp, resp.ReadFrom(frame[5:]) // after the correlation ID and the empty tags
}

// commit commits offset for the first n partitions.
func (c *groupConn) commit(group string, n int, offset int64) error {
	partitions := make([]kmsg.OffsetCommitRequestTopicPartition, n)
	for i := range partitions {
		partitions[i] = kmsg.OffsetCommitRequestTopicPartition{Partition: int32(i), Offset: offset, LeaderEpoch: -1}
	}
	resp, err := (&kmsg.OffsetCommitRequest{
		Version: 9, Group: group, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: consumedTopic, Partitions: partitions}},
	}).RequestWith(context.Background(), c)
	for i := 0; i < n && err == nil; i++ {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[i].ErrorCode)
	}
	return err
}

// commitAnywhere tries all brokers until one accepts a commit for group, and returns that connection and node. It
// measures failovers, so it retries at a fixed short interval, unlike target.Eventually.
func commitAnywhere(t *testing.T, c *target.Cluster, group string) (*groupConn, target.Node) {
	t.Helper()
	var err error
	for begun := time.Now(); time.Since(begun) < 5*time.Minute; time.Sleep(10 * time.Millisecond) {
		for _, node := range c.Nodes {
			var conn *groupConn
			conn, err = dialGroupConn(node.Address)
			if err != nil {
				continue
			}
			if err = conn.commit(group, 1, 0); err == nil {
				t.Cleanup(func() { conn.Close() })
				return conn, node
			}
			conn.Close()
		}
	}
	t.Fatalf("no broker accepts a commit for group %s: %v", group, err)
	return nil, target.Node{}
}

// prepareGroups creates the consumed topic and __consumer_offsets.
func prepareGroups(t *testing.T, c *target.Cluster, partitions int32) *kadm.Client {
	t.Helper()
	adm := kadm.NewClient(c.Client(t, kgo.MetadataMinAge(100*time.Millisecond)))
	if _, err := adm.CreateTopic(t.Context(), partitions, 1, nil, consumedTopic); err != nil {
		t.Fatal(err)
	}
	target.Eventually(t, 5*time.Minute, func() error { return adm.FindGroupCoordinators(t.Context(), "any").Error() })
	return adm
}

func groupName(i int) string { return "group-" + strconv.Itoa(i) }

// concurrently calls f with 0 to n-1, and stops the test if a call fails.
func concurrently(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = f(i) })
	}
	calls.Wait()
	if err := cmp.Or(errs...); err != nil {
		t.Fatal(err)
	}
}

// groupWarmUp returns how long a load runs before it is measured. The JVM needs that time to compile.
func groupWarmUp(c *target.Cluster) time.Duration {
	if !c.IsKafka {
		return 2 * time.Second
	}
	if !testsize.AtLeast(testsize.Nightly) {
		return 20 * time.Second
	}
	return time.Duration(20+20*len(c.Nodes)) * time.Second
}

func brokersCPU(t *testing.T, c *target.Cluster) (total time.Duration) {
	for _, n := range c.Nodes {
		total += cpuTime(t, n.PID())
	}
	return total
}

// Highwater flushes every commit before it responds. By default, Kafka flushes none.
func TestCommits_OneBroker(t *testing.T)    { compareCommits(t, "1 broker", setup{nodes: 1}) }
func TestCommits_ThreeBrokers(t *testing.T) { compareCommits(t, "3 brokers", setup{nodes: 3}) }

func TestCommits_BothFlush(t *testing.T) {
	compareCommits(t, "1 broker, both flush", setup{nodes: 1, kafka: []string{"log.flush.interval.messages=1"}})
}

var commitWindow = flag.Duration("commit-window", 8*time.Second, "measurement window of the Commits runs")

// compareCommits runs 100 clients, each of which commits one offset of its own group at a time.
func compareCommits(t *testing.T, name string, s setup) {
	const clients = 100
	both(t, s, func(t *testing.T, c *target.Cluster) []figure {
		adm := prepareGroups(t, c, 1)
		var conns [clients]*groupConn
		for i := range conns {
			conns[i], _ = commitAnywhere(t, c, groupName(i))
		}
		var offsets [clients]int64
		run := func(d time.Duration) (total float64) {
			until := time.Now().Add(d)
			concurrently(t, clients, func(i int) (err error) {
				for group := groupName(i); err == nil && time.Now().Before(until); {
					offsets[i]++
					err = conns[i].commit(group, 1, offsets[i])
				}
				return err
			})
			for _, n := range offsets {
				total += float64(n)
			}
			return total
		}
		before, begun, cpu := run(groupWarmUp(c)), time.Now(), brokersCPU(t, c)
		commits, took := run(*commitWindow)-before, time.Since(begun)
		cpu = brokersCPU(t, c) - cpu
		for i, want := range offsets {
			if got, err := adm.FetchOffsets(t.Context(), groupName(i)); got[consumedTopic][0].At != want {
				t.Fatalf("group %d has %v, %v; want offset %d", i, got, err, want)
			}
		}
		return []figure{
			{"offset commits from 100 clients (" + name + "), per s", commits / took.Seconds()},
			{"broker CPU per commit (" + name + "), us", float64(cpu.Microseconds()) / commits},
		}
	})
}

// storeOffsets commits offset 1 for every group and partition, to the broker that coordinates all groups.
func storeOffsets(t *testing.T, coordinator target.Node, groups, partitions int) {
	const clients = 8
	concurrently(t, clients, func(i int) error {
		conn, err := dialGroupConn(coordinator.Address)
		if err != nil {
			return err
		}
		defer conn.Close()
		for ; i < groups && err == nil; i += clients {
			err = conn.commit(groupName(i), partitions, 1)
		}
		return err
	})
}

// checkStoredOffsets checks a sample of the groups that storeOffsets wrote.
func checkStoredOffsets(t *testing.T, c *target.Cluster, groups, partitions int) {
	conn, _ := commitAnywhere(t, c, "probe")
	for i := 0; i < groups; i += groups / 100 {
		req := &kmsg.OffsetFetchRequest{Version: 7, Group: groupName(i)}
		got, err := req.RequestWith(t.Context(), conn)
		if err != nil || len(got.Topics) != 1 || len(got.Topics[0].Partitions) != partitions {
			t.Fatalf("group %d: got %+v, %v; want %d offsets", i, got, err, partitions)
		}
	}
}

// awaitCoordinators waits until a single broker has loaded all partitions of __consumer_offsets.
func awaitCoordinators(t *testing.T, c *target.Cluster) {
	for i := range 50 { // consecutive hash codes
		conn, _ := commitAnywhere(t, c, string(rune('A'+i)))
		conn.Close()
	}
}

func TestCoordinatorFailover_Defaults(t *testing.T) { compareFailover(t, "defaults") }

// Most of Kafka's default failover time is its session timeout of 9 s. This gives it Highwater's timeouts.
func TestCoordinatorFailover_EqualTimeouts(t *testing.T) {
	compareFailover(t, "equal timeouts", "broker.session.timeout.ms=1500",
		"broker.heartbeat.interval.ms=500",
		"controller.quorum.fetch.timeout.ms=1000")
}

// compareFailover measures the median of three kills. All offsets are in the partition that must be loaded.
func compareFailover(t *testing.T, name string, kafka ...string) {
	const groups, partitions = 2000, 50
	s := setup{nodes: 3, properties: []string{"offsets.topic.num.partitions=1"}, kafka: kafka}
	both(t, s, func(t *testing.T, c *target.Cluster) []figure {
		adm := prepareGroups(t, c, partitions)
		_, coordinator := commitAnywhere(t, c, "probe")
		storeOffsets(t, coordinator, groups, partitions)
		var seconds []float64
		for round := range 3 {
			if round > 0 {
				coordinator.Start(t)
			}
			target.Eventually(t, 5*time.Minute, func() error {
				m, err := adm.Metadata(t.Context(), "__consumer_offsets")
				if len(m.Topics["__consumer_offsets"].Partitions[0].ISR) < len(c.Nodes) {
					return errors.Join(errors.New("a replica is out of sync"), err)
				}
				return nil
			})
			time.Sleep(3 * time.Second) // for the rest of the broker's startup work
			_, coordinator = commitAnywhere(t, c, "probe")
			begun := time.Now()
			coordinator.Kill(t)
			commitAnywhere(t, c, "probe")
			seconds = append(seconds, time.Since(begun).Seconds())
			checkStoredOffsets(t, c, groups, partitions)
		}
		t.Logf("seconds by round: %.2f", seconds)
		slices.Sort(seconds)
		return []figure{{"coordinator kill to next commit, 100,000 offsets (" + name + "), s", seconds[1]}}
	})
}

// A JVM's resident size reflects its heap limit, so Kafka is charged only for its live objects. Highwater is charged
// for everything, including garbage and buffers.
func TestOffsetMemory(t *testing.T) {
	const groups, partitions = 20_000, 250
	t.Setenv("_JAVA_OPTIONS", "-Xmx4G") // overrides the command line
	both(t, setup{nodes: 1}, func(t *testing.T, c *target.Cluster) []figure {
		prepareGroups(t, c, partitions)
		node := c.Nodes[0]
		awaitCoordinators(t, c)
		memory := func() float64 {
			bytes, _ := process.Memory(t, node.PID())
			if c.IsKafka {
				bytes = liveJavaHeap(t, node.PID())
			}
			return float64(bytes) / (groups * partitions)
		}
		before := memory()
		storeOffsets(t, node, groups, partitions)
		checkStoredOffsets(t, c, groups, partitions)
		grown := memory() - before
		node.Kill(t)
		begun := time.Now()
		node.Start(t)
		awaitCoordinators(t, c)
		took := time.Since(begun)
		checkStoredOffsets(t, c, groups, partitions)
		return []figure{
			{"memory per offset at 5 million (Highwater resident, Kafka live heap), bytes", grown},
			{"the same after a restart, bytes", memory() - before},
			{"restart until 5 million offsets are loaded, s", took.Seconds()},
		}
	})
}

// liveJavaHeap returns the bytes that survive a full collection.
func liveJavaHeap(t *testing.T, pid int) (bytes int64) {
	out, err := exec.Command("jcmd", strconv.Itoa(pid), "GC.class_histogram").Output()
	_, total, _ := strings.Cut(string(out), "\nTotal")
	if _, scanErr := fmt.Sscan(total, new(int64), &bytes); scanErr != nil {
		t.Fatalf("jcmd: %v, %v", err, scanErr)
	}
	return bytes
}

// Each group has one member with its own connection, which only sends heartbeats, at Java's default interval for the
// classic protocol. Half of the groups use KIP-848.
func TestIdleGroups(t *testing.T) {
	const groups, interval, beats = 1000, 3 * time.Second, 5
	s := setup{nodes: 1, properties: []string{"group.initial.rebalance.delay.ms=0", "max.connections.per.ip=2000"}}
	both(t, s, func(t *testing.T, c *target.Cluster) []figure {
		prepareGroups(t, c, 1)
		var conns [groups]*groupConn
		for i := range conns {
			conns[i], _ = commitAnywhere(t, c, groupName(i))
		}
		var heartbeats [groups]func() error
		until := time.Now().Add(groupWarmUp(c))
		concurrently(t, groups, func(i int) (err error) {
			join := conns[i].joinClassic
			if i%2 == 1 {
				join = conns[i].joinConsumer
			}
			for heartbeats[i], err = join(t.Context(), groupName(i)); err == nil && time.Now().Before(until); {
				time.Sleep(100 * time.Millisecond)
				err = heartbeats[i]()
			}
			return err
		})
		run := func() (percent float64) {
			begun, cpu := time.Now(), brokersCPU(t, c)
			concurrently(t, groups, func(i int) (err error) {
				for n := i; n < beats*groups && err == nil; n += groups {
					time.Sleep(time.Until(begun.Add(time.Duration(n) * interval / groups)))
					err = heartbeats[i]()
				}
				return err
			})
			return 100 * (brokersCPU(t, c) - cpu).Seconds() / time.Since(begun).Seconds()
		}
		if c.IsKafka {
			run() // the JVM compiles again when the load changes
		}
		return []figure{{"broker CPU with 1,000 idle groups, % of a core", run()}}
	})
}

func (c *groupConn) joinClassic(ctx context.Context, group string) (heartbeat func() error, err error) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{consumedTopic}}
	joined, err := (&kmsg.JoinGroupRequest{
		Version: 9, Group: group, InstanceID: &group, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 45_000,
		ProtocolType: "consumer",
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	synced, err := (&kmsg.SyncGroupRequest{
		Version: 4, Group: group, Generation: joined.Generation, MemberID: joined.MemberID,
	}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	req := &kmsg.HeartbeatRequest{Version: 4, Group: group, Generation: joined.Generation, MemberID: joined.MemberID}
	return func() error {
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	}, kerr.ErrorForCode(cmp.Or(joined.ErrorCode, synced.ErrorCode))
}

func (c *groupConn) joinConsumer(ctx context.Context, group string) (heartbeat func() error, err error) {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: group, RebalanceTimeoutMillis: 45_000,
		SubscribedTopicNames: []string{consumedTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	heartbeat = func() error {
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		req.MemberEpoch, req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = resp.MemberEpoch, -1, nil,
			nil
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return heartbeat, heartbeat()
}
