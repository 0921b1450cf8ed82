package event

// Produce appends one record batch to each of its partitions.
type Produce struct {
	Acks       int16 // -1 all, 1 leader, 0 no response
	TimeoutMs  int32
	Partitions []ProducePartition
	Txn        *ProduceTxn // nil if the request has no transactional ID
	// Restore is set if the batches come from a backup. Each is appended only at its own base offset, and a partition
	// may be listed once for each of its batches.
	Restore bool
}

// ProduceTxn describes the transaction of a Produce request.
type ProduceTxn struct {
	ID        TransactionalID
	Add       bool // partitions join the transaction with their first batch (KIP-890)
	Abortable bool // the client knows CodeTransactionAbortable
}

// Descriptor implements Request.
func (r *Produce) Descriptor() Descriptor {
	return Descriptor{
		Route:    RouteShards,
		Timeout:  writeTimeout(r.TimeoutMs),
		NotReady: Failure{Code: CodeNotLeaderOrFollower},
	}
}

// ErrorReply implements Rejectable.
func (r *Produce) ErrorReply(f Failure) Body {
	return NewProduceReply(len(r.Partitions), f.Code)
}

// ProducePartition is one batch for one partition.
type ProducePartition struct {
	Name      string
	ID        UUID
	Partition int32
	// Batch is one v2 record batch whose CRC and structure the protocol layer has verified. It points into the
	// connection's buffer and is valid until the response is sent.
	Batch []byte
	// Earliest is the smallest record timestamp in milliseconds, or -1 if there is none. The protocol layer computes
	// it; the shard checks it against the topic configuration at append time.
	Earliest int64
	// NullKey is set if a record has no key, which a compacted topic rejects.
	NullKey bool
	// LargestRecord is the size in bytes of the largest record if the producer compressed the batch, and otherwise 0.
	LargestRecord int32
	// Rejected is set by the protocol layer if the batch is invalid under every topic configuration. The core returns
	// it without appending.
	Rejected Code
	Reason   string
}

// ProduceReply is the response to Produce.
type ProduceReply struct {
	Partitions []ProducePartitionReply
	Leaders    []Broker // endpoints for the leader hints in Partitions (KIP-951)
}

// CountCodes implements Response.
func (r *ProduceReply) CountCodes(c CodeCounter) {
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// NewProduceReply returns a response for n partitions, each with code and no offsets.
func NewProduceReply(n int, code Code) *ProduceReply {
	item := ProduceResult(code)
	return &ProduceReply{Partitions: repeat(item, n)}
}

// ProducePartitionReply is the outcome for one partition.
type ProducePartitionReply struct {
	Code          Code
	CutOff        bool  // the leader reaches neither a follower nor the controller, so its metadata may be stale
	BaseOffset    int64 // -1 unless Code is CodeNone
	LogAppendTime int64 // milliseconds; -1 unless the topic uses LogAppendTime
	LogStart      int64 // -1 if unknown
	Reason        string
	Leader        Leader // leader hint, if Code.WrongLeader()
	// Rules is set if the batch was rejected because some of its records violate them.
	Rules *RecordRules
}

// RecordRules are a topic's limits on each record, at the time of a rejection.
type RecordRules struct {
	MaxBytes         int32 // of a record in a compressed batch; 0 for no limit
	NeedsKey         bool
	Earliest, Latest int64 // the allowed timestamps in Unix milliseconds, inclusive
}

// ProduceResult returns a partition result with code and no offsets.
func ProduceResult(code Code) ProducePartitionReply {
	return ProducePartitionReply{Code: code, BaseOffset: -1, LogAppendTime: -1, LogStart: -1, Leader: UnknownLeader()}
}

// InitProducerID requests a producer ID.
type InitProducerID struct {
	Transactional   bool
	TransactionalID string
	TimeoutMs       int32
	ProducerID      int64 // -1 for none
	ProducerEpoch   int16 // -1 for none
}

// Descriptor implements Request.
func (r *InitProducerID) Descriptor() Descriptor {
	if r.Transactional {
		return TransactionalID(r.TransactionalID).Descriptor()
	}
	return Descriptor{Route: RouteLocal, NotReady: Failure{Code: CodeCoordinatorLoadInProgress}}
}

// ErrorReply implements Rejectable.
func (*InitProducerID) ErrorReply(f Failure) Body {
	return NoProducerID(f.Code)
}

// CoordinatorKey implements KeyedRequest.
func (r *InitProducerID) CoordinatorKey() string { return r.TransactionalID }

// InitProducerIDReply is the response to InitProducerID and EndTxn.
type InitProducerIDReply struct {
	Code          Code
	ProducerID    int64 // -1 on error
	ProducerEpoch int16 // -1 on error
}

// CountCodes implements Response.
func (r *InitProducerIDReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

// NoProducerID returns an error response to InitProducerID.
func NoProducerID(code Code) *InitProducerIDReply {
	return &InitProducerIDReply{Code: code, ProducerID: -1, ProducerEpoch: -1}
}

func (*Produce) body()             {}
func (*ProduceReply) body()        {}
func (*InitProducerID) body()      {}
func (*InitProducerIDReply) body() {}
