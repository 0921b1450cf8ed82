package disk

// Arena supplies the byte slices of consecutive runs from the same memory. Disk contents and I/O buffers are almost
// half of what a run allocates, and taking them from here spares clearing and collecting them. A nil Arena is always
// exhausted. It is not safe for concurrent use.
type Arena struct {
	memory []byte
	used   int
}

// NewArena returns an arena of the given size in bytes.
func NewArena(size int) *Arena { return &Arena{memory: make([]byte, size)} }

// Reset makes all memory available again. Every disk that has used the arena, and every slice that such a disk or Take
// has returned, becomes invalid.
func (a *Arena) Reset() { a.used = 0 }

// Take returns n bytes with arbitrary contents. They come from the Go heap once the arena is exhausted.
func (a *Arena) Take(n int) []byte {
	if !a.fits(n) {
		return make([]byte, n)
	}
	const cacheLine = 64
	p := a.memory[a.used : a.used+n : a.used+n]
	a.used += (n + cacheLine - 1) &^ (cacheLine - 1)
	return p
}

func (a *Arena) fits(n int) bool { return a != nil && n <= len(a.memory)-a.used }
