// Package trash decides which deleted topics are purged early, when the trash has too many partitions or a disk needs
// their space. The principal that holds most of the scarce resource loses its oldest topic first, so that no client
// can purge the topics of others by deleting its own (docs/internals/design/recovery.md#the-trash).
package trash

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Sizes holds the measured sizes of partitions in the trash, in bytes. The zero value is empty.
type Sizes struct {
	bytes map[deletedPartition]int64 // never iterated
}

// deletedPartition is a partition since one deletion of its topic. An undeletion lets it receive records again.
type deletedPartition struct {
	tp        event.TP
	deletedMs int64
}

// Record remembers those of the measured partitions that are in the trash of im. It ignores a measurement from
// before the last deletion, because the partition may have received its first records in between.
func (s *Sizes) Record(im *metadata.Image, measured []event.PartitionLoad) {
	for _, p := range measured {
		if t, stored := im.StoredPartition(p.TP); stored != nil && t.IsDeleted() && p.DeletedMs == t.DeletedMs {
			if s.bytes == nil {
				s.bytes = map[deletedPartition]int64{}
			}
			s.bytes[deletedPartition{p.TP, p.DeletedMs}] = p.Bytes
		}
	}
}

// Keep forgets all but the given topics. The caller calls it whenever the trash may have lost one.
func (s *Sizes) Keep(topics []*metadata.Topic) {
	old := s.bytes
	if len(old) == 0 {
		return
	}
	s.bytes = map[deletedPartition]int64{}
	for _, t := range topics {
		for p := range t.Partitions() {
			key := deletedPartition{t.TP(p.Number), t.DeletedMs}
			if bytes, ok := old[key]; ok {
				s.bytes[key] = bytes
			}
		}
	}
}

// Of returns the size of a partition of t, or 0 and false if it has not been measured.
func (s *Sizes) Of(t *metadata.Topic, p *metadata.Partition) (bytes int64, measured bool) {
	bytes, measured = s.bytes[deletedPartition{t.TP(p.Number), t.DeletedMs}]
	return bytes, measured
}

// Emptiness reports whether t has no records, also in remote storage, and whether the measurements decide that.
func (s *Sizes) Emptiness(t *metadata.Topic) (empty, known bool) {
	known = true
	for p := range t.Partitions() {
		bytes, measured := s.Of(t, p)
		if bytes > 0 || p.Tier.Start < p.Tier.End {
			return false, true
		}
		known = known && measured
	}
	return known, known
}

// Entry is a deleted topic with the amount of a resource that it holds.
type Entry struct {
	Topic  *metadata.Topic
	Amount int64
	// held is Amount plus the amounts of the later topics of the same principal.
	held int64
}

// Order sorts entries, which must be oldest first, into the order in which they are purged.
func Order(entries []Entry) {
	held := map[uint64]int64{} // by principal; never iterated
	for i := len(entries) - 1; i >= 0; i-- {
		e := &entries[i]
		held[e.Topic.Deleter] += e.Amount
		e.held = held[e.Topic.Deleter]
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(b.held, a.held) })
}

// Excess returns the topics to purge so that at most limit partitions remain. topics must be oldest first. Empty ones
// go first. One topic may stay beyond the limit, if it is the last of its principal: a topic of any size can then be
// undeleted, and deleting it displaces nothing of other principals.
func Excess(topics []*metadata.Topic, limit int64, sizes *Sizes) (purged []*metadata.Topic) {
	excess := Partitions(topics) - limit
	var entries []Entry
	for _, t := range topics {
		if empty, _ := sizes.Emptiness(t); empty && excess > 0 {
			purged = append(purged, t)
			excess -= int64(t.Count())
		} else {
			entries = append(entries, Entry{Topic: t, Amount: int64(t.Count())})
		}
	}
	Order(entries)
	spared := false
	for _, e := range entries {
		switch {
		case excess <= 0:
			return purged
		case !spared && e.held == e.Amount:
			spared = true
		default:
			purged = append(purged, e.Topic)
		}
		excess -= e.Amount
	}
	return purged
}

// Partitions returns the number of partitions of the topics.
func Partitions(topics []*metadata.Topic) (n int64) {
	for _, t := range topics {
		n += int64(t.Count())
	}
	return n
}
