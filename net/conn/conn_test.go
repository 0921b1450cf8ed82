package conn

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/invariant"
)

// frame adds the length prefix to body.
func frame(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// body returns n bytes of content that encode number.
func body(number, n int) []byte {
	b := bytes.Repeat([]byte{byte(number)}, n)
	binary.BigEndian.PutUint32(b, uint32(number))
	return b
}

func TestFramesDoNotDependOnReads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// Sizes near the chunk size exercise frames that cross chunk boundaries.
		sizes := rapid.SliceOfN(rapid.OneOf(
			rapid.IntRange(minFrame, 40), rapid.IntRange(minFrame, 5000), rapid.IntRange(15_000, defaultChunk+9),
			rapid.IntRange(minFrame, 300_000),
		), 1, 20).Draw(t, "sizes")
		limits := Limits{
			InFlight:         rapid.IntRange(1, 8).Draw(t, "in flight"),
			Held:             rapid.SampledFrom([]int{1, 20_000, 400_000, 1 << 30}).Draw(t, "held"),
			Spare:            rapid.SampledFrom([]int{1, 1 << 16, 1 << 20}).Draw(t, "spare"),
			Responses:        rapid.SampledFrom([]int{1, 10, 1 << 20}).Draw(t, "responses"),
			EstimateResponse: func(frame []byte) int { return int(frame[3]) % 3 * 5 },
		}
		var stream []byte
		for i, n := range sizes {
			stream = append(stream, frame(body(i, n))...)
		}
		w := &randomWalk{
			t: t, c: New(1, limits), sizes: sizes, respondOdds: rapid.IntRange(0, 20).Draw(t, "respond odds"),
		}
		for len(stream) > 0 || len(w.open) > 0 || w.sent < len(sizes) {
			w.step(&stream)
		}
		if !w.c.WantRead() || w.c.Held() != 0 || w.c.InFlight() != 0 {
			t.Fatalf("idle: got WantRead %v, Held %d, InFlight %d, want true, 0, 0",
				w.c.WantRead(), w.c.Held(), w.c.InFlight())
		}
	})
}

// randomWalk drives a connection randomly and checks it against the frames that were sent.
type randomWalk struct {
	t     *rapid.T
	c     *Conn
	sizes []int
	taken int
	// A step that made progress responds with probability 1/(respondOdds+1).
	respondOdds int
	open        []openRequest
	sent        int // responses returned by Output
}

type openRequest struct {
	seq   uint64
	frame []byte
}

func (w *randomWalk) step(stream *[]byte) {
	progress := false
	if w.c.WantRead() && len(*stream) > 0 {
		progress = true
		w.read(stream)
	}
	for rapid.Bool().Draw(w.t, "take") {
		seq, f, ok := w.c.Next()
		if !ok {
			break
		}
		progress = true
		w.take(seq, f)
	}
	for len(w.open) > 0 && (!progress || rapid.IntRange(0, w.respondOdds).Draw(w.t, "respond") == 0) {
		progress = true
		w.respond()
	}
	if rapid.Bool().Draw(w.t, "send") || !progress {
		w.send()
	}
	if len(w.open) == 0 && w.c.InFlight() != 0 {
		w.t.Fatalf("InFlight = %d, want 0", w.c.InFlight())
	}
}

func (w *randomWalk) read(stream *[]byte) {
	n := min(len(*stream), rapid.OneOf(rapid.IntRange(1, 9), rapid.IntRange(1, 1<<18)).Draw(w.t, "read"))
	if rapid.Bool().Draw(w.t, "copied") {
		if err := w.c.Feed((*stream)[:n]); err != nil {
			w.t.Fatal(err)
		}
	} else {
		free := w.c.Space()
		if len(free) == 0 {
			w.t.Fatal("Space returned an empty buffer")
		}
		if len(w.open) > 0 && rapid.Bool().Draw(w.t, "respond while reading") {
			w.respond()
		}
		n = copy(free, (*stream)[:n])
		if err := w.c.Filled(n); err != nil {
			w.t.Fatal(err)
		}
	}
	*stream = (*stream)[n:]
}

