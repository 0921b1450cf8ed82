package store

import "github.com/highwater-log/highwater/core/event"

// State is the lifecycle state of a Store.
type State uint8

// A store normally goes through Opening, Ready, Stopping and Stopped. Refused, Failed and ReadOnly are terminal.
const (
	Opening  State = iota // recovering; partitions are not visible yet
	Ready                 // serving appends and reads
	Refused               // the directory is unusable and was not changed; see Refusal
	Failed                // a write, flush or access failed while opening or stopping; see Refusal
	ReadOnly              // a write, flush or access failed while Ready; only reads are served (DISK6)
	Stopping              // writing the remaining data and the final checkpoint
	Stopped               // everything is durable and the hard state is marked clean
)

// String returns the state's name.
func (s State) String() string {
	return [...]string{"opening", "ready", "refused", "failed", "read-only", "stopping", "stopped"}[s]
}

// fail permanently stops all writes and acknowledgements. A failed flush is never retried, because the kernel may
// have dropped the dirty pages and would then report success. A store that was Ready keeps serving verified reads.
func (s *Store) fail(text string, out *event.Buf) {
	if s.state == Failed || s.state == Refused || s.state == ReadOnly {
		return
	}
	if s.state == Ready && !s.stopRequested {
		out.Hit("store/read-only")
		s.state = ReadOnly
		s.disk.retries = retryQueue{}
		s.disk.check.failedAfter = event.NewIOID(s.cfg.Machine, s.disk.lastID)
		s.disk.check.schedule(s.now, s.cfg.RecheckAfter)
		s.ckpt.capture = imageCapture{}
		s.journal.Fail(text)
		s.reader.resumeParked(out)
	} else {
		s.state = Failed
	}
	remedy := "Recovery restores all acknowledged records. If the error persists, repair or replace the disk"
	if s.disk.lastStatus == event.StatusInaccessible {
		s.disk.check.inaccessible = true
		remedy = "This is no sign of damage, and the broker's log has the system's error. Check the file's owner and " +
			"permissions, its mount, the open file limit and the free memory"
	}
	s.refusal = Refusal{Code: event.HaltDisk, Text: text + "; no later write was acknowledged. " + remedy}
	out.Hit("store/failed")
}

// becomeReady ends recovery and starts the scrubber.
func (s *Store) becomeReady(out *event.Buf) {
	s.recovery = nil
	s.state = Ready
	s.scrub.start(s.now, s.hard.durable.Super.Incarnation, out)
}

// refuse ends recovery in the Refused state.
func (s *Store) refuse(code event.HaltCode, reason string, out *event.Buf) {
	s.refuseWith(*newRefusal(code, s.dir(event.DirStore).Path(), reason), out)
}

func (s *Store) refuseWith(r Refusal, out *event.Buf) {
	if s.state == Opening {
		r.Unreadable = s.disk.reads.inRecovery
		s.state, s.refusal, s.recovery = Refused, r, nil
		out.Hit("store/refused")
	}
}
