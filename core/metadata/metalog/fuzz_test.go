package metalog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// someVoters returns a record with rejoining nodes, and with voters that have and lack an address.
func someVoters() votersRecord {
	return votersRecord{
		voters: []event.Voter{voter(1), {VoterID: voter(2).VoterID}, {
			VoterID: voter(3).VoterID, Address: "[::1]:9093",
		}},
		rejoining: []event.NodeID{4, 1 << 30},
	}
}

// FuzzVoters fuzzes the VotersRecord decoder.
func FuzzVoters(f *testing.F) {
	f.Add(writeVoters(nil, votersRecord{}))
	f.Add(writeVoters(nil, someVoters()))
	voters := fuzz.Decoder[votersRecord]{
		Decode: readVoters,
		Encode: func(e votersRecord) []byte { return writeVoters(nil, e) },
		Same: func(e, again votersRecord) bool {
			return slices.Equal(e.voters, again.voters) && slices.Equal(e.rejoining, again.rejoining)
		},
	}
	f.Fuzz(func(t *testing.T, p []byte) { voters.Check(t, p) })
}

// FuzzControlState fuzzes the decoder for checkpointed control state.
func FuzzControlState(f *testing.F) {
	m := &controlState{hasFooter: true}
	f.Add(m.AppendTo(nil))
	m.sets = []voterSet{{3, votersRecord{voters: someVoters().voters[:1]}}, {90, someVoters()}}
	f.Add(m.AppendTo(nil))
	kept := fuzz.Decoder[*controlState]{
		Decode: func(p []byte) (*controlState, error) { m := &controlState{}; return m, m.Load(p) },
		Encode: func(m *controlState) []byte { return m.AppendTo(nil) },
		Same:   func(m, again *controlState) bool { return fmt.Sprintf("%+v", m) == fmt.Sprintf("%+v", again) },
	}
	f.Fuzz(func(t *testing.T, p []byte) { kept.Check(t, p) })
}

// FuzzRecords fuzzes fetched records and snapshots, which must never cause an invariant violation. Offsets and
// checksums are fixed up because the fuzzer would not guess them.
func FuzzRecords(f *testing.F) {
	records := slices.Concat(votersBatch(0, 2, 1, someVoters()), batch(1, 2, "a"), batch(2, 3, "b"))
	f.Add([]byte(records), false)
	whole := slices.Concat(snapshotHeader(7, 2, 1), votersBatch(8, 2, 1, someVoters()), batch(9, 2, "a"),
		snapshotFooter(10, 2, 1))
	f.Add([]byte(whole), true)
	f.Fuzz(func(t *testing.T, p []byte, snapshot bool) {
		m := newMember(t)
		m.receiveRequest(packet(2, 0, event.BeginQuorumEpoch{LeaderEpoch: 3}))
		resp := event.QuorumFetchReply{RequestEpoch: 3, LastFetchedEpoch: -1, Leader: event.Leader{Node: 2, Epoch: 3}}
		if !snapshot {
			resp.Records = [][]byte{restampBatches(0, p)}
			m.receiveResponse(packet(2, 0, resp))
			return
		}
		resp.Snapshot = event.SnapshotID{End: 7, Epoch: 2}
		p = restampBatches(7, p)
		m.receiveResponse(packet(2, 0, resp))
		half := len(p) / 2
		for _, piece := range [][2]int{{0, half}, {half, len(p)}} {
			m.receiveResponse(packet(2, 0, event.FetchSnapshotReply{
				RequestEpoch: 3, Snapshot: resp.Snapshot, Size: int64(len(p)), Position: int64(piece[0]),
				Bytes: p[piece[0]:piece[1]], Leader: resp.Leader,
			}))
		}
		if bytes.Equal(p, whole) && m.log.Base() != resp.Snapshot {
			t.Fatalf("a valid snapshot was not installed: base snapshot is %v", m.log.Base())
		}
	})
}

// restampBatches returns a copy of p whose complete batches have valid checksums and consecutive offsets from at.
func restampBatches(at int64, p []byte) []byte {
	p = bytes.Clone(p)
	for rest := p; ; {
		b, next, err := record.Parse(rest)
		if err != nil {
			return p
		}
		b.Stamp(at, b.LeaderEpoch())
		binary.BigEndian.PutUint32(b[17:], b.ComputeCRC())
		at, rest = b.NextOffset(), next
	}
}
