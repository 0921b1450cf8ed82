package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// stagedOffsets holds a group's offsets in open transactions, by topic and partition, in log order. No map or slice in
// it is empty.
type stagedOffsets map[string]map[int32][]stagedOffset

type stagedOffset struct {
	producerID int64
	offset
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

func supersede(list []stagedOffset) {
	for i := range list {
		list[i].superseded = true
	}
}

// txnProducer is the state of a transactional producer in this partition. The coordinator, not the shard, rejects its
// stale offsets and markers, because a record cannot fail once it is written.
type txnProducer struct {
	event.Producer
	coordinatorEpoch int32       // of the last marker
	staged           []stagedKey // non-empty while a transaction is open
	charged          int         // bytes of the staged offsets
	markers          uint64      // how many have arrived
	verifying        int         // VerifyTxn requests in progress
	lastUse          uint64      // value of producerTable.uses
}

type stagedKey struct {
	group     *group
	topic     string
	partition int32
}

// producerTable holds the producers with an open transaction, and the most recently used others.
type producerTable struct {
	byID      map[int64]*txnProducer
	uses      uint64
	pruneAt   int
	verifying int // total over all producers
}

const (
	// keptProducers is the number of idle producers that pruning keeps.
	keptProducers = 8192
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

func (t *producerTable) prune() {
	ids := slices.Sorted(maps.Keys(t.byID))
	slices.SortFunc(ids, func(a, b int64) int { return int(t.byID[b].lastUse - t.byID[a].lastUse) })
	for _, id := range ids[keptProducers:] {
		if p := t.byID[id]; len(p.staged) == 0 && p.verifying == 0 {
			delete(t.byID, id)
		}
	}
	t.pruneAt = 2 * len(t.byID)
}

// commitTxnOffsets stages offsets, after confirming that the transaction coordinator will send a marker (G-6).
func (c *Coordinator) commitTxnOffsets(call *coordinator.Call, req *event.TxnOffsetCommit) {
	switch p := c.producers.use(req.Producer.ID); {
	case req.Producer.Epoch < p.Epoch:
		c.fail(call, event.CodeInvalidProducerEpoch)
	case req.Producer.Epoch == p.Epoch && len(p.staged) > 0:
		c.rt.Reply(call, c.commitOffsets(&req.OffsetCommit, &req.Producer))
	case c.producers.verifying >= maxVerifying:
		c.fail(call, event.CodeCoordinatorNotAvailable)
	default:
		c.verify(call, req, p)
	}
}

func (c *Coordinator) verify(call *coordinator.Call, req *event.TxnOffsetCommit, p *txnProducer) {
	markers := p.markers
	p.verifying++
	c.producers.verifying++
	query := &event.VerifyTxn{
		TransactionalID: req.TransactionalID, Producer: req.Producer, TP: c.rt.TP(), Add: req.Add,
	}
	c.rt.Relay(query, func(r *event.TxnResult) {
		p.verifying--
		c.producers.verifying--
		switch {
		case r.Code != event.CodeNone:
			c.fail(call, r.Code)
		case r.CoordinatorEpoch < p.coordinatorEpoch || c.rt.Unwritable().Code != event.CodeNone:
			c.fail(call, event.CodeCoordinatorNotAvailable)
		case p.markers != markers: // the verified transaction may have ended
			c.commitTxnOffsets(call, req)
		default:
			c.rt.Reply(call, c.commitOffsets(&req.OffsetCommit, &req.Producer))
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
		supersede(list)
		g.offsets.put(topic, o, attrs)
		return
	}
	p := g.producers.use(txn.ID)
	p.Epoch, o.offsetAttrs = txn.Epoch, new(attrs)
	g.rt.Charge(&p.charged, p.charged+stagedBytes+attrs.footprint())
	if i := p.indexIn(list); i >= 0 {
		g.rt.Charge(&p.charged, p.charged-stagedBytes-list[i].footprint())
		list = slices.Delete(list, i, i+1)
	} else {
		p.staged = append(p.staged, stagedKey{g, topic, o.partition})
	}
	g.staged.set(topic, o.partition, append(list, stagedOffset{producerID: p.ID, offset: o}))
}

func (p *txnProducer) indexIn(list []stagedOffset) int {
	return slices.IndexFunc(list, func(s stagedOffset) bool { return s.producerID == p.ID })
}

func (c *Coordinator) writeMarker(m *event.WriteMarker) event.Code {
	switch p := c.producers.use(m.Producer.ID); {
	case m.LeaderEpoch != c.rt.Epoch():
		return event.CodeNotLeaderOrFollower
	case m.Producer.Epoch < p.Epoch || m.Bumped && m.Producer.Epoch == p.Epoch && len(p.staged) > 0:
		return event.CodeInvalidProducerEpoch
	case m.CoordinatorEpoch >= 0 && m.CoordinatorEpoch < p.coordinatorEpoch:
		return event.CodeTxnCoordinatorFenced
	}
	c.rt.WriteMarker(m.Marker)
	c.ReplayMarker(m.Marker)
	return event.CodeNone
}

// ReplayMarker implements coordinator.TxnState.
func (c *Coordinator) ReplayMarker(m event.Marker) {
	p := c.producers.use(m.Producer.ID)
	for _, k := range p.staged {
		g := k.group
		list := g.staged[k.topic][k.partition]
		i := p.indexIn(list)
		if i < 0 {
			continue // deleted
		}
		if s := list[i]; m.Commit && !s.superseded {
			supersede(list[:i])
			g.offsets.put(k.topic, s.offset, *s.offsetAttrs)
		}
		g.staged.set(k.topic, k.partition, slices.Delete(list, i, i+1))
		g.dropIfUnused()
	}
	for i, k := range p.staged {
		if i == 0 || k.group != p.staged[i-1].group {
			k.group.recharge()
		}
	}
	c.rt.Charge(&p.charged, 0)
	p.Epoch, p.coordinatorEpoch, p.staged = m.Producer.Epoch, max(p.coordinatorEpoch, m.CoordinatorEpoch), nil
	p.markers++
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
		c.confirmLeader()
	}
	reply, g := c.fetchOffsets(req), c.groups[string(req.GroupID)]
	if !req.RequireStable || g == nil || len(g.staged) == 0 {
		return reply
	}
	for _, t := range reply.Topics {
		topic := c.topic(t.MetadataTopic)
		for i, p := range t.Partitions {
			if topic != nil && g.staged.has(topic.Name, p.Partition) {
				t.Partitions[i] = event.PartitionOffset{
					Partition: p.Partition, LeaderEpoch: -1, Offset: -1, Code: event.CodeUnstableOffsetCommit,
				}
			}
		}
	}
	return reply
}
