package raft

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// OutputKind identifies an action that the caller must perform. Each kind documents the Output fields it uses.
type OutputKind uint8

// Output kinds. The calls that they ask for are inputs, so make them only after applying all outputs of the list.
const (
	// Persist: make Hard durable, then call Persisted with Generation. A later Persist may supersede an unwritten
	// one.
	Persist OutputKind = iota
	// Send: send Packet to the node Packet.To.Node. It may be lost, delayed, duplicated or reordered.
	//
	// To a QuorumFetchReply that has no error, divergence or snapshot, the caller attaches the records from FetchOffset
	// on, or it holds the fetch; see RetryFetch. In a FetchSnapshotReply without an error, it sets Size to that of the
	// snapshot, and Bytes to at most MaxBytes from Position on. If it no longer has that snapshot, it sets ErrorCode to
	// CodeSnapshotNotFound.
	Send
	// AppendLeaderChange: before anything else, append the LeaderChange batch for Epoch at Offset, the log end.
	// Granting lists the voters that elected the leader. Raft never reads the batch, so any record will do.
	AppendLeaderChange
	// AppendVoters: before anything else, append a record with Voters in Epoch at Offset, the log end, and call
	// VotersChanged. The format is the caller's, but followers must be able to tell it from other records.
	AppendVoters
	// Append: append the records, if any, of the fetch response just received. Their epochs must not decrease or
	// exceed Epoch. Call VotersChanged for each voters record among them, and then LogChanged even if there are no
	// records.
	Append
	// Truncate: truncate the log and its epoch cache to Offset, even if Offset is the log end. Call VotersChanged if
	// that removes a voters record, and then LogChanged.
	Truncate
	// StorePiece: store the bytes of the response just received at byte Offset of Snapshot, then call PieceStored with
	// the position after them. Offset 0 starts a new snapshot, and any other partial one may be discarded.
	StorePiece
	// Install: replace the log with an empty one that starts at Snapshot.End, and the application's state with that of
	// the snapshot. The old records must stay on disk until recovery is certain to find the snapshot. Call
	// VotersChanged with the snapshot's voters and the offset of their record, and then LogChanged.
	Install
	// HighWatermark: everything below Offset is committed.
	HighWatermark
	// RoleChanged: reports Role, Epoch and Leader. It may be delayed, so call Leads before appending.
	RoleChanged
	// Rejected: Packet was rejected or ignored for Reason. For diagnostics only.
	Rejected
	// Halt: the state machine has stopped for Reason and ignores further input.
	Halt
)

// String returns the name used in traces.
func (k OutputKind) String() string {
	return [...]string{
		"persist", "send", "append leader change", "append voters", "append", "truncate", "store piece", "install",
		"high watermark", "role", "rejected", "halt",
	}[k]
}

// Output is one action for the caller to perform.
type Output struct {
	Kind       OutputKind
	Hard       HardState
	Generation uint64
	Packet     event.Packet
	Offset     int64
	Epoch      int32
	Role       Role
	Leader     event.NodeID // event.NoNode if unknown
	Granting   []event.NodeID
	Voters     []event.VoterID
	Snapshot   event.SnapshotID
	Reason     string

	after uint64 // hard state generation that must be durable first
}

// outbox holds each output until the hard state that it depends on is durable, so that a crash cannot undo an epoch
// or vote that another node has seen (E-2).
type outbox struct {
	held       []Output
	out        []Output // returned to the caller; reused
	generation uint64   // latest hard state generation
	durable    uint64   // latest durable generation
}

// maxHeld is the number of held outputs at which messages start being dropped. It bounds memory while the disk hangs
// and requests keep arriving. A single input produces far fewer.
const maxHeld = 64

// emit queues an output.
func (b *outbox) emit(o Output) {
	switch {
	case o.Kind == RoleChanged:
		b.dropHeld(o.Kind)
	case (o.Kind == Send || o.Kind == Rejected) && len(b.held) >= maxHeld:
		return
	}
	o.after = b.generation
	if mutant.Enabled(mutant.RaftVoteEarly) {
		o.after = 0
	}
	b.held = append(b.held, o)
}

// dropHeld discards held outputs of kind k, which a newer one supersedes.
func (b *outbox) dropHeld(k OutputKind) {
	b.held = slices.DeleteFunc(b.held, func(o Output) bool { return o.Kind == k })
}

// persist queues a Persist output, at most one per input. It is the only output that is never held.
func (b *outbox) persist(h HardState) {
	b.generation++
	b.dropHeld(Persist)
	b.held = append(b.held, Output{Kind: Persist, Hard: h, Generation: b.generation})
}

// hardStateDurable reports whether the latest hard state is on disk.
func (b *outbox) hardStateDurable() bool { return b.durable == b.generation }

// release removes and returns the outputs whose hard state is durable. The slice is valid until the next input.
func (b *outbox) release() []Output {
	b.out = b.out[:0]
	held := b.held[:0]
	for _, o := range b.held {
		if o.after <= b.durable {
			b.out = append(b.out, o)
		} else {
			held = append(held, o)
		}
	}
	b.held = held
	return b.out
}
