package check

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// The defaults that the guides state, as far as the header does not have them.
const (
	expiryCheck        = 10 * fault.Minute // of producers and of offsets
	tombstoneRetention = fault.Day
	retention          = 7 * fault.Day
	scrubPeriod        = 7 * fault.Day
	// actionTime is how long the brokers of a small cluster get for a write, a copy or a deletion that has become due.
	actionTime = 30 * event.Second
)

// lifetimeChecker checks that nothing in an aged run outlasts its documented lifetime. Other checkers check that
// nothing ends early, in every run. Its maps are never iterated.
type lifetimeChecker struct {
	cl     *cluster.Cluster
	header *fault.Header
	timers overdueTimers

	tombstones map[event.TP][]tombstone // in any epoch
	trashed    []event.UUID             // at the last audit
	down       map[event.NodeID]event.Time
	scrubs     []map[event.File]int // by node: how often its process has begun to read each segment
	retained   []retainedSet        // by node
	erased     map[processItem]int64
}

// retainedSet is a set of retained chunks whose end an audit waits for. It is zero if there is none.
type retainedSet struct {
	index event.File
	since event.Time
}

// processItem is something that one process must remove or renew. A restart gives it a new lifetime.
type processItem struct {
	cluster.Process
	property property.Name
	file     event.File
	tp       event.TP
	id, at   int64
}

func attachLifetimes(r *run) cluster.Hooks {
	h := r.header
	c := &lifetimeChecker{
		header: h, tombstones: map[event.TP][]tombstone{}, down: map[event.NodeID]event.Time{},
		scrubs: make([]map[event.File]int, h.NodeCount()), erased: map[processItem]int64{},
		retained: make([]retainedSet, h.NodeCount()),
	}
	return cluster.Hooks{
		OnAppend: c.onAppend, OnEffect: c.onEffect, OnStepped: onAudit(c.audit),
		OnBoot:      func(_ *cluster.Cluster, node int) { c.scrubs[node] = nil },
		OnRecovered: c.onRecovered,
	}
}

// onRecovered notes the segments that the first pass of the scrubber must read.
func (c *lifetimeChecker) onRecovered(cl *cluster.Cluster, node int) {
	c.scrubs[node] = map[event.File]int{}
	for _, info := range cl.Disk(node).Files() {
		if isArchived(cl, info.File) {
			c.scrubs[node][info.File] = 0
		}
	}
}

// isArchived reports whether f is a segment that no client reads.
func isArchived(cl *cluster.Cluster, f event.File) bool {
	p := cl.Ledger().Partition(f.TP())
	return f.Kind == event.FileSegment && p != nil && p.Name == fault.ArchiveTopic
}

// tombstone is a record without a value in a compacted partition.
type tombstone struct {
	key    string
	offset int64
	batch  *ledger.Batch
	later  []*ledger.Batch // with a record of the same key that no abort can undo
}

// awaitsPurge reports whether only a purge can remove t from r. A pass that covers a later record of the key removes t
// like any older record, and r never had t if a deposed leader appended it.
func (t *tombstone) awaitsPurge(r *ledger.Replica) bool {
	holds := func(b *ledger.Batch) bool {
		rest := r.Path.From(b.Base)
		return len(rest) > 0 && rest[0] == b
	}
	return holds(t.batch) && !slices.ContainsFunc(t.later, func(b *ledger.Batch) bool {
		return b.Next <= r.Log.Compaction().Clean && holds(b)
	})
}

func (c *lifetimeChecker) onAppend(_ *cluster.Cluster, a ledger.Append) {
	if r := a.Replica; r.Role == replica.Leader && r.Limits.Compacted && !a.Data.Control() {
		// The compaction checker reports a batch that cannot be decoded.
		_ = a.Data.WalkStored(a.Data[record.HeaderSize:], func(x *record.Record) error {
			c.noteRecord(r.Partition.TP, a.Batch, x)
			return nil
		})
	}
}

func (c *lifetimeChecker) noteRecord(tp event.TP, b *ledger.Batch, x *record.Record) {
	list := c.tombstones[tp]
	for i := range list {
		if t := &list[i]; t.key == string(x.Key) && !b.Header.Transactional() {
			t.later = append(t.later, b)
		}
	}
	if x.Value == nil {
		c.tombstones[tp] = append(list, tombstone{key: string(x.Key), offset: b.Base + int64(x.Index), batch: b})
	}
}

