package diskloop

import (
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/server/diskloop/posix"
)

// Pacing limits (docs/internals/design/io.md#the-disk-loop).
const (
	// writeQuantum is the least that the background may write between two flushes. A flush also has to persist those
	// bytes, because it empties the device's whole write cache.
	writeQuantum = 256 << 10
	// backgroundShare raises that limit to a multiple of the foreground's bytes, so that the background keeps up: a
	// journaled byte is copied to its segment, and may need a byte of new journal.
	backgroundShare = 2
	// minCost is the least that an operation is charged, in bytes.
	minCost = 32 << 10
	// paceInterval is how often the write allowance is renewed while no flush is in flight.
	paceInterval = time.Millisecond
	// maxWait is how long pacing outlasts the foreground, and the longest that a queue goes unserved.
	maxWait = 50 * time.Millisecond
	// freeShare is the reciprocal of the share of time spent freeing blocks while the foreground is active.
	freeShare = 10
)

// pacer is a Loop that gives the foreground, which is the shards' durable writes, priority over their other I/O.
type pacer struct {
	Loop
	done func(event.Event)

	mu          sync.Mutex
	drained     sync.Cond // signaled when ops becomes empty
	timer       *time.Timer
	armed       bool
	closing     bool
	flushes     map[event.IOID]flush // the foreground writes in flight
	flushing    int64                // their total size
	flushed     int64                // foreground bytes completed since the start
	activeUntil time.Time
	quantum     int64 // the latest write allowance
	allowance   int64 // its remainder
	readLimit   flow.DiskReads
	lastRead    time.Time // when a read was last in flight, if none is now
	created     time.Time // the origin of the times of readLimit
	renewedAt   time.Time
	ops         map[event.IOID]*backgroundOp // queued or in flight
	writes      backgroundQueue
	reads       backgroundQueue
}

type flush struct {
	size  int64
	begun time.Time
}

// backgroundOp is a read, or a write that is submitted in pieces.
type backgroundOp struct {
	effect  event.Effect
	queue   *backgroundQueue
	written int64 // bytes in completed pieces
	piece   int64 // bytes in flight
}

// backgroundQueue is a FIFO queue. The core's limits on its I/O in flight bound its length.
type backgroundQueue struct {
	waiting  []*backgroundOp
	inFlight int64     // cost of the started operations
	servedAt time.Time // the last start, or when the queue stopped being empty
}

func (q *backgroundQueue) push(op *backgroundOp, now time.Time) {
	if len(q.waiting) == 0 {
		q.servedAt = now
	}
	op.queue, q.waiting = q, append(q.waiting, op)
}

// start removes the first operation and charges for at most limit bytes of it.
func (q *backgroundQueue) start(limit int64, now time.Time) *backgroundOp {
	op := q.waiting[0]
	q.waiting[0], q.waiting, q.servedAt = nil, q.waiting[1:], now
	op.piece = op.effect.Length - op.written
	if op.effect.Op == event.OpWriteFile && op.piece-minCost >= limit {
		op.piece = limit &^ (event.BlockSize - 1)
	}
	q.inFlight += op.cost()
	return op
}

func (op *backgroundOp) cost() int64 { return max(op.piece, minCost) }

// newPacer returns a pacer without a Loop. That loop must report its completions to complete.
func newPacer(done func(event.Event)) *pacer {
	p := &pacer{
		done: done, quantum: writeQuantum, created: time.Now(),
		flushes: map[event.IOID]flush{}, ops: map[event.IOID]*backgroundOp{},
	}
	p.drained.L = &p.mu
	p.timer = time.AfterFunc(time.Hour, p.tick)
	p.timer.Stop()
	return p
}

// Submit implements Loop. The metadata store is exempt, because elections and heartbeats wait for it.
func (p *pacer) Submit(e *event.Effect) {
	posix.Check(e) // here, where the stack shows the caller
	paced := e.File.Store.Role == event.RoleShard && (e.Op == event.OpWriteFile || e.Op == event.OpReadFile)
	if !paced || !p.hold(e) {
		p.Loop.Submit(e)
	}
}

// hold reports whether it has queued e.
func (p *pacer) hold(e *event.Effect) bool {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	q := &p.reads
	if e.Op == event.OpWriteFile {
		q = &p.writes
		if e.Durable {
			p.flushes[e.IO], p.activeUntil = flush{e.Length, now}, now.Add(maxWait)
			p.flushing += e.Length
			return false
		}
	}
	op := &backgroundOp{effect: *e}
	p.ops[e.IO] = op
	q.push(op, now)
	return true
}

// Flush implements Loop.
func (p *pacer) Flush() {
	p.release()
	p.Loop.Flush()
}

