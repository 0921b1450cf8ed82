package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
)

// Stats is a snapshot of a worker's statistics. All fields but Shard are set only in worker 0.
type Stats struct {
	Shard    shard.Stats
	Metadata store.Stats
	// MetadataRepairs counts the times that a snapshot repaired metadata log corruption. MetadataReadOnly is set if
	// the log accepts no more appends.
	Healed uint64
	Frozen bool
	// IsController is set on the active controller; HasController is set if this broker knows of one.
	Leads, Led bool
	// Image is the current immutable metadata image, or nil early in startup.
	Image *metadata.Image
}

// Stats returns the worker's statistics without scanning or modifying any state. Call it on the worker's thread.
func (c *Worker) Stats() Stats {
	s := Stats{Shard: c.shard.Stats()}
	if c.home != nil {
		s.Metadata, s.Healed, s.Frozen, s.Image = c.home.store.Stats(), c.home.healed, c.home.frozen, c.home.image
		if l := c.home.log; l != nil {
			_, s.Leads = l.Leads()
			s.Led = l.Leader().Node != event.NoNode
		}
	}
	return s
}

// DamageVersion returns a counter that increases whenever the result of Worker.Damaged changes.
func (s *Stats) Wounds() uint64 { return s.Shard.Store.Wounds + s.Metadata.Wounds }

// Damaged lists the damaged ranges in the worker's shard and, for worker 0, in the metadata log.
func (c *Worker) Wounded() []shard.Wounded {
	list := c.shard.Wounded()
	if c.home != nil && c.home.log != nil {
		for _, d := range c.home.log.Partition().Damaged() {
			list = append(list, shard.Wounded{Name: metadata.LogName, TP: metadata.LogTP(), Damage: d})
		}
	}
	return list
}