func (c *lifetimeChecker) onEffect(cl *cluster.Cluster, node int, e *event.Effect) {
	if e.Op == event.OpReadFile && e.Offset == 0 && c.scrubs[node] != nil && isArchived(cl, e.File) {
		c.scrubs[node][e.File]++
	}
}

func (c *lifetimeChecker) audit(cl *cluster.Cluster) {
	im := cl.Ledger().Image()
	if im == nil {
		return
	}
	c.cl = cl
	c.timers.begin(cl.Now())
	c.auditTrash(im)
	c.auditOutages(im)
	for node := range c.scrubs {
		if cl.Image(node) == nil || c.scrubs[node] == nil {
			continue
		}
		c.auditOffsets(node)
		c.auditTransactionalIDs(node)
		c.auditFiles(im, node)
		for _, p := range cl.Ledger().Partitions() {
			c.auditErasure(im, node, p)
			if r := p.On(event.NodeID(node)); r.Log != nil {
				c.auditRetention(r)
				c.auditProducers(r)
				c.auditTombstones(r)
				c.noteWitnesses(r)
			}
		}
	}
}

func (c *lifetimeChecker) auditTrash(im *metadata.Image) {
	for _, id := range c.trashed {
		if im.StoredTopic(id) == nil {
			c.cl.Hit("lifetime/trash")
		}
	}
	c.trashed = c.trashed[:0]
	limit := c.header.Trash.RetentionMs
	for _, t := range im.Trash() {
		c.trashed = append(c.trashed, t.ID)
		if c.timers.isOverdue(t.ID, event.Time(limit)*event.Millisecond) {
			c.cl.Failf(property.TrashLifetime, "deleted topic %s is still in the trash after %d ms", t.Name, limit)
		}
	}
}

// auditOutages checks that a broker loses its replicas after the replacement timeout. An aged cluster has a spare.
func (c *lifetimeChecker) auditOutages(im *metadata.Image) {
	timeout := event.Time(c.header.Healing.TimeoutMs) * event.Millisecond
	for b := range im.Brokers() {
		since, wasDown := c.down[b.Node]
		held := topicHostedBy(im, b.Node)
		switch {
		case !b.Fenced:
			if wasDown && c.cl.Now()-since > timeout-2*fault.Minute && held != "" {
				c.cl.Hit("lifetime/broker-returned-in-time")
			}
			delete(c.down, b.Node)
		case !wasDown:
			c.down[b.Node] = c.cl.Now()
		case held == "" && c.cl.Now()-since > timeout-auditInterval:
			c.cl.Hit("lifetime/broker-replaced")
		case held != "" && c.cl.Now()-since > timeout+2*actionTime:
			c.cl.Failf(property.HealingConverges, "broker %d has been down for %d s, and still has a replica of %s",
				b.Node, (c.cl.Now()-since)/event.Second, held)
		}
	}
}

// topicHostedBy returns the name of a topic that has a replica on a node, or "".
func topicHostedBy(im *metadata.Image, node event.NodeID) string {
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, node) {
				return t.Name
			}
		}
	}
	return ""
}

// auditOffsets checks that the offsets of a group without members expire.
func (c *lifetimeChecker) auditOffsets(node int) {
	type idleOffset struct {
		coordinator *group.Coordinator
		group       string
		committedAt int64
	}
	for i := range c.cl.Shards(node) {
		groups, _, _ := c.cl.Broker(node).Coordinators(i)
		for p := range groups.Loaded() {
			state := p.State().(*group.Coordinator)
			for _, id := range state.IDs() {
				v := state.View(id)
				for _, o := range v.Offsets {
					idle := c.wallMs() - max(o.CommittedAt, v.StateChangedAt)
					if len(v.Members) == 0 && idle > c.header.OffsetsRetention() &&
						c.timers.isOverdue(idleOffset{state, id, o.CommittedAt}, expiryCheck) {
						c.cl.Failf(property.OffsetLifetime, "broker %d keeps the offset of group %s for %s-%d, which "+
							"has been idle for %d ms", node, id, o.Topic, o.Partition, idle)
					}
				}
			}
		}
	}
}

func (c *lifetimeChecker) wallMs() int64 {
	return c.header.WallMs + int64(c.cl.Now()/event.Millisecond)
}

