package event

// This file defines the messages between transaction coordinators and partition leaders. A state machine sends them to
// its worker's relay, which finds the receiver on this broker or another.
//
//	shard or group coordinator             relay              transaction coordinator
//	  | --VerifyTxn-------------------------> | --CoordinatorCall--> |   before a transaction's first batch
//	  | <-------------------------TxnResult-- | <-CoordinatorResult- |
//	  | <----ShardProduce or CoordinatorCall- | <------WriteMarker-- |   after the outcome is committed
//	  | -ShardProduced or CoordinatorResult-> | --TxnResult--------> |

// Error codes of transactions.
const (
	CodeInvalidProducerIDMapping Code = 49
	CodeConcurrentTransactions   Code = 51
	CodeTxnCoordinatorFenced     Code = 52
	CodeTxnIDAuthorizationFailed Code = 53
	CodeOperationNotAttempted    Code = 55
	CodeUnstableOffsetCommit     Code = 88
	CodeProducerFenced           Code = 90
	CodeTransactionAbortable     Code = 120
)

// TransactionalID names a transactional producer. Requests for its coordinator embed it.
type TransactionalID string

// CoordinatorKey implements KeyedRequest.
func (id TransactionalID) CoordinatorKey() string { return string(id) }

// Descriptor implements Request.
func (TransactionalID) Descriptor() Descriptor {
	return Descriptor{Route: RouteTransactions, NotReady: Failure{Code: CodeCoordinatorNotAvailable}}
}

// Producer is a producer ID with an epoch.
type Producer struct {
	ID    int64 `wire:"1"`
	Epoch int16 `wire:"2"`
}

// VerifyTxn asks whether a partition is part of a producer's ongoing transaction (KIP-890). A successful result is void
// if a marker of that producer has reached the partition since the request was sent.
//
// The result is CodeNone, CodeProducerFenced, CodeInvalidProducerIDMapping, CodeTransactionAbortable (the partition is
// not in the transaction), or one of the retriable CodeConcurrentTransactions and CodeCoordinatorNotAvailable.
type VerifyTxn struct {
	TransactionalID `wire:"1"`
	Producer        Producer `wire:"2"`
	TP              TP       `wire:"3"`
	Add             bool     `wire:"4"` // add the partition, starting a transaction if needed (transaction version 2)
}

// ErrorReply implements Rejectable.
func (*VerifyTxn) ErrorReply(f Failure) Body { return &TxnResult{Code: f.Code} }

// Marker ends a producer's transaction in a partition.
type Marker struct {
	Producer         Producer `wire:"1"`
	Commit           bool     `wire:"2"`
	CoordinatorEpoch int32    `wire:"3"`
	// Bumped is set if the transaction's batches have a lower epoch than the marker (transaction version 2). An open
	// transaction with the marker's epoch is then a later one, which the marker must not end.
	Bumped bool `wire:"4"`
	// CommittedMs, unless it is 0, is the timestamp of a commit marker in Unix milliseconds. It is the same in every
	// partition, and increases within a producer epoch, so that a backup can match the markers of a transaction.
	CommittedMs int64 `wire:"5"`
}

// Identifies reports whether m can only belong to the transaction with the given producer epoch. In transaction version
// 1, many transactions share an epoch, so no marker does.
func (m *Marker) Identifies(epoch int16) bool { return m.Bumped && m.Producer.Epoch-1 == epoch }

// WriteMarker appends a marker and waits until it is committed. The results CodeInvalidProducerEpoch and
// CodeTxnCoordinatorFenced mean that the marker is obsolete. All other errors are retriable.
type WriteMarker struct {
	Marker      `wire:"1"`
	TP          TP    `wire:"2"`
	LeaderEpoch int32 `wire:"3"` // the marker is appended only in this epoch
}

// Descriptor implements Request. Markers for __consumer_offsets are requests to its coordinator.
func (*WriteMarker) Descriptor() Descriptor { return Descriptor{Route: RouteGroups} }

// ErrorReply implements Rejectable.
func (*WriteMarker) ErrorReply(f Failure) Body { return &TxnResult{Code: f.Code} }

// TxnResult is the response to VerifyTxn and WriteMarker. Each gets exactly one, with its request ID.
type TxnResult struct {
	Code Code `wire:"1"`
	// CoordinatorEpoch accompanies a successful verification. If the producer's last marker has a higher one, the
	// coordinator was deposed and the verification is void.
	CoordinatorEpoch int32 `wire:"2"`
}

// QueryTxn asks about a transaction that is open in the sender's partition. Batches do not name their transactional ID,
// so the sender's relay asks every coordinator. The result is a TxnStatus.
type QueryTxn struct {
	Producer    Producer  `wire:"1"`
	TP          TP        `wire:"2"`
	LeaderEpoch int32     `wire:"3"` // of TP; a coordinator that knows another one refuses
	Mode        QueryMode `wire:"4"`
	Coordinator TP        `wire:"5"` // the partition of __transaction_state; the relay sets it
}

// QueryMode says what a QueryTxn costs and what its result proves.
type QueryMode int8

// Query modes, in the order in which a leader uses them.
const (
	QueryPeek    QueryMode = iota // writes nothing, so a deposed coordinator may respond
	QueryConfirm                  // the coordinator responds only after a write has committed
	QueryFence                    // it also aborts an ongoing transaction of that producer epoch
)

// Descriptor implements Request.
func (*QueryTxn) Descriptor() Descriptor { return TransactionalID("").Descriptor() }

// ErrorReply implements Rejectable.
func (*QueryTxn) ErrorReply(f Failure) Body { return &TxnStatus{Code: f.Code} }

// TxnStatus is the response to QueryTxn. Every error is retriable.
type TxnStatus struct {
	Code    Code   `wire:"1"`
	ID      string `wire:"2"` // the transactional ID that has the producer ID, or "" if there is none
	Pending bool   `wire:"3"` // the coordinator has yet to write a marker of that producer to the partition
	// CommittedMs is Marker.CommittedMs if the transaction is known to have committed, and otherwise 0.
	CommittedMs int64 `wire:"4"`
}

// RelayTxn carries verifications and queries, or markers, to another broker.
//
//wire:message
type RelayTxn struct {
	Origin  RelayOrigin   `wire:"1"`
	Verify  []VerifyTxn   `wire:"2"`
	Markers []WriteMarker `wire:"3"`
	Queries []QueryTxn    `wire:"4"`
}

// RelayOrigin identifies the sender of a RelayTxn. BrokerEpoch and Sequence order the requests of one worker.
type RelayOrigin struct {
	Node        NodeID `wire:"1"`
	Worker      uint8  `wire:"2"`
	BrokerEpoch int64  `wire:"3"`
	Sequence    int64  `wire:"4"`
}

// RelayTxnReply is the response to RelayTxn, with the results of Verify followed by those of Markers.
//
//wire:message
type RelayTxnReply struct {
	Results  []TxnResult `wire:"1"`
	Statuses []TxnStatus `wire:"2"` // one for each query
}

func (*VerifyTxn) body()   {}
func (*WriteMarker) body() {}
func (*TxnResult) body()   {}
func (*QueryTxn) body()    {}
func (*TxnStatus) body()   {}
