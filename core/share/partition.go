package share

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

const (
	// maxSaves limits the snapshots of one partition that are in flight.
	maxSaves = 4
	// idleTime is how long a partition without requests stays loaded.
	idleTime = 60 * event.Second
)

// partition is a group's state in one partition during one leader epoch.
type partition struct {
	*group
	task
	window
	tp    event.TP
	epoch int32
	size  int64

	requests []*request // in progress
	usedAt   event.Time
	dropped  bool

	// Loading and saving.
	token           int64
	sent, committed int64 // versions
	dirty           bool  // another snapshot is needed
	inFlight        int
	retry           retry
	malformed       bool // the stored state cannot be decoded

	// Reading.
	reading                  bool
	watched                  int64 // the log has nothing from this offset; noEnd if that is not known
	watchID                  event.RequestID
	batchBytes, batchOffsets int64 // averages of the last read

	letters deadLetters
}

// retry is the time before which an operation that has failed is not repeated.
type retry struct {
	backoff timer.Backoff
	until   event.Time
}

func newRetry() retry {
	return retry{backoff: timer.Backoff{Min: 10 * event.Millisecond, Max: 500 * event.Millisecond}}
}

func (r *retry) fail(now event.Time) { r.until = now + r.backoff.Next() }

// partition returns the state in a partition that this broker leads. It may not be loaded yet.
func (g *group) partition(tp event.TP) *partition {
	p := g.partitions[tp]
	if p == nil {
		_, led := g.image.Partition(tp)
		p = &partition{group: g, tp: tp, epoch: led.LeaderEpoch, usedAt: g.now, watched: noEnd, retry: newRetry()}
		p.letters.retry = newRetry()
		g.partitions[tp] = p
		g.startTask(&p.task, p.maintain)
	}
	return p
}

func (p *partition) loaded() bool { return p.spans != nil }

// notify wakes the partition and its requests.
func (p *partition) notify() {
	for _, r := range p.requests {
		p.wake(&r.task)
	}
	p.wake(&p.task)
}

// drop discards the state. Its requests fail, and the next one loads it again.
func (p *partition) drop() {
	p.dropped = true
	p.unwatch()
	p.stopTask(&p.task)
	p.resize(&p.size, 0)
	delete(p.partitions, p.tp)
	p.dropIfUnused()
}

// maintain is the partition's task.
func (p *partition) maintain() event.Time {
	next := event.Never
	if p.loaded() {
		next = min(p.expireLocks(), p.writeDeadLetters())
		p.flush()
	} else if len(p.requests) > 0 {
		p.load()
	}
	p.resize(&p.size, partitionSize+len(p.name)+spanSize*(len(p.spans)+len(p.letters.queue)))
	if p.retry.until > p.now {
		next = min(next, p.retry.until)
	}
	if next != event.Never || len(p.requests)+p.inFlight+len(p.letters.queue) > 0 {
		return next
	}
	if p.now < p.usedAt+idleTime {
		return p.usedAt + idleTime
	}
	p.drop()
	return event.Never
}

// expireLocks releases the records whose locks have expired, and returns the time of the next expiry.
func (p *partition) expireLocks() event.Time {
	next := event.Never
	for first, s := range p.all() {
		switch {
		case s.lock == nil:
		case s.lock.expires > p.now:
			next = min(next, s.lock.expires)
		default:
			p.out.Hit("share/lock-expired")
			p.set(first, s.end, p.released(s.status))
			p.save()
			p.notify()
		}
	}
	return next
}

func (p *partition) relay(op *event.ShareOp, done func(*event.ShareResult)) {
	op.GroupID = event.GroupID(p.name)
	call(p.Manager, event.Machine{Role: event.RoleRelay, Index: p.cfg.Worker}, op, done)
}

// succeeded ends a step of loading or saving.
func (p *partition) succeeded(code event.Code) bool {
	p.inFlight--
	p.notify()
	if code != event.CodeNone {
		p.retry.fail(p.now)
	}
	return code == event.CodeNone && !p.dropped
}

// load requests the state from the coordinator, if that is needed and due.
func (p *partition) load() {
	if p.loaded() || p.inFlight > 0 || p.now < p.retry.until {
		return
	}
	p.inFlight++
	op := &event.ShareOp{Kind: event.ShareLoad, TP: p.tp, State: event.ShareState{LeaderEpoch: p.epoch}}
	p.relay(op, func(r *event.ShareResult) {
		if !p.succeeded(r.Code) {
			return
		}
		p.token, p.letters.blocked, p.malformed = r.State.Token, r.State.Blocked, false
		if r.State.Start < 0 {
			timestamp, _ := metadata.ResetTimestamp(p.reset, p.wall)
			p.findStart(timestamp)
			return
		}
		if mutant.Enabled(mutant.ShareSpansForgotten) {
			r.State.Spans = nil
		}
		var err error
		p.window, err = restore(&r.State)
		if err != nil {
			p.malformed = true
			p.retry.fail(p.now)
		}
	})
}

