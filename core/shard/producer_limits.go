package shard

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/log/producer"
)

// producerLimits decides whether a leader accepts a new producer ID. It never evicts another producer to
// make room, because a retry of that producer could then be appended twice.
type producerLimits struct {
	perPartition int
	owned        fair.Pool     // producers with an owner, in all partitions; a Limit of 0 means none
	shortage     fair.Shortage // the latest refusal for perPartition
}

func newProducerLimits(c ProducerConfig) producerLimits {
	return producerLimits{perPartition: c.Limit, owned: fair.Pool{Limit: c.MaxBytes / producer.OwnedBytes}}
}

// refusal returns why p cannot take a batch of w with the given producer ID, or "" if it can.
func (l *producerLimits) refusal(p *partition, w *pendingProduce, id int64) string {
	table := p.Producers()
	if id < 0 || table.Has(id) {
		return ""
	}
	const remedy = "reuse producers, raise the limit or lower producer.id.expiration.ms"
	if room, held := p.owners.Room(table, l.perPartition, w.share, w.principal); room < 1 {
		l.shortage.Record(w.principal, int64(l.perPartition), int64(table.Len()), held)
		if table.Len() >= l.perPartition {
			return fmt.Sprintf("the partition has reached max.producer.ids.per.partition (%d): %s",
				l.perPartition, remedy)
		}
		return fmt.Sprintf("%s has reached its share (%s) of max.producer.ids.per.partition (%d): %s",
			w.principal, fair.ShareConfig, l.perPartition, remedy)
	}
	if l.owned.Limit > 0 && !l.owned.Admit(w.share, w.principal, 1) {
		return fmt.Sprintf("the client has %d of the %d producer IDs that memory.max.bytes allows in a shard, and "+
			"%d are in use: %s", l.owned.Held(w.principal), l.owned.Limit, l.owned.Used(), remedy)
	}
	return ""
}

// ProducerShortages returns the latest refusals of a producer ID for the limit of the shard, and of a partition.
func (s *Shard) ProducerShortages() (shard, partition fair.Shortage) {
	return s.producerLimits.owned.Shortage, s.producerLimits.shortage
}

// pruneOwners releases the producers that a partition's table no longer holds.
func (s *Shard) pruneOwners(tp event.TP) {
	if p := s.partitions[tp]; p != nil {
		p.owners.Prune(p.Producers(), &s.producerLimits.owned)
	}
}
