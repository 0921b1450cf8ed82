package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// compactionChecker checks compacted partitions against everything that their leaders appended.
//
// A leader epoch and an offset identify a record, and each record links to the one before it in its leader's log. The
// last batch of any replica or response therefore leads to its whole uncompacted history.
type compactionChecker struct {
	codec      *kafka.Codec
	partitions map[event.TP]*keyedHistory     // never iterated
	byID       map[partitionKey]*keyedHistory // by topic ID in hex; never iterated
	ends       map[*log.Log]int64             // log end offsets after the last step; never iterated
}

// keyedHistory is what was appended to one partition. Its maps are never iterated.
type keyedHistory struct {
	records  map[recordID]*keyedRecord
	latest   map[string]int64       // highest offset of each key, in any epoch
	served   map[int64]*keyedRecord // records that a consumer received or skipped, and their predecessors
	byOffset map[int64][]*keyedRecord
	// transactional means that the latest record of a key may be aborted or a marker. The property lost-transaction
	// then replaces latest-value and compacted-reads.
	transactional bool
}

type recordID struct {
	epoch  int32
	offset int64
}

type keyedRecord struct {
	offset, timestamp int64
	key               string
	tombstone         bool
	checksum          uint32
	value             history.Value
	previous          *keyedRecord // nil at the start of the leader's log
}

func newCompactionChecker() *compactionChecker {
	return &compactionChecker{
		codec: kafka.NewCodec(kafka.Limits{}), partitions: map[event.TP]*keyedHistory{},
		byID: map[partitionKey]*keyedHistory{}, ends: map[*log.Log]int64{},
	}
}

// decode returns the records of b.
func (c *compactionChecker) decode(b record.Batch) (list []keyedRecord, err error) {
	if err := record.Verify(b); err != nil {
		return nil, err
	}
	data, err := c.codec.Inflate(b, nil)
	if err != nil {
		return nil, err
	}
	err = b.WalkStored(data, func(r *record.Record) error {
		timestamp := b.BaseTimestamp() + r.TimestampDelta
		if b.LogAppendTime() {
			timestamp = b.MaxTimestamp()
		}
		list = append(list, keyedRecord{
			offset: b.BaseOffset() + int64(r.Index), timestamp: timestamp, key: string(r.Key),
			tombstone: r.Value == nil, checksum: record.Checksum(r.Encoded), value: workload.KeyedValue(r),
		})
		return nil
	})
	return list, err
}

// onStepped records the batches that a node has just appended as leader.
func (c *compactionChecker) onStepped(w *world.World, node int) violation {
	for held := range w.Replicas(node) {
		if !held.Replica.Assignment().Limits.Compacted {
			continue
		}
		from := c.ends[held.Log]
		c.ends[held.Log] = held.Log.End()
		if held.Replica.Role() != replica.Leader || held.Log.LastEpoch() != held.Replica.Epoch() {
			continue
		}
		epochs := held.Log.Epochs()
		for from = max(from, epochs[len(epochs)-1].Start); from < held.Log.End(); {
			b := held.Buffered(from)
			if err := c.record(&held, b); err != nil {
				return violated(property.CompactionSubsequence, "%s: appended an invalid batch at %d: %v", held.TP,
					from, err)
			}
			from = b.NextOffset()
		}
	}
	return violation{}
}

func (c *compactionChecker) record(held *shard.ReplicaView, b record.Batch) error {
	h := c.partitions[held.TP]
	if h == nil {
		h = &keyedHistory{
			records: map[recordID]*keyedRecord{}, latest: map[string]int64{}, served: map[int64]*keyedRecord{},
			byOffset: map[int64][]*keyedRecord{},
		}
		c.partitions[held.TP] = h
		c.byID[partitionKey{held.TP.Topic.String(), held.TP.Partition}] = h
	}
	h.transactional = h.transactional || b.Transactional()
	list, err := c.decode(b)
	for i := range list {
		r := &list[i]
		r.previous = h.before(held.Log, r.offset)
		h.records[recordID{b.LeaderEpoch(), r.offset}] = r
		h.byOffset[r.offset] = append(h.byOffset[r.offset], r)
		h.latest[r.key] = max(h.latest[r.key], r.offset)
	}
	return err
}

// before returns the record that precedes offset in the history of l, or nil.
func (h *keyedHistory) before(l *log.Log, offset int64) *keyedRecord {
	for _, e := range slices.Backward(l.Epochs()) {
		if e.Start < offset {
			return h.records[recordID{e.Epoch, offset - 1}]
		}
	}
	return nil
}

// gapBefore returns the start of the run of offsets that ends at offset and that compaction may have removed. A fetch
// from there skips to offset, and so fails if that is damaged. h is nil for a partition that is not compacted.
func (h *keyedHistory) gapBefore(offset int64) int64 {
	removable := func(r *keyedRecord) bool { return r.tombstone || h.latest[r.key] > r.offset }
	for h != nil && slices.ContainsFunc(h.byOffset[offset-1], removable) {
		offset--
	}
	return offset
}

// match returns the records of the history that the batches in data hold, by offset, and the last of them. It fails
// unless they are unchanged and in order (compaction-subsequence). Batches below offset from are ignored.
func (c *compactionChecker) match(h *keyedHistory, data []byte, from int64) (
	present map[int64]*keyedRecord, last *keyedRecord, err error,
) {
	present = map[int64]*keyedRecord{}
	for len(data) > 0 {
		var b record.Batch
		b, data, err = record.Parse(data)
		if err != nil {
			return nil, nil, err
		}
		if b.NextOffset() <= from {
			continue
		}
		list, err := c.decode(b)
		if err != nil {
			return nil, nil, err
		}
		for _, got := range list {
			want := h.records[recordID{b.LeaderEpoch(), got.offset}]
			if want == nil || want.checksum != got.checksum || want.timestamp != got.timestamp ||
				last != nil && got.offset <= last.offset {
				return nil, nil, fmt.Errorf("has record %+v, expected %+v in offset order", got, want)
			}
			present[got.offset], last = want, want
		}
	}
	return present, last, nil
}

