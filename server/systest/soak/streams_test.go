package soak

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	partitions = 4
	tick       = 250 * time.Millisecond

	tiered    = "remote.storage.enable=true segment.bytes=4194304 local.retention.bytes=4194304"
	validated = "confluent.value.schema.validation=true schema.validation.mode=payload"
	schema    = `{"type":"record","name":"Event","fields":[{"name":"payload","type":"bytes"}]}`
)

// offsets has an offset or a record number for each partition.
type offsets [partitions]int64

// stream is a topic with one idempotent producer, so that record n of a partition must have offset n.
type stream struct {
	topic string
	size  int // average bytes in a record

	mu    sync.Mutex
	sent  offsets
	acked offsets
}

// value returns record n of a partition. It matches schema, which has ID 1.
func (st *stream) value(partition int32, n int64) []byte {
	payload := history.NewValue(int(partition), uint64(n)).Append(nil, st.size/2+int(n*7919)%st.size)
	return append(binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(len(payload))), payload...)
}

// check returns an error unless r is record n of its partition.
func (st *stream) check(r *kgo.Record, n int64) error {
	if !bytes.Equal(r.Value, st.value(r.Partition, n)) {
		return fmt.Errorf("%s-%d has %.24q at offset %d, want record %d", r.Topic, r.Partition, r.Value, r.Offset, n)
	}
	return nil
}

// reached returns an error unless every record that was sent is acknowledged, and next is after the last of them.
func (st *stream) reached(reader string, next offsets) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if next != st.sent || st.acked != st.sent {
		return fmt.Errorf("%s is at %v, but %s was sent %v and has acknowledged %v", reader, next, st.topic, st.sent,
			st.acked)
	}
	return nil
}

// produce writes perTick records to every partition in each tick.
func (s *soak) produce(st *stream, perTick int, codec kgo.CompressionCodec) {
	cl := s.connect("app", kgo.ProducerBatchCompression(codec), kgo.MaxBufferedBytes(16<<20))
	s.Cleanup(cl.Close)
	s.writers.repeat(st.topic, tick, func(context.Context) error {
		for i := range int32(perTick * partitions) {
			p := i % partitions
			st.mu.Lock()
			n := st.sent[p]
			st.sent[p]++
			st.mu.Unlock()
			record := &kgo.Record{Topic: st.topic, Partition: p, Value: st.value(p, n)}
			cl.Produce(s.ctx, record, func(r *kgo.Record, err error) {
				if err != nil || r.Offset != n {
					s.fail(fmt.Errorf("record %d of %s-%d got offset %d and error %w", n, st.topic, p, r.Offset, err))
				}
				st.mu.Lock()
				defer st.mu.Unlock()
				st.acked[p]++
			})
		}
		return nil
	})
}

// poll returns the records that arrive within a second, and the first error that no fault may cause.
func poll(ctx context.Context, cl *kgo.Client) ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := cl.PollFetches(ctx)
	for _, e := range fetches.Errors() {
		// franz-go also reports a loss after markers in a new leader epoch;
		// see docs/findings/franz-go-false-data-loss.sh.
		// In these topics, the reader of output detects a real one.
		_, loss := errors.AsType[*kgo.ErrDataLoss](e.Err)
		if loss && e.Topic != "staged" && e.Topic != "output" || slices.ContainsFunc([]error{
			kerr.OffsetOutOfRange, kerr.CorruptMessage, kerr.SaslAuthenticationFailed, kerr.TopicAuthorizationFailed,
			kerr.GroupAuthorizationFailed, kerr.UnknownServerError,
		}, func(fatal error) bool { return errors.Is(e.Err, fatal) }) {
			return nil, fmt.Errorf("fetch %s-%d: %w", e.Topic, e.Partition, e.Err)
		}
	}
	return fetches.Records(), nil
}

