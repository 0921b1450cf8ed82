package reference

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// noteCreations records the topics and configs that a request may create.
func (m *Model) noteCreations(body event.Body) {
	switch req := body.(type) {
	case *event.StreamsHeartbeat:
		for i := 0; req.Topology != nil && i < len(req.Topology.Subtopologies); i++ {
			s := &req.Topology.Subtopologies[i]
			for _, t := range slices.Concat(s.Repartitions, s.Changelogs) {
				m.creatable[t.Name] = true
			}
		}
	case *event.CreateTopics:
		for i := range req.Topics {
			name := req.Topics[i].Name
			m.creatable[name] = m.creatable[name] || !req.ValidateOnly
			for _, c := range req.Topics[i].Configs {
				m.settable[[2]string{name, c.Key}] = true
			}
		}
	case *event.CreateMirrorTopic:
		m.creatable[req.Name] = true
		for _, c := range req.Configs {
			m.settable[[2]string{req.Name, c.Key}] = true
		}
	case *event.AlterConfigs:
		for _, r := range req.Resources {
			for _, op := range r.Ops {
				key := [2]string{r.Name, op.Key}
				m.settable[key] = m.settable[key] || !req.ValidateOnly
			}
		}
	case *event.UndeleteTopic:
		m.undeletable[req.ID] = m.undeletable[req.ID] || !req.ValidateOnly
		m.creatable[req.NewName] = true
	case *event.PurgeTopic:
		m.purgeable[req.ID] = m.purgeable[req.ID] || !req.ValidateOnly
	case *event.Metadata:
		for _, t := range req.Topics {
			m.creatable[t.Name] = m.creatable[t.Name] || req.AllowAutoCreate
		}
	}
}

