package share

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// maxDeliveries caps share.delivery.count.limit, so that a count fits in a byte.
const maxDeliveries = 100

// group is a share group on this broker. It exists while it has sessions or partitions.
type group struct {
	manager    *Manager
	name       string
	principal  string // that opened the latest session; the memory of the partitions counts against it
	config     groupConfig
	sessions   map[string]*session // by member ID
	partitions map[event.TP]*partition
}

// groupConfig holds the group's configs as of the current image.
type groupConfig struct {
	lockMs          int32
	maxLocks        int64 // how far beyond the window's start an offset may be acquired for the first time
	deliveryLimit   int8
	backoffMs       int32 // before a redelivery; 0 for none
	maxBackoffMs    int32 // 0 if the backoff does not grow
	offsetReset     string
	readCommitted   bool
	mayRenew        bool
	deadLetterTopic string // "" if failed records are discarded
	copyRecords     bool   // a dead letter has the content of its record
}

// openGroup returns the named group, and creates it if necessary. The caller must then add a session or a partition.
func (m *Manager) openGroup(name string) *group {
	if g := m.groups[name]; g != nil {
		return g
	}
	g := &group{
		manager:    m,
		name:       name,
		config:     m.readGroupConfig(name),
		sessions:   map[string]*session{},
		partitions: map[event.TP]*partition{},
	}
	m.groups[name] = g
	return g
}

func (m *Manager) readGroupConfig(name string) groupConfig {
	number := func(key string) int32 {
		return m.image.GroupConfig(name, key, m.cfg.Settings.Int32(brokerDefaultPrefix+key))
	}
	text := func(key string) string { return m.image.Override(event.ResourceGroup, name, key) }
	return groupConfig{
		lockMs:          number(metadata.ShareLockDuration),
		maxLocks:        min(int64(number(metadata.ShareMaxLocks)), m.maxWindow()),
		deliveryLimit:   int8(min(number(metadata.ShareDeliveryLimit), maxDeliveries)),
		backoffMs:       m.image.GroupConfig(name, metadata.ShareBackoff, 0),
		maxBackoffMs:    m.image.GroupConfig(name, metadata.ShareMaxBackoff, 0),
		offsetReset:     cmp.Or(text(metadata.ShareOffsetReset), "latest"),
		readCommitted:   text(metadata.ShareIsolation) == "read_committed",
		mayRenew:        text(metadata.ShareRenew) != "false",
		deadLetterTopic: text(metadata.DeadLetterTopicName),
		copyRecords:     text(metadata.DeadLetterCopy) == "true",
	}
}

// dropIfUnused removes the group once its last session and its last partition are gone.
func (g *group) dropIfUnused() {
	m := g.manager
	if len(g.sessions) > 0 || len(g.partitions) > 0 {
		return
	}
	if m.groups[g.name] != g {
		invariant.Violated("SG-9: share group %s is removed twice", g.name)
	}
	delete(m.groups, g.name)

	if len(m.groups) == 0 && (m.sessions.Used() != 0 || m.memory.Used() != 0 || len(m.byConn) != 0) {
		invariant.Violated("SG-10: no share group is left, but %d sessions, %d bytes and %d connections are counted",
			m.sessions.Used(), m.memory.Used(), len(m.byConn))
	}
}

func (g *group) sortedPartitions() []*partition {
	return slices.SortedFunc(maps.Values(g.partitions), func(a, b *partition) int { return a.tp.Compare(b.tp) })
}

// onImage reads the group's configs again, and drops the partitions whose leader epoch has ended.
func (g *group) onImage() {
	config := g.manager.readGroupConfig(g.name)
	changed := config != g.config
	g.config = config

	for _, p := range g.sortedPartitions() {
		switch {
		case p.epochEnded():
			p.drop()
		case changed:
			// Another isolation level or limit may make records available without a change of the log.
			p.unwatch()
			if p.loaded() {
				p.limitDelays()
			}
		}
	}
}

func (c *groupConfig) lockDuration() event.Time { return event.Time(c.lockMs) * event.Millisecond }

// afterRelease returns the next status of an acquired offset that its consumer did not process.
func (g *group) afterRelease(s status) status {
	c := &g.config
	if s.state != acquired {
		invariant.Violated("SG-6: an offset in state %d is released", s.state)
	}
	atLimit := s.deliveries >= c.deliveryLimit
	if mutant.Enabled(mutant.ShareLimitIgnored) {
		atLimit = false
	}
	if atLimit {
		return c.afterFailure(s, exhausted)
	}
	if backoff := c.backoff(s.deliveries); backoff > 0 {
		return status{state: delayed, deliveries: s.deliveries, until: g.manager.now + backoff}
	}
	return status{state: available, deliveries: s.deliveries}
}

// afterFailure returns the next status of an offset that must not be delivered again. cause is rejected or exhausted.
func (c *groupConfig) afterFailure(s status, cause state) status {
	if c.deadLetterTopic == "" {
		return status{state: finished}
	}
	return status{state: cause, deliveries: s.deliveries}
}

// isolationLimit limits how many records of a batch are delivered together once they have used half of their
// deliveries. The number halves each time and ends at one, so a record that crashes its consumers does not exhaust its
// neighbors. isolate is false if there is no limit yet.
func (c *groupConfig) isolationLimit(deliveries int8, batchOffsets int64) (limit int64, isolate bool) {
	threshold := max((c.deliveryLimit+1)/2, 2)
	switch {
	case deliveries < threshold:
		return 0, false
	case deliveries >= c.deliveryLimit-1:
		return 1, true
	default:
		halvings := deliveries - threshold + 1
		return max(batchOffsets>>halvings, 1), true
	}
}
