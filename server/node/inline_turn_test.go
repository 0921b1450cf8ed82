package node

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// relay is a state machine that forwards each request to the other worker, which does a durable write and
// acknowledges it. It has no lock, so the race detector catches a step by any goroutine but the loop owner.
type relay struct {
	worker   int
	steps    int
	done     []chan uint64 // completed requests, by connection
	inFlight map[event.IOID]event.RequestID
}

func (r *relay) NextDeadline() event.Time { return event.Never }
func (r *relay) Ready() bool              { return true }
func (r *relay) Step(ev *event.Event, out *event.Buf) {
	r.steps++
	other := event.Machine{Role: event.RoleShard, Index: uint8(1 - r.worker)}
	switch ev.Kind {
	case event.KindRequest:
		out.SendMachine(other, ev.RequestID, &event.CancelRequest{})
	case event.KindMessage:
		if _, back := ev.Body.(*event.ShardUnwatch); back {
			r.done[ev.RequestID.Conn] <- ev.RequestID.Seq
			return
		}
		io := event.NewIOID(event.Machine{Role: event.RoleShard, Index: uint8(r.worker)}, uint64(r.steps))
		r.inFlight[io] = ev.RequestID
		out.WriteFile(io, event.File{}, 0, nil, true)
	case event.KindIODone:
		out.SendMachine(other, r.inFlight[ev.IO], &event.ShardUnwatch{})
		delete(r.inFlight, ev.IO)
	case event.KindStop:
		out.Halt(event.HaltClean, "test finished")
	}
}

// instantDisk completes operations immediately, either inside Flush or on a new goroutine.
type instantDisk struct {
	loop      *loop
	submitted []event.Effect
	rng       *rand.Rand
}

func (h *instantDisk) Submit(e *event.Effect) { h.submitted = append(h.submitted, *e) }
func (h *instantDisk) Flush() {
	begun := h.submitted
	h.submitted = nil
	for i := range begun {
		ev := event.Event{Kind: event.KindIODone, To: begun[i].IO.Machine(), IO: begun[i].IO}
		if h.rng.IntN(4) == 0 {
			h.loop.deliver(ev)
		} else {
			go h.loop.deliver(ev)
		}
	}
}

// No wake-up is lost when inline and regular turns mix. Idle turns are disabled, since they would hide a lost
// wake-up.
func TestInlineTurn_NoLostWakeups(t *testing.T) {
	const clients = 4
	requests := testsize.Pick[uint64](1000, 5000, 5000)
	for _, threads := range []int{1, 2, 4} {
		before := runtime.GOMAXPROCS(threads)
		done := make([]chan uint64, clients)
		for i := range done {
			done[i] = make(chan uint64, 1)
		}
		state := newRunState(2)
		var workers []*loop
		for i := range 2 {
			d := &instantDisk{rng: rand.New(rand.NewPCG(uint64(threads), uint64(i)))}
			d.loop = newLoop(&relay{worker: i, done: done, inFlight: make(map[event.IOID]event.RequestID)}, d)
			d.loop.worker, d.loop.state, d.loop.stats = i, state, loopStats{
				counters: &metrics.Worker{}, unmonitored: true,
			}
			workers = append(workers, d.loop)
		}
		var loops, senders sync.WaitGroup
		for _, l := range workers {
			l.loops = workers
			loops.Go(l.run)
		}
		for c := range clients {
			senders.Go(func() {
				for n := range requests >> c { // the last client finishes alone
					ev := event.Event{
						Kind: event.KindRequest, RequestID: event.RequestID{Conn: event.ConnID(c), Seq: n},
					}
					if c%2 == 0 {
						workers[c/2].deliver(ev)
					} else {
						workers[c/2].queue.push(ev)
					}
					select {
					case got := <-done[c]:
						if got != n {
							t.Errorf("got response %d, want %d", got, n)
						}
					case <-time.After(time.Minute):
						t.Errorf("%d threads: request %d of client %d timed out", threads, n, c)
						return
					}
				}
			})
		}
		senders.Wait()
		workers[0].queue.push(event.Event{Kind: event.KindStop})
		loops.Wait()
		runtime.GOMAXPROCS(before)
	}
}

// A single request to an idle worker runs on the caller's goroutine without waking the loop.
func TestInlineTurn_RunsOnCaller(t *testing.T) {
	m := haltingMachine(func(ev *event.Event) bool { return ev.Kind == event.KindStop })
	l := newLoop(m, &fakeDisk{})
	l.stats.unmonitored = true
	over := make(chan struct{})
	go func() {
		defer close(over)
		l.run()
	}()
	for asleep := false; !asleep; runtime.Gosched() {
		if l.ownerMu.TryLock() {
			asleep = l.wakeAt != 0
			l.ownerMu.Unlock()
		}
	}
	l.deliver(event.Event{Kind: event.KindRequest})
	l.ownerMu.Lock()
	if n := len(m.seen); n != 2 || m.seen[1].Kind != event.KindRequest || m.seen[1].More || !l.inline.ranLast {
		t.Errorf("got %d events, ran inline %t, want 2, true", n, l.inline.ranLast)
	}
	l.ownerMu.Unlock()
	l.queue.push(event.Event{Kind: event.KindStop})
	<-over
}
