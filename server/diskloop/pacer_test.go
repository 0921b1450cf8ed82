package diskloop

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// pacerRig is the loop below a pacer. It completes operations only when the test asks.
type pacerRig struct {
	Loop
	t       *testing.T
	pacer   *pacer
	mu      sync.Mutex
	started []event.Effect
	done    map[event.IOID]event.Event
	lastID  event.IOID
}

func runPacer(t *testing.T, f func(*testing.T, *pacerRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &pacerRig{t: t, done: map[event.IOID]event.Event{}}
		r.pacer = newPacer(func(ev event.Event) {
			if _, twice := r.done[ev.IO]; twice {
				t.Errorf("operation %d completed twice", ev.IO)
			}
			r.done[ev.IO] = ev
		})
		r.pacer.Loop = r
		f(t, r)
	})
}

func (r *pacerRig) Flush() {}
func (r *pacerRig) Close() {}
func (r *pacerRig) Submit(e *event.Effect) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started = append(r.started, *e)
}

func (r *pacerRig) submit(op event.Op, size int64, durable bool) event.Effect {
	r.lastID++
	e := event.Effect{Op: op, IO: r.lastID, Length: size, Data: make([]byte, size), Durable: durable}
	e.File.Store.Role = event.RoleShard
	_, _ = rand.NewChaCha8([32]byte{}).Read(e.Data)
	r.pacer.Submit(&e)
	r.pacer.Flush()
	return e
}

// flush starts a durable write, which must not wait.
func (r *pacerRig) flush(size int64) event.Effect {
	r.t.Helper()
	r.submit(event.OpWriteFile, size, true)
	return r.expect(size)[0]
}

// take returns the operations started since the last call.
func (r *pacerRig) take() (started []event.Effect) {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	started, r.started = r.started, nil
	return started
}

// expect is like take, and checks the total size of the operations.
func (r *pacerRig) expect(want int64) []event.Effect {
	r.t.Helper()
	started := r.take()
	got := int64(0)
	for _, e := range started {
		got += e.Length
	}
	if got != want {
		r.t.Fatalf("started %d bytes in %d operations, want %d bytes", got, len(started), want)
	}
	return started
}

func (r *pacerRig) complete(effects ...event.Effect) {
	for _, e := range effects {
		r.pacer.complete(event.Event{IO: e.IO, Status: event.StatusOK, N: e.Length})
	}
}

func TestPacer_IdleDiskIsNotPaced(t *testing.T) {
	runPacer(t, func(_ *testing.T, r *pacerRig) {
		for _, op := range []event.Op{event.OpWriteFile, event.OpReadFile, event.OpWriteFile, event.OpReadFile} {
			r.submit(op, readQuantum, false)
			r.expect(readQuantum)
		}
	})
}

func TestPacer_OnePiecePerFlush(t *testing.T) {
	runPacer(t, func(t *testing.T, r *pacerRig) {
		flush := r.flush(event.BlockSize)
		write := r.submit(event.OpWriteFile, 3*writeQuantum, false)
		file := make([]byte, write.Length)
		for range 3 {
			time.Sleep(5 * paceInterval)
			r.expect(0)
			if _, early := r.done[write.IO]; early {
				t.Fatal("the write completed before its last piece")
			}
			r.complete(flush)
			piece := r.expect(writeQuantum)[0]
			copy(file[piece.Offset:], piece.Data)
			flush = r.flush(event.BlockSize)
			r.complete(piece)
		}
		if n := r.done[write.IO].N; n != write.Length || !bytes.Equal(file, write.Data) {
			t.Errorf("the pieces (%d bytes) differ from the write (%d bytes)", n, write.Length)
		}
	})
}

func TestPacer_FailedPieceFailsTheWrite(t *testing.T) {
	runPacer(t, func(t *testing.T, r *pacerRig) {
		r.complete(r.flush(event.BlockSize))
		write := r.submit(event.OpWriteFile, 3*writeQuantum, false)
		r.complete(r.expect(writeQuantum)...)
		time.Sleep(paceInterval)
		r.expect(writeQuantum)
		r.pacer.complete(event.Event{IO: write.IO, Status: event.StatusNoSpace, N: writeQuantum})
		time.Sleep(maxWait)
		r.expect(0)
		if got := r.done[write.IO].Status; got != event.StatusNoSpace {
			t.Errorf("got status %v, want %v", got, event.StatusNoSpace)
		}
	})
}

func TestPacer_BackgroundKeepsUp(t *testing.T) {
	runPacer(t, func(_ *testing.T, r *pacerRig) {
		flush := r.flush(4 * writeQuantum)
		for range 20 {
			r.submit(event.OpWriteFile, writeQuantum, false)
		}
		r.complete(flush)
		r.expect(backgroundShare * flush.Length)
	})
}

