package fileerrors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// timeout limits every wait for a cluster without faults.
const timeout = 90 * time.Second

// cluster is three brokers. The topic "single" has the only replica of a partition on each, so that replication hides
// no loss, and "replicated" has one partition on all.
type cluster struct {
	root    string
	binary  string
	brokers []*process.Broker
	refused int                 // the first so many brokers have refused to start, and are still down
	rounds  int                 // of exercise
	acked   map[position]string // the keys of the records

	mu     sync.Mutex
	decide func(broker int, u use) unix.Errno // may be nil
}

type position struct {
	topic     string
	partition int32
	offset    int64
}

// startCluster starts a cluster whose metadata stores share the directory of the shard, or have their own.
func startCluster(t *testing.T, binary string, twoDirs bool) *cluster {
	c := &cluster{root: target.Value(filepath.EvalSymlinks(t.TempDir())), binary: binary, acked: map[position]string{}}
	var data []string
	for id := 1; id <= 3; id++ {
		data = append(data, fmt.Sprintf("%s/%d/a", c.root, id))
		properties := "disk.loop=posix\njournal.bytes=64MiB\nlog.reserve.bytes=2MiB\nlog.segment.bytes=1048576\n" +
			"topic.trash.retention.ms=0\njournal.retain.ms=1000\nmemory.max.bytes=512MiB\n"
		if twoDirs {
			properties += fmt.Sprintf("metadata.log.dir=%s/%d/b\n", c.root, id)
		}
		target.Must(t, os.WriteFile(fmt.Sprintf("%s/%d.properties", c.root, id), []byte(properties), 0o600))
	}
	c.brokers = process.Cluster(t, intercepted(t, binary, c.onCall), data, process.Direct,
		"--config", c.root+"/{id}.properties")
	cl := c.connect()
	defer cl.Close()
	target.Eventually(t, timeout, func() error { return c.checkStatus(t) })
	ctx := target.Deadline(t, timeout)
	target.Value(kadm.NewClient(cl).CreateTopic(ctx, 3, 1, nil, "single"))
	target.Value(kadm.NewClient(cl).CreateTopic(ctx, 1, 3, nil, "replicated"))
	for range 3 { // That is enough for an index file.
		target.Eventually(t, timeout, func() error { return c.write(ctx, 30_000) })
	}
	return c
}

// onCall implements decideFunc.
func (c *cluster) onCall(operation, path string) unix.Errno {
	rest, ok := strings.CutPrefix(path, c.root+"/")
	names := strings.Split(rest, "/")
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ok || len(names) < 2 || c.decide == nil {
		return 0
	}
	return c.decide(target.Value(strconv.Atoi(names[0])), use{operation, kindOf(names[2:])})
}

// kindOf returns the kind of a file, given its path in a data directory.
func kindOf(names []string) string {
	if len(names) == 0 {
		return "root"
	}
	store, _, _ := strings.Cut(names[0], "-")
	switch name := strings.TrimSuffix(names[len(names)-1], " (deleted)"); {
	case name == "lock" || name == "probe":
		return name
	case store != "home" && store != "shard" || strings.Contains(names[0], "."):
		return "marker"
	case strings.HasSuffix(name, ".log"):
		return store + "-segment"
	case strings.HasSuffix(name, ".index"):
		return store + "-index"
	case strings.HasPrefix(name, "checkpoint"):
		return store + "-checkpoint"
	case name == "hard-state" || name == "identity" || name == "reserve":
		return store + "-" + name
	case len(names) == 3 && names[1] == "journal":
		return store + "-journal"
	}
	return store + "-directory"
}

func (c *cluster) intercept(decide func(broker int, u use) unix.Errno) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.decide = decide
}

func (c *cluster) connect(opts ...kgo.Opt) *kgo.Client {
	const retry = 250 * time.Millisecond
	return target.Value(kgo.NewClient(append(opts,
		kgo.SeedBrokers(c.brokers[0].Address, c.brokers[1].Address, c.brokers[2].Address),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.DisableIdempotentWrite(), kgo.DisableClientMetrics(), kgo.MetadataMinAge(retry), kgo.FetchMaxWait(retry),
		kgo.RetryBackoffFn(func(int) time.Duration { return retry }))...))
}

