package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// times is how often something is to be done: a variable of the environment, or unset.
func times(t *testing.T, variable string, unset int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return unset
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s=%q is no number of times", variable, text)
	}
	return n
}

// spread is what half of the times, 99 of 100, and all of them took at most.
func spread(took []time.Duration) string {
	slices.Sort(took)
	at := func(percent int) time.Duration { return took[(len(took)*percent+99)/100-1].Round(time.Millisecond) }
	return fmt.Sprintf("p50=%s p99=%s max=%s", at(50), at(99), at(100))
}

// TestFailover kills whoever leads the metadata, again and again, and tells how long it takes until the others acknowledge a change of it:
// HIGHWATER_FAILOVER_KILLS times. What is slow is not wrong here.
func TestFailover(t *testing.T) {
	brokers := start(t)
	var took []time.Duration
	var names []string
	leader, _ := whole(t, brokers[0])
	for i := range times(t, "HIGHWATER_FAILOVER_KILLS", 3) {
		victim, other := brokers[leader], brokers[(leader+1+i%2)%members]
		names = append(names, fmt.Sprintf("kill-%d", i))
		begun := time.Now()
		victim.Kill(t)
		create(t, other, names[i])
		took = append(took, time.Since(begun))
		victim.Start(t)
		leader, _ = whole(t, other)
	}
	agree(t, brokers, names)
	fmt.Printf("failover: kills=%d %s\n", len(took), spread(took))
}

// fault is what befalls a broker that leads a partition, or one that follows it, and how that ends.
type fault struct {
	name        string
	leads       bool
	begin, back func(*process.Broker)
}

// TestFailover_OfRecords measures processes that fail.
func TestFailover_OfRecords(t *testing.T) {
	t.Parallel() // make failover runs nothing beside it
	kill, start := func(b *process.Broker) { b.Kill(t) }, func(b *process.Broker) { b.Start(t) }
	freeze, thaw := func(b *process.Broker) { b.Freeze(t) }, func(b *process.Broker) { b.Thaw(t) }
	replicate(t, process.Folders(t, members), oneByOne()).measure(t, []fault{
		{"leader killed", true, kill, start}, {"leader stopped", true, freeze, thaw},
		{"follower killed", false, kill, start}, {"follower stopped", false, freeze, thaw},
		{"leader restarted", true, func(b *process.Broker) { b.Stop(t) }, start},
	})
}

// TestFailover_OfDisks measures disks that hang, while the processes on them go on.
func TestFailover_OfDisks(t *testing.T) {
	if reason := device.Missing("ext4"); reason != "" {
		fmt.Printf("failover: no disk hangs: %s\n", reason)
		t.Skip(reason)
	}
	data, hang, goOn := disksThatHang(t)
	replicate(t, data, oneByOne()).measure(t, []fault{{"leader's disk hangs", true, hang, goOn}, {"follower's disk hangs", false, hang, goOn}})
}

// disksThatHang are data directories for all members, each on a disk of its own, and what has the disk of a broker hang and go on.
func disksThatHang(t *testing.T) (data []string, hang, goOn func(*process.Broker)) {
	t.Helper()
	disks := map[string]*device.Disk{}
	for range members {
		d := device.New(t, "ext4")
		data = append(data, filepath.Join(d.Dir, "data"))
		disks[data[len(data)-1]] = d
	}
	return data, func(b *process.Broker) { disks[b.Data].Slow(t, device.Hang) }, func(b *process.Broker) { disks[b.Data].Slow(t, 0) }
}

// oneByOne is a client that writes a record every 10 ms to a partition with three replicas.
func oneByOne() ledger.Config {
	return ledger.Config{
		Topic: "steady", Partitions: 1, Clients: 1, Window: 1000, Burst: 1, Rest: 10 * time.Millisecond,
		// It asks who leads four times a second. By itself it asks once in six requests that nobody answers: that would be measured, and not the brokers.
		Client: append(giveUpAfter(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(250*time.Millisecond)),
	}
}

// measure tells for how long the client gets no acknowledgement when a broker fails: the longest time from the fault until all are in sync again.
// HIGHWATER_FAILOVER_ROUNDS times for each fault.
func (r *replicated) measure(t *testing.T, faults []fault) {
	t.Helper()
	took := make([][]time.Duration, len(faults))
	for round := range times(t, "HIGHWATER_FAILOVER_ROUNDS", 1) {
		for i, fault := range faults {
			r.restore(t)
			victim, other := r.leader(t, 0)
			if !fault.leads {
				victim = other
			}
			r.steady(t)
			r.books.Silence()
			fault.begin(victim)
			r.steady(t)
			fault.back(victim)
			r.settle(t)
			r.steady(t)
			took[i] = append(took[i], r.books.Silence())
			t.Logf("round %d, %s: %s", round+1, fault.name, took[i][round].Round(time.Millisecond))
		}
	}
	r.finish(t)
	for i, fault := range faults {
		fmt.Printf("failover: %s: times=%d, without an acknowledgement for %s\n", fault.name, len(took[i]), spread(took[i]))
	}
}

// restore has the preferred replica of the partition lead. The controller would see to that by itself within some seconds, perhaps while something fails:
// then two changes of the leader would be measured.
func (r *replicated) restore(t *testing.T) {
	t.Helper()
	r.must(t, func(ctx context.Context) error {
		topic := kadm.TopicsSet{}
		topic.Add(r.books.Topic, 0)
		_, err := admin(t, r.brokers[0]).ElectLeaders(ctx, kadm.ElectPreferredReplica, topic)
		for err == nil {
			var partitions []kmsg.MetadataResponseTopicPartition
			if partitions, err = ledger.Replicas(ctx, r.books.Topic, r.addresses[0]); err == nil && partitions[0].Leader == partitions[0].Replicas[0] {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		return err
	})
	r.settle(t)
}

// steady waits until a client that sends a record every 10 ms has had answers to half a second of them: more than were under way.
func (r *replicated) steady(t *testing.T) {
	t.Helper()
	r.must(t, func(ctx context.Context) error { return r.books.AwaitAck(ctx, 50) })
}
