package cluster

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// replicated is three brokers, each with a replica of every partition of one topic, and clients that write to it all the time.
type replicated struct {
	brokers   []*process.Broker
	addresses []string
	books     *ledger.Ledger
	stop      context.CancelFunc
	load      sync.WaitGroup
}

// replicate starts brokers, one on each data directory, and clients.
func replicate(t *testing.T, data []string, c ledger.Config) *replicated {
	t.Helper()
	r := &replicated{brokers: process.Cluster(t, highwater, data, process.Straight)}
	for _, b := range r.brokers {
		r.addresses = append(r.addresses, b.Address)
	}
	// How long a client waits for somebody who hangs is no property of a broker, and 20 s unless it is told otherwise.
	c.Address, c.Client = strings.Join(r.addresses, ","), append(giveUpAfter(250*time.Millisecond), c.Client...)
	var err error
	if r.books, err = ledger.New(c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.books.Close)
	r.must(t, r.books.CreateTopic)
	var producing context.Context
	producing, r.stop = context.WithCancel(t.Context())
	r.load.Go(func() { r.books.Run(producing) })
	r.settle(t)
	return r
}

// giveUpAfter has a client ask again where an answer takes twice as long as wait. Up to six such requests follow each other before it asks who leads now.
func giveUpAfter(wait time.Duration) []kgo.Opt {
	return []kgo.Opt{kgo.ProduceRequestTimeout(wait), kgo.RequestTimeoutOverhead(wait)}
}

// must does what has to succeed within patience.
func (r *replicated) must(t *testing.T, do func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := do(ctx); err != nil {
		t.Fatal(err)
	}
}

// settle waits until all replicas are in sync, and all brokers know it.
func (r *replicated) settle(t *testing.T) {
	t.Helper()
	r.must(t, func(ctx context.Context) error { return ledger.AwaitReplicas(ctx, r.books.Topic, r.addresses...) })
}

// goOn waits until every partition has acknowledged something that was sent from now on: the clients send to each in its turn, and never have more
// than their window under way.
func (r *replicated) goOn(t *testing.T) {
	t.Helper()
	r.must(t, func(ctx context.Context) error { return r.books.AwaitAck(ctx, r.books.Clients*r.books.Window+1) })
}

// leader is the broker that leads a partition, and another one.
func (r *replicated) leader(t *testing.T, partition int) (leader, follower *process.Broker) {
	t.Helper()
	r.must(t, func(ctx context.Context) error {
		partitions, err := ledger.Replicas(ctx, r.books.Topic, r.addresses[0])
		if err == nil {
			i := int(partitions[partition].Leader) - 1
			leader, follower = r.brokers[i], r.brokers[(i+1)%members]
		}
		return err
	})
	return leader, follower
}

// finish ends the load, and demands every record that was ever acknowledged, once and in order, from clients' reads and from the files of all brokers.
func (r *replicated) finish(t *testing.T) {
	t.Helper()
	r.stop()
	r.load.Wait()
	r.must(t, r.books.Flush)
	r.must(t, func(ctx context.Context) error {
		v, err := r.books.Check(ctx)
		if err != nil {
			return err
		}
		t.Log(v)
		if !v.Sound() || v.Read != v.Acked {
			t.Error("not each record once, in order, where it was acknowledged")
		}
		return nil
	})
	r.settle(t)
	for _, b := range r.brokers {
		b.Stop(t)
	}
	t.Logf("each broker has the same %d bytes", process.SameLogs(t, r.brokers...))
}

// TestReplicas_AnyOneMayFail has clients write all the time, while the leader of one partition after the other fails in one way after the other, and
// then all brokers at once.
func TestReplicas_AnyOneMayFail(t *testing.T) {
	t.Parallel()
	r := replicate(t, process.Folders(t, members), ledger.Config{Topic: "kept", Partitions: members, Clients: 2, Window: 200, Filler: 200, Burst: 10, Rest: 5 * time.Millisecond})
	for i, fault := range []struct {
		name        string
		begin, back func(*process.Broker)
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
		r.goOn(t)
		alone := time.Since(begun)
		fault.back(victim)
		r.settle(t)
		t.Logf("the leader of partition %d was %s: the others went on within %s, and all were in sync after %s", i, fault.name, alone, time.Since(begun))
	}
	for _, b := range r.brokers {
		b.Strike()
	}
	begun := time.Now()
	for _, b := range r.brokers {
		b.End()
		b.Launch(t)
	}
	r.goOn(t)
	r.settle(t)
	t.Logf("all were killed at one instant, and in sync again after %s", time.Since(begun))
	r.finish(t)
}
