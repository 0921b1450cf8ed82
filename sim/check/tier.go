package check

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/tier"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// tierChecker compares the object store with the metadata log and with what leaders appended. Its maps are never
// iterated.
type tierChecker struct {
	world.NopObserver
	w          *world.World
	node       int
	wall       int64
	latest     map[int]int64   // highest wall time of each node, whose clock can jump back
	image      *metadata.Image // the newest that any node has applied
	batches    map[batchKey]record.Batch
	appended   map[batchKey]event.Time
	partitions map[event.TP]*tieredLog
	deletions  map[partitionKey]int64 // highest offset of a DeleteRecords request
	referenced map[string]event.TP    // by key
}

// tieredLog is what is known of one partition.
type tieredLog struct {
	state    event.TierState
	keys     []string               // of the committed manifest and its objects
	uploaded map[int64]record.Batch // since tiering was last enabled, by next offset
	segments map[event.ObjectID][]string
	manifest []tier.Segment // the committed one
}

func attachTier(*run) world.Hooks {
	c := &tierChecker{
		batches: map[batchKey]record.Batch{}, partitions: map[event.TP]*tieredLog{},
		deletions: map[partitionKey]int64{}, referenced: map[string]event.TP{}, latest: map[int]int64{},
		appended: map[batchKey]event.Time{},
	}
	return world.Hooks{Observer: c, OnEvent: c.onEvent, OnObject: c.onObject, OnReply: c.onReply}
}

func (c *tierChecker) failf(name property.Name, tp event.TP, format string, args ...any) {
	c.w.Fail(name, fmt.Sprintf("%s, broker %d: ", tp, c.node)+fmt.Sprintf(format, args...))
}

func (c *tierChecker) log(tp event.TP) *tieredLog {
	if c.partitions[tp] == nil {
		c.partitions[tp] = &tieredLog{uploaded: map[int64]record.Batch{}, segments: map[event.ObjectID][]string{}}
	}
	return c.partitions[tp]
}

func (c *tierChecker) onEvent(w *world.World, node int, ev *event.Event) {
	c.w, c.node, c.wall, c.latest[node] = w, node, ev.Wall, max(c.latest[node], ev.Wall)
	if req, ok := ev.Body.(*event.DeleteRecords); ok {
		for _, p := range req.Partitions {
			key := partitionKey{p.Name, p.Partition}
			c.deletions[key] = max(c.deletions[key], p.Offset)
			if p.Offset == event.HighWatermark {
				c.deletions[key] = record.MaxOffset
			}
		}
	}
}

// Appending implements event.Observer.
func (c *tierChecker) Appending(tp event.TP, data []byte) {
	b := record.Batch(data)
	if key := (batchKey{epochKey{tp, b.LeaderEpoch()}, b.NextOffset()}); c.batches[key] == nil {
		c.batches[key], c.appended[key] = slices.Clone(b), c.w.Now()
	}
	held, ok := c.w.Replica(event.NodeID(c.node), tp)
	if ok && held.Replica.Role() == replica.Leader && held.Tier.Active && b.BaseOffset() < held.Tier.End {
		c.failf(property.TieredOffsets, tp, "the leader appends at offset %d, but remote storage ends at %d",
			b.BaseOffset(), held.Tier.End)
	}
}

// Trimming implements event.Observer.
func (c *tierChecker) Trimming(tp event.TP, start int64) {
	held, ok := c.w.Replica(event.NodeID(c.node), tp)
	if ok && held.Replica.Role() == replica.Leader && held.Tier.Active && start > held.Tier.End {
		c.failf(property.LocalRetention, tp,
			"the leader deletes its records below offset %d, but remote storage ends at %d", start, held.Tier.End)
	}
}

// Stepped implements event.Observer.
func (c *tierChecker) Stepped(ev *event.Event, effects []event.Effect) {
	for i := range effects {
		if req, ok := effects[i].Body.(*event.CommitTier); ok && ev.To.Role == event.RoleShard {
			for _, q := range req.Commits {
				if held, ok := c.w.Replica(event.NodeID(c.node), q.TP); ok && q.State.Active && held.Tier.Active {
					c.checkProposal(&held, &q.State)
				}
			}
		}
	}
	if im := c.w.Image(c.node); ev.To == event.MetadataManager && im != nil &&
		(c.image == nil || im.Offset() > c.image.Offset()) {
		c.image = im
		for t := range im.Topics() {
			for p := range t.Partitions() {
				if tp := (event.TP{Topic: t.ID, Partition: p.Number}); p.Tier != c.log(tp).state {
					c.checkCommitted(tp, p.Tier)
				}
			}
		}
	}
}

