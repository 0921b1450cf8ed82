package diskfull

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var shapes = flag.Int("shapes", 25, "how many generated loads fill each file system")

// shape is a load, and the brokers whose disks it fills. All other settings are the defaults.
type shape struct {
	fs         string
	diskMiB    int64
	brokers    int
	shards     int
	partitions int32
	batch      int  // bytes
	kill       bool // The brokers do not stop cleanly.
}

func generateShape(fs string, seed uint64) shape {
	r := rand.New(rand.NewPCG(seed, uint64(fs[0])))
	pick := func(values ...int) int { return values[r.IntN(len(values))] }
	s := shape{
		fs: fs, brokers: 1, shards: pick(1, 1, 2, 4), partitions: int32(pick(1, 4, 16, 100, 300, 1000)),
		batch: pick(1000, 5000, 20_000, 100_000, 300_000, 1_000_000), kill: r.IntN(3) > 0,
	}
	s.diskMiB = int64(240 + 64*s.shards + r.IntN(200)) // An empty shard takes 64 MiB.
	return s
}

// filling is a cluster whose topic "load" fills its disks.
type filling struct {
	shape   shape
	cluster *target.Cluster
	ends    []int64 // the offset after the last acknowledged record of each partition
}

func startFilling(t *testing.T, s shape) *filling {
	t.Helper()
	t.Logf("%+v", s)
	options := target.Options{
		Args: []string{"--shards", fmt.Sprint(s.shards)}, Properties: []string{"group.initial.rebalance.delay.ms=0"},
	}
	for range s.brokers {
		options.Data = append(options.Data, filepath.Join(device.Mount(t, s.fs, s.diskMiB<<20), "data"))
	}
	f := &filling{shape: s, cluster: target.Start(t, highwater, options), ends: make([]int64, s.partitions)}
	f.cluster.CreateTopic(t, "load", s.partitions)
	f.cluster.CreateTopic(t, "other", int32(s.shards))
	return f
}

func (f *filling) newProducer(t *testing.T) *kgo.Client {
	t.Helper()
	return f.cluster.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(int32(f.shape.batch+200)), kgo.MaxProduceRequestsInflightPerBroker(64),
		kgo.MaxBufferedBytes(8<<20), kgo.MetadataMinAge(100*time.Millisecond))
}

// write produces limit bytes, or until a disk is full. It returns the acknowledged bytes.
func (f *filling) write(t *testing.T, limit int64) (acked int64) {
	t.Helper()
	producer, value := f.newProducer(t), make([]byte, f.shape.batch)
	ctx, stop := context.WithCancel(target.Deadline(t, timeout))
	defer stop()
	var pending sync.WaitGroup
	var mu sync.Mutex
	for n := int32(0); ctx.Err() == nil && int64(n)*int64(len(value)) < limit; n++ {
		pending.Add(1)
		record := &kgo.Record{Topic: "load", Partition: n % f.shape.partitions, Value: value}
		producer.Produce(ctx, record, func(r *kgo.Record, err error) {
			defer pending.Done()
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				acked += int64(len(value))
				f.ends[r.Partition] = max(f.ends[r.Partition], r.Offset+1)
			} else if errors.Is(err, kerr.KafkaStorageError) {
				stop()
			}
		})
	}
	pending.Wait()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Fatalf("got %d bytes acknowledged in %s, want KAFKA_STORAGE_ERROR", acked, timeout)
	}
	return acked
}

// fill writes until the first rejection, and returns the acknowledged bytes.
func (f *filling) fill(t *testing.T) int64 {
	t.Helper()
	return f.write(t, 1<<40)
}

// fillForGood writes until the brokers accept nothing, even after they have had time to free what they can.
func (f *filling) fillForGood(t *testing.T) {
	t.Helper()
	for f.fill(t) > 0 {
		time.Sleep(1500 * time.Millisecond)
	}
}

func (f *filling) restart(t *testing.T) {
	t.Helper()
	for _, b := range f.cluster.Brokers {
		if f.shape.kill {
			b.Kill(t)
		} else {
			b.Stop(t)
		}
	}
	for _, b := range f.cluster.Brokers {
		b.Launch(t)
	}
	for _, b := range f.cluster.Brokers {
		target.Must(t, b.AwaitReady())
	}
}

