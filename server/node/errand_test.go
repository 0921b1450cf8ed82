package node

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// relay is a machine that has each request made durable by the other cell, which sends word back. It has no lock: only who has the seat
// may step it, and the race detector looks.
type relay struct {
	worker int
	steps  int
	done   []chan uint64 // by connection: requests that were answered
	under  map[event.IOID]event.RequestID
}

func (r *relay) NextDeadline() event.Time { return event.Never }
func (r *relay) Ready() bool              { return true }
func (r *relay) Step(ev *event.Event, out *event.Buf) {
	r.steps++
	other := event.Machine{Role: event.RoleShard, Index: uint8(1 - r.worker)}
	switch ev.Kind {
	case event.KindRequest:
		out.SendMachine(other, ev.RequestID, &event.Forget{})
	case event.KindMessage:
		if _, back := ev.Body.(*event.ShardUnwatch); back {
			r.done[ev.RequestID.Conn] <- ev.RequestID.Seq
			return
		}
		io := event.NewIOID(event.Machine{Role: event.RoleShard, Index: uint8(r.worker)}, uint64(r.steps))
		r.under[io] = ev.RequestID
		out.WriteFile(io, event.File{}, 0, nil, true)
	case event.KindIODone:
		out.SendMachine(other, r.under[ev.IO], &event.ShardUnwatch{})
		delete(r.under, ev.IO)
	case event.KindStop:
		out.Halt(event.HaltClean, "enough")
	}
}

// hasty is a disk that completes at once: inside of Flush, or on a goroutine of its own.
type hasty struct {
	loop  *loop
	begun []event.Effect
	dice  *rand.Rand
}

func (h *hasty) Submit(e *event.Effect) { h.begun = append(h.begun, *e) }
func (h *hasty) Flush() {
	begun := h.begun
	h.begun = nil
	for i := range begun {
		ev := event.Event{Kind: event.KindIODone, To: begun[i].IO.Machine(), IO: begun[i].IO}
		if h.dice.IntN(4) == 0 {
			h.loop.carry(ev)
		} else {
			go h.loop.carry(ev)
		}
	}
}

// Whoever steps a cell, the loop or an errand, nothing waits for ever: these loops have no beat that would find what was forgotten.
func TestErrand_ForgetsNothing(t *testing.T) {
	const clients = 4
	requests := uint64(5000)
	if testing.Short() {
		requests = 1000
	}
	for _, threads := range []int{1, 2, 4} {
		before := runtime.GOMAXPROCS(threads)
		done := make([]chan uint64, clients)
		for i := range done {
			done[i] = make(chan uint64, 1)
		}
		crew := newCrew(2)
		var workers []*loop
		for i := range 2 {
			d := &hasty{dice: rand.New(rand.NewPCG(uint64(threads), uint64(i)))}
			d.loop = newLoop(&relay{worker: i, done: done, under: make(map[event.IOID]event.RequestID)}, d)
			d.loop.worker, d.loop.crew, d.loop.pulse = i, crew, pulse{count: &metrics.Worker{}, alone: true}
			workers = append(workers, d.loop)
		}
		var loops, asking sync.WaitGroup
		for _, l := range workers {
			l.peers = workers
			loops.Go(l.run)
		}
		for c := range clients {
			asking.Go(func() {
				for n := range requests >> c { // in the end one is alone
					ev := event.Event{Kind: event.KindRequest, RequestID: event.RequestID{Conn: event.ConnID(c), Seq: n}}
					if c%2 == 0 {
						workers[c/2].carry(ev)
					} else {
						workers[c/2].queue.push(ev)
					}
					select {
					case got := <-done[c]:
						if got != n {
							t.Errorf("request %d is answered, and %d was asked", got, n)
						}
					case <-time.After(time.Minute):
						t.Errorf("with %d threads request %d of client %d waits for ever", threads, n, c)
						return
					}
				}
			})
		}
		asking.Wait()
		workers[0].queue.push(event.Event{Kind: event.KindStop})
		loops.Wait()
		runtime.GOMAXPROCS(before)
	}
}

// A request that comes alone to a cell that rests is served by who brings it: the loop does not wake.
func TestErrand_IsRunByWhoBringsIt(t *testing.T) {
	m := halting(func(ev *event.Event) bool { return ev.Kind == event.KindStop })
	l := newLoop(m, &submitted{})
	l.pulse.alone = true
	over := make(chan struct{})
	go func() {
		defer close(over)
		l.run()
	}()
	for asleep := false; !asleep; runtime.Gosched() {
		if l.seat.TryLock() {
			asleep = l.until != 0
			l.seat.Unlock()
		}
	}
	l.carry(event.Event{Kind: event.KindRequest})
	l.seat.Lock()
	if n := len(m.seen); n != 2 || m.seen[1].Kind != event.KindRequest || m.seen[1].More || !l.errand.carried {
		t.Errorf("after the errand the machine has seen %d events, carried %t", n, l.errand.carried)
	}
	l.seat.Unlock()
	l.queue.push(event.Event{Kind: event.KindStop})
	<-over
}
