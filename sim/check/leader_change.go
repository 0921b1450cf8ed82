package check

import (
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/world"
)

// partitionOutcomes records what happened to partitions during a run.
type partitionOutcomes struct {
	compacted     map[partitionKey]*keyedHistory // by topic ID in hex
	lost          map[partitionKey]bool          // lost with wiped disks
	leaderChanged map[partitionKey]bool          // may have had more than one leader
}

// relaxLeaderAcks returns a result in which acks=1 produces to partitions that changed leader have an unknown
// outcome, since failover may lose them. It checks that each such batch is either at its acknowledged offset or
// absent (stable-offsets).
func relaxLeaderAcks(r *world.Result, leaderChanged map[partitionKey]bool) (*world.Result, violation) {
	if len(leaderChanged) == 0 {
		return r, violation{}
	}
	ackedAt := map[history.Value]int64{} // never iterated
	rest := *r
	rest.History = nil
	for _, op := range r.History {
		if leaderChanged[partitionKey{op.Topic, op.Partition}] && op.Acked() && op.Acks == 1 {
			for i, v := range op.Values {
				ackedAt[v] = op.Offset + int64(i)
			}
			open := *op
			open.Outcome, open.Offset = history.Unknown, -1
			op = &open
		}
		rest.History = append(rest.History, op)
	}
	for _, op := range r.History {
		for _, rec := range op.Records {
			if at, known := ackedAt[rec.Value]; known && at != rec.Offset {
				return nil, violated(property.StableOffsets,
					"value %v of %s/%d was read at offset %d, expected its acknowledged offset %d", rec.Value, op.Topic,
					op.Partition, rec.Offset, at)
			}
		}
	}
	return &rest, violation{}
}

// mayBeStale reports whether op is a read that a follower or a deposed leader may have served.
func (f *partitionOutcomes) mayBeStale(op *history.Op) bool {
	return (op.Follower || f.leaderChanged[partitionKey{op.Topic, op.Partition}]) && !op.Final &&
		(op.Kind == history.ListOffsets || op.Kind == history.Fetch)
}
