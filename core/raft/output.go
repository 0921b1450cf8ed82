package raft

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// OutputKind says what is ordered. The comment of each kind names the fields that are set.
type OutputKind uint8

// The orders of a machine.
const (
	// Persist: make Hard durable, then call Persisted with Generation. A later one may take the place of an earlier one
	// that is not written yet.
	Persist OutputKind = iota
	// Send: Packet. It may be lost, late, doubled or overtaken. A QuorumFetchReply with neither error, divergence nor snapshot takes records
	// along. A FetchSnapshotReply without error takes the piece along, and its Size; or CodeSnapshotNotFound, where there is no such snapshot.
	Send
	// AppendLeaderChange: append the control batch that opens Epoch at Offset, the log end, with the voters Granting; then
	// anything else.
	AppendLeaderChange
	// AppendVoters: append the control batch with the new Voters under Epoch at Offset, the log end, and call VotersMoved; then anything else.
	AppendVoters
	// Append: append the records that came with the answer that was received, if any did. Each must be of an epoch of at
	// least the one before it, and of Epoch at most.
	Append
	// Truncate: cut the log to Offset, trimming its epochs even where that is the log end.
	Truncate
	// StorePiece: store the bytes that came with the answer that was received, as the piece of Snapshot that begins at byte Offset; then call
	// Stored. At 0 a snapshot begins, and what is there of another one may go.
	StorePiece
	// Install: Snapshot is complete, and takes the place of the log: that is empty now, and begins at Snapshot.End. What was in it must stay on
	// the disk until the snapshot is sure to be found there.
	Install
	// HighWatermark: everything below Offset is committed.
	HighWatermark
	// RoleChanged: Role, Epoch, and Leader if one is known. For others to read; who appends asks Leads, which is never late.
	RoleChanged
	// Refused: the message Packet was refused or came to nothing, and Why. For people.
	Refused
	// Halt: the machine stopped, Why. It answers nothing any more.
	Halt
)

// String names a kind in traces.
func (k OutputKind) String() string {
	return [...]string{
		"persist", "send", "append leader change", "append voters", "append", "truncate", "store piece", "install", "high watermark", "role", "refused", "halt",
	}[k]
}

// Output is one order.
type Output struct {
	Kind       OutputKind
	Hard       HardState
	Generation uint64
	Packet     event.Packet
	Offset     int64
	Epoch      int32
	Role       Role
	Leader     event.NodeID // None
	Granting   []event.NodeID
	Voters     []event.VoterID
	Snapshot   event.SnapshotID
	Reason     string

	after uint64 // generation of the hard state under which it was decided
}

// outbox holds every order until the hard state under which it was decided is durable: then a crash can take back no
// epoch and no vote that anybody has heard of (E-2). What is held when the machine ends was never said.
type outbox struct {
	held       []Output
	out        []Output // what the caller gets, reused
	generation uint64   // of the newest hard state
	durable    uint64   // of the newest one that is known to be on the disk
}

// mostHeld is how many orders there may be before messages are lost: a disk that hangs holds all of them back, and others go on asking.
// One input orders far fewer.
const mostHeld = 64

// put adds an order behind those that were decided before.
func (b *outbox) put(o Output) {
	switch {
	case o.Kind == RoleChanged:
		b.replace(o.Kind)
	case (o.Kind == Send || o.Kind == Refused) && len(b.held) >= mostHeld:
		return
	}
	o.after = b.generation
	if mutant.Enabled(mutant.RaftVoteEarly) {
		o.after = 0
	}
	b.held = append(b.held, o)
}

// replace takes back what was ordered of a kind, and has not left: only the newest counts.
func (b *outbox) replace(k OutputKind) {
	b.held = slices.DeleteFunc(b.held, func(o Output) bool { return o.Kind == k })
}

// persist orders a new hard state, once for each input. It is the one order that waits for nothing.
func (b *outbox) persist(h HardState) {
	b.generation++
	b.replace(Persist)
	b.held = append(b.held, Output{Kind: Persist, Hard: h, Generation: b.generation})
}

// settled reports whether the newest hard state is durable.
func (b *outbox) settled() bool { return b.durable == b.generation }

// release takes out what may leave now. The list is valid until the next input.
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
