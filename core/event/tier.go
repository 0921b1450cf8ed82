package event

import "encoding/binary"

// This file defines the messages of tiered storage (KIP-405; see core/log/tier).
//
//	leader shard --OpObject{ObjectRequest}--> I/O layer --> object store
//	             <----------ObjectResult-----
//	leader shard --Forward{CommitTier}------> active controller; the result arrives with the next Assignment

// TierState is the committed state of one partition in remote storage. Its size does not depend on the data.
type TierState struct {
	Version int64 `wire:"1"` // number of commits; 0 if the partition was never tiered
	// Active is set while the partition is tiered. Otherwise the remaining fields are zero.
	Active bool `wire:"2"`
	// Remote storage holds the offsets [Start, End). Start is the log start offset.
	Start     int64     `wire:"3"`
	End       int64     `wire:"4"`
	LastEpoch int32     `wire:"5"` // leader epoch of the record at End-1, if Start < End
	Activated int64     `wire:"6"` // the log end offset when tiering began
	Manifest  ObjectRef `wire:"7"` // zero before the first upload
}

// ObjectID identifies an uploaded segment or manifest within its partition. IDs are never reused.
type ObjectID struct {
	Epoch    int32 `wire:"1"` // leader epoch of the uploader
	Sequence int64 `wire:"2"` // counts from 1 in each epoch
}

// ObjectRef names an immutable object and pins its content.
type ObjectRef struct {
	ID       ObjectID `wire:"1"`
	Size     int32    `wire:"2"` // bytes
	Checksum uint32   `wire:"3"`
}

// TierStateSize is the encoded size of a TierState, in bytes.
const TierStateSize = 4*8 + 1 + 4 + 20

// AppendTo appends the big-endian encoding of s, which has the fields in order.
func (s TierState) AppendTo(dst []byte) []byte {
	dst, _ = binary.Append(dst, binary.BigEndian, s) // cannot fail: all fields have fixed sizes
	return dst
}

// DecodeTierState reverses AppendTo. ok is false unless p holds exactly one valid state.
func DecodeTierState(p []byte) (s TierState, ok bool) {
	_, err := binary.Decode(p, binary.BigEndian, &s)
	return s, err == nil && len(p) == TierStateSize && p[8] <= 1 && s.Valid()
}

// Valid reports whether the fields of s are consistent.
func (s TierState) Valid() bool {
	if !s.Active {
		return s.Version >= 0 && s == TierState{Version: s.Version}
	}
	return s.Version > 0 && 0 <= s.Start && s.Start <= s.End && s.End < 1<<62 && s.Manifest.Size >= 0 &&
		(s.Start == s.End || s.Manifest.Size > 0)
}

// TierLimits is the tiered storage configuration of a topic.
type TierLimits struct {
	Enabled      bool // remote.storage.enable
	CopyDisabled bool // remote.log.copy.disable
	// LocalBytes and LocalMs are the effective local retention limits. A negative value means no limit.
	LocalBytes, LocalMs int64
	// LagBytes and LagMs are remote.copy.lag.bytes and remote.copy.lag.ms. -1 follows local retention.
	LagBytes, LagMs int64
}

// TierAssignment is the part of an Assignment that concerns tiered storage. It is zero for a partition that is not
// and never was tiered.
type TierAssignment struct {
	State TierState
	// Manifests record the topic's partition count and configuration overrides, for a restore.
	Partitions int32
	Configs    []ConfigEntry
}

// CommitTier asks the active controller to record the progress of tiered storage.
//
//wire:message
type CommitTier struct {
	Broker  NodeID       `wire:"1"`
	Commits []TierCommit `wire:"2"`
	Purged  []UUID       `wire:"3"` // deleted topics that have no objects left
}

// TierCommit replaces the state of a partition. It is accepted only in the current leader epoch, and only if
// State.Version follows the current one. The sender repeats it until its assignment shows that version.
type TierCommit struct {
	TP          TP        `wire:"1"`
	LeaderEpoch int32     `wire:"2"`
	State       TierState `wire:"3"`
}

// Descriptor implements Request.
func (*CommitTier) Descriptor() Descriptor {
	return Descriptor{Route: RouteController, Timeout: 2 * Second}
}

// CommitTierReply ends a CommitTier. It does not say which commits were accepted.
//
//wire:message
type CommitTierReply struct {
	Code Code `wire:"1"`
}

// Fail implements ControllerReply.
func (r *CommitTierReply) Fail(f Failure) { r.Code = f.Code }

// RestoredTopic makes a new topic adopt objects that are already in remote storage.
type RestoredTopic struct {
	ID          UUID        `wire:"1"`
	LeaderEpoch int32       `wire:"2"` // the first leader epoch, above those of all objects and records
	States      []TierState `wire:"3"` // by partition
}

// TierStatus is a leader's report on a tiered partition, for operators.
//
//wire:message
type TierStatus struct {
	State         TierState `wire:"1"`
	LogStart      int64     `wire:"2"`
	LocalStart    int64     `wire:"3"`
	HighWatermark int64     `wire:"4"`
	RemoteBytes   int64     `wire:"5"` // of record batches; -1 until the manifest is loaded
	PendingBytes  int64     `wire:"6"` // due for upload
	Problem       string    `wire:"7"` // "" if there is none
	RemoteID      UUID      `wire:"8"` // the topic ID in the keys of its objects
}

// ObjectOp is an operation of an object store.
type ObjectOp uint8

// Object operations.
const (
	// ObjectGet fills Data with the bytes of Key from Offset, or as many as exist.
	ObjectGet ObjectOp = iota
	// ObjectPut stores Data as Key, atomically. With IfAbsent, it should leave an existing object alone.
	ObjectPut
	// ObjectList returns, in key order, up to Limit objects whose keys start with Key and sort after After. The order
	// is only defined among keys that differ after their last slash.
	ObjectList
	// ObjectDelete removes Keys. Missing objects are not an error.
	ObjectDelete
	NumObjectOps
)

// String returns the name used in traces, messages and metrics.
func (o ObjectOp) String() string { return [...]string{"get", "put", "list", "delete"}[o] }

// ObjectRequest is the body of an OpObject effect. Keys are relative to the cluster's prefix. The issuer does not
// access Data until the result arrives.
type ObjectRequest struct {
	ID       IOID
	Op       ObjectOp
	Key      string
	Offset   int64
	Data     []byte
	IfAbsent bool
	Spread   Time // for a put, how long it may take, so that it does not use the processors in one burst
	After    string
	Limit    int
	Keys     []string
}

// ObjectResult completes an ObjectRequest. A put or delete that failed may still take effect, at any later time.
type ObjectResult struct {
	ID       IOID
	Error    string // "" on success
	NotFound bool   // the error is that the object of a get does not exist
	N        int    // bytes read
	Objects  []ObjectInfo
}

// ObjectInfo is one entry of a listing.
type ObjectInfo struct {
	Key  string
	Size int64 // bytes
}

// RequestObject emits OpObject.
func (b *Buf) RequestObject(r *ObjectRequest) {
	b.effects = append(b.effects, Effect{Op: OpObject, Body: r})
}

// Completion returns the event that delivers r to the state machine that issued the request.
func (r *ObjectResult) Completion() Event {
	return Event{Kind: KindMessage, To: r.ID.Machine(), From: r.ID.Machine(), Body: r}
}

func (*ObjectRequest) body() {}
func (*ObjectResult) body()  {}
