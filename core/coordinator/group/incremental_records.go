package group

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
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

func (g *incrementalGroup) writeAssignmentEpoch() {
	g.writeEpochRecord(g.kind.keyAssignmentEpoch, g.assignmentEpoch, g.assignedAt)
}

// writeEpochRecord writes one of the two records that consist of an epoch and an optional tagged number.
func (g *incrementalGroup) writeEpochRecord(kind int16, epoch int32, tagged int64) {
	g.group.checkCurrent(g.protocol)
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
func (g *incrementalGroup) writeMember(m *consumerMember) {
	g.writeMetadata(m)
	g.writeTarget(m)
	g.writeAssignment(m)
}

func (g *incrementalGroup) writeMemberTombstones(m *consumerMember) {
	for _, kind := range []int16{g.kind.keyAssignment, g.kind.keyTarget, g.kind.keyMember} {
		g.runtime.Write(groupKey(kind, g.group.id, m.MemberID), nil)
	}
}

func (g *incrementalGroup) writeMetadata(m *consumerMember) {
	g.group.write(groupKey(g.kind.keyMember, g.group.id, m.MemberID), g.protocol.encodeMetadata(&m.memberMetadata))
}

func (g *incrementalGroup) writeTarget(m *consumerMember) {
	w := newValue()
	g.protocol.putSet(w, m.target, nil)
	w.Tags()
	g.group.write(groupKey(g.kind.keyTarget, g.group.id, m.MemberID), w.Bytes())
}

func (g *incrementalGroup) writeAssignment(m *consumerMember) {
	g.group.checkCurrent(g.protocol)
	w := newValue()
	w.Int32(m.epoch)
	w.Int32(m.previousEpoch)
	w.Int8(int8(m.state))
	g.protocol.putSet(w, m.assigned, m.since)
	g.protocol.putSet(w, m.revoking, m.since)
	w.Tags()
	g.group.write(groupKey(g.kind.keyAssignment, g.group.id, m.MemberID), w.Bytes())
}

// replayedMember returns the member with the given ID, and adds it if this is its first record.
func (g *incrementalGroup) replayedMember(id string) *consumerMember {
	if g.members[id] == nil {
		g.members[id] = &consumerMember{memberMetadata: memberMetadata{Member: event.Member{MemberID: id}}}
	}
	return g.members[id]
}

// replayTombstone applies the tombstone of one of the group's records.
func (g *incrementalGroup) replayTombstone(kind int16, memberID string) {
	// Each of the other tombstones is always followed by one of these two.
	switch kind {
	case g.kind.keyMember:
		delete(g.members, memberID)
	case g.kind.keyGroupEpoch:
		g.group.membership = newClassicGroup(g.group)
	}
}

// replayProgress applies a record of the assignment epoch, of a member's target or of its assignment.
func (g *incrementalGroup) replayProgress(kind int16, memberID string, d decoder) {
	switch kind {
	case g.kind.keyAssignmentEpoch:
		g.assignmentEpoch, g.assignedAt = readEpochRecord(d)
	case g.kind.keyTarget:
		m := g.replayedMember(memberID)
		m.target = g.protocol.readSet(d, nil)
	case g.kind.keyAssignment:
		m := g.replayedMember(memberID)
		m.epoch = d.Int32()
		m.previousEpoch = d.Int32()
		m.state = memberState(d.Int8())
		m.since = map[event.TP]int32{}
		m.assigned = g.protocol.readSet(d, m.since)
		m.revoking = g.protocol.readSet(d, m.since)
	}
}

// putNumbers writes the partition numbers of run and ends its struct, with their epochs unless since is nil.
func putNumbers(w *wire.Writer, run partitions, since map[event.TP]int32) {
	w.CompactArray(len(run))
	for _, tp := range run {
		w.Int32(tp.Partition)
	}
	if since == nil {
		w.Tags()
		return
	}

	epochs := wire.NewWriter(nil)
	epochs.CompactArray(len(run))
	for _, tp := range run {
		epochs.Int32(since[tp])
	}
	putTag(w, epochs.Bytes())
}

// readNumbers reverses putNumbers for partitions of the given topic.
func readNumbers(d decoder, topic event.UUID, since map[event.TP]int32) (run []event.TP) {
	for range d.count(4) {
		run = append(run, event.TP{Topic: topic, Partition: d.Int32()})
	}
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
	return run
}