// consume reads every acknowledged record in a new group, and commits.
func (f *filling) consume(t *testing.T, group string) {
	t.Helper()
	consumer := f.cluster.Client(t, kgo.ConsumerGroup(group), kgo.ConsumeTopics("load"), kgo.DisableAutoCommit(),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	ctx, next := target.Deadline(t, time.Minute), make([]int64, len(f.ends))
	for p, end := range f.ends {
		for next[p] < end {
			if ctx.Err() != nil {
				t.Fatalf("the group got %d records of partition %d, want %d", next[p], p, end)
			}
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				if r.Offset > next[r.Partition] || len(r.Value) != f.shape.batch {
					t.Fatalf("partition %d: got %d bytes at offset %d, want %d at %d",
						r.Partition, len(r.Value), r.Offset, f.shape.batch, next[r.Partition])
				}
				next[r.Partition] = r.Offset + 1
			})
		}
	}
	target.Must(t, consumer.CommitUncommittedOffsets(ctx))
	committed, err := f.cluster.Admin(t).FetchOffsets(ctx, group)
	target.Must(t, err)
	for p, end := range f.ends {
		if got := committed["load"][int32(p)].At; got < end {
			t.Fatalf("partition %d: got the committed offset %d, want at least %d", p, got, end)
		}
	}
	consumer.Close()
}

// deleteAndWrite deletes the load, and waits until every shard accepts a record.
func (f *filling) deleteAndWrite(t *testing.T) {
	t.Helper()
	f.cluster.Run(t, 0, "topic delete load --purge")
	producer := f.newProducer(t)
	for p := range int32(f.shape.shards) {
		target.Eventually(t, time.Minute, func() error {
			record := &kgo.Record{Topic: "other", Partition: p, Value: make([]byte, f.shape.batch)}
			return producer.ProduceSync(target.Deadline(t, timeout), record).FirstErr()
		})
	}
}

// checkShape stops the brokers at the first rejection, and again once nothing more fits.
func checkShape(t *testing.T, s shape) {
	t.Helper()
	f := startFilling(t, s)
	t.Logf("the first rejection came after %d MiB", f.fill(t)>>20)
	f.restart(t)
	f.fillForGood(t)
	f.restart(t)
	f.consume(t, "backlog")
	f.deleteAndWrite(t)
}

func TestDiskFull_GeneratedShapes(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "fills dozens of file systems")
	for fs := range strings.SplitSeq(*fileSystems, ",") {
		for seed := range uint64(*shapes) {
			t.Run(fmt.Sprint(fs, "-", seed), func(t *testing.T) { checkShape(t, generateShape(fs, seed)) })
		}
	}
}

func TestDiskFull_Cluster(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "fills three file systems")
	checkShape(t, shape{fs: "ext4", diskMiB: 1400, brokers: 3, shards: 12, partitions: 48, batch: 100_000, kill: true})
}

// A volume fills up, and the broker cannot start: https://github.com/strimzi/strimzi-kafka-operator/issues/11845. With
// many partitions, the journal can hold far more unwritten records than the reserve has room for.
func TestDiskFull_RestartWithManyPartitions(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills a real file system")
	f := startFilling(t,
		shape{fs: "ext4", diskMiB: 300, brokers: 1, shards: 1, partitions: 300, batch: 20_000, kill: true})
	f.fill(t)
	f.restart(t)
	f.deleteAndWrite(t)
}

// A full disk stops the consumers too: a variant of https://github.com/getsentry/self-hosted/issues/3691.
func TestDiskFull_GroupsJoinAndCommit(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills a real file system")
	f := startFilling(t, shape{fs: "ext4", diskMiB: 300, brokers: 1, shards: 2, partitions: 4, batch: 100_000})
	f.write(t, 1<<20)
	f.consume(t, "before")
	f.fillForGood(t)
	f.consume(t, "after")
}

