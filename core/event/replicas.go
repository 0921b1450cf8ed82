package event

// Bodies of what brokers say to each other about the partitions that both have.
//
//	follower's shard                                leader's broker: home, and its shard
//	  | --ReplicaFetch------------------------------------> |   what I have, what of it is on my disk; what comes next?
//	  | <---------------------------------ReplicaFetched--- |   batches, or where the logs part; what is committed
//
//	leader's shard, through its home                          the active controller's home
//	  | --Forward{AlterPartition}-------------------------> |   who is in sync with me
//	  | <--------------------Forwarded{AlterPartitionReply} |   committed, or why not
//
// One ReplicaFetch is under way for each pair of shards, two at times: the next one says that the last answer is on the disk.
//
// They form a session (KIP-227): a question names the partitions whose log has changed since they were named last, and the leader remembers the
// others. It answers each once, when there is news of it, and does not speak of it again until it is named anew. So a quiet partition costs nothing.

// ReplicaFetch says how far a follower has come, and asks for what follows. The leader holds its answer back until there is news for one of the
// partitions of the session, or MaxWait is over.
type ReplicaFetch struct {
	Node        NodeID // who asks
	BrokerEpoch int64  // of its registration
	From        uint8  // its shard
	To          uint8  // the shard of the broker that is asked
	Bulk        bool   // of partitions that have much to copy: they have a session of their own
	Session     int32  // above 0, and another one for each session of who asks
	Epoch       int32  // questions of the session before this one. The first one begins it, and ends the one before
	MaxWait     Time   // in whole milliseconds
	MaxBytes    int32  // of records in the answer; the first batch comes whole, however large
	Partitions  []ReplicaState
	Ranges      []RangeSum // of logs that the session follows; the leader compares them with its own
}

// RangeSum is the running sum of the batches of [From, To), that one segment begins with (record.RunningSum).
type RangeSum struct {
	TP       TP
	From, To int64
	Sum      uint64
}

// ReplicaState is a follower's log of one partition.
type ReplicaState struct {
	TP            TP
	LeaderEpoch   int32 // the epoch that it follows
	Offset        int64 // its log end: what it asks for
	LastEpoch     int32 // leader epoch of its last record, -1 for an empty log
	LogStart      int64
	Flushed       int64 // what is durable there: at most Offset
	HighWatermark int64 // that it knows
}

// ReplicaFetched answers ReplicaFetch: of the partitions of the session, those that there is news of.
type ReplicaFetched struct {
	Code        Code  // CodeFetchSessionIDNotFound: who answers does not know the session, or has missed a question of it. Nothing was counted
	BrokerEpoch int64 // of the registration of who answers (REPL16)
	Partitions  []ReplicaResponse
	Held        []*Buffer // that Records lie in: see FetchReply
}

// ReplicaAnswer is the leader's answer to one ReplicaState. A diverging one says where to cut and nothing else: its other fields are not to be
// believed yet, its high watermark least of all.
type ReplicaResponse struct {
	TP             TP
	Code           Code
	LeaderEpoch    int32 // that who answers is in
	Offset         int64 // as asked: the log that this is an answer to
	LastEpoch      int32 // as asked
	Diverging      bool
	DivergingEpoch int32 // the largest epoch of the leader's log that is <= the follower's last epoch; -1 for none
	DivergingEnd   int64 // the offset behind its last record; the leader's log start where the epoch is -1
	LogStart       int64
	HighWatermark  int64
	Producers      []byte   // for who begins anew at LogStart: what idempotent producers have written below LogStart (producer.Table.Below); nil for nothing
	Records        [][]byte // whole batches from Offset on, possibly several to a piece; they may not be durable at the leader yet
}

// AlterPartition asks the active controller to commit other in-sync sets, on behalf of who leads the partitions (KIP-497, KIP-903).
type AlterPartition struct {
	Broker     NodeID
	Epoch      int64 // of its registration
	Partitions []ISRProposal
}

// ISRProposal is the in-sync set that a leader proposes for one partition. It is accepted only while both epochs are current.
type ISRProposal struct {
	TP             TP
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []ISRMember // in node order
}

// ISRMember is one member of a proposed set, with the registration under which the leader saw it in sync; -1 for one that was a member before
// and has not been seen in this epoch. One that restarted since is not the one that was meant.
type ISRMember struct {
	Node        NodeID
	BrokerEpoch int64
}

// AlterPartitionReply answers AlterPartition: a code for all, or one for each partition, in their order. What was committed reaches the leader as
// its next Assignment.
type AlterPartitionReply struct {
	Code  Code
	Codes []Code
}

func (*ReplicaFetch) body()        {}
func (*ReplicaFetched) body()      {}
func (*AlterPartition) body()      {}
func (*AlterPartitionReply) body() {}