// mayExpire reports whether a wrong clock can make records reach the default retention.ms, which a tiered partition
// applies in every pass. checkProposal then checks the log start offset alone.
func mayExpire(p *fault.Plan) bool {
	const dayMs = 86_400_000
	return slices.ContainsFunc(p.Header.Skews, func(ms int64) bool { return max(ms, -ms) > dayMs }) ||
		slices.ContainsFunc(p.Faults, func(f fault.Fault) bool { return f.Do == fault.DoClockJump })
}

// checkProposal checks that a leader uploads only stable records (uploaded-records), and deletes only what it may
// (tiered-retention).
func (c *tierChecker) checkProposal(held *shard.ReplicaView, next *event.TierState) {
	a, l := held.Replica.Assignment(), held.Log
	if mayHaveLost(c.w, held.TP) {
		return
	}
	stable := max(held.Producers().LastStable(held.Replica.HighWatermark()), l.Start())
	if next.End > max(held.Tier.End, next.Start, stable) {
		c.failf(property.UploadedRecords, held.TP, "offsets up to %d are uploaded, but the last stable offset is %d",
			next.End, stable)
	}
	floor := max(held.LogStart(), held.Tier.Start, c.deletions[partitionKey{a.Name, held.TP.Partition}])
	if held.Tier.Start == held.Tier.End && next.Start <= held.Tier.Activated {
		return // retention may have trimmed the log before tiering began
	}
	if end := c.skipFutureSegment(held, floor); min(end, next.Start) > floor {
		c.w.Hit("check/future-timestamp-deleted")
		floor = end
	}
	kept, failure := int64(0), ""
	for end := l.End(); end > floor; {
		b := c.log(held.TP).uploaded[end]
		if end > l.Start() {
			b = c.batches[batchKey{epochKey{held.TP, tier.EpochAt(l.Epochs(), end-1)}, end}]
		}
		// A segment with a future timestamp ages from its upload. The leader may have decided a moment ago.
		if b == nil || end <= next.Start &&
			(c.wall-2 < b.MaxTimestamp() || c.expiredWhileFuture(held.TP, b, a.Limits.RetentionMs)) {
			return
		}
		age, limits := c.latest[c.node]-b.MaxTimestamp(), &a.Limits
		expired := limits.RetentionMs >= 0 && (age > limits.RetentionMs || b.MaxTimestamp() < 0)
		if end <= next.Start && !expired && (limits.RetentionBytes < 0 || kept < limits.RetentionBytes) {
			failure = fmt.Sprintf("the log start offset moves to %d, but no request asked for that, offset %d is "+
				"%d ms old, and %d bytes follow it; retention.ms=%d, retention.bytes=%d", next.Start, end-1, age, kept,
				limits.RetentionMs, limits.RetentionBytes)
		}
		kept, end = kept+int64(len(b)), b.BaseOffset()
	}
	if failure != "" {
		c.failf(property.TieredRetention, held.TP, "%s", failure)
	}
}

// expiredWhileFuture reports whether b had been in the log for retentionMs while its timestamp was still in the
// future. The leader may have decided then, and sent its proposal only once the controller could take it.
func (c *tierChecker) expiredWhileFuture(tp event.TP, b record.Batch, retentionMs int64) bool {
	appended := c.appended[batchKey{epochKey{tp, b.LeaderEpoch()}, b.NextOffset()}]
	due := c.wall - int64((c.w.Now()-appended)/event.Millisecond) + retentionMs
	return retentionMs >= 0 && due <= c.wall && due-2 < b.MaxTimestamp()
}

// skipFutureSegment returns floor, or the end of the segment that floor divides if that has a future timestamp. Such a
// segment does not age from its timestamps, even if the future one is that of a record below floor.
func (c *tierChecker) skipFutureSegment(held *shard.ReplicaView, floor int64) int64 {
	next := floor
	visit := func(base, end, timestamp int64) {
		if base < floor && timestamp > c.wall-2 {
			next = max(next, end)
		}
	}
	for _, s := range held.Log.Segments() {
		visit(s.Base, s.End, s.MaxTimestamp)
	}
	for _, s := range c.log(held.TP).manifest {
		visit(s.Base, s.End, s.MaxTimestamp)
	}
	return next
}

