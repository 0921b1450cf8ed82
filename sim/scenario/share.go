package scenario

import (
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/workload"
)

// ShareGroup runs the members of a share group.
type ShareGroup struct {
	Base
	final *workload.Client // nil before the read phase
	lag   int64            // that final has last seen
}

// Configure implements Scenario.
func (*ShareGroup) Configure(c *BrokerConfig) {
	c.SetGroupCoordinator()
	c.SetShareGroups()
	limits := c.Header.Share
	c.SetInt("group."+metadata.ShareMaxLocks, int64(limits.Locks))
	c.ShareBytes = limits.Memory * int64(len(c.Shards))
}

// SetShareGroups sets short locks and sessions, and a low delivery limit.
func (c *BrokerConfig) SetShareGroups() {
	c.SetInt("group."+metadata.ShareDeliveryLimit, int64(c.Header.ShareDeliveries()))
	c.SetInt("group."+metadata.ShareLockDuration, workload.ShareLockMs)
	c.SetInt("group."+metadata.ShareSessionTimeout, int64(c.Header.ShareSession()))
}

// StartFinalClients adds a consumer that drains the group and reads its dead letters.
func (sc *ShareGroup) StartFinalClients(r *Run) {
	source := r.Header().Topics[0].Name
	state, _ := cluster.GroupPartition(r.Ledger().Image(), workload.ShareGroup)
	mayHang := hasOpenTransaction(r.Ledger().Partitions(), source)
	for _, p := range r.Ledger().Partitions() {
		needed := p.Name == source || p.TP == state || p.Name == workload.DeadLetterTopic ||
			mayHang && p.Name == metadata.TransactionsTopic
		if needed && r.Skips(property.ShareOutcome, p.Damage()) {
			return // The group's lag may never reach 0.
		}
	}
	sc.final = workload.NewFinalShareConsumer(r.NextClientID(), r.Header())
	r.StartClient(sc.final)
}

// hasOpenTransaction reports whether a topic has committed batches of a transaction, but not its marker.
func hasOpenTransaction(partitions []*ledger.Partition, topic string) bool {
	for _, p := range partitions {
		open := map[int64]bool{} // by producer ID; never iterated
		for _, b := range p.BranchAt(p.LeaderEpoch).Committed {
			if b.Header.Control() {
				delete(open, b.Header.ProducerID())
			} else if b.Header.Transactional() {
				open[b.Header.ProducerID()] = true
			}
		}
		if p.Name == topic && len(open) > 0 {
			return true
		}
	}
	return false
}

// Step makes the group's lag a part of the goal of the read phase.
func (sc *ShareGroup) Step(r *Run) {
	if sc.final != nil && sc.final.ShareLag() != sc.lag {
		sc.lag = sc.final.ShareLag()
		r.Approach("share lag", sc.lag)
	}
}

// Drained reports whether a final consumer has drained the share group.
func (sc *ShareGroup) Drained() bool { return sc.final != nil && sc.final.Done() }
