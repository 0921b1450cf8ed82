package mirroring

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/sim/world"
)

// entry is a record or a transaction marker, in a form that is the same in both clusters.
type entry struct {
	offset, timestamp   int64
	key, value, headers string
	tombstone           bool
	producer            int64 // of a transaction, or -1
	marker, commit      bool
}

// entries returns the records of an uncompressed batch, from the given offset.
func entries(b record.Batch, from int64) (list []entry) {
	m, isMarker := b.Marker()
	_ = b.WalkStored(b.Records(), func(r *record.Record) error { // a malformed record then counts as missing
		e := entry{
			offset: b.BaseOffset() + int64(r.Index), timestamp: b.BaseTimestamp() + r.TimestampDelta,
			key: string(r.Key), value: string(r.Value), tombstone: r.Value == nil,
			producer: -1, marker: isMarker, commit: m.Commit,
		}
		if b.LogAppendTime() {
			e.timestamp = b.MaxTimestamp()
		}
		if b.Transactional() {
			e.producer = b.ProducerID() & (1<<48 - 1) // a mirror changes the upper bits
		}
		for key, value := range r.Headers() {
			e.headers += fmt.Sprintf("%q=%q ", key, value)
		}
		if e.offset >= from {
			list = append(list, e)
		}
		return nil
	})
	return list
}

// history records what the source's leaders have committed. Its maps are never iterated.
type history struct {
	node     int // that is being stepped
	appended map[appendedBatch]record.Batch
	logs     map[event.TP]*committedLog
}

type appendedBatch struct {
	node int
	tp   event.TP
	base int64
}

// committedLog is the history of one partition. An entry's offset is its index.
type committedLog struct {
	entries   []entry
	abandoned [][]entry // what it was before each unclean election
	epoch     int32
	deleted   int64 // the highest offset below which a leader has deleted records
}

func newHistory() *history {
	return &history{appended: map[appendedBatch]record.Batch{}, logs: map[event.TP]*committedLog{}}
}

func (h *history) hooks() world.Hooks {
	return world.Hooks{
		Observer: h, OnEvent: func(_ *world.World, node int, _ *event.Event) { h.node = node }, OnStepped: h.onStepped,
	}
}

func (h *history) log(tp event.TP) *committedLog {
	if h.logs[tp] == nil {
		h.logs[tp] = &committedLog{}
	}
	return h.logs[tp]
}

// Stepped implements event.Observer.
func (*history) Stepped(*event.Event, []event.Effect) {}

// Applying implements event.Observer.
func (*history) Applying([]byte) {}

// Saved implements event.Observer.
func (*history) Saved(event.Machine, any) {}

// Expiring implements event.Observer.
func (*history) Expiring(event.TP, int64) {}

// Trimming implements event.Observer.
func (h *history) Trimming(tp event.TP, start int64) {
	h.log(tp).deleted = max(h.log(tp).deleted, start)
}

// Appending implements event.Observer.
func (h *history) Appending(tp event.TP, batch []byte) {
	h.appended[appendedBatch{h.node, tp, record.Batch(batch).BaseOffset()}] = slices.Clone(batch)
}

func (h *history) onStepped(w *world.World, node int) {
	for held := range w.Replicas(node) {
		a := held.Replica.Assignment()
		if held.Replica.Role() != replica.Leader || metadata.InternalTopic(a.Name) {
			continue
		}
		l := h.log(held.TP)
		if a.LeaderEpoch < l.epoch {
			continue
		}
		if _, start, _ := held.Replica.EpochStart(); a.LeaderEpoch > l.epoch && a.Recovering && start < l.end() {
			l.abandoned, l.entries = append(l.abandoned, l.entries), slices.Clone(l.entries[:start])
		}
		for l.epoch = a.LeaderEpoch; l.end() < held.Replica.HighWatermark(); {
			l.entries = append(l.entries, entries(h.appended[appendedBatch{node, held.TP, l.end()}], 0)...)
		}
	}
}

func (l *committedLog) end() int64 { return int64(len(l.entries)) }

// sourceLog returns the history of the partition that the target's topic copies, or nil.
func (r *run) sourceLog(at place) *committedLog {
	if im := r.target.LatestImage(); im != nil && im.TopicNamed(at.topic) != nil {
		origin, _ := im.Origin(at.topic)
		return r.history.log(event.TP{Topic: origin.Topic, Partition: at.partition})
	}
	return nil
}
