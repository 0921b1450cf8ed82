package mirror

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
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

// history adds the contents of batches to the source's ledger. It is never iterated.
type history map[*ledger.Batch][]entry

func (h history) onAppend(_ *cluster.Cluster, a ledger.Append) {
	if a.Batch != nil && h[a.Batch] == nil && !metadata.InternalTopic(a.Replica.Partition.Name) {
		h[a.Batch] = entries(a.Data, 0)
	}
}

// branches returns the committed entries of each branch of p, the current one first. An entry's offset is its index.
func (h history) branches(p *ledger.Partition) (all [][]entry) {
	for _, b := range slices.Backward(p.Branches) {
		var list []entry
		for _, batch := range b.Committed {
			list = append(withGap(list, batch.Base), h[batch]...)
		}
		all = append(all, withGap(list, b.Start)) // An empty log may start inside a batch that its branch lacks.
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

// sourceLog returns the history of the partition that the target's topic copies, or nil.
func (r *run) sourceLog(at place) *ledger.Partition {
	if im := r.target.LatestImage(); im != nil && im.TopicNamed(at.topic) != nil {
		origin, _ := im.Origin(at.topic)
		return r.source.Ledger().History(event.TP{Topic: origin.Topic, Partition: at.partition})
	}
	return nil
}
