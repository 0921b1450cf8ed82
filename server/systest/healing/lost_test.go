package healing

import (
	"fmt"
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
	c := start(t, process.DataDirs(t, 5), "replica.replacement.timeout.ms=30000")
	for _, node := range []string{"4", "5"} {
		target.Eventually(t, patience, func() error {
			_, err := c.Try(t, 0, "cluster remove-voter "+node)
			return err
		})
	}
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
		target.Must(t, l.AwaitAck(target.Deadline(t, patience), 200))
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

// Maintenance holds a replacement back. Afterwards, the copy runs at the throttled rate.
func TestRebuildRate(t *testing.T) {
	if !testsize.AtLeast(testsize.Nightly) {
		t.Parallel()
	}
	const count = 16
	rate, seconds := testsize.Pick(2<<20, 2<<20, 32<<20), testsize.Pick(3, 3, 20)
	c := start(t, process.DataDirs(t, 3), "replica.replacement.timeout.ms=1000",
		fmt.Sprint("self.healing.throttled.rate=", rate))
	c.Run(t, 0, "cluster maintenance start --for 30m", "paused for maintenance until")
	c.Run(t, 0, fmt.Sprintf("topic create %s --partitions %d --replication-factor 2", topic, count))
	c.Run(t, 0, "cluster reassign "+topic+"=1,2 --wait 1m")
	client := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedBytes(16<<20),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, 16<<10)
	for i := range rate * seconds / len(value) {
		record := &kgo.Record{Topic: topic, Partition: int32(i % count), Value: value}
		client.Produce(t.Context(), record, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	target.Must(t, client.Flush(target.Deadline(t, patience)))

	destroy(t, c, 2)
	awaitStatus(t, c, "the pause", func(s *admin.Cluster) bool { return hasNote(s.Healing.Waits, "paused", 2) })
	c.Run(t, 10, "cluster status", "self-healing is paused (maintenance)", "the replicas of broker 2 are lost")
	c.Run(t, 0, "cluster maintenance status", "paused for maintenance until")
	c.Run(t, 0, "cluster maintenance end", "no maintenance")

	var began time.Time
	metadata := c.Admin(t)
	target.Until(t, patience, "the rebuild", func() bool {
		topics, _ := metadata.ListTopics(t.Context(), topic) // an error yields no partitions
		done := 0
		for _, p := range topics[topic].Partitions {
			if began.IsZero() && slices.Contains(p.Replicas, 3) {
				began = time.Now()
			}
			if slices.Contains(p.ISR, 3) && len(p.Replicas) == 2 {
				done++
			}
		}
		return done == count
	})
	share := float64(seconds) / time.Since(began).Seconds()
	t.Logf("copied %d MiB at %.2f of the throttle of %d MiB/s", rate*seconds>>20, share, rate>>20)
	if testsize.AtLeast(testsize.Nightly) && (share < 0.7 || share > 1.1) {
		t.Error("want between 0.7 and 1.1 of the throttle")
	}
}
