package metadata

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// SnapshotCursor is a position in the sequence returned by Image.Records. The zero value is the start.
type SnapshotCursor struct {
	part      int   // partFeatures to partPIDs
	item      entry // position within the part
	partition entry // position within a topic, once its TopicRecord was returned
	inside    bool
}

// entry is a position in a sorted map.
type entry struct{ leaf, at int }

// entry returns the key and value at e, and the next position. ok is false at the end.
func (s *sorted[K, V]) entry(e entry) (k K, v V, next entry, ok bool) {
	if e.leaf == len(s.spine) {
		return k, v, e, false
	}
	l := s.spine[e.leaf]
	next = (entry{e.leaf, e.at + 1})
	if next.at == len(l.keys) {
		next = entry{e.leaf + 1, 0}
	}
	return l.keys[e.at], l.vals[e.at], next, true
}

// Records returns about n snapshot records starting at from, and the cursor for the next call; it returns none at the
// end. Applying all of them to an empty image with Edit.ApplySnapshotRecord rebuilds im. The image is immutable, so
// the calls may be spread over time.
func (im *Image) Records(from SnapshotCursor, n int) (records []Record, next SnapshotCursor) {
	records = make([]Record, 0, min(n, 64))
	for next = from; len(records) < n && next.part <= partPIDs; {
		extended, after, ok := im.appendRecords(records, next)
		if !ok {
			next = SnapshotCursor{part: next.part + 1}
			continue
		}
		records, next = extended, after
	}
	return records, next
}

// The parts of a snapshot, ordered so that records only refer to earlier ones.
const (
	partFeatures = iota
	partBrokers
	partMirrors
	partBackups
	partTopics
	partConfigs
	partCredentials
	partACLs
	partQuotas
	partPurges
	partQuorumGoal
	partRemovedIDs
	partPIDs
)

// appendRecords appends the records of the item at the cursor. At the end of the part, ok is false and the caller must
// ignore the other results.
func (im *Image) appendRecords(records []Record, at SnapshotCursor) (_ []Record, next SnapshotCursor, ok bool) {
	next = at
	switch at.part {
	case partFeatures:
		name, level, after, ok := im.features.entry(at.item)
		next.item = after
		return append(records, &FeatureLevelRecord{Name: name, Level: level}), next, ok
	case partBrokers:
		_, b, after, ok := im.brokers.entry(at.item)
		next.item = after
		if !ok {
			return nil, next, false
		}
		return append(records, b.record()), next, true
	case partMirrors:
		_, m, after, ok := im.mirrors.entry(at.item)
		next.item = after
		if !ok {
			return nil, next, false
		}
		return append(records, m.records()...), next, true
	case partBackups:
		next.item.at++
		ok = im.backup != event.BackupStatus{} && at.item.at == 0
		return append(records, new(BackupRecord(im.backup))), next, ok
	case partTopics:
		_, t, after, ok := im.topics.entry(at.item)
		switch {
		case !ok:
			return nil, next, false
		case !at.inside:
			next.inside = true
			return append(records, t.records()...), next, true
		}
		_, p, more, ok := t.partitions.entry(at.partition)
		if !ok {
			return records, SnapshotCursor{part: at.part, item: after}, true
		}
		next.partition = more
		records = append(records, im.partitionRecord(t, p))
		if p.Tier.Version > 0 {
			records = append(records, &TierRecord{TP: event.TP{Topic: t.ID, Partition: p.Number}, State: p.Tier})
		}
		if p.SpreadGoal > 0 {
			records = append(records, &SpreadGoalRecord{TP: t.TP(p.Number), Spread: p.SpreadGoal})
		}
		return records, next, true
	case partQuorumGoal:
		next.item.at++
		ok = len(im.quorumGoal.Voters)+len(im.quorumGoal.Removed) > 0 && at.item.at == 0
		return append(records, new(QuorumGoalRecord(im.quorumGoal))), next, ok
	case partPurges:
		id, _, after, ok := im.purges.entry(at.item)
		next.item = after
		return append(records, &PurgeRecord{Topic: id, Pending: true}), next, ok
	case partRemovedIDs:
		word, bits, after, ok := im.removedIDs.entry(at.item)
		next.item = after
		return append(records, &RemovedIDsRecord{Word: word, Bits: bits}), next, ok
	case partCredentials:
		_, c, after, ok := im.credentials.entry(at.item)
		next.item = after
		if mutant.Enabled(mutant.CredentialNotInSnapshot) {
			ok = false
		}
		return append(records, c), next, ok
	case partACLs:
		_, r, after, ok := im.aclIDs.entry(at.item)
		next.item = after
		if mutant.Enabled(mutant.ACLNotInSnapshot) {
			ok = false
		}
		return append(records, r), next, ok
	case partQuotas:
		_, r, after, ok := im.quotas.entry(at.item)
		next.item = after
		if mutant.Enabled(mutant.QuotaNotInSnapshot) {
			ok = false
		}
		return append(records, r), next, ok
	case partConfigs:
		of, entries, after, ok := im.configs.entry(at.item)
		next.item = after
		for _, e := range entries {
			records = append(records, &ConfigRecord{Type: of.kind, Name: of.name, Key: e.Key, Value: e.Value})
		}
		return records, next, ok
	}
	next.item.at++
	ok = im.nextPID > 0 && at.item.at == 0
	return append(records, &ProducerIDsRecord{Broker: event.NoNode, Epoch: -1, Next: im.nextPID}), next, ok
}