func TestPacer_ReadsTakeTurnsUnlessOneHangs(t *testing.T) {
	runPacer(t, func(_ *testing.T, r *pacerRig) {
		r.flush(event.BlockSize)
		for range 4 {
			r.submit(event.OpReadFile, readQuantum, false)
		}
		r.complete(r.expect(readQuantum)...)
		r.expect(readQuantum)
		time.Sleep(maxWait / 2)
		r.flush(event.BlockSize)
		time.Sleep(maxWait / 2)
		r.expect(readQuantum)
	})
}

// readBesideFlushes keeps reads waiting for 3 s beside one flush after the other, and returns the bytes read in the
// last second. A read takes 1 ms, and so does a flush, plus delay if it meets a read.
func readBesideFlushes(t *testing.T, delay time.Duration) (read int64) {
	runPacer(t, func(_ *testing.T, r *pacerRig) {
		start, waiting := time.Now(), 0
		for time.Since(start) < 3*time.Second {
			r.submit(event.OpWriteFile, event.BlockSize, true)
			for ; waiting < 2 && time.Since(start) > 100*time.Millisecond; waiting++ {
				r.pacer.Submit(&event.Effect{
					Op: event.OpReadFile, IO: r.lastID + 1, Length: readQuantum, Data: readBuffer,
					File: event.File{Store: event.Shard0},
				})
				r.lastID++
			}
			r.pacer.Flush()
			started := r.take()
			time.Sleep(time.Millisecond)
			if len(started) > 1 {
				time.Sleep(delay)
			}
			r.complete(started...)
			waiting -= len(started) - 1
			if time.Since(start) > 2*time.Second {
				read += int64(len(started)-1) * readQuantum
			}
		}
		r.pacer.mu.Lock()
		r.pacer.reads.waiting = nil
		r.pacer.mu.Unlock()
	})
	return read
}

const readQuantum = 1 << 20

var readBuffer = make([]byte, readQuantum)

func TestPacer_ReadsYieldByTheDelayThatTheyCause(t *testing.T) {
	if got, want := readBesideFlushes(t, 0), int64(900*readQuantum); got < want {
		t.Errorf("reads that delay no flush got %d bytes in a second, want at least %d", got, want)
	}
	// Without a limit, every flush would meet a read, and 90 would fit. For a mean delay of 2 ms, one in five may.
	if got := readBesideFlushes(t, 10*time.Millisecond) / readQuantum; got < 45 || got > 75 {
		t.Errorf("reads that delay flushes got %d turns in a second, want 45 to 75", got)
	}
}

// A disk that works in parallel needs many reads in flight, while on any other they would only delay the flushes.
func TestPacer_ReadDepthFollowsTheDisk(t *testing.T) {
	for _, c := range []struct {
		delayPerRead       time.Duration
		minDepth, maxDepth int
	}{{0, 16, 16}, {time.Millisecond, 1, 2}} {
		runPacer(t, func(t *testing.T, r *pacerRig) {
			var reads []event.Effect
			for i := range 100 {
				flush := r.submit(event.OpWriteFile, event.BlockSize, true)
				r.complete(reads...)
				for range min(i, 1) * (16 - len(r.pacer.reads.waiting) - int(r.pacer.reads.inFlight/readQuantum)) {
					r.submit(event.OpReadFile, readQuantum, false)
				}
				reads = slices.DeleteFunc(r.take(), func(e event.Effect) bool { return e.IO == flush.IO })
				time.Sleep(time.Millisecond + time.Duration(len(reads))*c.delayPerRead)
				r.complete(flush)
			}
			if len(reads) < c.minDepth || len(reads) > c.maxDepth {
				t.Errorf("%+v: got %d reads in flight", c, len(reads))
			}
			for len(reads) > 0 {
				r.complete(reads...)
				time.Sleep(maxWait)
				reads = r.take()
			}
		})
	}
}

func TestPacer_CloseStartsWhatWaits(t *testing.T) {
	runPacer(t, func(_ *testing.T, r *pacerRig) {
		r.flush(event.BlockSize)
		write := r.submit(event.OpWriteFile, 3*writeQuantum, false)
		go r.pacer.Close()
		r.complete(r.expect(write.Length)...)
	})
}

func TestPacer_Freeing(t *testing.T) {
	runPacer(t, func(t *testing.T, r *pacerRig) {
		pause := func(size int64) time.Duration {
			begun := time.Now()
			r.pacer.Freed(size, paceInterval)
			return time.Since(begun) / paceInterval
		}
		idle := pause(writeQuantum)
		flush := r.flush(event.BlockSize)
		busy := pause(writeQuantum)
		time.AfterFunc(5*paceInterval/2, func() { r.complete(flush) })
		if behind := pause(flush.Length); idle != 1 || busy != freeShare-1 || behind != 3 {
			t.Errorf("pauses when idle, busy and behind: got %d, %d and %d steps", idle, busy, behind)
		}
	})
}
