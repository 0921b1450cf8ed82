package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// describeSizes serves a shard's part of DescribeLogDirs.
func describeSizes(s *Shard, m *event.ShardDescribeSizes, out *event.Buf) event.Body {
	if s.readOnly {
		return &event.ShardDescribedSizes{Failed: true}
	}
	reply, wanted := &event.ShardDescribedSizes{}, make(map[event.TP]bool, len(m.TP))
	for _, tp := range m.TP {
		wanted[tp] = true
	}
	out.Touch(len(s.partitions))
	reply.Held = event.HeldSpace{Preallocated: s.store.PreallocatedBytes(), Reserved: s.store.ReservedBytes()}
	for _, sp := range s.store.Partitions() {
		p := s.partitions[sp.TP()]
		if p == nil || (!m.All || p.deleted) && !wanted[p.TP()] {
			continue
		}
		reply.Replicas = append(reply.Replicas, event.ReplicaSize{
			PartitionNamed: event.PartitionNamed{Name: p.Name(), Partition: p.TP().Partition}, Bytes: p.localBytes(),
			Traffic: p.traffic.rates, Future: p.isFuture(),
		})
	}
	return reply
}

// localBytes returns the size of the segments of p.
func (p *partition) localBytes() (bytes int64) {
	segments := p.Log().Segments()
	for i := range segments {
		bytes += segments[i].Size
	}
	return bytes
}

// ReplicaBytes is the size of the segments of one replica.
type ReplicaBytes struct {
	Topic event.UUID
	Bytes int64
}

// sizeMeter measures all replicas for the metrics, a limited number at a time.
type sizeMeter struct {
	next     int            // index into the store's partitions
	partial  []ReplicaBytes // of the current pass
	complete []ReplicaBytes // of the last pass; never modified
}

func (m *sizeMeter) measure(s *Shard, limit int) {
	all := s.store.Partitions()
	for end := min(m.next+limit, len(all)); m.next < end; m.next++ {
		if p := s.partitions[all[m.next].TP()]; p != nil {
			m.partial = append(m.partial, ReplicaBytes{p.TP().Topic, p.localBytes()})
		}
	}
	if m.next >= len(all) {
		*m = sizeMeter{complete: m.partial}
	}
}

// trashMeter measures the replicas of deleted topics without visiting the others.
type trashMeter struct {
	partitions []*partition // includes all whose topics are deleted
	bytes      int64        // as of the last measurement
}

func (m *trashMeter) add(p *partition) { m.partitions = append(m.partitions, p) }

// measure forgets the partitions that were restored or are no longer hosted, and adds up the sizes of the rest.
func (m *trashMeter) measure(hosted map[event.TP]*partition) {
	m.partitions = slices.DeleteFunc(m.partitions, func(p *partition) bool { return !p.deleted || hosted[p.TP()] != p })
	m.bytes = 0
	for _, p := range m.partitions {
		m.bytes += p.localBytes()
	}
}
