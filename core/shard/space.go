package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// spaceMonitor tells the metadata manager that the disk stays full, so that it purges deleted topics, and
// tells the leaders, so that they hand over. It also exchanges shortages with the other shards of the disk.
type spaceMonitor struct {
	reportAt  event.Time // 0 while the store has space
	announced event.Shortage
	cleaner   event.Shortage   // total while the cleaner needs the space of the reserves
	neighbors []event.Shortage // by shard; nil until one has announced a shortage
}

// fullGrace is how long a store must be full before it is reported. A store needs a second to recover from one failed
// write, even if space is free again at once.
const fullGrace = 2 * event.Second

func (m *spaceMonitor) deadline() event.Time {
	if m.reportAt == 0 {
		return event.Never
	}
	return m.reportAt
}

func (m *spaceMonitor) run(s *Shard, out *event.Buf) {
	switch {
	case !s.store.Full():
		m.reportAt = 0
		s.replicas.SetStaysFull(false)
	case m.reportAt == 0:
		m.reportAt = s.now + fullGrace
	case s.now >= m.reportAt:
		m.reportAt = s.now + fullGrace/4
		s.replicas.SetStaysFull(true)
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.DiskFull{})
	}
}

// announceShortage tells the other shards of the disk if the shortage of the store or the cleaner has changed.
func (m *spaceMonitor) announceShortage(s *Shard, out *event.Buf) {
	cleaner := event.ShortageNone
	if s.cleaner.needsReserves && s.store.State() == store.Ready {
		cleaner = event.ShortageTotal
	}
	if cleaner != m.cleaner {
		m.cleaner = cleaner
		m.onShortageChanged(s, s.cfg.Store.Machine.Index, cleaner) // The shard's own store must make room too.
	}
	shortage := max(s.store.Shortage(), cleaner)
	if shortage == m.announced {
		return
	}
	m.announced = shortage
	for _, i := range s.cfg.DiskShards {
		if to := (event.Machine{Role: event.RoleShard, Index: uint8(i)}); to != s.cfg.Store.Machine {
			out.SendMachine(to, event.RequestID{}, &event.ShortageChanged{Shortage: shortage})
		}
	}
}

func (m *spaceMonitor) onShortageChanged(s *Shard, from uint8, shortage event.Shortage) {
	if m.neighbors == nil {
		m.neighbors = make([]event.Shortage, s.cfg.Shards)
	}
	m.neighbors[from] = shortage
	s.store.SetNeighborShortage(slices.Max(m.neighbors))
}
