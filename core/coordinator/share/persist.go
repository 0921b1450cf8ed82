package share

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// maxSaves limits the snapshots of one partition that are in flight.
const maxSaves = 4

// relay sends an operation of the partition's group to the broker that serves it.
func (p *partition) relay(op *event.ShareOp, done func(*event.ShareResult)) {
	op.GroupID = event.GroupID(p.group.name)
	call(p.manager, event.Machine{Role: event.RoleRelay, Index: p.manager.cfg.Worker}, op, done)
}

// endCall ends a save or a step of loading. After an error, it delays the next one.
func (p *partition) endCall(code event.Code) {
	p.inFlight--
	p.wakeAll()
	if code != event.CodeNone {
		p.retry.fail(p.manager.now)
	}
}

// load requests the state from the coordinator, if that is needed and due.
func (p *partition) load() {
	if p.loaded() || p.inFlight > 0 || !p.retry.due(p.manager.now) {
		return
	}
	p.inFlight++
	op := &event.ShareOp{Kind: event.ShareLoad, TP: p.tp, State: event.ShareState{LeaderEpoch: p.leaderEpoch}}
	p.relay(op, p.onLoaded)
}

func (p *partition) onLoaded(result *event.ShareResult) {
	p.endCall(result.Code)
	if result.Code != event.CodeNone || p.dropped {
		return
	}

	saved := &result.State
	p.token = saved.Token
	p.letters.blocked = saved.Blocked
	p.malformed = false
	if saved.Start < 0 {
		p.findStart()
		return
	}

	if mutant.Enabled(mutant.ShareSpansForgotten) {
		saved.Spans = nil
	}
	restored, err := restore(saved, p.manager.clocks())
	if err != nil {
		// Requests fail, and the load is repeated, until an operator replaces the state by resetting the offsets.
		p.malformed = true
		p.retry.fail(p.manager.now)
		return
	}
	p.finishLoading(restored)
	p.limitDelays()
}

// finishLoading makes w the partition's window.
func (p *partition) finishLoading(w window) {
	if p.loaded() || p.inFlight != 0 {
		invariant.Violated("SG-9: the state of share group %s in %s is loaded twice: loaded %t, %d calls in flight",
			p.group.name, p.tp, p.loaded(), p.inFlight)
	}
	p.window = w
}

// findStart applies share.auto.offset.reset. It also asks for the end of the log, where the group starts if no record
// is recent enough.
func (p *partition) findStart() {
	timestamp, _ := metadata.ResetTimestamp(p.group.config.offsetReset, p.manager.lower) // The controller validated it.
	req := &event.ShardListOffsets{
		Index: []int{0, 1},
		TP:    []event.TP{p.tp, p.tp},
		Items: []event.ListOffsetsPartition{
			{CurrentEpoch: p.leaderEpoch, Timestamp: timestamp},
			{CurrentEpoch: p.leaderEpoch, Timestamp: event.TimestampLatest},
		},
	}
	p.inFlight++
	call(p.manager, p.shard(), req, func(reply *event.ShardListedOffsets) {
		start := p.manager.resolveOffset(reply.Results[0], timestamp)
		if start.Code == event.CodeNone && start.Offset < 0 {
			start = reply.Results[1]
		}
		p.onStartFound(start.Code, start.Offset)
	})
}

// resolveOffset completes a lookup by time for which the shard has returned a batch instead of an offset.
func (m *Manager) resolveOffset(found event.ListOffsetsPartitionReply, atMs int64) event.ListOffsetsPartitionReply {
	if found.Batch == nil {
		return found
	}
	if m.cfg.ResolveOffset != nil {
		return m.cfg.ResolveOffset(found, atMs)
	}
	found.Offset = record.Batch(found.Batch).BaseOffset()
	return found
}

// onStartFound saves the start offset at once, so that a later leader does not skip the records that arrive meanwhile.
func (p *partition) onStartFound(code event.Code, start int64) {
	p.endCall(code)
	if code != event.CodeNone || p.dropped {
		return
	}
	p.finishLoading(newWindow(start))
	p.requestSave()
}

// requestSave asks for a snapshot with all changes so far, and returns the version that it will have.
func (p *partition) requestSave() int64 {
	p.dirty = true
	p.manager.wake(&p.task)
	return p.sent + 1
}

// saveIfDirty sends a snapshot to the coordinator, if one is needed and due.
func (p *partition) saveIfDirty() {
	if !p.dirty || p.inFlight >= maxSaves || !p.retry.due(p.manager.now) {
		return
	}
	p.dirty = false
	p.inFlight++
	p.sent++

	version := p.sent
	snapshot := p.window.snapshot(p.manager.clocks())
	snapshot.LeaderEpoch = p.leaderEpoch
	snapshot.Token = p.token
	snapshot.Version = version
	snapshot.Blocked = p.letters.blocked
	p.relay(&event.ShareOp{Kind: event.ShareSave, TP: p.tp, State: snapshot}, func(result *event.ShareResult) {
		p.onSaved(version, result.Code)
	})
}

func (p *partition) onSaved(version int64, code event.Code) {
	p.endCall(code)
	if p.dropped {
		return
	}
	switch code {
	case event.CodeNone:
		p.committed = max(p.committed, version) // The results of saves can arrive in any order.
		p.retry.reset()
	case event.CodeFencedStateEpoch:
		p.drop()
	default:
		p.dirty = true
	}
}
