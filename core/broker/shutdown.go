package broker

import (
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
		for i := range mm.shards {
			shard := event.Machine{Role: event.RoleShard, Index: uint8(i)}
			out.SendMachine(shard, event.RequestID{}, &event.ShardPrepareStop{})
		}
	default:
		mm.stopShards(out)
	}
}

// stopShards stops the shards and drops all local controller requests without a response, since their connections are
// about to close. Records already appended may still commit.
func (mm *metadataManager) stopShards(out *event.Buf) {
	if mm.log != nil && !mm.readOnly {
		mm.announceShutdown(out)
	}
	mm.phase = stopping
	mm.pending, mm.forwarded, mm.held = nil, nil, nil
	mm.lifecycle.TransitionTo(mm.now, lifecycle.Stopping)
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
