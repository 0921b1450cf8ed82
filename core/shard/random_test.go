package shard

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// clientModel tracks which batch clients have seen at each offset, through acknowledgements or reads. Batches are
// identified by CRC, which does not cover the offset or leader epoch.
type clientModel struct {
	r       *harness
	seen    map[int]map[int64]uint32  // topic -> base offset -> checksum
	end     map[int]int64             // end of everything acknowledged or read
	open    map[uint64]produceRequest // produce requests without a response, by request sequence number
	seq     uint64
	next    map[int]int32 // next producer sequence number, by topic
	low     map[int]int64 // last reported log start offset
	maxTrim map[int]int64 // highest requested log start offset
	trims   map[uint64]trimRequest
}

// trimRequest is one DeleteRecords request.
type trimRequest struct {
	topic  int
	offset int64
}

// produceRequest is the content of one produce request.
type produceRequest struct {
	topics []int
	batch  record.Batch
	acks   int16
}

// observe records a batch at its offset, and fails if a different batch was seen there.
func (b *clientModel) observe(topic int, batch record.Batch) error {
	base := batch.BaseOffset()
	if was, known := b.seen[topic][base]; known && was != batch.CRC() {
		return fmt.Errorf("topic %d: two different batches at offset %d", topic, base)
	}
	b.seen[topic][base] = batch.CRC()
	b.end[topic] = max(b.end[topic], batch.NextOffset())
	return nil
}

// checkResponses checks everything the shard has sent since the last call.
func (b *clientModel) checkResponses() error {
	for _, e := range b.r.take() {
		switch m := e.Body.(type) {
		case *event.ShardProduced:
			req, known := b.open[e.RequestID.Seq]
			if !known {
				return fmt.Errorf("request %d got two responses", e.RequestID.Seq)
			}
			delete(b.open, e.RequestID.Seq)
			for i, r := range m.Results {
				if r.Code != event.CodeNone || req.acks == 0 {
					continue
				}
				batch := append(record.Batch(nil), req.batch...)
				batch.Stamp(r.BaseOffset, 0)
				if err := b.observe(req.topics[i], batch); err != nil {
					return fmt.Errorf("acknowledged: %w", err)
				}
			}
		case *event.ShardDeletedRecords:
			req, known := b.trims[e.RequestID.Seq]
			if !known {
				return fmt.Errorf("request %d got two responses", e.RequestID.Seq)
			}
			delete(b.trims, e.RequestID.Seq)
			switch r := m.Results[0]; {
			case r.Code != event.CodeNone:
			case r.LowWatermark < max(req.offset, b.low[req.topic]) || r.LowWatermark > b.maxTrim[req.topic]:
				return fmt.Errorf(
					"topic %d: got log start %d; requested %d, highest requested %d, previously reported %d",
					req.topic, r.LowWatermark,
					req.offset, b.maxTrim[req.topic], b.low[req.topic])
			default:
				b.low[req.topic] = r.LowWatermark
			}
		case *event.ShardData:
			for i, r := range m.Results {
				if err := b.checkRead(m.Index[i], &r); err != nil {
					return err
				}
			}
		}
		if e.Op == event.OpHalt {
			return fmt.Errorf("halt: %s", e.Text)
		}
	}
	return nil
}

// checkRead checks that the fetched batches are intact, contiguous, below the high watermark and consistent with
// earlier observations.
func (b *clientModel) checkRead(topic int, r *event.FetchPartitionReply) error {
	if r.Code != event.CodeNone {
		return nil
	}
	next := int64(-1)
	for _, rest := range r.Records {
		for len(rest) > 0 {
			batch, more, err := record.Parse(rest)
			if err == nil {
				err = record.Verify(batch)
			}
			switch {
			case err != nil:
				return err
			case next >= 0 && batch.BaseOffset() != next:
				return fmt.Errorf("topic %d: got batch at offset %d, want %d", topic, batch.BaseOffset(), next)
			case batch.NextOffset() > r.HighWatermark:
				return fmt.Errorf("topic %d: batch ends at %d, beyond high watermark %d",
					topic, batch.NextOffset(), r.HighWatermark)
			}
			if err := b.observe(topic, batch); err != nil {
				return fmt.Errorf("read: %w", err)
			}
			next, rest = batch.NextOffset(), more
		}
	}
	return nil
}

func (b *clientModel) produce(t *rapid.T) {
	topic := rapid.IntRange(1, 2).Draw(t, "topic")
	topics := []int{topic}
	pid := int64(-1)
	if rapid.IntRange(0, 3).Draw(t, "idempotent") == 0 {
		pid = int64(topic)
	} else if rapid.Bool().Draw(t, "both") {
		topics = []int{1, 2}
	}
	n := rapid.IntRange(1, 3).Draw(t, "records")
	size := rapid.SampledFrom([]int{1, 10, 100, 5_000, 9_000}).Draw(t, "size")
	batch := batch(n, size, pid, b.next[topic])
	if pid >= 0 {
		b.next[topic] += int32(n)
	}
	// Give each batch a unique timestamp, so that swapped batches are detected.
	b.seq++
	batch.SetMaxTimestamp(int64(b.seq))
	acks := rapid.SampledFrom([]int16{-1, -1, 0, 1}).Draw(t, "acks")
	b.open[b.seq] = produceRequest{topics, batch, acks}
	b.r.produce(1, b.seq, acks, batch, topics...)
}

