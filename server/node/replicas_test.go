package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Consumers can detect log truncation (KIP-320), through OffsetForLeaderEpoch or the last fetched epoch in Fetch.
func TestServer_ClientsLearnWhereEpochsEnd(t *testing.T) {
	data := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	s := startServer(t, data)
	if _, err := kadm.NewClient(dialClient(t, s)).CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	produceAll(ctx, t, dialClient(t, s), "t", 0, 10) // in epoch 0
	stopServer(t, s)
	s = startServer(t, data)
	cl := dialClient(t, s)
	produceAll(ctx, t, cl, "t", 10, 15) // in epoch 1

	for epoch, end := range map[int32]int64{0: 10, 1: 15} {
		ends, err := kadm.NewClient(cl).OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{"t": {0: epoch}})
		if got := ends["t"][0]; err != nil || got.Err != nil || got.LeaderEpoch != epoch || got.EndOffset != end {
			t.Errorf("epoch %d: %+v, %v", epoch, got, err)
		}
	}

	topic, part := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset, part.LastFetchedEpoch, part.PartitionMaxBytes = 12, 0, 1<<20
	topic.Topic, topic.Partitions = "t", append(topic.Partitions, part)
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.Topics = 30_000, 1, 1<<20, append(req.Topics, topic)
	old := dialClient(t, s, kgo.MaxVersions(fetchVersion(12))) // v12 identifies topics by name
	got, err := req.RequestWith(ctx, old.Broker(1))
	if err != nil || len(got.Topics) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	if p := got.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.DivergingEpoch.Epoch != 0 ||
		p.DivergingEpoch.EndOffset != 10 || len(p.RecordBatches) > 0 {
		t.Errorf("%+v", p)
	}

	// franz-go validates the epoch before it resumes from an offset.
	resumed := func(at int64, epoch int32) (first int64, loss *kgo.ErrDataLoss) {
		t.Helper()
		from := map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(at).WithEpoch(epoch)}}
		reader := dialClient(t, s, kgo.ConsumePartitions(from))
		for {
			fetches := reader.PollFetches(ctx)
			for _, e := range fetches.Errors() {
				if !errors.As(e.Err, &loss) {
					t.Fatal(e.Err)
				}
			}
			if records := fetches.Records(); len(records) > 0 {
				return records[0].Offset, loss
			}
		}
	}
	if first, loss := resumed(10, 0); first != 10 || loss != nil {
		t.Errorf("resume at the end of epoch 0: got offset %d, %v, want 10 and no data loss", first, loss)
	}
	if first, loss := resumed(12, 0); first != 10 || loss == nil || loss.ResetTo != 10 {
		t.Errorf("resume past the end of epoch 0: got offset %d, %v, want 10 and ErrDataLoss", first, loss)
	}
}

// fetchVersion returns the latest stable API versions, with Fetch capped at v.
func fetchVersion(v int16) *kversion.Versions {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(1, v)
	return versions
}

// The static min.insync.replicas applies only at cluster bootstrap. After that it comes from the metadata log, so
// that all brokers agree.
func TestServer_ReplicasAsConfigured(t *testing.T) {
	data := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	s := startServer(t, data, "min.insync.replicas=3", "default.replication.factor=2")
	admin := kadm.NewClient(dialClient(t, s))
	if _, err := admin.CreateTopic(ctx, 1, -1, nil, "two"); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("two replicas on one broker: got %v, want INVALID_REPLICATION_FACTOR", err)
	}
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, "one"); err != nil {
		t.Fatal(err)
	}
	produceAll(ctx, t, dialClient(t, s), "one", 0, 1) // min ISR is capped at the replica count
	stopServer(t, s)
	s = startServer(t, data, "min.insync.replicas=2")
	admin = kadm.NewClient(dialClient(t, s))
	if got := describe(ctx, t, admin, "one", "min.insync.replicas"); got != "3 DYNAMIC_DEFAULT_BROKER_CONFIG" {
		t.Errorf("min.insync.replicas = %s, want 3", got)
	}
	if _, err := admin.CreateTopic(ctx, 1, -1, nil, "more"); err != nil {
		t.Errorf("create with the default replication factor: %v", err)
	}
}
