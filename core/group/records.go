package group

import (
	"cmp"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// Record types, which are the first field of each key. The schemas are those of Kafka's group coordinator.
const (
	keyLegacyOffset int16 = 0
	keyOffset       int16 = 1 // OffsetCommitKey
	keyClassicGroup int16 = 2 // GroupMetadataKey
)

// Replay implements coordinator.State. Like Kafka, it skips records of unknown types.
func (c *Coordinator) Replay(key, value []byte) error { return c.replay(key, value, nil) }

// ReplayTxn implements coordinator.TxnState.
func (c *Coordinator) ReplayTxn(p event.Producer, key, value []byte) error {
	return c.replay(key, value, &p)
}

func (c *Coordinator) replay(key, value []byte, txn *event.Producer) error {
	k := newDecoder(key)
	kind := k.Int16()
	if kind < keyLegacyOffset || kind > keyAssignment && !isShareRecord(kind) {
		return nil
	}
	id := k.stringView()
	g := c.groups[string(id)]
	if g == nil {
		g = c.addGroup(string(id))
	}
	var err error
	switch kind {
	case keyLegacyOffset, keyOffset:
		err = g.replayOffset(k.string(), k.Int32(), value, txn)
	case keyShareMember, keyShareGroup, keyShareState:
		err = g.replayShare(kind, k, value)
	case keyClassicGroup:
		err = g.replayClassic(value)
	case keyGroupEpoch, keyAssignmentEpoch:
		err = g.replayConsumer(kind, "", value)
	case keyMember, keyTarget, keyAssignment:
		err = g.replayConsumer(kind, k.string(), value)
	}
	g.dropIfUnused()
	if err = cmp.Or(k.Err(), err); err != nil {
		return fmt.Errorf("record of type %d for group %q: %w", kind, g.id, err)
	}
	return nil
}

// groupKey returns a key that consists of strings, the first of which is the group ID.
func groupKey(kind int16, fields ...string) []byte {
	w := wire.NewWriter(nil)
	w.Int16(kind)
	for _, s := range fields {
		putString(w, s)
	}
	return w.Bytes()
}

func appendOffsetKey(dst []byte, groupID, topic string, partition int32) []byte {
	w := wire.NewWriter(dst)
	w.Int16(keyOffset)
	putString(w, groupID)
	putString(w, topic)
	w.Int32(partition)
	return w.Bytes()
}

// appendOffsetValue encodes an OffsetCommitValue in version 4, or in version 1, which alone has an expiry time.
func appendOffsetValue(dst []byte, o *offset, attrs *offsetAttrs) []byte {
	w := wire.NewWriter(dst)
	if attrs.expiresAt >= 0 {
		w.Int16(1)
		w.Int64(o.offset)
		putString(w, attrs.metadata)
		w.Int64(o.committedAt)
		w.Int64(attrs.expiresAt)
		return w.Bytes()
	}
	w.Int16(4)
	w.Int64(o.offset)
	w.Int32(o.leaderEpoch)
	w.CompactString(attrs.metadata)
	w.Int64(o.committedAt)
	putTag(w, attrs.topicID[:])
	return w.Bytes()
}

func (g *group) replayOffset(topic string, partition int32, value []byte, txn *event.Producer) error {
	if value == nil {
		g.offsets.remove(topic, partition)
		g.staged.set(topic, partition, nil)
		return nil
	}
	d := newDecoder(value)
	v := d.version(4, 4)
	o, attrs := offset{partition: partition, offset: d.Int64(), leaderEpoch: -1}, offsetAttrs{expiresAt: -1}
	if v >= 3 {
		o.leaderEpoch = d.Int32()
	}
	attrs.metadata, o.committedAt = d.string(), d.Int64()
	if v == 1 {
		attrs.expiresAt = d.Int64()
	}
	if d.flexible {
		for tag, field := range d.Tags() {
			if tag == 0 {
				attrs.topicID = field.UUID()
			}
		}
	}
	g.putOffset(topic, o, attrs, txn)
	return d.Err()
}

// encode returns the group's GroupMetadataValue, in version 3. Only a stable group is stored with a leader, so that
// the next coordinator repeats an unfinished rebalance.
func (g *classicGroup) encode() []byte {
	leader := ""
	if g.state == stateStable {
		leader = g.leader.MemberID
	}
	w := wire.NewWriter(nil)
	w.Int16(3)
	putString(w, g.protocolType)
	w.Int32(g.generation)
	putNullable(w, g.protocol)
	putNullable(w, leader)
	w.Int64(g.stateChangedAt)
	w.Int32(int32(len(g.members)))
	for _, m := range g.members {
		putString(w, m.MemberID)
		putNullable(w, m.InstanceID)
		putString(w, m.client.ClientID)
		putString(w, m.client.ClientHost)
		w.Int32(m.rebalanceMs)
		w.Int32(m.sessionMs)
		putBytes(w, m.protocols.metadata(g.protocol))
		putBytes(w, m.assignment)
	}
	return w.Bytes()
}

func (g *group) replayClassic(value []byte) error {
	cg := newClassicGroup(g)
	g.membership = cg
	if value == nil {
		return nil
	}
	d := newDecoder(value)
	v := d.version(4, 4)
	cg.stored, cg.protocolType, cg.generation, cg.protocol = true, d.string(), d.Int32(), d.string()
	leader := d.string()
	if v >= 2 {
		cg.stateChangedAt = d.Int64()
	}
	for range d.count(15) {
		m := &classicMember{Member: event.Member{MemberID: d.string()}}
		if v >= 3 {
			m.InstanceID = d.string()
		}
		m.client = event.Client{ClientID: d.string(), ClientHost: d.string()}
		m.rebalanceMs = d.Int32()
		m.sessionMs = m.rebalanceMs
		if v >= 1 { // version 0 has one timeout for both
			m.sessionMs = d.Int32()
		}
		m.protocols, m.assignment = protocols{{Name: cg.protocol, Metadata: d.bytes()}}, d.bytes()
		d.endStruct()
		cg.add(m)
	}
	if len(cg.members) > 0 {
		cg.state, cg.leader = stateStable, cg.byID[leader]
	}
	return d.Err()
}
