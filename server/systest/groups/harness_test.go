package groups

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.Nightly}.Run())
}

const (
	topic = "events"
	// timeout limits every wait. It is generous, to allow for slow machines.
	timeout = 3 * time.Minute
)

// protocols has the client option for each kind of group, by the name of the group that uses it.
var protocols = map[string]kgo.Opt{
	"eager":       kgo.Balancers(kgo.RangeBalancer()),
	"cooperative": kgo.Balancers(kgo.CooperativeStickyBalancer()),
	"kip848":      kgo.ServerSideBalancer(),
}

type cluster struct {
	brokers []*process.Broker
	admin   *kadm.Client
}

// start starts three brokers and creates the topic.
func start(t *testing.T, partitions int32, properties ...string) *cluster {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	properties = append(properties, "offsets.topic.num.partitions=6", "group.consumer.heartbeat.interval.ms=1000",
		"group.consumer.min.heartbeat.interval.ms=1000")
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &cluster{brokers: process.Cluster(t, highwater, process.DataDirs(t, 3), process.Direct, "--config", file)}
	c.admin = kadm.NewClient(c.connect(t).Client)
	if _, err := c.admin.CreateTopic(t.Context(), partitions, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	return c
}

// client is a Kafka client that can stop as abruptly as a killed process.
type client struct {
	*kgo.Client
	// disconnect closes the client's sockets and fails its later dials, so that it can neither commit nor leave.
	disconnect func()
}

func (c *cluster) connect(t *testing.T, opts ...kgo.Opt) client {
	t.Helper()
	alive, disconnect := context.WithCancel(t.Context())
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(alive, network, address)
		if err == nil {
			context.AfterFunc(alive, func() { conn.Close() })
		}
		return conn, err
	}
	cl, err := kgo.NewClient(append(opts, kgo.Dialer(dial), kgo.WithContext(alive),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.HeartbeatInterval(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.SeedBrokers(c.brokers[0].Address, c.brokers[1].Address, c.brokers[2].Address))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.CloseAllowingRebalance)
	return client{cl, disconnect}
}

// await calls check until it returns nil.
func await(t *testing.T, check func() error) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(begun) > timeout {
			t.Fatalf("after %s: %v", timeout, err)
		}
	}
}

// sleep waits for d, and reports whether ctx is still live.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
