package group

import (
	"bytes"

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
	w := newValue()
	w.Int32(g.epoch)
	w.Int64(g.topicsHash)
	w.Tags()
	g.rt.Write(groupKey(keyShareGroup, g.id), w.Bytes())
}

func (g *shareGroup) writeMember(m *shareMember) {
	w := newValue()
	w.CompactNullableString(m.rack, m.rack == "")
	w.CompactString(m.client.ClientID)
	w.CompactString(m.client.ClientHost)
	w.CompactArray(len(m.topics))
	for _, name := range m.topics {
		w.CompactString(name)
	}
	w.Tags()
	g.rt.Write(groupKey(keyShareMember, g.id, m.MemberID), w.Bytes())
}

func (g *shareGroup) stateKey(tp event.TP) []byte {
	w := wire.NewWriter(groupKey(keyShareState, g.id))
	w.UUID(tp.Topic)
	w.Int32(tp.Partition)
	return w.Bytes()
}

func (g *shareGroup) putState(tp event.TP, s event.ShareState) {
	g.stateSize -= g.sizeOfState(tp)
	g.states[tp] = s
	g.stateSize += g.sizeOfState(tp)
	w := newValue()
	w.Int32(s.LeaderEpoch)
	for _, n := range []int64{s.Token, s.Version, s.Start, s.Finished, s.DeadLetters} {
		w.Int64(n)
	}
	w.CompactString(s.Blocked)
	w.CompactBytes(s.Spans)
	w.Tags()
	g.rt.Write(g.stateKey(tp), w.Bytes())
}

// replayShare applies a record whose key continues in k.
func (g *group) replayShare(kind int16, k decoder, value []byte) error {
	sg, ok := g.membership.(*shareGroup)
	if value == nil {
		switch {
		case !ok:
		case kind == keyShareGroup:
			g.membership = newClassicGroup(g)
		case kind == keyShareMember:
			delete(sg.members, k.string())
		default:
			delete(sg.states, event.TP{Topic: k.UUID(), Partition: k.Int32()})
		}
		return nil
	}
	if !ok {
		sg = newShareGroup(g)
	}
	d := newDecoder(value)
	d.version(0, 0)
	switch kind {
	case keyShareGroup:
		sg.epoch, sg.topicsHash = d.Int32(), d.Int64()
	case keyShareMember:
		m := &shareMember{}
		m.MemberID, m.rack = k.string(), d.string()
		m.client = event.Client{ClientID: d.string(), ClientHost: d.string()}
		for range d.count(1) {
			m.topics = append(m.topics, d.string())
		}
		sg.members[m.MemberID] = m
	default:
		sg.states[event.TP{Topic: k.UUID(), Partition: k.Int32()}] = event.ShareState{
			LeaderEpoch: d.Int32(), Token: d.Int64(), Version: d.Int64(), Start: d.Int64(), Finished: d.Int64(),
			DeadLetters: d.Int64(), Blocked: d.string(), Spans: bytes.Clone(d.stringView()),
		}
	}
	return d.Err()
}