// checkCommitted checks that the objects of a committed state hold what leaders appended (uploaded-records).
func (c *tierChecker) checkCommitted(tp event.TP, state event.TierState) {
	l := c.log(tp)
	for _, key := range l.keys {
		delete(c.referenced, key)
	}
	l.state, l.keys, l.manifest = state, nil, nil
	if !state.Active {
		clear(l.uploaded)
	}
	if state.Manifest == (event.ObjectRef{}) {
		return
	}
	key := tier.ManifestKey(tp, state.Manifest.ID)
	m, err := tier.DecodeManifest(c.w.Object(key))
	if err != nil || tier.RefTo(state.Manifest.ID, c.w.Object(key)) != state.Manifest {
		c.failf(property.UploadedRecords, tp, "the committed manifest %s is missing or differs: %v", key, err)
		return
	}
	l.keys = append(l.keys, key)
	if state.Start < state.End && (m.Start > state.Start || m.End() != state.End) {
		c.failf(property.UploadedRecords, tp, "the committed manifest covers [%d, %d), but the state is %+v", m.Start,
			m.End(), state)
	}
	l.manifest = m.Segments
	for _, s := range m.Segments {
		if l.segments[s.Index.ID] == nil {
			l.segments[s.Index.ID] = c.checkSegment(tp, &s)
		}
		l.keys = append(l.keys, l.segments[s.Index.ID]...)
	}
	for _, key := range l.keys {
		c.referenced[key] = tp
		if c.w.Object(key) == nil {
			c.failf(property.UploadedRecords, tp, "the committed manifest names the missing object %s", key)
		}
	}
}

// checkSegment reads a segment and returns its keys.
func (c *tierChecker) checkSegment(tp event.TP, s *tier.Segment) (keys []string) {
	keys = []string{tier.IndexKey(tp, s.Index.ID)}
	blocks, err := s.DecodeIndex(c.w.Object(keys[0]))
	if err != nil {
		c.failf(property.UploadedRecords, tp, "the committed index %s is missing or invalid: %v", keys[0], err)
	}
	next := s.Base
	for _, block := range blocks {
		key := tier.DataKey(tp, s.Index.ID, block.Part)
		data := c.w.Object(key)
		keys, data = append(keys, key), data[min(int(block.Pos), len(data)):]
		if !block.Verify(data) {
			c.failf(property.UploadedRecords, tp, "the committed object %s is missing or invalid", key)
			return keys
		}
		for b := range record.Batches([][]byte{data[:block.Size]}) {
			if !c.wasAppended(tp, b) || b.BaseOffset() > next || b.NextOffset() <= next {
				c.failf(property.UploadedRecords, tp, "%s has a batch [%d, %d) that no leader appended at offset %d",
					key, b.BaseOffset(), b.NextOffset(), next)
			}
			next, c.log(tp).uploaded[b.NextOffset()] = b.NextOffset(), b
		}
	}
	return keys
}

func (c *tierChecker) wasAppended(tp event.TP, b record.Batch) bool {
	return bytes.Equal(b, c.batches[batchKey{epochKey{tp, b.LeaderEpoch()}, b.NextOffset()}])
}

// onObject checks that objects are immutable, and that referenced ones are not deleted (referenced-objects).
func (c *tierChecker) onObject(w *world.World, node int, r *event.ObjectRequest) {
	c.w, c.node = w, node
	if old := w.Object(r.Key); r.Op == event.ObjectPut && old != nil && !bytes.Equal(old, r.Data) {
		w.Failf(property.ReferencedObjects, "broker %d overwrites the object %s", node, r.Key)
	}
	for _, key := range r.Keys {
		if tp, referenced := c.referenced[key]; referenced && c.image.Topic(tp.Topic) != nil {
			c.failf(property.ReferencedObjects, tp, "the object %s is deleted, but the committed manifest names it",
				key)
		}
	}
}

// onReply checks that a fetch returns the bytes that were appended and, once they are uploaded, no others
// (tiered-reads).
func (c *tierChecker) onReply(w *world.World, node int, _ event.RequestID, request, reply event.Body) {
	req, ok := request.(*event.Fetch)
	if !ok {
		return
	}
	resp := reply.(*event.FetchReply)
	named := resp.Named
	if named == nil {
		named = req.Partitions
	}
	for i, got := range resp.Partitions {
		t := topicOn(w, node, named[i].Name, named[i].ID)
		if t == nil || w.Plan().Header.TopicNamed(t.Name).Tiered == nil || w.Plan().Header.TopicNamed(t.Name).ToDelete {
			continue
		}
		tp, size := event.TP{Topic: t.ID, Partition: named[i].Partition}, 0
		held, _ := w.Replica(event.NodeID(node), tp)
		for b := range record.Batches(got.Records) {
			// A deposed leader can still serve what an unclean election has replaced.
			current := held.Replica != nil && held.Tier == c.log(tp).state && held.Replica.Role() == replica.Leader
			uploaded := c.log(tp).uploaded[b.NextOffset()]
			size += len(b)
			if !c.wasAppended(tp, b) || current && uploaded != nil && !bytes.Equal(b, uploaded) {
				c.failf(property.TieredReads, tp,
					"a fetch returns a batch [%d, %d) of epoch %d that differs from the appended or uploaded one",
					b.BaseOffset(), b.NextOffset(), b.LeaderEpoch())
			}
		}
		if size != got.Bytes() {
			c.failf(property.TieredReads, tp, "a fetch returns %d bytes, of which only %d are batches", got.Bytes(),
				size)
		}
	}
}
