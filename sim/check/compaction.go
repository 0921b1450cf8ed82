package check

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/workload"
)

// compactionChecker checks compacted partitions against everything that their leaders appended.
//
// A leader epoch and an offset identify a record, and each record links to the one before it in its leader's log. The
// last batch of any replica or response therefore leads to its whole uncompacted history.
type compactionChecker struct {
	cl         *cluster.Cluster
	codec      *kafka.Codec
	partitions map[event.TP]*keyedHistory // never iterated
	topicIDs   map[string]event.UUID      // of the latest topic with each name; never iterated

	producersExpire bool // within the run
	compactsScratch bool // workload.ScratchTopic becomes compacted after it has got records
}

// keyedHistory is what was appended to one partition. Its maps are never iterated.
type keyedHistory struct {
	batches  *ledger.Partition
	records  map[recordID]*keyedRecord
	latest   map[string]int64         // highest offset of each key, in any epoch
	served   map[int64][]servedRecord // records that a consumer received or skipped, and their predecessors
	byOffset map[int64][]*keyedRecord
	appended map[*ledger.Batch]*keyedBatch
	newest   map[int64]*keyedBatch // of each producer, in any epoch
	branches []*keyedBranch
}

// servedRecord is a record, and the event number from which responses had it at its offset.
type servedRecord struct {
	*keyedRecord
	since uint64
}

type recordID struct {
	epoch  int32
	offset int64
}

type keyedRecord struct {
	offset, timestamp  int64
	key                string
	keyless, tombstone bool
	checksum           uint32
	value              history.Value
	batch              batchIdentity
	previous           *keyedRecord // nil at the start of the leader's log

	// What some branch has committed about the record; see keyedHistory.replay.
	committed, aborted, replaced bool
}

// batchIdentity is the part of a batch's header that compaction preserves.
type batchIdentity struct {
	base                   int64
	producer               event.Producer
	sequence               int32
	transactional, control bool
}

func identityOf(b record.Batch) batchIdentity {
	return batchIdentity{
		base: b.BaseOffset(), producer: event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()},
		sequence: b.BaseSequence(), transactional: b.Transactional(), control: b.Control(),
	}
}

// checkHeader checks that the header of b agrees with its records, which lookups by time and retention rely on.
func checkHeader(b record.Batch, records []keyedRecord) error {
	if len(records) == 0 {
		return nil
	}
	newest := slices.MaxFunc(records, func(x, y keyedRecord) int { return cmp.Compare(x.timestamp, y.timestamp) })
	if newest.timestamp != b.MaxTimestamp() {
		return fmt.Errorf("has a batch at offset %d with maximum timestamp %d, but its newest record has %d",
			b.BaseOffset(), b.MaxTimestamp(), newest.timestamp)
	}
	return nil
}

func newCompactionChecker(p *fault.Plan) *compactionChecker {
	return &compactionChecker{
		codec: kafka.NewCodec(kafka.Limits{}), partitions: map[event.TP]*keyedHistory{},
		topicIDs: map[string]event.UUID{}, producersExpire: p.Header.ProducerExpiryMs > 0,
		compactsScratch: slices.ContainsFunc(p.Ops, func(op fault.Op) bool { return op.Do == workload.DoCompact }),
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
			keyless: r.Key == nil, batch: identityOf(b),
		})
		return nil
	})
	return list, err
}

