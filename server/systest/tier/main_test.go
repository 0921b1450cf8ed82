package tier

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var highwater string

func TestMain(m *testing.M) {
	s3.UseCredentials()
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// timeout limits every wait. At the nightly size, a wait may cover the upload of gigabytes.
var timeout = testsize.Pick(3*time.Minute, 3*time.Minute, 20*time.Minute)

func implementations() []string {
	if !testsize.AtLeast(testsize.Nightly) {
		return []string{s3.MinIO}
	}
	return []string{s3.MinIO, s3.SeaweedFS}
}

type cluster struct {
	*target.Cluster
	t     *testing.T
	admin *kadm.Client
	store objectstore.Store
}

func start(t *testing.T, nodes int, c objectstore.Config, properties ...string) *cluster {
	t.Helper()
	x := &cluster{t: t, Cluster: target.Highwater(t, highwater, nodes, append(properties,
		"remote.storage.url="+c.URL, "remote.storage.s3.endpoint="+c.Endpoint, "memory.max.bytes=1GiB",
		"remote.log.manager.task.interval.ms=200", "num.shards=1")...)}
	var err error
	x.store, err = objectstore.Open(c)
	target.Must(t, err)
	x.admin = x.Admin(t)
	return x
}

// createTopic creates a tiered topic. configs are KEY=VALUE.
func (c *cluster) createTopic(name string, partitions int32, replicas int16, configs ...string) {
	c.t.Helper()
	set := map[string]*string{"remote.storage.enable": new("true")}
	for _, entry := range configs {
		key, value, _ := strings.Cut(entry, "=")
		set[key] = &value
	}
	_, err := c.admin.CreateTopic(c.t.Context(), partitions, replicas, set, name)
	target.Must(c.t, err)
}

// awaitFinding waits until both status commands report a problem with the given text.
func (c *cluster) awaitFinding(text string) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() error {
		_, tier := c.Try(c.t, 10, "tier status", finding.RemoteStorageFailing.ID, text)
		_, all := c.Try(c.t, 10, "cluster status", finding.RemoteStorageFailing.ID, text)
		return errors.Join(tier, all)
	})
}

// await waits until tiered storage is healthy, and every partition of a topic satisfies holds.
func (c *cluster) await(topic string, holds func(admin.TieredPartition) bool) (list []admin.TieredPartition) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() error {
		out, err := c.Try(c.t, 0, "tier status --output json "+topic)
		if err != nil {
			return err
		}
		var status admin.Tiering
		target.Must(c.t, json.Unmarshal([]byte(out), &status))
		for _, p := range status.Partitions {
			if !holds(p) {
				return fmt.Errorf("unexpected state: %+v", status.Partitions)
			}
		}
		list = status.Partitions
		if len(list) == 0 {
			return errors.New("no tiered partition")
		}
		return nil
	})
	return list
}

// offloaded reports whether all that is due is uploaded, and deleted locally.
func offloaded(p admin.TieredPartition) bool {
	return p.PendingBytes == 0 && p.LocalStart > 0 && p.LocalStart == p.RemoteEnd
}

// keys lists the objects of tiered storage. It leaves out a probe, which a broker may be making at any time.
func (c *cluster) keys(prefix string) (keys []string) {
	c.t.Helper()
	objects, err := c.store.List(c.t.Context(), prefix, "", 0)
	target.Must(c.t, err)
	for _, o := range objects {
		if !strings.HasPrefix(o.Key, objectstore.ProbePrefix) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// valueSize is the size of a record's value, in bytes.
const valueSize = 16 << 10

var noise = func() []byte {
	p := make([]byte, 1<<20+valueSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(p) // never fails
	return p
}()

// appendValue appends the value that belongs at an offset.
func appendValue(dst []byte, partition int32, offset int64) []byte {
	id := uint64(partition)<<48 | uint64(offset)
	at := id * 0x9e3779b97f4a7c15 >> 44
	return append(binary.BigEndian.AppendUint64(dst, id), noise[at:at+valueSize-8]...)
}

// baseTime is the timestamp of offset 0. Each further record is a millisecond later.
var baseTime = time.Now().Add(-time.Hour).Truncate(time.Millisecond)

// produce appends the offsets [from, to) to each partition. It may run on any goroutine.
func (c *cluster) produce(topic string, partitions int32, from, to int64) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(256<<10),
		kgo.MaxBufferedRecords(1024), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer cl.Close()
	failure := kgo.AbortingFirstErrPromise(cl)
	for offset := from; offset < to; offset++ {
		for p := range partitions {
			cl.Produce(c.t.Context(), &kgo.Record{
				Topic: topic, Partition: p, Value: appendValue(nil, p, offset),
				Timestamp: baseTime.Add(time.Duration(offset) * time.Millisecond),
			}, failure.Promise())
		}
	}
	return failure.Err()
}

// consume checks that each partition has exactly the expected records from offset from up to its entry in ends.
func (c *cluster) consume(topic string, from int64, ends ...int64) {
	c.t.Helper()
	offsets, next, left := map[int32]kgo.Offset{}, make([]int64, len(ends)), int64(0)
	for p, end := range ends {
		offsets[int32(p)], next[p], left = kgo.NewOffset().At(from), from, left+end-from
	}
	cl := c.Client(c.t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxPartitionBytes(4<<20))
	defer cl.Close()
	for want := []byte(nil); left > 0; {
		ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
		fetches := cl.PollFetches(ctx)
		cancel()
		if err := fetches.Err(); err != nil {
			c.t.Fatalf("%s: at offsets %v of %v: %v", topic, next, ends, err)
		}
		for r := range fetches.RecordsAll() {
			want = appendValue(want[:0], r.Partition, r.Offset)
			if r.Offset != next[r.Partition] ||
				!bytes.Equal(r.Value, want) {
				c.t.Fatalf("%s-%d: offset %d follows %d, or has the wrong value", topic, r.Partition, r.Offset,
					next[r.Partition]-1)
			}
			next[r.Partition]++
			if r.Offset < ends[r.Partition] {
				left--
			}
		}
	}
}
