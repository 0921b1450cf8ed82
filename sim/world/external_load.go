package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/netsim"
)

// isBenchmark reports whether w measures brokers; see ExternalConfig.Benchmark.
func (w *World) isBenchmark() bool { return w.external != nil && w.external.cfg.Benchmark != nil }

// carriesLoad reports whether l belongs to a client of a benchmark.
func (l *link) carriesLoad() bool {
	_, isExternal := l.caller.(*Conn)
	return isExternal && l.node.w.isBenchmark()
}

// benchmarkConfig adds the identity and the memory of n to the caller's configuration.
func (n *node) benchmarkConfig(seed uint64) broker.Config {
	c := n.w.external.cfg.Benchmark(seed)
	c.Node, c.Rack, c.LogDirs = event.NodeID(n.id), n.w.plan.Header.RackOf(n.id), n.logDirs()
	c.Quorum, c.Address = n.w.quorum, n.peerAddress()
	c.Endpoints = []event.Endpoint{{Name: "PLAINTEXT", Host: fmt.Sprintf("node-%d", n.id), Port: 9092}}
	c.NewOffsetResolver, c.NewConverter = api.NewOffsetResolver, n.w.newConverter
	for _, s := range append(pointersTo(c.Shards), &c.Metadata) {
		s.Alloc = n.heap.alloc
	}
	return c
}

// NewLoad returns a load on the cluster, without any clients yet.
func (x *External) NewLoad() *load.Load { return load.New(loadTarget{x}) }

// loadTarget implements load.Cluster.
type loadTarget struct{ x *External }

func (t loadTarget) Now() event.Time        { return t.x.now }
func (t loadTarget) WallMs() int64          { return t.x.trueWallMs() }
func (t loadTarget) Image() *metadata.Image { return t.x.ledger.Image() }

func (t loadTarget) Dial(node event.NodeID, notify func()) load.Socket {
	if c := t.x.Dial(int(node), notify); c != nil {
		return loadSocket{c}
	}
	return nil
}

// loadSocket implements load.Socket.
type loadSocket struct{ *Conn }

func (s loadSocket) Full() bool { return s.link.wire.Waiting(netsim.ToNode) > 0 }

func (s loadSocket) Write(p []byte) {
	s.link.wire.Send(netsim.ToNode, s.x.now, p)
	s.x.scheduleArrivals(s.link)
}

func (s loadSocket) Read() []byte {
	p := s.in.Next(s.in.Len())
	if len(p) > 0 {
		s.x.scheduleArrivals(s.link)
	}
	return p
}
