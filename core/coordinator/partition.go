package coordinator

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/timer"
)

// Partition is one partition of the internal topic during one leader epoch. It is a State's only access to clocks,
// metadata, timers, the log and clients.
type Partition struct {
	rt      *Runtime
	id      uint64
	tp      event.TP
	epoch   int32
	state   State
	charges charges // the memory that state has charged

	operations int64 // see Progress

	calls     map[uint64]*Call // not yet responded to
	deadlines timer.Heap
	callbacks map[uint64]func()
	retry     Timer
	backoff   timer.Backoff

	notLoaded event.Failure // the response to calls; zero once loaded
	loadNext  int64         // the next offset to replay
	loadEnd   int64         // the end of the log when loading began
	// uncleanEpoch is the leader epoch that the last unclean election began, or 0.
	uncleanEpoch int32
	predatesLoss bool  // see PredatesLoss
	purged       int64 // tombstones below this offset were removed before the last page was read

	writer // the partition's own write state, in write.go
}

// Call is a request in progress.
type Call struct {
	Request event.Rejectable

	id        uint64
	principal string
	from      event.Machine
	requestID event.RequestID
	index     int
}

// TP returns the partition's ID.
func (p *Partition) TP() event.TP { return p.tp }

// Epoch returns the leader epoch, which Kafka calls the coordinator epoch.
func (p *Partition) Epoch() int32 { return p.epoch }

// PredatesLoss reports whether the record being replayed was written before an unclean election, which may have lost
// the records that followed it.
func (p *Partition) PredatesLoss() bool { return p.predatesLoss }

// Now returns the monotonic clock.
func (p *Partition) Now() event.Time { return p.rt.now }

// Wall returns Unix time in milliseconds.
func (p *Partition) Wall() int64 { return p.rt.wall }

// Date returns the Unix time in milliseconds from which new state expires; see event.Event.Date.
func (p *Partition) Date() int64 { return p.rt.date }

// Reached returns the Unix time in milliseconds by which state expires; see event.Event.Reached.
func (p *Partition) Reached() int64 { return p.rt.reached }

// Image returns the current metadata. It is at least as recent as any image that an earlier leader used.
func (p *Partition) Image() *metadata.Image { return p.rt.image }

// Node returns the ID of this broker.
func (p *Partition) Node() event.NodeID { return p.rt.cfg.Node }

// Reply responds to c once all records written so far are committed, or with an error if that fails (CO-3).
func (p *Partition) Reply(c *Call, reply event.Body) {
	switch {
	case p.committed == p.written:
		p.ReplyNow(c, reply)
	case p.failure.Code != event.CodeNone:
		p.ReplyNow(c, c.Request.ErrorReply(p.failure))
	default:
		p.held = append(p.held, heldReply{c, reply, p.written})
	}
}

// ReplyNow responds to c without waiting. It is for responses that promise nothing about stored state.
func (p *Partition) ReplyNow(c *Call, reply event.Body) {
	if p.calls[c.id] == nil {
		invariant.Violated("CO-1: second response to %T %s", c.Request, c.requestID)
	}
	delete(p.calls, c.id)
	p.rt.send(c, reply)
}

// Timer identifies a callback. The zero value is a stopped timer.
type Timer struct{ id uint64 }

// Schedule calls f after delay, replacing t's previous callback. Even a zero delay defers f to a later step.
func (p *Partition) Schedule(t *Timer, delay event.Time, f func()) {
	if t.id == 0 {
		t.id = p.rt.requests.NextNumber()
	}
	p.callbacks[t.id] = f
	p.deadlines.Set(t.id, p.rt.now+max(delay, event.Microsecond))
	p.rt.deadlines.Set(p.id, p.deadlines.Next())
}

// Scheduled reports whether t has a callback that has not run yet.
func (p *Partition) Scheduled(t *Timer) bool { return p.callbacks[t.id] != nil }

// Cancel stops t.
func (p *Partition) Cancel(t *Timer) {
	wasScheduled := p.deadlines.Cancel(t.id)
	if wasScheduled {
		delete(p.callbacks, t.id)
		p.rt.deadlines.Set(p.id, p.deadlines.Next())
	}
}

func (p *Partition) fireTimers() {
	for {
		id, due := p.deadlines.Pop(p.rt.now)
		if !due {
			break
		}
		callback := p.callbacks[id]
		delete(p.callbacks, id)
		callback()
		p.endOperation()
		p.rt.out.Touch(1)
	}
	p.rt.deadlines.Set(p.id, p.deadlines.Next())
}

// Limits of the exponential backoff after a shard error.
const (
	minBackoff = 2 * event.Millisecond
	maxBackoff = 200 * event.Millisecond
)

// retryLater calls f after the next delay of the backoff.
func (p *Partition) retryLater(f func()) {
	delay := p.backoff.Next()
	p.Schedule(&p.retry, delay, f)
}

func (p *Partition) shard() event.Machine { return p.rt.machine(event.RoleShard) }

func (p *Partition) unloaded() bool { return p.rt.byID[p.id] == nil }

// epochEnded reports whether the partition has been deleted, or has another leader or leader epoch.
func (p *Partition) epochEnded() bool {
	_, assignment := p.rt.image.Partition(p.tp)
	return assignment == nil || assignment.Leader != p.rt.cfg.Node || assignment.LeaderEpoch != p.epoch
}

// unload fails all calls in progress and drops the unsent records.
func (p *Partition) unload() {
	for _, id := range slices.Sorted(maps.Keys(p.calls)) {
		c := p.calls[id]
		p.ReplyNow(c, c.Request.ErrorReply(event.Failure{Code: event.CodeNotCoordinator}))
	}
	p.writer = writer{}
	p.releaseCharges()
	p.rt.deadlines.Cancel(p.id)
	delete(p.rt.byID, p.id)
}