// commitUntilRejected commits large offsets for many groups, until none is accepted for 3 seconds.
func (f *filling) commitUntilRejected(t *testing.T) {
	t.Helper()
	const groups, metadataBytes = 16, 4000
	admin := f.cluster.Admin(t)
	var offsets kadm.Offsets
	for p := range f.shape.partitions {
		offsets.Add(kadm.Offset{Topic: "load", Partition: p, Metadata: strings.Repeat("m", metadataBytes)})
	}
	var accepted atomic.Int64
	var running sync.WaitGroup
	for group := range groups {
		running.Go(func() {
			for last := time.Now(); time.Since(last) < 3*time.Second; {
				if admin.CommitAllOffsets(target.Deadline(t, 3*time.Second), fmt.Sprint("g", group), offsets) != nil {
					time.Sleep(100 * time.Millisecond)
					continue
				}
				accepted.Add(int64(f.shape.partitions) * metadataBytes)
				last = time.Now()
			}
		})
	}
	running.Wait()
	t.Logf("%d MiB of commits were accepted", accepted.Load()>>20)
}

func (f *filling) setCleanerBackoff(t *testing.T, backoff time.Duration) {
	t.Helper()
	altered, err := f.cluster.Admin(t).AlterBrokerConfigs(target.Deadline(t, timeout),
		[]kadm.AlterConfig{{Name: "log.cleaner.backoff.ms", Value: new(fmt.Sprint(backoff.Milliseconds()))}})
	target.Must(t, err)
	target.Must(t, altered[0].Err)
}

// On a small disk, commits can take more of the released reserves than a deletion of all records gives back.
func TestDiskFull_DeletionAfterManyCommits(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "fills three file systems")
	f := startFilling(t,
		shape{fs: "xfs", diskMiB: 500, brokers: 3, shards: 4, partitions: 16, batch: 20_000, kill: true})
	// The final writes must need every broker.
	altered, err := f.cluster.Admin(t).AlterTopicConfigs(target.Deadline(t, timeout),
		[]kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("3")}}, "other")
	target.Must(t, err)
	target.Must(t, altered[0].Err)
	f.setCleanerBackoff(t, time.Hour) // The commits must use up the space before they are compacted.
	f.write(t, 1<<20)
	f.consume(t, "before")
	f.fillForGood(t)
	f.commitUntilRejected(t)
	f.restart(t)
	f.restart(t)
	f.setCleanerBackoff(t, 15*time.Second)
	f.deleteAndWrite(t)
}

// logDir is a directory in the output of "cluster log-dirs".
type logDir struct {
	Free         int64 `json:"free_bytes"`
	Total        int64 `json:"total_bytes"`
	Preallocated int64 `json:"preallocated_bytes"`
	Reserved     int64 `json:"reserved_bytes"`
}

func (f *filling) describe(t *testing.T) logDir {
	t.Helper()
	var report struct{ Dirs []logDir }
	target.Must(t, json.Unmarshal([]byte(f.cluster.Run(t, 0, "cluster log-dirs --output json")), &report))
	return report.Dirs[0]
}

// Space that is allocated ahead for each partition fills the disk:
// https://github.com/redpanda-data/redpanda/issues/2877. Kafka 4.4.0 allocates none by default.
func TestDiskFull_RecordsFillTheDisk(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes gigabytes")
	for fs := range strings.SplitSeq(*fileSystems, ",") {
		t.Run(fs, func(t *testing.T) {
			f := startFilling(t, shape{fs: fs, diskMiB: 2048, brokers: 1, shards: 1, partitions: 100, batch: 100_000})
			empty := f.describe(t)
			acked := f.write(t, empty.Total/20)
			if d := f.describe(t); d.Preallocated <= 0 || d.Reserved <= 0 {
				t.Errorf("got %+v on a disk with room, want preallocated and reserved space", d)
			}
			acked += f.write(t, empty.Total*6/10)
			if d := f.describe(t); d.Free < d.Total/10 {
				t.Errorf("got %+v with %d bytes of records, want a tenth of the disk free", d, acked)
			}
			acked += f.fill(t)
			share := float64(acked) / float64(empty.Total-empty.Reserved)
			t.Logf("%d MiB of records on %d MiB less %d reserved: %.3f",
				acked>>20, empty.Total>>20, empty.Reserved>>20, share)
			if share < 0.9 {
				t.Errorf("got the first rejection at %.3f of the disk, want at least 0.9", share)
			}
		})
	}
}
