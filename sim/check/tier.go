package check

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

// tierChecker compares the object store with the metadata log and with what leaders appended. Its maps are never
// iterated.
type tierChecker struct {
	cluster.NopObserver
	cl         *cluster.Cluster
	header     *fault.Header
	node       int
	image      *metadata.Image // the newest that has been checked
	partitions map[event.TP]*tieredLog
	deletions  map[partitionKey]int64       // highest offset of a DeleteRecords request
	referenced map[string]event.TP          // by key
	sent       map[string][sha256.Size]byte // by key: the digest of the last put
	policies   map[*ledger.Replica]*uploadPolicy
	purging    map[event.UUID]event.Time // since when the metadata has listed each deleted topic
}

// tieredLog is what is known of one partition.
type tieredLog struct {
	state    event.TierState
	keys     []string                // of the committed manifest and its objects
	uploaded map[int64]*ledger.Batch // since tiering was last enabled, by next offset
	segments map[event.ObjectID][]string
	remote   []tier.Segment // of all committed manifests
}

func attachTier(r *run) cluster.Hooks {
	c := &tierChecker{
		header:     r.header,
		partitions: map[event.TP]*tieredLog{}, deletions: map[partitionKey]int64{}, referenced: map[string]event.TP{},
		policies: map[*ledger.Replica]*uploadPolicy{}, purging: map[event.UUID]event.Time{},
		sent: map[string][sha256.Size]byte{},
	}
	return cluster.Hooks{
		Observer: c, OnEvent: c.onEvent, OnChange: c.onChange, OnAppend: c.onAppend, OnObject: c.onObject,
		OnReply: c.onReply,
	}
}

func (c *tierChecker) failf(name property.Name, tp event.TP, format string, args ...any) {
	c.cl.Fail(name, fmt.Sprintf("%s, broker %d: ", tp, c.node)+pretty.Sprintf(format, args...))
}

func (c *tierChecker) log(tp event.TP) *tieredLog {
	if c.partitions[tp] == nil {
		c.partitions[tp] = &tieredLog{uploaded: map[int64]*ledger.Batch{}, segments: map[event.ObjectID][]string{}}
	}
	return c.partitions[tp]
}

func (c *tierChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	c.cl, c.node = cl, node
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

func (c *tierChecker) onAppend(_ *cluster.Cluster, a ledger.Append) {
	r := a.Replica
	if r.Role != replica.Leader || !r.Tier.Active {
		return
	}
	c.cl.Count(property.TieredOffsets)
	if a.Data.BaseOffset() < r.Tier.End {
		c.failf(property.TieredOffsets, r.Partition.TP,
			"the leader appends at offset %d, but remote storage ends at %d", a.Data.BaseOffset(), r.Tier.End)
	}
	uploaded := r.Partition.Batch(r.Tier.LastEpoch, r.Tier.End)
	if uploaded != nil && r.Known && max(r.Start, r.Tier.Start) < r.Tier.End && !r.Path.HasPrefix(uploaded.Path) {
		c.failUnlessDamaged(property.TieredOffsets, r.Partition,
			"the leader continues a log that differs from remote storage below offset %d", r.Tier.End)
	}
}

// Trimming implements event.Observer.
func (c *tierChecker) Trimming(tp event.TP, start int64) {
	held, ok := c.cl.Replica(event.NodeID(c.node), tp)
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
				if held, ok := c.cl.Replica(event.NodeID(c.node), q.TP); ok && q.State.Active && held.Tier.Active {
					c.checkProposal(&held, &q.State)
				}
			}
			for _, topic := range req.Purged {
				c.checkPurged(topic)
			}
		}
	}
	if im := c.cl.Ledger().Image(); im != c.image {
		c.checkEndedPurges(im)
		c.image = im
		for topic := range im.Purges() {
			c.purging[topic] = cmp.Or(c.purging[topic], c.cl.Now())
		}
		for t := range im.StoredTopics() {
			for p := range t.Partitions() {
				if tp := (event.TP{Topic: t.ID, Partition: p.Number}); p.Tier != c.log(tp).state {
					c.checkCommitted(tp, p.Tier)
				}
			}
		}
	}
}

