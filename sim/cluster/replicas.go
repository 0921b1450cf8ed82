package cluster

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// StallTime is how long a cluster without faults may come no closer to a Goal. A replica whose ISR change was rejected
// waits out the 2 s lag limit. An election and an ISR change each take a few round trips of up to 100 ms.
const StallTime = 20 * event.Second

// Converged reports whether all nodes are serving, agree on the metadata and have caught up. It fails the cluster if
// replication stalls (replica-convergence).
func (cl *Cluster) Converged() bool {
	if !cl.Writable() || !cl.MetadataConverged() {
		cl.quietSince = 0
		return false
	}
	reason := cl.describeReplicaLag()
	if reason == nil || cl.quietSince == 0 {
		cl.catchUp = Goal{}
	}
	if reason == nil {
		return true
	}
	if cl.faultsEnd-StallTime > cl.now {
		cl.Hit("world/pause-outlasts-catch-up")
	}
	if cl.quietSince == 0 || !cl.CanAct() {
		cl.quietSince = cl.now
	}
	cl.catchUp.ObserveCopies(cl)
	if cl.catchUp.IsStalled(cl, StallTime) {
		cl.Failf(property.ReplicaConvergence,
			"replicas did not converge: %s; expected convergence or progress within %d s without faults or writes",
			reason, StallTime/event.Second)
	} else if cl.now > cl.quietSince+StallTime {
		cl.Hit("world/slow-catch-up")
	}
	return false
}

// AtRest is like Converged, but neither starts nor checks the time that the replicas have to catch up.
func (cl *Cluster) AtRest() bool {
	return cl.Writable() && cl.MetadataConverged() && cl.describeReplicaLag() == nil
}

// RestartCatchUp gives the replicas their whole time to catch up again, after writes that the caller has ended.
func (cl *Cluster) RestartCatchUp() { cl.quietSince = 0 }

// lag is a reason why replicas have not converged, or nil. It is formatted only on demand, because it is computed after
// every event and hardly ever shown.
type lag func() string

func lagf(format string, args ...any) lag {
	return func() string { return fmt.Sprintf(format, args...) }
}

// in returns l with the name of its partition.
func (l lag) in(t *metadata.Topic, p *metadata.Partition) lag {
	return func() string { return fmt.Sprintf("%s-%d %s", t.Name, p.Number, l()) }
}

func (l lag) String() string {
	if l == nil {
		return ""
	}
	return l()
}

// describeReplicaLag describes a replicated partition that has not converged, or returns nil. A converged partition
// has a leader whose whole log is committed and flushed on every replica, including replicas that were wiped.
func (cl *Cluster) describeReplicaLag() lag {
	if !cl.cfg.Faults.Replicated {
		return nil
	}
	im := cl.Image(0)
	if im == nil {
		return lagf("node 0 has no metadata")
	}
	for _, n := range cl.nodes {
		if n.awaitingScrub() {
			return lagf("node %d has not finished scrubbing its bad disk", n.id)
		}
	}
	// This runs after every event, and the partition that lagged before usually still does.
	if t, p := im.StoredPartition(cl.lagging); p != nil {
		if reason := cl.describePartitionLag(t, p); reason != nil {
			return reason.in(t, p)
		}
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if reason := cl.describePartitionLag(t, p); reason != nil {
				cl.lagging = t.TP(p.Number)
				return reason.in(t, p)
			}
		}
	}
	// This comes last because it reads files.
	for _, n := range cl.nodes {
		if file := n.unrepairedSegment(); file != "" {
			return lagf("%s is still corrupt on node %d", file, n.id)
		}
	}
	return nil
}

func (cl *Cluster) describePartitionLag(t *metadata.Topic, p *metadata.Partition) lag {
	tp := event.TP{Topic: t.ID, Partition: p.Number}
	// Neither the controller nor the operator elects an unclean leader for a topic in the trash.
	if p.Leader == metadata.NoLeader && cl.uncleanElected[tp] && !t.IsDeleted() {
		return lagf("has no leader after an unclean election")
	}
	if len(p.Replicas) == 1 && p.Futures() == nil {
		return nil
	}
	if cl.Skips(property.ReplicaConvergence, cl.CurrentDamage(tp)) {
		return cl.describeDamagedLag(tp, p)
	}
	if p.Leader == metadata.NoLeader {
		if cl.mayLose(t, p) {
			cl.Hit("world/replicas-lost")
			cl.Exempt(property.ReplicaConvergence, "replicas-lost")
			return nil
		}
		return lagf("has no leader")
	}
	history := cl.ledger.Partition(tp)
	if history == nil || history.On(p.Leader).Role != replica.Leader ||
		history.On(p.Leader).Epoch != p.LeaderEpoch {
		return lagf("has leader %d in the metadata, but that node has not taken over", p.Leader)
	}
	leader := history.On(p.Leader)
	if leader.HW < leader.End {
		return lagf("has log end offset %d but high watermark %d", leader.End, leader.HW)
	}
	for _, n := range p.Replicas {
		follower := history.On(n)
		if follower.Log == nil || !slices.Contains(p.ISR, n) || follower.Flushed < leader.End {
			return lagf("is not in sync on node %d", n)
		}
	}
	cl.Count(property.ReplicaConvergence)
	if len(p.Futures())+len(p.Removing) > 0 {
		return lagf("has not finished moving %v or removing %v", p.Futures(), p.Removing)
	}
	return nil
}

