package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func (a access) produce(req *event.Produce) Decision {
	if req.Restore {
		if f := a.cluster(event.ACLAlter); f.Code != event.CodeNone {
			return denyProduce(req, f)
		}
	}
	if req.Txn != nil {
		if f := a.transaction(event.ACLWrite, string(req.Txn.ID)); f.Code != event.CodeNone {
			return denyProduce(req, f)
		}
	}
	return PerItem(req,
		func(q *event.Produce) *[]event.ProducePartition { return &q.Partitions },
		func(p *event.ProduceReply) *[]event.ProducePartitionReply { return &p.Partitions },
		func(item *event.ProducePartition) event.Failure {
			return a.topicOrID(event.ACLWrite, item.Name, item.ID)
		},
		func(_ *event.ProducePartition, f event.Failure) event.ProducePartitionReply {
			result := event.ProduceResult(f.Code)
			if f.Code != event.CodeUnknownTopicID {
				result.Reason = f.Reason
			}
			return result
		})
}

// denyProduce fails all of req. The response has a message only for each partition, so the first ones get the reason.
func denyProduce(req *event.Produce, f event.Failure) Decision {
	reply := event.NewProduceReply(len(req.Partitions), f.Code)
	var reasons ReasonBudget
	for i := range reply.Partitions {
		reply.Partitions[i].Reason = reasons.Take(f.Code, f.Reason)
	}
	return Decision{Reply: reply}
}

func (a access) listOffsets(req *event.ListOffsets) Decision {
	return PerItem(req,
		func(q *event.ListOffsets) *[]event.ListOffsetsPartition { return &q.Partitions },
		func(p *event.ListOffsetsReply) *[]event.ListOffsetsPartitionReply { return &p.Partitions },
		func(item *event.ListOffsetsPartition) event.Failure {
			name, _ := metadata.SplitTrashName(item.Name)
			return a.topicOrID(event.ACLDescribe, name, item.ID)
		},
		func(_ *event.ListOffsetsPartition, f event.Failure) event.ListOffsetsPartitionReply {
			return event.NewListOffsetsReply(1, f.Code).Partitions[0]
		})
}

func (a access) epochEnds(req *event.OffsetForLeaderEpoch) Decision {
	if a.mayOnCluster(event.ACLClusterAction) {
		return serve(req)
	}
	return PerItem(req,
		func(q *event.OffsetForLeaderEpoch) *[]event.EpochPartition { return &q.Partitions },
		func(p *event.OffsetForLeaderEpochReply) *[]event.EpochEnd { return &p.Partitions },
		func(item *event.EpochPartition) event.Failure { return a.topic(event.ACLDescribe, item.Name) },
		func(_ *event.EpochPartition, f event.Failure) event.EpochEnd {
			return event.EpochEnd{Code: f.Code, Epoch: -1, End: -1}
		})
}

func (a access) deleteRecords(req *event.DeleteRecords) Decision {
	return PerItem(req,
		func(q *event.DeleteRecords) *[]event.DeleteRecordsPartition { return &q.Partitions },
		func(p *event.DeleteRecordsReply) *[]event.DeleteRecordsPartitionReply { return &p.Partitions },
		func(item *event.DeleteRecordsPartition) event.Failure { return a.topic(event.ACLDelete, item.Name) },
		func(_ *event.DeleteRecordsPartition, f event.Failure) event.DeleteRecordsPartitionReply {
			return event.DeleteRecordsPartitionReply{Code: f.Code, LowWatermark: -1}
		})
}

func (a access) describeProducers(req *event.DescribeProducers) Decision {
	return PerItem(req,
		func(q *event.DescribeProducers) *[]event.ProducersPartition { return &q.Partitions },
		func(p *event.DescribeProducersReply) *[]event.PartitionProducers { return &p.Partitions },
		func(item *event.ProducersPartition) event.Failure { return a.topic(event.ACLRead, item.Name) },
		func(_ *event.ProducersPartition, f event.Failure) event.PartitionProducers {
			return event.PartitionProducers{Code: f.Code, Reason: f.Reason}
		})
}

