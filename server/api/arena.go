package api

const (
	// arenaBytes is the size of one block, which holds a few dozen small responses.
	arenaBytes = 4 << 10
	// arenaPieces is the number of single-buffer lists allocated together.
	arenaPieces = 64
)

// arena is a bump allocator for small responses. Consecutive responses are usually adjacent in memory, so the sender
// can merge them into one buffer. Blocks are never reused; the garbage collector frees them.
type arena struct {
	free   []byte
	pieces [][]byte
}

// reserve returns an empty slice with capacity for size bytes. Append to it and pass the result to commit.
func (a *arena) reserve(size int) []byte {
	if size > arenaBytes/4 {
		return make([]byte, 0, size)
	}
	if cap(a.free) < size {
		a.free = make([]byte, 0, arenaBytes)
	}
	return a.free
}

// commit marks reply, built on the latest reserve, as used and returns it as a list of one buffer.
func (a *arena) commit(reply []byte) [][]byte {
	if len(reply) > 0 && cap(a.free) > 0 && &reply[0] == &a.free[:1][0] {
		a.free = reply[len(reply):]
	}
	if len(a.pieces) == cap(a.pieces) {
		a.pieces = make([][]byte, 0, arenaPieces)
	}
	n := len(a.pieces)
	a.pieces = append(a.pieces, reply)
	return a.pieces[n : n+1 : n+1]
}
