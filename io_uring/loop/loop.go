package loop

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/io_uring/ring"
	"github.com/highwater-log/highwater/io_uring/sys"
)

const (
	// numSlots is the maximum number of operations in flight. No tested disk benefits from a deeper queue.
	numSlots = 128
	// reservedSlots are for durable writes only. A journal has one to four frames in flight.
	reservedSlots = 8
	// stallThreshold is how long the disk may complete nothing before it counts as hung.
	stallThreshold = 50 * time.Millisecond
	// loneFrameInterval is the longest time between small journal frames at which they bypass the ring.
	loneFrameInterval = time.Millisecond
)

// Handle is an open file.
type Handle interface{ Descriptor() int }

// Files is a cache of open files.
type Files interface {
	// Cached returns the handle of f if it is open. It must not block.
	Cached(f event.File) (Handle, bool)
	// Open returns the handle of f, which it opens if necessary. It may block.
	Open(f event.File) (Handle, bool)
	// Release releases a handle. It must not block.
	Release(h Handle)
}

// Portable executes the effects that the ring cannot. posix.Loop implements it.
type Portable interface {
	Submit(e *event.Effect)
	Close()
}

// Mode is how the files were opened.
type Mode struct {
	// Direct means O_DIRECT, which requires aligned memory. Otherwise a kernel thread copies the data.
	Direct bool
	// DSync means that durable writes use RWF_DSYNC. Otherwise they are followed by fdatasync.
	DSync bool
}

// Config configures a Loop. All fields but LoneFrameBytes and Recover are required.
type Config struct {
	Mode  Mode
	Files Files
	// Fallback must also report its completions to Done. Loop.Close closes it.
	Fallback Portable
	// LoneFrameBytes is the size of the largest journal write that Fallback may execute; see isLoneFrame.
	LoneFrameBytes int64
	// Alloc returns aligned memory for reads that supply no buffer.
	Alloc func(size int) []byte
	// Status maps an error to the status reported to the core.
	Status func(err error) event.Status
	// Done receives one IODone event per submitted effect, on any goroutine, with Now and Wall unset. It must not
	// call Close.
	Done func(event.Event)
	Log  *slog.Logger
	// Recover, if not nil, is deferred by the reaper, so that the process can report an invariant violation there.
	Recover func()
}

// Loop executes disk effects.
type Loop struct {
	c         Config
	ring      *ring.Ring // mu guards submission
	submitter *ring.Submitter

	mu           sync.Mutex
	idle         sync.Cond // signaled when live reaches 0
	slots        []operation
	free         []uint32
	urgent       queue                         // durable writes waiting for a slot
	waiting      queue                         // other operations waiting for a slot
	opening      map[event.File][]event.Effect // reads waiting for their file
	live         int                           // operations queued, in a slot, or being reported
	progressAt   time.Time                     // last completion, or first submission after being idle
	smallFrameAt time.Time                     // last submission of a journal frame of at most LoneFrameBytes
	broken       bool                          // the ring accepts no more SQEs (UL-4)
	stopping     bool
	finished     []completion
	spare        []completion // scratch for Flush

	reaper sync.WaitGroup
}

// New creates the ring and starts the reaper. If io_uring is unavailable it returns the cause and leaves Fallback
// open.
func New(c Config) (*Loop, error) {
	// The kernel frees the SQEs of a batch only at its end, when their slots may already be in use again.
	r, err := ring.New(2*numSlots, requiredOps...)
	if err != nil {
		return nil, err
	}
	submitter, err := ring.NewSubmitter(r)
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	l := &Loop{c: c, ring: r, submitter: submitter, slots: make([]operation, numSlots), free: make([]uint32, numSlots)}
	l.idle.L, l.opening = &l.mu, map[event.File][]event.Effect{}
	for i := range l.free {
		l.free[i] = uint32(len(l.free) - 1 - i) // lowest slots are used first
	}
	l.reaper.Go(l.reap)
	return l, nil
}

// Submit queues a disk effect without blocking. The effect starts no later than the next Flush. Its Data must not
// change until it completes.
func (l *Loop) Submit(e *event.Effect) {
	check(e)
	if !l.suitsRing(e) || l.isLoneFrame(e) {
		l.c.Fallback.Submit(e)
		return
	}
	switch h, ok := l.c.Files.Cached(e.File); {
	case ok:
		l.enqueue(e, h)
	case e.Op == event.OpReadFile:
		l.awaitOpen(e)
	default:
		l.c.Fallback.Submit(e)
	}
}

// awaitOpen submits a read once its file is open. Reads of retained journal chunks come in groups for files that are
// rarely open, and would cost twice as much on the portable loop.
func (l *Loop) awaitOpen(e *event.Effect) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.live++
	l.opening[e.File] = append(l.opening[e.File], *e)
	if len(l.opening[e.File]) == 1 {
		go l.open(e.File)
	}
}