// checkProposal checks that a leader uploads only stable records (uploaded-records), and deletes only what a request
// or its retention has chosen (tiered-retention).
func (c *tierChecker) checkProposal(held *shard.ReplicaView, next *event.TierState) {
	p := c.cl.Ledger().Partition(held.TP)
	stable := max(min(held.Producers().LastStable(held.Replica.HighWatermark()), held.Log.Flushed()), held.Log.Start())
	if next.End > max(held.Tier.End, next.Start, stable) {
		c.failUnlessDamaged(property.UploadedRecords, p,
			"offsets up to %d are uploaded, but only those below %d are stable and flushed", next.End, stable)
	}
	if next.End > max(held.Tier.End, next.Start) {
		c.checkUploadDue(p.On(event.NodeID(c.node)), next.End)
	}
	deletable := max(held.LogStart(), held.Tier.Start, c.deletions[partitionKey{p.Name, p.TP.Partition}], p.Expired)
	if held.Tier.Start == held.Tier.End {
		deletable = max(deletable, held.Tier.Activated) // retention may have trimmed the log before tiering began
	}
	if next.Start > deletable {
		c.failUnlessDamaged(property.TieredRetention, p,
			"the log start offset moves to %d, but requests and retention allow only %d", next.Start, deletable)
	}
}

func (c *tierChecker) failUnlessDamaged(name property.Name, p *ledger.Partition, format string, args ...any) {
	report(c.cl, violated(name, "%s, broker %d: %s", p, c.node, pretty.Sprintf(format, args...)),
		p.Damage())
}

// Expiring implements event.Observer. It checks the leader's decision when it is made, and by the same clock
// (tiered-retention).
func (c *tierChecker) Expiring(tp event.TP, start int64) {
	r := c.cl.Ledger().Partition(tp).On(event.NodeID(c.node))
	c.cl.Count(property.TieredRetention)
	kept, limits := int64(0), &r.Limits
	for _, b := range slices.Backward(r.Path.From(max(r.Visible, r.Tier.Start))) {
		surplus := limits.RetentionBytes >= 0 && kept >= limits.RetentionBytes
		if age := c.age(r, b); b.Next <= start && !surplus && (limits.RetentionMs < 0 || age <= limits.RetentionMs) {
			c.failUnlessDamaged(property.TieredRetention, r.Partition,
				"retention moves the log start offset to %d, but offset %d is %d ms old, and %d bytes follow it; "+
					"retention.ms=%d, retention.bytes=%d", start, b.Next-1, age, kept, limits.RetentionMs,
				limits.RetentionBytes)
			return
		}
		kept += int64(b.Header.Size())
	}
}

// age returns the age of a batch of r in milliseconds. If the timestamps of its segment are missing or in the future,
// it ages from the segment's upload instead, or from the append by the fastest monotonic clock.
func (c *tierChecker) age(r *ledger.Replica, b *ledger.Batch) int64 {
	since := b.Header.MaxTimestamp()
	visit := func(base, end, newest, fallback int64) {
		if base < b.Next && b.Next <= end && (newest < 0 || newest > c.cl.Reached()) {
			since = min(since, fallback)
			if newest > c.cl.Reached() && base < r.Visible && b.Header.MaxTimestamp() <= c.cl.Reached() {
				c.cl.Hit("check/future-timestamp-deleted")
			}
		}
	}
	idleMs := int64((c.cl.Now() - b.AppendedAt) / event.Millisecond)
	appended := c.cl.Reached() - idleMs - idleMs*c.cl.MaxDrift()/1_000_000 - 2 // Both terms are rounded down.
	for _, s := range r.Log.Segments() {
		visit(s.Base, s.End, s.MaxTimestamp, appended)
	}
	for _, s := range c.log(r.Partition.TP).remote {
		visit(s.Base, s.End, s.MaxTimestamp, s.Uploaded)
	}
	return c.cl.Reached() - since
}

