package group

import (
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

func (g *consumerGroup) writeEpoch() { g.writeEpochRecord(keyGroupEpoch, g.epoch, g.topicsHash) }

// encodeMetadata returns the member's ConsumerGroupMemberMetadataValue.
func (*consumerGroup) encodeMetadata(m *memberMetadata) []byte {
	w := newValue()
	w.CompactNullableString(m.InstanceID, m.InstanceID == "")
	w.CompactNullableString(m.rack, m.rack == "")
	w.CompactString(m.client.ClientID)
	w.CompactString(m.client.ClientHost)
	putList(w, m.topics, w.CompactString)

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

// readMetadata reverses consumerGroup.encodeMetadata.
func readMetadata(id string, d decoder) memberMetadata {
	m := memberMetadata{
		Member: event.Member{MemberID: id, InstanceID: d.string()}, rack: d.string(),
		client: event.Client{ClientID: d.string(), ClientHost: d.string()},
	}

	m.topics = readList(d, 1, d.string)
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

func (*consumerGroup) putSet(w *wire.Writer, set partitions, since map[event.TP]int32) {
	runs := set.byTopic()
	w.CompactArray(len(runs))
	for _, run := range runs {
		w.UUID(run[0].Topic)
		putNumbers(w, run, since)
	}
}

func (*consumerGroup) readSet(d decoder, since map[event.TP]int32) partitions {
	var tps []event.TP
	for range d.count(18) {
		topic := d.UUID()
		tps = append(tps, readNumbers(d, topic, since)...)
	}
	return newPartitions(tps)
}

// replayConsumer applies a record of a KIP-848 group. After compaction, any of them can be the first of its group or
// member.
func (g *group) replayConsumer(kind int16, memberID string, value []byte) error {
	consumer, ok := g.membership.(*consumerGroup)
	if value == nil {
		if ok {
			consumer.replayTombstone(kind, memberID)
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
	case keyMember:
		m := consumer.replayedMember(memberID)
		m.memberMetadata = readMetadata(memberID, d)
	default:
		consumer.replayProgress(kind, memberID, d)
	}
	return d.Err()
}