func (a access) metadata(req *event.Metadata) Decision {
	creates := req.AllowAutoCreate && a.guard.policy.autoCreate
	d := PerItem(req,
		func(q *event.Metadata) *[]event.MetadataTopic { return &q.Topics },
		func(p *event.MetadataReply) *[]event.MetadataTopicReply { return &p.Topics },
		func(item *event.MetadataTopic) event.Failure {
			f := a.topicOrID(event.ACLDescribe, item.Name, item.ID)
			if f.Code == event.CodeNone && item.Name == event.ACLWildcard {
				f = a.describeEveryTopic()
			}
			if f.Code == event.CodeNone && creates && item.ID.IsZero() && a.image.TopicNamed(item.Name) == nil {
				return a.create(item.Name)
			}
			return f
		},
		func(item *event.MetadataTopic, f event.Failure) event.MetadataTopicReply {
			return event.MetadataTopicReply{Code: f.Code, Name: item.Name, ID: item.ID}
		})
	return then(d, func(r *event.MetadataReply) {
		r.Denied = a.deniedOnCluster()
		a.setDenied(r.Topics)
		if req.All {
			r.Topics = slices.DeleteFunc(r.Topics, func(t event.MetadataTopicReply) bool {
				return t.Denied.Has(event.ACLDescribe)
			})
		}
	})
}

// describeEveryTopic fails if a topic is hidden from the client, even one in the trash. It decides Metadata for the
// invalid name *, by which a command learns that its list of topics is incomplete. Only a client that may describe the
// cluster is told, since DescribeLogDirs already shows it the names of all topics. Unlike describesAll, it ignores
// rules for topics that do not exist, which would keep a health check incomplete without cause.
func (a access) describeEveryTopic() event.Failure {
	if !a.mayOnCluster(event.ACLDescribe) {
		return event.Failure{}
	}
	for t := range a.image.StoredTopics() {
		if name := t.ClientName(); !a.seesTopic(name) {
			return a.requireAs(event.ACLDescribe, event.ACLTopic, name, event.ACLWildcard)
		}
	}
	return event.Failure{}
}

func (a access) setDenied(topics []event.MetadataTopicReply) {
	for i := range topics {
		topics[i].Denied = ^a.operations(event.ACLTopic, topics[i].Name)
	}
}

// describeTopics replaces All with the visible names, so that the next cursor cannot name a hidden topic.
func (a access) describeTopics(req *event.DescribeTopicPartitions) Decision {
	part := &event.DescribeTopicPartitions{From: req.From, Limit: req.Limit}
	if req.All {
		for t := range a.image.Topics() {
			if t.Name >= req.From.Name && a.seesTopic(t.Name) {
				part.Names = append(part.Names, t.Name)
			}
		}
	}
	var denied []event.MetadataTopicReply
	for _, name := range req.Names {
		if code := a.topic(event.ACLDescribe, name).Code; code == event.CodeNone {
			part.Names = append(part.Names, name)
		} else if name >= req.From.Name {
			denied = append(denied, event.MetadataTopicReply{Code: code, Name: name})
		}
	}
	return then(serve(part), func(r *event.DescribeTopicPartitionsReply) {
		a.setDenied(r.Topics)
		r.Topics = append(r.Topics, denied...)
	})
}

func (a access) create(name string) event.Failure {
	if a.mayOnCluster(event.ACLCreate) {
		return event.Failure{}
	}
	return a.topic(event.ACLCreate, name)
}

func (a access) createTopics(req *event.CreateTopics) Decision {
	d := PerItem(req,
		func(q *event.CreateTopics) *[]event.CreateTopic { return &q.Topics },
		func(p *event.CreateTopicsReply) *[]event.CreateTopicReply { return &p.Topics },
		func(item *event.CreateTopic) event.Failure {
			if item.Restore != nil { // it gives access to any records in remote storage
				return cmp.Or(a.cluster(event.ACLAlter), a.create(item.Name))
			}
			if f := a.create(item.Name); f.Code != event.CodeNone {
				return f
			}
			return a.schemaContextIn(item.Name, item.Configs)
		},
		func(item *event.CreateTopic, f event.Failure) event.CreateTopicReply {
			return event.CreateTopicReply{Code: f.Code, Reason: f.Reason, Name: item.Name}
		})
	return then(d, func(r *event.CreateTopicsReply) {
		for i, t := range r.Topics {
			if t.Code == event.CodeNone && !a.may(event.ACLDescribeConfigs, event.ACLTopic, t.Name) {
				r.Topics[i] = event.CreateTopicReply{Name: t.Name, ID: t.ID, Partitions: -1, Replicas: -1, Hidden: true}
			}
		}
	})
}

