package compare

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// txnLoad is a closed-loop load on a new topic with six partitions and three replicas.
type txnLoad struct {
	producers, recordBytes int
	// span is how long each transaction writes. If it is 0, a transaction has one record.
	span time.Duration
	// plain makes the producers idempotent only, so that they never wait for a flush or a commit.
	plain    bool
	duration time.Duration
}

type txnResult struct {
	perSecond float64         // records
	commits   []time.Duration // from the last Produce call to the EndTxn response
	endTxns   []time.Duration // EndTxn alone
}

func p99Millis(d []time.Duration) float64 {
	slices.Sort(d)
	return d[len(d)*99/100].Seconds() * 1000
}

func (l txnLoad) run(t *testing.T, c *target.Cluster) (total txnResult) {
	adm, topic := kadm.NewClient(c.Client(t)), fmt.Sprint("txn-", time.Now().UnixNano())
	if _, err := adm.CreateTopic(t.Context(), 6, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	var ready, done sync.WaitGroup
	ready.Add(l.producers)
	results := make([]txnResult, l.producers)
	for i := range results {
		opts := []kgo.Opt{
			kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedRecords(2000),
			kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.ProducerLinger(0),
		}
		if !l.plain {
			opts = append(opts, kgo.TransactionalID(fmt.Sprint("producer-", i)))
		}
		cl := c.Client(t, opts...)
		done.Go(func() {
			defer cl.Close()
			for range 6 { // connects to every leader
				txnLoad{plain: l.plain}.produce(t, cl)
			}
			ready.Done()
			ready.Wait()
			results[i] = l.produce(t, cl)
		})
	}
	done.Wait()
	if t.Failed() {
		t.FailNow()
	}
	for _, r := range results {
		total.perSecond += r.perSecond
		total.commits, total.endTxns = append(total.commits, r.commits...), append(total.endTxns, r.endTxns...)
	}
	return total
}

// produce runs one producer for at least one transaction.
func (l txnLoad) produce(t *testing.T, cl *kgo.Client) (r txnResult) {
	ctx, value, records, start := t.Context(), make([]byte, l.recordBytes), 0, time.Now()
	var failed sync.Once
	check := func(_ *kgo.Record, err error) {
		if err != nil {
			failed.Do(func() { t.Error(err) })
		}
	}
	for !t.Failed() && (records == 0 || time.Since(start) < l.duration) {
		if !l.plain {
			check(nil, cl.BeginTransaction())
		}
		for began, more := time.Now(), true; more; more = time.Since(began) < l.span {
			cl.Produce(ctx, &kgo.Record{Value: value}, check)
			records++
		}
		if !l.plain {
			written := time.Now()
			err := cl.Flush(ctx)
			flushed := time.Now()
			check(nil, errors.Join(err, cl.EndTransaction(ctx, kgo.TryCommit)))
			r.commits, r.endTxns = append(r.commits, time.Since(written)), append(r.endTxns, time.Since(flushed))
		}
	}
	check(nil, cl.Flush(ctx))
	r.perSecond = float64(records) / time.Since(start).Seconds()
	return r
}

func TestSmallTransactions(t *testing.T) {
	both(t, setup{nodes: 3}, func(t *testing.T, c *target.Cluster) (figures []figure) {
		if c.IsKafka { // lets the JVMs compile
			txnLoad{producers: 64, recordBytes: 100, duration: time.Minute}.run(t, c)
		}
		for _, n := range []int{64, 16, 1} {
			r := txnLoad{producers: n, recordBytes: 100, duration: 5 * time.Second}.run(t, c)
			name := fmt.Sprintf("one-record transactions, %d producer(s), ", n)
			figures = append(figures,
				figure{name + "per second", r.perSecond},
				figure{name + "write and commit p99, ms", p99Millis(r.commits)})
		}
		return figures
	})
}

func TestTransactionOverhead(t *testing.T) {
	both(t, setup{nodes: 3}, func(t *testing.T, c *target.Cluster) []figure {
		const rounds = 3
		load := txnLoad{producers: 2, recordBytes: 1000, span: 100 * time.Millisecond, duration: 2 * time.Second}
		if c.IsKafka {
			txnLoad{producers: 16, recordBytes: 10, span: time.Millisecond, duration: 30 * time.Second}.run(t, c)
		}
		var commits, endTxns []time.Duration
		rate := map[bool]float64{}
		for i := range 2 * rounds { // alternates, because a disk's speed drifts
			load.plain = i%4 == 0 || i%4 == 3
			r := load.run(t, c)
			rate[load.plain] += r.perSecond * float64(load.recordBytes) / 1e6 / rounds
			commits, endTxns = append(commits, r.commits...), append(endTxns, r.endTxns...)
		}
		return []figure{
			{"idempotent producers, MB/s", rate[true]},
			{"100 ms transactions, MB/s", rate[false]},
			{"100 ms transactions, share of idempotent throughput", rate[false] / rate[true]},
			{"100 ms transactions, flush and commit p99, ms", p99Millis(commits)},
			{"100 ms transactions, EndTxn p99, ms", p99Millis(endTxns)},
		}
	})
}
