package group

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// Record types of KIP-848 groups. Kafka's type 16, the topics that match a regular expression, is not written: the
// coordinator derives them from the metadata image.
const (
	keyGroupEpoch      int16 = 3 // ConsumerGroupMetadataKey
	keyMember          int16 = 5 // ConsumerGroupMemberMetadataKey
	keyAssignmentEpoch int16 = 6 // ConsumerGroupTargetAssignmentMetadataKey
	keyTarget          int16 = 7 // ConsumerGroupTargetAssignmentMemberKey
	keyAssignment      int16 = 8 // ConsumerGroupCurrentMemberAssignmentKey
)

// newValue starts a value of version 0.
func newValue() *wire.Writer { return wire.NewWriter(make([]byte, 2, 128)) }

// putTag ends a struct with one tagged field, number 0.
func putTag(w *wire.Writer, content []byte) {
	w.Raw([]byte{1, 0}) // the number of fields, and the tag
	w.Uvarint(uint32(len(content)))
	w.Raw(content)
}

// readTag ends a struct, calling f for the tagged field number 0 if it is present.
func (d decoder) readTag(f func(decoder)) {
	for tag, field := range d.Tags() {
		if tag == 0 {
			f(decoder{field, true})
		}
	}
}

func (g *consumerGroup) writeEpoch() { g.writeEpochRecord(keyGroupEpoch, g.epoch, g.topicsHash) }

func (g *consumerGroup) writeAssignmentEpoch() {
	g.writeEpochRecord(keyAssignmentEpoch, g.assignmentEpoch, g.assignedAt)
}

// writeEpochRecord writes one of the two records that consist of an epoch and an optional tagged number.
func (g *consumerGroup) writeEpochRecord(kind int16, epoch int32, tagged int64) {
	g.group.checkCurrent(g)
	w := newValue()
	w.Int32(epoch)
	if tagged == 0 {
		w.Tags()
	} else {
		putTag(w, binary.BigEndian.AppendUint64(nil, uint64(tagged)))
	}
	g.group.write(groupKey(kind, g.group.id), w.Bytes())
}

func readEpochRecord(d decoder) (epoch int32, tagged int64) {
	epoch = d.Int32()
	d.readTag(func(d decoder) { tagged = d.Int64() })
	return epoch, tagged
}

// writeMember writes all three records of m.
func (g *consumerGroup) writeMember(m *consumerMember) {
	g.writeMetadata(m)
	g.writeTarget(m)
	g.writeAssignment(m)
}

func (g *consumerGroup) writeMemberTombstones(m *consumerMember) {
	for _, kind := range []int16{keyAssignment, keyTarget, keyMember} {
		g.runtime.Write(groupKey(kind, g.group.id, m.MemberID), nil)
	}
}

func (g *consumerGroup) writeMetadata(m *consumerMember) {
	g.group.write(groupKey(keyMember, g.group.id, m.MemberID), m.encode())
}

// encode returns the member's ConsumerGroupMemberMetadataValue.
func (m *memberMetadata) encode() []byte {
	w := newValue()
	w.CompactNullableString(m.InstanceID, m.InstanceID == "")
	w.CompactNullableString(m.rack, m.rack == "")
	w.CompactString(m.client.ClientID)
	w.CompactString(m.client.ClientHost)
	w.CompactArray(len(m.topics))
	for _, name := range m.topics {
		w.CompactString(name)
	}

	w.CompactString(m.regex)
	w.Int32(m.rebalanceMs)
	w.CompactNullableString(m.assignor, m.assignor == "")
	if !m.classic() {
		putTag(w, []byte{0}) // null; Kafka would read an absent field as a classic member
		return w.Bytes()
	}

	classic := wire.NewWriter([]byte{1}) // the struct is not null
	classic.Int32(m.sessionMs)
	classic.CompactArray(len(m.protocols))
	for _, p := range m.protocols {
		classic.CompactString(p.Name)
		classic.CompactBytes(p.Metadata)
		classic.Tags()
	}

	classic.Tags()
	putTag(w, classic.Bytes())
	return w.Bytes()
}

