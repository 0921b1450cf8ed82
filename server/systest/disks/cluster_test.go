package disks

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(device.Main(process.Tests{M: m, Path: &highwater, Size: testsize.CI}))
}

// timeout limits every wait.
const timeout = time.Minute

// cluster is brokers with two shards each, and producers that write to a replicated topic throughout.
type cluster struct {
	*testing.T
	*target.Cluster
	load *ledger.Ledger
}

func start(t *testing.T, data []string) *cluster {
	c := &cluster{T: t, Cluster: target.Start(t, highwater, target.Options{
		Data: data, Properties: []string{"journal.bytes=67108864", "log.reserve.bytes=0"},
		Args: []string{"--shards", "2"},
	})}
	var err error
	c.load, err = ledger.New(ledger.Config{
		Address: c.Bootstrap(), Topic: "load", Partitions: 6, Clients: 1, Window: 32, Filler: 200, Burst: 6,
		Pause: 50 * time.Millisecond,
	})
	target.Must(c, err)
	t.Cleanup(c.load.Close)
	target.Must(c, c.load.CreateTopic(target.Deadline(c, timeout)))
	go c.load.Run(t.Context())
	c.awaitHealthy()
	return c
}

// await repeats a command until it exits with code and prints want. It returns the standard output.
func (c *cluster) await(command string, code int, want string) string {
	c.Helper()
	args := strings.Fields(command)
	if args[0] == "cluster" || args[0] == "topic" {
		args = append(args, "-b", c.Bootstrap())
	}
	var r process.Result
	target.Eventually(c, timeout, func() error {
		r = process.Run(c, timeout, highwater, args...)
		if r.Code != code ||
			!strings.Contains(r.Stdout+r.Stderr, want) {
			return fmt.Errorf("%s: got %+v, want code %d and %q", command, r, code, want)
		}
		return nil
	})
	return r.Stdout
}

// verify checks that writes proceed and that no acknowledged record is missing.
func (c *cluster) verify() {
	c.Helper()
	target.Must(c, c.load.AwaitAck(target.Deadline(c, timeout), 48))
	v, err := c.load.Check(target.Deadline(c, timeout))
	target.Must(c, err)
	target.Must(c, c.load.Err())
	if !v.OK() {
		c.Fatal(v)
	}
}

// awaitHealthy waits until all voters and replicas are in sync, and verifies the load.
func (c *cluster) awaitHealthy() {
	c.Helper()
	c.await("cluster status", 0, "")
	target.Must(c, ledger.AwaitReplicas(target.Deadline(c, timeout), "load", c.Addresses()...))
	c.verify()
}

// expectOutput fails unless b prints text.
func (c *cluster) expectOutput(b *process.Broker, text string) {
	c.Helper()
	if b.AwaitOutput(timeout, text) == "" {
		c.Fatalf("the broker did not print %q", text)
	}
}

// expectRefusal fails unless b exits at startup and prints text.
func (c *cluster) expectRefusal(b *process.Broker, text string) {
	c.Helper()
	b.Launch(c)
	if up, _ := b.AwaitReadyOrExit(timeout); up {
		c.Fatalf("the broker started, want a refusal with %q", text)
	}
	c.expectOutput(b, text)
	b.EnsureKilled()
}
