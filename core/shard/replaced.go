package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A leader that has been replaced loses the records that it has not committed. While that is possible, it therefore
// acknowledges acks=1 writes only once they are committed (H-31).

// pauseGap is the time between two steps from which the shard may have been paused for long enough to be replaced.
// The followers of a running leader fetch twice in that time.
const pauseGap = event.Second

// replacement is what the shard knows about whether it still leads the partitions that it was assigned.
type replacement struct {
	cutOff bool // see event.ImageStale
	// paused is set from a pause until the response to a later ConfirmImage.
	paused bool
	// asking is set while such a request is in flight, and askedBeforePause if that predates the latest pause.
	asking, askedBeforePause bool
}

// mayBeReplaced reports whether another broker may lead the partitions of this shard.
func (r *replacement) mayBeReplaced() bool {
	if mutant.Enabled(mutant.CutOffLeaderAcknowledges) {
		return r.paused
	}
	return r.cutOff || r.paused
}

// notePause must be called before a step at the given time. After a pause, the shard gets the writes that have waited
// in the sockets before the metadata manager can learn of an election.
func (s *Shard) notePause(now event.Time) {
	if now-s.now < pauseGap || !s.replicas.HasFollowers() {
		return
	}
	if mutant.Enabled(mutant.PausedLeaderAcknowledges) {
		return
	}
	s.replacement.paused, s.replacement.askedBeforePause = true, s.replacement.asking
}

// confirmAfterPause asks whether the shard still leads, for the writes that wait since a pause.
func (r *replacement) confirmAfterPause(out *event.Buf) {
	if r.paused && !r.asking {
		out.Hit("shard/leader-resumed")
		r.asking = true
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ConfirmImage{})
	}
}

// onImageConfirmed ends the wait after a pause. The shard has applied any election that has replaced it.
func (s *Shard) onImageConfirmed(out *event.Buf) {
	s.replacement = replacement{cutOff: s.replacement.cutOff, paused: s.replacement.askedBeforePause}
	s.releaseAllFlushed(out)
}

func (s *Shard) setCutOff(cutOff bool, out *event.Buf) {
	s.replacement.cutOff = cutOff
	s.releaseAllFlushed(out)
}