// open opens f and submits the reads that wait for it. If that fails, the portable loop reports why.
func (l *Loop) open(f event.File) {
	if l.c.Recover != nil {
		defer l.c.Recover()
	}
	opened, isOpen := l.c.Files.Open(f)
	l.mu.Lock()
	reads := l.opening[f]
	delete(l.opening, f)
	l.mu.Unlock()
	for i := range reads {
		if h, ok := l.c.Files.Cached(f); ok {
			l.enqueue(&reads[i], h)
		} else {
			l.c.Fallback.Submit(&reads[i])
		}
	}
	if isOpen {
		l.c.Files.Release(opened)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flush()
	l.retire(len(reads))
}

// enqueue queues e for the ring, which releases h.
func (l *Loop) enqueue(e *event.Effect, h Handle) {
	w := waiter{*e, h, e.Data}
	if e.Op == event.OpReadFile && e.Data == nil {
		w.data = l.c.Alloc(int(e.Length)) // outside the lock: large allocations are slow
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.live++
	if e.Op == event.OpWriteFile && e.Durable && e.File.Kind != event.FileSegment {
		l.urgent.push(w) // ahead of large direct writes to segments
	} else {
		l.waiting.push(w)
	}
	l.admit()
}

// Flush passes all pending SQEs to the submitter. Call it at the end of each turn. It also reports available
// completions, because the reaper runs only when a processor is idle.
func (l *Loop) Flush() {
	l.mu.Lock()
	if l.stopping {
		l.mu.Unlock()
		return
	}
	finished := l.collect(l.spare)
	l.spare = finished
	if len(finished) == 0 {
		l.mu.Unlock()
		return
	}
	l.spare = nil // another Flush may run while mu is released
	l.mu.Unlock()
	for i := range finished {
		l.report(&finished[i])
	}
	l.mu.Lock()
	l.retire(len(finished))
	l.spare = finished
	l.mu.Unlock()
}

// Close waits for all submitted effects, then stops the loop and its fallback.
func (l *Loop) Close() {
	l.mu.Lock()
	if l.stopping {
		l.mu.Unlock()
		return
	}
	l.flush()
	for l.live > 0 {
		l.idle.Wait()
	}
	l.stopping, l.broken = true, true // keeps delayed retries away from the closed ring
	l.mu.Unlock()
	err := l.ring.Wake()
	l.reaper.Wait()
	if err := errors.Join(err, l.submitter.Close(), l.ring.Close()); err != nil {
		l.c.Log.Warn("cannot close the io_uring loop", "error", err)
	}
	l.c.Fallback.Close()
}

// suitsRing reports whether the ring can execute e, provided that its file is open.
func (l *Loop) suitsRing(e *event.Effect) bool {
	switch e.Op {
	case event.OpWriteFile, event.OpReadFile:
		return e.Length > 0 && (!l.c.Mode.Direct || len(e.Data) == 0 || aligned(e.Data))
	}
	return e.Op == event.OpSyncFile
}

// isLoneFrame reports whether e is a small durable write to a journal that finds the ring idle and closely follows the
// previous such write. A client is then waiting for each write, and a blocking system call spares it two wake-ups of
// the submitter. After a pause the call would instead wake the Go runtime's monitor thread, which costs more.
func (l *Loop) isLoneFrame(e *event.Effect) bool {
	if !e.Durable || e.Op != event.OpWriteFile || e.File.Kind != event.FileChunk || e.Length > l.c.LoneFrameBytes {
		return false
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	follows := now.Sub(l.smallFrameAt) < loneFrameInterval
	l.smallFrameAt = now
	return follows && len(l.free) == len(l.slots)
}

// admit assigns free slots to queued operations, durable writes first, and pushes their SQEs. The caller holds mu.
func (l *Loop) admit() {
	for !l.broken {
		from := &l.urgent
		if from.empty() {
			from = &l.waiting
			if len(l.free) <= reservedSlots {
				return
			}
		}
		if from.empty() || len(l.free) == 0 {
			return
		}
		if len(l.free) == len(l.slots) {
			l.progressAt = time.Now()
		}
		slot := l.free[len(l.free)-1]
		l.free = l.free[:len(l.free)-1]
		l.slots[slot].begin(from.pop())
		l.pushSQE(slot)
	}
	l.fallBackQueued()
}

// pushSQE pushes the next SQE of the operation in a slot. The caller holds mu.
func (l *Loop) pushSQE(slot uint32) {
	sqe := l.ring.Push()
	if sqe == nil {
		invariant.Violated("UL-1: submission queue overflow: %d SQEs pending, capacity %d",
			l.ring.Pending(), l.ring.Entries())
	}
	l.slots[slot].prepare(sqe, l.c.Mode)
	sqe.UserData = uint64(slot)
	if l.stalled() {
		sqe.Flags |= sys.Async // UL-5
	}
}

// stalled reports whether the disk appears to be hung. The caller holds mu.
func (l *Loop) stalled() bool {
	return len(l.free) < len(l.slots) && time.Since(l.progressAt) > stallThreshold
}

// flush submits the pending SQEs. The caller holds mu.
func (l *Loop) flush() {
	if l.broken {
		return
	}
	if err := l.submitter.Submit(); err != nil {
		l.c.Log.Error("io_uring submission failed: falling back to plain system calls until restart", "error", err)
		l.broken = true
		l.ring.Withdraw(func(userData uint64) { l.fallBackSlot(uint32(userData)) })
		l.fallBackQueued()
	}
}

// fallBackSlot restarts a slot's operation from the beginning on the portable loop. The slot must have no SQE in
// flight. The caller holds mu.
func (l *Loop) fallBackSlot(slot uint32) {
	op := &l.slots[slot]
	e, h := op.effect, op.handle
	op.end()
	l.free = append(l.free, slot)
	l.fallBack(e, h)
}

// fallBackQueued moves all queued operations to the portable loop. The caller holds mu.
func (l *Loop) fallBackQueued() {
	for _, q := range []*queue{&l.urgent, &l.waiting} {
		for !q.empty() {
			w := q.pop()
			l.fallBack(w.effect, w.handle)
		}
	}
}

func (l *Loop) fallBack(e event.Effect, h Handle) {
	l.c.Files.Release(h)
	l.c.Fallback.Submit(&e)
	l.retire(1)
}

// retire records that n operations have left the loop. The caller holds mu.
func (l *Loop) retire(n int) {
	l.live -= n
	if l.live == 0 {
		l.idle.Broadcast()
	}
}