// onAppend records the keys of a batch that a leader appends.
func (c *compactionChecker) onAppend(cl *cluster.Cluster, a ledger.Append) {
	c.cl = cl
	p, b, compacted := a.Replica.Partition, a.Data, a.Replica.Limits.Compacted
	compactedLater := c.compactsScratch && p.Name == workload.ScratchTopic
	if a.Replica.Role != replica.Leader || !compacted && !compactedLater {
		return
	}
	h := c.partitions[p.TP]
	if h == nil {
		h = &keyedHistory{
			records: map[recordID]*keyedRecord{}, latest: map[string]int64{}, served: map[int64][]servedRecord{},
			byOffset: map[int64][]*keyedRecord{}, appended: map[*ledger.Batch]*keyedBatch{},
			newest: map[int64]*keyedBatch{}, batches: p,
		}
		c.partitions[p.TP] = h
		c.topicIDs[p.Name] = p.TP.Topic
	}
	list, err := c.decode(b)
	if err != nil {
		cl.Failf(property.CompactionSubsequence, "%s: appended an invalid batch at %d: %v", p, b.BaseOffset(), err)
	}
	previous := h.last(a.Replica.Path)
	for i := range list {
		r := &list[i]
		r.previous, previous = previous, r
		h.records[recordID{b.LeaderEpoch(), r.offset}] = r
		h.byOffset[r.offset] = append(h.byOffset[r.offset], r)
		h.latest[r.key] = max(h.latest[r.key], r.offset)
		if r.keyless && compacted {
			cl.Failf(property.ProduceResponse, "%s is compacted, but its leader appends a record without a key at "+
				"offset %d", p, r.offset)
		}
	}

	marker, _ := b.Marker()
	appended := &keyedBatch{header: a.Batch.Header, records: list, commits: marker.Commit}
	if earlier := h.newest[b.ProducerID()]; earlier != nil && earlier.header.Control() {
		earlier.superseded = true
	}
	h.appended[a.Batch], h.newest[b.ProducerID()] = appended, appended
}

// last returns the last record of a path, or nil.
func (h *keyedHistory) last(p ledger.Path) *keyedRecord {
	if len(p) == 0 {
		return nil
	}
	return h.records[recordID{p[len(p)-1].Epoch, p.End() - 1}]
}

// endsCutLog reports whether b was the last batch of a log that an unclean election has cut short. Compaction had
// preserved the last record of the longer log, not of this one.
func (h *keyedHistory) endsCutLog(b record.Batch) bool {
	appended := h.batches.Batch(b.LeaderEpoch(), b.NextOffset())
	return appended != nil && h.batches.WasCutAfter(appended.Path)
}

// endsCopy reports whether b is a filler that a mirror has appended, and that reaches the high watermark end.
func (h *keyedHistory) endsCopy(b record.Batch, end int64) bool {
	appended := h.batches.Batch(b.LeaderEpoch(), b.NextOffset())
	return appended != nil && appended.Header.IsFiller() && b.NextOffset() == end
}

// gapEnd returns the end of the run of offsets that starts at offset and that compaction may have removed. A fetch
// from offset skips to there, and so fails if that is damaged. h is nil for a partition that is not compacted.
func (h *keyedHistory) gapEnd(offset int64) int64 {
	removable := func(r *keyedRecord) bool { return r.tombstone || h.latest[r.key] > r.offset }
	for h != nil && slices.ContainsFunc(h.byOffset[offset], removable) {
		offset++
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
		if err := checkHeader(b, list); err != nil {
			return nil, nil, err
		}
		for _, got := range list {
			want := h.records[recordID{b.LeaderEpoch(), got.offset}]
			if want == nil || want.checksum != got.checksum || want.timestamp != got.timestamp ||
				last != nil && got.offset <= last.offset {
				return nil, nil, errors.New(pretty.Sprintf("has record %v, expected %v in offset order", got, want))
			}
			if got.batch != want.batch {
				return nil, nil, fmt.Errorf("has offset %d in a batch with the header %+v, expected %+v", got.offset,
					got.batch, want.batch)
			}
			present[got.offset], last = want, want
		}
	}
	return present, last, nil
}

// onFetch checks that a response skips only tombstones, markers and obsolete records (compacted-reads).
func (c *compactionChecker) onFetch(cl *cluster.Cluster, node int, req *event.Fetch, resp *event.FetchReply) violation {
	about := cluster.FetchedPartitions(req, resp)
	for i := range resp.Partitions {
		if len(resp.Partitions[i].Records) == 0 {
			continue
		}
		tp := event.TP{Topic: about[i].ID, Partition: about[i].Partition}
		if t := cl.Image(node).TopicNamed(about[i].Name); tp.Topic.IsZero() && t != nil {
			tp.Topic = t.ID
		} else if tp.Topic.IsZero() { // the topic was deleted after the records were read
			tp.Topic = c.topicIDs[about[i].Name]
		}
		if h := c.partitions[tp]; h != nil {
			cl.Count(property.CompactedReads, property.CompactionSubsequence)
			data := slices.Concat(resp.Partitions[i].Records...)
			end := resp.Partitions[i].HighWatermark
			if f := c.checkResponse(h, data, about[i].Offset, end, cl.Event()); f.Text != "" {
				f.Text = fmt.Sprintf("fetch of %s from offset %d on node %d %s", tp, about[i].Offset, node, f.Text)
				return f
			}
		}
	}
	return violation{}
}

