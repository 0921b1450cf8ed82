package mirror

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

const (
	mirrorName  = "m"
	sourceGroup = "g"
	movedGroup  = "moved" // also commits in the target, at movedOffset
	movedOffset = 1_000_000
)

// operator runs the plan's operations on the mirror. Once the source has settled, it repairs and promotes the mirror.
type operator struct {
	*client
	state   string          // that the operator last asked for; "" until it has created the mirror
	moved   event.UUID      // the target's topic in which movedGroup has committed
	reached map[place]int64 // the source's ends when the promotion was first requested; never iterated
	deleted map[place]int64 // the offsets below which no replica of the source had records then; never iterated
	image   *metadata.Image // of the source then
}

func (o *operator) play() {
	for i := range o.plan.Ops {
		op := &o.plan.Ops[i]
		o.await(func() bool { return o.now >= op.NotBefore || o.settled })
		if o.isPromoted() || o.settled && o.now < op.NotBefore {
			break
		}
		if o.state == "" {
			o.create()
		}
		if op.Do == fault.DoForce {
			o.awaitOpenTransaction(o.target)
			o.force()
			return
		}
		o.apply(op)
	}
	o.await(func() bool { return o.settled || o.isPromoted() })
	if o.state == "" {
		o.create()
	}
	o.finish()
}

func (o *operator) apply(op *fault.Op) {
	at := place{o.plan.Header.Topics[op.Topic].Name, op.Partition}
	switch op.Do {
	case fault.DoConfigure:
		o.configureMirror(op.Key, op.Value)
	case fault.DoSetState:
		if o.state != metadata.MirrorPromoting {
			o.setState(op.Value)
		}
	case fault.DoCommitOffset:
		end := o.source.highWatermark(at)
		o.commit(o.source, sourceGroup, at, end*int64(op.Percent)/100)
		o.commit(o.source, movedGroup, o.firstPlace(), o.rand.Int64N(5))
	case fault.DoInspect:
		o.inspect(at)
	case fault.DoRepair:
		o.repair()
	}
}

func (o *operator) firstPlace() place { return place{o.plan.Header.Topics[0].Name, 0} }

func (o *operator) create() {
	o.state = metadata.MirrorRunning
	o.changeMirror(o.state, metadata.MirrorServers, "node-0:9092", metadata.MirrorTopics, o.plan.Header.Mirror.Topics,
		metadata.MirrorRefresh, "300", metadata.MirrorQuietPeriod, strconv.Itoa(int(quietPeriod/ms)),
		metadata.MirrorGroups, ".*", metadata.MirrorReplicas, strconv.Itoa(min(3, o.target.brokers)))
}

func (o *operator) configureMirror(configs ...string) { o.changeMirror("", configs...) }

// changeMirror repeats tryMirror until it succeeds. A promoted mirror rejects every change.
func (o *operator) changeMirror(state string, configs ...string) {
	o.retry(property.Liveness, func() string {
		if code := o.tryMirror(o.target, mirrorName, state, configs...); code != event.CodeNone && !o.isPromoted() {
			return fmt.Sprintf("setting the mirror's state %q and configs %q fails with %d", state, configs, code)
		}
		return ""
	})
}

func (o *operator) setState(state string) {
	if state == metadata.MirrorPromoting && o.reached == nil {
		o.reached = o.sourceEnds()
		o.deleted = o.sourceStarts()
		o.image = o.source.LatestImage()
	}
	o.state = state
	o.changeMirror(state)
}

// restoreState repeats the last request for a state if the mirror has another. An earlier request that timed out may
// take effect at any time.
func (o *operator) restoreState() {
	if state := o.mirror().State; state != o.state && state != metadata.MirrorPromoted {
		o.setState(o.state)
	}
}

func (r *run) mirror() metadata.Mirror { return r.target.mirror(mirrorName) }

func (r *run) isPromoted() bool { return r.mirror().State == metadata.MirrorPromoted }

// topicPattern matches the topics of the plan's mirror, and the one that only the target and the standby have.
func (r *run) topicPattern() string { return r.plan.Header.Mirror.Topics + "|" + accountsTopic }

// places lists the partitions of c whose topics the mirror selects.
func (r *run) places(c *site) (list []place) {
	im := c.LatestImage()
	if im == nil {
		return nil
	}
	selects := regexp.MustCompile("^(" + r.topicPattern() + ")$") // the plan has been validated
	for t := range im.Topics() {
		for i := int32(0); i < t.Count() && selects.MatchString(t.Name) && !metadata.InternalTopic(t.Name); i++ {
			list = append(list, place{t.Name, i})
		}
	}
	return list
}

