package analysis

import (
	"fmt"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// Cause is a setting that explains a loss or a stall.
type Cause struct {
	ID      string `json:"id"` // one of the constants below
	Setting string `json:"setting"`
}

// The values of Cause.ID. Scripts may rely on them.
const (
	OneReplica         = "one-replica"
	InternalOneReplica = "internal-topic-one-replica"
	MinISRIsFactor     = "min-insync-equals-replicas"
	MinISRIsOne        = "min-insync-1"
	ReplicasShareRack  = "replicas-share-rack"
	VotersShareRack    = "voters-share-rack"
	TooFewVoters       = "too-few-voters"
	UncleanElection    = "unclean-election"
	LeaderAcks         = "acks-1"
	NoAcks             = "acks-0"
	PageCache          = "page-cache"
	FailoverTime       = "failover-time" // Only a simulation finds it.
)

// ConcernsQuorum reports whether c lies with the voters, and not with a topic.
func (c Cause) ConcernsQuorum() bool { return c.ID == VotersShareRack || c.ID == TooFewVoters }

// Prediction is the worst that a case can do to a class.
type Prediction struct {
	Loss  []Cause // why acknowledged records can be lost
	Stall []Cause // why writes can stall for as long as the failure lasts
	// MustLose and MustStall mean that the harm does not depend on timing, if the leader is among the failed replicas.
	MustLose, MustStall bool
}

// Predict applies the fault model (docs/operating/fault-model.md) to a class.
func Predict(c *Case, class Class) (p Prediction) {
	isQuorum, survivors := class.Internal == metadata.LogName, class.Replicas-class.Struck
	if !isQuorum {
		p.Loss = lossCauses(c, class)
	}
	if c.Failure == clusterfile.Power { // A stall counts from the return of the last node.
		return p
	}
	if class.Struck > 0 {
		p.Stall = stallCauses(class)
		p.MustStall = survivors < min(class.MinISRLow, class.Replicas)
		if c.Failure == clusterfile.Split && (survivors == 0 || !c.HasQuorum()) {
			p.MustStall = false // The leader still runs, and its clients may never learn that it is fenced.
		}
		// With one or two voters, acks=1 waits for the commit unless the partition is below its minimum ISR.
		p.MustLose = c.Destroys() && (survivors == 0 || class.Acks != clusterfile.AcksAll && c.Voters > 2)
	}
	if !c.HasQuorum() { // Even a partition that keeps its leader then admits no new producer and no restarted broker.
		p.Stall = append(p.Stall, quorumCause(c))
		p.MustStall = p.MustStall || isQuorum
	}
	if c.Destroys() && 2*c.LostVoters > c.Voters {
		p.Loss = append(p.Loss, quorumCause(c))
	}
	return p
}

// isExposed reports whether the failed replicas can be the only ones with a committed record. One other replica may
// lag at any time. With min.insync.replicas=1 all may, because a fault of the leader alone can cause that.
func (c Class) isExposed() bool {
	minISR := min(c.MinISRLow, c.Replicas)
	return c.Struck > 0 && c.Struck >= minISR && (minISR == 1 || c.Replicas-c.Struck <= 1)
}

// losesIfSeveralLag reports whether a case loses committed records only if several replicas lag, which Predict does
// not count. The failed replicas are then enough to commit a record on their own.
func losesIfSeveralLag(c *Case, class Class) bool {
	return class.Struck > 0 && class.Struck >= class.MinISRLow && !class.isExposed() && (c.Destroys() || class.Unclean)
}

// needsLag reports whether a simulation shows a loss of committed records only if the other replicas lag.
func needsLag(c *Case, class Class) bool {
	return class.isExposed() && class.Struck < class.Replicas && c.HasQuorum() &&
		(c.Destroys() || class.Unclean && c.Failure != clusterfile.Restart)
}

func lossCauses(c *Case, class Class) (causes []Cause) {
	if c.Failure == clusterfile.Split && !c.HasQuorum() { // The controller may be on either side, and fence the other.
		class.Struck = class.Replicas
	}
	if class.Struck == 0 {
		return nil
	}
	switch {
	case !class.isExposed():
	case !c.Destroys():
		if class.Unclean && class.MinISRLow < class.Replicas {
			causes = append(causes, Cause{
				UncleanElection, metadata.UncleanElection + "=true: a replica that lacks records may become the leader",
			})
		}
		if class.Unflushed && (c.Failure == clusterfile.Power || c.Failure == clusterfile.Broker) {
			causes = append(causes, Cause{
				PageCache, "Kafka acknowledges records from the page cache, and all brokers with a copy can lose power",
			})
		}
	case class.Replicas == 1:
		causes = append(causes, oneReplica(class))
	case class.MinISRLow == 1 && class.Struck < class.Replicas:
		causes = append(causes, Cause{
			MinISRIsOne, "min.insync.replicas=1: a leader whose followers lag acknowledges records that only it has",
		})
	default:
		causes = append(causes, sharedRack(class, class.MinISRLow))
	}
	switch {
	case class.Acks == clusterfile.AcksNone:
		causes = append(causes, Cause{NoAcks, "acks=0: a producer does not learn that a write has failed"})
	case class.Acks == clusterfile.AcksLeader && class.Replicas > 1 && !c.handsOver:
		causes = append(causes, Cause{
			LeaderAcks, "acks=1: the leader acknowledges a record before another replica has it",
		})
	}
	return causes
}

// stallCauses never names replica.lag.time.max.ms, because the controller takes a failed broker out of the ISR without
// waiting for that time.
func stallCauses(class Class) (causes []Cause) {
	minISR := min(class.MinISRHigh, class.Replicas)
	if class.Replicas-class.Struck >= minISR {
		return nil
	}
	if class.Replicas == 1 {
		return []Cause{oneReplica(class)}
	}
	if minISR == class.Replicas {
		causes = append(causes, Cause{MinISRIsFactor, fmt.Sprintf(
			"min.insync.replicas is at least the replication factor of %d, so every replica is needed", class.Replicas,
		)})
	}
	if class.Struck > 1 {
		causes = append(causes, sharedRack(class, minISR))
	}
	return causes
}

func sharedRack(class Class, minISR int) Cause {
	return Cause{ReplicasShareRack, fmt.Sprintf("%d of %d replicas are in one rack, and a write needs %d", class.Struck,
		class.Replicas, min(minISR, class.Replicas))}
}

func oneReplica(class Class) Cause {
	switch class.Internal {
	case metadata.OffsetsTopic:
		return Cause{InternalOneReplica, class.Internal + ", which holds the offsets of all groups, has one replica"}
	case metadata.TransactionsTopic:
		return Cause{InternalOneReplica, class.Internal + ", which holds the state of transactions, has one replica"}
	}
	return Cause{OneReplica, "the replication factor is 1"}
}

func quorumCause(c *Case) Cause {
	const consequence = "Without a majority, no leader is elected, no broker starts, and new producers can stall"
	if c.Voters < 3 {
		return Cause{TooFewVoters, fmt.Sprintf("the metadata is on only %d voter(s). %s", c.Voters, consequence)}
	}
	return Cause{VotersShareRack, fmt.Sprintf("%d of %d voters are in one rack. %s", c.LostVoters, c.Voters,
		consequence)}
}
