package compare

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// One cleaner compacts one partition, of which about a quarter survives. The figure is the size of the keys and values
// divided by the time from the change of cleanup.policy until a fetch shows that the last segment is clean. It is the
// better of two passes, so that the JVM is warm. Kafka reads from the page cache, and Highwater from the disk.
func TestCompaction(t *testing.T) {
	both(t, setup{nodes: 1, properties: []string{"log.cleaner.backoff.ms=10"}},
		func(t *testing.T, c *target.Cluster) (figures []figure) {
			for i, l := range []compactionLoad{
				{"100 B records", 100, 3_000_000, kgo.NoCompression()},
				{"1 KB records", 1000, 600_000, kgo.NoCompression()},
				{"1 KB records, lz4", 1000, 300_000, kgo.Lz4Compression()},
			} {
				rate := max(l.run(t, c, fmt.Sprint("first-", i)), l.run(t, c, fmt.Sprint("second-", i)))
				figures = append(figures, figure{"compaction (" + l.name + "), MB/s", rate})
			}
			return figures
		})
}

type compactionLoad struct {
	name          string
	size, records int
	codec         kgo.CompressionCodec
}

// run fills and compacts a new topic, and returns MB/s.
func (l compactionLoad) run(t *testing.T, c *target.Cluster, topic string) float64 {
	cl := c.Client(t, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(l.codec),
		kgo.ProducerBatchMaxBytes(128<<10), kgo.MetadataMinAge(100*time.Millisecond))
	adm := kadm.NewClient(cl)
	created, err := adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"segment.bytes": new("134217728")}, topic)
	if err != nil {
		t.Fatal(err)
	}
	set := func(name, value string) {
		r, err := adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
		if err != nil || r[0].Err != nil {
			t.Fatalf("set %s: %v, %v", name, r, err)
		}
	}
	mark := func() int64 {
		r, err := cl.ProduceSync(t.Context(), kgo.KeyStringRecord("mark", "value")).First()
		if err != nil {
			t.Fatal(err)
		}
		return r.Offset
	}
	keys := l.fill(t, cl)
	replaced, _ := mark(), mark()
	set("segment.ms", "100")
	time.Sleep(500 * time.Millisecond)
	last := mark() // seals the segment
	syscall.Sync()

	begun, cpu := time.Now(), brokersCPU(t, c)
	set("cleanup.policy", "compact")
	target.Eventually(t, 5*time.Minute, func() error {
		if records, _ := readCompacted(t, cl, created.ID, replaced); len(records) > 0 && records[0].Offset == replaced {
			return errors.New("the last segment is not compacted")
		}
		return nil
	})
	took, cpu := time.Since(begun), brokersCPU(t, c)-cpu

	kept := 0
	for at := int64(0); at < last; {
		var records []*kgo.Record
		records, at = readCompacted(t, cl, created.ID, at)
		for _, r := range records {
			if r.Offset < replaced {
				kept++
			}
		}
	}
	if kept != keys {
		t.Fatalf("%s: %d records remain, want one for each of %d keys", l.name, kept, keys)
	}
	t.Logf("%s: kept %d of %d in %s, with %s of CPU", l.name, kept, l.records, took, cpu)
	return float64(l.size*l.records) / 1e6 / took.Seconds()
}

// fill produces records with random keys and partly compressible values, and returns the number of distinct keys.
func (l compactionLoad) fill(t *testing.T, cl *kgo.Client) (keys int) {
	const keySize = 16
	random := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for len(text) < 4<<20 {
		text = fmt.Appendf(text, `{"account":"%x","status":"active"}`, random.Uint64())
	}
	seen, first := make([]bool, l.records/4), kgo.AbortingFirstErrPromise(cl)
	for range l.records {
		k := random.IntN(len(seen))
		if !seen[k] {
			seen[k] = true
			keys++
		}
		key := hex.AppendEncode(make([]byte, 0, keySize), binary.BigEndian.AppendUint64(nil, uint64(k)))
		value := text[random.IntN(len(text)-l.size):][:l.size-keySize]
		cl.Produce(t.Context(), kgo.KeySliceRecord(key, value), first.Promise())
	}
	if err := first.Err(); err != nil {
		t.Fatal(err)
	}
	return keys
}

// readCompacted fetches once from broker 1, and returns the records and the next offset.
func readCompacted(t *testing.T, cl *kgo.Client, topic kadm.TopicID, offset int64) ([]*kgo.Record, int64) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(t.Context(), cl.Broker(1))
	if err != nil {
		t.Fatal(err)
	}
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset},
		&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if got.Err != nil {
		t.Fatal(got.Err)
	}
	return got.Records, next
}