func (b *clientModel) trim(t *rapid.T) {
	topic := rapid.IntRange(1, 2).Draw(t, "topic")
	b.seq++
	x := trimRequest{topic, rapid.Int64Range(0, b.end[topic]+1).Draw(t, "start")}
	b.trims[b.seq], b.maxTrim[topic] = x, max(b.maxTrim[topic], x.offset)
	b.r.message(3, b.seq, &event.ShardDeleteRecords{
		Deadline: b.r.now + 10*event.Second, Index: []int{0}, TP: []event.TP{partitionOf(topic)},
		Items: []event.DeleteRecordsPartition{{Offset: x.offset}},
	})
}

func (b *clientModel) fetch(t *rapid.T) {
	topic := rapid.IntRange(1, 2).Draw(t, "topic")
	from := int64(0)
	if b.end[topic] > 0 {
		from = rapid.Int64Range(0, b.end[topic]).Draw(t, "offset")
	}
	b.seq++
	b.r.message(2, b.seq, &event.ShardRead{Items: []event.ShardGrant{{
		Item:  event.ShardFetchItem{Index: topic, TP: partitionOf(topic), CurrentEpoch: -1, Offset: from},
		Bytes: int64(rapid.IntRange(1, 60_000).Draw(t, "bytes")), Whole: true,
	}}})
}

// Randomly produces, fetches, deletes records and kills a shard with a real store. Batches that were acknowledged or
// read keep their offsets, reads are contiguous and below the high watermark, no request gets two responses, reported
// log start offsets never regress, and every acknowledged record that was not deleted is readable at the end.
func TestShard_RandomOperationsWithKills(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := &clientModel{
			r: newHarness(t), seen: map[int]map[int64]uint32{1: {}, 2: {}}, end: map[int]int64{},
			open: map[uint64]produceRequest{}, next: map[int]int32{}, low: map[int]int64{}, maxTrim: map[int]int64{},
			trims: map[uint64]trimRequest{},
		}
		b.r.out.Probing = false
		b.restart()
		for range rapid.IntRange(10, 80).Draw(t, "steps") {
			switch rapid.SampledFrom(weightedActions).Draw(t, "what") {
			case "produce":
				b.produce(t)
			case "fetch":
				b.fetch(t)
			case "trim":
				b.trim(t)
			case "disk":
				for range min(rapid.IntRange(1, 9).Draw(t, "completions"), len(b.r.done)) {
					ev := b.r.done[0]
					b.r.done = b.r.done[1:]
					b.r.step(ev)
				}
			case "turn":
				b.r.more = !b.r.more
			case "wait":
				b.r.wait(event.Time(rapid.IntRange(1, 3000).Draw(t, "ms")) * event.Millisecond)
			case "kill":
				b.restart()
			}
			if err := b.checkResponses(); err != nil {
				t.Fatal(err)
			}
		}
		b.r.more = false
		b.r.wait(event.Millisecond)
		b.r.drainIO()
		b.r.wait(20 * event.Second)
		b.r.drainIO()
		if err := b.checkResponses(); err != nil {
			t.Fatal(err)
		}
		if n := len(b.open) + len(b.trims); n > 0 {
			t.Fatalf("%d requests got no response", n)
		}
		b.restart()
		for n := 1; n <= 2; n++ {
			start := b.r.s.store.Get(partitionOf(n)).Log().Start()
			if start < b.low[n] || start > b.maxTrim[n] {
				t.Fatalf("topic %d: got log start %d, want between %d and %d", n, start, b.low[n], b.maxTrim[n])
			}
			for at := start; at < b.end[n]; at = b.r.readFrom(t, b, n, at) {
			}
		}
	})
}

var weightedActions = []string{
	"produce", "produce", "produce", "produce", "fetch", "fetch", "disk", "disk", "disk", "turn", "wait", "kill",
	"trim",
}

// restart kills and restarts the shard. Outstanding requests never get a response.
func (b *clientModel) restart() {
	clear(b.open)
	clear(b.trims)
	b.next = map[int]int32{}
	b.r.more = false
	b.r.boot()
	b.r.assign(true, 1, 2)
	b.r.drainIO()
	b.r.take()
	for n := 1; n <= 2; n++ { // use a fresh sequence range in each incarnation
		b.next[n] = int32(b.r.broker) * 1_000_000
	}
}

// readFrom reads topic n from offset at and returns the offset after the last batch read.
func (r *harness) readFrom(t *rapid.T, b *clientModel, n int, at int64) int64 {
	b.seq++
	r.message(2, b.seq, &event.ShardRead{Items: []event.ShardGrant{{
		Item: event.ShardFetchItem{Index: n, TP: partitionOf(n), CurrentEpoch: -1, Offset: at}, Bytes: 1 << 20,
		Whole: true,
	}}})
	r.drainIO()
	sent := r.take()
	data, ok := sent[len(sent)-1].Body.(*event.ShardData)
	if !ok || data.Results[0].Code != event.CodeNone || len(data.Results[0].Records) == 0 {
		t.Fatalf("topic %d: no records at offset %d, want records up to %d: %s",
			n, at, b.end[n], render(&sent[len(sent)-1]))
	}
	if err := b.checkRead(n, &data.Results[0]); err != nil {
		t.Fatal(err)
	}
	last := data.Results[0].Records[len(data.Results[0].Records)-1]
	next := at
	for len(last) > 0 {
		batch, rest, err := record.Parse(last)
		if err != nil {
			t.Fatal(err)
		}
		next, last = batch.NextOffset(), rest
	}
	return next
}
