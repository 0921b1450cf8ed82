package mirror

import (
	"cmp"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// quiet records since when consecutive rounds have found the target complete and the source unchanged.
type quiet struct {
	started    bool
	since      event.Time
	endsDigest uint64 // round.endsDigest of those rounds
}

// delayPromotion records why the promotion cannot complete in this round. Only the first reason is reported.
func (r *round) delayPromotion(format string, args ...any) {
	r.waiting = cmp.Or(r.waiting, fmt.Sprintf(format, args...))
}

// endQuery asks one source broker where its partitions end.
type endQuery struct {
	broker   event.NodeID
	request  event.ListOffsets
	copyEnds []int64 // where the copy of each partition of request ends
}

// endQueries has one query for each source broker.
type endQueries []*endQuery

// add includes a partition of the source, whose copy ends at copyEnd, in the query to its leader.
func (qs *endQueries) add(topic string, source *event.MetadataPartition, copyEnd int64) {
	q := qs.open(source.Leader.Node)
	q.copyEnds = append(q.copyEnds, copyEnd)
	q.request.Partitions = append(q.request.Partitions, event.ListOffsetsPartition{
		Name: topic, Partition: source.Partition, CurrentEpoch: source.Leader.Epoch, Timestamp: event.TimestampLatest,
	})
}

// open returns the query to a broker, and creates it if necessary.
func (qs *endQueries) open(broker event.NodeID) *endQuery {
	for _, q := range *qs {
		if q.broker == broker {
			return q
		}
	}
	q := &endQuery{broker: broker}
	*qs = append(*qs, q)
	return q
}

// checkDrained is the step that finds out whether the target has every record, during a promotion. It is the last step,
// so that it also covers the time in which the offsets were copied.
func (r *round) checkDrained() {
	if !r.link.promoting() {
		return
	}
	var queries endQueries
	for _, topic := range r.topics {
		r.checkTopicDrained(topic, &queries)
	}
	if mutant.Enabled(mutant.MirrorPromotesEarly) {
		r.waiting = ""
		r.endsDigest = 0
		return
	}
	if r.waiting != "" {
		return
	}

	// Every checkpoint is drained, but the source may have received records since.
	for _, q := range queries {
		req := r.link.toSource(q.broker, &q.request)
		addRequiredCall(r, "read the source's end offsets", req, func(reply *event.ListOffsetsReply) {
			r.compareEnds(q, reply)
		})
	}
}

// checkTopicDrained examines the checkpoints of a topic of the source, and adds its partitions to queries.
func (r *round) checkTopicDrained(topic *event.MetadataTopicReply, queries *endQueries) {
	local := r.copyOf(topic)
	if local == nil {
		r.delayPromotion("topic %s does not exist here", topic.Name)
		return
	}
	for i := range topic.Partitions {
		source := &topic.Partitions[i]
		checkpoint, found := r.checkpoints[event.TP{Topic: local.ID, Partition: source.Partition}]
		current := found && checkpoint.Revision == r.link.def.Revision
		if reason := whyNotDrained(&checkpoint, current); reason != "" {
			r.delayPromotion("%s-%d %s", topic.Name, source.Partition, reason)
		} else if source.Leader.Node < 0 {
			r.delayPromotion("%s-%d has no leader at the source", topic.Name, source.Partition)
		}
		queries.add(topic.Name, source, checkpoint.End)
		r.endsDigest += digest(topic.ID, source.Partition, checkpoint.End)
	}
}

// whyNotDrained returns what a partition lacks, or "". current is false if c predates the promotion.
func whyNotDrained(c *Checkpoint, current bool) string {
	switch {
	case current && c.Drained:
		return ""
	case c.State == Stopped, current && c.State == Failing:
		return "is " + c.State + ": " + c.Reason
	case current && c.LagRecords() > 0:
		return fmt.Sprintf("is %d offsets behind", c.LagRecords())
	case current && c.Open:
		return "has an open transaction, whose marker the source has yet to write"
	}
	return "is being checked by its leader"
}

// compareEnds delays the promotion unless each partition of q ends at the source where its copy does.
func (r *round) compareEnds(q *endQuery, reply *event.ListOffsetsReply) {
	for i, result := range reply.Partitions {
		asked := &q.request.Partitions[i]
		switch {
		case result.Code != event.CodeNone:
			r.delayPromotion("%s-%d: cannot read the source's end offset: %s",
				asked.Name, asked.Partition, describe(result.Code))
		case result.Offset != q.copyEnds[i]:
			r.delayPromotion("%s-%d is still being written at the source: stop its producers",
				asked.Name, asked.Partition)
		}
	}
}

// advancePromotion starts, continues or cancels the quiet period according to the outcome of the round, and reports
// whether the promotion is complete (MI-4). If it is not, r.waiting says why.
func (r *round) advancePromotion() (complete bool) {
	const confirming = "confirming that the source has stopped changing"
	rs, now := r.rounds, r.manager.now
	if len(rs.problems) > 0 {
		r.waiting = rs.problems[0]
	}
	if r.waiting != "" {
		rs.quiet = quiet{}
		return false
	}

	if mutant.Enabled(mutant.MirrorIgnoresCommits) {
		r.movedGroup = ""
	}
	fromNow := quiet{started: true, since: now, endsDigest: r.endsDigest}
	switch {
	case !rs.quiet.started:
		r.waiting = confirming
		rs.quiet = fromNow
	case rs.quiet.endsDigest != r.endsDigest:
		r.waiting = "the source is still being written: stop its producers"
		rs.quiet = fromNow
	case r.movedGroup != "":
		r.waiting = fmt.Sprintf("group %.255s is still committing offsets at the source: stop its members",
			r.movedGroup)
		rs.quiet = fromNow
	case now < rs.quiet.since+r.link.def.QuietPeriod:
		r.waiting = confirming
	default:
		return true
	}
	return false
}