// findStart applies share.auto.offset.reset. The result is saved at once, so that a later leader does not skip the
// records that arrive meanwhile.
func (p *partition) findStart(timestamp int64) {
	p.inFlight++
	req := &event.ShardListOffsets{Index: []int{0, 1}, TP: []event.TP{p.tp, p.tp}, Items: []event.ListOffsetsPartition{
		{CurrentEpoch: p.epoch, Timestamp: timestamp}, {CurrentEpoch: p.epoch, Timestamp: event.TimestampLatest},
	}}
	call(p.Manager, p.shard(), req, func(reply *event.ShardListedOffsets) {
		r := reply.Results[0]
		if r.Batch != nil && p.cfg.ResolveOffset != nil {
			r = p.cfg.ResolveOffset(r, timestamp)
		} else if r.Batch != nil {
			r.Offset = record.Batch(r.Batch).BaseOffset()
		}
		if r.Code == event.CodeNone && r.Offset < 0 {
			r = reply.Results[1]
		}
		if p.succeeded(r.Code) {
			p.window = newWindow(r.Offset)
			p.save()
		}
	})
}

// save asks for a snapshot, and returns its version.
func (p *partition) save() int64 {
	p.dirty = true
	p.wake(&p.task)
	return p.sent + 1
}

func (p *partition) flush() {
	if !p.dirty || p.inFlight >= maxSaves || p.now < p.retry.until {
		return
	}
	p.dirty = false
	p.inFlight++
	p.sent++
	s := p.snapshot()
	s.LeaderEpoch, s.Token, s.Version, s.Blocked = p.epoch, p.token, p.sent, p.letters.blocked
	p.relay(&event.ShareOp{Kind: event.ShareSave, TP: p.tp, State: s}, func(r *event.ShareResult) {
		switch {
		case p.succeeded(r.Code):
			p.committed, p.retry = max(p.committed, s.Version), newRetry()
		case r.Code == event.CodeFencedStateEpoch && !p.dropped:
			p.drop()
		default:
			p.dirty = true
		}
	})
}

func (p *partition) shard() event.Machine {
	return event.Machine{Role: event.RoleShard, Index: metadata.ShardOf(p.tp, p.cfg.Shards)}
}

func (p *partition) fetchItem(offset int64) event.ShardFetchItem {
	return event.ShardFetchItem{
		TP: p.tp, CurrentEpoch: p.epoch, LastFetchedEpoch: -1, Offset: offset, ReadCommitted: p.readCommitted,
	}
}

func (p *partition) returnBuffers(held []*event.Buffer) {
	if len(held) > 0 {
		p.out.SendMachine(p.shard(), event.RequestID{}, &event.ReturnBuffers{Held: held})
	}
}

// watch suspends reads from offset until the shard has records or an error there.
func (p *partition) watch(offset int64) {
	p.unwatch()
	p.watched = offset
	req := &event.ShardWatch{Items: []event.ShardFetchItem{p.fetchItem(offset)}, MinBytes: 1}
	p.watchID = call(p.Manager, p.shard(), req, func(m *event.ShardState) {
		if len(m.Items) > 0 && (m.Items[0].Bytes > 0 || m.Items[0].Code != event.CodeNone) {
			p.unwatch()
		}
	})
}

func (p *partition) unwatch() {
	if p.watched != noEnd {
		p.watched = noEnd
		delete(p.calls, p.watchID.Seq)
		p.out.SendMachine(p.shard(), p.watchID, &event.ShardUnwatch{})
	}
	p.notify()
}

// acknowledge applies all of acks, or none. Offsets below the start are ignored, as in Kafka.
func (p *partition) acknowledge(from *session, acks []event.Ack) event.Failure {
	for _, a := range acks {
		if a.Type == event.AckRenew && !p.mayRenew {
			return failure(event.CodeInvalidRecordState, "The group has %s=false.", metadata.ShareRenew)
		}
		for first, s := range p.between(a.First, a.Last+1) {
			if !s.heldBy(from) && (a.Type != event.AckGap || s.state != finished) {
				return failure(event.CodeInvalidRecordState, "The member does not hold the lock on offset %d.", first)
			}
		}
	}
	renewed := &lock{from, p.now + p.lockDuration()}
	for _, a := range acks {
		for first, s := range p.between(a.First, a.Last+1) {
			next := status{state: finished}
			switch a.Type {
			case event.AckRelease:
				next = p.released(s.status)
			case event.AckReject:
				next = p.failed(s.status, rejected)
			case event.AckRenew:
				next = status{acquired, s.deliveries, renewed}
			}
			p.set(first, s.end, next)
		}
	}
	p.notify()
	return event.Failure{}
}
