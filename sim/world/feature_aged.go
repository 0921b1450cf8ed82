package world

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
)

// agedFeature reports disk space as the server does, and suspends all hosts as the plan says (ADR 0109). It replaces
// the other features, whose configurations and limits suit runs of seconds.
type agedFeature struct {
	featureDefaults
	misconfigure func(*broker.Config) // see Options
	reportAt     event.Time
	next         int // index of the next suspension
}

// configure gives the coordinators few partitions and small segments, and makes the index of aborted transactions
// small enough to fill. It changes no lifetime.
func (f *agedFeature) configure(c *brokerSetup) {
	c.configureGroupCoordinator()
	c.set("transaction.state.log.num.partitions", "2")
	c.set("transaction.state.log.segment.bytes", "4096")
	c.AbortedIndex = 8
	c.FirstProducerEpoch = c.header.Aged.FirstEpoch
	if f.misconfigure != nil {
		f.misconfigure(c.Config)
	}
}

// agedConfig returns the server's default configuration, with the plan's sizes of journals and caches.
func (n *node) agedConfig(seed uint64) broker.Config {
	h, source := &n.w.plan.Header, rand.New(seed)
	c := broker.Production(source)
	c.Node, c.Quorum, c.Address, c.Replicas = event.NodeID(n.id), n.w.quorum, n.peerAddress(), 3
	c.Endpoints = []event.Endpoint{{Name: "PLAINTEXT", Host: fmt.Sprintf("node-%d", n.id), Port: 9092}}
	c.NewOffsetResolver, c.NewConverter, c.RebuildsShards = api.NewOffsetResolver, n.w.newConverter, true
	c.NewCodec = func() compact.Codec { return kafka.NewRecompressor() }
	c.SetShards(n.shards(), source)
	c.SetRetainAge(broker.RetainAge)
	c.SetScrub(broker.ScrubPeriod, broker.ScrubRate)
	brokertest.AllowAnyTimestamps(&c)
	c.SetDiskReserve(0)
	k := &h.Store
	for _, s := range append(pointersTo(c.Shards), &c.Metadata) {
		s.InFlight, s.ChunkSize, s.MaxChunks, s.MaxFrame, s.Reserve = k.InFlight, k.ChunkSize, k.MaxChunks, k.MaxFrame,
			k.Reserve
		s.WriteBehind, s.TailBytes, s.IndexInterval, s.Alloc = k.WriteBehind, k.TailBytes, k.IndexInterval, n.heap.alloc
	}
	featureOf[*agedFeature](n.w).configure(&brokerSetup{Config: &c, header: h, background: true})
	return c
}

// uptime returns the least reading of a monotonic clock.
func (w *World) uptime() event.Time {
	if x := w.plan.Header.Aged; x != nil {
		return event.Time(x.UptimeMs) * event.Millisecond
	}
	return 0
}

// chaosLimitsPassed reports whether the chaos phase must end although clients are unfinished.
func (w *World) chaosLimitsPassed() bool {
	h := &w.plan.Header
	if h.Aged != nil {
		return w.now > h.FaultsUntil+chaosTime
	}
	return w.event > cmp.Or(h.FaultEvents, chaosEvents) || w.now > chaosTime
}

func (f *agedFeature) afterEvent(w *World) {
	if w.now < f.reportAt {
		return
	}
	f.reportAt = w.now + event.LoadInterval
	if f.suspend(w) {
		return
	}
	size := w.plan.Header.Healing.DiskBytes
	for _, n := range w.nodes {
		if n.listening() && n.ready {
			dir := event.DirSpace{Shards: diskRef{n, allShards}.shards(), Size: size, Free: size - n.disk.Used()}
			n.workers[0].push(event.Event{
				Kind: event.KindMessage, To: event.MetadataManager, Body: &event.DiskSpace{Dirs: []event.DirSpace{dir}},
			})
		}
	}
}

// suspend begins the next suspension if it is due, and reports whether it did. It fails the run if the clients or the
// brokers do not come to rest.
func (f *agedFeature) suspend(w *World) bool {
	list := w.plan.Header.Aged.Suspensions[f.next:]
	if len(list) == 0 || w.now < list[0].From {
		return false
	}
	s := list[0]
	if w.now >= s.Until {
		f.next++
		return false
	}
	busy := slices.ContainsFunc(w.clients, func(c *client) bool { return c.NextDeadline() < s.Until || c.IsWaiting() })
	if busy || !w.allWritable() || !w.metadataConverged() || w.describeReplicaLag() != nil {
		if w.now > s.From+settleTime {
			w.Failf(property.Liveness, "the cluster has not come to rest within %d s: %s", settleTime/event.Second,
				w.describePending())
		}
		return false
	}
	f.next++
	f.reportAt = s.Until
	for _, n := range w.nodes {
		n.pause(&fault.Fault{For: s.Until - w.now})
	}
	w.trace.Note(w.event, w.now, 0, w.nodes[0].incarnation, "suspend", uint64(s.Until), 0, nil)
	return true
}
