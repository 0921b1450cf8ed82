package txn

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// partition is a partition of a transaction. The topic ID lets the marker follow a topic into the trash and out of it.
// Without one, a topic that is re-created during the transaction gets a marker without data, which is harmless.
type partition struct {
	topic  string // the name when it was added
	number int32
	id     event.UUID // zero for __consumer_offsets
}

// newPartition returns the partition that the name refers to now.
func (c *Coordinator) newPartition(topic string, number int32) partition {
	p, image := partition{topic: topic, number: number}, c.runtime.Image()
	if t := image.TopicNamed(topic); t != nil && topic != metadata.OffsetsTopic {
		p.id = t.ID
	}
	return p
}

func (p partition) compare(q partition) int { return cmp.Or(p.compareNames(q), p.id.Compare(q.id)) }

func (p partition) compareNames(q partition) int {
	return cmp.Or(strings.Compare(p.topic, q.topic), cmp.Compare(p.number, q.number))
}

// partitionSet is a sorted set.
type partitionSet []partition

func (s partitionSet) contains(p partition) bool {
	_, found := slices.BinarySearchFunc(s, p, partition.compare)
	return found
}

// containsName reports whether s has p, or that partition of an earlier topic with the same name.
func (s partitionSet) containsName(p partition) bool {
	_, found := slices.BinarySearchFunc(s, p, partition.compareNames)
	return found
}

// names returns a copy of s without topic IDs, as clients see it.
func (s partitionSet) names() partitionSet {
	named := slices.Clone(s)
	for i := range named {
		named[i].id = event.UUID{}
	}
	return slices.Compact(named)
}

// presentNames is like s.names, but a topic that has been undeleted under another name has that one. Tools take an open
// transaction for a hanging one, and may abort it in one partition, unless its coordinator lists that partition.
func (c *Coordinator) presentNames(s partitionSet) partitionSet {
	image := c.runtime.Image()
	var named []partition
	for _, p := range s {
		if t := image.Topic(p.id); t != nil {
			p.topic = t.Name
		}
		named = append(named, partition{topic: p.topic, number: p.number})
	}
	return partitionSet(nil).union(named)
}

func (s *partitionSet) remove(p partition) {
	if i, found := slices.BinarySearchFunc(*s, p, partition.compare); found {
		*s = slices.Delete(*s, i, i+1)
	}
}

// footprint returns the approximate memory of the set, in bytes.
func (s partitionSet) footprint() (bytes int) {
	const partitionBytes = 24
	for _, p := range s {
		bytes += partitionBytes + len(p.topic)
		if !p.id.IsZero() {
			bytes += len(p.id)
		}
	}
	return bytes
}

// union returns a new set with the partitions of s and of more, which may be unsorted.
func (s partitionSet) union(more []partition) partitionSet {
	all := slices.Concat(s, more)
	slices.SortFunc(all, partition.compare)
	return slices.Compact(all)
}

// startsTopic reports whether s[i] needs a new entry in a list of topics.
func (s partitionSet) startsTopic(i int) bool {
	return i == 0 || s[i].topic != s[i-1].topic || s[i].id != s[i-1].id
}

