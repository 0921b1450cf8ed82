package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/fault"
)

// addressExchange is the latest fault.DoExchangeAddresses of a node.
type addressExchange struct {
	with  *node      // has the address that the node's name resolves to
	until event.Time // when the name is corrected
}

// exchangeAddresses kills n and another node, and restarts each at the other's address.
func (n *node) exchangeAddresses(f *fault.Fault) {
	cl := n.cl
	other := cl.nodes[(n.id+1+int(f.Seed%uint64(max(1, len(cl.nodes)-1))))%len(cl.nodes)]
	n.exchange = addressExchange{with: other, until: cl.now + f.For}
	other.exchange = addressExchange{with: n, until: cl.now + f.For}
	for _, moved := range []*node{other, n} {
		if seed := rand.Mix2(f.Seed, uint64(moved.id)); moved.up && (moved == n || moved.halted == 0) {
			moved.crash(&fault.Fault{Do: fault.DoKill, Seed: seed, For: event.Time(seed%200) * event.Millisecond})
		}
	}
}

// reachedAs returns the node that a connection to the name of n reaches.
func (n *node) reachedAs() *node {
	if n.cl.now < n.exchange.until {
		return n.exchange.with
	}
	return n
}
