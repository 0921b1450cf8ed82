package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

func (e *Edit) createTopic(r *TopicRecord) error {
	if e.im.StoredTopic(r.ID) != nil {
		return fmt.Errorf("topic ID %s already exists", r.ID)
	}
	if e.im.TopicNamed(r.Name) != nil {
		return fmt.Errorf("topic %q already exists", r.Name)
	}
	if r.ID.IsZero() {
		return fmt.Errorf("topic %q has no ID", r.Name)
	}
	e.im.normalized.put(e.token, normalizeName(r.Name), r.Name)
	e.putTopic(&Topic{ID: r.ID, Name: r.Name, partitions: sorted[int32, *Partition]{cmp: cmp.Compare[int32]}})
	return nil
}

// putTopic indexes t by ID and by name.
func (e *Edit) putTopic(t *Topic) {
	e.im.topics.put(e.token, t.ID, t)
	if t.IsDeleted() {
		e.im.trash.put(e.token, t.Name, t)
	} else {
		e.im.names.put(e.token, t.Name, t)
	}
}

// putPartition stores p in a copy of t.
func (e *Edit) putPartition(t *Topic, p *Partition) {
	next := *t
	next.partitions.put(e.token, p.Number, p)
	e.putTopic(&next)
	e.touched = append(e.touched, event.TP{Topic: t.ID, Partition: p.Number})
}

// countPartition adds n to each of the image's counts that includes p.
func (e *Edit) countPartition(p *Partition, n int) {
	if p.IsHealing() {
		e.im.healingMoves += n
	}
	if p.Leader == NoLeader {
		e.im.leaderless += n
	}
}

func (e *Edit) removeTopic(r *RemoveTopicRecord) error {
	t := e.im.StoredTopic(r.Topic)
	if t == nil {
		return fmt.Errorf("topic ID %s does not exist", r.Topic)
	}
	for p := range t.Partitions() {
		e.removed = append(e.removed, event.TP{Topic: t.ID, Partition: p.Number})
		e.countPartition(p, -1)
		if p.Tier.Version > 0 {
			e.im.purges.put(e.token, t.RemoteID(), t.RemoteID())
		}
	}
	e.im.topics.remove(e.token, t.ID)
	e.im.partitions -= int(t.Count())
	e.releaseName(t)
	if t.origin != nil {
		e.im.copies--
	}
	return e.addRemovedIDs(filterEntry(t.ID))
}

// releaseName removes everything that is indexed by the name of t.
func (e *Edit) releaseName(t *Topic) {
	e.im.names.remove(e.token, t.Name)
	e.im.trash.remove(e.token, t.Name)
	if other, _ := e.im.normalized.get(normalizeName(t.Name)); other == t.Name {
		e.im.normalized.remove(e.token, normalizeName(t.Name))
	}
	e.im.configs.remove(e.token, resource{event.ResourceTopic, t.Name})
}

func (e *Edit) createPartition(r *PartitionRecord) error {
	t := e.im.StoredTopic(r.Topic)
	if t == nil {
		return fmt.Errorf("partition %d refers to unknown topic ID %s", r.Partition, r.Topic)
	}
	if r.Partition != t.Count() {
		return fmt.Errorf("partition %d of topic %q is out of sequence: expected %d", r.Partition, t.Name, t.Count())
	}
	p := &Partition{
		Number:         r.Partition,
		Leader:         r.Leader,
		LeaderEpoch:    r.LeaderEpoch,
		PartitionEpoch: r.PartitionEpoch,
		Replicas:       r.Replicas,
		ISR:            r.ISR,
		Adding:         r.Adding,
		Removing:       r.Removing,
		Directories:    r.Directories,
		ELR:            r.ELR,
		LastELR:        r.LastELR,
		Recovering:     r.Recovering == 1,
		UncleanEpoch:   r.UncleanEpoch,
		Truncation:     r.Truncation,
		Cause:          r.Cause,
		Handover:       r.Handover,
		AwaitsISR:      r.AwaitsISR,
		Diverged:       r.Diverged,

		LeaderBrokerEpoch: cmp.Or(r.LeaderBrokerEpoch, e.brokerEpoch(r.Leader)),
	}
	if err := p.check(); err != nil {
		return fmt.Errorf("partition %d of topic %q: %w", r.Partition, t.Name, err)
	}
	e.countPartition(p, 1)
	e.im.partitions++
	e.putPartition(t, p)
	return nil
}

