package broker

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
)

// Stats is a snapshot of a worker's statistics. The fields from Metadata on are set only in worker 0.
type Stats struct {
	Shard     shard.Stats
	Shortages [poolCount]fair.Shortage // indexed by Pool
	// LoadFailure is why a group or transaction coordinator cannot replay its partition, or "".
	LoadFailure string
	Metadata    store.Stats
	// MetadataRepairs counts the times that a snapshot repaired metadata log corruption. MetadataReadOnly is set if
	// the log accepts no more appends.
	MetadataRepairs  uint64
	MetadataReadOnly bool
	Reopen           ReopenStatus
	// IsController is set on the active controller; HasController is set if this broker knows of one.
	IsController, HasController bool
	// Controller is the quorum's epoch and leader, and Voters its immutable voter set. Early in startup, the leader is
	// unknown and the set is empty.
	Controller event.Leader
	Voters     []event.Voter
	// AwaitsVote is set while this broker is a voter whose new directory has not replaced its old one.
	AwaitsVote bool
	// RolledBack is set if this process has started on a copy of its stores from before the previous start.
	RolledBack bool
	// Image is the current immutable metadata image, or nil early in startup.
	Image *metadata.Image
	// Mirrors is immutable, and nil if the cluster has no active mirror.
	Mirrors *mirror.Stats
	// Healing is nil except on the active controller. HealingActions counts its actions since it was elected.
	Healing        *event.HealingStatus
	HealingActions uint64
}

// Stats returns the worker's statistics without scanning or modifying any state. Call it on the worker's thread.
func (w *Worker) Stats() Stats {
	s := Stats{Shard: w.shard.Stats(), Shortages: w.shortages()}
	s.LoadFailure = cmp.Or(w.groups.LoadFailure(), w.txns.LoadFailure())
	if w.mirrors != nil {
		s.Mirrors = w.mirrors.Stats()
	}
	if w.manager != nil {
		s.Metadata, s.MetadataRepairs, s.MetadataReadOnly, s.Image = w.manager.store.Stats(), w.manager.repairs,
			w.manager.readOnly,
			w.manager.image
		s.Healing, s.HealingActions = w.manager.active.Healing()
		s.Reopen = w.manager.failures.status
		s.RolledBack = w.manager.rolledBack
		s.Controller = event.UnknownLeader()
		if l := w.manager.log; l != nil {
			s.Controller, s.Voters = l.Leader(), l.Voters()
			s.AwaitsVote = w.manager.awaitsVote()
			_, s.IsController = l.Leads()
			s.HasController = l.Leader().Node != event.NoNode
		}
	}
	return s
}

// DamageVersion returns a counter that increases whenever the result of Worker.Damaged changes.
func (s *Stats) DamageVersion() uint64 { return s.Shard.Store.DamageChanges + s.Metadata.DamageChanges }

// Damaged lists the damaged ranges in the worker's shard and, for worker 0, in the metadata log.
func (w *Worker) Damaged() []replication.DamagedRange {
	list := w.shard.DamagedRanges()
	if w.manager != nil && w.manager.log != nil {
		for _, d := range w.manager.log.Partition().Damaged() {
			list = append(list, replication.DamagedRange{Name: metadata.LogName, TP: metadata.LogTP(), Damage: d})
		}
	}
	return list
}
