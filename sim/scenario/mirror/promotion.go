package mirror

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

const (
	// transactionLimit is longer than the timeout of any transaction.
	transactionLimit = 8 * event.Second
	// rateLimitFor is how long the last promotion has to wait for a limited rate.
	rateLimitFor = 3 * event.Second
)

// finish promotes the mirror unless that has happened, and checks the result.
func (o *operator) finish() {
	o.faults.stop(o.client)
	if !o.isPromoted() && !o.awaitSourceUsable() {
		o.force()
		return
	}
	// The source has stopped changing, so a promotion that only begins now must find everything.
	complete := o.reached == nil
	if complete {
		o.commitEnds()
		o.checkMoved()
	}
	late := complete && o.plan.Header.Mirror.LateCommits > 0
	if late {
		o.startLateCommits()
	} else if complete && o.plan.Header.Transactions != nil {
		o.startPendingCommit()
	}
	o.setState(metadata.MirrorPromoting)
	limitedUntil := o.now + rateLimitFor
	o.retry(property.MirrorProgress, func() string {
		if o.isPromoted() {
			return ""
		}
		if o.now > limitedUntil && o.mirror().Rate > 0 {
			o.configureMirror(metadata.MirrorRate, "0")
		}
		o.restoreState()
		o.repair()
		return pretty.Sprintf("the mirror is %s, not promoted: %+v", o.mirror().State, o.mirror().Status)
	})
	o.source.Hit("mirroring/promoted")
	if late {
		o.checkQuiet()
	}
	o.checkRecords(complete)
	if complete {
		o.checkConfigs()
		o.checkGroups()
		o.checkMoved()
	}
	o.checkWritable()
}

// awaitSourceUsable waits until every partition of the source can be read and has no open transaction, and reports
// whether that happened. If not, the source's checkers decide whether its faults allow that.
func (o *operator) awaitSourceUsable() bool {
	deadline := o.now + transactionLimit
	await := func(usable func() bool) bool {
		for !usable() {
			if o.now > deadline {
				return false
			}
			o.sleep(200 * ms)
		}
		deadline = max(deadline, o.now+event.Second)
		return true
	}
	for _, at := range o.places(o.source) {
		if !await(func() bool {
			got := o.read(o.source, at)
			return got != nil && o.hasNoOpenTransaction(o.source, at, got) || o.source.topic(at.topic) == nil
		}) {
			return false
		}
	}
	return await(o.sourceOffsetsAreStable)
}

// sourceOffsetsAreStable reports whether the source can return the stable offsets of all its groups.
func (o *operator) sourceOffsetsAreStable() bool {
	groups, ok := o.sourceGroups()
	return ok && !slices.ContainsFunc(groups, func(id string) bool { return o.stableOffsets(o.source, id) == nil })
}

// sourceGroups returns the source's groups whose offsets a mirror copies, and whether every broker has responded.
func (o *operator) sourceGroups() (groups []string, ok bool) {
	for node := range o.source.brokers {
		r := ask[*event.ListGroupsReply](o.client, o.source, node, &event.ListGroups{})
		if r == nil || r.Code != event.CodeNone {
			return nil, false
		}
		for _, g := range r.Groups {
			if !strings.EqualFold(g.Type, "share") {
				groups = append(groups, g.ID)
			}
		}
	}
	return groups, true
}

// commitEnds tries to commit the end of a partition just before the promotion, which must copy that offset.
func (o *operator) commitEnds() {
	first := o.firstPlace()
	o.commit(o.source, sourceGroup, first, o.sourceEnds()[first])
	o.commit(o.source, movedGroup, first, 0)
}

// checkRecords checks that the copies reach where the source ended when the promotion was requested
// (promotion-complete). Unless the source had settled by then, it may have lost those records or topics since.
func (o *operator) checkRecords(settled bool) {
	copies := o.places(o.target)
	for _, at := range o.places(o.source) {
		want, existed := o.reached[at]
		existed = existed && o.image.TopicNamed(at.topic).ID == o.source.topic(at.topic).ID // not another of that name
		if !existed || !settled && (want == 0 || o.plan.Header.TopicNamed(at.topic).Name == "") {
			continue
		}
		o.source.Count(property.PromotionComplete)
		if !slices.Contains(copies, at) {
			o.fail(property.PromotionComplete, "%s does not exist in the target", at)
			return
		}
		got, l := o.mustCheckCopy(at, math.MaxInt64), o.sourceLog(at)
		if got == nil {
			continue
		}
		if l.Forked() {
			o.source.Exempt(property.PromotionComplete, "unclean-election")
		}
		if got.end < want && (settled || !l.Forked()) {
			o.fail(property.PromotionComplete, "%s ends at offset %d, but the source had reached %d", at, got.end, want)
		}
		if settled && !l.Forked() && got.start < min(o.deleted[at], got.end) {
			o.fail(property.PromotionComplete, "%s starts at offset %d, but the source had deleted up to %d",
				at, got.start, o.deleted[at])
		}
		if settled && l.Forked() {
			copied := o.copiedPart(got, o.target.topic(at.topic).TP(at.partition), math.MaxInt64)
			checker, text := compare(copied, o.history.branches(l), l.Compacted, false)
			if checker == property.MirrorPrefix {
				o.fail(property.PromotionComplete, "%s follows a branch that the source has lost: it %s", at, text)
			}
		}
	}
}

func (r *run) configs(c *site, kind int8, name string) []event.ConfigEntry {
	if im := c.LatestImage(); im != nil {
		return im.Configs(kind, name)
	}
	return nil
}

