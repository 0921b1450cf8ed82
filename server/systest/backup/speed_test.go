package backup

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var brokers = flag.Int("brokers", 1, "brokers in TestSpeed and TestLatency; up to three each hold a replica")

// The plain copy moves files of this size, this many at a time.
const (
	plainFileBytes = 16 << 20
	plainStreams   = 8
)

// TestSpeed prints the speed of backup and restore relative to a plain parallel copy between files and the same store.
func TestSpeed(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "it is a benchmark")
	size, server := cmp.Or(*mebibytes, 2<<10)<<20, s3.New(t, s3.MinIO)
	location := "s3://" + s3.Bucket + "/speed --endpoint " + server.Endpoint()
	upload, download := plainCopy(t, server, size)

	source := start(t, *brokers)
	source.CreateTopic(t, "events", 6)
	source.fill("events", 6, size)
	began := time.Now()
	first := decode[backup.Created](t, source.line("backup create --rate 0 --to "+location))
	backedUp := time.Since(began)

	store := openStore(server, "speed")
	stored := func() (bytes int64) {
		for _, o := range target.Value(store.List(t.Context(), "", "", 0)) {
			bytes += o.Size
		}
		return bytes
	}
	firstBytes := stored()
	source.fill("events", 6, size/100)
	source.run(0, "backup create --rate 0 --to "+location)
	share := float64(stored()-firstBytes) / float64(firstBytes)
	source.destroy()

	c := start(t, *brokers)
	began = time.Now()
	c.run(0, "backup restore --backup "+first.ID+" --from "+location)
	restored := time.Since(began)

	rate := func(d time.Duration) float64 { return float64(size>>20) / d.Seconds() }
	fmt.Printf("backup: %d MiB on %d broker(s): backup %.0f MiB/s, plain upload %.0f MiB/s, ratio %.2f\n",
		size>>20, *brokers, rate(backedUp), rate(upload), rate(backedUp)/rate(upload))
	fmt.Printf("backup: restore %.0f MiB/s, plain download %.0f MiB/s, ratio %.2f\n",
		rate(restored), rate(download), rate(restored)/rate(download))
	fmt.Printf("backup: after 1%% of new records, the second backup writes %.2f%% of the first\n", 100*share)
	if share >= 0.03 {
		t.Error("the second backup should write less than 3%")
	}
}

func openStore(server *s3.Server, prefix string) objectstore.Store {
	c := objectstore.Config{URL: "s3://" + s3.Bucket + "/" + prefix, Endpoint: server.Endpoint()}
	return target.Value(objectstore.Open(c))
}

// plainCopy returns the times to copy size bytes from files to the store, and back to flushed files.
func plainCopy(t *testing.T, server *s3.Server, size int) (upload, download time.Duration) {
	dir, ctx := t.TempDir(), target.Deadline(t, timeout)
	store := openStore(server, "plain")
	var names []string
	for i := range size / plainFileBytes {
		names = append(names, fmt.Sprint(i))
	}
	inParallel := func(copyOne func(name string, buffer []byte) error) time.Duration {
		began := time.Now()
		var streams errgroup.Group
		for stream := range plainStreams {
			streams.Go(func() (err error) {
				buffer := make([]byte, plainFileBytes)
				for i := stream; i < len(names) && err == nil; i += plainStreams {
					err = copyOne(names[i], buffer)
				}
				return err
			})
		}
		target.Must(t, streams.Wait())
		return time.Since(began)
	}
	save := func(name string, data []byte) error {
		f := target.Value(os.Create(filepath.Join(dir, name)))
		_, err := f.Write(data)
		return cmp.Or(err, f.Sync(), f.Close())
	}

	inParallel(func(name string, buffer []byte) error {
		_, _ = rand.NewChaCha8([32]byte{}).Read(buffer) // never fails
		return save(name, buffer)
	})
	upload = inParallel(func(name string, buffer []byte) error {
		f := target.Value(os.Open(filepath.Join(dir, name)))
		_, err := f.ReadAt(buffer, 0)
		return cmp.Or(err, f.Close(), store.Put(ctx, name, buffer, objectstore.PutOptions{}))
	})
	target.Must(t, cmp.Or(os.RemoveAll(dir), os.Mkdir(dir, 0o700)))
	download = inParallel(func(name string, buffer []byte) error {
		_, err := store.Get(ctx, name, 0, buffer)
		return cmp.Or(err, save(name, buffer))
	})
	target.Must(t, cmp.Or(os.RemoveAll(dir), store.Delete(ctx, names)))
	return upload, download
}

var latencyRate = flag.String("rate", "", "--rate of the backups in TestLatency; empty for the default")

// TestLatency prints the p99 of a producer without a backup and during one, in alternating periods. The store is in
// memory, and so not on the brokers' disk.
func TestLatency(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "it is a benchmark")
	size, server, c := cmp.Or(*mebibytes, 400)<<20, s3.NewIsolated(t, s3.MinIO), start(t, *brokers)
	c.CreateTopic(t, "history", 6)
	c.fill("history", 6, size)
	c.CreateTopic(t, "live", 6)
	cl := c.Client(t, kgo.DefaultProduceTopic("live"), kgo.ProducerLinger(0))
	measure := func(during func()) (latencies []time.Duration) {
		load := newBackground(t)
		var mu sync.Mutex
		load.running.Go(func() {
			for tick := time.Tick(time.Millisecond); load.ctx.Err() == nil; <-tick {
				sent := time.Now()
				cl.Produce(t.Context(), &kgo.Record{Value: make([]byte, 1<<10)}, func(_ *kgo.Record, err error) {
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						latencies = append(latencies, time.Since(sent))
					}
				})
			}
		})
		during()
		load.stop()
		target.Must(t, cl.Flush(t.Context()))
		mu.Lock()
		defer mu.Unlock()
		return latencies
	}

	location := " s3://" + s3.Bucket + "/latency --endpoint " + server.Endpoint()
	create := "backup create --full --to" + location
	if *latencyRate != "" {
		create += " --rate " + *latencyRate
	}
	measure(func() { time.Sleep(2 * time.Second) }) // connects, and lets the brokers finish writing segments
	var idle, busy []time.Duration
	for range 3 {
		began := time.Now()
		busy = append(busy, measure(func() { c.run(0, create) })...)
		took := time.Since(began)
		run(t, 0, "backup prune --keep-last 1 --from"+location)
		idle = append(idle, measure(func() { time.Sleep(took) })...)
	}
	p99 := func(latencies []time.Duration) time.Duration {
		slices.Sort(latencies)
		return latencies[len(latencies)*99/100]
	}
	fmt.Printf("backup: a producer's p99 on %d broker(s) is %s without a backup and %s during one, ratio %.2f\n",
		*brokers, p99(idle), p99(busy), float64(p99(busy))/float64(p99(idle)))
}
