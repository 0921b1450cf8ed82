package groups

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var duration = flag.Duration("duration", 10*time.Minute, "time for which brokers and members are killed")

const (
	partitions     = 12
	groupSize      = 3
	tick           = 200 * time.Millisecond
	recordsPerTick = 200
	memoryLimit    = 512 << 20 // resident bytes per broker
)

// position is the place of a record in the topic.
type position struct {
	partition int32
	offset    int64
}

// Every group consumes every acknowledged record, and no acknowledged commit is lost, while brokers and members are
// killed and __consumer_offsets is compacted.
func TestNightly_KilledBrokersAndMembers(t *testing.T) {
	c := start(t, partitions, "offsets.topic.segment.bytes=65536", "log.cleaner.backoff.ms=1000",
		"group.consumer.session.timeout.ms=6000", "group.consumer.min.session.timeout.ms=6000")
	var groups []*group
	for name := range protocols {
		g := &group{name: name, consumed: map[position]uint64{}}
		g.start = g.join
		for i := range g.stop {
			g.stop[i] = g.join(t, c)
		}
		groups = append(groups, g)
	}

	var (
		load     sync.WaitGroup
		produced map[position]uint64
		written  []int
	)
	defer load.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	defer cancel()
	producer := connect(t, c, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.UnknownTopicRetries(-1))
	load.Go(func() { produced = produce(ctx, t, producer) })
	load.Go(func() { written = commitOnce(ctx, c.Admin(t)) })
	injectFaults(ctx, t, c, groups)
	load.Wait()

	for _, g := range groups {
		g.verify(t, c, produced)
	}
	verifyCommittedOnce(t, c.Admin(t), written)
	t.Logf("%d records and %d write-once commits acknowledged; peak MiB by broker: %v", len(produced), len(written),
		checkMemory(t, c))
}

// injectFaults kills brokers and members until ctx is done, and leaves all of them running.
func injectFaults(ctx context.Context, t *testing.T, c *target.Cluster, groups []*group) {
	var brokerKills, memberKills, leaves int
	for begun, round := time.Now(), 1; target.Sleep(ctx, 3*time.Second+rand.N(4*time.Second)) && !t.Failed(); round++ {
		if peaks := checkMemory(t, c); round%8 == 0 {
			t.Logf("%s: peak MiB by broker: %v", time.Since(begun).Round(time.Second), peaks)
		}
		g, i := groups[round%len(groups)], rand.N(groupSize)
		kill := round%4 != 0
		g.stop[i](kill)
		if kill {
			memberKills++
		} else {
			leaves++
		}
		g.stop[i] = g.start(t, c)

		victims := c.Brokers
		switch {
		case time.Since(begun) < *duration/2: // broker 3 keeps running, so that a leak would accumulate
			victims = victims[rand.N(2):][:1]
		case round%8 != 0:
			victims = victims[rand.N(3):][:1]
		}
		for _, b := range victims {
			b.Kill(t)
			brokerKills++
		}
		target.Sleep(ctx, rand.N(4*time.Second))
		for _, b := range victims {
			b.Launch(t)
		}
		for _, b := range victims {
			if err := b.AwaitReady(); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Logf("killed %d brokers and %d members; %d members left", brokerKills, memberKills, leaves)
}

// checkMemory returns each broker's peak memory since its last start.
func checkMemory(t *testing.T, c *target.Cluster) (mib []int64) {
	for i, b := range c.Brokers {
		_, peak := process.Memory(t, b.PID())
		mib = append(mib, peak>>20)
		if peak > memoryLimit {
			t.Errorf("broker %d used %d MiB, want at most %d", i+1, peak>>20, memoryLimit>>20)
		}
	}
	return mib
}

// produce writes records numbered from 1 until ctx is done, and returns those that were acknowledged.
func produce(ctx context.Context, t *testing.T, cl client) map[position]uint64 {
	acknowledged := map[position]uint64{}
	var pending sync.WaitGroup
	done := func(r *kgo.Record, err error) { // calls are serialized
		defer pending.Done()
		if err != nil {
			return
		}
		at := position{r.Partition, r.Offset}
		if acknowledged[at] != 0 {
			t.Errorf("two records were acknowledged at %+v", at)
		}
		acknowledged[at] = binary.BigEndian.Uint64(r.Value)
	}
	for n := uint64(0); target.Sleep(ctx, tick); {
		for range recordsPerTick {
			n++
			value := make([]byte, 100)
			binary.BigEndian.PutUint64(value, n)
			pending.Add(1)
			cl.TryProduce(t.Context(), &kgo.Record{Topic: topic, Value: value}, done)
		}
	}
	flush, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := cl.Flush(flush); err != nil {
		t.Errorf("records are still unacknowledged after the last fault: %v", err)
	}
	cl.Close()
	pending.Wait()
	return acknowledged
}

// onceKey returns the group and partition to which commitOnce commits offset n.
func onceKey(n int) (string, int32) { return fmt.Sprint("once-", n/partitions), int32(n % partitions) }

// commitOnce commits to a new key each time, so that no later commit can hide a loss. It returns the acknowledged
// offsets when ctx is done.
func commitOnce(ctx context.Context, adm *kadm.Client) (acknowledged []int) {
	for n := 0; target.Sleep(ctx, tick/2); n++ {
		name, p := onceKey(n)
		var offsets kadm.Offsets
		offsets.AddOffset(topic, p, int64(n), -1)
		if adm.CommitAllOffsets(ctx, name, offsets) == nil {
			acknowledged = append(acknowledged, n)
		}
	}
	return acknowledged
}

func verifyCommittedOnce(t *testing.T, adm *kadm.Client, acknowledged []int) {
	if len(acknowledged) == 0 {
		t.Error("no write-once commit was acknowledged")
	}
	stored := map[string]kadm.OffsetResponses{}
	for _, n := range acknowledged {
		name, p := onceKey(n)
		if stored[name] == nil {
			target.Eventually(t, timeout, func() (err error) {
				stored[name], err = adm.FetchOffsets(t.Context(), name)
				return err
			})
		}
		if got, ok := stored[name].Lookup(topic, p); !ok || got.At != int64(n) {
			t.Errorf("%s lost the commit of offset %d to partition %d: got %+v", name, n, p, got)
		}
	}
}

// group records what the members of one group consumed and committed.
type group struct {
	name  string
	start func(*testing.T, *target.Cluster) (stop func(kill bool)) // adds a member
	stop  [groupSize]func(kill bool)

	mu                sync.Mutex
	consumed          map[position]uint64
	committed         [partitions]int64 // highest acknowledged offset
	commits, repeated int
}

// join starts a member, and returns a function that kills it or makes it leave.
func (g *group) join(t *testing.T, c *target.Cluster) (stop func(kill bool)) {
	cl := connect(t, c, protocols[g.name], kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(6*time.Second), kgo.FetchMaxWait(time.Second))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for target.Sleep(ctx, 2*tick) {
			poll, cancel := context.WithTimeout(ctx, time.Second)
			g.consume(t, cl.PollFetches(poll))
			cancel()
			g.checkOffsets(ctx, t, cl)
			g.commit(ctx, cl)
			cl.AllowRebalance()
		}
	})
	t.Cleanup(running.Wait)
	return func(kill bool) {
		if kill {
			cl.disconnect()
		}
		cancel()
		running.Wait()
		cl.Close()
	}
}