func (a access) autoCreate(req *event.AutoCreate) Decision {
	return PerItem(req,
		func(q *event.AutoCreate) *[]string { return &q.Names },
		func(p *event.AutoCreated) *[]event.Code { return &p.Codes },
		func(item *string) event.Failure { return a.create(*item) },
		func(_ *string, f event.Failure) event.Code {
			return f.Code
		})
}

func (a access) deleteTopics(req *event.DeleteTopics) Decision {
	if a.mayOnCluster(event.ACLDelete) {
		return serve(req)
	}
	return PerItem(req,
		func(q *event.DeleteTopics) *[]event.MetadataTopic { return &q.Topics },
		func(p *event.DeleteTopicsReply) *[]event.DeleteTopicReply { return &p.Topics },
		func(item *event.MetadataTopic) event.Failure {
			f := a.topicOrID(event.ACLDelete, item.Name, item.ID)
			if f.Code == event.CodeNone && item.ID.IsZero() {
				return a.topic(event.ACLDescribe, item.Name)
			}
			return f
		},
		func(item *event.MetadataTopic, f event.Failure) event.DeleteTopicReply {
			name := item.Name
			if t := a.image.Topic(item.ID); t != nil && a.seesTopic(t.Name) {
				name = t.Name
			} else if item.ID.IsZero() && a.seesTopic(name) && a.image.TopicNamed(name) == nil {
				f = event.Failure{Code: event.CodeUnknownTopicOrPartition, Reason: noSuchTopic}
			}
			return event.DeleteTopicReply{Code: f.Code, Reason: f.Reason, Name: name, ID: item.ID}
		})
}

func (a access) createPartitions(req *event.CreatePartitions) Decision {
	return PerItem(req,
		func(q *event.CreatePartitions) *[]event.CreatePartitionsTopic { return &q.Topics },
		func(p *event.CreatePartitionsReply) *[]event.CreatePartitionsResult { return &p.Topics },
		func(item *event.CreatePartitionsTopic) event.Failure { return a.topic(event.ACLAlter, item.Name) },
		func(item *event.CreatePartitionsTopic, f event.Failure) event.CreatePartitionsResult {
			return event.CreatePartitionsResult{Code: f.Code, Reason: f.Reason, Name: item.Name}
		})
}

func (a access) config(op event.ACLOperation, kind int8, name string) event.Failure {
	switch kind {
	case event.ResourceTopic:
		return a.topic(op, name)
	case event.ResourceGroup:
		return a.group(op, name)
	}
	return a.cluster(op)
}

// describesAll fails unless the client may describe every resource of a kind, existing or not. Listings omit
// the others without an error, which would leave a backup incomplete.
func (a access) describesAll(kind event.ACLResource) event.Failure {
	for r := range a.image.ACLs() {
		if r.Resource != kind {
			continue
		}
		for _, name := range [...]string{r.Name, r.Name + unlisted} {
			if f := a.requireAs(event.ACLDescribe, kind, name, event.ACLWildcard); f.Code != event.CodeNone {
				return f
			}
		}
	}
	return a.requireAs(event.ACLDescribe, kind, unlisted, event.ACLWildcard)
}

func (a access) describeConfigs(req *event.DescribeConfigs) Decision {
	return PerItem(req,
		func(q *event.DescribeConfigs) *[]event.ConfigResource { return &q.Resources },
		func(p *event.DescribeConfigsReply) *[]event.ConfigResourceReply { return &p.Resources },
		func(item *event.ConfigResource) event.Failure {
			return a.config(event.ACLDescribeConfigs, item.Type, item.Name)
		},
		func(item *event.ConfigResource, f event.Failure) event.ConfigResourceReply {
			return event.ConfigResourceReply{Code: f.Code, Reason: f.Reason, Type: item.Type, Name: item.Name}
		})
}

func (a access) alterConfigs(req *event.AlterConfigs) Decision {
	return PerItem(req,
		func(q *event.AlterConfigs) *[]event.ConfigAlteration { return &q.Resources },
		func(p *event.AlterConfigsReply) *[]event.ConfigAlterationReply { return &p.Resources },
		func(item *event.ConfigAlteration) event.Failure {
			if f := a.config(event.ACLAlterConfigs, item.Type, item.Name); f.Code != event.CodeNone {
				return f
			}
			return a.schemaContextChange(item)
		},
		func(item *event.ConfigAlteration, f event.Failure) event.ConfigAlterationReply {
			return event.ConfigAlterationReply{Code: f.Code, Reason: f.Reason, Type: item.Type, Name: item.Name}
		})
}
