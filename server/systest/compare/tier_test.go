package compare

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// These benchmarks run only on Highwater, because Apache Kafka ships no plug-in for S3. Each compares it with a
// baseline from the same run. With TEST_SIZE=ci they use little data.

const tierRecord = 16 << 10 // bytes per record

type tierBench struct {
	*target.Cluster
	t      *testing.T
	client *kgo.Client
	value  []byte
}

func tierRecords(bytes int64) int64 {
	if !testsize.AtLeast(testsize.Nightly) {
		bytes /= 16
	}
	return bytes / tierRecord
}

func startTier(t *testing.T, nodes int, endpoint string, settings ...string) *tierBench {
	settings = append(settings,
		"remote.storage.url=s3://"+s3.Bucket+"/bench", "remote.storage.s3.endpoint="+endpoint, "num.shards=1",
		"remote.log.manager.task.interval.ms=1000", "memory.max.bytes=4GiB")
	b := &tierBench{t: t, value: make([]byte, tierRecord), Cluster: target.Highwater(t, highwater, nodes, settings...)}
	b.client = b.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(2048),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))
	_, _ = rand.NewChaCha8([32]byte{}).Read(b.value) // never fails
	return b
}

func newTierServer(t *testing.T) *s3.Server {
	s3.UseCredentials()
	return s3.New(t, s3.MinIO)
}

// create makes a topic with one replica, and appends records to it.
func (b *tierBench) create(topic string, records int64, configs ...string) {
	set := map[string]*string{}
	for _, entry := range configs {
		key, value, _ := strings.Cut(entry, "=")
		set[key] = &value
	}
	_, err := kadm.NewClient(b.client).CreateTopic(b.t.Context(), 1, 1, set, topic)
	target.Must(b.t, err)
	failure := kgo.AbortingFirstErrPromise(b.client)
	for range records {
		b.client.Produce(b.t.Context(), &kgo.Record{Topic: topic, Value: b.value}, failure.Promise())
	}
	target.Must(b.t, failure.Err())
}

// awaitLocal waits until at most the given number of records of a topic is local.
func (b *tierBench) awaitLocal(topic string, records int64) {
	target.Eventually(b.t, 5*time.Minute, func() error {
		described, err := admin.DescribeTopic(b.t.Context(), b.client, topic)
		target.Must(b.t, err)
		state := admin.DescribeTiering(b.t.Context(), b.client, []admin.Topic{described})
		p := state.Partitions
		return target.Expect(len(p) == 1 && p[0].PendingBytes == 0 && p[0].HighWatermark-p[0].LocalStart <= records,
			"the upload does not finish: %+v", state)
	})
}

// rawFetcher fetches one request at a time into one buffer. Like a plain download, it does not decode records.
type rawFetcher struct {
	conn net.Conn
	buf  []byte
}

// fetch returns the offset after the batches that start at offset.
func (f *rawFetcher) fetch(topic string, offset int64, bytes int32) (int64, error) {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, req.MaxWaitMillis, req.MinBytes, p.FetchOffset, p.PartitionMaxBytes = 11, 10_000, 1, offset, bytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if _, err := f.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(f.conn, f.buf[:4]); err != nil {
		return 0, err
	}
	frame, resp := f.buf[:binary.BigEndian.Uint32(f.buf)], kmsg.FetchResponse{Version: req.Version}
	if _, err := io.ReadFull(f.conn, frame); err != nil {
		return 0, err
	} else if err := resp.ReadFrom(frame[4:]); err != nil {
		return 0, err
	}
	got := &resp.Topics[0].Partitions[0]
	if len(got.RecordBatches) == 0 {
		return 0, fmt.Errorf("no records at offset %d: error %d", offset, got.ErrorCode)
	}
	for b := range record.Batches([][]byte{got.RecordBatches}) {
		offset = b.NextOffset()
	}
	return offset, nil
}

// restart empties the broker's cache, and returns a connection on which the partition is ready.
func (b *tierBench) restart(topic string) *rawFetcher {
	b.Nodes[0].Kill(b.t)
	b.Nodes[0].Start(b.t)
	b.awaitLocal(topic, 0)
	conn, err := net.Dial("tcp", b.Nodes[0].Address)
	target.Must(b.t, err)
	b.t.Cleanup(func() { _ = conn.Close() }) // the broker may be gone
	return &rawFetcher{conn, make([]byte, 16<<20)}
}