// awaitOpenTransaction waits a few seconds for a copy in c to end within a transaction, if the plan has transactions.
func (a *client) awaitOpenTransaction(c *site) {
	deadline := a.now + 3*event.Second
	a.await(func() bool {
		for node := range c.brokers {
			for held := range c.Replicas(node) {
				if end := held.Log.End(); held.Producers().LastStable(end) < end &&
					!isScripted(c.Ledger().Partition(held.TP).Name) {
					return true
				}
			}
		}
		return a.plan.Header.Transactions == nil || a.now >= deadline
	})
}

// sourceEnds returns the committed end of each source partition.
func (r *run) sourceEnds() map[place]int64 {
	ends := map[place]int64{}
	for _, at := range r.places(r.source) {
		b := r.source.Ledger().History(r.source.topic(at.topic).TP(at.partition)).Newest()
		ends[at] = max(b.Committed.End(), b.Start)
	}
	return ends
}

// sourceStarts returns the lowest log start offset among the running replicas of each source partition.
func (r *run) sourceStarts() map[place]int64 {
	starts := map[place]int64{}
	for _, at := range r.places(r.source) {
		p := r.source.Ledger().Partition(r.source.topic(at.topic).TP(at.partition))
		for _, held := range p.Replicas() {
			if held.Log != nil {
				if lowest, found := starts[at]; !found || held.Visible < lowest {
					starts[at] = held.Visible
				}
			}
		}
	}
	return starts
}

// inspect uses the target as its clients would before a promotion.
func (o *operator) inspect(at place) {
	t := o.target.topic(at.topic)
	if t == nil || t.Partition(at.partition) == nil {
		return
	}
	o.checkCopy(at, math.MaxInt64)
	if o.state != metadata.MirrorPromoting { // a promotion could overtake these requests
		o.source.Count(property.MirrorReadOnly)
		if _, code := o.produceLocal(at); code == event.CodeNone {
			o.fail(property.MirrorReadOnly, "%s has accepted a client's batch", at)
		}
		if o.deleteRecords(o.target, at, event.HighWatermark) == event.CodeNone {
			o.fail(property.MirrorReadOnly, "%s has accepted DeleteRecords", at)
		}
	}
	o.checkOffsets()
	o.checkMoved()
}

// checkMoved commits for movedGroup in the target, or checks that the mirror has left that offset alone.
func (o *operator) checkMoved() {
	first := o.firstPlace()
	t := o.target.topic(first.topic)
	if t == nil {
		return
	}
	if o.moved != t.ID {
		if o.commit(o.target, movedGroup, first, movedOffset) {
			o.moved = t.ID
		}
		return
	}
	got, ok := o.offsets(o.target, movedGroup)[first]
	if now := o.target.topic(first.topic); ok && got.Offset != movedOffset && now != nil && now.ID == t.ID {
		o.fail(property.MirrorOffsets, "%s: a local consumer committed offset %d, but its offset is now %d",
			first, movedOffset, got.Offset)
	}
}

// repair applies the documented remedy to each copy that cannot continue.
func (o *operator) repair() {
	checkpoints := o.offsets(o.target, metadata.MirrorGroupPrefix+mirrorName)
	for _, at := range o.places(o.target) {
		t := o.target.topic(at.topic)
		if t == nil || o.isPromoted() {
			continue
		}
		if c := parseCheckpoint(t, checkpoints[at]); c.State == mirror.Stopped {
			o.repairStopped(at, &c)
		} else if o.settled && o.isOrphan(at.topic) {
			o.deleteCopy(at.topic)
		} else if o.settled && c.Failure == event.FailNoRoom && o.lacksRoom(at, c.End) {
			o.checkCopy(at, math.MaxInt64)
			o.deleteCopy(at.topic)
		}
	}
}

// lacksRoom reports whether the source's history confirms that a copy that ends at offset end cannot skip the deleted
// records, because it has more open transactions than there are deleted offsets for their abort markers.
func (r *run) lacksRoom(at place, end int64) bool {
	l := r.sourceLog(at)
	if l == nil || l.HighestStart() <= end {
		return false
	}
	// The copy continues with the whole batch in which the source's log starts.
	next := l.HighestStart()
	for _, b := range l.Newest().Committed {
		if b.Base < next && next < b.Next {
			next = b.Base
		}
	}
	return next > end && next-end < int64(r.target.countOpen(at, end))
}

// countOpen returns how many transactions are open at offset end of a partition.
func (c *site) countOpen(at place, end int64) int { return len(c.openAt(at, end)) }

