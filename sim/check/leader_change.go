package check

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
)

// onBranch returns what the operations on one partition say about branch i of its history.
func onBranch(ops []*history.Op, branches []*ledger.Branch, i int) []*history.Op {
	for _, b := range branches[1 : i+1] {
		ops = during(ops, b.Settled, math.MaxUint64, b.Offset)
	}
	if i+1 < len(branches) {
		ops = during(ops, 0, branches[i+1].Opened, 0)
	}
	return ops
}

// during returns the history of a log that all brokers served after event number from and before event number until.
// The log before it had the same records below the offset shared. Writes at other times have an unknown outcome, since
// they may have reached either log, and reads at those times are omitted.
func during(ops []*history.Op, from, until uint64, shared int64) (kept []*history.Op) {
	for _, op := range ops {
		early, late := from > 0 && op.Invoke <= from && !op.Final, op.Return >= until
		// A consumer's position on the earlier log may be beyond the end of this one.
		beyond := from > 0 && event.Code(op.Code) == event.CodeOffsetOutOfRange && op.Offset > shared
		switch {
		case op.Kind == history.Fetch || op.Kind == history.ListOffsets:
			if early || late || beyond {
				continue
			}
		case op.Outcome != history.OK || !early && !late:
		case op.Acked() && !late && op.Offset+int64(len(op.Values)) <= shared:
		default:
			op = undecidedOp(op)
		}
		kept = append(kept, op)
	}
	return kept
}

// undecidedOp returns a copy of a write with an unknown outcome.
func undecidedOp(op *history.Op) *history.Op {
	open := *op
	open.Outcome = history.Unknown
	if op.Kind == history.Produce {
		open.Offset = -1
	}
	return &open
}

// relaxLeaderAcks returns the history of a partition that has failed over, in which acks=1 produces have an unknown
// outcome, since failover may lose them. It checks that each such batch is either at its acknowledged offset or
// absent (stable-offsets).
func (c *historyChecker) relaxLeaderAcks(ops []*history.Op) (relaxed []*history.Op) {
	ackedAt := map[history.Value]int64{} // never iterated
	for _, op := range ops {
		if op.Acked() && op.Acks == 1 {
			c.cl.Exempt(property.LostRecord, "acks-1-failover")
			for i, v := range op.Values {
				ackedAt[v] = op.Offset + int64(i)
			}
			op = undecidedOp(op)
		}
		relaxed = append(relaxed, op)
	}
	for _, op := range ops {
		for _, rec := range op.Records {
			if at, known := ackedAt[rec.Value]; known && at != rec.Offset {
				c.report(violated(property.StableOffsets,
					"value %v of %s/%d was read at offset %d, expected its acknowledged offset %d", rec.Value, op.Topic,
					op.Partition, rec.Offset, at))
			}
		}
	}
	return relaxed
}

// markFollowerReads returns the history of a partition whose only replica has been without the leadership. That replica
// then served consumers with a rack as a follower, although they took it for the leader.
func (c *historyChecker) markFollowerReads(ops []*history.Op) []*history.Op {
	ops = slices.Clone(ops)
	for i, op := range ops {
		if op.Kind == history.Fetch && op.Client < len(c.header.Clients) && c.header.Clients[op.Client].Rack != "" {
			marked := *op
			marked.Follower = true
			ops[i] = &marked
		}
	}
	return ops
}

// staleReads lists the properties that a read from an outdated replica can violate.
var staleReads = []property.Name{property.AppendOrder, property.CommittedReads, property.LogStart}
