package event

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
)

// Time is a duration or a reading of a node's monotonic clock, in nanoseconds. Readings are comparable only within
// one incarnation (one run of the process).
type Time int64

// Durations in units of Time.
const (
	Microsecond Time = 1000
	Millisecond      = 1000 * Microsecond
	Second           = 1000 * Millisecond
	// Never means that there is no deadline.
	Never Time = 1<<63 - 1
)

// NodeID is a broker ID. Valid IDs are non-negative.
type NodeID int32

// ConnID identifies an inbound connection within an incarnation.
type ConnID uint64

// UUID is a topic id, a directory id or a cluster id. The zero value means "none".
type UUID [16]byte

// IsZero reports whether u is unset.
func (u UUID) IsZero() bool { return u == UUID{} }

// String returns u as 32 lower-case hex digits, as used in file names and traces.
func (u UUID) String() string { return hex.EncodeToString(u[:]) }

// Compare orders UUIDs by their bytes.
func (u UUID) Compare(v UUID) int {
	be := binary.BigEndian
	if a, b := be.Uint64(u[:8]), be.Uint64(v[:8]); a != b {
		return cmp.Compare(a, b)
	}
	return cmp.Compare(be.Uint64(u[8:]), be.Uint64(v[8:]))
}

// TP identifies a partition by topic ID, because topic names can be reused (REPL14).
type TP struct {
	Topic     UUID  `wire:"1"`
	Partition int32 `wire:"2"`
}

// Compare orders partitions by topic id, then by number.
func (t TP) Compare(u TP) int {
	if c := t.Topic.Compare(u.Topic); c != 0 {
		return c
	}
	return int(t.Partition) - int(u.Partition)
}

// Role is the type of a state machine within a broker.
type Role uint8

// Roles. A broker has one metadata manager, and per worker one state machine of each other role.
const (
	RoleMetadata Role = iota
	RoleRouter
	RoleShard
	RoleGroups
	RoleTransactions
	RoleRelay  // carries messages between coordinators and partition leaders
	RoleShare  // delivers records to share groups
	RoleMirror // copies topics from other clusters; only in worker 0
)

// Machine is the address of a state machine within a broker.
type Machine struct {
	Role  Role
	Index uint8
}

// The state machines that every broker has.
var (
	MetadataManager = Machine{Role: RoleMetadata} //pure:ok constant address; Go has no constant structs
	Router0         = Machine{Role: RoleRouter}   //pure:ok constant address; Go has no constant structs
	Shard0          = Machine{Role: RoleShard}    //pure:ok constant address; Go has no constant structs
)

// IOID identifies a disk operation within an incarnation. The upper 16 bits hold the issuing state machine, the rest
// its operation counter.
type IOID uint64

// NewIOID returns the ID of m's operation number n.
func NewIOID(m Machine, n uint64) IOID {
	return IOID(m.Role)<<56 | IOID(m.Index)<<48 | IOID(n&(1<<48-1))
}

// Machine returns the state machine that issued the operation and receives its completion.
func (id IOID) Machine() Machine { return Machine{Role: Role(id >> 56), Index: uint8(id >> 48)} }

// Ordinal returns the operation counter.
func (id IOID) Ordinal() uint64 { return uint64(id) & (1<<48 - 1) }

// RequestID identifies a request by its connection and its zero-based sequence number on that connection. Responses
// are sent in sequence order. Requests that a router originates have the top bit of Seq set.
type RequestID struct {
	Conn ConnID
	Seq  uint64
}

// Sender returns the state machine that sent the inter-broker request t. The Seq of such a request has the layout of
// an IOID.
func (t RequestID) Sender() Machine { return IOID(t.Seq).Machine() }
