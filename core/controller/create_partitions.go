package controller

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/controller/placement"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// CreatePartitions returns the records that add partitions to topics, and the response to send once they are
// committed (KIP-195). ValidateOnly produces no records.
func (c *Controller) CreatePartitions(im *metadata.Image, req *event.CreatePartitions) ([]metadata.Record,
	*event.CreatePartitionsReply) {
	draft, records := im, []metadata.Record(nil)
	reply := &event.CreatePartitionsReply{Topics: make([]event.CreatePartitionsResult, len(req.Topics))}
	budget, bytes, placer := c.cfg.MaxPartitions, c.cfg.MaxBytes, c.lazyPlacer(im)
	for i := range req.Topics {
		t, out := &req.Topics[i], &reply.Topics[i]
		out.Name = t.Name
		if len(req.Topics) > c.cfg.MaxTopics {
			out.Code, out.Reason = event.CodePolicyViolation,
				fmt.Sprintf("A request may add partitions to at most %d topics.",
					c.cfg.MaxTopics)
			continue
		}
		created, rej := c.addPartitions(draft, placer, t, budget)
		switch {
		case isDuplicateTopic(req.Topics, t.Name):
			rej = reject(event.CodeInvalidRequest, "Topic %q is named more than once in the request.", t.Name)
		case rej == nil && encodedSize(created) > bytes:
			rej = reject(event.CodePolicyViolation,
				"The partitions do not fit in one metadata batch: create fewer per request.")
		}
		if rej != nil {
			out.Code, out.Reason = rej.code, rej.reason
			continue
		}
		budget -= int(t.Count - draft.TopicNamed(t.Name).Count())
		bytes -= encodedSize(created)
		draft = Draft(draft, created)
		if !req.ValidateOnly {
			records = append(records, created...)
		}
	}
	return records, reply
}

func isDuplicateTopic(topics []event.CreatePartitionsTopic, name string) bool {
	n := 0
	for i := range topics {
		if topics[i].Name == name {
			n++
		}
	}
	return n > 1
}

// addPartitions validates one topic and returns the records of its new partitions, at the same replication factor.
func (c *Controller) addPartitions(
	im *metadata.Image, placer func() *placement.Placer, t *event.CreatePartitionsTopic, budget int,
) ([]metadata.Record, *rejection) {
	topic := im.TopicNamed(t.Name)
	if topic == nil {
		return nil, reject(event.CodeUnknownTopicOrPartition, "Topic %q does not exist.", t.Name)
	}
	now := topic.Count()
	switch {
	case metadata.IsCoordinatorTopic(t.Name):
		return nil, reject(event.CodeInvalidRequest,
			"The partition count of %q cannot change: its coordinators would lose their state.", t.Name)
	case t.Count == now:
		return nil, reject(event.CodeInvalidPartitions, "Topic %q already has %d partition(s).", t.Name, now)
	case t.Count < now:
		return nil, reject(event.CodeInvalidPartitions,
			"Topic %q has %d partition(s), %d would not be an increase: partitions cannot be removed.",
			t.Name, now, t.Count)
	case int64(t.Count)-int64(now) > int64(budget):
		return nil, reject(event.CodePolicyViolation, "A request may create at most %d partitions.",
			c.cfg.MaxPartitions)
	}
	for p := range topic.Partitions() {
		if len(p.Adding)+len(p.Removing) > 0 {
			return nil, reject(event.CodeReassignmentInProgress,
				"Partition %d of topic %q is being reassigned: retry when that is complete.",
				p.Number, t.Name)
		}
	}
	plan, rej := placeNewPartitions(im, placer, t, topic)
	if rej != nil {
		return nil, rej
	}
	minISR, records := im.MinISR(), make([]metadata.Record, 0, len(plan))
	for i, replicas := range plan {
		records = append(records, newPartitionRecord(im, minISR, topic, now+int32(i), replicas))
	}
	if t.Assignment == nil {
		records = append(records, spreadGoals(im, topic, now, plan)...)
	}
	return records, nil
}

// placeNewPartitions returns the replicas of each new partition.
func placeNewPartitions(
	im *metadata.Image, placer func() *placement.Placer, t *event.CreatePartitionsTopic, topic *metadata.Topic,
) ([][]event.NodeID, *rejection) {
	more, replicas := int(t.Count-topic.Count()), int(topic.ReplicationFactor())
	if t.Assignment == nil {
		if rej := checkCordons(im, replicas); rej != nil {
			return nil, rej
		}
		brokers := activeBrokers(im)
		if len(brokers) == 0 || replicas > im.DataBrokerCount() {
			return nil, reject(event.CodeInvalidReplicationFactor,
				"Topic %q has replication factor %d, but %d broker(s) are registered and %d are active.",
				t.Name, replicas, im.DataBrokerCount(), len(brokers))
		}
		return placeReplicas(im, placer(), topic, more, replicas), nil
	}
	if len(t.Assignment) != more {
		return nil, reject(event.CodeInvalidReplicaAssignment, "%d partition(s) would be added, but %d are assigned.",
			more, len(t.Assignment))
	}
	plan := make([][]event.NodeID, more)
	for i, nodes := range t.Assignment {
		number := topic.Count() + int32(i)
		if rej := checkReplicas(im, event.PartitionAssignment{Partition: number, Replicas: nodes}, nil); rej != nil {
			return nil, rej
		}
		if len(nodes) != replicas {
			return nil, reject(event.CodeInvalidReplicaAssignment,
				"Partition %d has %d replicas, but topic %q has replication factor %d.",
				number, len(nodes), t.Name, replicas)
		}
		plan[i] = slices.Clone(nodes)
	}
	return plan, nil
}