// auditTransactionalIDs checks that idle IDs expire. Package coordinators does so only in the steps of a coordinator,
// and one that waits for too long has none.
func (c *lifetimeChecker) auditTransactionalIDs(node int) {
	type idleID struct {
		coordinator *txn.Coordinator
		id          string
	}
	for i := range c.cl.Shards(node) {
		_, txns, _ := c.cl.Broker(node).Coordinators(i)
		for p := range txns.Loaded() {
			state := p.State().(*txn.Coordinator)
			for _, id := range state.IDs() {
				idle := c.wallMs() - state.View(id).UpdatedAt
				if idle > c.header.TransactionalIDExpiration() && c.timers.isOverdue(idleID{state, id}, actionTime) {
					c.cl.Failf(property.TransactionLifetime,
						"broker %d keeps transactional ID %s, which has been idle "+
							"for %d ms", node, id, idle)
				}
			}
		}
	}
}

// auditRetention checks that a leader deletes an expired segment. Package reference restarts its wait after each
// suspension.
func (c *lifetimeChecker) auditRetention(r *ledger.Replica) {
	oldest := &r.Log.Segments()[0]
	if r.Role != replica.Leader || !c.header.TopicNamed(r.Partition.Name).DefaultRetention || oldest.Size == 0 {
		return
	}
	item := processItem{
		Process: c.cl.Process(int(r.Node)), property: property.Retention, tp: r.Partition.TP, id: int64(r.Epoch),
		at: oldest.Base,
	}
	age := event.Time(c.wallMs()-oldest.MaxTimestamp) * event.Millisecond
	if age > retention && c.timers.isOverdue(item, event.Time(c.header.RetentionCheckMs)*event.Millisecond) {
		c.cl.Failf(property.Retention, "broker %d keeps segment %d of %s, whose newest record is %d s old", r.Node,
			oldest.Base, r.Partition, age/event.Second)
	}
}

// auditFiles checks that former replicas are deleted, and that the scrubber reads the segments that no client does. It
// also notes whether retained chunks last long enough for auditErasure to test their deadline.
func (c *lifetimeChecker) auditFiles(im *metadata.Image, node int) {
	set := &c.retained[node]
	if _, exists := c.cl.Disk(node).Size(set.index); set.since > 0 && !exists {
		if c.cl.Now()-set.since > c.header.Store.EraseAfter-fault.Minute {
			c.cl.Hit("lifetime/retained-chunks")
		}
		*set = retainedSet{}
	}
	for _, info := range c.cl.Disk(node).Files() {
		f := info.File
		item := processItem{Process: c.cl.Process(node), file: f}
		_, assigned := im.StoredPartition(f.TP())
		switch p := c.cl.Ledger().Partition(f.TP()); {
		case p != nil && (assigned == nil || !slices.Contains(assigned.Replicas, event.NodeID(node))):
			if c.timers.isOverdue(item, 2*actionTime) {
				c.cl.Failf(property.Erasure, "%s still has %s, but no replica of %s", item.Process, f.Path(), p)
			}
		case f.Kind == event.FileChunkIndex:
			*set = cmp.Or(*set, retainedSet{f, c.cl.Now()})
		case isArchived(c.cl, f) && info.Size > 0:
			c.auditScrub(item)
		}
	}
}

func (c *lifetimeChecker) auditScrub(segment processItem) {
	reads, recovered := c.scrubs[segment.Node][segment.file]
	limit := scrubPeriod
	if recovered && reads == 0 {
		limit = scrubPeriod / 1000
	}
	if reads > 1 && c.cl.Now() > scrubPeriod && segment.Incarnation == 1 {
		c.cl.Hit("lifetime/scrub-period")
	}
	c.cl.Count(property.ScrubPeriod)
	segment.id = int64(reads)
	if c.timers.isOverdue(segment, limit, actionTime) {
		c.cl.Failf(property.ScrubPeriod, "%s has not read %s for more than %d s", segment.Process, segment.file.Path(),
			limit/event.Second)
	}
}

