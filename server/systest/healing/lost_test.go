package healing

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func placement(t *testing.T, c *target.Cluster) (text string) {
	for _, p := range partitions(t, c) {
		text += fmt.Sprint(p.Replicas)
	}
	return text
}

// Five brokers with three voters are restarted in turn, and then lose two voters with their disks, one after the other.
func TestLostBrokers(t *testing.T) {
	t.Parallel()
	const timeout = "replica.replacement.timeout.ms=30000"
	c := start(t, process.DataDirs(t, 3), timeout)
	addObserver(t, c, timeout)
	addObserver(t, c, timeout)
	l, verify := startLoad(t, c, ledger.Config{
		Partitions: testsize.Pick(10, 10, 60), Clients: 2, Window: 500, Size: 1000, Burst: testsize.Pick(2, 2, 10),
		Pause: 20 * time.Millisecond,
	})
	awaitStatus(t, c, "a healthy cluster", isHealthy)

	before := placement(t, c)
	for i, b := range c.Brokers[:testsize.Pick(2, 2, 5)] {
		c.Run(t, 0, fmt.Sprintf("cluster status --restart %d --wait 2m", i+1))
		b.Stop(t)
		time.Sleep(testsize.Pick(0, 0, 10*time.Second))
		b.Start(t)
	}
	awaitStatus(t, c, "the end of the rolling restart", isHealthy)
	if after := placement(t, c); after != before {
		t.Fatalf("a rolling restart changed the replicas from %s to %s", before, after)
	}

	if !testsize.AtLeast(testsize.Nightly) {
		setConfig(t, c, "replica.replacement.timeout.ms", "1000")
	}
	for _, lost := range []int32{1, 2} {
		began := time.Now()
		destroy(t, c, lost)
		s := awaitStatus(t, c, "full redundancy", func(s *admin.Cluster) bool {
			voters := s.Quorum.Voters()
			return len(s.UnderReplicated)+len(s.Offline)+s.Healing.Moves == 0 && len(voters) == 3 &&
				!slices.ContainsFunc(voters, func(m admin.QuorumMember) bool { return m.Node == lost }) &&
				hasNote(s.Healing.Waits, "broker-empty", lost)
		})
		t.Logf("broker %d was replaced after %s", lost, time.Since(began).Round(time.Second))
		for _, p := range partitions(t, c) {
			if len(p.Replicas) != 3 || slices.Contains(p.Replicas, lost) {
				t.Errorf("partition %d has the replicas %v", p.Partition, p.Replicas)
			}
		}
		if len(s.Healing.Actions) == 0 {
			t.Error("the status lists no action")
		}
		target.Must(t, l.AwaitAck(target.Deadline(t, maxWait), 200))
	}
	verify()

	var logs string
	for _, b := range c.Brokers {
		logs += b.Output()
	}
	for _, text := range []string{"self-healing: replace-replica", "self-healing: add-voter", "self-healing waits"} {
		if !strings.Contains(logs, text) {
			t.Errorf("no broker has logged %q", text)
		}
	}
	if described := c.Run(t, 0, "topic describe "+topic); strings.Contains(described, "throttled") {
		t.Errorf("a throttle is left:\n%s", described)
	}
}

// The only spare node is one whose vote an operator has removed.
func TestRemovedVoterStaysAnObserver(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 3))
	addObserver(t, c)
	for _, command := range []string{"cluster add-voter 4", "cluster remove-voter 1"} {
		target.Eventually(t, maxWait, func() error {
			_, err := c.Try(t, 0, command)
			return err
		})
	}
	setConfig(t, c, "replica.replacement.timeout.ms", "1000")
	destroy(t, c, 4)
	awaitStatus(t, c, "a lasting lack of a spare voter", func(s *admin.Cluster) bool {
		return slices.ContainsFunc(s.Healing.Waits, func(n admin.HealingNote) bool {
			return n.Kind == "no-spare-voter" && time.Since(n.Time) > 2*time.Second
		})
	})
}

// Maintenance holds a replacement back. Afterwards, the copy runs at the throttled rate.
func TestRebuildRate(t *testing.T) {
	if !testsize.AtLeast(testsize.Nightly) {
		t.Parallel()
		rebuild(t, 2<<20, 6<<20)
		return
	}
	t.Run("throttled", func(t *testing.T) { rebuild(t, 32<<20, 640<<20) })
	t.Run("unthrottled", func(t *testing.T) { rebuild(t, 1<<40, 2<<30) })
}

// diskRate returns the bytes per second of durable sequential writes of 1 MiB.
func diskRate(t *testing.T, size int) float64 {
	f := target.Value(os.OpenFile(filepath.Join(t.TempDir(), "rate"), os.O_WRONLY|os.O_CREATE|os.O_SYNC, 0o600))
	defer func() { target.Must(t, errors.Join(f.Close(), os.Remove(f.Name()))) }()
	block, began := make([]byte, 1<<20), time.Now()
	for range size / len(block) {
		target.Value(f.Write(block))
	}
	return float64(size) / time.Since(began).Seconds()
}

// rebuild measures how fast one broker gets the given bytes of lost replicas.
func rebuild(t *testing.T, rate, size int) {
	const count = 16
	disk := diskRate(t, size/2)
	c := start(t, process.DataDirs(t, 3), "replica.replacement.timeout.ms=1000",
		fmt.Sprint("self.healing.throttled.rate=", rate))
	c.Run(t, 0, "cluster maintenance start --for 30m", "paused for maintenance until")
	c.Run(t, 0, fmt.Sprintf("topic create %s --partitions %d --replication-factor 2", topic, count))
	c.Run(t, 0, "cluster reassign "+topic+"=1,2 --wait 1m")
	client := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedBytes(16<<20),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, 16<<10)
	for i := range size / len(value) {
		record := &kgo.Record{Topic: topic, Partition: int32(i % count), Value: value}
		client.Produce(t.Context(), record, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	target.Must(t, client.Flush(target.Deadline(t, maxWait)))

	destroy(t, c, 2)
	awaitStatus(t, c, "the pause", func(s *admin.Cluster) bool { return hasNote(s.Healing.Waits, "paused", 2) })
	c.Run(t, 10, "cluster status", "self-healing is paused (maintenance)", "the replicas of broker 2 are lost")
	c.Run(t, 0, "cluster maintenance status", "paused for maintenance until")
	c.Run(t, 0, "cluster maintenance end", "no maintenance")

	var began time.Time
	metadata := c.Admin(t)
	for done, deadline := 0, time.Now().Add(maxWait); done < count; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("only %d partitions are rebuilt", done)
		}
		topics, _ := metadata.ListTopics(t.Context(), topic) // an error yields no partitions
		done = 0
		for _, p := range topics[topic].Partitions {
			if began.IsZero() && slices.Contains(p.Replicas, 3) {
				began = time.Now()
			}
			if slices.Contains(p.ISR, 3) && len(p.Replicas) == 2 {
				done++
			}
		}
	}
	got := float64(size) / time.Since(began).Seconds()
	share := got / min(float64(rate), disk)
	t.Logf("copied %d MiB at %.0f MiB/s, %.2f of the lower of the throttle (%d MiB/s) and the disk (%.0f MiB/s)",
		size>>20, got/(1<<20), share, rate>>20, disk/(1<<20))
	if testsize.AtLeast(testsize.Nightly) && (share < 0.7 || got > 1.1*float64(rate)) {
		t.Error("want at least 0.7, and at most 1.1 of the throttle")
	}
}