// write appends a record of size bytes to each partition, and remembers those that are acknowledged.
func (c *cluster) write(ctx context.Context, size int) error {
	cl := c.connect(kgo.WithContext(ctx))
	defer cl.Close()
	key, value := []byte(time.Now().String()), make([]byte, size)
	records := []*kgo.Record{{Topic: "replicated", Key: key, Value: value}}
	for p := range int32(3) {
		records = append(records, &kgo.Record{Topic: "single", Partition: p, Key: key, Value: value})
	}
	defer context.AfterFunc(ctx, cl.Close)()
	results := cl.ProduceSync(ctx, records...)
	for _, r := range results {
		if r.Err != nil {
			continue
		}
		// An offset that is acknowledged twice gets a key that no record has.
		c.acked[position{r.Record.Topic, r.Record.Partition, r.Record.Offset}] += string(key)
	}
	return results.FirstErr()
}

// read returns an error unless it can read every acknowledged record.
func (c *cluster) read(ctx context.Context) error {
	cl := c.connect(kgo.WithContext(ctx), kgo.ConsumeTopics("single", "replicated"))
	defer cl.Close()
	missing := maps.Clone(c.acked)
	for len(missing) > 0 && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if at := (position{r.Topic, r.Partition, r.Offset}); missing[at] == string(r.Key) {
				delete(missing, at)
			}
		})
	}
	return target.Expect(len(missing) == 0, "cannot read %d of %d acknowledged records", len(missing), len(c.acked))
}

// exercise reads and writes, and takes a topic from its creation through a segment roll to its deletion.
func (c *cluster) exercise(ctx context.Context) error {
	err := errors.Join(c.read(ctx), c.write(ctx, 100))
	cl := c.connect(kgo.WithContext(ctx))
	defer cl.Close()
	defer context.AfterFunc(ctx, cl.Close)()
	c.rounds++
	admin, topic := kadm.NewClient(cl), fmt.Sprint("scratch-", c.rounds)
	_, created := admin.CreateTopic(ctx, 1, 3, nil, topic)
	for range 2 {
		err = errors.Join(err, cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 530_000)}).FirstErr())
	}
	target.Sleep(ctx, 300*time.Millisecond) // The sealed segment gets its index meanwhile.
	_, deleted := admin.DeleteTopics(ctx, topic, fmt.Sprint("scratch-", c.rounds-1))
	target.Sleep(ctx, 2*time.Second) // The brokers remove the files, and take checkpoints to erase the records.
	return errors.Join(err, created, deleted)
}

func (c *cluster) checkStatus(t *testing.T) error {
	r := process.Run(t, timeout, c.binary, "cluster", "status", "-b", c.brokers[2].Address)
	if r.Code != 0 {
		time.Sleep(time.Second) // Each attempt costs a process.
	}
	return target.Expect(r.Code == 0, "the cluster is not healthy:\n%s%s", r.Stdout, r.Stderr)
}

// awaitRecovery waits until the cluster accepts writes, has every acknowledged record and is healthy. If relaunch is
// set, it starts a broker again that has refused to start, as a supervisor would. No other broker may exit.
func (c *cluster) awaitRecovery(t *testing.T, relaunch bool) {
	t.Helper()
	c.refused = 0
	relaunched := map[int]bool{}
	target.Eventually(t, timeout, func() error {
		for i, b := range c.brokers {
			if !b.Exited() {
				continue
			}
			if !relaunch || relaunched[i] || strings.Contains(b.Output(), "goroutine ") {
				t.Fatalf("broker %d has exited", i+1)
			}
			relaunched[i] = true
			b.EnsureKilled()
			b.Launch(t)
		}
		return c.write(target.Deadline(t, 5*time.Second), 100)
	})
	target.Must(t, c.read(target.Deadline(t, timeout)))
	target.Eventually(t, timeout, func() error { return c.checkStatus(t) })
}

// restart kills brokers, calls between, and launches them.
func restart(t *testing.T, brokers []*process.Broker, between func()) {
	for _, b := range brokers {
		b.EnsureKilled()
		if strings.Contains(b.Output(), "goroutine ") {
			t.Fatal("a broker has panicked")
		}
	}
	between()
	for _, b := range brokers {
		b.Launch(t)
	}
}

// stop shuts brokers down, and accepts any exit code.
func stop(t *testing.T, brokers []*process.Broker) {
	for _, b := range brokers {
		target.Must(t, unix.Kill(b.PID(), unix.SIGTERM))
	}
	target.Until(t, timeout, "the brokers exit", func() bool { return haveExited(brokers) })
}

func haveExited(brokers []*process.Broker) bool {
	return !slices.ContainsFunc(brokers, func(b *process.Broker) bool { return !b.Exited() })
}
