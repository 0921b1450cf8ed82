// Package target is the harness that all system tests share. It starts a cluster of Highwater or Apache Kafka behind
// one type, so that a test can run on both, and has the helpers that check errors and wait for conditions.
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
	IsKafka       bool
	Nodes         []Node            // Nodes[i] has node ID i+1
	Brokers       []*process.Broker // the processes of Nodes; nil for Kafka
	Binary        string            // the executable for commands; empty for Kafka
	ClientOptions []kgo.Opt         // apply to every client that is created later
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

// Options describe a cluster of Highwater. In Properties and Args, {id} stands for the node's ID.
type Options struct {
	// Data has the data directory of each node; see process.DataDirs. One node is a standalone broker. More are voters
	// with one shard each, unless Args has --shards.
	Data []string
	// Properties are the key=value lines of the configuration file. In listeners, {address} stands for Node.Address.
	Properties []string
	// Args are further flags of serve.
	Args []string
	// Route places proxies between the brokers. It may be nil.
	Route process.Route
}

// Highwater starts n nodes in temporary directories; see Options.
func Highwater(t testing.TB, binary string, n int, properties ...string) *Cluster {
	t.Helper()
	return Start(t, binary, Options{Data: process.DataDirs(t, n), Properties: properties})
}

// Start starts a cluster of Highwater, and waits until every node is ready.
func Start(t testing.TB, binary string, o Options) *Cluster {
	t.Helper()
	config := filepath.Join(t.TempDir(), "server.properties.")
	var lines []string
	args := []string{"--config", config + "{id}"}
	for _, line := range o.Properties {
		if listeners, ok := strings.CutPrefix(line, "listeners="); ok {
			args = append(args, "--listen", listeners)
		} else if address, ok := strings.CutPrefix(line, "http.listener="); ok {
			args = append(args, "--http", address)
		} else {
			lines = append(lines, line)
		}
	}
	args = append(args, o.Args...)
	for i := range o.Data {
		id := strconv.Itoa(i + 1)
		text := strings.ReplaceAll(strings.Join(lines, "\n"), "{id}", id)
		Must(t, os.WriteFile(config+id, []byte(text), 0o600))
	}
	if o.Route == nil {
		o.Route = process.Direct
	}
	c := &Cluster{Binary: binary}
	if len(o.Data) == 1 {
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "{id}", "1")
		}
		c.Brokers = append(c.Brokers, process.New(t, binary, o.Data[0], args...))
		c.Brokers[0].Start(t)
	} else {
		c.Brokers = process.Cluster(t, binary, o.Data, o.Route, args...)
	}
	for _, b := range c.Brokers {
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
