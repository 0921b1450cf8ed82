package healing

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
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

const (
	topic   = "orders"
	maxWait = 3 * time.Minute
)

// start starts a broker for each data directory.
func start(t *testing.T, data []string, properties ...string) *target.Cluster {
	return target.Start(t, highwater, target.Options{Data: data, Properties: withDefaults(properties)})
}

// addObserver starts a further broker, which has no vote.
func addObserver(t *testing.T, c *target.Cluster, properties ...string) {
	voters := votersOf(awaitStatus(t, c, "a healthy cluster", isHealthy).Quorum)
	b := newNode(t, int32(len(c.Brokers)+1), voters, "{address},CONTROLLER://"+process.FreeAddress(t), properties...)
	b.Start(t)
	c.Brokers = append(c.Brokers, b)
	c.Nodes = append(c.Nodes, target.Node{Process: b, Address: b.Address, Data: b.Data})
}

// votersOf returns the elements of controller.quorum.voters.
func votersOf(q admin.Quorum) (voters []string) {
	for _, m := range q.Voters() {
		voters = append(voters, fmt.Sprintf("%d@%s", m.Node, m.Address))
	}
	return voters
}

// withDefaults adds the properties with which the tests work however full the machine's disk is.
func withDefaults(properties []string) []string {
	properties = append(properties, "journal.bytes=67108864", "log.reserve.bytes=0")
	if !strings.Contains(strings.Join(properties, " "), "disk.full.percent") {
		properties = append(properties, "self.healing.disk.full.percent=100")
	}
	return properties
}

func setConfig(t *testing.T, c *target.Cluster, key, value string) {
	t.Helper()
	results := target.Value(c.Admin(t).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}))
	target.Must(t, results[0].Err)
}

// awaitStatus waits until check accepts the JSON output of `cluster status`, and returns that.
func awaitStatus(t *testing.T, c *target.Cluster, what string, check func(*admin.Cluster) bool) (s *admin.Cluster) {
	t.Helper()
	target.Eventually(t, maxWait, func() error {
		r := c.Command(t, "cluster", "status", "--output", "json")
		s = &admin.Cluster{}
		if err := json.Unmarshal([]byte(r.Stdout), s); err != nil || s.Healing == nil || !check(s) {
			time.Sleep(time.Second / 4)
			return fmt.Errorf("still waiting for %s:\n%s%s", what, r.Stdout, r.Stderr)
		}
		return nil
	})
	return s
}

func hasNote(notes []admin.HealingNote, kind string, broker int32) bool {
	return slices.ContainsFunc(notes, func(n admin.HealingNote) bool { return n.Kind == kind && n.Broker == broker })
}

func isHealthy(s *admin.Cluster) bool { return len(s.Findings) == 0 && s.Healing.Moves == 0 }

// partitions returns the partitions of the topic, in order.
func partitions(t *testing.T, c *target.Cluster) (list []kadm.PartitionDetail) {
	t.Helper()
	client := c.Admin(t)
	defer client.Close()
	target.Eventually(t, maxWait, func() error {
		topics, err := client.ListTopics(t.Context(), topic)
		list = topics[topic].Partitions.Sorted()
		return target.Expect(len(list) > 0, "no partitions: %w", err)
	})
	return list
}

// startLoad creates the topic and writes to it. verify stops that, and checks every acknowledged record.
func startLoad(t *testing.T, c *target.Cluster, config ledger.Config) (l *ledger.Ledger, verify func()) {
	config.Address, config.Topic = c.Bootstrap(), topic
	c.CreateTopic(t, topic, int32(config.Partitions))
	l = target.Value(ledger.New(config))
	t.Cleanup(l.Close)
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		l.Run(ctx)
	}()
	return l, func() {
		t.Helper()
		stop()
		<-stopped
		target.Must(t, l.Flush(target.Deadline(t, maxWait)))
		verdict := target.Value(l.Check(target.Deadline(t, maxWait)))
		t.Log(verdict)
		if !verdict.OK() || verdict.Acked == 0 {
			t.Error("the log does not match the acknowledgements")
		}
	}
}

// destroy kills a broker and erases its disk.
func destroy(t *testing.T, c *target.Cluster, node int32) {
	c.Brokers[node-1].Kill(t)
	target.Must(t, os.RemoveAll(c.Brokers[node-1].Data))
}
