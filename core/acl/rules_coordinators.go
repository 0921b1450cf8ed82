package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

func (a access) findCoordinator(req *event.FindCoordinator) Decision {
	return PerItem(req,
		func(q *event.FindCoordinator) *[]string { return &q.Keys },
		func(p *event.FindCoordinatorReply) *[]event.CoordinatorReply { return &p.Coordinators },
		func(item *string) event.Failure {
			switch req.Type {
			case 0:
				return a.group(event.ACLDescribe, *item)
			case 1:
				return a.transaction(event.ACLDescribe, *item)
			}
			return a.cluster(event.ACLClusterAction)
		},
		func(item *string, f event.Failure) event.CoordinatorReply {
			return event.CoordinatorReply{Code: f.Code, Reason: f.Reason, Key: *item, Node: event.NoNode, Port: -1}
		})
}

func (a access) batch(req *event.GroupBatch) Decision {
	part, decisions := &event.GroupBatch{}, make([]Decision, len(req.Items))
	for i, item := range req.Items {
		d := a.screenKeyed(item)
		decisions[i] = d
		if d.Request != nil {
			part.Items = append(part.Items, d.Request.(event.KeyedRequest))
		} else if d.Reply == nil {
			return Decision{}
		}
	}
	return then(serve(part), func(r *event.GroupBatchReply) {
		served := r.Items
		r.Items = make([]event.Body, len(decisions))
		for i, d := range decisions {
			r.Items[i] = d.Reply
			if d.Request != nil {
				r.Items[i], served = served[0], served[1:]
				d.Finish(r.Items[i])
			}
		}
	})
}

func (a access) listGroups(req *event.ListGroups) Decision {
	if a.mayOnCluster(event.ACLDescribe) {
		return serve(req)
	}
	return then(serve(req), func(r *event.ListGroupsReply) {
		r.Groups = slices.DeleteFunc(r.Groups, func(g event.ListedGroup) bool {
			return !a.may(event.ACLDescribe, event.ACLGroup, g.ID)
		})
	})
}

func (a access) listTransactions(req *event.ListTransactions) Decision {
	return then(serve(req), func(r *event.ListTransactionsReply) {
		r.Transactions = slices.DeleteFunc(r.Transactions, func(t event.ListedTransaction) bool {
			return !a.may(event.ACLDescribe, event.ACLTransactionalID, t.ID)
		})
	})
}

// heartbeat checks the named topics. The coordinator checks those that match a regular expression.
func (a access) heartbeat(req event.KeyedRequest, topics []string) Decision {
	f := a.group(event.ACLRead, req.CoordinatorKey())
	for i := 0; f.Code == event.CodeNone && i < len(topics); i++ {
		f = a.topic(event.ACLDescribe, topics[i])
	}
	return whole(req, f)
}

func (a access) hidden(t event.TopicPartitions) bool { return !a.seesTopic(t.Name) }

func (a access) describeConsumerGroup(req event.KeyedRequest) Decision {
	id := req.CoordinatorKey()
	return then(whole(req, a.group(event.ACLDescribe, id)), func(r *event.DescribeConsumerGroupReply) {
		r.Denied = ^a.operations(event.ACLGroup, id)
		if slices.ContainsFunc(r.Members, func(m event.ConsumerMember) bool {
			return slices.ContainsFunc(m.Assignment, a.hidden) || slices.ContainsFunc(m.Target, a.hidden)
		}) {
			*r = event.DescribeConsumerGroupReply{Failure: a.groupHasHiddenTopics()}
		}
	})
}

func (a access) describeStreamsGroup(req *event.DescribeStreamsGroup) Decision {
	id := req.CoordinatorKey()
	return then(whole(req, a.group(event.ACLDescribe, id)), func(r *event.DescribeStreamsGroupReply) {
		r.Denied = ^a.operations(event.ACLGroup, id)
		if slices.ContainsFunc(r.Topology.Topics(), func(name string) bool { return !a.seesTopic(name) }) {
			*r = event.DescribeStreamsGroupReply{Failure: a.groupHasHiddenTopics()}
		}
	})
}

func (a access) groupHasHiddenTopics() event.Failure {
	hidden := Denial{Principal: a.client.Principal, Operation: event.ACLDescribe, Resource: event.ACLTopic}
	return event.Failure{Code: event.CodeTopicAuthorizationFailed, Reason: hidden.String()}
}

// splitTopics is split with a code for each partition.
func splitTopics[T any](
	topics []T, check func(*T) (_ event.Failure, partitions int),
) (allowed []T, codes []event.Code) {
	for i := range topics {
		f, partitions := check(&topics[i])
		if f.Code == event.CodeNone {
			allowed = append(allowed, topics[i])
		}
		for range partitions {
			codes = append(codes, f.Code)
		}
	}
	return allowed, codes
}