func (w *randomWalk) take(seq uint64, f []byte) {
	if int(seq) != w.taken || !bytes.Equal(f, body(w.taken, w.sizes[w.taken])) {
		w.t.Fatalf("frame %d: wrong sequence number (%d) or content (%d bytes)", w.taken, seq, len(f))
	}
	held := 0
	for _, r := range w.open {
		held += len(r.frame)
	}
	for unsent := w.sent; unsent < w.taken; unsent++ {
		if !slices.ContainsFunc(w.open, func(r openRequest) bool { return int(r.seq) == unsent }) {
			held += len(bytes.Join(replyTo(uint64(unsent)), nil))
		}
	}
	if w.sent < w.taken && (len(w.open) >= w.c.limits.InFlight || held >= w.c.limits.Held) {
		w.t.Fatalf("request %d admitted over the limits: %d in flight, %d bytes held", seq, len(w.open), held)
	}
	w.taken++
	w.open = append(w.open, openRequest{seq, f})
}

func (w *randomWalk) respond() {
	i := rapid.IntRange(0, len(w.open)-1).Draw(w.t, "which")
	r := w.open[i]
	if !bytes.Equal(r.frame, body(int(r.seq), w.sizes[r.seq])) {
		w.t.Fatalf("frame %d changed before its response", r.seq)
	}
	w.open = append(w.open[:i:i], w.open[i+1:]...)
	w.c.Respond(r.seq, replyTo(r.seq), nil)
}

// replyTo returns the response to request seq. Every third request has none.
func replyTo(seq uint64) [][]byte {
	if seq%3 == 2 {
		return nil
	}
	return [][]byte{{byte(seq)}, bytes.Repeat([]byte{byte(seq)}, int(seq))}
}

func (w *randomWalk) send() {
	oldest := uint64(w.taken)
	for _, r := range w.open {
		oldest = min(oldest, r.seq)
	}
	var want []byte
	for ; uint64(w.sent) < oldest; w.sent++ {
		want = append(want, bytes.Join(replyTo(uint64(w.sent)), nil)...)
	}
	if got := bytes.Join(w.c.Output(), nil); !bytes.Equal(got, want) {
		w.t.Fatalf("output %v, want %v", got, want)
	}
}

func TestBadLengths(t *testing.T) {
	tests := []struct {
		name   string
		length uint32
		before int  // preceding valid frames
		fault  bool // Feed fails immediately
	}{
		{"header only", minFrame, 0, false},
		{"shorter than a header", minFrame - 1, 0, true},
		{"empty", 0, 0, true},
		{"negative", 0xffffffff, 0, true},
		{"most negative", 0x80000000, 0, true},
		{"http", 0x47455420, 0, true},
		{"tls", 0x16030102, 0, true},
		{"first at the cap", 100 << 20, 0, false},
		{"first above the cap", 100<<20 + 1, 0, true},
		{"second above the cap", 100<<20 + 1, 1, true},
		{"second negative", 0xfffffff0, 1, true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := New(1, Limits{})
			var stream []byte
			for i := range test.before {
				stream = append(stream, frame(body(i, 20))...)
			}
			stream = binary.BigEndian.AppendUint32(stream, test.length)
			err := c.Feed(stream)
			if (err != nil) != test.fault {
				t.Fatalf("unexpected Feed result: %v", err)
			}
			if again := c.Feed([]byte{1}); test.fault && !errors.Is(again, err) {
				t.Fatalf("second Feed: got %v, want the same error", again)
			}
			for range test.before {
				if _, _, ok := c.Next(); !ok {
					t.Fatal("a preceding valid frame was lost")
				}
			}
			if _, _, ok := c.Next(); ok || test.fault && c.WantRead() {
				t.Fatal("got an extra frame, or WantRead after an error")
			}
		})
	}
}

func TestLargeFirstFrameIsServedAndReleased(t *testing.T) {
	c, large := New(1, Limits{}), body(1, 1_500_000)
	if err := c.Feed(frame(large)); err != nil {
		t.Fatal(err)
	}
	seq, got, _ := c.Next()
	if !bytes.Equal(got, large) {
		t.Fatalf("got a frame of %d bytes, want the %d sent", len(got), len(large))
	}
	c.Respond(seq, nil, nil)
	c.Space()
	if len(c.cur.buf) > defaultChunk {
		t.Errorf("the idle connection holds %d bytes, want at most %d", len(c.cur.buf), defaultChunk)
	}
}

