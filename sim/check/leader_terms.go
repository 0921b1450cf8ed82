package check

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// leaderTerm is the time in which a broker led a partition and no later leader had taken over, in event numbers.
type leaderTerm struct {
	node        event.NodeID
	epoch       int32
	inherited   int64  // the log end offset at from
	from, until uint64 // until is math.MaxUint64 while the term lasts
	committed   uint64 // when the high watermark reached inherited; math.MaxUint64 until then
}

// leaderTerms holds the terms of each partition, oldest first. It is never iterated.
type leaderTerms map[event.TP][]leaderTerm

func (all leaderTerms) onChange(cl *cluster.Cluster, c ledger.Change) {
	all.observe(c.Replica, cl.Event())
}

func (all leaderTerms) observe(r *ledger.Replica, now uint64) {
	tp, leads := r.Partition.TP, r.Role == replica.Leader
	terms := all[tp]
	if len(terms) > 0 {
		last := &terms[len(terms)-1]
		isSame := last.node == r.Node && last.epoch == r.Epoch && last.until == math.MaxUint64
		switch {
		case leads && isSame:
			if r.HW >= last.inherited {
				last.committed = min(last.committed, now)
			}
			return
		case leads && r.Epoch >= last.epoch, last.node == r.Node:
			last.until = min(last.until, now)
		}
		leads = leads && r.Epoch >= last.epoch
	}
	if leads {
		all[tp] = append(terms, leaderTerm{r.Node, r.Epoch, r.End, now, math.MaxUint64, math.MaxUint64})
		all.observe(r, now)
	}
}

// currentReads returns the operations on tp without the reads that a follower or a deposed leader may have served. It
// marks the fetches from a new leader.
func (all leaderTerms) currentReads(tp event.TP, ops []*history.Op) (kept []*history.Op) {
	terms := all[tp]
	for _, op := range ops {
		if !readsEnd(op) {
			kept = append(kept, op)
			continue
		}
		// A response may show any state since its request, so one term must cover both.
		i := slices.IndexFunc(terms, func(t leaderTerm) bool { return t.from < op.Invoke && op.Return < t.until })
		if i < 0 || op.Broker == nil || *op.Broker != int(terms[i].node) {
			continue
		}
		if op.Kind == history.Fetch && op.Invoke <= terms[i].committed {
			op = new(*op)
			op.NewLeader = true
		}
		kept = append(kept, op)
	}
	return kept
}

// readsEnd reports whether op has returned the end of a log before the final reads.
func readsEnd(op *history.Op) bool {
	return op.Outcome == history.OK && !op.Final &&
		(op.Kind == history.Fetch || op.Kind == history.ListOffsets && op.Timestamp == event.TimestampLatest)
}