// onFetch checks that a response skips only tombstones and records that have a successor (compacted-reads).
func (c *compactionChecker) onFetch(w *world.World, node int, req *event.Fetch, resp *event.FetchReply) violation {
	about := resp.Named
	if about == nil {
		about = req.Partitions
	}
	for i := range resp.Partitions {
		if len(resp.Partitions[i].Records) == 0 {
			continue
		}
		tp := event.TP{Topic: about[i].ID, Partition: about[i].Partition}
		if t := w.Image(node).TopicNamed(about[i].Name); tp.Topic.IsZero() && t != nil {
			tp.Topic = t.ID
		}
		if h := c.partitions[tp]; h != nil {
			if f := c.checkResponse(h, slices.Concat(resp.Partitions[i].Records...), about[i].Offset); f.text != "" {
				f.text = fmt.Sprintf("fetch of %s from offset %d on node %d %s", tp, about[i].Offset, node, f.text)
				return f
			}
		}
	}
	return violation{}
}

func (c *compactionChecker) checkResponse(h *keyedHistory, data []byte, from int64) violation {
	present, last, err := c.match(h, data, from)
	if err != nil {
		return violation{property.CompactionSubsequence, err.Error()}
	}
	for b := record.Batch(data); len(b) > 0; b = b[b.Size():] {
		if b.Count() == 0 {
			return violated(property.CompactedReads, "has an empty batch at offset %d", b.BaseOffset())
		}
		last = h.records[recordID{b.LeaderEpoch(), b.NextOffset() - 1}]
	}
	for r := last; r != nil; r = r.previous {
		h.served[r.offset] = r
		if r.offset >= from && present[r.offset] != r && !r.tombstone && h.latest[r.key] == r.offset &&
			!h.transactional {
			return violated(property.CompactedReads, "skips offset %d, the latest value of key %q", r.offset, r.key)
		}
	}
	return violation{}
}

// onStopped checks the files of every complete, undamaged replica.
func (c *compactionChecker) onStopped(w *world.World) violation {
	for node := range w.Plan().Header.NodeCount() {
		for held := range w.Replicas(node) {
			h := c.partitions[held.TP]
			if h == nil || len(held.Damage) > 0 || w.Damage().Affects(held.TP) || w.UncleanElected(held.TP) ||
				held.Log.Compaction().Rewritten > held.Log.End() {
				continue
			}
			if f := c.checkReplica(h, held.Log, readLogFiles(w, node, held.TP, held.Log)); f.text != "" {
				f.text = fmt.Sprintf("%s on node %d %s", held.TP, node, f.text)
				return f
			}
		}
	}
	return violation{}
}

// readLogFiles returns the contents of a partition's segment files, without most records below the log start offset,
// which may be corrupt. A file that a clean stop should have removed shows up as repeated offsets.
func readLogFiles(w *world.World, node int, tp event.TP, l *log.Log) (data []byte) {
	for _, info := range w.Disk(node).Files() {
		if f := info.File; f.Kind == event.FileSegment && f.TP() == tp {
			image, _ := w.Disk(node).Image(f)
			data = append(data, image...)
		}
	}
	_, pos := l.Locate(l.Start())
	return data[min(pos, int64(len(data))):]
}

// checkReplica checks that replaying data gives each key the same value as replaying the history of l (latest-value).
func (c *compactionChecker) checkReplica(h *keyedHistory, l *log.Log, data []byte) violation {
	present, _, err := c.match(h, data, l.Start())
	if err != nil {
		return violation{property.CompactionSubsequence, err.Error()}
	}
	newest := map[string]*keyedRecord{}
	for r := h.before(l, l.End()); r != nil && r.offset >= l.Start(); r = r.previous {
		n, has := newest[r.key], present[r.offset] != nil
		switch {
		case has && present[r.offset] != r:
			return violated(property.CompactionSubsequence, "has a record of the wrong leader epoch at offset %d",
				r.offset)
		case !has && r.offset == l.End()-1:
			return violated(property.LatestValue, "lacks its last record, %d, so no consumer reaches the end", r.offset)
		case h.transactional:
		case n == nil && !has && !r.tombstone:
			return violated(property.LatestValue, "lacks offset %d, the latest value of key %q", r.offset, r.key)
		case n == nil:
			newest[r.key] = r
		case has && !r.tombstone && present[n.offset] == nil:
			return violated(property.LatestValue,
				"has key %q at offset %d, but not the tombstone at %d that deleted it", r.key, r.offset, n.offset)
		}
	}
	return violation{}
}

// fillGaps puts the records that compaction removed back into the fetches of a history, so that the history checkers
// apply unchanged. onFetch has checked that they were removable.
func (c *compactionChecker) fillGaps(ops []*history.Op) {
	for _, op := range ops {
		h := c.byID[partitionKey{op.TopicID, op.Partition}]
		for i := range op.Records {
			if r := &op.Records[i]; r.Value == workload.Removed && h != nil && h.served[r.Offset] != nil {
				r.Value = h.served[r.Offset].value
			}
		}
	}
}