// download reads all data objects, 16 at a time, and returns the bytes per second.
func download(t *testing.T, endpoint string) float64 {
	store, err := objectstore.Open(objectstore.Config{URL: "s3://" + s3.Bucket + "/bench", Endpoint: endpoint})
	target.Must(t, err)
	objects, err := store.List(t.Context(), "", "", 0)
	target.Must(t, err)
	var next, bytes atomic.Int64
	var workers sync.WaitGroup
	failures, begun := make([]error, 16), time.Now()
	for w := range failures {
		workers.Go(func() {
			buf := make([]byte, 16<<20)
			for i := next.Add(1) - 1; int(i) < len(objects) && failures[w] == nil; i = next.Add(1) - 1 {
				if o := objects[i]; strings.HasSuffix(o.Key, ".data") {
					var n int
					n, failures[w] = store.Get(t.Context(), o.Key, 0, buf[:o.Size])
					bytes.Add(int64(n))
				}
			}
		})
	}
	workers.Wait()
	target.Must(t, errors.Join(failures...))
	return float64(bytes.Load()) / time.Since(begun).Seconds()
}

// TestTierColdRead measures sequential reads and seeks of records that are only in the store.
func TestTierColdRead(t *testing.T) {
	proxy, records := newCountingProxy(t, newTierServer(t).Address), tierRecords(2<<30)
	b := startTier(t, 1, proxy.Endpoint)
	b.create("cold", records, "remote.storage.enable=true", "local.retention.bytes=0", "segment.bytes=134217728")
	b.awaitLocal("cold", 0)
	f := b.restart("cold")
	read := func() float64 {
		begun, requests := time.Now(), proxy.Requests.Load()
		for offset := int64(0); offset < records; {
			var err error
			offset, err = f.fetch("cold", offset, 4<<20)
			target.Must(t, err)
		}
		// The topic is far larger than the cache, so each pass evicts the records that the next one starts with.
		n, objects := proxy.Requests.Load()-requests, records*tierRecord>>23
		if n < objects && testsize.AtLeast(testsize.Nightly) {
			t.Fatalf("%d requests read %d objects, so some records came from the cache", n, objects)
		}
		return float64(records*tierRecord) / time.Since(begun).Seconds()
	}
	fmt.Printf("compare: first cold sequential read of new processes, MB/s: plain download %.0f, Highwater %.0f\n",
		download(t, proxy.Endpoint)/1e6, read()/1e6)
	for _, delay := range []time.Duration{0, 50 * time.Millisecond} {
		proxy.Delay.Store(int64(delay))
		var plain, rates []float64
		for range 3 {
			plain, rates = append(plain, download(t, proxy.Endpoint)/1e6), append(rates, read()/1e6)
		}
		slices.Sort(plain)
		slices.Sort(rates)
		fmt.Printf("compare: cold sequential read with %s added per request, MB/s: Highwater %.0f, plain download "+
			"with 16 requests in flight %.0f, ratio of medians %.3g\n", delay, rates, plain, rates[1]/plain[1])
	}

	const delay = 200 * time.Millisecond // long enough that the number of round trips decides the time
	proxy.Delay.Store(int64(delay))
	f = b.restart("cold")
	var slowest time.Duration
	for i := int64(7); i >= 0; i-- { // backwards, away from the read-ahead
		begun := time.Now()
		_, err := f.fetch("cold", records*i/8+records/32, 1)
		target.Must(t, err)
		slowest = max(slowest, time.Since(begun))
	}
	fmt.Printf("compare: slowest of 8 cold seeks, in store round trips of %s: Highwater %.2f\n", delay,
		slowest.Seconds()/delay.Seconds())
}

// TestTierProduceLatency measures acks=all latency at 32 MB/s, alternately with and without uploads.
func TestTierProduceLatency(t *testing.T) {
	s3.UseCredentials()
	t.Run("isolated", func(t *testing.T) {
		measureUploadLatency(t, "in memory at the lowest priority", s3.NewIsolated(t, s3.MinIO))
	})
	t.Run("shared", func(t *testing.T) { measureUploadLatency(t, "on the same disk", s3.New(t, s3.MinIO)) })
}

