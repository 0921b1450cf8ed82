package event

// This file defines the Raft messages of the metadata quorum. Field names follow Kafka's schemas (Vote,
// BeginQuorumEpoch, EndQuorumEpoch, Fetch, FetchSnapshot), except that sender and receiver are factored out into
// Packet.

// NoNode is the NodeID that means "no broker".
const NoNode NodeID = -1

// VoterID identifies a voter by its node and by the directory that stores its log and votes. A node that returns with
// a new directory is a different voter, because it has lost that state (KIP-853).
type VoterID struct {
	Node      NodeID `wire:"1"` // ReplicaId, CandidateId, VoterId
	Directory UUID   `wire:"2"` // ReplicaDirectoryId and similar; zero if unknown
}

// IsZero reports whether v lacks a directory and so identifies no voter.
func (v VoterID) IsZero() bool { return v.Directory.IsZero() }

// Packet is a quorum message with its sender and receiver.
//
// Stable API: only Cluster, From, To and Message. The rest may change in any release.
type Packet struct {
	Cluster   UUID      // ClusterId
	From      VoterID   // no directory in a fetch that must not count toward the quorum
	To        VoterID   // no directory if the sender does not know it
	RequestID RequestID // assigned to a request by the I/O layer and echoed in the response
	Message   QuorumMessage
	// LeaderAddress is the inter-broker address of the leader that a response or BeginQuorumEpoch names, or "".
	LeaderAddress string
}

// QuorumMessage is one of the structs below, by value. A response repeats its request's epoch, which on the wire is
// implied by the correlation ID.
type QuorumMessage interface{ quorumMessage() }

// Vote requests a vote in ReplicaEpoch. With PreVote it only asks whether a vote would be granted in the next epoch
// (KIP-996).
type Vote struct {
	ReplicaEpoch    int32
	LastOffsetEpoch int32 // epoch of the candidate's last record; -1 for none
	LastOffset      int64 // the candidate's log end
	PreVote         bool
}

// VoteReply is the response to Vote.
type VoteReply struct {
	ErrorCode    Code
	ReplicaEpoch int32 // from the request
	PreVote      bool  // from the request
	VoteGranted  bool
	Unconfirmed  bool // the responder of a pre-vote has not caught up with a leader since it started
	Leader            // the responder's current epoch and leader, as in every response
}

// BeginQuorumEpoch announces that the sender is the leader of LeaderEpoch.
type BeginQuorumEpoch struct{ LeaderEpoch int32 }

// EndQuorumEpoch announces that the leader of LeaderEpoch has resigned. PreferredSuccessors, the voters with the
// longest logs, should campaign first.
type EndQuorumEpoch struct {
	LeaderEpoch         int32
	PreferredSuccessors []NodeID
}

// QuorumEpochReply is the response to BeginQuorumEpoch and EndQuorumEpoch.
type QuorumEpochReply struct {
	ErrorCode    Code
	RequestEpoch int32 // the request's LeaderEpoch
	// Fetching is set in a response to BeginQuorumEpoch if the follower is waiting for the response to a fetch, as
	// opposed to its own disk.
	Fetching bool
	Leader
}

// QuorumFetch requests metadata records from FetchOffset on. It also acknowledges all earlier records, because a
// replica fetches only when its whole log is flushed.
type QuorumFetch struct {
	CurrentLeaderEpoch int32
	FetchOffset        int64 // the sender's log end offset
	LastFetchedEpoch   int32 // epoch of the sender's last record; -1 for none
	HighWatermark      int64 // as known to the sender; a newer one completes the fetch (KIP-1166)
	MaxBytes           int32 // of the records, except for the first batch; the leader chooses if it is not positive
}

// QuorumFetchReply is the response to QuorumFetch. Records start at FetchOffset and may not be flushed on the leader
// yet. There are none if ErrorCode, Diverging or Snapshot is set.
//
// Stable API: only ErrorCode, RequestEpoch, FetchOffset, LastFetchedEpoch, Diverging, DivergingEpoch, DivergingEnd,
// Snapshot, HighWatermark, Records and Leader. The rest may change in any release.
type QuorumFetchReply struct {
	ErrorCode        Code
	RequestEpoch     int32      // the request's CurrentLeaderEpoch
	FetchOffset      int64      // from the request
	LastFetchedEpoch int32      // from the request
	Diverging        bool       // the follower's log is not a prefix of the leader's
	DivergingEpoch   int32      // largest epoch in the leader's log <= LastFetchedEpoch; -1 for none
	DivergingEnd     int64      // end offset of that epoch; 0 for none
	Snapshot         SnapshotID // snapshot to fetch first, if the leader's log starts after FetchOffset
	HighWatermark    int64
	Records          [][]byte // each slice holds one or more whole batches
	Held             []*Buffer
	Leader
}

// SnapshotID identifies a snapshot of the metadata log. It covers the records below End, the last of which is from
// Epoch. The zero value means no snapshot.
type SnapshotID struct {
	End   int64
	Epoch int32
}

// FetchSnapshot requests a byte range of a snapshot.
type FetchSnapshot struct {
	CurrentLeaderEpoch int32
	Snapshot           SnapshotID
	Position           int64 // in bytes
	MaxBytes           int32
}

// FetchSnapshotReply is the response to FetchSnapshot.
type FetchSnapshotReply struct {
	ErrorCode    Code
	RequestEpoch int32
	Snapshot     SnapshotID
	Size         int64 // total snapshot size in bytes
	Position     int64
	Bytes        []byte
	MaxBytes     int32 // of the request, for the leader's log, which fills in Bytes; not sent
	Leader
}

func (Vote) quorumMessage()               {}
func (VoteReply) quorumMessage()          {}
func (BeginQuorumEpoch) quorumMessage()   {}
func (EndQuorumEpoch) quorumMessage()     {}
func (QuorumEpochReply) quorumMessage()   {}
func (QuorumFetch) quorumMessage()        {}
func (QuorumFetchReply) quorumMessage()   {}
func (FetchSnapshot) quorumMessage()      {}
func (FetchSnapshotReply) quorumMessage() {}

// Hint returns l. It lets callers read the responder's epoch and leader (NoNode if unknown) from any response that
// embeds Leader.
func (l Leader) Hint() Leader { return l }

func (*Packet) body() {}
