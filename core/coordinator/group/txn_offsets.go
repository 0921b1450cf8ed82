package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// stagedOffsets holds a group's offsets in open transactions, by topic and partition, in log order. No map or slice in
// it is empty.
type stagedOffsets map[string]map[int32][]stagedOffset

type stagedOffset struct {
	producerID int64
	offset     offset
	// superseded is set once a later record for the partition has taken effect. Compaction keeps only that record, so
	// this one must not take effect even if its transaction commits (G-2).
	superseded bool
}

// set replaces the staged offsets of a partition.
func (s *stagedOffsets) set(topic string, partition int32, list []stagedOffset) {
	switch {
	case len(list) == 0:
		delete((*s)[topic], partition)
		if len((*s)[topic]) == 0 {
			delete(*s, topic)
		}
	case *s == nil:
		*s = stagedOffsets{topic: {partition: list}}
	case (*s)[topic] == nil:
		(*s)[topic] = map[int32][]stagedOffset{partition: list}
	default:
		(*s)[topic][partition] = list
	}
}

func (s stagedOffsets) has(topic string, partition int32) bool { return len(s[topic][partition]) > 0 }

// supersede marks all of list as overwritten by a later record.
func supersede(list []stagedOffset) {
	for i := range list {
		list[i].superseded = true
	}
}

// txnProducer is the state of a transactional producer in this partition. The coordinator, not the shard, rejects its
// stale offsets and markers, because a record cannot fail once it is written.
type txnProducer struct {
	event.Producer
	coordinatorEpoch int32               // of the last marker
	staged           []stagedKey         // non-empty while a transaction is open
	charged          coordinator.Account // of the staged offsets
	markers          uint64              // markers applied so far
	verifying        int                 // VerifyTxn requests in progress
	lastUse          uint64              // value of producerTable.uses
	// inDoubt is set if the transaction was open at an unclean election, which may have lost its marker. Until the
	// shard has resolved it, it takes no more offsets, and no commit that may be meant for a later one.
	inDoubt bool
}

// stagedKey locates one of a producer's staged offsets. The offset, and even its group, may since have been deleted.
type stagedKey struct {
	group     *group
	topic     string
	partition int32
}

// producerTable holds the producers with an open transaction, and the most recently used others.
type producerTable struct {
	byID      map[int64]*txnProducer
	uses      uint64 // calls of use so far
	pruneAt   int    // the size at which idle producers are next removed
	verifying int    // total over all producers

	// At expireAt, the idle producers expire whose last use is at most expiringUse.
	expireAt    event.Time
	expiringUse uint64
}

const (
	// keptProducers is the number of idle producers that pruning keeps.
	keptProducers = 8192
	// producerLifetime is the least time for which an idle producer is kept, unless it is pruned. A coordinator that
	// loads the partition by then may not find its marker either, because compaction removes that after a day.
	producerLifetime = 24 * 3600 * event.Second
	// maxVerifying limits the commits that wait for a transaction coordinator.
	maxVerifying = 1 << 14
)

// use returns the producer with the given ID, adding it if needed.
func (t *producerTable) use(id int64) *txnProducer {
	p := t.byID[id]
	if p == nil {
		if len(t.byID) >= max(t.pruneAt, 2*keptProducers) {
			t.prune()
		}
		p = &txnProducer{Producer: event.Producer{ID: id}}
		t.byID[id] = p
	}
	t.uses++
	p.lastUse = t.uses
	return p
}

// prune removes the idle producers that are not among the keptProducers most recently used.
func (t *producerTable) prune() {
	ids := slices.Sorted(maps.Keys(t.byID))
	slices.SortFunc(ids, func(a, b int64) int { return int(t.byID[b].lastUse - t.byID[a].lastUse) })
	for _, id := range ids[keptProducers:] {
		if t.byID[id].isIdle() {
			delete(t.byID, id)
		}
	}
	t.pruneAt = 2 * len(t.byID)
}

// expire removes the idle producers that have not been used for one to two times producerLifetime.
func (t *producerTable) expire(now event.Time) {
	if now < t.expireAt {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(t.byID)) {
		if p := t.byID[id]; p.isIdle() && p.lastUse <= t.expiringUse {
			delete(t.byID, id)
		}
	}
	t.expireAt = now + producerLifetime
	t.expiringUse = t.uses
}

