package healing

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var lightLoad = ledger.Config{Partitions: 3, Clients: 1, Window: 50, Size: 100, Burst: 2, Pause: 20 * time.Millisecond}

// startSharded starts n brokers with 12 shards each.
func startSharded(t *testing.T, n int) *target.Cluster {
	return target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, n), Properties: withDefaults(nil), Args: []string{"--shards", "12"},
	})
}

// newNode returns an unstarted node with an empty data directory.
func newNode(t *testing.T, id int32, voters []string, listeners string, properties ...string) *process.Broker {
	config := filepath.Join(t.TempDir(), "server.properties")
	target.Must(t, os.WriteFile(config, []byte(strings.Join(withDefaults(properties), "\n")), 0o600))
	return process.New(t, highwater, process.DataDirs(t, 1)[0], "--node-id", fmt.Sprint(id),
		"--quorum", strings.Join(voters, ","), "--shards", "1", "--config", config, "--listen", listeners)
}

// The case is that of KAFKA-19975. Kafka 4.4.0 completes both reassignments.
func TestReassign_DoesNotWaitForADeadBrokerThatStays(t *testing.T) {
	c := startSharded(t, 3)
	_, verify := startLoad(t, c, lightLoad)
	addObserver(t, c)
	c.Brokers[2].Kill(t)
	awaitStatus(t, c, "the fencing of broker 3", func(s *admin.Cluster) bool { return s.Brokers[2].Fenced })
	c.Run(t, 0, "cluster reassign orders:0=1,2,3,4 orders:1=2,3,4 orders:2=3,4,1 --wait 45s")
	c.Brokers[2].Start(t)
	awaitStatus(t, c, "a healthy cluster", isHealthy)
	verify()
}

// The case is a variant of https://github.com/stackabletech/kafka-operator/issues/587.
func TestCreateTopic_WithFewerBrokersThanVoters(t *testing.T) {
	for want, roles := range map[int][]string{
		2: {"controller", "broker,controller", "broker,controller"},
		1: {"controller", "controller", "controller", "broker"},
	} {
		t.Run(fmt.Sprint(want), func(t *testing.T) {
			var addresses, voters []string
			for i := range roles {
				addresses = append(addresses, process.FreeAddress(t))
				voters = append(voters, fmt.Sprintf("%d@%s", i+1, addresses[i]))
			}
			c := &target.Cluster{Binary: highwater}
			for i, role := range roles {
				listeners := "CONTROLLER://" + addresses[i]
				if role != "controller" {
					listeners = "{address}," + listeners
				}
				b := newNode(t, int32(i+1), voters[:3], listeners, "process.roles="+role)
				b.Launch(t)
				if role != "controller" {
					c.Nodes = append(c.Nodes, target.Node{Process: b, Address: b.Address})
				}
			}
			c.Run(t, 0, "cluster status --wait 1m")
			target.Eventually(t, maxWait/6, func() error { // A voter counts as a broker until it has registered.
				_, err := c.Try(t, 0, "topic create "+topic)
				return err
			})
			if got := partitions(t, c)[0].Replicas; len(got) != want {
				t.Errorf("got the replicas %v, want %d", got, want)
			}
		})
	}
}

// The case is a variant of https://github.com/AutoMQ/automq/issues/718.
func TestDuplicateID_IsAFindingAndPreventsARestart(t *testing.T) {
	c := startSharded(t, 3)
	_, verify := startLoad(t, c, lightLoad)
	addObserver(t, c)
	quorum := awaitStatus(t, c, "a healthy cluster", isHealthy).Quorum
	for _, id := range []int32{4, quorum.Leader%3 + 1, quorum.Leader} {
		restart := fmt.Sprint("cluster status --restart ", id)
		c.Run(t, 0, restart+" --wait 1m")
		second := newNode(t, id, votersOf(quorum), "{address},CONTROLLER://"+process.FreeAddress(t))
		second.Launch(t)
		if second.AwaitOutput(maxWait/6, "is already running") == "" {
			t.Fatalf("the second broker %d was not refused; broker %d is the controller", id, quorum.Leader)
		}
		c.Run(t, 10, "cluster status", "duplicate-broker-id", second.Address)
		c.Run(t, 10, restart, "duplicate-broker-id", second.Address)
	}
	verify()
}

// The case is a variant of pull request 24466 of Loki, whose client sends AlterConfigs with a single key.
func TestMaintenance_OutlastsAlterConfigs(t *testing.T) {
	c := startSharded(t, 3)
	c.Run(t, 0, "cluster maintenance start --for 1h")
	retention := []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("86400000")}}
	target.Must(t, target.Value(c.Admin(t).AlterBrokerConfigsState(t.Context(), retention))[0].Err)
	c.Brokers[0].Stop(t)
	c.Brokers[0].Start(t)
	if until := target.Value(admin.Maintenance(t.Context(), c.Client(t))); until.UnixMilli() <= 0 {
		t.Errorf("got a maintenance until %s, want it to continue", until)
	}
}

// A broker takes 3 s to say that it has no active controller, so a command that says so has waited that long.
func TestWait_IsNotExtendedToFindTheCauseOfATimeout(t *testing.T) {
	c := start(t, process.DataDirs(t, 2))
	c.Brokers[1].Kill(t)
	target.Eventually(t, maxWait, func() error {
		_, err := c.Try(t, 10, "cluster quorum", "no active controller")
		return err
	})
	r := c.Command(t, "cluster", "status", "--wait", "1s")
	t.Logf("--wait 1s took %s", r.Took)
	if r.Code != 3 || strings.Contains(r.Stderr, "has no active controller") {
		t.Errorf("got exit %d and %q after %s, want only a timeout", r.Code, r.Stderr, r.Took)
	}
	c.Run(t, 3, "cluster status --wait 8s --timeout 2s", "has no active controller")
}
