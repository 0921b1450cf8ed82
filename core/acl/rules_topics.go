package acl

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func (a access) produce(req *event.Produce) Decision {
	if req.Restore {
		if code := a.cluster(event.ACLAlter); code != event.CodeNone {
			return whole(req, code)
		}
	}
	if req.Txn != nil {
		if code := a.transaction(event.ACLWrite, string(req.Txn.ID)); code != event.CodeNone {
			return whole(req, code)
		}
	}
	return PerItem(req,
		func(q *event.Produce) *[]event.ProducePartition { return &q.Partitions },
		func(p *event.ProduceReply) *[]event.ProducePartitionReply { return &p.Partitions },
		func(item *event.ProducePartition) event.Code { return a.topicOrID(event.ACLWrite, item.Name, item.ID) },
		func(_ *event.ProducePartition, code event.Code) event.ProducePartitionReply {
			return event.ProduceResult(code)
		})
}

func (a access) listOffsets(req *event.ListOffsets) Decision {
	return PerItem(req,
		func(q *event.ListOffsets) *[]event.ListOffsetsPartition { return &q.Partitions },
		func(p *event.ListOffsetsReply) *[]event.ListOffsetsPartitionReply { return &p.Partitions },
		func(item *event.ListOffsetsPartition) event.Code {
			name, _ := metadata.SplitTrashName(item.Name)
			return a.topicOrID(event.ACLDescribe, name, item.ID)
		},
		func(_ *event.ListOffsetsPartition, code event.Code) event.ListOffsetsPartitionReply {
			return event.NewListOffsetsReply(1, code).Partitions[0]
		})
}

func (a access) epochEnds(req *event.OffsetForLeaderEpoch) Decision {
	if a.mayOnCluster(event.ACLClusterAction) {
		return serve(req)
	}
	return PerItem(req,
		func(q *event.OffsetForLeaderEpoch) *[]event.EpochPartition { return &q.Partitions },
		func(p *event.OffsetForLeaderEpochReply) *[]event.EpochEnd { return &p.Partitions },
		func(item *event.EpochPartition) event.Code { return a.topic(event.ACLDescribe, item.Name) },
		func(_ *event.EpochPartition, code event.Code) event.EpochEnd {
			return event.EpochEnd{Code: code, Epoch: -1, End: -1}
		})
}

func (a access) deleteRecords(req *event.DeleteRecords) Decision {
	return PerItem(req,
		func(q *event.DeleteRecords) *[]event.DeleteRecordsPartition { return &q.Partitions },
		func(p *event.DeleteRecordsReply) *[]event.DeleteRecordsPartitionReply { return &p.Partitions },
		func(item *event.DeleteRecordsPartition) event.Code { return a.topic(event.ACLDelete, item.Name) },
		func(_ *event.DeleteRecordsPartition, code event.Code) event.DeleteRecordsPartitionReply {
			return event.DeleteRecordsPartitionReply{Code: code, LowWatermark: -1}
		})
}

func (a access) describeProducers(req *event.DescribeProducers) Decision {
	return PerItem(req,
		func(q *event.DescribeProducers) *[]event.ProducersPartition { return &q.Partitions },
		func(p *event.DescribeProducersReply) *[]event.PartitionProducers { return &p.Partitions },
		func(item *event.ProducersPartition) event.Code { return a.topic(event.ACLRead, item.Name) },
		func(_ *event.ProducersPartition, code event.Code) event.PartitionProducers {
			return event.PartitionProducers{Code: code}
		})
}