// A request with a large estimated response waits until earlier large responses are sent. Other requests do not.
func TestLargeResponsesAreAdmittedOneAtATime(t *testing.T) {
	c := New(1, Limits{Responses: 100, EstimateResponse: func(frame []byte) int { return int(frame[3]) * 100 }})
	for _, large := range []int{0, 1, 0, 1, 0} {
		if err := c.Feed(frame(body(large, 20))); err != nil {
			t.Fatal(err)
		}
	}
	take := func(want int) {
		t.Helper()
		for range want {
			if _, _, ok := c.Next(); !ok {
				t.Fatalf("fewer than %d requests were admitted", want)
			}
		}
		if _, _, ok := c.Next(); ok || c.WantRead() {
			t.Fatalf("more than %d requests were admitted", want)
		}
	}
	take(3)
	c.Respond(1, [][]byte{make([]byte, 100)}, nil)
	take(0) // the large response is still buffered
	c.Respond(0, nil, nil)
	c.Output()
	if _, _, ok := c.Next(); !ok {
		t.Fatal("the second request with a large response was not admitted")
	}
}

func TestMemoryFollowsReceivedBytes(t *testing.T) {
	c := New(1, Limits{})
	_ = c.Feed(binary.BigEndian.AppendUint32(nil, 100<<20))
	part := make([]byte, 1<<20)
	var before, after runtime.MemStats
	for received := 0; received < 8<<20; {
		runtime.ReadMemStats(&before)
		n := min(len(part), max(received/2, 100))
		_ = c.Feed(part[:n])
		received += n
		runtime.ReadMemStats(&after)
		if limit := max(4*(received+prefix), defaultChunk); len(c.cur.buf) > limit {
			t.Fatalf("%d received, chunk of %d", received, len(c.cur.buf))
		}
		if grown := int(after.TotalAlloc - before.TotalAlloc); grown > 6*received+defaultChunk {
			t.Fatalf("%d received, %d allocated at once", received, grown)
		}
	}
}

func TestLiveFramesAreNotOverwritten(t *testing.T) {
	c := New(1, Limits{InFlight: 100})
	const size = 10_000 // six frames per chunk
	var frames [][]byte
	for i := range 40 {
		if err := c.Feed(frame(body(i, size))); err != nil {
			t.Fatal(err)
		}
		_, f, _ := c.Next()
		frames = append(frames, f)
	}
	for i, f := range frames {
		if !bytes.Equal(f, body(i, size)) {
			t.Fatalf("frame %d was overwritten", i)
		}
		c.Respond(uint64(i), nil, nil)
	}
}

func TestPingPongDoesNotAllocate(t *testing.T) {
	c := New(1, Limits{})
	request := frame(body(0, 2000))
	reply := [][]byte{make([]byte, 100)}
	turn := func() {
		_ = c.Feed(request)
		seq, _, ok := c.Next()
		if !ok {
			t.Fatal("no frame")
		}
		c.Respond(seq, reply, nil)
		c.Output()
	}
	turn()
	if n := testing.AllocsPerRun(1000, turn); n > 0 {
		t.Fatalf("got %v allocations per request, want 0", n)
	}
}

func TestRespondTwiceViolatesInvariant(t *testing.T) {
	c := New(1, Limits{})
	_ = c.Feed(frame(body(0, 20)))
	seq, _, _ := c.Next()
	c.Respond(seq, nil, nil)
	defer func() {
		if _, ok := recover().(invariant.Violation); !ok {
			t.Fatal("responding twice did not violate N-2")
		}
	}()
	c.Respond(seq, nil, nil)
}

func BenchmarkFeed(b *testing.B) {
	for _, size := range []int{100, 16 << 10, 1 << 20} {
		b.Run(byteName(size), func(b *testing.B) {
			c := New(1, Limits{})
			request := frame(body(0, size))
			reply := [][]byte{make([]byte, 100)}
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				for p := request; len(p) > 0; {
					n := copy(c.Space(), p)
					_ = c.Filled(n)
					p = p[n:]
				}
				seq, _, _ := c.Next()
				c.Respond(seq, reply, nil)
				c.Output()
			}
		})
	}
}

func byteName(n int) string {
	switch {
	case n >= 1<<20:
		return "1MiB"
	case n >= 1<<10:
		return "16KiB"
	}
	return "100B"
}