// checkCommitted checks that the objects of a committed state hold what leaders appended (uploaded-records).
func (c *tierChecker) checkCommitted(tp event.TP, state event.TierState) {
	l := c.log(tp)
	for _, key := range l.keys {
		delete(c.referenced, key)
	}
	l.state, l.keys = state, nil
	if !state.Active {
		clear(l.uploaded)
	}
	if state.Manifest == (event.ObjectRef{}) {
		return
	}
	key := tier.ManifestKey(tp, state.Manifest.ID)
	m, err := tier.DecodeManifest(c.cl.Object(key))
	if err != nil || tier.RefTo(state.Manifest.ID, c.cl.Object(key)) != state.Manifest {
		c.failf(property.UploadedRecords, tp, "the committed manifest %s is missing or differs: %v", key, err)
		return
	}
	l.keys = append(l.keys, key)
	if producers := tier.ProducersKey(tp, state.Manifest.ID); c.cl.Object(producers) != nil {
		l.keys = append(l.keys, producers)
	}
	if state.Start < state.End && (m.Start > state.Start || m.End() != state.End) {
		c.failf(property.UploadedRecords, tp, "the committed manifest covers [%d, %d), but the state is %+v", m.Start,
			m.End(), state)
	}
	for _, s := range m.Segments {
		if l.segments[s.Index.ID] == nil {
			l.segments[s.Index.ID] = c.checkSegment(tp, m, &s)
			l.remote = append(l.remote, s)
		}
		l.keys = append(l.keys, l.segments[s.Index.ID]...)
	}
	last, p := l.uploaded[state.End], c.cl.Ledger().Partition(tp)
	if state.Start < state.End && last != nil && last.Epoch != state.LastEpoch {
		c.failUnlessDamaged(property.UploadedRecords, p, "the last remote record, at offset %d, has leader epoch %d, "+
			"but the committed state says %d", state.End-1, last.Epoch, state.LastEpoch)
	}
	for _, key := range l.keys {
		c.referenced[key] = tp
		if c.cl.Object(key) == nil {
			c.failf(property.UploadedRecords, tp, "the committed manifest names the missing object %s", key)
		}
	}
}

// checkSegment reads a segment and returns its keys.
func (c *tierChecker) checkSegment(tp event.TP, m *tier.Manifest, s *tier.Segment) (keys []string) {
	c.cl.Count(property.UploadedRecords)
	keys = []string{tier.IndexKey(tp, s.Index.ID)}
	blocks, err := s.DecodeIndex(c.cl.Object(keys[0]))
	if err != nil {
		c.failf(property.UploadedRecords, tp, "the committed index %s is missing or invalid: %v", keys[0], err)
	}
	next, size, newest := s.Base, int64(0), int64(-1)
	for _, block := range blocks {
		size, newest = size+int64(block.Size), max(newest, block.MaxTimestamp)
		key := tier.DataKey(tp, s.Index.ID, block.Part)
		data := c.cl.Object(key)
		keys, data = append(keys, key), data[min(int(block.Pos), len(data)):]
		if !block.Verify(data) {
			c.failf(property.UploadedRecords, tp, "the committed object %s is missing or invalid", key)
			return keys
		}
		c.checkBlock(tp, m, s, &block, data[:block.Size])
		for b := range record.Batches([][]byte{data[:block.Size]}) {
			appended := c.appended(tp, b)
			if appended == nil || b.BaseOffset() > next || b.NextOffset() <= next {
				c.failf(property.UploadedRecords, tp, "%s has a batch [%d, %d) that no leader appended at offset %d",
					key, b.BaseOffset(), b.NextOffset(), next)
			}
			next, c.log(tp).uploaded[b.NextOffset()] = b.NextOffset(), appended
		}
	}
	// Retention deletes by the size and the times. The clocks of the brokers may differ by their skew.
	if s.End != next || s.Size != size || s.MaxTimestamp != newest {
		c.failf(property.UploadedRecords, tp, "the manifest lists %+v, but the segment ends at offset %d, and has %d "+
			"bytes and the largest timestamp %d", *s, next, size, newest)
	}
	if h := c.header; s.Uploaded < h.WallMs-h.ClockSpreadMs() || s.Uploaded > m.Written {
		report(c.cl, violated(property.UploadedRecords,
			"%s: the manifest lists an upload at time %d, expected one from the start of the run, %d, to its own, %d",
			tp, s.Uploaded, h.WallMs-h.ClockSpreadMs(), m.Written), waiver.Of(waiver.Clock))
	}
	return keys
}

