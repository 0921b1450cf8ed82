package world

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/workload"
)

// startUncleanElections simulates an operator who forces a leader for each partition that was lost with wiped disks.
// The cluster must then converge again. Only the first call has an effect, unless it left out a damaged partition or a
// bad disk has been replaced since. It reports whether it started any election.
func (w *World) startUncleanElections() bool {
	if !w.electionsDue {
		return false
	}
	w.electionsDue = false
	var elections []workload.UncleanElection
	for t := range w.Image(0).Topics() {
		for p := range t.Partitions() {
			if p.Leader != metadata.NoLeader {
				continue
			}
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			// The waiver for damage outlasts the replacement of the disk, after which every replica can lead.
			if w.isDamaged(tp) && w.hasDamagedDisk() {
				w.hit("world/election-awaits-repair")
				w.electionsDue = true // The damage may yet be repaired, and the partition then needs a leader.
				continue
			}
			w.allowUncleanElection(tp)
			elections = append(elections, workload.UncleanElection{
				Topic: t.Name, Partition: p.Number, Leader: int32(w.pickUncleanLeader(p, tp)),
			})
		}
	}
	if len(elections) == 0 {
		return false
	}
	w.hit("world/unclean-election")
	id, h := len(w.clients), w.plan.Header
	w.addClient(workload.NewElector(id, &h, elections), id)
	w.tickClient(id)
	return true
}

// pickUncleanLeader picks, depending on the seed, the replica with the most data (by last epoch, then log end offset)
// or the one with the least. The latter forces the other replicas to truncate.
func (w *World) pickUncleanLeader(p *metadata.Partition, tp event.TP) event.NodeID {
	sign := int64(1)
	if rand.Mix2(w.plan.Header.Seed, uint64(p.Number))%2 == 0 {
		sign = -1
	}
	has := func(n event.NodeID) (epoch, end int64) {
		held, ok := w.Replica(n, tp)
		if !ok || len(held.Damage) > 0 {
			return math.MinInt64, 0
		}
		return sign * int64(held.Log.LastEpoch()), sign * held.Log.End()
	}
	return slices.MaxFunc(p.Replicas, func(n, m event.NodeID) int {
		epochN, endN := has(n)
		epochM, endM := has(m)
		return cmp.Or(cmp.Compare(epochN, epochM), cmp.Compare(endN, endM))
	})
}
