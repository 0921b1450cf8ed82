package peer

import "encoding/binary"

const (
	// prefix is the size of a frame's length field. minResponse is the smallest response: just a correlation ID.
	prefix, minResponse = 4, 4
	// scratchSize is the read size in bytes, unless more than that is missing from the current response.
	scratchSize = 16 << 10
	// growth is the ratio of a new response buffer's capacity to the bytes received so far.
	growth = 4
)

// inbox assembles the next response of a connection.
//
//	socket --> 16 KiB scratch --copy--> response buffer    small responses, and the start of large ones
//	socket ---------------------------> response buffer    the bulk of a large response
type inbox struct {
	length   [prefix]byte
	known    int    // bytes of length received
	size     int    // response size, once length is complete
	response []byte // bytes received so far; capacity is at most size
	last     int    // size of the previous response
	scratch  []byte // allocated on first use
	memory   Memory // nil to use the Go heap
	pooled   []byte // buffer from memory that backs response, if any
}

// missing returns how many bytes of the response have not arrived, or 0 if its length is unknown.
func (in *inbox) missing() int { return in.size - len(in.response) }

// space returns the buffer for the next read: the free part of a large response's buffer, or else scratch.
func (in *inbox) space() []byte {
	if in.missing() > scratchSize {
		in.grow(1)
		return in.response[len(in.response):cap(in.response)]
	}
	if in.scratch == nil {
		in.scratch = make([]byte, scratchSize)
	}
	return in.scratch
}

// filled records that n bytes were read into space. If they are in scratch, it returns them to be passed to take.
func (in *inbox) filled(n int) (unread []byte) {
	if in.missing() > scratchSize {
		in.response = in.response[:len(in.response)+n]
		return nil
	}
	return in.scratch[:n]
}

// take consumes bytes of the current response from p and returns the rest. ok is false if the declared length is
// invalid.
func (in *inbox) take(p []byte, limit int) (rest []byte, ok bool) {
	if in.known < prefix {
		n := copy(in.length[in.known:], p)
		in.known += n
		if in.known < prefix {
			return nil, true
		}
		in.size = int(int32(binary.BigEndian.Uint32(in.length[:])))
		return p[n:], in.size >= minResponse && in.size <= limit
	}
	n := min(in.missing(), len(p))
	in.grow(n)
	in.response = append(in.response, p[:n]...)
	return p[n:], true
}

// grow ensures capacity for n more bytes. A peer that has just sent a large response gets that much capacity
// immediately.
func (in *inbox) grow(n int) {
	have := len(in.response) + n
	if have <= cap(in.response) {
		return
	}
	capacity, before := min(in.size, max(growth*have, in.last, scratchSize)), in.pooled
	if in.memory == nil || capacity <= scratchSize {
		in.response = append(make([]byte, 0, capacity), in.response...)
		return
	}
	in.pooled = in.memory.Take(capacity)
	in.response = append(in.pooled[:0:capacity], in.response...)
	if before != nil {
		in.memory.Give(before)
	}
}

// takeResponse returns the response and its pooled buffer, if it is complete, and resets the inbox for the next one.
func (in *inbox) takeResponse() (response, pooled []byte, ok bool) {
	if in.known < prefix || in.missing() > 0 {
		return nil, nil, false
	}
	response, pooled = in.response, in.pooled
	*in = inbox{last: in.size, scratch: in.scratch, memory: in.memory}
	return response, pooled, true
}
