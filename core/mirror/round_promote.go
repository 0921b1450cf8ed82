package mirror

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// quiet records since when consecutive rounds have found the target complete and the source unchanged.
type quiet struct {
	valid bool
	since event.Time
	ends  uint64
}

func (r *round) wait(format string, args ...any) {
	r.waiting = cmp.Or(r.waiting, fmt.Sprintf(format, args...))
}

// checkDrained finds out whether the target has every record, during a promotion. It is the last step, so that it also
// covers the time in which the offsets were copied.
func (r *round) checkDrained() {
	l := r.link
	if l.State != metadata.MirrorPromoting {
		return
	}
	type request struct {
		broker event.NodeID
		body   event.ListOffsets
		ends   []int64
	}
	var requests []*request
	for _, t := range r.topics {
		local := r.copyOf(t)
		for j := 0; local != nil && j < len(t.Partitions); j++ {
			p := &t.Partitions[j]
			c, found := r.checkpoints[event.TP{Topic: local.ID, Partition: p.Partition}]
			if reason := whyNotDrained(&c, found && c.Revision == l.Revision); reason != "" {
				r.wait("%s-%d %s", t.Name, p.Partition, reason)
			} else if p.Leader.Node < 0 {
				r.wait("%s-%d has no leader at the source", t.Name, p.Partition)
			}
			i := slices.IndexFunc(requests, func(q *request) bool { return q.broker == p.Leader.Node })
			if i < 0 {
				i, requests = len(requests), append(requests, &request{broker: p.Leader.Node})
			}
			q := requests[i]
			q.ends, q.body.Partitions = append(q.ends, c.End), append(q.body.Partitions, event.ListOffsetsPartition{
				Name: t.Name, Partition: p.Partition, CurrentEpoch: p.Leader.Epoch, Timestamp: event.TimestampLatest,
			})
			r.ends += digest(1, t.ID, p.Partition, c.End)
		}
		if local == nil {
			r.wait("topic %s does not exist here", t.Name)
		}
	}
	if mutant.Enabled(mutant.MirrorPromotesEarly) {
		r.waiting, r.ends, requests = "", 0, nil
	}
	for i := 0; i < len(requests) && r.waiting == ""; i++ {
		q := requests[i]
		ask(r, "read the source's end offsets", l.source(q.broker, &q.body), func(reply *event.ListOffsetsReply) {
			for i, got := range reply.Partitions {
				if p := &q.body.Partitions[i]; got.Code != event.CodeNone {
					r.wait("%s-%d: cannot read the source's end offset: %s", p.Name, p.Partition, describe(got.Code))
				} else if got.Offset != q.ends[i] {
					r.wait("%s-%d is still being written at the source: stop its producers", p.Name, p.Partition)
				}
			}
		})
	}
}

// whyNotDrained returns what a partition lacks, or "". current is false if c predates the promotion.
func whyNotDrained(c *Checkpoint, current bool) string {
	switch {
	case current && c.Drained:
		return ""
	case c.State == Stopped || current && c.State == Failing:
		return "is " + c.State + ": " + c.Reason
	case current && c.LagRecords() > 0:
		return fmt.Sprintf("is %d offsets behind", c.LagRecords())
	case current && c.Open:
		return "has an open transaction at the source"
	}
	return "is being checked by its leader"
}

// mayPromote reports whether the promotion is complete (MI-4). If not, it sets r.waiting.
func (r *round) mayPromote() bool {
	l, q := r.link, &r.link.rounds.quiet
	if l.State != metadata.MirrorPromoting {
		return false
	}
	if problems := l.rounds.problems; len(problems) > 0 {
		r.waiting = problems[0]
	}
	switch complete := r.waiting == ""; {
	case !complete:
		*q = quiet{}
		return false
	case q.valid && q.ends != r.ends:
		r.waiting = "the source is still being written: stop its producers"
	case q.valid && r.moved != "":
		r.waiting = fmt.Sprintf("group %.255s is still committing offsets at the source: stop its members", r.moved)
	case q.valid && l.m.now >= q.since+l.QuietPeriod:
		return true
	default:
		r.waiting = "confirming that the source has stopped changing"
		if q.valid {
			return false
		}
	}
	*q = quiet{valid: true, since: l.m.now, ends: r.ends}
	return false
}
