package controller

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// AlterPartitionReassignments starts or cancels reassignments, independently for each partition (KIP-455). It returns
// the records to commit and the response to send afterwards.
func (c *Controller) AlterPartitionReassignments(
	im *metadata.Image, req *event.AlterPartitionReassignments,
) ([]metadata.Record, *event.AlterPartitionReassignmentsReply) {
	names := make([]event.PartitionNamed, len(req.Partitions))
	for i := range names {
		names[i] = req.Partitions[i].PartitionNamed
	}
	minISR := im.MinISR()
	records, results := c.decideEachPartition(im, names,
		func(i int, t *metadata.Topic, p *metadata.Partition) ([]metadata.Record, *rejection) {
			r := &req.Partitions[i]
			changes, rej := reassign(im, newPartitionChange(minISR, t, p), minISR, r, req.KeepFactor)
			if rej != nil {
				return nil, rej
			}
			if len(changes) > 0 {
				changes = append(c.keepFewerReplicas(im, t, p, r), changes...)
			}
			return append(changes, dropSpreadGoal(t, p)...), nil
		})
	return records, &event.AlterPartitionReassignmentsReply{Partitions: results}
}

// decideEachPartition calls check for each named partition and collects the records and results. It rejects unknown
// and duplicate partitions, and changes that do not fit in the batch.
func (c *Controller) decideEachPartition(im *metadata.Image, names []event.PartitionNamed,
	check func(int, *metadata.Topic, *metadata.Partition) ([]metadata.Record, *rejection)) (
	records []metadata.Record, results []event.PartitionResult) {
	budget, sorted := c.cfg.MaxBytes, slices.SortedFunc(slices.Values(names), compareNames)
	results = make([]event.PartitionResult, len(names))
	for i, q := range names {
		var changes []metadata.Record
		t, p, rej := partitionNamed(im, q)
		if at, _ := slices.BinarySearchFunc(sorted, q, compareNames); at+1 < len(sorted) && sorted[at+1] == q {
			rej = reject(event.CodeInvalidRequest, "The partition is named more than once in the request.")
		}
		if rej == nil {
			changes, rej = check(i, t, p)
		}
		if rej == nil && encodedSize(changes) > budget {
			rej = reject(event.CodePolicyViolation,
				"The changes do not fit in one metadata batch: retry the remaining partitions.")
		}
		results[i] = partitionResult(q, rej)
		if rej == nil {
			budget -= encodedSize(changes)
			records = append(records, changes...)
		}
	}
	return records, results
}

func compareNames(a, b event.PartitionNamed) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Partition, b.Partition))
}

// partitionResult builds the response entry for one partition. rej is nil on success.
func partitionResult(q event.PartitionNamed, rej *rejection) event.PartitionResult {
	d := event.PartitionResult{PartitionNamed: q}
	if rej != nil {
		d.Code, d.Reason = rej.code, rej.reason
	}
	return d
}

// partitionNamed looks up q. Its errors omit the topic name: a request holds a name of up to 32 KiB once, and the
// response would repeat it for every partition.
func partitionNamed(im *metadata.Image, q event.PartitionNamed) (*metadata.Topic, *metadata.Partition, *rejection) {
	t := im.TopicNamed(q.Name)
	if t == nil {
		return nil, nil, reject(event.CodeUnknownTopicOrPartition, "The topic does not exist.")
	}
	p := t.Partition(q.Partition)
	if p == nil {
		return nil, nil, reject(event.CodeUnknownTopicOrPartition, "The topic has no partition %d.", q.Partition)
	}
	return t, p, nil
}

// reassign validates one partition's reassignment and returns its record, if anything changes.
func reassign(
	im *metadata.Image, s *partitionChange, minISR metadata.MinISR, r *event.Reassignment, keepFactor bool,
) ([]metadata.Record, *rejection) {
	to := slices.Clone(r.Replicas)
	if r.Cancel {
		to = originalReplicas(s.old)
		if !s.old.IsReassigning() {
			return nil, reject(event.CodeNoReassignmentInProgress, "Partition %d of topic %q is not being reassigned.",
				r.Partition, r.Name)
		}
	} else if rej := checkTargetReplicas(im, s.old, r, keepFactor); rej != nil {
		return nil, rej
	}
	s.startReassignment(im, to)
	need := minISR.Of(s.topic, &metadata.Partition{Replicas: s.placement.replicas, Adding: s.placement.adding})
	if lost := except(slices.Concat(s.old.ISR, s.old.ELR), s.placement.replicas); len(lost) > 0 && len(s.isr) < need {
		return nil, reject(event.CodeInvalidReplicaAssignment,
			"Partition %d of topic %q would lose replicas %v, leaving %d in sync where %d are required: wait until "+
				"more of brokers %v are in sync.", r.Partition, r.Name, lost, len(s.isr), need, s.placement.replicas)
	}
	if rej := checkDroppedCopies(im, s.old, r, to); rej != nil {
		return nil, rej
	}
	return s.appendIfChanged(nil), nil
}

// checkTargetReplicas validates the requested replicas. An inactive broker may keep a replica but cannot get a new
// one, because the reassignment might never complete.
func checkTargetReplicas(im *metadata.Image, p *metadata.Partition, r *event.Reassignment, keepFactor bool) *rejection {
	assignment := event.PartitionAssignment{Partition: r.Partition, Replicas: r.Replicas}
	if rej := checkReplicas(im, assignment, p.Replicas); rej != nil {
		return rej
	}
	for _, n := range r.Replicas {
		switch b := im.Broker(n); {
		case slices.Contains(p.Replicas, n):
		case im.IsOffline(n, im.TopicNamed(r.Name).TP(r.Partition)):
			return reject(event.CodeInvalidReplicaAssignment,
				"Partition %d of topic %q cannot be moved to broker %d, whose disk for it is offline: replace that "+
					"first.", r.Partition, r.Name, n)
		case !b.IsActive():
			if mutant.Enabled(mutant.ReassignToFenced) {
				continue
			}
			return reject(event.CodeInvalidReplicaAssignment,
				"Partition %d of topic %q cannot be moved to broker %d, which is fenced or shutting down: start "+
					"it first.",
				r.Partition, r.Name, n)
		}
	}
	if has := len(originalReplicas(p)); keepFactor && len(r.Replicas) != has {
		return reject(event.CodeInvalidReplicationFactor,
			"Partition %d of topic %q has %d replicas and would have %d, but the request does not allow changing "+
				"the replication factor.", r.Partition, r.Name, has, len(r.Replicas))
	}
	return nil
}