func (p *txnProducer) isIdle() bool { return len(p.staged) == 0 && p.verifying == 0 }

// commitTxnOffsets stages offsets, after confirming that the transaction coordinator will send a marker (G-6).
func (c *Coordinator) commitTxnOffsets(call *coordinator.Call, req *event.TxnOffsetCommit) {
	p := c.producers.use(req.Producer.ID)
	alreadyVerified := req.Producer.Epoch == p.Epoch && len(p.staged) > 0
	switch {
	case req.Producer.Epoch < p.Epoch:
		c.fail(call, event.CodeInvalidProducerEpoch)
	case p.inDoubt:
		c.fail(call, event.CodeCoordinatorNotAvailable)
	case alreadyVerified:
		c.runtime.Reply(call, c.commitOffsets(&req.OffsetCommit, &req.Producer))
	case c.producers.verifying >= maxVerifying:
		c.fail(call, event.CodeCoordinatorNotAvailable)
	default:
		c.verify(call, req, p)
	}
}

// verify asks the transaction coordinator whether this partition is in p's transaction, and then continues the commit.
func (c *Coordinator) verify(call *coordinator.Call, req *event.TxnOffsetCommit, p *txnProducer) {
	markersBefore := p.markers
	p.verifying++
	c.producers.verifying++

	query := &event.VerifyTxn{
		TransactionalID: req.TransactionalID, Producer: req.Producer, TP: c.runtime.TP(), Add: req.Add,
	}
	c.runtime.Relay(query, func(result *event.TxnResult) {
		if c.producers.byID[p.ID] != p {
			invariant.Violated("G-6: producer %d was forgotten during a verification, and may have missed a marker",
				p.ID)
		}
		p.verifying--
		c.producers.verifying--

		c.runtime.ActFor(call)
		fromDeposedCoordinator := result.CoordinatorEpoch < p.coordinatorEpoch
		switch {
		case result.Code != event.CodeNone:
			c.fail(call, result.Code)
		case fromDeposedCoordinator || c.runtime.Unwritable().Code != event.CodeNone:
			c.fail(call, event.CodeCoordinatorNotAvailable)
		case p.markers != markersBefore: // the verified transaction may have ended
			c.commitTxnOffsets(call, req)
		default:
			c.runtime.Reply(call, c.commitOffsets(&req.OffsetCommit, &req.Producer))
			if g := c.groups[string(req.GroupID)]; g != nil {
				g.recharge() // now, because the marker has no principal to charge
			}
			c.scheduleExpiry()
		}
	})
}

// putOffset applies an offset record. If txn is set, the offset waits for that producer's marker.
func (g *group) putOffset(topic string, o offset, attrs offsetAttrs, txn *event.Producer) {
	list := g.staged[topic][o.partition]
	if mutant.Enabled(mutant.TxnOffsetsAppliedEarly) {
		txn = nil
	}
	if txn == nil {
		if mutant.Enabled(mutant.GroupLateTxnOverwrites) {
			list = nil
		}
		supersede(list)
		g.offsets.put(topic, o, attrs)
		return
	}

	p := g.coordinator.producers.use(txn.ID)
	p.Epoch = txn.Epoch
	p.inDoubt = p.inDoubt || g.runtime.PredatesLoss()
	o.attrs = new(attrs)
	growth := stagedBytes + attrs.footprint()

	// A producer has one staged offset per partition. A new one replaces it, and moves to the end of the list.
	if i := p.indexIn(list); i >= 0 {
		growth -= stagedBytes + list[i].offset.attrs.footprint()
		list = slices.Delete(list, i, i+1)
	} else {
		p.staged = append(p.staged, stagedKey{g, topic, o.partition})
	}
	list = append(list, stagedOffset{producerID: p.ID, offset: o})
	g.staged.set(topic, o.partition, list)
	g.runtime.Charge(&p.charged, p.charged.Bytes()+growth)
}

// indexIn returns the index of p's offset in list, or -1.
func (p *txnProducer) indexIn(list []stagedOffset) int {
	return slices.IndexFunc(list, func(s stagedOffset) bool { return s.producerID == p.ID })
}