// follow checks that a read_committed consumer of topic receives exactly the records of st, in order.
func (s *soak) follow(topic string, st *stream) {
	cl := s.connect("app", kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	s.Cleanup(cl.Close)
	var mu sync.Mutex
	var next offsets
	read := s.newCounter(topic)
	s.readers.repeat("reader of "+topic, tick, func(ctx context.Context) error {
		records, err := poll(ctx, cl)
		mu.Lock()
		defer mu.Unlock()
		for _, r := range records {
			if err := st.check(r, next[r.Partition]); err != nil {
				return err
			}
			next[r.Partition]++
			read.addIn(r.Partition)
		}
		return err
	})
	s.drained = append(s.drained, func() error {
		mu.Lock()
		defer mu.Unlock()
		return st.reached("the reader of "+topic, next)
	})
}

// bounds returns the start and end offsets of a topic.
func bounds(ctx context.Context, cl *kgo.Client, topic string) (starts, ends offsets, err error) {
	err = target.Retry(ctx, timeout, func() error {
		first, err1 := kadm.NewClient(cl).ListStartOffsets(ctx, topic)
		last, err2 := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
		for p := range int32(partitions) {
			starts[p], ends[p] = first[topic][p].Offset, last[topic][p].Offset
		}
		return errors.Join(err1, err2, first.Error(), last.Error())
	})
	return starts, ends, err
}

// scan passes each committed record and marker from starts up to ends to visit. cl must not be consuming.
func scan(
	ctx context.Context, cl *kgo.Client, topic string, starts, ends offsets, visit func(*kgo.Record) error,
) error {
	from := map[int32]kgo.Offset{}
	for p := range int32(partitions) {
		if starts[p] < ends[p] {
			from[p] = kgo.NewOffset().At(starts[p])
		}
	}
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: from})
	defer cl.PurgeTopicsFromConsuming(topic)
	for next, last := starts, time.Now(); next != ends; {
		records, err := poll(ctx, cl)
		for _, r := range records {
			next[r.Partition], last = min(r.Offset+1, ends[r.Partition]), time.Now()
			if r.Offset < ends[r.Partition] {
				err = errors.Join(err, visit(r))
			}
			if err != nil {
				break
			}
		}
		if err == nil && time.Since(last) > timeout {
			err = fmt.Errorf("a scan of %s is stuck at %v, before %v", topic, next, ends)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// scanOptions are the options of a client for scan.
var scanOptions = []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords()}

// startBulk writes 1.3 MB/s to a tiered topic, and reads both its end and, over a quota, random old records.
func (s *soak) startBulk() *stream {
	st := &stream{topic: "bulk", size: 16 << 10}
	s.createTopic(st.topic, "%s retention.ms=%d", tiered, max(s.retention(), s.duration.Milliseconds()/2))
	s.produce(st, 5, kgo.NoCompression())
	s.follow(st.topic, st)
	s.run(s.brokers[0], "quota set --user app --client-id cold consumer_byte_rate=20KB")
	read := s.newCounter("cold")
	s.writers.repeat("cold reader", 3*time.Second, func(ctx context.Context) error {
		starts, ends, err := bounds(ctx, s.admin, st.topic)
		p := rand.N(partitions)
		if err != nil || ends[p]-starts[p] < 10 {
			return err
		}
		from := ends
		from[p] = starts[p] + rand.N(ends[p]-starts[p]-5)
		ends[p] = from[p] + 5
		cl := s.connect("app", kgo.ClientID("cold"), kgo.FetchMaxPartitionBytes(128<<10))
		defer cl.Close()
		err = scan(ctx, cl, st.topic, from, ends, func(r *kgo.Record) error {
			read.add()
			return st.check(r, r.Offset)
		})
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if starts, _, err := bounds(ctx, s.admin, st.topic); err != nil || starts[p] > from[p] {
				return err // retention has deleted the records
			}
		}
		return err
	})
	return st
}

// startEvents writes 160 records per second to a topic with schema validation.
func (s *soak) startEvents() *stream {
	st := &stream{topic: "events", size: 1 << 10}
	s.registerSchema(st.topic)
	s.createTopic(st.topic, "%s segment.bytes=1048576 retention.ms=%d", validated, s.retention())
	s.produce(st, 10, kgo.Lz4Compression())
	return st
}

func (s *soak) registerSchema(topic string) {
	var registered struct{ ID int }
	s.abortOn(s.request(s.ctx, "admin", "/subjects/"+topic+"-value/versions", map[string]string{"schema": schema},
		http.StatusOK, &registered))
	if registered.ID != 1 {
		s.Fatalf("the schema has ID %d, want 1", registered.ID)
	}
}