// checkAdmin checks that each result of an admin request was true of some image committed while it was in progress.
// Errors that depend only on the request are checked by the client that sends it.
func (m *Model) checkAdmin(q *request, reply event.Body) {
	expect := func(item, result any, holds func(*metadata.Image) bool) {
		m.cl.Count(property.AdminResponse)
		if !slices.ContainsFunc(m.images[q.latest:], holds) {
			m.failf(property.AdminResponse, "%T of %+v got %+v, which matches no metadata from offset %d on",
				q.body, item, result, m.images[q.latest].Offset())
		}
	}
	switch req := q.body.(type) {
	case *event.CreateTopics:
		for i, got := range reply.(*event.CreateTopicsReply).Topics {
			got.Configs = nil
			if got.Code == event.CodeNone && !req.ValidateOnly {
				expect(req.Topics[i], got, func(im *metadata.Image) bool { return isCreated(im, &req.Topics[i], &got) })
			}
		}
	case *event.DeleteTopics:
		for i, got := range reply.(*event.DeleteTopicsReply).Topics {
			if got.Code == event.CodeNone {
				expect(req.Topics[i], got, func(im *metadata.Image) bool { return im.Topic(got.ID) != nil })
				expect(req.Topics[i], got, func(im *metadata.Image) bool { return im.Topic(got.ID) == nil })
			}
		}
	case *event.CreatePartitions:
		for i, got := range reply.(*event.CreatePartitionsReply).Topics {
			if got.Code == event.CodeNone {
				expect(req.Topics[i], got, func(im *metadata.Image) bool {
					return req.ValidateOnly || isGrown(im, &req.Topics[i])
				})
			}
			if got.Code == event.CodeReassignmentInProgress {
				expect(req.Topics[i], got, func(im *metadata.Image) bool { return isMoving(im, req.Topics[i].Name) })
			}
		}
	case *event.AlterConfigs:
		for i, got := range reply.(*event.AlterConfigsReply).Resources {
			if r := &req.Resources[i]; got.Code == event.CodeNone && !req.ValidateOnly {
				if req.Replace && r.Type == event.ResourceTopic && isMoving(m.latestImage(), r.Name) {
					m.cl.Exempt(property.AdminResponse, "throttles-of-a-move")
				}
				expect(*r, got, func(im *metadata.Image) bool { return isAltered(im, r, req.Replace) })
			}
		}
	case *event.UndeleteTopic:
		if got := reply.(*event.AdminReply); got.Code == event.CodeNone && !req.ValidateOnly {
			expect(*req, *got, func(im *metadata.Image) bool {
				return im.Topic(req.ID) != nil && im.Topic(req.ID).Name == req.NewName
			})
		}
	case *event.PurgeTopic:
		if got := reply.(*event.AdminReply); got.Code == event.CodeNone && !req.ValidateOnly {
			expect(*req, *got, func(im *metadata.Image) bool { return im.StoredTopic(req.ID) == nil })
		}
	case *event.AlterPartitionReassignments:
		for i, got := range reply.(*event.AlterPartitionReassignmentsReply).Partitions {
			expect(req.Partitions[i], got, func(im *metadata.Image) bool {
				return isReassigned(im, &req.Partitions[i], got.Code)
			})
			found := got.Code == event.CodeNone || got.Code == event.CodeInvalidReplicaAssignment
			if req.Partitions[i].Cancel && found {
				expect(req.Partitions[i], got, func(im *metadata.Image) bool {
					p, _ := targetReplicas(im, req.Partitions[i].PartitionNamed)
					return p != nil && p.IsReassigning()
				})
			}
		}
	case *event.ElectLeaders:
		for _, got := range reply.(*event.ElectLeadersReply).Partitions {
			hasFailed := watchHandover(&got)
			expect(*req, got, func(im *metadata.Image) bool { return hasFailed(im) || isElected(im, req, &got) })
		}
	case *event.CreateACLs, *event.DeleteACLs, *event.DescribeACLs, *event.AlterQuotas:
		if m.header.ACLs {
			m.checkAccessChange(q, reply)
		}
	case *event.AlterCredentials:
		m.checkCredentialChanges(q, req, reply.(*event.AlterCredentialsReply))
	case *event.DescribeCredentials:
		m.checkCredentials(req, reply.(*event.DescribeCredentialsReply))
	case *event.DescribeQuorum:
		m.checkQuorumDescription(reply.(*event.DescribeQuorumReply))
	}
}

func isCreated(im *metadata.Image, req *event.CreateTopic, got *event.CreateTopicReply) bool {
	t := im.Topic(got.ID)
	if t == nil || t.Name != req.Name || t.Count() != got.Partitions ||
		req.Partitions > 0 && req.Partitions != got.Partitions || req.Replicas > 0 && req.Replicas != got.Replicas {
		return false
	}
	for p := range t.Partitions() {
		if len(p.Replicas) != int(got.Replicas) || req.Assignment == nil && !spansRacks(im, p) {
			return false
		}
	}
	for _, a := range req.Assignment {
		if p := t.Partition(a.Partition); p == nil || !slices.Equal(p.Replicas, a.Replicas) {
			return false
		}
	}
	set := im.Configs(event.ResourceTopic, t.Name)
	return len(set) == len(req.Configs) &&
		!slices.ContainsFunc(req.Configs, func(c event.ConfigEntry) bool { return !slices.Contains(set, c) })
}

// spansRacks reports whether p is on as many racks as possible. Placement while a broker is inactive is not judged.
func spansRacks(im *metadata.Image, p *metadata.Partition) bool {
	all, used := map[string]bool{}, map[string]bool{}
	for b := range im.Brokers() {
		if b.ControllerOnly() {
			continue
		}
		if b.Fenced || b.InControlledShutdown {
			return true
		}
		all[b.Rack] = true
		if slices.Contains(p.Replicas, b.Node) {
			used[b.Rack] = true
		}
	}
	return len(used) == min(len(all), len(p.Replicas))
}