// writeMarker writes and applies a marker, unless its producer or its coordinator has been replaced.
func (c *Coordinator) writeMarker(req *event.WriteMarker) event.Code {
	p := c.producers.use(req.Producer.ID)
	// A marker that bumped the epoch ends a transaction of the previous epoch. If a transaction is open in the marker's
	// own epoch, the marker is a late duplicate.
	lateDuplicate := req.Bumped && req.Producer.Epoch == p.Epoch && len(p.staged) > 0
	switch {
	case req.LeaderEpoch != c.runtime.Epoch():
		return event.CodeNotLeaderOrFollower
	case req.Producer.Epoch < p.Epoch || lateDuplicate:
		return event.CodeInvalidProducerEpoch
	case req.CoordinatorEpoch >= 0 && req.CoordinatorEpoch < p.coordinatorEpoch:
		return event.CodeTxnCoordinatorFenced
	case p.inDoubt && req.Commit && !req.Identifies(p.Epoch):
		return event.CodeConcurrentTransactions
	}

	for _, key := range p.staged { // the marker must not change one of the two copies that an interrupted move has left
		key.group.followRenames()
	}
	c.runtime.WriteMarker(req.Marker)
	c.ReplayMarker(req.Marker)
	return event.CodeNone
}

// ReplayMarker implements coordinator.TxnState.
func (c *Coordinator) ReplayMarker(marker event.Marker) {
	p := c.producers.use(marker.Producer.ID)
	for _, key := range p.staged {
		key.group.resolveStaged(p, key.topic, key.partition, marker.Commit)
	}
	// A recharge visits every topic of the group, so consecutive offsets of one group share it.
	for i, key := range p.staged {
		if i == 0 || key.group != p.staged[i-1].group {
			key.group.recharge()
		}
	}

	c.runtime.Charge(&p.charged, 0)
	p.staged = nil
	p.inDoubt = false
	p.Epoch = marker.Producer.Epoch
	p.coordinatorEpoch = max(p.coordinatorEpoch, marker.CoordinatorEpoch)
	p.markers++
}

// resolveStaged commits or discards the offset that p has staged for a partition.
func (g *group) resolveStaged(p *txnProducer, topic string, partition int32, commit bool) {
	list := g.staged[topic][partition]
	i := p.indexIn(list)
	if i < 0 {
		return // the offset was deleted during the transaction
	}
	if !g.exists() {
		invariant.Violated("G-13: deleted group %q still has an offset of producer %d", g.id, p.ID)
	}

	if staged := list[i]; commit && !staged.superseded {
		supersede(list[:i])
		g.offsets.put(topic, staged.offset, *staged.offset.attrs)
	}
	list = slices.Delete(list, i, i+1)
	if p.indexIn(list) >= 0 {
		invariant.Violated("G-6: an offset of producer %d for %s-%d in group %q remains staged after its marker",
			p.ID, topic, partition, g.id)
	}

	g.staged.set(topic, partition, list)

	g.dropIfUnused()

}

// deleteStaged deletes the group's offsets in open transactions.
func (g *group) deleteStaged() {
	for _, topic := range slices.Sorted(maps.Keys(g.staged)) {
		for _, partition := range slices.Sorted(maps.Keys(g.staged[topic])) {
			g.writeOffsetTombstone(topic, partition)
		}
	}
}

// fetchStableOffsets is fetchOffsets with an error for each offset that an open transaction may change (KIP-447).
// A processor resumes at these offsets, so those of a deposed coordinator would make it repeat committed work (G-9).
func (c *Coordinator) fetchStableOffsets(req *event.OffsetFetch) *event.OffsetFetchReply {
	confirm := req.RequireStable
	if mutant.Enabled(mutant.TxnStableUnconfirmed) {
		confirm = false
	}
	if confirm {
		c.runtime.ConfirmLeader()
	}

	reply := c.fetchOffsets(req)
	g := c.groups[string(req.GroupID)]
	if !req.RequireStable || g == nil || len(g.staged) == 0 {
		return reply
	}
	for _, fetched := range reply.Topics {
		topic := c.topic(fetched.MetadataTopic)
		for i, p := range fetched.Partitions {
			if topic != nil && g.staged.has(topic.Name, p.Partition) {
				fetched.Partitions[i] = event.PartitionOffset{
					Partition: p.Partition, LeaderEpoch: -1, Offset: -1, Code: event.CodeUnstableOffsetCommit,
				}
			}
		}
	}
	return reply
}