// auditProducers checks that an idle producer is forgotten. It may take one check to find it idle, and one to find it
// expired.
func (c *lifetimeChecker) auditProducers(r *ledger.Replica) {
	held, _ := c.cl.Replica(r.Node, r.Partition.TP)
	expiration := event.Time(c.header.ProducerExpiryMs) * event.Millisecond
	type idleProducer struct {
		log        *log.Log
		generation int64
		event.ProducerState
	}
	for p := range held.Producers().Describe() {
		c.cl.Count(property.ProducerLifetime)
		if _, open := held.Producers().OpenOf(p.ID); !open &&
			c.timers.isOverdue(idleProducer{r.Log, r.Generation, p}, expiryCheck, expiration, expiryCheck) {
			c.cl.Failf(property.ProducerLifetime, "broker %d still knows producer %d in %s, whose last batch has the "+
				"timestamp %d", r.Node, p.ID, r.Partition, p.LastTimestamp)
		}
	}
}

// auditTombstones checks that a tombstone that a pass has covered is gone after twice its retention, unless it is the
// last record of the compacted range.
func (c *lifetimeChecker) auditTombstones(r *ledger.Replica) {
	if !r.Limits.Compacted {
		return
	}
	if got := r.Limits.Compaction.DeleteRetentionMs; event.Time(got)*event.Millisecond != tombstoneRetention {
		c.cl.Failf(property.CompactionDelay, "broker %d keeps the tombstones of %s for %d ms, expected the default of "+
			"%d", r.Node, r.Partition, got, tombstoneRetention/event.Millisecond)
	}
	state := r.Log.Compaction()
	for _, t := range c.tombstones[r.Partition.TP] {
		offset := t.offset
		item := processItem{Process: c.cl.Process(int(r.Node)), property: property.CompactionProgress, at: offset}
		item.tp = r.Partition.TP
		switch {
		case offset < state.Purged:
			c.cl.Hit("lifetime/tombstone")
		case !t.awaitsPurge(r):
		case offset+1 < state.Clean && c.timers.isOverdue(item, tombstoneRetention, tombstoneRetention, actionTime):
			c.cl.Failf(property.CompactionProgress,
				"broker %d has kept the tombstone at offset %d of %s for more than "+
					"twice delete.retention.ms since a pass covered it: %+v", r.Node, offset, r.Partition, state)
		}
	}
}

// noteWitnesses records the probes of what package reference checks.
func (c *lifetimeChecker) noteWitnesses(r *ledger.Replica) {
	if r.End > math.MaxUint32 && r.Epoch > 1<<30 {
		c.cl.Hit("check/offset-beyond-32-bits")
	}
	t := c.header.TopicNamed(r.Partition.Name)
	if t.DefaultRetention && r.Start > 0 {
		c.cl.Hit("lifetime/retention")
	}
	if t.DefaultRetention && t.Segment == 0 && r.Start == 0 && len(r.Log.Segments()) > 1 {
		c.cl.Hit("lifetime/segment")
	}
}

// auditErasure searches a node's files for the batches of p whose deadline for erasure has passed. Batches that were
// removed together share a timer, and a search for the first, the middle and the last of them.
func (c *lifetimeChecker) auditErasure(im *metadata.Image, node int, p *ledger.Partition) {
	removed := p.Newest().Committed
	if im.StoredTopic(p.TP.Topic) != nil {
		removed = removed.Below(p.Trimmed)
	}
	process := processItem{Process: c.cl.Process(node), property: property.Erasure, tp: p.TP}
	var due ledger.Path
	for _, b := range removed.From(c.erased[process]) {
		item := process
		item.at = b.Next
		// The guide allows 25 minutes. They are three waits, because a suspension may begin after each.
		if !b.Header.Control() && !b.Header.IsFiller() && // Other partitions may have the same ones.
			c.timers.isOverdue(item, c.header.Store.EraseAfter, 10*fault.Minute, 10*fault.Minute, 5*fault.Minute) {
			due = append(due, b)
		}
	}
	if len(due) == 0 {
		return
	}
	c.cl.Hit("lifetime/erasure")
	c.erased[process] = due.End()
	for _, info := range c.cl.Disk(node).Files() {
		data := c.cl.Disk(node).View(info.File)
		for _, b := range []*ledger.Batch{due[0], due[len(due)/2], due[len(due)-1]} {
			if bytes.Contains(data, b.Header[positionBytes:]) {
				c.cl.Failf(property.Erasure, "%s on node %d still holds the removed offsets [%d, %d) of %s",
					info.File.Path(), node, b.Base, b.Next, p)
			}
		}
	}
}
