package share

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// idleTime is how long a partition without requests stays loaded.
const idleTime = 60 * event.Second

// partition is a group's state in one partition during one leader epoch.
type partition struct {
	manager     *Manager
	group       *group
	task        task
	tp          event.TP
	leaderEpoch int32
	shardIndex  uint8   // constant within the leader epoch
	charged     account // counted in Manager.memory

	window   window     // has no spans until the state is loaded
	retries  retries    // as of the last findRetries
	requests []*request // those in progress that have an item for this partition
	usedAt   event.Time // when idleTime started
	dropped  bool

	// Loading and saving (persist.go).
	token     int64 // identifies this load to the coordinator
	sent      int64 // version of the last snapshot that was sent
	committed int64 // highest version that is known to be committed
	dirty     bool  // another snapshot is needed
	inFlight  int   // saves, or the one step of loading
	retry     retry
	malformed bool // the stored state cannot be decoded

	// Reading.
	reading      bool            // a request has a read in flight
	watched      int64           // the log has nothing from this offset; noEnd if that is not known
	watchID      event.RequestID // of the ShardWatch, unless watched is noEnd
	batchBytes   int64           // average size of a batch in the last read
	batchOffsets int64           // average number of offsets of such a batch

	letters deadLetters
}

// openPartition returns the state in a partition that this broker leads, and creates it if necessary. It may not be
// loaded yet.
func (g *group) openPartition(tp event.TP) *partition {
	if p := g.partitions[tp]; p != nil {
		return p
	}
	m := g.manager
	_, assignment := m.image.Partition(tp)
	p := &partition{
		manager:     m,
		group:       g,
		tp:          tp,
		leaderEpoch: assignment.LeaderEpoch,
		shardIndex:  m.image.ShardOf(m.cfg.Node, m.cfg.Shards, tp.Topic, assignment),
		usedAt:      m.now,
		retry:       newRetry(),
		watched:     noEnd,
		letters:     deadLetters{retry: newRetry()},
	}
	g.partitions[tp] = p
	m.startTask(&p.task, p.maintain)
	return p
}

func (p *partition) loaded() bool { return p.window.spans != nil }

// epochEnded reports whether the partition has been deleted, or has another leader or leader epoch.
func (p *partition) epochEnded() bool {
	_, assignment := p.manager.image.Partition(p.tp)
	return assignment == nil || assignment.Leader != p.manager.cfg.Node || assignment.LeaderEpoch != p.leaderEpoch
}

// wakeAll wakes the partition and its requests.
func (p *partition) wakeAll() {
	for _, r := range p.requests {
		p.manager.wake(&r.task)
	}
	p.manager.wake(&p.task)
}

// detach removes a request that is about to respond. The partition then schedules the expiry of its lock.
func (p *partition) detach(r *request) {
	p.requests = slices.DeleteFunc(p.requests, func(other *request) bool { return other == r })
	p.usedAt = p.manager.now
	p.manager.wake(&p.task)
}

// drop discards the state. Its requests fail, and the next one loads it again.
func (p *partition) drop() {
	m, g := p.manager, p.group
	if g.partitions[p.tp] != p {
		invariant.Violated("SG-9: the state of share group %s in %s is dropped twice", g.name, p.tp)
	}
	p.dropped = true
	p.unwatch()
	m.stopTask(&p.task)
	m.charge(&p.charged, "", 0)
	delete(g.partitions, p.tp)
	g.dropIfUnused()
}

// maintain is the partition's task. It returns the time at which it must run again.
func (p *partition) maintain() event.Time {
	m := p.manager
	next, delayEnd := event.Never, event.Never
	if p.loaded() {
		nextExpiry := p.expireLocks()
		delayEnd = p.endDelays()
		nextAttempt := p.writeDeadLetters()
		next = min(nextExpiry, nextAttempt)
		p.saveIfDirty()
	} else if len(p.requests) > 0 {
		p.load()
	}
	m.charge(&p.charged, p.group.principal,
		partitionSize+len(p.group.name)+spanSize*(len(p.window.spans)+len(p.letters.queue)))

	if !p.retry.due(m.now) {
		next = min(next, p.retry.notBefore)
	}
	inUse := len(p.requests) > 0 || p.inFlight > 0 || len(p.letters.queue) > 0
	if inUse || next != event.Never {
		return min(next, delayEnd)
	}
	if m.now < p.usedAt+idleTime { // Delays are stored, so they do not keep the partition loaded.
		return min(p.usedAt+idleTime, delayEnd)
	}
	p.drop()
	return event.Never
}

// nextAcquirable returns the first available offset at or after from, and whether the lock limit allows acquiring it.
func (p *partition) nextAcquirable(from int64) (offset int64, ok bool) {
	p.findRetries()
	for first, s := range p.window.between(from, noEnd) {
		if s.state == available {
			return first, p.mayAcquire(first, s.status)
		}
	}
	return noEnd, false
}

// mayAcquire reports whether the limits allow acquiring an available offset with status s. They do not apply to a
// redelivery or to the window's start, because the window could otherwise never shrink.
func (p *partition) mayAcquire(offset int64, s status) bool {
	if s.deliveries > 0 || offset == p.window.start {
		return true
	}
	return offset-p.lockBase() < p.group.config.maxLocks && offset < p.windowLimit() && !p.manager.memoryFull()
}

// locksLeft returns how many offsets from offset are within the lock limit, but at least one.
func (p *partition) locksLeft(offset int64) int64 {
	return max(p.lockBase()+p.group.config.maxLocks-offset, 1)
}

// fitWindowToLog moves the window into the log, after a read from offset was out of range.
func (p *partition) fitWindowToLog(offset int64, log *event.FetchPartitionReply) {
	switch {
	case offset < log.LogStart:
		p.manager.out.Hit("share/start-deleted")
		p.window.skip(0, log.LogStart)
	case offset > log.HighWatermark:
		// An unclean election has truncated the log, or an operator has set the start offset beyond its end.
		p.window.truncate(log.HighWatermark)
	}
}

func (p *partition) shard() event.Machine {
	return event.Machine{Role: event.RoleShard, Index: p.shardIndex}
}

func (p *partition) fetchItem(offset int64) event.ShardFetchItem {
	return event.ShardFetchItem{
		TP: p.tp, CurrentEpoch: p.leaderEpoch, LastFetchedEpoch: -1, Offset: offset,
		ReadCommitted: p.group.config.readCommitted,
	}
}

func (p *partition) returnBuffers(held []*event.Buffer) {
	if len(held) > 0 {
		p.manager.out.SendMachine(p.shard(), event.RequestID{}, &event.ReturnBuffers{Held: held})
	}
}

// watch suspends reads from offset until the shard has records or an error there.
func (p *partition) watch(offset int64) {
	p.unwatch()
	p.watched = offset
	req := &event.ShardWatch{Items: []event.ShardFetchItem{p.fetchItem(offset)}, MinBytes: 1}
	p.watchID = call(p.manager, p.shard(), req, p.onShardState)
}

func (p *partition) onShardState(report *event.ShardState) {
	if len(report.Items) == 0 {
		return
	}
	if log := &report.Items[0]; log.Bytes > 0 || log.Code != event.CodeNone {
		p.unwatch()
	}
}

// unwatch lets the requests read at any offset again, and wakes them.
func (p *partition) unwatch() {
	if p.watched != noEnd {
		p.watched = noEnd
		p.manager.calls.Cancel(p.watchID)
		p.manager.out.SendMachine(p.shard(), p.watchID, &event.ShardUnwatch{})
	}
	p.wakeAll()
}