// mergeCodes reverses splitTopics for the codes of a response.
func mergeCodes(served, codes []event.Code) []event.Code {
	all := slices.Clone(codes)
	for i, code := range codes {
		if code == event.CodeNone {
			all[i], served = served[0], served[1:]
		}
	}
	return all
}

// commitOffsets screens a copy of a request, and removes the denied topics from it.
func (a access) commitOffsets(part event.KeyedRequest, topics *[]event.TopicOffsets) Decision {
	if f := a.group(event.ACLRead, part.CoordinatorKey()); f.Code != event.CodeNone {
		return whole(part, f)
	}
	allowed, codes := splitTopics(*topics, func(t *event.TopicOffsets) (event.Failure, int) {
		return a.topicOrID(event.ACLRead, t.Name, t.ID), len(t.Partitions)
	})
	switch len(allowed) {
	case len(*topics):
		return serve(part)
	case 0:
		return Decision{Reply: &event.GroupReply{Items: codes}}
	}
	*topics = allowed
	return then(serve(part), func(r *event.GroupReply) {
		if r.Code != event.CodeNone { // the wire format has no error for the whole request
			*r = event.GroupReply{Items: slices.Repeat([]event.Code{r.Code}, len(codes))}
		}
		r.Items = mergeCodes(r.Items, codes)
	})
}

func (a access) deleteOffsets(req *event.OffsetDelete) Decision {
	op := event.ACLDelete
	if mutant.Enabled(mutant.ACLOffsetDeleteReads) {
		op = event.ACLRead
	}
	if f := a.group(op, string(req.GroupID)); f.Code != event.CodeNone {
		return whole(req, f)
	}
	allowed, codes := splitTopics(req.Topics, func(t *event.TopicPartitions) (event.Failure, int) {
		return a.topicOrID(event.ACLRead, t.Name, t.ID), len(t.Partitions)
	})
	return then(serve(&event.OffsetDelete{GroupID: req.GroupID, Topics: allowed}), func(r *event.GroupReply) {
		if r.Code == event.CodeNone {
			r.Items = mergeCodes(r.Items, codes)
		}
	})
}

func (a access) fetchOffsets(req *event.OffsetFetch) Decision {
	if f := a.group(event.ACLDescribe, string(req.GroupID)); f.Code != event.CodeNone {
		return whole(req, f)
	}
	allowed, failures := split(req.Topics, func(t *event.TopicPartitions) event.Failure {
		return a.topicOrID(event.ACLDescribe, t.Name, t.ID)
	})
	denied := func(i int) event.TopicOffsets {
		t := event.TopicOffsets{MetadataTopic: req.Topics[i].MetadataTopic}
		for _, p := range req.Topics[i].Partitions {
			t.Partitions = append(t.Partitions,
				event.PartitionOffset{Partition: p, LeaderEpoch: -1, Offset: -1, Code: failures[i].Code})
		}
		return t
	}
	part := new(*req)
	part.Topics = allowed
	return then(serve(part), func(r *event.OffsetFetchReply) {
		if req.All {
			r.Topics = slices.DeleteFunc(r.Topics, func(t event.TopicOffsets) bool { return !a.seesTopic(t.Name) })
		} else if r.Code == event.CodeNone && failures != nil {
			r.Topics = merge(r.Topics, failures, denied)
		}
	})
}

func (a access) initProducerID(req *event.InitProducerID) Decision {
	switch {
	case req.Transactional:
		return whole(req, a.transaction(event.ACLWrite, req.TransactionalID))
	case a.may(event.ACLWrite, event.ACLAny, ""):
		return serve(req)
	}
	return whole(req, a.cluster(event.ACLIdempotentWrite))
}

func (a access) addPartitions(req *event.AddPartitionsToTxn) Decision {
	if req.ForBrokers {
		return whole(req, a.cluster(event.ACLClusterAction))
	}
	if f := a.transaction(event.ACLWrite, string(req.TransactionalID)); f.Code != event.CodeNone {
		return whole(req, f)
	}
	allowed, codes := splitTopics(req.Topics, func(t *event.TopicPartitions) (event.Failure, int) {
		return a.topicOrID(event.ACLWrite, t.Name, t.ID), len(t.Partitions)
	})
	if len(allowed) == len(req.Topics) {
		return serve(req)
	}
	for i := range codes {
		codes[i] = cmp.Or(codes[i], event.CodeOperationNotAttempted)
	}
	return Decision{Reply: &event.GroupReply{Items: codes}}
}
