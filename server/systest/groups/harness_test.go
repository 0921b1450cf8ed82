package groups

import (
	"context"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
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

// start starts three brokers and creates the topic.
func start(t *testing.T, partitions int32, properties ...string) *target.Cluster {
	t.Helper()
	c := target.Highwater(t, highwater, 3, append(properties, "offsets.topic.num.partitions=6",
		"group.consumer.heartbeat.interval.ms=1000", "group.consumer.min.heartbeat.interval.ms=1000")...)
	c.CreateTopic(t, topic, partitions)
	return c
}

// client is a Kafka client that can stop as abruptly as a killed process.
type client struct {
	*kgo.Client
	// disconnect closes the client's sockets and fails its later dials, so that it can neither commit nor leave.
	disconnect func()
}

func connect(t *testing.T, c *target.Cluster, opts ...kgo.Opt) client {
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
		kgo.SeedBrokers(c.Addresses()...))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.CloseAllowingRebalance)
	return client{cl, disconnect}
}
