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
	if r := &s.refused; r.valid && (s.journal.Durable() > r.durable || s.journal.Quiet() && len(s.disk.pending) == 0) {
		r.valid = false
	}
}

// StalledSince returns since when an append has waited for the disk, to be flushed or to get journal space. It returns
// event.Never if none waits.
func (s *Store) StalledSince() event.Time {
	since := event.Never
	if len(s.writer.inFlight) > 0 {
		since = s.writer.inFlight[0].at
	}
	if s.refused.valid {
		since = min(since, s.refused.at)
	}
	return since
}