func (a access) metadata(req *event.Metadata) Decision {
	creates := req.AllowAutoCreate && a.guard.policy.autoCreate
	d := PerItem(req,
		func(q *event.Metadata) *[]event.MetadataTopic { return &q.Topics },
		func(p *event.MetadataReply) *[]event.MetadataTopicReply { return &p.Topics },
		func(item *event.MetadataTopic) event.Code {
			code := a.topicOrID(event.ACLDescribe, item.Name, item.ID)
			if code == event.CodeNone && creates && item.ID.IsZero() && a.image.TopicNamed(item.Name) == nil {
				return a.create(item.Name)
			}
			return code
		},
		func(item *event.MetadataTopic, code event.Code) event.MetadataTopicReply {
			return event.MetadataTopicReply{Code: code, Name: item.Name, ID: item.ID}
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
		if code := a.topic(event.ACLDescribe, name); code == event.CodeNone {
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

func (a access) create(name string) event.Code {
	if a.mayOnCluster(event.ACLCreate) {
		return event.CodeNone
	}
	return a.topic(event.ACLCreate, name)
}

func (a access) createTopics(req *event.CreateTopics) Decision {
	d := PerItem(req,
		func(q *event.CreateTopics) *[]event.CreateTopic { return &q.Topics },
		func(p *event.CreateTopicsReply) *[]event.CreateTopicReply { return &p.Topics },
		func(item *event.CreateTopic) event.Code {
			if item.Restore != nil { // it gives access to any records in remote storage
				return cmp.Or(a.cluster(event.ACLAlter), a.create(item.Name))
			}
			return a.create(item.Name)
		},
		func(item *event.CreateTopic, code event.Code) event.CreateTopicReply {
			return event.CreateTopicReply{Code: code, Reason: reason(code), Name: item.Name}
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
		func(item *string) event.Code { return a.create(*item) },
		func(_ *string, code event.Code) event.Code {
			return code
		})
}

func (a access) deleteTopics(req *event.DeleteTopics) Decision {
	if a.mayOnCluster(event.ACLDelete) {
		return serve(req)
	}
	return PerItem(req,
		func(q *event.DeleteTopics) *[]event.MetadataTopic { return &q.Topics },
		func(p *event.DeleteTopicsReply) *[]event.DeleteTopicReply { return &p.Topics },
		func(item *event.MetadataTopic) event.Code {
			code := a.topicOrID(event.ACLDelete, item.Name, item.ID)
			if code == event.CodeNone && item.ID.IsZero() {
				return a.topic(event.ACLDescribe, item.Name)
			}
			return code
		},
		func(item *event.MetadataTopic, code event.Code) event.DeleteTopicReply {
			name := item.Name
			if t := a.image.Topic(item.ID); t != nil && a.seesTopic(t.Name) {
				name = t.Name
			} else if item.ID.IsZero() && a.seesTopic(name) && a.image.TopicNamed(name) == nil {
				code = event.CodeUnknownTopicOrPartition
			}
			return event.DeleteTopicReply{Code: code, Reason: reason(code), Name: name, ID: item.ID}
		})
}

func (a access) createPartitions(req *event.CreatePartitions) Decision {
	return PerItem(req,
		func(q *event.CreatePartitions) *[]event.CreatePartitionsTopic { return &q.Topics },
		func(p *event.CreatePartitionsReply) *[]event.CreatePartitionsResult { return &p.Topics },
		func(item *event.CreatePartitionsTopic) event.Code { return a.topic(event.ACLAlter, item.Name) },
		func(item *event.CreatePartitionsTopic, code event.Code) event.CreatePartitionsResult {
			return event.CreatePartitionsResult{Code: code, Reason: reason(code), Name: item.Name}
		})
}

func (a access) config(op event.ACLOperation, kind int8, name string) event.Code {
	switch kind {
	case event.ResourceTopic:
		return a.topic(op, name)
	case event.ResourceGroup:
		return a.group(op, name)
	case event.ResourceBackup:
		return cmp.Or(a.cluster(event.ACLAlter), a.describesAll(event.ACLTopic, event.CodeTopicAuthorizationFailed),
			a.describesAll(event.ACLTransactionalID, event.CodeTxnIDAuthorizationFailed))
	}
	return a.cluster(op)
}

// describesAll returns code unless the client may describe every resource of a kind, existing or not. Listings omit
// the others without an error, which would leave a backup incomplete.
func (a access) describesAll(kind event.ACLResource, code event.Code) event.Code {
	for r := range a.image.ACLs() {
		if r.Resource != kind {
			continue
		}
		for _, name := range [...]string{r.Name, r.Name + unlisted} {
			if a.require(event.ACLDescribe, kind, name, code) != event.CodeNone {
				return code
			}
		}
	}
	return a.require(event.ACLDescribe, kind, unlisted, code)
}

func (a access) describeConfigs(req *event.DescribeConfigs) Decision {
	d := PerItem(req,
		func(q *event.DescribeConfigs) *[]event.ConfigResource { return &q.Resources },
		func(p *event.DescribeConfigsReply) *[]event.ConfigResourceReply { return &p.Resources },
		func(item *event.ConfigResource) event.Code {
			if item.Type == event.ResourceDeletedTopic { // filterTrash removes what the client may not see
				return event.CodeNone
			}
			return a.config(event.ACLDescribeConfigs, item.Type, item.Name)
		},
		func(item *event.ConfigResource, code event.Code) event.ConfigResourceReply {
			return event.ConfigResourceReply{Code: code, Reason: reason(code), Type: item.Type, Name: item.Name}
		})
	return then(d, a.filterTrash)
}

func (a access) alterConfigs(req *event.AlterConfigs) Decision {
	return PerItem(req,
		func(q *event.AlterConfigs) *[]event.ConfigAlteration { return &q.Resources },
		func(p *event.AlterConfigsReply) *[]event.ConfigAlterationReply { return &p.Resources },
		func(item *event.ConfigAlteration) event.Code {
			if item.Type == event.ResourceMirror && a.needsAlter(item) && !a.mayOnCluster(event.ACLAlter) {
				return a.cluster(event.ACLAlter)
			}
			if item.Type == event.ResourceDeletedTopic {
				return a.alterDeletedTopic(item)
			}
			return a.config(event.ACLAlterConfigs, item.Type, item.Name)
		},
		func(item *event.ConfigAlteration, code event.Code) event.ConfigAlterationReply {
			return event.ConfigAlterationReply{Code: code, Reason: reason(code), Type: item.Type, Name: item.Name}
		})
}
