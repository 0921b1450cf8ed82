package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var partitionMiB = flag.Int("partition-mib", 10<<10, "size of the large partition in the test of truncation")

// journalMiB is the size of the brokers' journals. Every start reads the journal, which a small partition leaves almost
// unwritten.
const journalMiB = 64

// However large its partition is, a restart reads no more than the size of the journal, and dropping one batch adds
// little to that. The flag -partition-mib sets the large size; the test needs twice that on disk.
func TestNightly_TruncationCostIsIndependentOfLogSize(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes a partition of 10 GiB")
	const truncationMiB = 16
	for _, mib := range []int{100, *partitionMiB} {
		t.Run(fmt.Sprintf("%dMiB", mib), func(t *testing.T) {
			truncating, plain := readsToRejoin(t, mib)
			t.Logf("restarting and leading again read %.1f MiB with a truncation, and %.1f without", truncating, plain)
			if plain > journalMiB || truncating > plain+truncationMiB {
				t.Errorf("want at most %d MiB without a truncation, and %d more with it", journalMiB, truncationMiB)
			}
		})
	}
}

const truncatedTopic = "truncated"

// readsToRejoin returns the MiB that a broker reads from its start until it has appended an idempotent batch as leader.
// It must truncate its log after the first start, but not after the second.
func readsToRejoin(t *testing.T, mib int) (truncating, plain float64) {
	c := target.Highwater(t, highwater, members, fmt.Sprint("journal.bytes=", journalMiB<<20))
	first, second, third := c.Brokers[0], c.Brokers[1], c.Brokers[2]
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: truncatedTopic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{
			Name: "min.insync.replicas", Value: kmsg.StringPtr("2"),
		}},
	}}
	if resp, err := req.RequestWith(t.Context(), bulkClient(t, third)); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("create topic: %+v, %v", resp, err)
	}
	awaitPreferredLeader(t, third, 1, 2)
	cl := bulkClient(t, third)
	for range mib / 4 {
		produceZeros(t, cl, 8, 512<<10)
	}
	produceZeros(t, cl, 1, 100) // so that the next batch has no index entry

	// The second broker keeps every committed record, because nothing commits below min.insync.replicas.
	second.Stop(t)
	dropped := produceZeros(t, bulkClient(t, first, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())),
		1, 100)
	first.Stop(t)
	second.Start(t)
	// The partition waits for the leader that has acknowledged that record, until an operator gives it up.
	target.Eventually(t, timeout, func() error {
		_, err := c.Try(t, 0, "cluster elect "+truncatedTopic+":0 --unclean-leader 2")
		return err
	})
	awaitPreferredLeader(t, third, 2, 1)
	first.Start(t)
	awaitPreferredLeader(t, third, 1, 2)
	if offset := produceZeros(t, bulkClient(t, first), 1, 100); offset != dropped {
		t.Fatalf("appended at offset %d, so offset %d was not truncated", offset, dropped)
	}
	truncating = readMiB(t, first)

	first.Stop(t)
	first.Start(t)
	awaitPreferredLeader(t, third, 1, 2)
	produceZeros(t, bulkClient(t, first), 1, 100)
	return truncating, readMiB(t, first)
}

// readMiB returns how much b has read from disks since its start.
func readMiB(t *testing.T, b *process.Broker) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", b.PID()))
	_, field, _ := strings.Cut(string(text), "read_bytes:")
	var read int64
	if _, scanErr := fmt.Sscan(field, &read); scanErr != nil || read == 0 {
		t.Skipf("this system does not count disk reads: %v", err)
	}
	return float64(read) / (1 << 20)
}

func bulkClient(t *testing.T, b *process.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Address), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// produceZeros writes n records of size bytes, and returns the offset of the first.
func produceZeros(t *testing.T, cl *kgo.Client, n, size int) int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	records, value := make([]*kgo.Record, n), make([]byte, size)
	for i := range records {
		records[i] = &kgo.Record{Topic: truncatedTopic, Value: value}
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return records[0].Offset
}

// awaitPreferredLeader requests preferred elections until b reports the given leader and ISR size.
func awaitPreferredLeader(t *testing.T, b *process.Broker, leader int32, inSync int) {
	t.Helper()
	a := admin(t, b)
	target.Eventually(t, timeout, func() error {
		list, err := a.ListTopics(t.Context(), truncatedTopic)
		p := list[truncatedTopic].Partitions[0]
		if p.Leader == leader && len(p.ISR) == inSync {
			return nil
		}
		if err == nil {
			_, err = a.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{truncatedTopic: {0: {}}})
		}
		return errors.Join(fmt.Errorf("got %+v, want leader %d with %d in sync", p, leader, inSync), err)
	})
}