// checkBlock checks what the manifest and the index say about the batches of a block. Retention and the lookups by
// time and by leader epoch use that instead of the batches (uploaded-records).
func (c *tierChecker) checkBlock(tp event.TP, m *tier.Manifest, s *tier.Segment, block *tier.Block, batches []byte) {
	p, newest := c.cl.Ledger().Partition(tp), int64(-1)
	for b := range record.Batches([][]byte{batches}) {
		newest = max(newest, b.MaxTimestamp())
		last := b.NextOffset() - 1
		if last >= m.Start && log.EpochAt(m.Epochs, last) != b.LeaderEpoch() {
			c.failUnlessDamaged(property.UploadedRecords, p,
				"offset %d has leader epoch %d, but the manifest lists the epochs %v", last, b.LeaderEpoch(), m.Epochs)
		}
	}
	if newest != block.MaxTimestamp || newest > s.MaxTimestamp {
		c.failf(property.UploadedRecords, tp, "the block that ends with offset %d has the largest timestamp %d, but "+
			"its index says %d and the manifest %d", block.End-1, newest, block.MaxTimestamp, s.MaxTimestamp)
	}
}

// appended returns the batch of the ledger that has the same bytes as b, or nil.
func (c *tierChecker) appended(tp event.TP, b record.Batch) *ledger.Batch {
	if x := c.cl.Ledger().Partition(tp).Batch(b.LeaderEpoch(), b.NextOffset()); x != nil &&
		x.Checksum == record.Checksum(b) {
		return x
	}
	return nil
}

// onObject checks that objects are immutable, and that referenced ones are not deleted (referenced-objects).
func (c *tierChecker) onObject(cl *cluster.Cluster, node int, r *event.ObjectRequest) {
	c.cl, c.node = cl, node
	if r.Op == event.ObjectPut { // The store may have kept only a part of an earlier put, so this compares the puts.
		sum := sha256.Sum256(r.Data)
		if cl.Object(r.Key) != nil && c.sent[r.Key] != sum {
			cl.Failf(property.ReferencedObjects, "broker %d overwrites the object %s", node, r.Key)
		}
		c.sent[r.Key] = sum
	}
	for _, key := range r.Keys {
		cl.Count(property.ReferencedObjects)
		if tp, referenced := c.referenced[key]; referenced && c.image.StoredTopic(tp.Topic) != nil {
			c.failf(property.ReferencedObjects, tp, "the object %s is deleted, but the committed manifest names it",
				key)
		}
	}
}

// onReply checks that a fetch returns the bytes that were appended and, once they are uploaded, no others
// (tiered-reads).
func (c *tierChecker) onReply(cl *cluster.Cluster, node int, _ event.RequestID, request, reply event.Body) {
	req, ok := request.(*event.Fetch)
	if !ok {
		return
	}
	resp := reply.(*event.FetchReply)
	named := cluster.FetchedPartitions(req, resp)
	for i, got := range resp.Partitions {
		t := external.TopicOn(cl, node, named[i].Name, named[i].ID)
		if t == nil || c.header.TopicNamed(t.Name).Tiered == nil || c.header.TopicNamed(t.Name).ToDelete {
			continue
		}
		tp, size := event.TP{Topic: t.ID, Partition: named[i].Partition}, 0
		held, _ := cl.Replica(event.NodeID(node), tp)
		for b := range record.Batches(got.Records) {
			// A deposed leader can still serve what an unclean election has replaced.
			current := held.Replica != nil && *held.Tier == c.log(tp).state && held.Replica.Role() == replica.Leader
			uploaded := c.log(tp).uploaded[b.NextOffset()]
			cl.Count(property.TieredReads)
			size += len(b)
			if b.NextOffset() > got.HighWatermark || req.ReadCommitted && b.NextOffset() > got.LastStable {
				c.failf(property.TieredReads, tp, "a fetch returns offset %d with high watermark %d and last stable "+
					"offset %d", b.NextOffset()-1, got.HighWatermark, got.LastStable)
			}
			if appended := c.appended(tp, b); appended == nil || current && uploaded != nil && appended != uploaded {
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
