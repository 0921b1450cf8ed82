package cluster

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// loadedCluster is three brokers with one fully replicated topic under continuous produce load.
type loadedCluster struct {
	*target.Cluster
	ledger *ledger.Ledger
	stop   context.CancelFunc
	load   sync.WaitGroup
}

// startLoadedCluster starts one broker per data directory, and the producers.
func startLoadedCluster(t *testing.T, data []string, c ledger.Config) *loadedCluster {
	t.Helper()
	r := &loadedCluster{Cluster: target.Start(t, highwater, target.Options{Data: data})}
	// With the default timeout of 20 s, the test would measure the client rather than the brokers.
	c.Address, c.Client = r.Bootstrap(), append(requestTimeoutOpts(250*time.Millisecond), c.Client...)
	var err error
	r.ledger, err = ledger.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.ledger.Close)
	target.Within(t, timeout, r.ledger.CreateTopic)
	var producing context.Context
	producing, r.stop = context.WithCancel(t.Context())
	r.load.Go(func() { r.ledger.Run(producing) })
	r.awaitInSync(t)
	return r
}

// requestTimeoutOpts makes a client retry a produce request after twice wait. It may retry six times before it
// refreshes metadata.
func requestTimeoutOpts(wait time.Duration) []kgo.Opt {
	return []kgo.Opt{kgo.ProduceRequestTimeout(wait), kgo.RequestTimeoutOverhead(wait)}
}

// awaitInSync waits until all brokers report full ISRs.
func (r *loadedCluster) awaitInSync(t *testing.T) {
	t.Helper()
	target.Must(t, ledger.AwaitReplicas(target.Deadline(t, timeout), r.ledger.Topic, r.Addresses()...))
}

// awaitProgress waits until every partition has acknowledged a new record. Clients send round-robin and have at most
// Window records in flight, so it is enough to count acknowledgements.
func (r *loadedCluster) awaitProgress(t *testing.T) {
	t.Helper()
	target.Must(t, r.ledger.AwaitAck(target.Deadline(t, timeout), r.ledger.Clients*r.ledger.Window+1))
}

// leader returns a partition's leader and one of its followers.
func (r *loadedCluster) leader(t *testing.T, partition int) (leader, follower *process.Broker) {
	t.Helper()
	target.Within(t, timeout, func(ctx context.Context) error {
		partitions, err := ledger.Replicas(ctx, r.ledger.Topic, r.Addresses()[0])
		if err == nil {
			i := int(partitions[partition].Leader) - 1
			leader, follower = r.Brokers[i], r.Brokers[(i+1)%members]
		}
		return err
	})
	return leader, follower
}

// finish stops the load, checks that every acknowledged record is read once and in order, and compares the brokers'
// files.
func (r *loadedCluster) finish(t *testing.T) {
	t.Helper()
	r.stop()
	r.load.Wait()
	target.Within(t, timeout, r.ledger.Flush)
	target.Within(t, timeout, func(ctx context.Context) error {
		v, err := r.ledger.Check(ctx)
		if err != nil {
			return err
		}
		t.Log(v)
		if !v.OK() || v.Read != v.Acked {
			t.Error("want every record exactly once, in order, at its acknowledged offset")
		}
		return nil
	})
	r.awaitInSync(t)
	for _, b := range r.Brokers {
		b.Stop(t)
	}
	t.Logf("each broker has the same %d bytes", process.SameLogs(t, r.Brokers...))
}

// Under continuous load, partition leaders are killed, paused and wiped in turn. Then all brokers are killed at once.
func TestReplicas_SurviveBrokerFailures(t *testing.T) {
	t.Parallel()
	r := startLoadedCluster(t, process.DataDirs(t, members), ledger.Config{
		Topic: "kept", Partitions: members, Clients: 2, Window: 200, Filler: 200, Burst: 10,
		Pause: 5 * time.Millisecond,
	})
	for i, fault := range []struct {
		name       string
		begin, end func(*process.Broker)
	}{
		{"killed", func(b *process.Broker) { b.Kill(t) }, func(b *process.Broker) { b.Start(t) }},
		{"stopped", func(b *process.Broker) { b.Freeze(t) }, func(b *process.Broker) { b.Thaw(t) }},
		{"wiped", func(b *process.Broker) {
			b.Kill(t)
			if err := os.RemoveAll(b.Data); err != nil {
				t.Fatal(err)
			}
		}, func(b *process.Broker) { b.Start(t) }},
	} {
		begun := time.Now()
		victim, _ := r.leader(t, i)
		fault.begin(victim)
		r.awaitProgress(t)
		alone := time.Since(begun)
		fault.end(victim)
		r.awaitInSync(t)
		t.Logf("leader of partition %d was %s: writes resumed within %s, ISRs were full after %s",
			i, fault.name, alone, time.Since(begun))
	}
	for _, b := range r.Brokers {
		b.SendKill()
	}
	begun := time.Now()
	for _, b := range r.Brokers {
		b.EnsureKilled()
		b.Launch(t)
	}
	r.awaitProgress(t)
	r.awaitInSync(t)
	t.Logf("all brokers were killed at once: ISRs were full after %s", time.Since(begun))
	r.finish(t)
}
