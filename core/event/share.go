package event

// ShareOp is a message between a share group's coordinator and the leaders of its partitions. The relay delivers it,
// and responds with exactly one ShareResult.
type ShareOp struct {
	GroupID `wire:"1"`
	Kind    ShareOpKind `wire:"2"`
	TP      TP          `wire:"3"`
	State   ShareState  `wire:"4"`
	Batch   []byte      `wire:"5"`
}

// ShareOpKind is the type of a ShareOp. The values are sent between brokers.
type ShareOpKind int8

const (
	// ShareLoad asks the coordinator for the state of TP, with a new token. It sets State.LeaderEpoch.
	ShareLoad ShareOpKind = iota
	// ShareSave asks the coordinator to commit State. CodeFencedStateEpoch means that the token is no longer valid.
	ShareSave
	// ShareAppend asks the leader of TP to commit Batch, which holds dead letters.
	ShareAppend
	// ShareFindEnd asks the leader of TP for its high watermark.
	ShareFindEnd
	// ShareResume asks the leader of TP to load the state, because it has unwritten dead letters.
	ShareResume
)

// ShareState is the durable progress of a share group in one partition.
type ShareState struct {
	LeaderEpoch int32 `wire:"1"` // of the leader that last loaded the state
	Token       int64 `wire:"2"` // identifies that load; 0 if no leader may save
	Version     int64 `wire:"3"` // orders the saves with one token

	Start       int64  `wire:"4"` // all lower offsets are finished; -1 until share.auto.offset.reset has been applied
	Finished    int64  `wire:"5"` // number of finished offsets above Start
	DeadLetters int64  `wire:"6"` // number of offsets whose dead letters are not committed yet
	Blocked     string `wire:"7"` // why those cannot be written, or ""
	// Spans holds the states of the offsets from Start, as encoded by core/coordinator/share. It is immutable.
	Spans []byte `wire:"8"`
	// CopiedBy is the ID of the last mirror that has set Start, or 0. Only the coordinator uses it.
	CopiedBy int64 `wire:"9"`
}

// ErrorReply implements Rejectable.
func (*ShareOp) ErrorReply(f Failure) Body { return &ShareResult{Failure: f} }

// ShareResult is the response to ShareOp.
type ShareResult struct {
	Failure `wire:"1"`
	State   ShareState `wire:"2"` // for ShareLoad
	End     int64      `wire:"3"` // for ShareFindEnd
}

// RelayShare carries operations to another broker. Either all or none of them are ShareAppend.
//
//wire:message
type RelayShare struct {
	From NodeID    `wire:"1"`
	Ops  []ShareOp `wire:"2"`
}

// RelayShareReply is the response to RelayShare.
//
//wire:message
type RelayShareReply struct {
	Results []ShareResult `wire:"1"`
}

func (*ShareOp) body()     {}
func (*ShareResult) body() {}
