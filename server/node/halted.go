package node

import (
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
)

// Halted is the reason why a broker stopped.
type Halted struct {
	Code event.HaltCode // This is 0 after Abort.
	Text string
	// Restart, if not nil, means that the caller should wait for its Delay, and then start a new Server with it.
	Restart *broker.Restart
}

// Error returns a message for the operator.
func (h *Halted) Error() string {
	switch h.Code {
	case event.HaltRefused:
		return "the data directory cannot be used: " + h.Text
	case event.HaltDisk:
		return "a disk operation failed, and no writes were acknowledged after the failure: " + h.Text
	case event.HaltLost:
		return "acknowledged data is missing or damaged: " + h.Text
	case event.HaltDuplicate, event.HaltCopy:
		return "duplicate broker ID: " + h.Text
	}
	return "stopped: " + h.Text
}

// recoverFatal reports a panic with the trace, and then lets it end the process (SH-5). Server goroutines defer it.
func (s *Server) recoverFatal() {
	p := recover()
	if p == nil {
		return
	}
	if s.fatal != nil {
		s.fatal(p, s.DumpTrace)
	} else {
		var trace strings.Builder
		s.DumpTrace(&trace)
		s.log.Error("the broker has panicked: please report this bug", "panic", p, "trace", trace.String())
	}
	panic(p)
}