// checkResponse checks the batches of a fetch at offset from, whose response has the high watermark end.
func (c *compactionChecker) checkResponse(h *keyedHistory, data []byte, from, end int64, now uint64) violation {
	present, last, err := c.match(h, data, from)
	if err != nil {
		return violation{Property: property.CompactionSubsequence, Text: err.Error()}
	}
	for b := record.Batch(data); len(b) > 0; b = b[b.Size():] {
		if b.Count() == 0 && !h.endsCutLog(b) && !h.endsCopy(b, end) {
			return violated(property.CompactedReads, "has an empty batch at offset %d", b.BaseOffset())
		}
		last = h.records[recordID{b.LeaderEpoch(), b.NextOffset() - 1}]
	}
	h.replay()
	for r := last; r != nil; r = r.previous {
		if list := h.served[r.offset]; len(list) == 0 || list[len(list)-1].keyedRecord != r {
			h.served[r.offset] = append(list, servedRecord{r, now})
		}
		if r.offset >= from && present[r.offset] != r && !r.tombstone && !r.batch.control && !r.isObsolete() {
			return violated(property.CompactedReads, "skips offset %d, the latest value of key %q", r.offset, r.key)
		}
	}
	return violation{}
}

// onStopped checks the files of every complete replica that reports no damage.
func (c *compactionChecker) onStopped(cl *cluster.Cluster) {
	for _, p := range cl.Ledger().Partitions() {
		for _, r := range p.Replicas() {
			h, node := c.partitions[p.TP], int(r.Node)
			if h == nil || r.Log == nil || r.Damaged || r.Rewritten > r.End {
				continue
			}
			cl.Count(property.LatestValue)
			reportLog(cl, r, c.checkReplica(h, r, external.ReadLogFiles(cl, node, p.TP, r.Log)))
		}
	}
}

// checkReplica checks that replaying data gives each key the same value as replaying the history of r (latest-value),
// and that the compaction state of r describes data (compaction-bounds).
func (c *compactionChecker) checkReplica(h *keyedHistory, r *ledger.Replica, data []byte) violation {
	present, _, err := c.match(h, data, r.Start)
	if err != nil {
		return violation{Property: property.CompactionSubsequence, Text: err.Error()}
	}
	if !r.Known || r.Start == r.End {
		return violation{}
	}
	scan := c.newScan(r)
	if f := scan.addAll(data); f.Text != "" {
		return f
	}
	if first := record.Batch(data); len(first) == 0 || first.BaseOffset() > r.Start {
		return violated(property.LatestValue, "lacks its first batch, at offset %d", r.Start)
	}
	if h.last(r.Path) != nil && present[r.End-1] == nil && !r.Partition.WasCutAfter(r.Path) {
		return violated(property.LatestValue, "lacks its last record, %d, so no consumer reaches the end", r.End-1)
	}
	return scan.checkBounds()
}

// fillGaps puts the records that compaction removed back into the fetches of a history, so that the history checkers
// apply unchanged. onFetch has checked that they were removable.
func (c *compactionChecker) fillGaps(ops []*history.Op) {
	for _, op := range ops {
		h := c.partitions[tpOf(op)]
		for i := range op.Records {
			r := &op.Records[i]
			if h == nil || r.Value != workload.Removed {
				continue
			}
			for _, served := range h.served[r.Offset] {
				if served.since <= op.Return {
					r.Value = served.value
				}
			}
		}
	}
}

// tpOf returns the partition of op. Its topic is zero if the client did not know the ID.
func tpOf(op *history.Op) event.TP {
	tp := event.TP{Partition: op.Partition}
	id, _ := hex.DecodeString(op.TopicID) // Clients record valid hex or nothing.
	copy(tp.Topic[:], id)
	return tp
}
