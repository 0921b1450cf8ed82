package network

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

// skipReason says why the tests cannot run, or is empty.
var skipReason string

func TestMain(m *testing.M) {
	if !testsize.AtLeast(testsize.Nightly) {
		skipReason = "needs TEST_SIZE=nightly: runs brokers on slow links for minutes"
	} else if err := Isolate(); err != nil {
		skipReason = err.Error()
	}
	if skipReason != "" {
		os.Exit(m.Run())
	}
	process.RealCPUs = true
	s3.UseCredentials()
	// The relay of packets should wait neither for the clients nor for the garbage collector.
	runtime.GOMAXPROCS(runtime.NumCPU() + 2)
	debug.SetGCPercent(800)
	debug.SetMemoryLimit(2 << 30)
	os.Exit(device.Main(process.Tests{M: m, Path: &highwater}))
}

// Hosts 1 to 3 run the voters. A broker's node ID is its host's number.
const (
	observerHost = 4
	externalHost = 5
	clientHost   = 6
)

// Round-trip times between brokers.
const (
	near = 2 * time.Millisecond
	far  = 70 * time.Millisecond
)

// orders is the topic of the main load.
const orders = "orders"

// cluster is the brokers of one test and their network.
type cluster struct {
	t       testing.TB
	network *Network
	mbit    float64
	rtt     time.Duration

	dir        string         // a tmpfs
	data       map[int]string // by host, if not the default
	properties []string

	brokers          map[int]*process.Broker // by host
	controller, a, b int                     // the active controller at the start, and the other voters
	voters           target.Cluster          // for clients and commands, with the controller first
}

// newCluster returns a cluster without brokers. mbit is the rate of each broker's link, or 0 for no limit.
func newCluster(t testing.TB, mbit float64, rtt time.Duration) *cluster {
	if skipReason != "" {
		t.Skip(skipReason)
	}
	if reason := device.SkipReason("ext4"); reason != "" { // The tests then have no namespaces of their own.
		t.Skip(reason)
	}
	_, _ = syscall.Setsid() // The scheduler shares the CPU between sessions. Only the first call can succeed.
	c := &cluster{
		t: t, network: newNetwork(t, clientHost), mbit: mbit, rtt: rtt, dir: t.TempDir(),
		data: map[int]string{}, brokers: map[int]*process.Broker{}, voters: target.Cluster{Binary: highwater},
		properties: []string{
			"memory.max.bytes=1GiB", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
			fmt.Sprint("network.bandwidth.bytes.per.second=", int64(mbit*125_000)),
		},
	}
	c.mount(c.dir, "-t", "tmpfs", "-o", "size=5G", "none")
	c.shape(mbit, rtt)
	t.Cleanup(func() { t.Log("network:", c.network) })
	return c
}

func startCluster(t testing.TB, mbit float64, rtt time.Duration) *cluster {
	c := newCluster(t, mbit, rtt)
	c.startVoters()
	return c
}

// shape gives the brokers' links a rate and a queue of at least one round trip. Clients have no delay.
func (c *cluster) shape(mbit float64, rtt time.Duration) {
	for host := 1; host <= observerHost; host++ {
		c.network.SetLink(host, Shape{Mbit: mbit, Queue: max(rtt, 20*time.Millisecond)})
		c.network.SetPaths(host, Shape{Delay: rtt / 2}, 1, 2, 3, observerHost)
	}
}

// launch starts the broker of a host, and does not wait. That of externalHost is a cluster of its own.
func (c *cluster) launch(host int) *process.Broker {
	if c.data[host] == "" {
		c.data[host] = filepath.Join(c.dir, fmt.Sprint(host))
	}
	b := process.New(c.t, c.network.Program(c.t, host, highwater), c.data[host], "--node-id", fmt.Sprint(host),
		"--shards", "2", "--http", "127.0.0.1:9644", "--config", process.ConfigFile(c.t, c.properties...))
	b.Address = hostIP(host) + ":9092"
	if host != externalHost {
		b.AddArgs("--listen", b.Address+",CONTROLLER://"+hostIP(host)+":9093",
			"--quorum", fmt.Sprintf("1@%s:9093,2@%s:9093,3@%s:9093", hostIP(1), hostIP(2), hostIP(3)))
	}
	b.Launch(c.t)
	c.brokers[host] = b
	return b
}

