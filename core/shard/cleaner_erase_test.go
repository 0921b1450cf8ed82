package shard

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// deadlineCase is a compacted topic that shares retained chunks with a data topic.
type deadlineCase struct {
	topic    string
	maxLagMs int64
	deletion bool // a user deletes some of its records
	erased   bool
}

// check overwrites a key of the topic, and returns an error unless the old value is erased exactly if c.erased is set,
// and the data topic is copied only then.
func (c deadlineCase) check(t *testing.T) error {
	r := newHarness(t)
	r.cfg.MaxChunks, r.cfg.CheckpointAt, r.cfg.EraseAfter = 10, 40, event.Second
	r.cfg.Retain = store.RetainConfig{MaxRanges: 1000, Percent: 5, Slack: 1 << 30, MaxAge: event.Second}
	r.cleaner = CleanerConfig{Backoff: event.Second, MapBytes: 1 << 20}
	r.boot()
	data, compacted := r.assignment(0), r.assignment(1)
	data.Limits.SegmentBytes = 64 << 20
	compacted.Name, compacted.Limits.Compacted, compacted.Limits.SegmentBytes = c.topic, true, 4096
	compacted.Limits.Compaction = event.CompactionPolicy{MaxLagMs: c.maxLagMs, DeleteRetentionMs: math.MaxInt64}
	assign := &event.ShardAssign{Full: true, BrokerEpoch: r.broker, Assign: []event.Assignment{data, compacted}}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: assign})
	r.drainAndSeal()

	seq := uint64(0)
	produce := func(topic int, key string, value []byte) {
		w := record.NewBuilder()
		w.Add(1000, []byte(key), value)
		seq++
		r.produce(1, seq, -1, w.Build(), topic)
		r.drainIO()
	}
	old := []byte("the value that is superseded")
	for i := range 300 {
		produce(0, "", make([]byte, 20_000))
		if i == 150 {
			produce(1, "key", old)
		}
	}
	produce(1, "key", []byte("the new value"))
	if c.deletion {
		produce(1, event.ErasureKey, nil)
	}
	for range 3 {
		produce(1, "other", make([]byte, 3000))
	}
	for range 200 {
		r.wait(100 * event.Millisecond)
		r.drainIO()
	}

	found := false
	for _, f := range r.disk.list() {
		found = found || bytes.Contains(r.disk.files[f], old)
	}
	s := r.s.Stats()
	if s.Cleaner.RecordsRemoved == 0 || found == c.erased || (s.Store.Retained.Moved > 0) != c.erased {
		return fmt.Errorf("%+v: %d records were removed, the old value remains: %t, and the chunks have %+v",
			c, s.Cleaner.RecordsRemoved, found, s.Store.Retained)
	}
	return nil
}

func TestCleaner_CompactsAQuietInternalTopicWithinADay(t *testing.T) {
	r := newHarness(t)
	r.cleaner = CleanerConfig{
		Backoff: 3600 * event.Second, MapBytes: 1 << 20,
		HasDeletions: func(topic string) bool { return topic == "internal" },
	}
	r.boot()
	assign := &event.ShardAssign{Full: true, BrokerEpoch: r.broker}
	for i, name := range []string{"internal", "users"} {
		a := r.assignment(i)
		a.Name, a.Limits.Compacted, a.Limits.SegmentBytes = name, true, 64<<20
		a.Limits.Compaction = event.CompactionPolicy{
			MaxLagMs: math.MaxInt64, DeleteRetentionMs: math.MaxInt64, MinDirtyPermille: 500,
		}
		assign.Assign = append(assign.Assign, a)
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: assign})
	r.drainAndSeal()
	for i, value := range [][]byte{[]byte("deleted"), []byte("kept"), nil, nil} {
		w := record.NewBuilder()
		w.Add(1_000_000, []byte("key"), value)
		r.produce(1, uint64(i+1), -1, w.Build(), i%2)
		r.drainIO()
	}
	for hour := 1; hour <= 28; hour++ {
		r.wait(3600 * event.Second)
		r.drainIO()
		if removed := r.s.Stats().Cleaner.RecordsRemoved; hour == 23 && removed != 0 || hour == 28 && removed != 1 {
			t.Errorf("after %d hours, %d records are removed", hour, removed)
		}
	}
}

var deletedGroup = deadlineCase{topic: event.OffsetsTopic, maxLagMs: math.MaxInt64, deletion: true, erased: true}

func TestCleaner_CoordinatorsMakeNoShardCopyOtherTopics(t *testing.T) {
	for _, c := range []deadlineCase{
		{topic: event.OffsetsTopic, maxLagMs: math.MaxInt64},
		{topic: event.TransactionsTopic, maxLagMs: math.MaxInt64},
		{topic: event.OffsetsTopic, maxLagMs: 1 << 40, erased: true},
		{topic: "users", maxLagMs: math.MaxInt64, erased: true},
		deletedGroup,
	} {
		if err := c.check(t); err != nil {
			t.Error(err)
		}
	}
}
