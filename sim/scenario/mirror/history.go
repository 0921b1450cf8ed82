package mirror

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// entry is a record or a transaction marker, in a form that is the same in both clusters.
type entry struct {
	offset, timestamp int64
	key, headers      string
	value             uint32 // a checksum
	tombstone         bool
	producer          int64 // of a transaction, or -1
	marker, commit    bool
}

// entries returns the records of a batch, from the given offset.
func entries(b record.Batch, from int64) (list []entry) {
	m, isMarker := b.Marker()
	_ = b.WalkStored(ledger.RecordsOf(b), func(r *record.Record) error { // a malformed record then counts as missing
		e := entry{
			offset: b.BaseOffset() + int64(r.Index), timestamp: b.BaseTimestamp() + r.TimestampDelta,
			key: string(r.Key), value: record.Checksum(r.Value), tombstone: r.Value == nil,
			producer: -1, marker: isMarker, commit: m.Commit,
		}
		if b.LogAppendTime() {
			e.timestamp = b.MaxTimestamp()
		}
		if b.Transactional() {
			e.producer = b.ProducerID() & (1<<48 - 1) // a mirror changes the upper bits
		}
		for key, value := range r.Headers() {
			e.headers += fmt.Sprintf("%q=%08x ", key, record.Checksum(value))
		}
		if e.offset >= from {
			list = append(list, e)
		}
		return nil
	})
	return list
}

// history adds the contents of batches to the source's ledger. Its maps are never iterated.
type history struct {
	contents map[*ledger.Batch][]entry
	logs     map[event.TP]*committedLog
}

// committedLog is the history of one partition of the source.
type committedLog struct {
	history   *history
	partition *ledger.Partition // nil until it has a replica
	deleted   int64             // the highest log start offset of any leader
	compacted bool              // at some time
	// starts is deleted for the leaders of each branch. An empty log may start inside a batch that its branch lacks.
	starts map[*ledger.Branch]int64
}

func newHistory() *history {
	return &history{contents: map[*ledger.Batch][]entry{}, logs: map[event.TP]*committedLog{}}
}

func (h *history) log(tp event.TP) *committedLog {
	if h.logs[tp] == nil {
		h.logs[tp] = &committedLog{history: h, starts: map[*ledger.Branch]int64{}}
	}
	return h.logs[tp]
}

func (h *history) onAppend(_ *cluster.Cluster, a ledger.Append) {
	if a.Batch != nil && h.contents[a.Batch] == nil && !metadata.InternalTopic(a.Replica.Partition.Name) {
		h.contents[a.Batch] = entries(a.Data, 0)
	}
}

func (h *history) onChange(_ *cluster.Cluster, c ledger.Change) {
	l := h.log(c.Replica.Partition.TP)
	l.partition = c.Replica.Partition
	l.compacted = l.compacted || c.Replica.Limits.Compacted
	if c.Replica.Role == replica.Leader {
		l.deleted = max(l.deleted, c.Replica.Visible)
		b := l.partition.BranchAt(c.Replica.Epoch)
		l.starts[b] = max(l.starts[b], c.Replica.Visible)
	}
}

// branches returns the committed entries of each branch, the current one first. An entry's offset is its index.
func (l *committedLog) branches() (all [][]entry) {
	if l.partition == nil {
		return [][]entry{nil}
	}
	for _, b := range slices.Backward(l.partition.Branches) {
		var list []entry
		for _, batch := range b.Committed {
			list = append(withGap(list, batch.Base), l.history.contents[batch]...)
		}
		all = append(all, withGap(list, l.starts[b]))
	}
	return all
}

// withGap extends list to offset end, with entries for records that have been deleted.
func withGap(list []entry, end int64) []entry {
	for offset := int64(len(list)); offset < end; offset++ {
		list = append(list, entry{offset: offset, producer: -1})
	}
	return list
}

// end returns the committed end of the current branch.
func (l *committedLog) end() int64 {
	if l.partition == nil {
		return 0
	}
	b := l.partition.Branches[len(l.partition.Branches)-1]
	return max(b.Committed.End(), l.starts[b])
}

// forked reports whether the partition has had an unclean election.
func (l *committedLog) forked() bool { return l.partition != nil && len(l.partition.Branches) > 1 }

// sourceLog returns the history of the partition that the target's topic copies, or nil.
func (r *run) sourceLog(at place) *committedLog {
	if im := r.target.LatestImage(); im != nil && im.TopicNamed(at.topic) != nil {
		origin, _ := im.Origin(at.topic)
		return r.history.log(event.TP{Topic: origin.Topic, Partition: at.partition})
	}
	return nil
}
