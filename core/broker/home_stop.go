package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
)

// stop begins a clean stop. One of several brokers has others lead first what it leads (home_leave.go), unless it is asked again.
func (h *home) stop(out *event.Buf) {
	switch {
	case h.phase == ending:
	case h.phase == serving && !h.frozen && h.leaving == 0 && len(h.quorum) > 1:
		h.leaving, h.pulse.next = h.now+h.times.leave, h.now
	default:
		h.quit(out)
	}
}

// quit stops the shards. What was not decided yet is not decided any more; what is being committed still may be, but its answer is not given:
// connections are about to be closed.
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

// end stops the metadata store once every shard has stopped, so that the last word on disk is home's.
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
