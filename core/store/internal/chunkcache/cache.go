package chunkcache

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// Config configures a Cache. Sizes are in bytes.
type Config struct {
	WindowBytes int64 // in whole blocks
	ChunkSize   int64
	SetBytes    int64 // of the chunks of a typical set; positive
	MinPercent  int64 // share of a window that its readers must want
	// Load reads the bytes [from, to) of a chunk, and calls done in a later step. done takes over one reference to the
	// buffer that starts with those bytes, which is nil if the read has failed.
	Load func(chunk, from, to int64, done func(*event.Buffer, *event.Buf), out *event.Buf)
}

// Sink receives the parts of the pieces that Cache.Read does not return. data is valid only during a call.
type Sink interface {
	// Fill passes the bytes of part during Read.
	Fill(part retained.Piece, data []byte)
	// Complete passes the bytes of part after Read. If data is nil, the sink must read them itself.
	Complete(part retained.Piece, data []byte, out *event.Buf)
}

// Cache holds the windows of one store. It holds none until SetLimit.
type Cache struct {
	cfg   Config
	limit int64

	windows []*window       // oldest first
	byKey   map[key]*window // never iterated
	queue   []*window       // those whose read has not begun
	loading int
	bytes   int64 // of all windows, including those that wait for their memory

	readers  []Reader
	expireAt event.Time
	moved    bool // a window may have been passed since the last Evict
}

// maxLoads limits the reads in flight.
const maxLoads = 16

type key struct{ set, chunk, offset int64 }

type window struct {
	key
	bytes   int64         // charged to the cache
	memory  *event.Buffer // nil until the read has succeeded
	done    bool          // the read has ended
	waiters []waiter
}

type waiter struct {
	sink Sink
	part retained.Piece
}

// New returns an empty cache.
func New(cfg Config) *Cache {
	return &Cache{cfg: cfg, byKey: map[key]*window{}, expireAt: event.Never}
}

// SetLimit sets the most bytes that the windows may take. Evict enforces a lower limit.
func (c *Cache) SetLimit(bytes int64) {
	c.moved = c.moved || bytes < c.bytes
	c.limit = bytes
}

// Bytes returns the memory that the windows take or have been promised.
func (c *Cache) Bytes() int64 { return c.bytes }

// Held counts the bytes of the buffers that the cache holds, independently of Bytes.
func (c *Cache) Held() (bytes int64) {
	for _, w := range c.windows {
		if w.memory != nil {
			bytes += int64(len(w.memory.Bytes))
		}
	}
	return bytes
}

// Read serves pieces of the set that r is in. It returns the parts that the caller must read itself, and the number of
// calls of Sink.Complete that will follow. The caller must keep the set's chunks until then.
func (c *Cache) Read(
	now event.Time, r *Reader, pieces []retained.Piece, sink Sink, out *event.Buf,
) (rest []retained.Piece, pending int) {
	for _, p := range pieces {
		for p.Len > 0 {
			k := key{r.Set, p.Chunk, p.Offset - p.Offset%c.cfg.WindowBytes}
			part := p.Clip(p.Pos, p.Pos+k.offset+c.cfg.WindowBytes-p.Offset)
			p = p.Clip(part.End(), p.End())
			switch w := c.windowFor(r, k); {
			case w == nil || w.done && w.memory == nil || part.Offset+part.Len > c.cfg.ChunkSize:
				rest = append(rest, part)
			case w.done:
				out.Hit("store/window-shared")
				sink.Fill(part, w.bytesOf(part))
			default:
				w.waiters = append(w.waiters, waiter{sink, part})
				pending++
			}
		}
	}
	c.noteProgress(now, r)
	c.moved = len(c.windows) > 0
	c.startLoads(out)
	return rest, pending
}

// windowFor returns the window k, which it adds if that is worthwhile and possible, or nil.
func (c *Cache) windowFor(r *Reader, k key) *window {
	if mutant.Enabled(mutant.WindowsConfused) {
		if i := slices.IndexFunc(c.windows, func(w *window) bool { return w.offset == k.offset }); i >= 0 {
			return c.windows[i]
		}
	}
	if w := c.byKey[k]; w != nil {
		return w
	}
	size := min(c.cfg.WindowBytes, c.cfg.ChunkSize-k.offset)
	if size <= 0 || c.bytes+size > c.limit || !c.isWanted(r, k) {
		return nil
	}
	w := &window{key: k, bytes: size}
	c.byKey[k] = w
	c.windows = append(c.windows, w)
	c.queue = append(c.queue, w)
	c.bytes += size
	return w
}

func (w *window) bytesOf(part retained.Piece) []byte {
	return w.memory.Bytes[part.Offset-w.offset:][:part.Len]
}

func (c *Cache) startLoads(out *event.Buf) {
	for len(c.queue) > 0 && c.loading < maxLoads {
		w := c.queue[0]
		c.queue[0], c.queue = nil, c.queue[1:]
		c.loading++
		out.Hit("store/window-read")
		done := func(memory *event.Buffer, out *event.Buf) { c.complete(w, memory, out) }
		c.cfg.Load(w.chunk, w.offset, w.offset+w.bytes, done, out)
	}
}

// complete serves the readers that wait for w. A window that cannot be read stays listed, so that it is not read again.
func (c *Cache) complete(w *window, memory *event.Buffer, out *event.Buf) {
	if w.done {
		invariant.Violated("CC-2: the window at byte %d of chunk %d completes twice", w.offset, w.chunk)
	}
	c.loading--
	c.moved = true
	w.memory, w.done = memory, true
	if memory == nil {
		out.Hit("store/window-failed")
	} else { // The allocator may round the size up.
		c.bytes += int64(len(memory.Bytes)) - w.bytes
		w.bytes = int64(len(memory.Bytes))
	}
	c.startLoads(out)
	for _, x := range w.waiters {
		var data []byte
		if memory != nil {
			data = w.bytesOf(x.part)
		}
		x.sink.Complete(x.part, data, out)
	}
	w.waiters = nil
}

// NextEviction returns when Evict must be called: 0 for at once, or event.Never.
func (c *Cache) NextEviction() event.Time {
	if c.moved {
		return 0
	}
	return c.expireAt
}

// Evict drops the windows that all readers have passed, and then the oldest ones that exceed the limit. A Sink must not
// call it.
func (c *Cache) Evict(now event.Time, out *event.Buf) {
	if now >= c.expireAt {
		c.expireReaders(now)
	}
	c.moved = false
	c.windows = slices.DeleteFunc(c.windows, func(w *window) bool {
		if !w.done || c.bytes <= c.limit && c.isAwaited(w.key) {
			return false
		}
		delete(c.byKey, w.key)
		c.bytes -= w.bytes
		out.Drop(w.memory)
		return true
	})
}
