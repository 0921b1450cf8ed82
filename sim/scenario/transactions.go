package scenario

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// Transactions runs transactional clients.
type Transactions struct{ Base }

// Configure gives the broker small internal topics, whose markers expire quickly, and the plan's limits.
func (*Transactions) Configure(c *BrokerConfig) {
	c.SetGroupCoordinator()
	c.SetTransactionCoordinator()
	limits := c.Header.Transactions
	c.AbortedIndex = limits.AbortedIndex
	c.ProducerPageBytes = limits.PageBytes
	c.FirstProducerEpoch = limits.FirstEpoch
}

// SetTransactionCoordinator sets a small __transaction_state, whose tombstones expire quickly.
func (c *BrokerConfig) SetTransactionCoordinator() {
	c.Set("transaction.state.log.num.partitions", "2")
	c.Set("transaction.state.log.segment.bytes", "4096")
	c.Set("log.cleaner.delete.retention.ms", "20")
}

// StartFinalClients adds a client that reads the logs of the transactional clients with read_committed.
func (*Transactions) StartFinalClients(r *Run) {
	mayHang := r.Skips(property.HangingTransaction, waiver.Of(waiver.Damage))
	r.StartClient(workload.NewTxnReader(r.NextClientID(), r.Header(), mayHang))
}

// Attach delays some requests between the coordinators and the partitions of transactions.
func (*Transactions) Attach(r *Run) cluster.Hooks {
	odds := r.Header().Transactions.DelayOneIn
	return cluster.Hooks{OnPeerRequest: func(cl *cluster.Cluster, _ int, pc *cluster.PeerConn, _ event.Body) {
		if odds > 0 && cl.Phase() == cluster.PhaseChaos && pc.Connected() {
			maybeDelayRelay(cl, pc, odds)
		}
	}}
}

// maybeDelayRelay delays the response to the verification that pc has just sent, so that a marker can overtake it. Or
// it delays a marker and fails its connection, so that it arrives after its retry, during a later transaction.
func maybeDelayRelay(cl *cluster.Cluster, pc *cluster.PeerConn, odds int) {
	switch s := fault.NewRand(cl.Seed(), fault.StreamDelay, cl.Event()|1<<62).Seq(); {
	case !s.OneIn(odds):
	case pc.Lane() == peer.VerifyLane:
		pc.Clog(netsim.ToClient, cl.Now()+event.Time(s.Between(10, 400))*event.Millisecond)
	case pc.Lane() == peer.MarkerLane:
		pc.Clog(netsim.ToNode, cl.Now()+event.Time(s.LogBetween(100, 6000))*event.Millisecond)
		pc.Close()
	}
}

// MirrorTarget configures the target of a mirror, which stores its progress and the copied offsets in groups.
type MirrorTarget struct{ Base }

// Configure sets small internal topics.
func (*MirrorTarget) Configure(c *BrokerConfig) {
	c.SetGroupCoordinator()
	c.Set("transaction.state.log.num.partitions", "2")
	c.Set("transaction.state.log.segment.bytes", "4096")
}