func (t *Topic) records() []Record {
	records := []Record{&TopicRecord{Name: t.Name, ID: t.ID}}
	if t.firstName != "" {
		records = append(records, t.NameRecord(t.ClientName(), t.DeletedMs))
	}
	if t.autoCreated {
		records = append(records, &AutoCreatedRecord{Topic: t.ID})
	}
	if t.fence != nil {
		records = append(records, new(FenceRecord(*t.fence)))
	}
	if t.origin != nil {
		records = append(records, &OriginRecord{Topic: t.ID, Origin: *t.origin, Copy: t.Copy})
	}
	return records
}

func (b *Broker) record() Record {
	return &RegisterBrokerRecord{
		Broker: b.Node, Epoch: b.Epoch, Incarnation: b.Incarnation, Endpoints: b.Endpoints, Features: b.Features,
		Rack: b.Rack, Fenced: b.Fenced, InControlledShutdown: b.InControlledShutdown, Directories: b.Directories,
		Offline: b.Offline, Slow: b.Slow, Layout: b.Layout,
	}
}

func (im *Image) partitionRecord(t *Topic, p *Partition) Record {
	r := &PartitionRecord{
		Partition: p.Number, Topic: t.ID, Replicas: p.Replicas, ISR: p.ISR, Removing: p.Removing, Adding: p.Adding,
		Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, Directories: p.Directories,
		ELR: p.ELR, LastELR: p.LastELR, Truncation: p.Truncation, Cause: p.Cause, UncleanEpoch: p.UncleanEpoch,
		Handover: p.Handover, AwaitsISR: p.AwaitsISR, Diverged: p.Diverged,
	}
	if p.Recovering {
		r.Recovering = 1
	}
	if b := im.Broker(p.Leader); b == nil && p.LeaderBrokerEpoch != -1 || b != nil && b.Epoch != p.LeaderBrokerEpoch {
		r.LeaderBrokerEpoch = p.LeaderBrokerEpoch
	}
	return r
}

// ApplySnapshotRecord applies a record without moving the offset. After the last one, call Advance with the last
// offset that the snapshot covers.
func (e *Edit) ApplySnapshotRecord(r Record) error {
	if err := e.apply(r); err != nil {
		return fmt.Errorf("cannot apply snapshot record: %w", err)
	}
	return nil
}
