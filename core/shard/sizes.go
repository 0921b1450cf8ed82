package shard

import "github.com/highwater-log/highwater/core/event"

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
	for _, sp := range s.store.Partitions() {
		p := s.partitions[sp.TP()]
		if p == nil || (!m.All || p.deleted) && !wanted[p.tp] {
			continue
		}
		reply.Replicas = append(reply.Replicas, event.ReplicaSize{
			PartitionNamed: event.PartitionNamed{Name: p.name, Partition: p.tp.Partition}, Bytes: p.localBytes(),
			Traffic: p.traffic.rates, Future: p.isFuture(),
		})
	}
	return reply
}

// localBytes returns the size of the segments of p.
func (p *partition) localBytes() (bytes int64) {
	segments := p.log.Log().Segments()
	for i := range segments {
		bytes += segments[i].Size
	}
	return bytes
}
