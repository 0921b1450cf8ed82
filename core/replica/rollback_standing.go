package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/mutant"
)

// standing is how the log of a follower compares with the leader's.
type standing uint8

const (
	notAhead standing = iota
	// undecided means that the follower must fetch again first, after the steps of prepareComparison.
	undecided
	ahead
	provenAhead // The follower knows that records which the leader lacks are committed.
)

// hasDeletedMore reports whether the leader has records that a follower has deleted. Followers delete only what an
// earlier leader has, so this one would serve them again.
func (r *Replica) hasDeletedMore(f *FetchState) bool {
	if mutant.Enabled(mutant.LeaderKeepsDeletedRecords) {
		return false
	}
	return f.LogStart > r.log.Start()
}

// standingOf compares the log of follower p with the leader's. The follower is ahead if the leader lacks records of it
// that may be committed, or a deletion, and if it can lead without the loss of any committed record.
//
// A leader cannot tell whether its own disk was restored, so the follower must be a safe choice even if it was not.
func (r *Replica) standingOf(p *peer, f *FetchState) standing {
	a := &r.assignment
	if f.LastEpoch == a.LeaderEpoch { // The follower has its last record from this leader.
		return notAhead
	}
	electable := r.isElectable(p.node)
	lastWritten := max(f.LastEpoch, f.PreviousEpoch) // An empty log reports the epoch of its last deleted record.
	if mutant.Enabled(mutant.EmptyFollowerIgnored) {
		lastWritten = f.LastEpoch
	}
	mayHaveDiscardedRecords := a.UncleanEpoch > 0 && lastWritten < a.UncleanEpoch ||
		!electable && (a.Recovering || slices.Contains(a.Adding, p.node))
	if mayHaveDiscardedRecords {
		return notAhead
	}

	// The logs have nothing in common from offset end on.
	epoch, end := r.epochEnd(f.LastEpoch)
	if f.LastEpoch < 0 {
		end = r.epochStart
	}
	hasLaterEpoch := end < r.epochStart // The leader was elected with records from after the follower's last epoch.
	// The other replicas may have confirmed each other's logs while the only complete one was down. That cannot be if
	// this process was in sync when the follower got its last record, as after an ordinary crash of a leader.
	isLate := f.Restarted && !electable && f.LastEpoch >= 0 && (!r.wasInSync || f.LastEpoch < r.inSyncSince)
	isEmpty := r.log.Start() == r.log.End()
	switch {
	case r.hw > end || !electable && (hasLaterEpoch || f.Flushed < end):
		return notAhead // The follower may lack committed records.
	case f.HighWatermark > end:
		return provenAhead
	case !r.unconfirmed && !isLate || hasLaterEpoch || r.log.End() > r.epochStart:
		// Without a proof, the leader does not give up records that it may have acknowledged with acks=1.
		return notAhead
	case isEmpty && 0 <= f.LastEpoch && f.LastEpoch < r.log.LastEpoch():
		return notAhead // The leader has deleted the records of its later epoch.
	}

	// The follower needs the leader's whole log. If each has records that the other lacks, those of the follower's
	// later epoch have replaced the leader's uncommitted ones, provided that it is electable or has committed them.
	hasReplaced := !isEmpty && epoch < f.LastEpoch && (electable || end <= f.HighWatermark)
	needed := end
	if hasReplaced {
		needed = r.hw
	}
	// What the follower knows to be committed needs no match. It may have deleted those records, and their epochs.
	committed := f.HighWatermark
	if mutant.Enabled(mutant.TrimmedFollowerTruncated) {
		committed = 0
	}
	if committed < needed && (!isEmpty || !electable) {
		named, namedEnd := r.namedEpoch(f)
		own, ownEnd := r.epochEnd(named)
		switch {
		case min(namedEnd, ownEnd) < needed || own < 0 && !electable:
			return notAhead
		case 0 <= own && own < named:
			return undecided // The logs may share epoch own.
		}
	}
	switch hasMore := hasReplaced || f.Offset > end || f.Offset == end && r.hasDeletedMore(f); {
	case !hasMore:
		return notAhead
	case !electable && f.LogStart < r.log.Start():
		return undecided // As the leader, it would serve deleted records.
	}
	return ahead
}

// namedEpoch returns the latest epoch that the follower has named and that the leader may have, and its end in the
// follower's log.
func (r *Replica) namedEpoch(f *FetchState) (epoch int32, end int64) {
	switch own, _ := r.log.EndOffsetFor(f.LastEpoch); {
	case own == f.LastEpoch:
		return f.LastEpoch, f.Offset
	case f.PreviousEnd > 0:
		return f.PreviousEpoch, f.PreviousEnd
	}
	return f.LastEpoch, 0
}

// epochEnd is EndOffsetFor of the log, but returns the log start offset with the epoch -1.
func (r *Replica) epochEnd(epoch int32) (found int32, end int64) {
	found, end = r.log.EndOffsetFor(epoch)
	return found, max(end, r.log.Start())
}

// prepareComparison handles the response of a leader that may be behind this follower. It names an epoch and its end,
// and the next fetch says where that epoch ends here. If this log has the whole epoch, the records that the leader has
// deleted are committed, and this follower deletes them too.
func (r *Replica) prepareComparison(resp *FetchResponse) {
	epoch, end := r.log.EndOffsetFor(resp.DivergingEpoch)
	contains := epoch >= 0 && epoch == resp.DivergingEpoch && end >= resp.DivergingEnd
	if mutant.Enabled(mutant.DivergedFollowerTrims) {
		contains = true
	}
	if contains {
		r.setHW(max(r.hw, min(resp.LogStart, r.log.End())))
	}
	if resp.DivergingEpoch >= 0 {
		r.askedEpoch = resp.DivergingEpoch
	}
	r.dueLogStart = min(resp.LogStart, r.hw)
	r.checkInvariants()
}

// DueLogStart returns the log start offset that this follower must adopt before its next fetch, or 0. It is at most the
// high watermark.
func (r *Replica) DueLogStart() int64 { return r.dueLogStart }
