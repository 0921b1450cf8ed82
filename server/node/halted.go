package node

import "github.com/highwater-log/highwater/core/event"

// Halted is the reason why a broker stopped.
type Halted struct {
	Code event.HaltCode
	Text string
	// Restart means that a new Server would fetch what was damaged from other brokers: the metadata store or a shard.
	Restart bool
}

// Error returns a message for the operator.
func (h *Halted) Error() string {
	switch h.Code {
	case event.HaltRefused:
		return "the data directory cannot be used: " + h.Text
	case event.HaltDisk:
		return "the disk failed, and no writes were acknowledged after the failure: " + h.Text
	case event.HaltLost:
		return "acknowledged data is missing or damaged: " + h.Text
	}
	return "stopped: " + h.Text
}

// recoverFatal passes a panic to Options.Fatal, which dumps the trace and ends the process (SH-5). Server goroutines
// defer it.
func (s *Server) recoverFatal() {
	if p := recover(); p != nil {
		s.fatal(p, s.DumpTrace)
	}
}