// byTopic returns the set in the form that records and responses use.
func (s partitionSet) byTopic() (topics []event.TopicPartitions) {
	for i, p := range s {
		if s.startsTopic(i) {
			topic := event.MetadataTopic{Name: p.topic, ID: p.id}
			topics = append(topics, event.TopicPartitions{MetadataTopic: topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.number)
	}
	return topics
}

// lookup returns the metadata of p. The partition is nil if it does not exist.
func (c *Coordinator) lookup(p partition) (*metadata.Topic, *metadata.Partition) {
	if !p.id.IsZero() {
		return c.runtime.Image().StoredPartition(event.TP{Topic: p.id, Partition: p.number})
	}
	if t := c.runtime.Image().TopicNamed(p.topic); t != nil {
		return t, t.Partition(p.number)
	}
	return nil, nil
}

// add adds partitions, starting a transaction if none is ongoing. They must fit in a record and in memory.
func (t *transaction) add(partitions ...partition) event.Code {
	all := t.partitions.union(partitions)
	growth := all.footprint() - t.partitions.footprint()
	if maxRecordSize(t.id, all) > t.runtime.MaxRecord() {
		return event.CodePolicyViolation
	}
	t.makeRoomToGrow(growth)
	if !t.runtime.CanGrow(&t.charged, growth) {
		return event.CodePolicyViolation
	}

	if t.state != event.TxnOngoing {
		t.uncleanEpochs = 0
	}
	added := slices.DeleteFunc(partitionSet(nil).union(partitions), t.partitions.contains)
	t.uncleanEpochs += t.coordinator.sumUncleanEpochs(added)
	t.partitions = all
	if t.state != event.TxnOngoing {
		t.setState(event.TxnOngoing)
		t.startedAt = t.runtime.Date()
		t.bumped = false
		t.scheduleTimeout()
	}
	t.store()
	return event.CodeNone
}

// addPartitions serves req for t, which may be nil. It adds all partitions or none. As in Kafka, an unknown partition
// takes precedence over the producer's errors.
func (c *Coordinator) addPartitions(t *transaction, req *event.AddPartitionsToTxn) *event.GroupReply {
	var partitions []partition
	reply := &event.GroupReply{}
	allValid := true
	for _, topic := range req.Topics {
		for _, number := range topic.Partitions {
			p := c.newPartition(topic.Name, number)
			code := c.checkAddable(p)
			if code == event.CodeNone {
				code = event.CodeOperationNotAttempted // its result if another partition is invalid
			} else {
				allValid = false
			}
			partitions = append(partitions, p)
			reply.Items = append(reply.Items, code)
		}
	}
	if !allValid {
		return reply
	}

	code := checkProducer(t, req.TransactionalID, req.Producer)
	if code == event.CodeNone && !req.VerifyOnly {
		code = t.add(partitions...)
	}
	for i, p := range partitions {
		reply.Items[i] = code
		if code == event.CodeNone && !t.partitions.containsName(p) {
			reply.Items[i] = event.CodeTransactionAbortable
		}
		c.confirmRejection(reply.Items[i])
	}
	return reply
}

// checkAddable returns an error code unless a transaction may write to p.
func (c *Coordinator) checkAddable(p partition) event.Code {
	topic, current := c.lookup(p)
	if current == nil {
		return event.CodeUnknownTopicOrPartition
	}
	// A client cannot write these topics, so it must not have markers appended to them either.
	if metadata.InternalTopic(p.topic) && p.topic != metadata.OffsetsTopic {
		return event.CodeInvalidTopic
	}
	// A mirror keeps the offsets of its source, and a marker would take one of them. A fenced topic is about to
	// become a mirror.
	if c.runtime.Image().IsMirrored(p.topic) || topic.IsFenced() {
		return event.CodePolicyViolation
	}
	return event.CodeNone
}

// addOffsets adds the partition of __consumer_offsets that holds the group of req to t, which may be nil.
func (c *Coordinator) addOffsets(t *transaction, req *event.AddOffsetsToTxn) event.Code {
	if code := checkProducer(t, req.TransactionalID, req.Producer); code != event.CodeNone {
		c.confirmRejection(code)
		return code
	}

	// The topic need not exist yet. The client's next FindCoordinator then creates it with the configured count.
	count := c.cfg.offsetsPartitions
	if topic := c.runtime.Image().TopicNamed(metadata.OffsetsTopic); topic != nil {
		count = topic.Count()
	}
	return t.add(c.newPartition(metadata.OffsetsTopic, metadata.PartitionOfKey(req.Group, count)))
}

// manyPartitions is the number of partitions from which a transaction uses deferAdd.
const manyPartitions = 64

// deferAdd serves a VerifyTxn together with the others that arrive before the next tick. Every record lists all
// partitions, so a record for each added partition would take quadratic space and time. The relays bound the calls.
func (t *transaction) deferAdd(call *coordinator.Call) {
	t.deferredAdds = append(t.deferredAdds, call)
	if len(t.deferredAdds) == 1 {
		t.runtime.Schedule(new(coordinator.Timer), 0, t.serveDeferredAdds)
	}
}

func (t *transaction) serveDeferredAdds() {
	calls := t.deferredAdds
	t.deferredAdds = nil
	if t.state == event.TxnOngoing {
		t.coordinator.verify(t, calls...)
		return
	}

	// The transaction has ended meanwhile, so the calls start over.
	for _, call := range calls {
		t.coordinator.Handle(call)
	}
}

// verify serves VerifyTxn calls for t, which may be nil, with at most one record.
func (c *Coordinator) verify(t *transaction, calls ...*coordinator.Call) {
	var missing []partition
	for _, call := range calls {
		req := call.Request.(*event.VerifyTxn)
		p, code := c.checkPartition(t, req)
		// A client that adds partitions itself does so by name, and need not know that the topic has been replaced.
		if code == event.CodeTransactionAbortable && (req.Add || t.partitions.containsName(p)) {
			missing = append(missing, p)
		}
	}
	if len(missing) > 0 {
		t.add(missing...) // if the partitions do not fit, the check below fails again
	}

	for _, call := range calls {
		_, code := c.checkPartition(t, call.Request.(*event.VerifyTxn))
		c.confirmRejection(code)
		c.runtime.Reply(call, &event.TxnResult{Code: code, CoordinatorEpoch: c.runtime.Epoch()})
	}
}

// checkPartition returns the partition of req, with CodeTransactionAbortable if it is not in the transaction.
func (c *Coordinator) checkPartition(t *transaction, req *event.VerifyTxn) (partition, event.Code) {
	if code := checkProducer(t, req.TransactionalID, req.Producer); code != event.CodeNone {
		return partition{}, code
	}
	topic, current := c.runtime.Image().Partition(req.TP)
	// This broker's metadata may be behind the sender's. The partition must not be added yet, because sendUnsent would
	// treat it as deleted and send no marker.
	if current == nil || c.runtime.Image().IsMirrored(topic.Name) || topic.IsFenced() {
		return partition{}, event.CodeCoordinatorNotAvailable
	}
	p := c.newPartition(topic.Name, current.Number)
	if !t.partitions.contains(p) {
		return p, event.CodeTransactionAbortable
	}
	return p, event.CodeNone
}