// readMetadata reverses memberMetadata.encode.
func readMetadata(id string, d decoder) memberMetadata {
	m := memberMetadata{
		Member: event.Member{MemberID: id, InstanceID: d.string()}, rack: d.string(),
		client: event.Client{ClientID: d.string(), ClientHost: d.string()},
	}

	for range d.count(1) {
		m.topics = append(m.topics, d.string())
	}
	m.regex = d.string()
	m.rebalanceMs = d.Int32()
	m.assignor = d.string()
	d.readTag(func(d decoder) {
		if d.Int8() <= 0 {
			return
		}
		m.sessionMs = d.Int32()
		seen := map[string]bool{} // protocolSupport would count a repeated name as two members
		for range d.count(3) {
			protocol := event.GroupProtocol{Name: d.string(), Metadata: d.bytes()}
			d.endStruct()
			if !seen[protocol.Name] {
				seen[protocol.Name] = true
				m.protocols = append(m.protocols, protocol)
			}

		}

	})

	return m

}

func (g *consumerGroup) writeTarget(m *consumerMember) {
	w := newValue()
	putPartitions(w, m.target, nil)
	w.Tags()
	g.group.write(groupKey(keyTarget, g.group.id, m.MemberID), w.Bytes())
}

func (g *consumerGroup) writeAssignment(m *consumerMember) {
	g.group.checkCurrent(g)
	w := newValue()
	w.Int32(m.epoch)
	w.Int32(m.previousEpoch)
	w.Int8(int8(m.state))
	putPartitions(w, m.assigned, m.since)
	putPartitions(w, m.revoking, m.since)
	w.Tags()
	g.group.write(groupKey(keyAssignment, g.group.id, m.MemberID), w.Bytes())
}

// putPartitions writes set, with the epoch of each partition unless since is nil.
func putPartitions(w *wire.Writer, set partitions, since map[event.TP]int32) {
	runs := set.byTopic()
	w.CompactArray(len(runs))
	for _, run := range runs {
		w.UUID(run[0].Topic)
		w.CompactArray(len(run))
		for _, tp := range run {
			w.Int32(tp.Partition)
		}
		if since == nil {
			w.Tags()
			continue
		}

		epochs := wire.NewWriter(nil)
		epochs.CompactArray(len(run))
		for _, tp := range run {
			epochs.Int32(since[tp])
		}
		putTag(w, epochs.Bytes())
	}
}

// readPartitions reverses putPartitions.
func readPartitions(d decoder, since map[event.TP]int32) partitions {
	var tps []event.TP
	for range d.count(18) {
		topic := d.UUID()
		first := len(tps)
		for range d.count(4) {
			tps = append(tps, event.TP{Topic: topic, Partition: d.Int32()})
		}

		run := tps[first:]
		d.readTag(func(epochs decoder) {
			if since == nil {
				return
			}
			count := epochs.count(4)
			if count == len(run) {
				for _, tp := range run {
					since[tp] = epochs.Int32()
				}
			}
		})
	}
	return newPartitions(tps)
}

// replayConsumer applies a record of a KIP-848 group. After compaction, any of them can be the first of its group or
// member.
func (g *group) replayConsumer(kind int16, memberID string, value []byte) error {
	consumer, ok := g.membership.(*consumerGroup)
	if value == nil {
		// Each of the other tombstones is always followed by one of these two.
		if ok && kind == keyMember {
			delete(consumer.members, memberID)
		} else if ok && kind == keyGroupEpoch {
			g.membership = newClassicGroup(g)
		}
		return nil
	}
	if !ok {
		consumer = newConsumerGroup(g)
		g.membership = consumer
	}

	d := newDecoder(value)
	d.version(0, 0)
	switch kind {
	case keyGroupEpoch:
		consumer.epoch, consumer.topicsHash = readEpochRecord(d)
	case keyAssignmentEpoch:
		consumer.assignmentEpoch, consumer.assignedAt = readEpochRecord(d)
	case keyMember:
		m := consumer.replayedMember(memberID)
		m.memberMetadata = readMetadata(memberID, d)
	case keyTarget:
		m := consumer.replayedMember(memberID)
		m.target = readPartitions(d, nil)
	case keyAssignment:
		m := consumer.replayedMember(memberID)
		m.epoch = d.Int32()
		m.previousEpoch = d.Int32()
		m.state = memberState(d.Int8())
		m.since = map[event.TP]int32{}
		m.assigned = readPartitions(d, m.since)
		m.revoking = readPartitions(d, m.since)
	}
	return d.Err()
}

// replayedMember returns the member with the given ID, and adds it if this is its first record.
func (g *consumerGroup) replayedMember(id string) *consumerMember {
	if g.members[id] == nil {
		g.members[id] = &consumerMember{memberMetadata: memberMetadata{Member: event.Member{MemberID: id}}}
	}
	return g.members[id]
}
