package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// configureTransactions gives the broker small internal topics, whose markers expire quickly, and the plan's limits.
func configureTransactions(c *broker.Config, h *fault.Header) {
	limits := h.Transactions
	c.Configs = append(append(c.Configs, groupConfigs(h, false)...),
		event.ConfigEntry{Key: "transaction.state.log.num.partitions", Value: "2"},
		event.ConfigEntry{Key: "transaction.state.log.segment.bytes", Value: "4096"},
		event.ConfigEntry{Key: "log.cleaner.delete.retention.ms", Value: "20"})
	c.AbortedIndex, c.ProducerPageBytes, c.FirstProducerEpoch = limits.AbortedIndex, limits.PageBytes, limits.FirstEpoch
}

// MayHaveLostData reports whether damage or an unclean election excuses the loss of committed records in any partition.
func (w *World) MayHaveLostData() bool {
	return w.Damaged() || len(w.uncleanElected)+len(w.autoElected) > 0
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