func (e *Edit) changePartition(r *PartitionChangeRecord) error {
	t, old := e.im.StoredPartition(event.TP{Topic: r.Topic, Partition: r.Partition})
	if old == nil {
		return fmt.Errorf("change refers to unknown partition %d of topic ID %s", r.Partition, r.Topic)
	}
	p := *old
	p.PartitionEpoch++
	if r.Leader != LeaderUnchanged {
		p.Leader = r.Leader
		p.LeaderEpoch++
		p.LeaderBrokerEpoch = e.brokerEpoch(r.Leader)
	}
	if r.Recovering != RecoveringUnchanged {
		p.Recovering = r.Recovering == 1
	}
	p.UncleanEpoch = cmp.Or(r.UncleanEpoch, p.UncleanEpoch)
	p.Truncation = cmp.Or(r.Truncation, p.Truncation)
	if r.Adding != nil || r.Removing != nil {
		p.Cause = r.Cause
	}
	replace(&p.ISR, r.ISR)
	replace(&p.Replicas, r.Replicas)
	replace(&p.Removing, r.Removing)
	replace(&p.Adding, r.Adding)
	replace(&p.Directories, r.Directories)
	replace(&p.ELR, r.ELR)
	replace(&p.LastELR, r.LastELR)
	p.Handover = nextHandover(old, &p, r)
	p.AwaitsISR = nextAwaitsISR(old, &p, r)
	p.Diverged = nextDiverged(old, &p, r)
	if err := p.check(); err != nil {
		return fmt.Errorf("change of partition %d of topic %q: %w", r.Partition, t.Name, err)
	}
	e.countPartition(old, -1)
	e.countPartition(&p, 1)
	e.putPartition(t, &p)
	return nil
}

// brokerEpoch returns a broker's current epoch, or -1 if it is not registered.
func (e *Edit) brokerEpoch(id event.NodeID) int64 {
	b := e.im.Broker(id)
	if b == nil {
		return -1
	}
	return b.Epoch
}

// replace sets *old to next, unless next is nil, which means unchanged.
func replace[T any](old *[]T, next []T) {
	if next != nil {
		*old = next
	}
}

// check validates M-5, the epochs and the directory count.
func (p *Partition) check() error {
	if len(p.Replicas) == 0 {
		return fmt.Errorf("no replicas")
	}
	if p.Leader != NoLeader && !slices.Contains(p.Replicas, p.Leader) {
		return fmt.Errorf("leader %d is not among the replicas %v", p.Leader, p.Replicas)
	}
	for _, id := range p.ISR {
		if !slices.Contains(p.Replicas, id) {
			return fmt.Errorf("in-sync replica %d is not among the replicas %v", id, p.Replicas)
		}
	}
	for _, id := range p.ELR {
		if !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR, id) {
			return fmt.Errorf("ELR member %d is in the ISR %v or not among the replicas %v", id, p.ISR, p.Replicas)
		}
	}
	if p.LeaderEpoch < 0 || p.PartitionEpoch < 0 {
		return fmt.Errorf("leader epoch %d and partition epoch %d must not be negative",
			p.LeaderEpoch, p.PartitionEpoch)
	}
	if len(p.Directories) != 0 && len(p.Directories) != len(p.Replicas) {
		return fmt.Errorf("%d directories for %d replicas", len(p.Directories), len(p.Replicas))
	}
	return nil
}
