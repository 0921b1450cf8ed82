package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
)

// Stats are the numbers of a cell at one moment.
type Stats struct {
	Shard    shard.Stats
	Metadata store.Stats // of the metadata store: zero but in cell 0
	// Healed is how often rot in the metadata log was found, and what the broker knows took its place. Frozen: the log takes no change any more.
	Healed uint64
	Frozen bool
	// Leads says that this broker is the active controller, Led that it knows one: of cell 0 too.
	Leads, Led bool
	// Image is what this broker knows of its cluster, for who has the time to go through it; nil while it knows nothing, and but in cell 0.
	Image *metadata.Image
}

// Stats are the cell's numbers now. It belongs to the cell's thread, like every method; it walks over nothing and changes nothing.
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

// Wounds grows whenever Wounded changes.
func (s *Stats) Wounds() uint64 { return s.Shard.Store.Wounds + s.Metadata.Wounds }

// Wounded lists what is damaged in the cell's shard, and in the metadata log: see shard.Wounded.
func (c *Worker) Wounded() []shard.Wounded {
	list := c.shard.Wounded()
	if c.home != nil && c.home.log != nil {
		for _, d := range c.home.log.Partition().Damaged() {
			list = append(list, shard.Wounded{Name: metadata.LogName, TP: metadata.LogTP(), Damage: d})
		}
	}
	return list
}
