package event

// Buffer is aligned, reference-counted memory that the I/O layer lends to one state machine. The state machine
// obtains it from the Alloc function in its configuration and emits OpRelease when the last reference is dropped.
// After that the I/O layer may reuse the bytes.
//
//	Alloc --> 1 reference --Retain--> 2 --Drop--> 1 --Drop--> 0: OpRelease --> I/O layer
//	                          \             ^
//	                           a response that points into the buffer goes through a router to the socket;
//	                           ReturnBuffers reaches Owner once the response is sent or discarded
//
// Only the owner may change the reference count. A nil *Buffer stands for garbage-collected memory; retaining or
// dropping it does nothing.
type Buffer struct {
	Bytes             []byte  // not zeroed on allocation
	Owner             Machine // the state machine that maintains the reference count
	Responses         int     // number of in-flight client responses that point into Bytes
	FollowerResponses int     // number of in-flight responses to followers that point into Bytes
	Cached            int     // number of batches in the owner's tail cache that point into Bytes
	users             int
}

// NewBuffer wraps bytes in a Buffer with one reference, held by owner.
func NewBuffer(bytes []byte, owner Machine) *Buffer {
	return &Buffer{Bytes: bytes, Owner: owner, users: 1}
}

// Retain adds a reference.
func (b *Buffer) Retain() {
	if b != nil {
		b.users++
	}
}

// Drop removes a reference to m and emits OpRelease if it was the last.
func (b *Buf) Drop(m *Buffer) {
	if m == nil {
		return
	}
	if m.users <= 0 {
		panic("V-6: buffer dropped after release") //pure:ok invariant violation; no imports here
	}
	m.users--
	if m.users == 0 {
		b.effects = append(b.effects, Effect{Op: OpRelease, Memory: m})
	}
}

// HeldBy returns the buffers that reply's records point into.
func HeldBy(reply Body) []*Buffer {
	switch r := reply.(type) {
	case *FetchReply:
		return r.Held
	case *ShareFetchReply:
		return r.Held
	case *ReplicaFetched:
		return r.Held
	case *Packet:
		if m, ok := r.Message.(QuorumFetchReply); ok {
			return m.Held
		}
	}
	return nil
}

// Return calls push with the ReturnBuffers messages for held, one for each run of buffers with the same owner.
func Return(held []*Buffer, push func(Event)) {
	for len(held) > 0 {
		n := 1
		for n < len(held) && held[n].Owner == held[0].Owner {
			n++
		}
		push(Event{Kind: KindMessage, To: held[0].Owner, From: Router0, Body: &ReturnBuffers{Held: held[:n:n]}})
		held = held[n:]
	}
}
