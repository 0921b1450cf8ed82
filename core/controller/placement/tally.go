package placement

import "slices"

// shard identifies one shard of one broker.
type shard struct {
	broker int   // an index in Placer.brokers
	index  int   // among the shards of all brokers
	of     int32 // the number of shards of its broker
}

// count is what a broker or a shard has.
type count struct {
	leaders, replicas int32
	// successors counts, by broker, the second replicas of the partitions that it leads. It is nil while there is none.
	successors []int32
}

func (c *count) successorsOn(broker int) int32 {
	if c.successors == nil {
		return 0
	}
	return c.successors[broker]
}

// tally counts the replicas of some partitions.
type tally struct{ brokers, shards []count }

// rotated returns a copy of t in which first, the shard 0 of a broker, and that broker have the index 0.
func (t *tally) rotated(first shard) tally {
	r := tally{rotated(t.brokers, first.broker), rotated(t.shards, first.index)}
	for _, counts := range [2][]count{r.brokers, r.shards} {
		for i := range counts {
			if c := &counts[i]; c.successors != nil {
				c.successors = rotated(c.successors, first.broker)
			}
		}
	}
	return r
}

func rotated[T any](s []T, first int) []T { return slices.Concat(s[first:], s[:first]) }

// addLeader counts n more partitions that s leads. n may be negative.
func (t *tally) addLeader(s shard, n int32) {
	for _, c := range [2]*count{&t.brokers[s.broker], &t.shards[s.index]} {
		c.leaders += n
		c.replicas += n
	}
}

// addFollower counts n more followers in s. n may be negative.
func (t *tally) addFollower(s shard, n int32) {
	t.brokers[s.broker].replicas += n
	t.shards[s.index].replicas += n
}

// addSuccessor counts n more partitions with this leader and second replica. n may be negative.
func (t *tally) addSuccessor(leader, successor shard, n int32) {
	for _, c := range [2]*count{&t.brokers[leader.broker], &t.shards[leader.index]} {
		if c.successors == nil {
			c.successors = make([]int32, len(t.brokers))
		}
		c.successors[successor.broker] += n
	}
}

// score rates a candidate for a replica. Lower values are better, and each takes precedence over the later ones.
type score [2]int32

func (t *tally) scoreLeader(s shard) score {
	return score{t.shards[s.index].leaders * s.of, t.brokers[s.broker].leaders}
}

func (t *tally) scoreFollower(s shard) score {
	onBroker := t.brokers[s.broker].replicas
	excess := t.shards[s.index].replicas - onBroker/s.of
	return score{excess + 2*onBroker, excess}
}

// scoreSuccessor adds up what it cannot all make even: giving precedence to one count would let the others drift. The
// sum includes the excess of the cluster's other topics. Without it, many topics could fail over to the same shard.
func (t *tally) scoreSuccessor(leader, s shard, cluster *tally) score {
	successors := t.brokers[leader.broker].successorsOn(s.broker)
	// A deficit does not count, because an empty shard has its largest on the broker that already inherits the most.
	others := max(0, cluster.excessSuccessors(leader, s)-t.excessSuccessors(leader, s))
	return score{t.shards[leader.index].successorsOn(s.broker), successors + 2*others + t.scoreFollower(s)[0]}
}

// excessSuccessors returns how many more partitions fail over from leader to the broker of s than from an average shard
// of the leader's broker. It is 0 for a broker that has just been added, which therefore does not attract them all.
func (t *tally) excessSuccessors(leader, s shard) int32 {
	average := t.brokers[leader.broker].successorsOn(s.broker) / leader.of
	return t.shards[leader.index].successorsOn(s.broker) - average
}
