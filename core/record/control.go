package record

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
)

// Types of control records (Kafka's ControlRecordType).
const (
	ControlAbort        int16 = 0
	ControlCommit       int16 = 1
	ControlLeaderChange int16 = 2
	ControlHeader       int16 = 3 // start of a snapshot (KIP-630)
	ControlFooter       int16 = 4 // end of a snapshot
	ControlVoters       int16 = 6 // the voters of the metadata quorum (KIP-853)
)

// ControlType parses a control record's key (int16 version, int16 type). ok is false if the key is too short.
func ControlType(key []byte) (controlType int16, ok bool) {
	if len(key) < 4 {
		return 0, false
	}
	return int16(binary.BigEndian.Uint16(key[2:])), true
}

// LeaderChange builds the control batch that starts a leader epoch in the metadata log (KIP-595). Its one record
// holds a version 0 LeaderChangeMessage. ms is the timestamp in milliseconds.
func LeaderChange(base int64, epoch int32, ms int64, leader event.NodeID, voters, granting []event.NodeID) Batch {
	value := binary.BigEndian.AppendUint16(nil, 0)
	value = binary.BigEndian.AppendUint32(value, uint32(leader))
	value = appendVoters(value, voters)
	value = appendVoters(value, granting)
	value = append(value, 0) // no tagged fields
	return Control(ControlLeaderChange, base, epoch, ms, value)
}

// Control builds a batch with one control record of the given type. ms is the timestamp in milliseconds.
func Control(controlType int16, base int64, epoch int32, ms int64, value []byte) Batch {
	key := binary.BigEndian.AppendUint16(nil, 0)
	key = binary.BigEndian.AppendUint16(key, uint16(controlType))
	w := NewBuilder()
	w.BaseOffset, w.LeaderEpoch, w.Control = base, epoch, true
	w.Add(ms, key, value)
	return w.Build()
}

// appendVoters appends a compact array of voters, each its id and no tagged fields.
func appendVoters(dst []byte, voters []event.NodeID) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(voters))+1)
	for _, v := range voters {
		dst = binary.BigEndian.AppendUint32(dst, uint32(v))
		dst = append(dst, 0)
	}
	return dst
}
