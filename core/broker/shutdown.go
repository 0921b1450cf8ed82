package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
)

// beginShutdown starts a clean shutdown. A cluster member does a controlled shutdown first; a second call cuts that
// short.
func (h *home) stop(out *event.Buf) {
	switch {
	case h.phase == ending:
	case h.phase == serving && !h.frozen && h.leaving == 0 && len(h.quorum) > 1:
		h.leaving, h.pulse.next = h.now+h.times.leave, h.now
	default:
		h.quit(out)
	}
}

// stopShards stops the shards and drops all local controller requests without a response, since their connections are
// about to close. Records already appended may still commit.
func (h *home) quit(out *event.Buf) {
	if h.log != nil && !h.frozen {
		h.leave(out)
	}
	h.phase = ending
	h.jobs, h.errands, h.owed = nil, nil, nil
	h.life.Become(h.now, lifecycle.Stopping)
	for i := range h.shards {
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: uint8(i)}, event.RequestID{}, &event.ShardStop{})
	}
}

// stopStore stops the metadata store once every shard has stopped, so that it is the last to be marked clean.
func (h *home) end(out *event.Buf) {
	if h.life.State() != lifecycle.Stopping {
		return
	}
	if h.log != nil {
		h.log.Forgo(out)
	}
	for _, stopped := range h.stopped {
		if !stopped {
			return
		}
	}
	h.store.Stop(h.now, out)
}
