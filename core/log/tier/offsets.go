package tier

import (
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
)

// LogStart returns the log start offset that clients see, given the start of the local log.
func LogStart(s *event.TierState, local int64) int64 {
	// A local log can start after the remote one ends if it was trimmed, before tiering began, by an earlier leader
	// whose followers never learned of that.
	trimmedBeforeTiering := local > s.End && local <= s.Activated
	if !s.Active || trimmedBeforeTiering {
		return local
	}
	return min(s.Start, local) // a new start takes effect once the local log has it too
}

// Diverged reports whether a leader's log lacks records that remote storage holds, or has others in their place. That
// happens in a restored topic, and after an unclean election. The log must then restart, empty, at s.End.
func Diverged(s *event.TierState, l *log.Log, unclean bool) bool {
	if mutant.Enabled(mutant.TierDivergenceIgnored) {
		return false
	}
	if !s.Active {
		return false
	}
	if l.End() < s.End {
		return true
	}
	bothHaveLastRecord := s.Start < s.End && l.Start() < s.End
	return unclean && bothHaveLastRecord && log.EpochAt(l.Epochs(), s.End-1) != s.LastEpoch
}

// EpochAt returns the leader epoch of a remote record, or -1 if that is not known yet.
func (p *Partition) EpochAt(offset int64) int32 {
	if p.summary == nil {
		return -1
	}
	return log.EpochAt(p.summary.head.Epochs, offset)
}

// HasManifest reports whether the leader has loaded the committed manifest, and so knows the epochs of remote records.
func (p *Partition) HasManifest() bool { return p.summary != nil }

// EndOffsetFor returns the largest leader epoch that is at most epoch, and its end offset (KIP-279), for an epoch that
// precedes those of the local log. An epoch whose records are all deleted ends at the log start offset. ok is false if
// the result depends on a manifest that is not loaded.
func (p *Partition) EndOffsetFor(epoch int32, local int64) (found int32, end int64, ok bool) {
	start := LogStart(&p.state, local)
	switch {
	case start == local: // no record is only remote
		return epoch, start, true
	case local == p.state.End && epoch >= p.state.LastEpoch:
		return p.state.LastEpoch, local, true
	case p.summary == nil:
		return epoch, local, false
	}

	epochs := p.summary.head.Epochs
	next := sort.Search(len(epochs), func(i int) bool { return epochs[i].Epoch > epoch })
	deleted := next == 0 || next < len(epochs) && epochs[next].Start <= start
	switch {
	case deleted:
		return epoch, start, true
	case next == len(epochs):
		return epochs[next-1].Epoch, local, true
	default:
		return epochs[next-1].Epoch, min(epochs[next].Start, local), true
	}
}
