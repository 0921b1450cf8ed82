package event

// Fetch reads partitions in request order, up to the byte limits.
type Fetch struct {
	ReplicaID  NodeID // -1 for consumers
	MaxWaitMs  int32
	MinBytes   int32
	MaxBytes   int32
	Partitions []FetchPartition
	// Session is the request's fetch session state (KIP-227). With SessionNext, Partitions lists only added or
	// changed partitions, and Forgotten lists removed ones.
	Session   FetchSession
	Forgotten []FetchForgotten
	ByID      bool   // this API version identifies topics by ID
	Rack      string // the consumer's rack; "" if unspecified
	// ReadCommitted limits the records to the last stable offset, and asks for their aborted transactions.
	ReadCommitted bool
	// Throttled is set by the I/O layer if the client is over its quota. The response then has no partitions.
	Throttled bool
	// Spare is nil, or an earlier response that has been sent and reset. The router may use it for this response. After
	// responding, the router refers to neither the request nor the response, so the I/O layer may use both again.
	Spare *FetchReply
}

// Descriptor implements Request.
func (r *Fetch) Descriptor() Descriptor {
	return Descriptor{
		Route:    RouteShards,
		Timeout:  millis(r.MaxWaitMs),
		NotReady: Failure{Code: CodeNotLeaderOrFollower},
	}
}

// ErrorReply implements Rejectable. An incremental fetch does not list its partitions, so it gets a session error,
// which makes the client send a full fetch.
func (r *Fetch) ErrorReply(f Failure) Body {
	if r.Session.Step == SessionNext {
		return &FetchReply{Code: CodeFetchSessionIDNotFound, Named: []FetchPartition{}}
	}
	return NewFetchReply(len(r.Partitions), f.Code)
}

// FetchForgotten lists partitions of one topic to remove from a fetch session.
type FetchForgotten struct {
	Name       string
	ID         UUID
	Partitions []int32
}

// FetchSession holds the session fields of a Fetch request.
type FetchSession struct {
	Step  SessionStep
	ID    int32 // session to continue or close; 0 for none
	Epoch int32 // session epoch, for SessionNext
}

// SessionStep is the session operation of a Fetch request.
type SessionStep uint8

// Session operations. SessionNone and SessionNew also close the session named by ID, if any.
const (
	SessionNone SessionStep = iota // full fetch without a session
	SessionNew                     // full fetch that creates a session
	SessionNext                    // incremental fetch
)

// FetchPartition requests the batches starting at Offset.
type FetchPartition struct {
	Name             string
	ID               UUID
	Partition        int32
	CurrentEpoch     int32 // leader epoch known to the client; -1 skips the check
	LastFetchedEpoch int32 // epoch of the client's last record; -1 skips the divergence check
	Offset           int64
	MaxBytes         int32
}

// FetchReply is the response to Fetch.
type FetchReply struct {
	Code       Code
	Session    int32 // session ID; 0 for none
	Partitions []FetchPartitionReply
	// Held lists the buffers that back the records. The I/O layer returns them to their owners once the response is
	// sent or discarded.
	Held []*Buffer
	// Named identifies each entry of Partitions in an incremental response, which includes only partitions with
	// updates. Entries of one topic need not be adjacent. It is nil if Partitions matches the request.
	Named   []FetchPartition
	Leaders []Broker // endpoints for the leader hints in Partitions (KIP-951)
}

// CountCodes implements Response.
func (r *FetchReply) CountCodes(c CodeCounter) {
	c.Count(r.Code)
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// NewFetchReply returns a response for n partitions, each with code and no offsets.
func NewFetchReply(n int, code Code) *FetchReply {
	item := FetchPartitionReply{Code: code, HighWatermark: -1, LastStable: -1, LogStart: -1, Leader: UnknownLeader()}
	return &FetchReply{Partitions: repeat(item, n)}
}

// FetchPartitionReply is the result for one partition. If Diverging is set, the client has read records that are not
// in this log, and none are returned.
type FetchPartitionReply struct {
	Code           Code
	HighWatermark  int64
	LastStable     int64
	LogStart       int64
	Diverging      bool
	DivergingEpoch int32 // largest epoch in the log <= the client's last fetched epoch
	DivergingEnd   int64 // end offset of that epoch
	// Records holds whole batches in offset order, in one or more immutable slices.
	Records [][]byte
	Aborted []AbortedTxn // for ReadCommitted: the aborted transactions with records in Records, by First
	Leader  Leader
	// HasPreferred redirects the consumer to Preferred, which is a replica in its rack or the leader (KIP-392).
	HasPreferred bool
	Preferred    NodeID
	// Deferred is set if the broker has the records, but other traffic leaves no room on its link. A client that
	// keeps asking gets its turn. It is sent only to a client that asks for Clean and Purged.
	Deferred bool
	// Clean is the log's Compaction.Clean before the records were read, and Purged its Compaction.Purged afterwards.
	// They are sent only to a client that asks for them.
	Clean, Purged int64
}

// AbortedTxn tells a consumer to discard a producer's transactional batches from offset First to its next abort marker.
// First is the base offset of the transaction's first batch with records in the response.
type AbortedTxn struct{ ProducerID, First int64 }

// Bytes returns the total size of Records.
func (p *FetchPartitionReply) Bytes() int {
	n := 0
	for _, r := range p.Records {
		n += len(r)
	}
	return n
}

func (*Fetch) body()      {}
func (*FetchReply) body() {}
