package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// transactionFeature runs transactional clients.
type transactionFeature struct{ featureDefaults }

// configure gives the broker small internal topics, whose markers expire quickly, and the plan's limits.
func (*transactionFeature) configure(c *brokerSetup) {
	c.configureGroupCoordinator()
	c.configureTransactionCoordinator()
	limits := c.header.Transactions
	c.AbortedIndex = limits.AbortedIndex
	c.ProducerPageBytes = limits.PageBytes
	c.FirstProducerEpoch = limits.FirstEpoch
}

func (c *brokerSetup) configureTransactionCoordinator() {
	c.set("transaction.state.log.num.partitions", "2")
	c.set("transaction.state.log.segment.bytes", "4096")
	c.set("log.cleaner.delete.retention.ms", "20")
}

// startFinalClients adds a client that reads the logs of the transactional clients with read_committed.
func (*transactionFeature) startFinalClients(w *World) {
	mayHang := w.waivers.Covers(waiver.Of(waiver.Damage))
	w.startClient(workload.NewTxnReader(len(w.clients), &w.plan.Header, mayHang))
}

// maybeDelayRelay delays the response to the verification that pc has just sent, so that a marker can overtake it. Or
// it delays a marker and fails its connection, so that it arrives after its retry, during a later transaction.
func (pc *peerConn) maybeDelayRelay() {
	w, h := pc.n.w, &pc.n.w.plan.Header
	if h.Transactions == nil || h.Transactions.DelayOneIn <= 0 || w.phase != phaseChaos || pc.link == nil {
		return
	}
	switch s := fault.NewRand(h.Seed, fault.StreamDelay, w.event|1<<62).Seq(); {
	case !s.OneIn(h.Transactions.DelayOneIn):
	case pc.lane == peer.VerifyLane:
		pc.link.wire.Clog(netsim.ToClient, w.now+event.Time(s.Between(10, 400))*event.Millisecond)
	case pc.lane == peer.MarkerLane:
		pc.link.wire.Clog(netsim.ToNode, w.now+event.Time(s.LogBetween(100, 6000))*event.Millisecond)
		pc.client.Close(pc.n.now())
		pc.tick()
	}
}
