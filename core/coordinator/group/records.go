package group

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// Record types, which are the first field of each key. The schemas are those of Kafka's group coordinator.
const (
	keyLegacyOffset int16 = 0
	keyOffset       int16 = 1 // OffsetCommitKey
	keyClassicGroup int16 = 2 // GroupMetadataKey
)

// keyTrashedOffset is specific to Highwater. It has the schemas of keyOffset, for an offset under a parkedName. Tools
// that read the topic skip a type that they do not know, but would take that name for a topic.
const keyTrashedOffset int16 = 20_001

// tagExpiresAt is a field of OffsetCommitValue that is specific to Highwater.
const tagExpiresAt = 10_000

// Replay implements coordinator.State. Like Kafka, it skips records of unknown types.
func (c *Coordinator) Replay(key, value []byte) error { return c.replay(key, value, nil) }

// ReplayTxn implements coordinator.TxnState.
func (c *Coordinator) ReplayTxn(p event.Producer, key, value []byte) error {
	return c.replay(key, value, &p)
}

// replay applies one record. txn is the producer whose transaction it belongs to, or nil.
func (c *Coordinator) replay(key, value []byte, txn *event.Producer) error {
	keyDecoder := newDecoder(key)
	kind := keyDecoder.Int16()
	known := kind >= keyLegacyOffset && kind <= keyAssignment || kind == keyTrashedOffset || isShareRecord(kind) ||
		isStreamsRecord(kind)
	if !known {
		return nil
	}
	id := keyDecoder.stringView()
	g := c.groups[string(id)]
	if g == nil {
		g = c.addGroup(string(id))
	}
	c.runtime.RestoreOwner(&g.charged)

	var err error
	switch kind {
	case keyLegacyOffset, keyOffset, keyTrashedOffset:
		topic := keyDecoder.string()
		partition := keyDecoder.Int32()
		err = g.replayOffset(topic, partition, value, txn)
	case keyShareMember, keyShareGroup, keyShareState:
		err = g.replayShare(kind, keyDecoder, value)
	case keyClassicGroup:
		err = g.replayClassic(value)
	case keyGroupEpoch, keyAssignmentEpoch:
		err = g.replayConsumer(kind, "", value)
	case keyMember, keyTarget, keyAssignment:
		memberID := keyDecoder.string()
		err = g.replayConsumer(kind, memberID, value)
	case keyStreamsEpoch, keyStreamsAssignmentEpoch, keyStreamsTopology:
		err = g.replayStreams(kind, "", value)
	case keyStreamsMember, keyStreamsTarget, keyStreamsAssignment:
		memberID := keyDecoder.string()
		err = g.replayStreams(kind, memberID, value)
	}
	g.dropIfUnused()

	if err = cmp.Or(keyDecoder.Err(), err); err != nil {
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
	kind := keyOffset
	if strings.HasPrefix(topic, parkedPrefix) {
		kind = keyTrashedOffset
	}
	w := wire.NewWriter(dst)
	w.Int16(kind)
	putString(w, groupID)
	putString(w, topic)
	w.Int32(partition)
	return w.Bytes()
}

// appendOffsetValue encodes an OffsetCommitValue in version 4. Only version 1 has an expiry time, but it lacks the
// topic ID, so the expiry time is a tagged field.
func appendOffsetValue(dst []byte, o *offset, attrs *offsetAttrs) []byte {
	w := wire.NewWriter(dst)
	w.Int16(4)
	w.Int64(o.offset)
	w.Int32(o.leaderEpoch)
	w.CompactString(attrs.metadata)
	w.Int64(o.committedAt)
	if attrs.expiresAt < 0 {
		putTag(w, attrs.topicID[:])
	} else {
		expiry := binary.BigEndian.AppendUint64(nil, uint64(attrs.expiresAt))
		w.Tags(wire.Tag{Data: attrs.topicID[:]}, wire.Tag{Number: tagExpiresAt, Data: expiry})
	}
	return w.Bytes()
}

// replayOffset applies an OffsetCommitValue of any version, or a tombstone.
func (g *group) replayOffset(topic string, partition int32, value []byte, txn *event.Producer) error {
	if value == nil {
		g.offsets.remove(topic, partition)
		g.staged.set(topic, partition, nil)
		return nil
	}
	o, attrs, err := decodeOffsetValue(partition, value)
	g.putOffset(topic, o, attrs, txn)
	return err
}

// OffsetRecord is a record of __consumer_offsets that commits or deletes an offset.
type OffsetRecord struct {
	Group, Topic string
	TopicID      event.UUID // zero if the record names none
	Partition    int32
	Offset       int64
	Metadata     string
	Deleted      bool
	Share        bool // Offset is the start offset of a share group, and Topic is empty
}

// DecodeOffsetRecord decodes a record of __consumer_offsets. ok is false for a record of another type.
func DecodeOffsetRecord(key, value []byte) (r OffsetRecord, ok bool, err error) {
	d := newDecoder(key)
	kind := d.Int16()
	if kind == keyShareState {
		r, err = decodeShareOffset(d, value)
		return r, true, err
	}
	if kind != keyLegacyOffset && kind != keyOffset && kind != keyTrashedOffset {
		return r, false, nil
	}
	r = OffsetRecord{Group: d.string(), Topic: d.string(), Partition: d.Int32(), Deleted: value == nil}
	if r.Deleted {
		return r, true, d.Err()
	}
	o, attrs, err := decodeOffsetValue(r.Partition, value)
	r.TopicID, r.Offset, r.Metadata = attrs.topicID, o.offset, attrs.metadata
	return r, true, cmp.Or(d.Err(), err)
}

// decodeOffsetValue decodes an OffsetCommitValue of any version.
func decodeOffsetValue(partition int32, value []byte) (offset, offsetAttrs, error) {
	d := newDecoder(value)
	version := d.version(4, 4)
	o := offset{partition: partition, leaderEpoch: -1}
	attrs := offsetAttrs{expiresAt: -1}
	o.offset = d.Int64()
	if version >= 3 {
		o.leaderEpoch = d.Int32()
	}
	attrs.metadata = d.string()
	o.committedAt = d.Int64()
	if version == 1 {
		attrs.expiresAt = d.Int64()
	}
	if d.flexible {
		for tag, field := range d.Tags() {
			switch tag {
			case 0:
				attrs.topicID = field.UUID()
			case tagExpiresAt:
				attrs.expiresAt = field.Int64()
			}
		}
	}
	return o, attrs, d.Err()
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

// replayClassic replaces the membership with that of a GroupMetadataValue of any version, or of a tombstone.
func (g *group) replayClassic(value []byte) error {
	classic := newClassicGroup(g)
	g.membership = classic
	if value == nil {
		return nil
	}
	classic.stored = true

	d := newDecoder(value)
	version := d.version(4, 4)
	classic.protocolType = d.string()
	classic.generation = d.Int32()
	classic.protocol = d.string()
	leaderID := d.string()
	if version >= 2 {
		classic.stateChangedAt = d.Int64()
	}
	for range d.count(15) {
		classic.add(readClassicMember(d, version, classic.protocol))
	}

	if len(classic.members) > 0 {
		classic.state = stateStable
		classic.leader = classic.byID[leaderID]
	}
	return d.Err()
}

// readClassicMember reads one member of a GroupMetadataValue, which has its metadata for the group's protocol only.
func readClassicMember(d decoder, version int16, protocol string) *classicMember {
	m := &classicMember{}
	m.MemberID = d.string()
	if version >= 3 {
		m.InstanceID = d.string()
	}
	m.client = event.Client{ClientID: d.string(), ClientHost: d.string()}
	m.rebalanceMs = d.Int32()
	m.sessionMs = m.rebalanceMs // version 0 has one timeout for both
	if version >= 1 {
		m.sessionMs = d.Int32()
	}
	m.protocols = protocols{{Name: protocol, Metadata: d.bytes()}}
	m.assignment = d.bytes()
	d.endStruct()
	return m
}
