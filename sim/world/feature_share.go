package world

import (
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// shareFeature runs the members of a share group.
type shareFeature struct {
	featureDefaults
	final     *workload.Client // nil before the read phase
	lowestLag int64            // that final has seen
}

func (*shareFeature) configure(c *brokerSetup) {
	c.configureGroupCoordinator()
	c.configureShareGroups()
	limits := c.header.Share
	c.setInt("group."+metadata.ShareMaxLocks, int64(limits.Locks))
	c.ShareBytes = limits.Memory * int64(len(c.Shards))
}

// configureShareGroups sets short locks and sessions, and a low delivery limit.
func (c *brokerSetup) configureShareGroups() {
	c.setInt("group."+metadata.ShareDeliveryLimit, int64(c.header.ShareDeliveries()))
	c.setInt("group."+metadata.ShareLockDuration, workload.ShareLockMs)
	c.setInt("group."+metadata.ShareSessionTimeout, int64(c.header.ShareSession()))
}

// startFinalClients adds a consumer that drains the group and reads its dead letters.
func (f *shareFeature) startFinalClients(w *World) {
	source := w.plan.Header.Topics[0].Name
	state, _ := GroupPartition(w.ledger.Image(), workload.ShareGroup)
	mayHang := w.hasOpenTransaction(source)
	for _, p := range w.ledger.Partitions() {
		needed := p.Name == source || p.TP == state || p.Name == workload.DeadLetterTopic ||
			mayHang && p.Name == metadata.TransactionsTopic
		if needed && w.waivers.Skips("share-drain", waiver.Of(waiver.Damage).In(p.TP)) {
			return // The group's lag may never reach 0.
		}
	}
	f.final = workload.NewFinalShareConsumer(len(w.clients), &w.plan.Header)
	f.lowestLag = f.final.ShareLag()
	w.startClient(f.final)
}

// hasOpenTransaction reports whether a topic has committed batches of a transaction, but not its marker.
func (w *World) hasOpenTransaction(topic string) bool {
	for _, p := range w.ledger.Partitions() {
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

// afterEvent restarts the limits of the read phase whenever the group's lag reaches a new low. Records that are close
// to their delivery limit are delivered one at a time, each with two replicated writes, so the time to drain the group
// grows with the number of records and the network's latency. A group that is stuck still exceeds the limits.
func (f *shareFeature) afterEvent(w *World) {
	if f.final != nil && f.final.ShareLag() < f.lowestLag {
		f.lowestLag = f.final.ShareLag()
		w.restartPhaseLimits()
	}
}

// ShareDrained reports whether a final consumer has drained the share group. The plan must have one.
func (w *World) ShareDrained() bool {
	final := featureOf[*shareFeature](w).final
	return final != nil && final.Done()
}