// release submits the background operations that the limits allow, and reports whether there were any.
func (p *pacer) release() bool {
	ops := p.admit()
	for _, op := range ops {
		e := op.effect
		if op.piece < e.Length {
			e.Offset, e.Length, e.Data = e.Offset+op.written, op.piece, e.Data[op.written:][:op.piece]
		}
		p.Loop.Submit(&e)
	}
	return len(ops) > 0
}

func (p *pacer) admit() (ops []*backgroundOp) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.writes.waiting)+len(p.reads.waiting) == 0 {
		return nil
	}
	now := time.Now()
	idle := p.isIdle(now)
	if len(p.flushes) == 0 && now.Sub(p.renewedAt) >= paceInterval {
		p.renew(now)
	}
	due := func(q *backgroundQueue, allowed bool) bool {
		return len(q.waiting) > 0 && (allowed || idle || now.Sub(q.servedAt) >= maxWait)
	}
	for due(&p.writes, p.allowance > 0) {
		limit := max(p.allowance, writeQuantum)
		if idle {
			limit = p.writes.waiting[0].effect.Length
		}
		op := p.writes.start(limit, now)
		p.allowance -= op.cost()
		ops = append(ops, op)
	}
	for len(p.reads.waiting) > 0 && due(&p.reads, idle || p.readLimit.IsReady(p.clock(now), p.reads.inFlight)) {
		op := p.reads.start(0, now)
		if !idle {
			p.readLimit.Charge(p.clock(now), op.cost())
		}
		ops = append(ops, op)
	}
	if len(p.writes.waiting)+len(p.reads.waiting) > 0 && !p.armed {
		p.armed = true
		p.timer.Reset(paceInterval)
	}
	return ops
}

func (p *pacer) clock(now time.Time) event.Time { return event.Time(now.Sub(p.created)) }

func (p *pacer) isIdle(now time.Time) bool { return p.closing || !now.Before(p.activeUntil) }

// renew replaces the write allowance. It does not accumulate, because that would allow bursts.
func (p *pacer) renew(now time.Time) { p.allowance, p.renewedAt = p.quantum-p.writes.inFlight, now }

func (p *pacer) tick() {
	p.mu.Lock()
	p.armed = false
	p.mu.Unlock()
	p.resume()
}

func (p *pacer) resume() {
	if p.release() {
		p.Loop.Flush()
	}
}

// complete receives the completions of the underlying loop.
func (p *pacer) complete(ev event.Event) {
	if p.account(&ev) {
		p.done(ev)
	}
	p.resume()
}

// account records a completion, and reports whether it ends its effect.
func (p *pacer) account(ev *event.Event) bool {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if f, ok := p.flushes[ev.IO]; ok {
		delete(p.flushes, ev.IO)
		p.quantum, p.activeUntil = max(writeQuantum, backgroundShare*p.flushing), now.Add(maxWait)
		p.flushing -= f.size
		p.flushed += f.size
		besideReads := p.reads.inFlight > 0 || p.lastRead.After(f.begun)
		p.readLimit.OnFlushed(p.clock(now), event.Time(now.Sub(f.begun)), f.size, besideReads)
		p.renew(now)
	}
	op := p.ops[ev.IO]
	if op == nil {
		return true
	}
	op.queue.inFlight -= op.cost()
	if op.queue == &p.reads {
		p.lastRead = now
	}
	whole := ev.Status == event.StatusOK && ev.N == op.piece
	ev.N += op.written
	if whole && ev.N < op.effect.Length {
		op.written = ev.N
		op.queue.push(op, now)
		return false
	}
	delete(p.ops, ev.IO)
	if len(p.ops) == 0 {
		p.drained.Broadcast()
	}
	return true
}

// Freed implements posix.Pacer. The pause ends once the foreground has written nearly as much as was freed, so that
// retention keeps up with any load.
func (p *pacer) Freed(size int64, took time.Duration) {
	took = max(took, paceInterval/2) // a file system may discard the blocks later
	time.Sleep(took)                 // other processes, and the metadata store, also use the disk
	p.mu.Lock()
	defer p.mu.Unlock()
	until, enough := time.Now().Add((freeShare-2)*took), p.flushed+size*3/4
	for now := time.Now(); now.Before(until) && !p.isIdle(now) && p.flushed < enough; now = time.Now() {
		p.mu.Unlock()
		time.Sleep(paceInterval)
		p.mu.Lock()
	}
}

// Close implements Loop.
func (p *pacer) Close() {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	p.Flush()
	p.mu.Lock()
	for len(p.ops) > 0 {
		p.drained.Wait()
	}
	p.mu.Unlock()
	p.timer.Stop()
	p.Loop.Close()
}
