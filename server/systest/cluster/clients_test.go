package cluster

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var clientNames = flag.String("clients", "kgo,librdkafka,java", "clients for TestFailover_DefaultClients")

// client tracks the acknowledgements of a producer that uses default settings and sends a record every 10 ms.
type client struct {
	name    string
	mu      sync.Mutex
	acks    int
	last    time.Time
	longest time.Duration
}

// ack records an acknowledgement.
func (c *client) ack() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.longest, c.last, c.acks = max(c.longest, now.Sub(c.last)), now, c.acks+1
}

// takeLongestGap returns the longest time without an acknowledgement since the previous call.
func (c *client) takeLongestGap() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	longest := max(c.longest, time.Since(c.last))
	c.longest, c.last = 0, time.Now()
	return longest
}

// awaitAcks waits for n more acknowledgements.
func (c *client) awaitAcks(t *testing.T, n int) {
	t.Helper()
	count := func() int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.acks
	}
	want := count() + n
	target.Until(t, 3*time.Minute, "acknowledgements of "+c.name, func() bool { return count() >= want })
}

// startGoProducer produces with franz-go.
func startGoProducer(t *testing.T, c *client, servers, topic string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(servers, ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer cl.Close()
		for t.Context().Err() == nil {
			cl.Produce(t.Context(), &kgo.Record{Topic: topic, Value: []byte("steady")}, func(_ *kgo.Record, err error) {
				if err == nil {
					c.ack()
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
	}()
}

// startExternalProducer runs a program that prints one line per acknowledgement.
func startExternalProducer(t *testing.T, c *client, name string, args ...string) {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.ack()
		}
	}()
	t.Cleanup(func() {
		<-read
		_ = cmd.Wait() // it was killed
	})
}

// TestFailover_DefaultClients measures how long clients with default settings go without an acknowledgement when a
// broker fails. The flag -clients selects them: kgo, librdkafka (needs python3 with confluent_kafka) or java (needs
// a JDK and Maven). A round takes minutes, so this test runs a tenth of -rounds.
func TestFailover_DefaultClients(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the default timeouts of clients")
	const topic = "steady"
	data, faults := process.DataDirs(t, members), []fault{
		{"leader killed", true, func(b *process.Broker) { b.Kill(t) }, func(b *process.Broker) { b.Start(t) }},
		{"leader stopped", true, func(b *process.Broker) { b.Freeze(t) }, func(b *process.Broker) { b.Thaw(t) }},
		{"follower killed", false, func(b *process.Broker) { b.Kill(t) }, func(b *process.Broker) { b.Start(t) }},
	}
	if device.SkipReason("ext4") == "" {
		disks, hang, resume := newHangableDisks(t)
		data, faults = disks, append(faults, fault{"leader's disk hangs", true, hang, resume})
	}
	cluster := target.Start(t, highwater, target.Options{Data: data})
	brokers, addresses, servers := cluster.Brokers, cluster.Addresses(), cluster.Bootstrap()
	led, err := ledger.New(ledger.Config{Address: servers, Topic: topic, Partitions: 1, Clients: 1, Window: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer led.Close()
	target.Within(t, timeout, led.CreateTopic)
	settle := func() {
		t.Helper()
		target.Must(t, ledger.AwaitReplicas(target.Deadline(t, timeout), topic, addresses...))
	}
	settle()
	var clients []*client
	for name := range strings.SplitSeq(*clientNames, ",") {
		c := &client{name: name, last: time.Now()}
		clients = append(clients, c)
		switch name {
		case "kgo":
			startGoProducer(t, c, servers, topic)
		case "librdkafka":
			startExternalProducer(t, c, "/usr/bin/python3", "testdata/steady.py", servers, topic)
		case "java":
			startExternalProducer(t, c, "java", "-cp", kafka.ClassPath(t), "testdata/Steady.java", servers, topic)
		default:
			t.Fatalf("unknown client %q", name)
		}
	}
	leads := func(of *process.Broker) int {
		t.Helper()
		at := -1
		target.Within(t, timeout, func(ctx context.Context) error {
			partitions, err := ledger.Replicas(ctx, topic, of.Address)
			if err == nil {
				at = int(partitions[0].Leader) - 1
			}
			return err
		})
		return at
	}
	took := map[string][]time.Duration{}
	for range max(1, *faultRounds/10) {
		for _, fault := range faults {
			leader := leads(brokers[0])
			victim := brokers[leader]
			if !fault.onLeader {
				victim = brokers[(leader+1)%members]
			}
			for _, c := range clients {
				c.awaitAcks(t, 50)
				c.takeLongestGap()
			}
			fault.begin(victim)
			for _, c := range clients {
				c.awaitAcks(t, 50)
			}
			for _, c := range clients {
				took[fault.name+", "+c.name] = append(took[fault.name+", "+c.name], c.takeLongestGap())
			}
			fault.end(victim)
			settle()
		}
	}
	for _, fault := range faults {
		for _, c := range clients {
			list := took[fault.name+", "+c.name]
			fmt.Printf("failover: %s, %s with default settings: times=%d, without an acknowledgement for %s\n",
				fault.name, c.name, len(list), formatPercentiles(slices.Clone(list)))
		}
	}
}
