package txn

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// partition names a partition as the record format does. A topic that is re-created during a transaction gets a marker
// without data, which is harmless.
type partition struct {
	topic  string
	number int32
}

func (p partition) compare(q partition) int {
	return cmp.Or(strings.Compare(p.topic, q.topic), cmp.Compare(p.number, q.number))
}

// partitionSet is a sorted set.
type partitionSet []partition

func (s partitionSet) contains(p partition) bool {
	_, found := slices.BinarySearchFunc(s, p, partition.compare)
	return found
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
	}
	return bytes
}

// union returns a new set.
func (s partitionSet) union(more []partition) partitionSet {
	all := slices.Concat(s, more)
	slices.SortFunc(all, partition.compare)
	return slices.Compact(all)
}

func (s partitionSet) byTopic() (topics []event.TopicPartitions) {
	for i, p := range s {
		if i == 0 || p.topic != s[i-1].topic {
			topics = append(topics, event.TopicPartitions{MetadataTopic: event.MetadataTopic{Name: p.topic}})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.number)
	}
	return topics
}

// lookup returns the metadata of p. The partition is nil if it does not exist.
func (c *Coordinator) lookup(p partition) (*metadata.Topic, *metadata.Partition) {
	if t := c.rt.Image().TopicNamed(p.topic); t != nil {
		return t, t.Partition(p.number)
	}
	return nil, nil
}

// add adds partitions, starting a transaction if none is ongoing. They must fit in a record and in memory.
func (t *transaction) add(partitions ...partition) event.Code {
	all := t.partitions.union(partitions)
	if maxRecordSize(t.id, all) > t.rt.MaxRecord() || !t.rt.CanGrow(all.footprint()-t.partitions.footprint()) {
		return event.CodePolicyViolation
	}
	t.partitions = all
	if t.state != event.TxnOngoing {
		t.state, t.startedAt, t.bumped = event.TxnOngoing, t.rt.Wall(), false
		t.scheduleTimeout()
	}
	t.store()
	return event.CodeNone
}

// addPartitions serves req. As in Kafka, an unknown partition takes precedence over the producer's errors.
func (c *Coordinator) addPartitions(t *transaction, req *event.AddPartitionsToTxn) *event.GroupReply {
	var partitions []partition
	reply := &event.GroupReply{}
	for _, topic := range req.Topics {
		for _, number := range topic.Partitions {
			p, code := partition{topic.Name, number}, event.CodeOperationNotAttempted
			if _, current := c.lookup(p); current == nil {
				code = event.CodeUnknownTopicOrPartition
			} else if c.rt.Image().IsMirrored(p.topic) { // a marker would take an offset of the source's
				code = event.CodePolicyViolation
			}
			partitions, reply.Items = append(partitions, p), append(reply.Items, code)
		}
	}
	if slices.ContainsFunc(reply.Items, func(code event.Code) bool { return code != event.CodeOperationNotAttempted }) {
		return reply
	}
	code := t.check(req.TransactionalID, req.Producer)
	if code == event.CodeNone && !req.VerifyOnly {
		code = t.add(partitions...)
	}
	for i, p := range partitions {
		reply.Items[i] = code
		if code == event.CodeNone && !t.partitions.contains(p) {
			reply.Items[i] = event.CodeTransactionAbortable
		}
		c.confirmRejection(reply.Items[i])
	}
	return reply
}

func (c *Coordinator) addOffsets(t *transaction, req *event.AddOffsetsToTxn) event.Code {
	if code := t.check(req.TransactionalID, req.Producer); code != event.CodeNone {
		c.confirmRejection(code)
		return code
	}
	count := c.cfg.offsetsPartitions // the client's next FindCoordinator may create the topic
	if topic := c.rt.Image().TopicNamed(metadata.OffsetsTopic); topic != nil {
		count = topic.Count()
	}
	return t.add(partition{metadata.OffsetsTopic, metadata.PartitionOfKey(req.Group, count)})
}

// manyPartitions is the size from which a transaction adds partitions in groups.
const manyPartitions = 64

// deferAdd serves a VerifyTxn together with the others that arrive before the next tick. Every record lists all
// partitions, so a record for each added partition would take quadratic space and time. The relays bound the calls.
func (t *transaction) deferAdd(call *coordinator.Call) {
	t.deferredAdds = append(t.deferredAdds, call)
	if len(t.deferredAdds) > 1 {
		return
	}
	t.rt.Schedule(new(coordinator.Timer), 0, func() {
		calls := t.deferredAdds
		t.deferredAdds = nil
		if t.state == event.TxnOngoing {
			t.verify(t, calls...)
			return
		}
		for _, call := range calls {
			t.Handle(call)
		}
	})
}

// verify serves VerifyTxn calls for t, which may be nil, with at most one record.
func (c *Coordinator) verify(t *transaction, calls ...*coordinator.Call) {
	var missing []partition
	for _, call := range calls {
		req := call.Request.(*event.VerifyTxn)
		if p, code := c.checkPartition(t, req); code == event.CodeTransactionAbortable && req.Add {
			missing = append(missing, p)
		}
	}
	if len(missing) > 0 {
		t.add(missing...) // if they do not fit, they fail the second check
	}
	for _, call := range calls {
		_, code := c.checkPartition(t, call.Request.(*event.VerifyTxn))
		c.confirmRejection(code)
		c.rt.Reply(call, &event.TxnResult{Code: code, CoordinatorEpoch: c.rt.Epoch()})
	}
}

// checkPartition returns the partition of req, with CodeTransactionAbortable if it is not in the transaction.
func (c *Coordinator) checkPartition(t *transaction, req *event.VerifyTxn) (partition, event.Code) {
	if code := t.check(req.TransactionalID, req.Producer); code != event.CodeNone {
		return partition{}, code
	}
	topic, current := c.rt.Image().Partition(req.TP)
	// This image may be behind, and sendUnsent would take the partition for deleted.
	if current == nil || c.rt.Image().IsMirrored(topic.Name) {
		return partition{}, event.CodeCoordinatorNotAvailable
	}
	p := partition{topic.Name, current.Number}
	if !t.partitions.contains(p) {
		return p, event.CodeTransactionAbortable
	}
	return p, event.CodeNone
}
