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

// someVoters are voters with and without an address, and nodes that are awaited.
func someVoters() electorate {
	return electorate{
		voters:  []event.Voter{voter(1), {VoterID: event.VoterID{Node: 2}}, {VoterID: event.VoterID{Node: 3}, Address: "[::1]:9093"}},
		awaited: []event.NodeID{4, 1 << 30},
	}
}

// FuzzVoters feeds the value of a control record that says who the voters are.
func FuzzVoters(f *testing.F) {
	f.Add(writeVoters(nil, electorate{}))
	f.Add(writeVoters(nil, someVoters()))
	voters := fuzz.Decoder[electorate]{
		Decode: readVoters,
		Encode: func(e electorate) []byte { return writeVoters(nil, e) },
		Same: func(e, again electorate) bool {
			return slices.Equal(e.voters, again.voters) && slices.Equal(e.awaited, again.awaited)
		},
	}
	f.Fuzz(func(t *testing.T, p []byte) { voters.Judge(t, p) })
}

// FuzzMarks feeds what a checkpoint keeps of the control records of a log.
func FuzzMarks(f *testing.F) {
	m := &marks{whole: true}
	f.Add(m.AppendTo(nil))
	m.sets = []voterSet{{3, electorate{voters: someVoters().voters[:1]}}, {90, someVoters()}}
	f.Add(m.AppendTo(nil))
	kept := fuzz.Decoder[*marks]{
		Decode: func(p []byte) (*marks, error) { m := &marks{}; return m, m.Load(p) },
		Encode: func(m *marks) []byte { return m.AppendTo(nil) },
		Same:   func(m, again *marks) bool { return fmt.Sprintf("%+v", m) == fmt.Sprintf("%+v", again) },
	}
	f.Fuzz(func(t *testing.T, p []byte) { kept.Judge(t, p) })
}

// FuzzRecords feeds what another member answers to a fetch, as records or as a snapshot: what is no continuation of the log is refused,
// and nothing that is taken breaks a law. Offsets and checksums are put right: no fuzzer guesses them.
func FuzzRecords(f *testing.F) {
	told := slices.Concat(votersBatch(0, 2, 1, someVoters()), batch(1, 2, "a"), batch(2, 3, "b"))
	f.Add([]byte(told), false)
	whole := slices.Concat(header(7, 2, 1), votersBatch(8, 2, 1, someVoters()), batch(9, 2, "a"), footer(10, 2, 1))
	f.Add([]byte(whole), true)
	f.Fuzz(func(t *testing.T, p []byte, snapshot bool) {
		m := newMember(t)
		m.question(packet(2, 0, event.BeginQuorumEpoch{LeaderEpoch: 3}))
		answer := event.QuorumFetchReply{AskedEpoch: 3, LastFetchedEpoch: -1, Leader: event.Leader{Node: 2, Epoch: 3}}
		if !snapshot {
			answer.Records = [][]byte{following(0, p)}
			m.answer(packet(2, 0, answer))
			return
		}
		answer.Snapshot = event.SnapshotID{End: 7, Epoch: 2}
		p = following(7, p)
		m.answer(packet(2, 0, answer))
		half := len(p) / 2
		for _, piece := range [][2]int{{0, half}, {half, len(p)}} {
			m.answer(packet(2, 0, event.FetchSnapshotReply{
				AskedEpoch: 3, Snapshot: answer.Snapshot, Size: int64(len(p)), Position: int64(piece[0]), Bytes: p[piece[0]:piece[1]], Leader: answer.Leader,
			}))
		}
		if bytes.Equal(p, whole) && m.log.Base() != answer.Snapshot {
			t.Fatalf("a sound snapshot is not taken: the log begins with %v", m.log.Base())
		}
	})
}

// following is a copy of p in which whole batches follow each other from an offset on, with the right checksums.
func following(at int64, p []byte) []byte {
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
