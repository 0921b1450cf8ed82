package controller

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// AlterPartitionReassignments decides a request of an operator (KIP-455): the records that send partitions to other replicas, or back, and the answer,
// which holds once they are committed. Each partition is judged by itself.
func (c *Controller) AlterPartitionReassignments(im *metadata.Image, req *event.AlterPartitionReassignments) ([]metadata.Record,
	*event.AlterPartitionReassignmentsReply) {
	names := make([]event.PartitionNamed, len(req.Partitions))
	for i := range names {
		names[i] = req.Partitions[i].PartitionNamed
	}
	least := im.MinISR()
	records, answers := c.each(im, names, func(i int, t *metadata.Topic, p *metadata.Partition) ([]metadata.Record, *refusal) {
		return reassign(im, stand(least, t, p), least, &req.Partitions[i], req.KeepFactor)
	})
	return records, &event.AlterPartitionReassignmentsReply{Partitions: answers}
}

// each judges partitions that a request names, each once, and gathers the records of those that are not refused.
func (c *Controller) each(im *metadata.Image, names []event.PartitionNamed, judge func(int, *metadata.Topic, *metadata.Partition) ([]metadata.Record, *refusal)) (
	records []metadata.Record, answers []event.PartitionDecided) {
	room, sorted := c.cfg.MaxBytes, slices.SortedFunc(slices.Values(names), compareNames)
	answers = make([]event.PartitionDecided, len(names))
	for i, q := range names {
		var made []metadata.Record
		t, p, no := partitionNamed(im, q)
		if at, _ := slices.BinarySearchFunc(sorted, q, compareNames); at+1 < len(sorted) && sorted[at+1] == q {
			no = refuse(event.CodeInvalidRequest, "Partition %d of topic %q is named more than once in the request.", q.Partition, q.Name)
		}
		if no == nil {
			made, no = judge(i, t, p)
		}
		if no == nil && size(made) > room {
			no = refuse(event.CodePolicyViolation, "The changes of this request are too many for one: ask again for the rest.")
		}
		if answers[i] = decided(q, no); no == nil {
			room -= size(made)
			records = append(records, made...)
		}
	}
	return records, answers
}

func compareNames(a, b event.PartitionNamed) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Partition, b.Partition))
}

// decided is an answer about one partition; no is nil where it is done.
func decided(q event.PartitionNamed, no *refusal) event.PartitionDecided {
	d := event.PartitionDecided{PartitionNamed: q}
	if no != nil {
		d.Code, d.Reason = no.code, no.reason
	}
	return d
}

// partitionNamed looks up what people call a partition.
func partitionNamed(im *metadata.Image, q event.PartitionNamed) (*metadata.Topic, *metadata.Partition, *refusal) {
	t := im.TopicNamed(q.Name)
	if t == nil {
		return nil, nil, refuse(event.CodeUnknownTopicOrPartition, "Topic %q does not exist.", q.Name)
	}
	p := t.Partition(q.Partition)
	if p == nil {
		return nil, nil, refuse(event.CodeUnknownTopicOrPartition, "Topic %q has no partition %d.", q.Name, q.Partition)
	}
	return t, p, nil
}

// reassign judges the move of one partition, and makes its record if anything changes.
func reassign(im *metadata.Image, s *standing, least metadata.MinISR, r *event.Reassignment, keepFactor bool) ([]metadata.Record, *refusal) {
	to := slices.Clone(r.Replicas)
	if r.Cancel {
		if to = home(s.was); !s.was.Reassigned() {
			return nil, refuse(event.CodeNoReassignmentInProgress, "Partition %d of topic %q is not being reassigned.", r.Partition, r.Name)
		}
	} else if no := checkGoal(im, s.was, r, keepFactor); no != nil {
		return nil, no
	}
	s.head(im, to)
	need := least.Of(s.topic, &metadata.Partition{Replicas: s.place.replicas, Adding: s.place.adding})
	if lost := except(slices.Concat(s.was.ISR, s.was.ELR), s.place.replicas); len(lost) > 0 && len(s.isr) < need {
		return nil, refuse(event.CodeInvalidReplicaAssignment, "Partition %d of topic %q would lose its copy at %v, and have %d in sync; it needs %d: wait until "+
			"more of brokers %v are.", r.Partition, r.Name, lost, len(s.isr), need, s.place.replicas)
	}
	return s.settle(nil), nil
}

// checkGoal says why a partition cannot get the replicas asked for. Who is away may keep one, and gets none: nobody knows when the move would end.
func checkGoal(im *metadata.Image, p *metadata.Partition, r *event.Reassignment, keepFactor bool) *refusal {
	if no := checkReplicas(im, event.PartitionAssignment{Partition: r.Partition, Replicas: r.Replicas}); no != nil {
		return no
	}
	for _, n := range r.Replicas {
		if !up(im.Broker(n)) && !slices.Contains(p.Replicas, n) {
			return refuse(event.CodeInvalidReplicaAssignment, "Partition %d of topic %q cannot be moved to broker %d, which is away: start it first.",
				r.Partition, r.Name, n)
		}
	}
	if has := len(home(p)); keepFactor && len(r.Replicas) != has {
		return refuse(event.CodeInvalidReplicationFactor, "Partition %d of topic %q has %d replicas, and would have %d.", r.Partition, r.Name, has, len(r.Replicas))
	}
	return nil
}
