package disks

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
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
	brokers []*process.Broker
	load    *ledger.Ledger
}

func start(t *testing.T, binary string, data []string) *cluster {
	c := &cluster{T: t}
	file := t.TempDir() + "/server.properties"
	c.must(os.WriteFile(file, []byte("journal.bytes=67108864\nlog.reserve.bytes=0\n"), 0o600))
	c.brokers = process.Cluster(t, binary, data, process.Direct, "--shards", "2", "--config", file)
	var err error
	c.load, err = ledger.New(ledger.Config{
		Address: c.addresses(), Topic: "load", Partitions: 6, Clients: 1, Window: 32, Filler: 200, Burst: 6,
		Pause: 50 * time.Millisecond,
	})
	c.must(err)
	t.Cleanup(c.load.Close)
	c.must(c.load.CreateTopic(c.deadline()))
	go c.load.Run(t.Context())
	c.awaitHealthy()
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) deadline() context.Context {
	ctx, cancel := context.WithTimeout(c.Context(), timeout)
	c.Cleanup(cancel)
	return ctx
}

func (c *cluster) addresses() string {
	var list []string
	for _, b := range c.brokers {
		list = append(list, b.Address)
	}
	return strings.Join(list, ",")
}

// eventually calls problem until it returns "".
func (c *cluster) eventually(problem func() string) {
	c.Helper()
	for ctx := c.deadline(); ; time.Sleep(250 * time.Millisecond) {
		if text := problem(); text == "" {
			return
		} else if ctx.Err() != nil {
			c.Fatal(text)
		}
	}
}

// await repeats a command until it exits with code and prints want. It returns the standard output.
func (c *cluster) await(command string, code int, want string) string {
	c.Helper()
	args := strings.Fields(command)
	if args[0] == "cluster" || args[0] == "topic" {
		args = append(args, "-b", c.addresses())
	}
	var r process.Result
	c.eventually(func() string {
		r = process.Run(c, timeout, highwater, args...)
		if r.Code != code ||
			!strings.Contains(r.Stdout+r.Stderr, want) {
			return fmt.Sprintf("%s: got %+v, want code %d and %q", command, r, code, want)
		}
		return ""
	})
	return r.Stdout
}

// verify checks that writes proceed and that no acknowledged record is missing.
func (c *cluster) verify() {
	c.Helper()
	c.must(c.load.AwaitAck(c.deadline(), 48))
	v, err := c.load.Check(c.deadline())
	c.must(err)
	c.must(c.load.Err())
	if !v.OK() {
		c.Fatal(v)
	}
}

// awaitHealthy waits until all voters and replicas are in sync, and verifies the load.
func (c *cluster) awaitHealthy() {
	c.Helper()
	c.await("cluster status", 0, "")
	c.must(ledger.AwaitReplicas(c.deadline(), "load", strings.Split(c.addresses(), ",")...))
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
