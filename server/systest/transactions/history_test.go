package transactions

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	historyTopic = "history"
	partitions   = 6
	writers      = 6
	recordBytes  = 16 << 10
)

// recorder runs clients and records their history.
type recorder struct {
	*testing.T
	cluster   *target.Cluster
	clock     atomic.Uint64
	committed atomic.Int64 // bytes

	mu  sync.Mutex
	ops []*history.Op
}

func (r *recorder) add(op *history.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	op.N, r.ops = len(r.ops), append(r.ops, op)
}

// write runs transactions until ctx is done. After any error it replaces its client, which fences the old one. Odd
// writers use the protocol from before KIP-890.
func (r *recorder) write(ctx context.Context, id int) {
	opts := []kgo.Opt{
		kgo.SeedBrokers(r.cluster.Addresses()...), kgo.TransactionalID(fmt.Sprint("writer-", id)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.TransactionTimeout(10 * time.Second),
	}
	if id%2 == 1 {
		opts = append(opts, kgo.MaxVersions(kversion.V3_5_0()))
	}
	var sequence uint64
	for ctx.Err() == nil {
		cl, err := kgo.NewClient(opts...)
		if err != nil {
			r.Error(err)
			return
		}
		for ok := true; ok && ctx.Err() == nil; {
			ok = cl.BeginTransaction() == nil && r.transact(cl, id, &sequence)
		}
		cl.Close()
	}
}

// transact writes records, and commits, aborts or abandons them. It reports whether cl is still usable.
func (r *recorder) transact(cl *kgo.Client, id int, sequence *uint64) bool {
	op := &history.Op{Kind: history.Transaction, Client: id, Invoke: r.clock.Add(1), Outcome: history.Fail}
	r.add(op)
	defer func() {
		if op.Outcome != history.Unknown {
			op.Return = r.clock.Add(1)
		}
	}()
	var records []*kgo.Record
	for range 1 + rand.IntN(40) {
		*sequence++
		w := history.TxnWrite{
			Topic: historyTopic, Partition: rand.Int32N(partitions), Offset: -1, Value: history.NewValue(id, *sequence),
		}
		op.Writes = append(op.Writes, w)
		records = append(records,
			&kgo.Record{Topic: w.Topic, Partition: w.Partition, Value: w.Value.Append(nil, recordBytes)})
	}
	if cl.ProduceSync(r.Context(), records...).FirstErr() != nil || rand.IntN(50) == 0 {
		return false
	}
	for i, written := range records {
		op.Writes[i].Offset = written.Offset
	}
	if rand.IntN(8) == 0 {
		return cl.EndTransaction(r.Context(), kgo.TryAbort) == nil
	}
	op.Commit, op.Outcome = r.clock.Add(1), history.Unknown
	if cl.EndTransaction(r.Context(), kgo.TryCommit) != nil {
		return false
	}
	op.Outcome = history.OK
	r.committed.Add(int64(len(records)) * recordBytes)
	return true
}

// read consumes from the start until ctx is done or, if ends is set, up to those offsets.
func (r *recorder) read(ctx context.Context, id int, ends *[partitions]int64) {
	cl := r.cluster.Client(r, kgo.ConsumeTopics(historyTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.MetadataMinAge(100*time.Millisecond))
	invoke := r.clock.Add(1) // the client fetches ahead, so a poll's own start would be too late
	var next [partitions]int64
	for ctx.Err() == nil && (ends == nil || next != *ends) {
		cl.PollFetches(ctx).EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) == 0 {
				return
			}
			op := &history.Op{
				Kind: history.ReadCommitted, Client: id, Topic: p.Topic, Partition: p.Partition, Outcome: history.OK,
				Invoke: invoke, Return: r.clock.Add(1), Offset: next[p.Partition], Final: ends != nil,
			}
			for _, rec := range p.Records {
				op.End = rec.Offset + 1
				if !rec.Attrs.IsControl() {
					op.Records = append(op.Records, history.Record{
						Offset: rec.Offset, Value: history.ParseValue(rec.Value),
					})
				}
			}
			next[p.Partition] = op.End
			r.add(op)
		})
	}
}

// stableEnds waits until no transaction is open, and returns the end offsets.
func (r *recorder) stableEnds() *[partitions]int64 {
	adm, ends := kadm.NewClient(r.cluster.Client(r)), new([partitions]int64)
	target.Until(r, timeout, "all transactions to end", func() bool {
		open, err := adm.ListTransactions(r.Context(), nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
		stable, _ := adm.ListCommittedOffsets(r.Context(), historyTopic)
		latest, _ := adm.ListEndOffsets(r.Context(), historyTopic)
		for p := range int32(partitions) {
			ends[p] = latest[historyTopic][p].Offset
			if ends[p] <= 0 || ends[p] != stable[historyTopic][p].Offset {
				return false
			}
		}
		return err == nil && len(open) == 0
	})
	return ends
}

func (r *recorder) check() process.Result {
	var text bytes.Buffer
	target.Must(r.T, history.Write(&text, r.ops))
	file := filepath.Join(r.TempDir(), "history.ndjson")
	target.Must(r.T, os.WriteFile(file, text.Bytes(), 0o600))
	return process.Run(r, timeout, highwater, "check", file, "--moved")
}

func TestNightly_HistoryUnderKills(t *testing.T) {
	nightly(t)
	const rounds, bytesPerRound, memoryLimit = 6, 200 << 20, 1 << 30
	r := &recorder{T: t, cluster: target.Highwater(t, highwater, 3, "log.segment.bytes=33554432")}
	r.cluster.CreateTopic(t, historyTopic, partitions)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	for id := range writers {
		clients.Go(func() { r.write(ctx, id) })
	}
	clients.Go(func() { r.read(ctx, writers, nil) })
	commit := func(n int64) {
		goal := r.committed.Load() + n
		target.Until(r, timeout, "commits", func() bool { return r.committed.Load() >= goal })
	}
	checkMemory := func(i int) {
		_, peak := process.Memory(t, r.cluster.Nodes[i].PID())
		t.Logf("%d MiB committed: broker %d peaked at %d MiB", r.committed.Load()>>20, i+1, peak>>20)
		if peak > memoryLimit {
			t.Errorf("the limit is %d MiB", memoryLimit>>20)
		}
	}
	for round := range rounds {
		commit(bytesPerRound * 9 / 10)
		checkMemory(round % 3)
		r.cluster.Nodes[round%3].Kill(t)
		commit(bytesPerRound / 10)
		r.cluster.Nodes[round%3].Start(t)
	}
	stop()
	clients.Wait()
	scan, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	r.read(scan, writers+1, r.stableEnds())
	target.Must(t, scan.Err())
	for i := range r.cluster.Nodes {
		checkMemory(i)
	}
	result := r.check()
	t.Log(result.Stdout, result.Stderr)
	if result.Code != 0 {
		t.Fatalf("highwater check: exit code %d", result.Code)
	}
	for _, op := range r.ops {
		if op.Kind == history.Transaction && op.Outcome == history.OK {
			op.Outcome = history.Fail
			break
		}
	}
	if code := r.check().Code; code != 11 {
		t.Errorf("history with an aborted read: got exit code %d, want 11", code)
	}
}
