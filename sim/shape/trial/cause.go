package trial

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// Cause is a setting that explains a loss or a stall.
type Cause struct {
	ID      string `json:"id"` // one of the constants below
	Setting string `json:"setting"`
	Remedy  string `json:"remedy"`
}

// The values of Cause.ID. Scripts may rely on them.
const (
	OneReplica         = "one-replica"
	InternalOneReplica = "internal-topic-one-replica"
	MinISRIsFactor     = "min-insync-equals-replicas"
	ReplicasShareRack  = "replicas-share-rack"
	VotersShareRack    = "voters-share-rack"
	TooFewVoters       = "too-few-voters"
	UncleanElection    = "unclean-election"
	LeaderAcks         = "acks-1"
	FailoverTime       = "failover-time"
	// Unexplained marks a bug in Highwater.
	Unexplained = "unexplained"
)

func (p *probe) explainLoss() []Cause {
	switch {
	case len(p.before.Replicas) == 1 && p.t.c.Failure == clusterfile.Disk:
		return []Cause{p.oneReplica()}
	case p.acks == clusterfile.AcksLeader:
		return []Cause{{
			LeaderAcks, "acks=1: the leader acknowledges a record before another replica has it",
			"Set acks=all on the producers",
		}}
	case p.unclean && p.allowsUnclean:
		return []Cause{{
			UncleanElection, metadata.UncleanElection + "=true: a replica that lacks records may become the leader",
			"Set " + metadata.UncleanElection + "=false for the topic and the brokers",
		}}
	}
	return []Cause{{ID: Unexplained}}
}

// explainStall returns the causes of the longest stall. replica.lag.time.max.ms is never one, because the controller
// takes a failed broker out of the ISR without waiting for that time.
func (p *probe) explainStall() (causes []Cause) {
	if failed := p.lastingWithout; failed != nil {
		causes = append(p.explainReplicas(failed), p.t.explainQuorum(failed)...)
	}
	switch {
	case causes != nil:
		return causes
	case p.lastingWithout != nil:
		return []Cause{{ID: Unexplained}}
	case len(p.before.Replicas) == 1 && slices.Contains(p.t.c.nodes, int(p.before.Leader)):
		return []Cause{p.oneReplica()}
	}
	return []Cause{{
		FailoverTime, "none: the brokers and the client need this long to notice the failure and elect new leaders",
		"Raise max_stall, and let the clients retry for at least that long",
	}}
}

// explainReplicas returns why the partition has too few replicas without the failed nodes, if it does.
func (p *probe) explainReplicas(failed []int) []Cause {
	replicas := len(p.before.Replicas)
	left := len(slices.DeleteFunc(slices.Clone(p.before.Replicas), func(node event.NodeID) bool {
		return slices.Contains(failed, int(node))
	}))
	var causes []Cause
	if left >= p.minISR {
		return nil
	}
	if replicas == 1 {
		return []Cause{p.oneReplica()}
	}
	if p.minISR == replicas {
		causes = append(causes, p.minISRIsFactor())
	}
	if replicas-left > 1 {
		causes = append(causes, Cause{ReplicasShareRack, fmt.Sprintf(
			"%d of %d replicas are in one rack, and %d must be in sync", replicas-left, replicas, p.minISR,
		), p.t.needThreeRacks() + "Spread the replicas over the racks with highwater cluster rebalance or reassign"})
	}
	return causes
}

// minISRIsFactor also applies to a min.insync.replicas above the replication factor, which the brokers lower to it.
func (p *probe) minISRIsFactor() Cause {
	replicas := len(p.before.Replicas)
	remedy := fmt.Sprintf("Set %s=%d", metadata.MinInsyncReplicas, max(2, replicas-1))
	if p.topic == metadata.TransactionsTopic { // The brokers copy this config to the topic when they create it.
		remedy += fmt.Sprintf(" on the topic, and %s%s=%d", metadata.TopicConfigPrefix(p.topic), metadata.SuffixMinISR,
			max(2, replicas-1))
	}
	if replicas == 2 {
		remedy = p.t.needThreeBrokers() + "Add a third replica with highwater cluster reassign. " + remedy
	}
	return Cause{MinISRIsFactor, fmt.Sprintf(
		"%s is at least the replication factor of %d, so every replica is needed", metadata.MinInsyncReplicas, replicas,
	), remedy}
}

func (t *trial) needThreeBrokers() string {
	if brokers := len(t.file.Brokers()); brokers < 3 {
		return fmt.Sprintf("Run three brokers instead of %d. ", brokers)
	}
	return ""
}

func (p *probe) oneReplica() Cause {
	remedy := p.t.needThreeBrokers() + "Give the topic three replicas with highwater cluster reassign"
	if !metadata.IsCoordinatorTopic(p.topic) || len(p.t.file.Brokers()) == 1 {
		return Cause{OneReplica, "the replication factor is 1", remedy}
	}
	key, holds := metadata.TopicConfigPrefix(p.topic)+metadata.SuffixReplicationFactor, "the offsets of all groups"
	if p.topic == metadata.TransactionsTopic {
		holds = "the state of all transactions"
	}
	return Cause{
		InternalOneReplica, fmt.Sprintf("%s, which holds %s, has one replica", p.topic, holds),
		fmt.Sprintf("%s, and set %s=3", remedy, key),
	}
}

// explainQuorum returns why the metadata quorum has no majority without the failed nodes, if it has none.
func (t *trial) explainQuorum(failed []int) []Cause {
	lost, voters := t.countVoters(failed), len(t.file.Voters())
	switch {
	case t.hasQuorumWithout(failed), len(t.file.Nodes) == 1: // One node fails for want of replicas already.
		return nil
	case voters < 3:
		return []Cause{{
			TooFewVoters,
			fmt.Sprintf("the metadata quorum has only %d voter(s), and needs each to elect leaders", voters),
			"Run three voters: add them with highwater cluster add-voter",
		}}
	}
	return []Cause{{
		VotersShareRack,
		fmt.Sprintf("%d of %d voters are in one rack, so no leader is elected without it", lost, voters),
		t.needThreeRacks() + "Move a vote to another rack with highwater cluster add-voter and remove-voter",
	}}
}

func (t *trial) needThreeRacks() string {
	if len(t.file.Racks()) < 3 {
		return "Add a third rack, because one of two always holds at least half. "
	}
	return ""
}

// findUnexplained returns a bug if no setting explains a loss or a lasting stall, or else nil.
func findUnexplained(effects []Effect) *Bug {
	for _, e := range effects {
		if e.Lost > 0 && e.LossCauses[0].ID == Unexplained {
			return &Bug{property.LostRecord, fmt.Sprintf(
				"%s lost %d acknowledged writes, although its settings promise to keep them", e.Partition, e.Lost,
			), e.Timeline}
		}
		if e.StallCauses[0].ID == Unexplained {
			return &Bug{property.Liveness, fmt.Sprintf(
				"%s stalled for %s, although enough replicas and voters were left", e.Partition, Seconds(e.Stall),
			), e.Timeline}
		}
	}
	return nil
}
