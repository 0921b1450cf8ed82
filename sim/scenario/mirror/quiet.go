package mirror

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

const (
	quietPeriod = event.Second
	// lateGroup keeps committing at the source after the promotion has been requested. The metadata of each of its
	// offsets is the time at which the commit was sent.
	lateGroup = "late"
)

// startLateCommits starts the commits of lateGroup. They follow each other faster than the mirror's rounds, and
// end for good if one fails.
func (o *operator) startLateCommits() {
	until := o.now + o.plan.Header.Mirror.LateCommits
	commit := func(a *client) bool {
		return a.now < until && a.commitOffset(a.source, lateGroup, o.firstPlace().topic,
			event.PartitionOffset{Metadata: strconv.FormatInt(int64(a.now), 10)})
	}
	o.spawn(func(a *client) {
		for !a.isPromoted() && commit(a) {
			a.sleep(60 * ms)
		}
	})
}

// checkQuiet checks that the offset with which lateGroup continues in the target, which has just been promoted, is at
// least as old as the quiet period.
func (o *operator) checkQuiet() {
	promoted := o.now
	copied := o.offsets(o.target, lateGroup)[o.firstPlace()]
	sent, err := strconv.ParseInt(copied.Metadata, 10, 64)
	if err != nil {
		return // no commit has succeeded, or the target's coordinator is unavailable
	}
	o.source.Count(property.PromotionQuiet)
	o.source.Hit("mirroring/late-commits")
	if age := promoted - event.Time(sent); age < quietPeriod {
		o.fail(property.PromotionQuiet, "the mirror is promoted %d ms after group %s committed an offset at the "+
			"source, although the quiet period is %d ms", age/ms, lateGroup, quietPeriod/ms)
	}
}

const (
	// pendingGroup has an offset in a transaction that is open at the source when the promotion is requested.
	pendingGroup = "pending"
	// pendingFor is how long that transaction stays open, which is longer than the quiet period.
	pendingFor = 3 * event.Second
)

// startPendingCommit tries once to open a transaction at the source that has nothing but an offset of pendingGroup, and
// commits it later. The promotion must wait for that (promotion-complete).
func (o *operator) startPendingCommit() {
	t := &transaction{id: pendingGroup}
	// As in Kafka, a request for all offsets of a group does not show a pending one unless it replaces another.
	if !o.commit(o.source, pendingGroup, o.firstPlace(), 0) ||
		t.init(o.client, o.source, int32(2*pendingFor/ms)) != event.CodeNone ||
		t.commitOffset(o.client, o.source, pendingGroup, o.firstPlace(), 0) != event.CodeNone {
		return
	}
	o.source.Hit("mirroring/offset-pending")
	o.spawn(func(a *client) {
		a.sleep(pendingFor)
		promoted := a.isPromoted()
		if t.commit(a, a.source) == event.CodeNone && promoted {
			a.fail(property.PromotionComplete, "the mirror is promoted while a transaction at the source has an "+
				"offset of group %s, which it then commits", pendingGroup)
		}
	})
}