func measureUploadLatency(t *testing.T, placement string, store *s3.Server) {
	b, window := startTier(t, 1, store.Endpoint(), strings.Fields(*peerSettings)...), 10*time.Second
	if !testsize.AtLeast(testsize.Nightly) {
		window = 2 * time.Second
	}
	b.create("untiered", 100, "segment.bytes=33554432")
	b.create("tiered", 100, "segment.bytes=33554432", "remote.storage.enable=true")
	latencies := map[string][]time.Duration{}
	for _, topic := range slices.Repeat([]string{"untiered", "tiered"}, 2) {
		var pending sync.WaitGroup
		var mu sync.Mutex
		for begun, i := time.Now(), 0; time.Since(begun) < window; i++ {
			time.Sleep(time.Until(begun.Add(time.Duration(i) * 500 * time.Microsecond)))
			pending.Add(1)
			sent := time.Now()
			b.client.Produce(t.Context(), &kgo.Record{Topic: topic, Value: b.value}, func(_ *kgo.Record, err error) {
				defer pending.Done()
				mu.Lock()
				defer mu.Unlock()
				latencies[topic] = append(latencies[topic], time.Since(sent))
				if err != nil {
					t.Error(err)
				}
			})
		}
		pending.Wait()
		b.awaitLocal("tiered", 1<<62)
	}
	with, without := p99Millis(latencies["tiered"]), p99Millis(latencies["untiered"])
	fmt.Printf("compare: produce p99 at 32 MB/s with the store %s, ms: with uploads %.2f, without %.2f, "+
		"ratio %.3g\n", placement, with, without, with/without)
}

// TestTierAddReplica measures the time from a reassignment until the new replica is in sync.
func TestTierAddReplica(t *testing.T) {
	b, records := startTier(t, 3, newTierServer(t).Endpoint()), tierRecords(3<<30)
	adm, seconds := kadm.NewClient(b.client), map[string]float64{}
	b.create("untiered", records, "segment.bytes=16777216")
	b.create("tiered", records, "segment.bytes=16777216", "remote.storage.enable=true",
		"local.retention.bytes=16777216")
	b.awaitLocal("tiered", 32<<20/tierRecord)
	for _, topic := range []string{"tiered", "untiered"} {
		partition := func() admin.Partition {
			described, err := admin.DescribeTopic(t.Context(), b.client, topic)
			target.Must(t, err)
			return described.Partitions[0]
		}
		var move kadm.AlterPartitionAssignmentsReq
		leader := partition().Leader
		move.Assign(topic, 0, []int32{leader, leader%3 + 1})
		begun := time.Now()
		moved, err := adm.AlterPartitionAssignments(t.Context(), move)
		target.Must(t, errors.Join(err, moved.Error()))
		for len(partition().ISR) < 2 {
			time.Sleep(10 * time.Millisecond)
		}
		seconds[topic] = time.Since(begun).Seconds()
	}
	fmt.Printf("compare: adding a replica of %d MiB, s: tiered %.2f, untiered %.2f, speedup %.3g\n",
		records*tierRecord>>20, seconds["tiered"], seconds["untiered"], seconds["untiered"]/seconds["tiered"])
}

// countingProxy forwards connections to a server. It counts HTTP requests and can delay them.
type countingProxy struct {
	Endpoint string
	Delay    atomic.Int64 // nanoseconds added to each request
	Requests atomic.Int64
}

// newCountingProxy returns a proxy for a server that runs until the test ends.
func newCountingProxy(t testing.TB, address string) *countingProxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // only ends the loop below
	p := &countingProxy{Endpoint: "http://" + l.Addr().String()}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go p.forward(client, address)
		}
	}()
	return p
}

func (p *countingProxy) forward(client net.Conn, address string) {
	defer func() { _ = client.Close() }() // errors end the connection anyway, here and below
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	go func() {
		_, _ = io.Copy(client, server)
		_ = client.Close()
	}()
	for buf := make([]byte, 256<<10); ; {
		n, err := client.Read(buf)
		if err != nil {
			return
		}
		// A client sends a request only after the previous response, so a request always starts a read.
		if start := string(buf[:min(n, 5)]); start == "GET /" || start == "PUT /" || start == "POST " {
			p.Requests.Add(1)
			time.Sleep(time.Duration(p.Delay.Load()))
		}
		if _, err := server.Write(buf[:n]); err != nil {
			return
		}
	}
}