func isGrown(im *metadata.Image, req *event.CreatePartitionsTopic) bool {
	t := im.TopicNamed(req.Name)
	if t == nil || t.Count() != req.Count {
		return false
	}
	for i, replicas := range req.Assignment {
		if !slices.Equal(t.Partition(req.Count-int32(len(req.Assignment)-i)).Replicas, replicas) {
			return false
		}
	}
	return len(t.Partition(req.Count-1).Replicas) == len(t.Partition(0).Replicas)
}

func isAltered(im *metadata.Image, r *event.ConfigAlteration, replace bool) bool {
	for _, op := range r.Ops {
		value, set := override(im, r.Type, r.Name, op.Key)
		listed := slices.Contains(strings.Split(value, ","), op.Value)
		if op.Op == event.ConfigSet && value != op.Value || op.Op == event.ConfigDelete && set ||
			op.Op == event.ConfigAppend && !listed || op.Op == event.ConfigSubtract && listed {
			return false
		}
	}
	// A replacement removes every other override, except the throttles of a topic that is being moved.
	moving := r.Type == event.ResourceTopic && isMoving(im, r.Name)
	return !replace || !slices.ContainsFunc(im.Configs(r.Type, r.Name), func(c event.ConfigEntry) bool {
		named := slices.ContainsFunc(r.Ops, func(op event.ConfigOp) bool { return op.Key == c.Key })
		kept := moving && strings.HasSuffix(c.Key, ".throttled.replicas")
		return !named && !kept
	})
}

// targetReplicas returns a partition and the replicas that it will have after any reassignment.
func targetReplicas(im *metadata.Image, at event.PartitionNamed) (*metadata.Partition, []event.NodeID) {
	t := im.TopicNamed(at.Name)
	if t == nil || t.Partition(at.Partition) == nil {
		return nil, nil
	}
	p := t.Partition(at.Partition)
	return p, slices.DeleteFunc(slices.Clone(p.Replicas), func(id event.NodeID) bool {
		return slices.Contains(p.Removing, id)
	})
}

// isMoving reports whether any partition of the named topic is being reassigned.
func isMoving(im *metadata.Image, name string) bool {
	t := im.TopicNamed(name)
	return t != nil && slices.ContainsFunc(slices.Collect(t.Partitions()), (*metadata.Partition).IsReassigning)
}

func isReassigned(im *metadata.Image, req *event.Reassignment, code event.Code) bool {
	p, replicas := targetReplicas(im, req.PartitionNamed)
	switch code {
	case event.CodeUnknownTopicOrPartition:
		return p == nil
	case event.CodeNone, event.CodeNoReassignmentInProgress:
		return p != nil &&
			(req.Cancel && !p.IsReassigning() || code == event.CodeNone && slices.Equal(replicas, req.Replicas))
	}
	return true
}

// watchHandover returns a function that takes successive images. It reports whether got is an error, and a handover has
// ended without making the preferred replica the leader.
func watchHandover(got *event.PartitionResult) func(*metadata.Image) bool {
	began := false
	return func(im *metadata.Image) bool {
		p, replicas := targetReplicas(im, got.PartitionNamed)
		if p == nil || got.Code != event.CodePreferredLeaderNotAvailable {
			return false
		}
		began = began || p.Handover.Pending
		return began && !p.Handover.Pending && p.Leader != replicas[0]
	}
}

func isElected(im *metadata.Image, req *event.ElectLeaders, got *event.PartitionResult) bool {
	p, replicas := targetReplicas(im, got.PartitionNamed)
	switch got.Code {
	case event.CodeUnknownTopicOrPartition:
		return p == nil
	case event.CodeNone, event.CodeElectionNotNeeded:
		return p != nil && (p.Leader == replicas[0] || req.Unclean && p.Leader != metadata.NoLeader)
	case event.CodePreferredLeaderNotAvailable:
		return p != nil && (!slices.Contains(p.ISR, replicas[0]) || im.Broker(replicas[0]).InControlledShutdown ||
			im.Broker(replicas[0]).Slow)
	}
	return true
}
