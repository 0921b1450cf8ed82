package conn

import "cmp"

// Limits bounds the resources of one connection. Zero fields use their defaults.
type Limits struct {
	// Frame is the largest frame, in bytes excluding the length prefix (socket.request.max.bytes). Default 100 MiB.
	Frame int
	// InFlight is the maximum number of unanswered requests. Default 64.
	InFlight int
	// Held is how many bytes of requests and replies may be held before reading pauses. One request is always
	// allowed, whatever its size. Default 32 MiB.
	Held int
	// Responses is the total of estimated and buffered response bytes at which requests with large responses must
	// wait. One request is always allowed. Default 8 MiB.
	Responses int
	// EstimateResponse returns the approximate maximum response size for a request in bytes, or 0 if it is small. By
	// default it returns 0.
	EstimateResponse func(frame []byte) int
	// Spare is the largest chunk that the connection keeps for reuse when all its frames are answered. Default 64 KiB.
	Spare int
	// Memory provides the larger chunks. The default is the Go heap.
	Memory Memory
	// Unordered sends responses in the order of the calls to Respond, for a client that matches them by correlation ID
	// and limits their sizes itself. Responses that wait for Output then count against InFlight and not against Held,
	// so that requests, which may be acknowledgements, are still read while the output is backed up.
	Unordered bool
}

// Memory is a buffer pool shared by connections. Take returns at least size uninitialized bytes, and Give returns an
// unused buffer to the pool. A closed connection never returns its buffers, because its requests may still be in
// flight.
type Memory interface {
	Take(size int) []byte
	Give(b []byte)
}

// heapMemory allocates from the Go heap without pooling.
type heapMemory struct{}

func (heapMemory) Take(size int) []byte { return make([]byte, size) }
func (heapMemory) Give([]byte)          {}

func (l Limits) withDefaults() Limits {
	l.Frame = cmp.Or(l.Frame, 100<<20)
	l.InFlight = cmp.Or(l.InFlight, 64)
	l.Held = cmp.Or(l.Held, 32<<20)
	l.Responses = cmp.Or(l.Responses, 8<<20)
	l.Spare = cmp.Or(l.Spare, defaultChunk)
	if l.EstimateResponse == nil {
		l.EstimateResponse = func([]byte) int { return 0 }
	}
	if l.Memory == nil {
		l.Memory = heapMemory{}
	}
	return l
}
