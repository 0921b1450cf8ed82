package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// UncleanLeader is the replica that an operator should force to lead a partition.
type UncleanLeader struct {
	Topic     string
	Partition int32
	Leader    event.NodeID
}

// ChooseUncleanLeaders returns a leader for each partition that was lost with wiped disks, and allows its election. The
// cluster must have converged. Only the first call returns any, unless it left out a damaged partition or a bad disk
// has been replaced since.
func (cl *Cluster) ChooseUncleanLeaders() (leaders []UncleanLeader) {
	if !cl.electionsDue {
		return nil
	}
	cl.electionsDue = false
	for t := range cl.Image(0).Topics() {
		for p := range t.Partitions() {
			if p.Leader != metadata.NoLeader {
				continue
			}
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			// The waiver for damage outlasts the replacement of the disk, after which every replica can lead.
			if cl.isDamaged(tp) && cl.HasDamagedDisk() {
				cl.Hit("world/election-awaits-repair")
				cl.electionsDue = true // The damage may yet be repaired, and the partition then needs a leader.
				continue
			}
			cl.allowUncleanElection(tp)
			leaders = append(leaders, UncleanLeader{t.Name, p.Number, cl.pickUncleanLeader(p, tp)})
		}
	}
	return leaders
}

// pickUncleanLeader picks, depending on the seed, the replica with the most data (by last epoch, then log end offset)
// or the one with the least. The latter forces the other replicas to truncate.
func (cl *Cluster) pickUncleanLeader(p *metadata.Partition, tp event.TP) event.NodeID {
	sign := int64(1)
	if rand.Mix2(cl.cfg.Seed, uint64(p.Number))%2 == 0 {
		sign = -1
	}
	has := func(n event.NodeID) (epoch, end int64) {
		held, ok := cl.Replica(n, tp)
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
