package raft_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// Three voters elect a leader, which commits the first record of its epoch. When it fails, the others elect the next.
func Example() {
	var ids []event.VoterID
	for node := range event.NodeID(3) {
		ids = append(ids, event.VoterID{Node: node, Directory: event.UUID{1, byte(node)}})
	}
	var voters []*voter
	for i, id := range ids {
		v := &voter{log: memoryLog{Log: log.New(log.Settings{}, 0)}}
		v.raft = raft.New(0, raft.Config{
			Self: id, Voters: ids, BootstrapLeader: i == 0, Rand: rand.New(uint64(i)),
			ElectionTimeout: event.Second, FetchTimeout: 2 * event.Second, Retry: 100 * event.Millisecond,
		}, raft.HardState{}, &v.log, 0)
		voters = append(voters, v)
	}

	for now := event.Time(0); now < 10*event.Second; now += 10 * event.Millisecond {
		voters[0].down = now >= event.Second
		var packets []event.Packet
		for _, v := range voters {
			if !v.down {
				packets = append(packets, v.apply(now, v.raft.Tick(now), nil)...)
			}
		}
		for ; len(packets) > 0; packets = packets[1:] {
			if v := voters[packets[0].To.Node]; !v.down {
				packets = append(packets, v.apply(now, v.raft.Receive(now, packets[0]), packets[0].Message)...)
			}
		}
	}

	// Output:
	// node 0 leads epoch 1, and has committed 1 record(s)
	// node 2 leads epoch 2, and has committed 2 record(s)
}

type voter struct {
	raft *raft.Raft
	log  memoryLog
	down bool
}

// apply performs the outputs that this run produces, and returns the packets to send. received is the message that
// caused them, if any.
func (v *voter) apply(now event.Time, outputs []raft.Output, received event.QuorumMessage) (packets []event.Packet) {
	var generation uint64
	for _, o := range outputs {
		switch o.Kind {
		case raft.Persist:
			generation = o.Generation // A voter with a disk writes o.Hard to it.
		case raft.Send:
			if r, ok := o.Packet.Message.(event.QuorumFetchReply); ok && r.ErrorCode == event.CodeNone && !r.Diverging {
				r.Records = v.log.batches[r.FetchOffset:]
				o.Packet.Message = r
			}
			packets = append(packets, o.Packet)
		case raft.AppendLeaderChange:
			builder := record.NewBuilder()
			builder.BaseOffset, builder.LeaderEpoch = o.Offset, o.Epoch
			builder.Add(0, nil, nil)
			v.log.write(builder.Build())
		case raft.Append:
			for _, batch := range received.(event.QuorumFetchReply).Records {
				v.log.write(batch)
			}
		case raft.HighWatermark:
			if l := v.raft.Leader(); v.raft.Role() == raft.Leader {
				fmt.Printf("node %d leads epoch %d, and has committed %d record(s)\n", l.Node, l.Epoch, o.Offset)
			}
		}
	}
	// The completion of a write is an input, so it must wait until all outputs have been applied.
	if generation > 0 {
		packets = append(packets, v.apply(now, v.raft.Persisted(now, generation), nil)...)
	}
	if v.log.Flushed() < v.log.End() {
		v.log.Flush(v.log.End())
		packets = append(packets, v.apply(now, v.raft.LogChanged(now), nil)...)
	}
	return packets
}

// memoryLog is a raft.Log without snapshots. Each batch has one record.
type memoryLog struct {
	*log.Log
	batches [][]byte
}

func (*memoryLog) Base() event.SnapshotID     { return event.SnapshotID{} }
func (*memoryLog) Snapshot() event.SnapshotID { return event.SnapshotID{} }

func (l *memoryLog) write(b record.Batch) {
	l.batches = append(l.batches, b)
	l.Append(b)
}
