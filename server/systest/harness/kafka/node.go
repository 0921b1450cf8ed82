package kafka

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

const (
	clusterID    = "cmVmZXJlbmNlLWNsdXN0cg"
	startTimeout = 5 * time.Minute
)

// Node is a Kafka process that is both broker and controller.
type Node struct {
	Address string // client listener address
	Data    string // the log directory

	config, log string
	cmd         *exec.Cmd
	exited      chan struct{}
}

// Cluster starts n nodes with IDs from 1, and waits until they accept clients. They are killed when the test ends.
// As in Highwater, the default replication factors and minimum ISR are 3 and 2 from three nodes on, and otherwise 1.
//
// properties are key=value lines that override the defaults. In them, {id}, {address} and {controller} stand for the
// node's ID and the addresses of its client and controller listeners.
func Cluster(t testing.TB, n int, properties ...string) []*Node {
	t.Helper()
	var controllers, voters []string
	for i := range n {
		controllers = append(controllers, process.FreeAddress(t))
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, controllers[i]))
	}
	template := strings.Join(append(defaults(voters), properties...), "\n")
	var nodes []*Node
	for i := range n {
		dir := t.TempDir()
		node := &Node{
			Address: process.FreeAddress(t), Data: filepath.Join(dir, "data"),
			config: filepath.Join(dir, "server.properties"), log: filepath.Join(dir, "log"),
		}
		config := strings.NewReplacer("{id}", strconv.Itoa(i+1), "{address}", node.Address,
			"{controller}", controllers[i], "{data}", node.Data).Replace(template)
		process.Must(t, os.WriteFile(node.config, []byte(config), 0o600))
		format := Java(t, "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "-t", clusterID,
			"-c", node.config)
		if out, err := format.CombinedOutput(); err != nil {
			t.Fatalf("format Kafka node %d: %v\n%s", i+1, err, out)
		}
		node.launch(t)
		t.Cleanup(func() {
			node.kill()
			if out, err := os.ReadFile(node.log); err == nil && t.Failed() {
				t.Logf("output of Kafka node %d:\n%s", i+1, out[max(0, len(out)-5000):])
			}
		})
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		node.await(t)
	}
	return nodes
}

func defaults(voters []string) []string {
	replicas, minISR := "1", "1"
	if len(voters) >= 3 {
		replicas, minISR = "3", "2"
	}
	return []string{
		"process.roles=broker,controller",
		"node.id={id}",
		"log.dirs={data}",
		"controller.quorum.voters=" + strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://{address},CONTROLLER://{controller}",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL," +
			"SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"initial.broker.registration.timeout.ms=" + strconv.FormatInt(startTimeout.Milliseconds(), 10),
		// Kafka's small fixed socket buffers would put it at a disadvantage in benchmarks.
		"socket.send.buffer.bytes=-1",
		"socket.receive.buffer.bytes=-1",
		"replica.socket.receive.buffer.bytes=-1",
		"default.replication.factor=" + replicas,
		"offsets.topic.replication.factor=" + replicas,
		"transaction.state.log.replication.factor=" + replicas,
		"share.coordinator.state.topic.replication.factor=" + replicas,
		"min.insync.replicas=" + minISR,
		"transaction.state.log.min.isr=" + minISR,
		"share.coordinator.state.topic.min.isr=" + minISR,
	}
}

// Start restarts a killed node, waits until it accepts clients, and returns how long that took. That needs a majority
// of the nodes to be running.
func (n *Node) Start(t testing.TB) time.Duration {
	t.Helper()
	begun := time.Now()
	n.launch(t)
	n.await(t)
	return time.Since(begun)
}

func (n *Node) launch(t testing.TB) {
	t.Helper()
	log, err := os.OpenFile(n.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	process.Must(t, err)
	defer func() { _ = log.Close() }() // the child has its own descriptor

	// The heap size and pause goal are those of Kafka's start script.
	cmd, exited := Java(t, "-Xms1G", "-XX:MaxGCPauseMillis=20", "kafka.Kafka", n.config), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Cancel = nil // the node must outlive the cleanup of its clients
	process.Must(t, cmd.Start())
	n.cmd, n.exited = cmd, exited
	go func() {
		_ = cmd.Wait() // any exit status is fine
		close(exited)
	}()
}

// await waits for the client port, which Kafka opens once the broker is unfenced.
func (n *Node) await(t testing.TB) {
	t.Helper()
	for begun := time.Now(); time.Since(begun) < startTimeout; time.Sleep(50 * time.Millisecond) {
		n.checkRunning(t)
		if c, err := net.Dial("tcp", n.Address); err == nil {
			_ = c.Close() // it was never used
			return
		}
	}
	t.Fatalf("Kafka did not listen on %s within %s", n.Address, startTimeout)
}

func (n *Node) checkRunning(t testing.TB) {
	t.Helper()
	select {
	case <-n.exited:
		t.Fatalf("Kafka on %s is not running: %s", n.Address, n.cmd.ProcessState)
	default:
	}
}

// Kill sends SIGKILL and reaps the process. It fails the test if the node had already exited.
func (n *Node) Kill(t testing.TB) {
	t.Helper()
	n.checkRunning(t)
	n.kill()
}

func (n *Node) kill() {
	_ = n.cmd.Process.Kill() // may have exited already
	<-n.exited
}

// PID returns the process ID of a running node.
func (n *Node) PID() int { return n.cmd.Process.Pid }
