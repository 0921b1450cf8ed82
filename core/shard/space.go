package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// spaceMonitor tells the metadata manager that the disk stays full, so that it purges deleted topics.
type spaceMonitor struct {
	reportAt event.Time // 0 while the store has space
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

func (m *spaceMonitor) run(now event.Time, s *store.Store, out *event.Buf) {
	switch {
	case !s.Full():
		m.reportAt = 0
	case m.reportAt == 0:
		m.reportAt = now + fullGrace
	case now >= m.reportAt:
		m.reportAt = now + fullGrace/4
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.DiskFull{})
	}
}