// describeDamagedLag is describePartitionLag for a damaged partition. Its leader must still serve clients before the
// final reads. If no replica has detected the damage, it must also learn the high watermark of earlier epochs.
func (cl *Cluster) describeDamagedLag(tp event.TP, p *metadata.Partition) lag {
	if p.Leader == metadata.NoLeader {
		return nil
	}
	leader, ok := cl.Replica(p.Leader, tp)
	if ok && leader.Replica.IsComparing() { // A damaged follower reports no position, so this takes the whole wait.
		cl.Hit("world/final-read-awaits-comparison")
		return lagf("has leader %d, which still compares its log with those of the other replicas", p.Leader)
	}
	knows := func(n event.NodeID) bool {
		held, ok := cl.Replica(n, tp)
		return !ok || len(held.Damage) > 0
	}
	if !ok || slices.ContainsFunc(p.Replicas, knows) {
		return nil
	}
	if _, code := leader.Replica.LatestOffset(); code != event.CodeNone {
		cl.Hit("world/final-read-awaits-damaged-leader")
		return lagf("has leader %d, which does not know the high watermark yet", p.Leader)
	}
	return nil
}

// Replica returns a node's replica of tp. ok is false if the node is down or has none.
func (cl *Cluster) Replica(n event.NodeID, tp event.TP) (held shard.ReplicaView, ok bool) {
	if at := cl.nodes[n]; at.up && at.broker != nil {
		return at.broker.Replica(tp)
	}
	return held, false
}

// mayLose reports whether wiped disks or unrepairable damage explain why a partition has no leader. That takes at least
// min.insync.replicas lost disks. Kills, power losses and network faults never explain it.
//
// If one replica was wiped, those with corruption or a write error count as lost too. A wiped broker stays in the ISR
// until the controller notices, and replicas that resign in the meantime leave it as the only member. The partition
// then has no leader even though the data may still exist.
func (cl *Cluster) mayLose(t *metadata.Topic, p *metadata.Partition) bool {
	tp := t.TP(p.Number)
	anyWiped := slices.ContainsFunc(p.Replicas, func(n event.NodeID) bool { return cl.nodes[n].wiped })
	gone := 0
	for _, id := range p.Replicas {
		writeError := waiver.Of(waiver.Writes).On(id)
		if cl.nodes[id].wiped || anyWiped && (cl.wasCorrupted(int(id), tp) || cl.waivers.Covers(writeError)) {
			gone++
		}
	}
	minISR := min(max(1, cl.cfg.Faults.policyOf(t.ClientName()).MinISR), len(p.Replicas))
	return gone >= minISR || cl.isDamaged(tp)
}

// PartitionLost reports whether tp has no leader because its replicas lost their data.
func (cl *Cluster) PartitionLost(tp event.TP) bool {
	t, p := cl.Image(0).StoredPartition(tp)
	return p != nil && p.Leader == metadata.NoLeader && cl.mayLose(t, p)
}

// TriggerPartition returns the partition that t names. p is nil if im, which may be nil, does not have it.
func (cl *Cluster) TriggerPartition(im *metadata.Image, t *fault.Trigger) (tp event.TP, p *metadata.Partition) {
	if t.Txn {
		return coordinatorPartition(im, metadata.TransactionsTopic, t.Group)
	}
	if t.Group != "" {
		return GroupPartition(im, t.Group)
	}
	if topics := cl.cfg.Faults.Topics; im != nil && t.Topic < len(topics) {
		if topic := im.TopicNamed(topics[t.Topic].Name); topic != nil {
			return event.TP{Topic: topic.ID, Partition: t.Partition}, topic.Partition(t.Partition)
		}
	}
	return tp, nil
}

// GroupPartition returns a group's partition of __consumer_offsets. p is nil if im, which may be nil, has none.
func GroupPartition(im *metadata.Image, group string) (tp event.TP, p *metadata.Partition) {
	return coordinatorPartition(im, metadata.OffsetsTopic, group)
}

func coordinatorPartition(im *metadata.Image, topic, key string) (tp event.TP, p *metadata.Partition) {
	if im != nil {
		if t := im.TopicNamed(topic); t != nil {
			p = t.PartitionFor(key)
			tp = event.TP{Topic: t.ID, Partition: p.Number}
		}
	}
	return tp, p
}
