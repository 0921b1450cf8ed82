package transactions

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// timeout limits each wait for progress.
const timeout = 4 * time.Minute

func nightly(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "kills brokers for minutes")
}

// wordCount runs the example application on three brokers that share a disk.
type wordCount struct {
	*testing.T
	disk    *device.Disk
	cluster *target.Cluster
	app     *exec.Cmd
	dir     string // the application's state and log
	reader  *kgo.Client
	counts  map[string]int
	fresh   int // updates for lines that were produced after the last fault
	faulted time.Time
}

func newWordCount(t *testing.T) *wordCount {
	w := &wordCount{T: t, disk: device.New(t, "ext4"), dir: t.TempDir(), counts: map[string]int{}}
	w.cluster = target.Start(t, highwater, target.Options{
		Data: []string{w.disk.Dir + "/1", w.disk.Dir + "/2", w.disk.Dir + "/3"},
		Properties: []string{
			"journal.bytes=67108864", "log.segment.bytes=4194304", "offsets.topic.num.partitions=3",
			"transaction.state.log.num.partitions=3", "offsets.topic.segment.bytes=16384",
			"transaction.state.log.segment.bytes=16384",
		},
	})
	w.cluster.CreateTopic(t, "lines", 3)
	w.cluster.CreateTopic(t, "counts", 3)
	w.reader = w.cluster.Client(t, kgo.ConsumeTopics("counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	t.Cleanup(func() {
		w.killApp()
		if log, _ := os.ReadFile(filepath.Join(w.dir, "log")); t.Failed() {
			t.Logf("application log:\n%s", log[max(len(log)-5000, 0):])
		}
	})
	return w
}

func (w *wordCount) killApp() {
	if w.app != nil && w.app.Process != nil {
		w.app.Process.Kill()
		w.app.Wait()
	}
}

// restartApp runs the application without a cache, so that it reports every increment.
func (w *wordCount) restartApp() {
	w.killApp()
	w.app = w.startInstance(w.dir)
}

// startInstance starts a process that has its state and its log in dir. configs have the form key=value.
func (w *wordCount) startInstance(dir string, configs ...string) *exec.Cmd {
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	target.Must(w.T, err)
	defer log.Close()
	app := kafka.Source(w, "../../../docs/examples/wordcount/WordCount.java", append(configs,
		"bootstrap.servers="+w.cluster.Bootstrap(), "state.dir="+dir, "statestore.cache.max.bytes=0")...)
	app.Stderr, app.Env = log, append(app.Environ(), "ROCKSDB_SHAREDLIB_DIR="+dir)
	target.Must(w.T, app.Start())
	return app
}

func (w *wordCount) cutPower() {
	w.disk.LosePower(device.Loss{})
	for _, b := range w.cluster.Brokers {
		b.SendKill()
	}
	w.disk.Release()
	for _, b := range w.cluster.Brokers {
		b.EnsureKilled()
	}
	w.disk.PowerOff(w)
	w.disk.PowerOn(w)
	for _, b := range w.cluster.Brokers {
		b.Launch(w)
	}
	for _, b := range w.cluster.Brokers {
		target.Must(w.T, b.AwaitReady())
	}
}

// readUntil reads the output, in which each word's count must rise in steps of one.
func (w *wordCount) readUntil(what string, done func() bool) {
	w.Helper()
	start := time.Now()
	for !done() {
		if time.Since(start) > timeout {
			for _, command := range []string{"cluster status", "topic describe counts", "txn list --output json"} {
				args := append(strings.Fields(command), "--bootstrap-server", w.cluster.Bootstrap())
				w.Log(process.Run(w, timeout, highwater, args...))
			}
			w.Fatalf("%s: timed out with counts %v", what, w.counts)
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		records := w.reader.PollFetches(ctx).Records()
		cancel()
		for _, r := range records {
			word := string(r.Key)
			w.counts[word]++
			if string(r.Value) != strconv.Itoa(w.counts[word]) {
				w.Fatalf("%s: got count %s for %q, want %d", what, r.Value, word, w.counts[word])
			}
			if r.Timestamp.After(w.faulted) {
				w.fresh++
			}
		}
	}
	w.Logf("%s: %s", what, time.Since(start).Round(time.Millisecond))
}

func (w *wordCount) awaitProgress(after string) {
	w.Helper()
	w.faulted, w.fresh = time.Now(), 0
	w.readUntil("progress after "+after, func() bool { return w.fresh >= 300 })
}

// drained reports whether the application has committed the end of its input and repartition topics.
func (w *wordCount) drained() bool {
	lags, err := kadm.NewClient(w.reader).Lag(w.Context(), "wordcount")
	return err == nil && lags.Ok() && len(lags["wordcount"].Lag) == 2 && lags["wordcount"].Lag.Total() == 0
}

// feed produces random lines. The result stops that, and waits until drained holds and every count is exact.
func (w *wordCount) feed() (finish func(drained func() bool)) {
	t, want, total := w.T, map[string]int{}, 0
	producer := w.cluster.Client(t, kgo.UnknownTopicRetries(-1), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	feeding, stop := context.WithCancel(t.Context())
	t.Cleanup(stop)
	var feeder sync.WaitGroup
	var feedErr error
	feeder.Go(func() {
		for ; feeding.Err() == nil && feedErr == nil; time.Sleep(20 * time.Millisecond) {
			line := &kgo.Record{Topic: "lines"}
			for range 10 {
				word := fmt.Sprint("w", rand.IntN(50))
				line.Value = append(line.Value, word+" "...)
				want[word]++
				total++
			}
			feedErr = producer.ProduceSync(t.Context(), line).FirstErr()
		}
	})
	return func(drained func() bool) {
		stop()
		feeder.Wait()
		target.Must(t, feedErr)
		w.readUntil("exact counts", func() bool { return maps.Equal(w.counts, want) && drained() })
		t.Logf("counted %d words exactly", total)
	}
}

func TestNightly_StreamsWordCount(t *testing.T) {
	nightly(t)
	w := newWordCount(t)
	finish := w.feed()
	w.restartApp()
	w.awaitProgress("the start")
	for i, b := range w.cluster.Brokers {
		b.Kill(t)
		w.awaitProgress(fmt.Sprint("killing broker ", i+1))
		b.Start(t)
	}
	w.restartApp()
	w.awaitProgress("killing the application")
	w.cutPower()
	w.awaitProgress("a power cut")
	w.killApp()
	w.cutPower()
	w.restartApp()
	w.awaitProgress("a power cut that includes the application")
	finish(w.drained)
}
