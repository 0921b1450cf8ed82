package txn

import (
	"cmp"
	"slices"
	"strings"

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

// add adds partitions, starting a transaction if none is ongoing. It fails if they would not fit in a record.
func (t *transaction) add(partitions ...partition) event.Code {
	all := t.partitions.union(partitions)
	if maxRecordSize(t.id, all) > t.rt.MaxRecord() {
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
			}
			partitions, reply.Items = append(partitions, p), append(reply.Items, code)
		}
	}
	if slices.Contains(reply.Items, event.CodeUnknownTopicOrPartition) {
		return reply
	}
	code := t.check(req.TransactionalID, req.Producer)
	if code == event.CodeNone && !req.VerifyOnly {
		code = t.add(partitions...)
	}
	for i, p := range partitions {
		if reply.Items[i] = code; code == event.CodeNone && !t.partitions.contains(p) {
			reply.Items[i] = event.CodeTransactionAbortable
		}
	}
	return reply
}

func (c *Coordinator) addOffsets(t *transaction, req *event.AddOffsetsToTxn) event.Code {
	if code := t.check(req.TransactionalID, req.Producer); code != event.CodeNone {
		return code
	}
	count := c.cfg.offsetsPartitions // the client's next FindCoordinator may create the topic
	if topic := c.rt.Image().TopicNamed(metadata.OffsetsTopic); topic != nil {
		count = topic.Count()
	}
	return t.add(partition{metadata.OffsetsTopic, metadata.PartitionOfKey(req.Group, count)})
}

func (c *Coordinator) verify(t *transaction, req *event.VerifyTxn) event.Code {
	if code := t.check(req.TransactionalID, req.Producer); code != event.CodeNone {
		return code
	}
	topic, current := c.rt.Image().Partition(req.TP)
	if current == nil { // this image may be behind, and sendUnsent would take the partition for deleted
		return event.CodeCoordinatorNotAvailable
	}
	if p := (partition{topic.Name, current.Number}); t.partitions.contains(p) || req.Add && t.add(p) == event.CodeNone {
		return event.CodeNone
	}
	return event.CodeTransactionAbortable
}
