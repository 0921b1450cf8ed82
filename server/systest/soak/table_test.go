package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// table is a compacted topic, and the state that it must have.
type table struct {
	stream
	latest map[string]int64 // the offset of each key that is not deleted
}

// startTable alternates between updating and deleting keys, and reading the whole topic.
func (s *soak) startTable() *table {
	tb := &table{stream: stream{topic: "table", size: 500}, latest: map[string]int64{}}
	s.createTopic(tb.topic, "cleanup.policy=compact segment.ms=20000 min.cleanable.dirty.ratio=0.1 "+
		"compression.type=zstd delete.retention.ms=%d", s.retention())
	cl := s.connect("app", scanOptions...)
	s.Cleanup(cl.Close)
	written, checked := s.newCounter(tb.topic), time.Now()
	s.writers.repeat(tb.topic, 2*tick, func(ctx context.Context) error {
		var records []*kgo.Record
		for range 40 {
			key := int32(rand.ExpFloat64() * 500) // rare keys keep their values and tombstones for long
			p := key % partitions
			r := &kgo.Record{Topic: tb.topic, Partition: p, Key: fmt.Append(nil, key)}
			delete(tb.latest, string(r.Key))
			if rand.N(5) > 0 {
				r.Value, tb.latest[string(r.Key)] = tb.value(p, tb.sent[p]), tb.sent[p]
			}
			tb.sent[p]++
			records = append(records, r)
			written.add()
		}
		if err := cl.ProduceSync(s.ctx, records...).FirstErr(); err != nil || time.Since(checked) < 30*time.Second {
			return err
		}
		checked = time.Now()
		_, err := tb.verify(ctx, cl, tb.topic)
		return err
	})
	return tb
}

// verify reads the table or a copy of it, compares it with tb.latest, and returns the number of records.
func (tb *table) verify(ctx context.Context, cl *kgo.Client, topic string) (records int, err error) {
	got := map[string]int64{}
	err = scan(ctx, cl, topic, offsets{}, tb.sent, func(r *kgo.Record) error {
		records++
		delete(got, string(r.Key))
		if r.Value == nil {
			return nil
		}
		got[string(r.Key)] = r.Offset
		return tb.check(r, r.Offset)
	})
	if err != nil {
		return 0, err
	}
	for key, want := range tb.latest {
		if offset, ok := got[key]; !ok || offset != want {
			err = errors.Join(err, fmt.Errorf("key %s lacks its latest value, at offset %d", key, want))
		}
		delete(got, key)
	}
	if len(got) > 0 {
		err = errors.Join(err, fmt.Errorf("deleted keys have values, at these offsets: %v", got))
	}
	return records, err
}
