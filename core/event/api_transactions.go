package event

// AddPartitionsToTxn adds partitions to a producer's transaction, starting one if needed. It adds all or none. The
// response is a GroupReply with one item per partition.
type AddPartitionsToTxn struct {
	TransactionalID
	Producer   Producer
	VerifyOnly bool // report whether each partition is in the transaction, and change nothing
	ForBrokers bool // the API version is meant for brokers
	Topics     []TopicPartitions
}

// ErrorReply implements Rejectable.
func (*AddPartitionsToTxn) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

// AddOffsetsToTxn adds a group's partition of __consumer_offsets to a transaction. The response is a GroupReply.
type AddOffsetsToTxn struct {
	TransactionalID
	Producer Producer
	Group    string
}

// ErrorReply implements Rejectable.
func (*AddOffsetsToTxn) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

// EndTxn commits or aborts a transaction. The response is an InitProducerIDReply for the next transaction.
type EndTxn struct {
	TransactionalID
	Producer Producer
	Commit   bool
	Bump     bool // increase the epoch (transaction version 2)
}

// ErrorReply implements Rejectable.
func (*EndTxn) ErrorReply(f Failure) Body { return NoProducerID(f.Code) }

// TxnOffsetCommit stores offsets that take effect if the producer's transaction commits (KIP-447).
type TxnOffsetCommit struct {
	OffsetCommit
	TransactionalID TransactionalID
	Producer        Producer
	Add             bool // see VerifyTxn.Add
}

// WriteTxnMarkers is an operator's request to append markers to partitions that this broker leads (KIP-664). The
// response is a GroupReply with one item per marker.
type WriteTxnMarkers struct{ Markers []PartitionMarker }

// PartitionMarker is a marker for one partition.
type PartitionMarker struct {
	Marker
	Topic     string
	Partition int32
}

// Descriptor implements Request.
func (*WriteTxnMarkers) Descriptor() Descriptor {
	return Descriptor{Route: RouteShards, NotReady: Failure{Code: CodeNotLeaderOrFollower}}
}

// ErrorReply implements Rejectable.
func (*WriteTxnMarkers) ErrorReply(f Failure) Body { return &GroupReply{Code: f.Code} }

// TxnState is the state of a transactional ID, numbered as in __transaction_state.
type TxnState int8

// Transaction states. The last two never occur, but are valid in filters.
const (
	TxnEmpty TxnState = iota
	TxnOngoing
	TxnPrepareCommit
	TxnPrepareAbort
	TxnCompleteCommit
	TxnCompleteAbort
	TxnDead
	TxnPrepareEpochFence
)

// String returns Kafka's name for s.
func (s TxnState) String() string {
	return [...]string{
		"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
		"PrepareEpochFence",
	}[s]
}

// ParseTxnState is the inverse of TxnState.String.
func ParseTxnState(name string) (TxnState, bool) {
	for s := range TxnPrepareEpochFence + 1 {
		if s.String() == name {
			return s, true
		}
	}
	return 0, false
}

// DescribeTransaction requests the state of one transactional ID.
type DescribeTransaction struct{ TransactionalID }

// ErrorReply implements Rejectable.
func (*DescribeTransaction) ErrorReply(f Failure) Body {
	return &DescribeTransactionReply{Code: f.Code}
}

// DescribeTransactionReply is the response to DescribeTransaction.
type DescribeTransactionReply struct {
	Code      Code
	State     string
	Producer  Producer
	TimeoutMs int32
	StartedAt int64             // Unix milliseconds; -1 before the first transaction
	Topics    []TopicPartitions // the partitions that have no marker yet
}

// CountCodes implements Response.
func (r *DescribeTransactionReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// ListTransactions lists the transactional IDs that this broker coordinates. An empty filter matches all.
type ListTransactions struct {
	States        []string // sorted
	ProducerIDs   []int64  // sorted
	MinDurationMs int64    // negative for no filter
	Pattern       string   // RE2, matching the whole ID
}

// Descriptor implements Request.
func (*ListTransactions) Descriptor() Descriptor { return TransactionalID("").Descriptor() }

// ErrorReply implements Rejectable.
func (*ListTransactions) ErrorReply(f Failure) Body { return &ListTransactionsReply{Code: f.Code} }

// ListTransactionsReply is the response to ListTransactions.
type ListTransactionsReply struct {
	Code         Code
	Transactions []ListedTransaction
}

// ListedTransaction is one transactional ID.
type ListedTransaction struct {
	ID, State  string
	ProducerID int64
}

// CountCodes implements Response.
func (r *ListTransactionsReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

func (*AddPartitionsToTxn) body()       {}
func (*AddOffsetsToTxn) body()          {}
func (*EndTxn) body()                   {}
func (*WriteTxnMarkers) body()          {}
func (*DescribeTransaction) body()      {}
func (*DescribeTransactionReply) body() {}
func (*ListTransactions) body()         {}
func (*ListTransactionsReply) body()    {}
