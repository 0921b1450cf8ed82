package event

// Messages between the members of the metadata quorum. Names of fields are those of Kafka's schemas (Vote, BeginQuorumEpoch, EndQuorumEpoch,
// Fetch, FetchSnapshot), but that there the ends are spread over each message.

// NoNode is the NodeID of nobody.
const NoNode NodeID = -1

// VoterID names one voter: a node, and the data directory that keeps its log and its promises. A node that comes back with
// another directory is another voter, which remembers nothing of what the first one promised (KIP-853).
type VoterID struct {
	Node      NodeID // ReplicaId, CandidateId, VoterId
	Directory UUID   // ReplicaDirectoryId and its like; zero where it is not known
}

// Nobody reports whether v names no voter.
func (v VoterID) Nobody() bool { return v.Directory.IsZero() }

// Packet is one message and its two ends.
type Packet struct {
	Cluster   UUID      // ClusterId
	From      VoterID   // without a directory in a fetch of one who has no say
	To        VoterID   // without a directory where the sender does not know it
	RequestID RequestID // of the question, as the shell gave it; an answer has that of its question
	Message   QuorumMessage
}

// QuorumMessage is one of the structs below, by value. An answer has the epoch of its question: Kafka tells by a connection's
// correlation id which question that was, here the answer repeats it.
type QuorumMessage interface{ quorumMessage() }

// Vote asks for the vote of ReplicaEpoch; with PreVote, whether it would be given in the next one.
type Vote struct {
	ReplicaEpoch    int32
	LastOffsetEpoch int32 // of the candidate's last record, -1 without one
	LastOffset      int64 // the candidate's log end
	PreVote         bool
}

// VoteReply answers Vote.
type VoteReply struct {
	ErrorCode    Code
	ReplicaEpoch int32 // as asked
	PreVote      bool  // as asked
	VoteGranted  bool
	Leader       // of the epoch that who answers is in: so in every answer
}

// BeginQuorumEpoch says that its sender leads LeaderEpoch.
type BeginQuorumEpoch struct{ LeaderEpoch int32 }

// EndQuorumEpoch says that its sender leads LeaderEpoch no more, and who should stand first: those with the longest logs.
type EndQuorumEpoch struct {
	LeaderEpoch         int32
	PreferredSuccessors []NodeID
}

// QuorumEpochReply answers BeginQuorumEpoch and EndQuorumEpoch, whose answers are the same in Kafka's schemas.
type QuorumEpochReply struct {
	ErrorCode  Code
	AskedEpoch int32 // LeaderEpoch as asked
	Leader
}

// QuorumFetch asks the leader for what follows the asker's log. It is also the acknowledgement of everything below FetchOffset:
// a replica asks when all that it has is flushed.
type QuorumFetch struct {
	CurrentLeaderEpoch int32
	FetchOffset        int64 // log end, and flushed end
	LastFetchedEpoch   int32 // of the last record, -1 without one
	HighWatermark      int64 // that the asker knows: an answer is due when there is a later one (KIP-1166)
}

// QuorumFetchReply is what the leader knows about a QuorumFetch. Where ErrorCode is CodeNone, Diverging is false and Snapshot is none,
// Records are those from FetchOffset on: flushed or not. Otherwise there are none.
type QuorumFetchReply struct {
	ErrorCode        Code
	AskedEpoch       int32      // CurrentLeaderEpoch as asked
	FetchOffset      int64      // as asked
	LastFetchedEpoch int32      // as asked
	Diverging        bool       // the asker's log is no prefix of the leader's
	DivergingEpoch   int32      // the largest epoch of the leader's log up to LastFetchedEpoch, -1 for none
	DivergingEnd     int64      // offset behind its last record; 0 for none
	Snapshot         SnapshotID // what to fetch first, where the leader's log begins behind FetchOffset
	HighWatermark    int64
	Records          [][]byte // whole batches, possibly several to a piece
	Held             []*Buffer
	Leader
}

// SnapshotID names a snapshot of the metadata log by what it stands for: everything below End, the last record of which was of Epoch.
// The zero value is none.
type SnapshotID struct {
	End   int64
	Epoch int32
}

// FetchSnapshot asks for a piece of a snapshot.
type FetchSnapshot struct {
	CurrentLeaderEpoch int32
	Snapshot           SnapshotID
	Position           int64 // in bytes
	MaxBytes           int32
}

// FetchSnapshotReply answers FetchSnapshot.
type FetchSnapshotReply struct {
	ErrorCode  Code
	AskedEpoch int32
	Snapshot   SnapshotID
	Size       int64 // of the whole snapshot, in bytes
	Position   int64
	Bytes      []byte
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

// Hint is what an answer tells besides: the epoch of who answers, and who leads it, NoNode where that is not known.
func (l Leader) Hint() Leader { return l }

func (*Packet) body() {}
