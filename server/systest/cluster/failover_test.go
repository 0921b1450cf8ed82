package cluster

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var (
	controllerKills = flag.Int("kills", testsize.Pick(3, 3, 50), "number of kills of the active controller")
	faultRounds     = flag.Int("rounds", testsize.Pick(1, 1, 10), "repetitions of each replica fault")
)

// formatPercentiles sorts took and formats its p50, p99 and maximum.
func formatPercentiles(took []time.Duration) string {
	slices.Sort(took)
	at := func(percent int) time.Duration { return took[(len(took)*percent+99)/100-1].Round(time.Millisecond) }
	return fmt.Sprintf("p50=%s p99=%s max=%s", at(50), at(99), at(100))
}

// TestFailover kills the active controller -kills times and reports how long it takes until a topic
// can be created. It sets no latency threshold.
func TestFailover(t *testing.T) {
	brokers := start(t)
	var took []time.Duration
	var names []string
	leader, _ := awaitFullQuorum(t, brokers[0])
	for i := range *controllerKills {
		victim, other := brokers[leader], brokers[(leader+1+i%2)%members]
		names = append(names, fmt.Sprintf("kill-%d", i))
		begun := time.Now()
		victim.Kill(t)
		create(t, other, names[i])
		took = append(took, time.Since(begun))
		victim.Start(t)
		leader, _ = awaitFullQuorum(t, other)
	}
	awaitSameTopics(t, brokers, names)
	fmt.Printf("failover: kills=%d %s\n", len(took), formatPercentiles(took))
}

// fault is a failure of a partition's leader or follower, and the action that clears it.
type fault struct {
	name       string
	onLeader   bool
	begin, end func(*process.Broker)
}

// TestFailover_ProcessFaults measures produce downtime when a broker is killed, paused or restarted.
func TestFailover_ProcessFaults(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts real brokers many times")
	t.Parallel() // runs alone with RUN=TestFailover
	kill, start := func(b *process.Broker) { b.Kill(t) }, func(b *process.Broker) { b.Start(t) }
	freeze, thaw := func(b *process.Broker) { b.Freeze(t) }, func(b *process.Broker) { b.Thaw(t) }
	startLoadedCluster(t, process.DataDirs(t, members), steadyProducerConfig()).measure(t, []fault{
		{"leader killed", true, kill, start}, {"leader stopped", true, freeze, thaw},
		{"follower killed", false, kill, start}, {"follower stopped", false, freeze, thaw},
		{"leader restarted", true, func(b *process.Broker) { b.Stop(t) }, start},
	})
}

// TestFailover_HungDisks measures produce downtime when a disk hangs while its broker keeps running.
func TestFailover_HungDisks(t *testing.T) {
	if reason := device.SkipReason("ext4"); reason != "" {
		fmt.Printf("failover: disk faults skipped: %s\n", reason)
		t.Skip(reason)
	}
	data, hang, resume := newHangableDisks(t)
	startLoadedCluster(t, data, steadyProducerConfig()).measure(t,
		[]fault{{"leader's disk hangs", true, hang, resume}, {"follower's disk hangs", false, hang, resume}})
}

// newHangableDisks returns a data directory on a separate device for each broker, and functions that hang and resume
// a broker's device.
func newHangableDisks(t *testing.T) (data []string, hang, resume func(*process.Broker)) {
	t.Helper()
	disks := map[string]*device.Disk{}
	for range members {
		d := device.New(t, "ext4")
		data = append(data, filepath.Join(d.Dir, "data"))
		disks[data[len(data)-1]] = d
	}
	hang = func(b *process.Broker) { disks[b.Data].SetDelay(t, device.Hang) }
	resume = func(b *process.Broker) { disks[b.Data].SetDelay(t, 0) }
	return data, hang, resume
}

// steadyProducerConfig configures one producer that sends a record every 10 ms to one partition.
func steadyProducerConfig() ledger.Config {
	return ledger.Config{
		Topic: "steady", Partitions: 1, Clients: 1, Window: 1000, Burst: 1, Pause: 10 * time.Millisecond,
		// Refresh metadata every 250 ms. By default the client refreshes only after six timed-out requests, which
		// would dominate the measurement.
		Client: append(requestTimeoutOpts(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.MetadataMaxAge(250*time.Millisecond)),
	}
}

// measure injects each fault -rounds times, and reports the longest gap in acknowledgements between
// the fault and full ISR recovery.
func (r *loadedCluster) measure(t *testing.T, faults []fault) {
	t.Helper()
	took := make([][]time.Duration, len(faults))
	for round := range *faultRounds {
		for i, fault := range faults {
			r.electPreferredLeader(t)
			victim, other := r.leader(t, 0)
			if !fault.onLeader {
				victim = other
			}
			r.awaitSteadyAcks(t)
			r.ledger.TakeLongestGap()
			fault.begin(victim)
			r.awaitSteadyAcks(t)
			fault.end(victim)
			r.awaitInSync(t)
			r.awaitSteadyAcks(t)
			took[i] = append(took[i], r.ledger.TakeLongestGap())
			t.Logf("round %d, %s: %s", round+1, fault.name, took[i][round].Round(time.Millisecond))
		}
	}
	r.finish(t)
	for i, fault := range faults {
		fmt.Printf("failover: %s: times=%d, without an acknowledgement for %s\n",
			fault.name, len(took[i]), formatPercentiles(took[i]))
	}
}

// electPreferredLeader moves leadership to the preferred replica. Otherwise the controller might do so during a
// fault, and the test would measure two leader changes.
func (r *loadedCluster) electPreferredLeader(t *testing.T) {
	t.Helper()
	target.Within(t, timeout, func(ctx context.Context) error {
		topic := kadm.TopicsSet{}
		topic.Add(r.ledger.Topic, 0)
		_, err := admin(t, r.Brokers[0]).ElectLeaders(ctx, kadm.ElectPreferredReplica, topic)
		for err == nil {
			var partitions []kmsg.MetadataResponseTopicPartition
			partitions, err = ledger.Replicas(ctx, r.ledger.Topic, r.Addresses()[0])
			if err == nil &&
				partitions[0].Leader == partitions[0].Replicas[0] {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		return err
	})
	r.awaitInSync(t)
}

// awaitSteadyAcks waits for half a second's worth of acknowledgements, which is more than were in flight.
func (r *loadedCluster) awaitSteadyAcks(t *testing.T) {
	t.Helper()
	target.Must(t, r.ledger.AwaitAck(target.Deadline(t, timeout), 50))
}
