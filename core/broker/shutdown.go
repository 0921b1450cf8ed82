package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/event"
)

// beginShutdown starts a clean shutdown. A cluster member does a controlled shutdown first; a second call cuts that
// short.
func (mm *metadataManager) beginShutdown(out *event.Buf) {
	switch {
	case mm.phase == stopping:
	case mm.phase == serving && !mm.readOnly && mm.shutdownDeadline == 0 && !mm.standalone():
		mm.shutdownDeadline, mm.heartbeats.next = mm.now+mm.times.shutdown, mm.now
		report := mm.heartbeats.leaderAcks
		if report { // The request waits for the shards' reports, but not so long that the session expires.
			mm.heartbeats.next += mm.times.heartbeat / 2
		}
		for i := range mm.shards {
			shard := event.Machine{Role: event.RoleShard, Index: uint8(i)}
			out.SendMachine(shard, event.RequestID{}, &event.ShardPrepareStop{Report: report})
		}
	default:
		mm.stopShards(out)
	}
}

// onStopPrepared collects the report of a shard. After the last one, the broker asks for its shutdown at once.
func (mm *metadataManager) onStopPrepared(m *event.ShardStopPrepared) {
	p := &mm.heartbeats
	p.stopParts = append(p.stopParts, m.Replaceable)
	if len(p.stopParts) < mm.shards {
		return
	}
	all := slices.Concat(p.stopParts...)
	p.stop = &event.StopReport{Replaceable: all[:min(len(all), event.MaxReplaceable)]}
	p.stopParts = nil
	p.next = min(p.next, mm.now)
}

// stopShards stops the shards and drops all local controller requests without a response, since their connections are
// about to close. Records already appended may still commit.
func (mm *metadataManager) stopShards(out *event.Buf) {
	if mm.log != nil && !mm.readOnly {
		mm.announceShutdown(out)
	}
	mm.phase = stopping
	mm.pending, mm.forwarded, mm.held = nil, nil, nil
	mm.lifecycle.TransitionTo(lifecycle.Stopping)
	for i := range mm.shards {
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: uint8(i)}, event.RequestID{}, &event.ShardStop{})
	}
}

// stopStore stops the metadata store once every shard has stopped, so that it is the last to be marked clean.
func (mm *metadataManager) stopStore(out *event.Buf) {
	if mm.lifecycle.State() != lifecycle.Stopping {
		return
	}
	if mm.log != nil {
		mm.log.DiscardRead(out)
	}
	for _, stopped := range mm.stopped {
		if !stopped {
			return
		}
	}
	mm.store.Stop(mm.now, out)
}