func (c *cluster) startVoters() {
	voters := []int{1, 2, 3}
	for _, host := range voters {
		c.launch(host)
	}
	c.awaitReady(voters...)
	target.Until(c.t, time.Minute, "an active controller", func() bool {
		c.controller = 1 + slices.IndexFunc(voters, func(host int) bool {
			metrics, _ := c.get(host, "metrics")
			return strings.Contains(metrics, "\nhighwater_controller 1")
		})
		return c.controller > 0
	})
	c.a = c.controller%3 + 1
	c.b = c.a%3 + 1
	for _, host := range []int{c.controller, c.b, c.a} {
		c.voters.Nodes = append(c.voters.Nodes, target.Node{Address: c.brokers[host].Address})
	}
	c.t.Logf("a is broker %d, b is broker %d, and the controller is broker %d", c.a, c.b, c.controller)
}

// add starts the broker of a further host, and waits until it is ready.
func (c *cluster) add(host int) *process.Broker {
	b := c.launch(host)
	c.awaitReady(host)
	return b
}

func (c *cluster) awaitReady(hosts ...int) {
	for _, host := range hosts {
		target.Must(c.t, c.brokers[host].AwaitReady())
		target.Eventually(c.t, time.Minute, func() error {
			_, err := c.get(host, "readyz")
			return err
		})
	}
}

// get reads a page of a broker's HTTP listener, without using its link.
func (c *cluster) get(host int, path string) (string, error) {
	dial := func(_ context.Context, _, address string) (net.Conn, error) { return c.network.Dial(host, address) }
	client := http.Client{
		Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true},
	}
	response, err := client.Get("http://127.0.0.1:9644/" + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("/%s of broker %d: %s: %s", path, host, response.Status, body)
	}
	return string(body), err
}

// pause suspends a broker for three seconds.
func (c *cluster) pause(host int) {
	c.brokers[host].Freeze(c.t)
	time.Sleep(3 * time.Second)
	c.brokers[host].Thaw(c.t)
}

// logStatus logs the output of `cluster status`, and returns its exit code.
func (c *cluster) logStatus() int {
	r := c.voters.Command(c.t, "cluster", "status")
	c.t.Logf("status:\n%s%s", r.Stdout, r.Stderr)
	return r.Code
}

// layout lists the replicas of each partition, with the leader first.
type layout [][]int

// spread returns 6n partitions, with the voters in every order.
func spread(n int) layout {
	return slices.Repeat(layout{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {1, 3, 2}, {2, 1, 3}, {3, 2, 1}}, n)
}

// partitions returns n partitions with the same replicas.
func partitions(n int, replicas ...int) layout { return slices.Repeat(layout{replicas}, n) }

func (c *cluster) createTopic(name string, l layout) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, replicas := range l {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i)}
		for _, node := range replicas {
			assignment.Replicas = append(assignment.Replicas, int32(node))
		}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(c.t.Context(), c.voters.Client(c.t).SeedBrokers()[0])
	target.Must(c.t, err)
	target.Must(c.t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
	time.Sleep(time.Second) // The followers connect meanwhile.
}

// describe asks the first bootstrap server for the partitions of a topic.
func describe(ctx context.Context, client *kgo.Client, topic string) ([]kmsg.MetadataResponseTopicPartition, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	return response.Topics[0].Partitions, kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// awaitInSync ends the test unless all replicas of a topic are in sync within timeout.
func (c *cluster) awaitInSync(topic string, timeout time.Duration) {
	c.t.Helper()
	client, began := c.voters.Client(c.t), time.Now()
	target.Eventually(c.t, timeout, func() error {
		all, err := describe(c.t.Context(), client, topic)
		for _, p := range all {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d: got the ISR %v, want %v", topic, p.Partition, p.ISR, p.Replicas)
			}
		}
		return err
	})
	c.t.Logf("%s is in sync after %s", topic, time.Since(began).Round(time.Millisecond))
}
