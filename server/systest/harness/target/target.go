// Package target starts a cluster of Highwater or Apache Kafka behind one type, so that a test can run on both.
package target

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// Process controls the process of a node. It is a *process.Broker or a *kafka.Node.
type Process interface {
	// Kill sends SIGKILL and waits for the exit.
	Kill(testing.TB)
	// Start restarts a killed node and returns the time until it accepted clients.
	Start(testing.TB) time.Duration
	// PID returns the process ID of a running node.
	PID() int
}

// Node is a broker.
type Node struct {
	Process
	Address string // client listener address
	Data    string // data directory
}

// Cluster is a running cluster. It is killed when the test that started it ends.
type Cluster struct {
	IsKafka bool
	Nodes   []Node // Nodes[i] has node ID i+1
}

// Kafka starts n nodes of Apache Kafka; see kafka.Cluster.
func Kafka(t testing.TB, n int, properties ...string) *Cluster {
	t.Helper()
	c := &Cluster{IsKafka: true}
	for _, node := range kafka.Cluster(t, n, properties...) {
		c.Nodes = append(c.Nodes, Node{node, node.Address, node.Data})
	}
	return c
}

// Highwater starts a standalone broker if n is 1, and otherwise n voters with one shard each. properties are the
// key=value lines of their configuration file, in which {id} stands for the node's ID. In listeners, {address} stands
// for Node.Address.
func Highwater(t testing.TB, binary string, n int, properties ...string) *Cluster {
	t.Helper()
	config := filepath.Join(t.TempDir(), "server.properties.")
	var lines, args []string
	for _, line := range properties {
		if listeners, ok := strings.CutPrefix(line, "listeners="); ok {
			args = append(args, "--listen", listeners)
		} else if address, ok := strings.CutPrefix(line, "http.listener="); ok {
			args = append(args, "--http", address)
		} else {
			lines = append(lines, line)
		}
	}
	for i := range n {
		id := strconv.Itoa(i + 1)
		text := strings.ReplaceAll(strings.Join(lines, "\n"), "{id}", id)
		if err := os.WriteFile(config+id, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var brokers []*process.Broker
	if data := process.DataDirs(t, n); n == 1 {
		brokers = append(brokers, process.New(t, binary, data[0], append(args, "--config", config+"1")...))
		brokers[0].Start(t)
	} else {
		brokers = process.Cluster(t, binary, data, process.Direct, append(args, "--config", config+"{id}")...)
	}
	c := &Cluster{}
	for _, b := range brokers {
		c.Nodes = append(c.Nodes, Node{b, b.Address, b.Data})
	}
	return c
}

// Addresses returns the client addresses of all nodes.
func (c *Cluster) Addresses() (addresses []string) {
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Address)
	}
	return addresses
}

// Bootstrap returns the value for bootstrap.servers.
func (c *Cluster) Bootstrap() string { return strings.Join(c.Addresses(), ",") }

// Client returns a client that is closed when the test ends.
func (c *Cluster) Client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Addresses()...)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}