func (g *group) consume(t *testing.T, fetches kgo.Fetches) {
	g.mu.Lock()
	defer g.mu.Unlock()
	fetches.EachRecord(func(r *kgo.Record) {
		at, n := position{r.Partition, r.Offset}, binary.BigEndian.Uint64(r.Value)
		if before, ok := g.consumed[at]; ok {
			g.repeated++
			if before != n {
				t.Errorf("%s read records %d and %d at %+v", g.name, before, n, at)
			}
		}
		g.consumed[at] = n
	})
}

// checkOffsets checks that the coordinator has every commit that was acknowledged before the call.
func (g *group) checkOffsets(ctx context.Context, t *testing.T, cl client) {
	g.mu.Lock()
	acknowledged := g.committed
	g.mu.Unlock()
	stored, err := kadm.NewClient(cl.Client).FetchOffsets(ctx, g.name)
	if err != nil || stored.Error() != nil {
		return
	}
	for p, want := range acknowledged {
		if got := stored[topic][int32(p)].At; got < want {
			t.Errorf("%s lost a commit: partition %d is at %d, but %d was acknowledged", g.name, p, got, want)
		}
	}
}

func (g *group) commit(ctx context.Context, cl client) {
	offsets := cl.UncommittedOffsets()[topic]
	if len(offsets) == 0 || cl.CommitUncommittedOffsets(ctx) != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.commits++
	for p, o := range offsets {
		g.committed[p] = max(g.committed[p], o.Offset)
	}
}

// verify waits until the group has committed all acknowledged records, and checks that it consumed them.
func (g *group) verify(t *testing.T, c *target.Cluster, produced map[position]uint64) {
	var ends [partitions]int64
	for at := range produced {
		ends[at.partition] = max(ends[at.partition], at.offset+1)
	}
	target.Eventually(t, timeout, func() error {
		stored, err := c.Admin(t).FetchOffsets(t.Context(), g.name)
		for p, end := range ends {
			if got := stored[topic][int32(p)].At; err == nil && (got < end || end == 0) {
				return fmt.Errorf("%s is at offset %d of %d in partition %d", g.name, got, end, p)
			}
		}
		return err
	})
	g.mu.Lock()
	defer g.mu.Unlock()
	for at, n := range produced {
		if got := g.consumed[at]; got != n {
			t.Fatalf("%s did not consume record %d at %+v: got %d", g.name, n, at, got)
		}
	}
	t.Logf("%s: %d records consumed, %d repeated, %d commits", g.name, len(g.consumed), g.repeated, g.commits)
}