// checkConfigs checks that the copies have the configs of the source's topics, except for those that describe a cluster
// (promotion-complete).
func (o *operator) checkConfigs() {
	for _, at := range o.places(o.source) {
		copied := o.configs(o.target, event.ResourceTopic, at.topic)
		for _, c := range o.configs(o.source, event.ResourceTopic, at.topic) {
			if _, existed := o.reached[at]; !existed || strings.HasPrefix(c.Key, "remote.") ||
				strings.HasPrefix(c.Key, "local.") || c.Key == "max.message.bytes" && o.exceedsTarget(c.Value) {
				continue
			}
			local := c.Key == metadata.MinInsyncReplicas || c.Key == metadata.UncleanElection ||
				strings.HasSuffix(c.Key, ".throttled.replicas")
			if slices.Contains(copied, c) == local {
				o.fail(property.PromotionComplete, "topic %s: config %s=%s is copied: %t", at.topic, c.Key, c.Value,
					local)
			}
		}
	}
}

// exceedsTarget reports whether a batch size may be more than the target's stores can hold.
func (o *operator) exceedsTarget(bytes string) bool {
	n, err := strconv.Atoi(bytes)
	return err != nil || n > o.plan.Header.Store.MaxFrame/2
}

// checkGroups checks that the target has the offsets of the source's groups, up to the ends of the copies
// (promotion-complete).
func (o *operator) checkGroups() {
	o.retry(property.Liveness, func() string {
		groups, ok := o.sourceGroups()
		if !ok {
			return "the source's groups cannot be listed"
		}
		for _, id := range groups {
			want, got := o.offsets(o.source, id), o.offsets(o.target, id)
			if want == nil || got == nil {
				return "the offsets of group " + id + " cannot be read"
			}
			ends := o.sourceEnds() // a copy also has what was appended during the promotion, such as a marker
			for _, at := range o.places(o.source) {
				source, committed := want[at]
				if got[at].Offset != source.Offset {
					source.Metadata = "" // It belongs to the source's offset.
				}
				if end := o.reached[at]; committed && id != movedGroup && id != lateGroup && end > 0 &&
					(got[at].Offset < min(source.Offset, end) ||
						got[at].Offset > min(source.Offset, max(end, ends[at])) ||
						got[at].Metadata != source.Metadata) {
					o.fail(property.PromotionComplete,
						"%s ends at %d, and the offset of group %s is %+v, but %+v in the source", at, end, id, got[at],
						source)
				}
			}
		}
		return ""
	})
}

// mustCheckCopy repeats checkCopy until it succeeds. It returns nil if the operator has deleted the topic.
func (o *operator) mustCheckCopy(at place, limit int64) (got *contents) {
	o.retry(property.Liveness, func() string {
		got = o.checkCopy(at, limit)
		if got == nil && !o.hasDeleted(at.topic) {
			return fmt.Sprintf("%s cannot be read", at)
		}
		return ""
	})
	return got
}

// force promotes the mirror as the command does, whatever the source's clients are doing.
func (o *operator) force() {
	o.outageUntil = event.Never
	o.setState(metadata.MirrorPaused)
	var ends map[place]int64 // nil unless the last attempt has requested the promotion
	o.retry(property.MirrorProgress, func() (obstacle string) {
		if o.isPromoted() {
			return ""
		}
		o.restoreState()
		revision := o.mirror().Revision
		reported, obstacle := o.reportedEnds(revision)
		if obstacle != "" {
			return obstacle
		}
		ends = reported
		// With the revision, the request fails if a delayed one has let the mirror run again.
		o.tryOperation(o.target, &event.PromoteMirror{Mirror: mirrorName, Force: true, Revision: revision})
		return "the mirror has not been promoted"
	})
	o.source.Hit("mirroring/forced")
	o.checkWritable()
	o.faults.stop(o.client)
	for _, at := range o.places(o.target) {
		end, reported := ends[at]
		if !reported {
			continue
		}
		if got := o.mustCheckCopy(at, end); got != nil && slices.ContainsFunc(got.records, func(e entry) bool {
			return e.offset >= end && e.key != localKey && (!e.marker || e.commit)
		}) {
			o.fail(property.PromotionWritable, "%s has records of the source after its reported end, offset %d", at,
				end)
		}
	}
}

// reportedEnds returns where each copy ends at the given revision of a paused mirror, or else what is missing.
func (o *operator) reportedEnds(revision int64) (ends map[place]int64, obstacle string) {
	checkpoints := o.offsets(o.target, metadata.MirrorGroupPrefix+mirrorName)
	if checkpoints == nil || o.mirror().State != metadata.MirrorPaused {
		return nil, "the mirror's status is unavailable"
	}
	ends = map[place]int64{}
	for _, at := range o.places(o.target) {
		c := parseCheckpoint(o.target.topic(at.topic), checkpoints[at])
		if !c.Paused || !c.Settled || c.Revision != revision {
			return nil, pretty.Sprintf("%s has not reported its last offset: %+v", at, c)
		}
		ends[at] = c.End
	}
	return ends, ""
}

// checkWritable writes to each promoted partition, and waits until read_committed consumers can see that
// (promotion-writable).
func (o *operator) checkWritable() {
	o.await(func() bool { return o.target.LatestImage() != nil })
	for _, at := range o.places(o.target) {
		base := int64(-1)
		o.retry(property.PromotionWritable, func() string {
			if o.hasDeleted(at.topic) {
				return ""
			}
			if base < 0 {
				offset, code := o.produceLocal(at)
				if code != event.CodeNone {
					return fmt.Sprintf("%s rejects writes with %d", at, code)
				}
				base = offset
			}
			if got := o.read(o.target, at); got == nil || got.stable <= base {
				return fmt.Sprintf("offset %d of %s is not stable", base, at)
			}
			return ""
		})
		o.checkPositions(at)
	}
}
