package store

import "github.com/highwater-log/highwater/core/event"

// appendRefusal is the first append that found the journal full since the journal last made progress.
type appendRefusal struct {
	valid   bool
	at      event.Time
	durable uint64 // the journal's durable position then
}

// noteRefusal records that an append must wait for journal space.
func (s *Store) noteRefusal(now event.Time) {
	if !s.refused.valid {
		s.refused = appendRefusal{true, now, s.journal.Durable()}
	}
}

// expireRefusal forgets the refusal once the journal has advanced, or waits for no disk operation.
func (s *Store) expireRefusal() {
	if r := &s.refused; s.journal.Durable() > r.durable || s.journal.Quiet() && len(s.disk.pending) == 0 {
		r.valid = false
	}
}

// diskProbe is the state of ProbeDisk.
type diskProbe struct {
	at      event.Time // when the last probe began, or the journal was last seen to advance
	durable uint64     // the journal's durable position then
	writing bool       // the probe is not durable yet
}

// ProbeDeadline returns when ProbeDisk may next write, or event.Never.
func (s *Store) ProbeDeadline() event.Time {
	if s.cfg.ProbeAfter == 0 || s.state != Ready || s.Full() || s.probe.writing {
		return event.Never
	}
	return s.probe.at + s.cfg.ProbeAfter
}

// ProbeDisk detects a disk that fails or hangs while nothing is appended. It saves the unchanged hard state whenever
// neither it nor the journal has written for Config.ProbeAfter. The caller must call it at ProbeDeadline, or often.
func (s *Store) ProbeDisk(now event.Time, out *event.Buf) {
	switch {
	case s.ProbeDeadline() == event.Never:
	case s.journal.Durable() != s.probe.durable:
		s.probe = diskProbe{at: now, durable: s.journal.Durable()}
	case now >= s.probe.at+s.cfg.ProbeAfter:
		s.probe.at, s.probe.writing = now, true
		out.Hit("store/disk-probed")
		s.hard.save(func(*HardState) {}, func(*event.Buf) { s.probe.writing = false }, out)
	}
}

// StalledFlush is how long an append may wait for the disk before health checks report the shard as unwritable, and
// it hands over its leaderships.
const StalledFlush = 5 * event.Second

// StalledSince returns since when a probe or an append has waited for the disk, to be flushed or to get journal space.
// It returns event.Never if none waits.
func (s *Store) StalledSince() event.Time {
	since := event.Never
	if len(s.writer.inFlight) > 0 {
		since = s.writer.inFlight[0].at
	}
	if s.refused.valid {
		since = min(since, s.refused.at)
	}
	if s.probe.writing {
		since = min(since, s.probe.at)
	}
	return since
}