// openAt returns the first batches of the transactions that are open at offset end of a partition, by producer ID.
func (c *site) openAt(at place, end int64) map[int64]*ledger.Batch {
	first := map[int64]*ledger.Batch{}
	_, path := c.committed(at)
	for _, b := range path.Below(end) {
		id := b.Header.ProducerID()
		if b.Header.Control() {
			delete(first, id)
		} else if b.Header.Transactional() && first[id] == nil {
			first[id] = b
		}
	}
	return first
}

// hasDeletedExpired reports whether a transaction that is open at offset end has lost its first records at the source,
// and is older than the longest timeout that the mirror allows for. The operator may look long after a stop, so
// the walkthrough checks the wait more closely.
func (r *run) hasDeletedExpired(at place, end int64) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.source.openAt(at, end))), func(b *ledger.Batch) bool {
		return b.Base < r.sourceLog(at).HighestStart() && r.source.Now()-b.AppendedAt >= fault.MarkerWait
	})
}

// isOrphan reports whether the source has deleted the topic of a copy.
func (r *run) isOrphan(topic string) bool {
	source, target := r.source.LatestImage(), r.target.LatestImage()
	if source == nil || target == nil {
		return false
	}
	origin, _ := target.Origin(topic)
	return source.Topic(origin.Topic) == nil
}

// namesOtherTopic reports whether reason gives the ID of a topic that the source has had under the given name. A broker
// with old metadata may still report that one.
func (r *run) namesOtherTopic(name, reason string) bool {
	origin, _ := r.target.Ledger().Image().Origin(name)
	return slices.ContainsFunc(r.source.Ledger().Partitions(), func(p *ledger.Partition) bool {
		return p.Name == name && p.TP.Topic != origin.Topic &&
			strings.Contains(reason, metadata.IDString(p.TP.Topic))
	})
}

// repairStopped checks that the source's history explains why a partition has stopped (mirror-progress), and then has
// the deleted records skipped or the topic copied again.
func (o *operator) repairStopped(at place, c *mirror.Checkpoint) {
	l, topic := o.sourceLog(at), o.plan.Header.TopicNamed(at.topic)
	switch {
	case c.Cause == event.StopDeleted && l.HighestStart() > c.End:
		o.source.Hit("mirroring/overtaken")
	case c.Cause == event.StopDiverged && l.Forked(),
		c.Cause == event.StopHanging && l.Forked() && o.target.countOpen(at, math.MaxInt64) > 0:
		o.source.Hit("mirroring/truncated")
	case c.Cause == event.StopHanging && o.hasDeletedExpired(at, c.End):
		o.source.Hit("mirroring/transaction-dropped")
		o.source.Exempt(property.MirrorProgress, "marker-after-timeout")
	case c.Cause == event.StopRecreated && o.isOrphan(at.topic):
		o.source.Hit("mirroring/recreated")
	case c.Cause == event.StopRecreated && o.namesOtherTopic(at.topic, c.Reason):
		return // The source has the copy's topic, so the copy must continue by itself.
	case c.Cause == event.StopCompacted && l.Compacted && tombstoneMs(&topic) < o.wallMs()-o.plan.Header.WallMs:
		o.source.Hit("mirroring/tombstones-expired")
	default:
		o.fail(property.MirrorProgress, "%s has stopped without cause: %+v", at, *c)
		return
	}
	o.checkCopy(at, math.MaxInt64)
	if c.Cause == event.StopDeleted && o.mirror().SkipDeleted != "" {
		return // its leader resumes it
	}
	if c.Cause == event.StopDeleted && o.rand.IntN(2) == 0 {
		o.configureMirror(metadata.MirrorSkipDeleted, ".*")
		return
	}
	if c.Cause == event.StopHanging && o.settled && topic.Tiered != nil && o.source.countOpen(at, math.MaxInt64) > 0 {
		// The source has kept the records in remote storage and lost their marker, so another copy would stop too.
		o.configureMirror(metadata.MirrorSkipCompacted, at.topic)
		return
	}
	if l.Compacted && o.settled && !o.isOrphan(at.topic) { // so that the next copy has time to finish
		o.configure(o.source, event.ResourceTopic, at.topic, "delete.retention.ms", fmt.Sprint(fault.LongRetentionMs))
	}
	o.deleteCopy(at.topic)
}

// tombstoneMs returns the delete.retention.ms with which a topic was created, or 0 if the plan does not say.
func tombstoneMs(t *fault.Topic) int64 {
	if t.Compacted == nil {
		return 0
	}
	return t.Compacted.DeleteRetentionMs
}
