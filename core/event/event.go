package event

// Kind is the type of an event. Each kind documents the fields it sets besides Kind, Now, Wall and To.
type Kind uint8

// Event types.
const (
	KindNone Kind = iota
	// KindStart is the first event that each state machine receives after the process starts.
	KindStart
	// KindTick reports that a deadline may have passed. Early and repeated ticks are harmless.
	KindTick
	// KindStop requests a clean shutdown: the broker writes all data to segments, truncates them to their exact
	// length, takes a final checkpoint and halts with HaltClean.
	KindStop
	// KindIODone completes a disk effect. It sets IO, Status and, depending on the Op, N, Data or Files.
	KindIODone
	// KindConnClosed reports that the connection RequestID.Conn has closed. Its waiting requests are dropped.
	KindConnClosed
	// KindRequest is a decoded request. It sets RequestID, Body and, on a client connection, Client.
	KindRequest
	// KindMessage is a message between state machines of one broker. It sets From, Body and, if it serves a request,
	// RequestID.
	KindMessage
	// KindResponse completes an OpSendRequest. It sets Peer, RequestID and Body. A nil Body means failure: Status is
	// StatusNotFound if the request was never sent because no connection could be made, and StatusIOError if it may
	// have arrived. If Data is set, it backs the records of a ReplicaFetched and is reused after the step, so the
	// receiver must copy them.
	KindResponse
)

// Event is one input to a state machine. Fields that its Kind does not use are ignored.
type Event struct {
	Kind Kind
	// More is true if further events follow in this turn (one event-loop iteration). A state machine submits its
	// group commit after the turn's last event, which has More false.
	More bool
	To   Machine
	From Machine
	// Now is the node's monotonic clock, read once per turn. Wall is Unix time in milliseconds; it is never used for
	// safety (REPL12), and for expiry only through Date and Reached.
	Now  Time
	Wall int64
	// Doubt is how wrong Wall may be. The worker sets it, and the I/O layer leaves it zero.
	Doubt     ClockDoubt
	RequestID RequestID

	IO     IOID
	Status Status
	N      int64      // bytes read or written; for OpStatFile, the file size
	Data   []byte     // bytes read, within Effect.Data if that was set; immutable, and owned by the receiver
	Files  []FileInfo // OpListDir: the entries, sorted by name

	Peer NodeID
	// Refused is set on a failed response if the peer's host has refused the connection. Unlike a timeout, that shows
	// that the host can be reached, and that the peer is not running.
	Refused bool
	Body    Body
	Client  *Identity
}

// Body is the payload of a request, response or internal message. It is always a pointer to a struct of this package.
type Body interface{ body() }

// Status is the result of a disk operation.
type Status uint8

// Disk operation results. An error leaves the affected range in an unknown state (DISK6). The exceptions are
// StatusNotFound, and StatusNoSpace from anything but a sync: those operations can be retried safely (DISK7).
const (
	StatusOK Status = iota
	// StatusNotFound: no such file or directory.
	StatusNotFound
	// StatusIOError: EIO, or any error without its own status.
	StatusIOError
	// StatusNoSpace: ENOSPC or EDQUOT.
	StatusNoSpace
	// StatusShort: a read reached the end of the file; N and Data describe the bytes read.
	StatusShort
	// StatusInaccessible: EACCES, EROFS, EMFILE, ENOMEM, or another error that says nothing about the file's content.
	StatusInaccessible
)

// PreventedRead reports whether a read with this result did not reach the bytes, which may well be intact (DISK13).
// Opening a file can need space, as on an overlay file system.
func (s Status) PreventedRead() bool { return s == StatusInaccessible || s == StatusNoSpace }

// String returns the name used in traces and messages.
func (s Status) String() string {
	switch s {
	case StatusOK:
		return "ok"
	case StatusNotFound:
		return "not-found"
	case StatusIOError:
		return "io-error"
	case StatusNoSpace:
		return "no-space"
	case StatusShort:
		return "short"
	case StatusInaccessible:
		return "inaccessible"
	}
	return "status?"
}
