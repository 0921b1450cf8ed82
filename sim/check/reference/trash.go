package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// configsByID returns the overrides of a topic, which may be in the trash.
func configsByID(im *metadata.Image, id event.UUID) []event.ConfigEntry {
	if t := im.StoredTopic(id); t != nil {
		return im.Configs(event.ResourceTopic, t.Name)
	}
	return nil
}

// checkTrashChange checks the topics that one batch has moved into the trash, out of it, or has erased
// (trash-lifetime).
func (m *Model) checkTrashChange(before, im *metadata.Image) {
	for old := range before.StoredTopics() {
		t := im.StoredTopic(old.ID)
		if t != nil && t.Name == old.Name {
			continue
		}
		m.cl.Count(property.TrashLifetime)
		protection, _ := override(before, event.ResourceTopic, old.Name, metadata.DeletionProtection)
		switch {
		case protection == "true" && !old.IsDeleted():
			m.failf(property.TrashLifetime, "topic %s is deleted although it is protected", old.Name)
		case t == nil:
			m.checkErased(before, im, old)
		case !slices.Equal(configsByID(before, t.ID), configsByID(im, t.ID)):
			m.failf(property.TrashLifetime, "topic %s has other configs as %s", old.Name, t.Name)
		case t.IsDeleted():
			m.deletedIn[t.ID] = im.Epoch()
			m.cl.Hit("trash/deleted")
		case !m.undeletable[t.ID]:
			m.failf(property.TrashLifetime, "topic %s is undeleted without a request", old.Name)
		case t.Name == old.ClientName():
			m.cl.Hit("trash/undeleted")
		default:
			m.cl.Hit("trash/undeleted-as")
		}
	}
}

// checkErased checks that a request, a limit or a full disk explains why t is no longer stored.
func (m *Model) checkErased(before, im *metadata.Image, t *metadata.Topic) {
	limits := m.header.Trash
	if limits == nil || metadata.IsCoordinatorTopic(t.Name) || m.purgeable[t.ID] {
		return
	}
	if !t.IsDeleted() {
		m.failf(property.TrashLifetime, "topic %s is erased instead of being moved to the trash", t.Name)
		return
	}

	if m.lowSpace {
		m.cl.Exempt(property.TrashLifetime, "disk-full")
		return
	}
	limit := limits.MaxPartitions
	displaced := m.mayBeDisplaced(before.Trash(), t, limit, im.Epoch()) && neededEveryPurge(before, im, limit)
	// Any broker may have been the controller that decided, at any earlier time.
	if age := m.highestReached - t.DeletedMs; !displaced && age < limits.RetentionMs {
		m.failf(property.TrashLifetime,
			"deleted topic %s is purged after %d ms, within the limits %+v", t.Name, age, *limits)
	}
}

// neededEveryPurge reports whether the trash of im would exceed the limit with the largest topic that it has just lost.
// Otherwise the last of the purges was needless, whichever that was.
func neededEveryPurge(before, im *metadata.Image, limit int64) bool {
	var kept, largest int64
	for _, t := range before.Trash() {
		if im.StoredTopic(t.ID) != nil {
			kept += int64(t.Count())
		} else {
			largest = max(largest, int64(t.Count()))
		}
	}
	return kept+largest > limit
}

func (m *Model) noteDiskSpace(ev *event.Event) {
	m.lowSpace = m.lowSpace || ev.Status == event.StatusNoSpace
	if space, ok := ev.Body.(*event.DiskSpace); ok {
		isLow := func(d event.DirSpace) bool { return d.Free < d.Size/2 }
		m.lowSpace = m.lowSpace || slices.ContainsFunc(space.Dirs, isLow)
	}
}

// emptyTopicWaitMs is how long the guide says that a newly deleted topic without records displaces no other.
const emptyTopicWaitMs = 5000

// isNewAndEmpty reports whether t has never had a record, and the controller of the given epoch must know that it has
// only just deleted it.
func (m *Model) isNewAndEmpty(t *metadata.Topic, epoch int32) bool {
	if m.deletedIn[t.ID] != epoch || m.highestWall >= t.DeletedMs+emptyTopicWaitMs || m.setBack {
		return false
	}
	for p := range t.Partitions() {
		if held := m.cl.Ledger().Partition(t.TP(p.Number)); held != nil && held.HasBatches() {
			return false
		}
	}
	return true
}

// mayBeDisplaced reports whether the limit on partitions allows the controller of the given epoch to purge t. Each
// principal keeps its newest topics that have records, up to an equal share of the limit.
func (m *Model) mayBeDisplaced(trash []*metadata.Topic, t *metadata.Topic, limit int64, epoch int32) bool {
	var total, own, newAndEmpty int64
	principals := map[uint64]bool{} // never iterated
	for i, other := range trash {
		principals[other.Deleter] = true
		total += int64(other.Count())
		if m.isNewAndEmpty(other, epoch) {
			newAndEmpty += int64(other.Count())
		}
		if other.Deleter == t.Deleter && i >= slices.Index(trash, t) {
			own += int64(other.Count())
		}
	}
	empty := true
	for p := range t.Partitions() {
		if held := m.cl.Ledger().Partition(event.TP{Topic: t.ID, Partition: p.Number}); held != nil {
			empty = empty && !slices.ContainsFunc(held.Newest().Committed,
				func(b *batch) bool { return b.Next > held.Visible && !b.Header.Control() })
		}
	}
	if !empty && total <= 2*limit {
		total -= newAndEmpty
	}
	isLast := len(principals) == 1 && t == trash[len(trash)-1]
	return total > limit && (empty || !isLast && own*int64(len(principals)) > limit)
}

func describesDeleted(t *metadata.Topic, d event.DeletedTopic) bool {
	return d.Name == formerName(t.Name) && d.ID == t.ID && d.DeletedMs == t.DeletedMs &&
		len(d.Partitions) == int(t.Count())
}

// checkTrashList checks the response to a request for the deleted topics of a name, or for all if it is empty.
func (m *Model) checkTrashList(im *metadata.Image, name string, got []event.DeletedTopic) {
	want := slices.DeleteFunc(slices.Clone(im.Trash()), func(t *metadata.Topic) bool {
		return name != "" && formerName(t.Name) != name
	})
	if !slices.EqualFunc(want, got, describesDeleted) {
		m.failf(property.AdminResponse, "the list of deleted topics is %+v, but the trash has %d", got, len(want))
	}
}

// checkProtection checks that DeleteRecords fails for a protected topic (trash-lifetime). It reports whether that
// explains code.
func (m *Model) checkProtection(q *request, topic string, code event.Code) bool {
	images, protected := m.node.workers[m.worker].images[q.image:], 0
	for _, im := range images {
		if im == nil {
			continue
		}
		if value, _ := override(im, event.ResourceTopic, topic, metadata.DeletionProtection); value == "true" {
			protected++
		}
	}
	if protected == len(images) && code == event.CodeNone {
		m.failf(property.TrashLifetime, "DeleteRecords succeeds for the protected topic %s", topic)
	}
	return protected > 0 && code == event.CodePolicyViolation
}
