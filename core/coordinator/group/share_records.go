package group

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// Record types of share groups.
const (
	keyShareMember int16 = 10     // ShareGroupMemberMetadataKey
	keyShareGroup  int16 = 11     // ShareGroupMetadataKey
	keyShareState  int16 = 20_000 // specific to Highwater: an event.ShareState
)

func isShareRecord(kind int16) bool {
	return kind == keyShareMember || kind == keyShareGroup || kind == keyShareState
}

func (g *shareGroup) writeEpoch() {
	g.group.checkCurrent(g)
	w := newValue()
	w.Int32(g.epoch)
	w.Int64(g.topicsHash)
	w.Tags()
	g.group.write(groupKey(keyShareGroup, g.group.id), w.Bytes())
}

func (g *shareGroup) writeMember(m *shareMember) {
	w := newValue()
	w.CompactNullableString(m.rack, m.rack == "")
	w.CompactString(m.client.ClientID)
	w.CompactString(m.client.ClientHost)
	putList(w, m.topics, w.CompactString)
	w.Tags()
	g.group.write(groupKey(keyShareMember, g.group.id, m.MemberID), w.Bytes())
}

func (g *shareGroup) stateKey(tp event.TP) []byte {
	w := wire.NewWriter(groupKey(keyShareState, g.group.id))
	w.UUID(tp.Topic)
	w.Int32(tp.Partition)
	return w.Bytes()
}

// putState replaces and writes the state of a partition.
func (g *shareGroup) putState(tp event.TP, state event.ShareState) {
	g.group.checkCurrent(g)
	g.stateSize -= g.sizeOfState(tp)
	g.states[tp] = state
	g.stateSize += g.sizeOfState(tp)

	w := newValue()
	w.Int32(state.LeaderEpoch)
	w.Int64(state.Token)
	w.Int64(state.Version)
	w.Int64(state.Start)
	w.Int64(state.Finished)
	w.Int64(state.DeadLetters)
	w.CompactString(state.Blocked)
	w.CompactBytes(state.Spans)
	if state.CopiedBy == 0 {
		w.Tags()
	} else {
		putTag(w, binary.BigEndian.AppendUint64(nil, uint64(state.CopiedBy)))
	}
	g.group.write(g.stateKey(tp), w.Bytes())
}

// replayShare applies a record of a share group. key is positioned after the group ID.
func (g *group) replayShare(kind int16, key decoder, value []byte) error {
	share, ok := g.membership.(*shareGroup)
	if value == nil {
		if !ok {
			return nil
		}
		switch kind {
		case keyShareGroup:
			g.membership = newClassicGroup(g)
		case keyShareMember:
			delete(share.members, key.string())
		case keyShareState:
			delete(share.states, event.TP{Topic: key.UUID(), Partition: key.Int32()})
		}
		return nil
	}
	if !ok {
		share = newShareGroup(g)
		g.membership = share
	}

	d := newDecoder(value)
	d.version(0, 0)
	switch kind {
	case keyShareGroup:
		share.epoch = d.Int32()
		share.topicsHash = d.Int64()
	case keyShareMember:
		m := &shareMember{}
		m.MemberID = key.string()
		m.rack = d.string()
		m.client = event.Client{ClientID: d.string(), ClientHost: d.string()}
		m.topics = readList(d, 1, d.string)
		share.members[m.MemberID] = m
	case keyShareState:
		tp := event.TP{Topic: key.UUID(), Partition: key.Int32()}
		share.states[tp] = readShareState(d)
	}
	return d.Err()
}

func readShareState(d decoder) event.ShareState {
	state := event.ShareState{
		LeaderEpoch: d.Int32(), Token: d.Int64(), Version: d.Int64(), Start: d.Int64(), Finished: d.Int64(),
		DeadLetters: d.Int64(), Blocked: d.string(), Spans: bytes.Clone(d.stringView()),
	}
	for tag, field := range d.Tags() {
		if tag == 0 {
			state.CopiedBy = field.Int64()
		}
	}
	return state
}

// decodeShareOffset decodes the start offset in a share group's state. key is positioned after the record type.
func decodeShareOffset(key decoder, value []byte) (OffsetRecord, error) {
	r := OffsetRecord{Group: key.string(), TopicID: key.UUID(), Partition: key.Int32(), Share: true, Deleted: true}
	if value == nil {
		return r, key.Err()
	}
	d := newDecoder(value)
	d.version(0, 0)
	r.Offset = readShareState(d).Start
	r.Deleted = r.Offset < 0
	return r, cmp.Or(key.Err(), d.Err())
}
