package reference

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// principal evaluates the ACLs of one image for a client at 127.0.0.1, as Kafka's StandardAuthorizer does. It uses
// neither package acl nor the image's indexes.
type principal struct {
	name          string
	image         *metadata.Image
	allowEveryone bool                    // allow.everyone.if.no.acl.found
	topicName     func(event.UUID) string // of a topic in any image
}

func covers(a *event.ACL, name string) bool {
	if a.Pattern == event.ACLPrefixed {
		return strings.HasPrefix(name, a.Name)
	}
	return a.Name == name || a.Name == "*"
}

// implies reports whether allowing granted also allows op.
func implies(granted, op event.ACLOperation) bool {
	switch granted {
	case event.ACLRead, event.ACLWrite, event.ACLDelete, event.ACLAlter:
		return op == event.ACLDescribe
	case event.ACLAlterConfigs:
		return op == event.ACLDescribeConfigs
	}
	return false
}

func (p *principal) may(op event.ACLOperation, kind event.ACLResource, name string) bool {
	allowed, found := false, false
	for a := range p.image.ACLs() {
		if a.Resource != kind || !covers(&a.ACL, name) {
			continue
		}
		found = true
		fromHost := a.Host == "*" || a.Host == "127.0.0.1" || a.Host == "127.0.0.0/8"
		if !fromHost || a.Principal != p.name && a.Principal != "User:*" {
			continue
		}
		named := a.Operation == op || a.Operation == event.ACLAll
		if a.Permission == event.ACLDeny && named {
			return false
		}
		allowed = allowed || a.Permission == event.ACLAllow && (named || implies(a.Operation, op))
	}
	return allowed || !found && p.allowEveryone
}

func (p *principal) need(op event.ACLOperation, kind event.ACLResource, name string, denial event.Code) event.Code {
	if p.may(op, kind, name) {
		return event.CodeNone
	}
	return denial
}

func (p *principal) cluster(op event.ACLOperation) event.Code {
	return p.need(op, event.ACLCluster, event.ACLClusterName, event.CodeClusterAuthorizationFailed)
}

func (p *principal) group(op event.ACLOperation, id string) event.Code {
	return p.need(op, event.ACLGroup, id, event.CodeGroupAuthorizationFailed)
}

func (p *principal) transaction(op event.ACLOperation, id string) event.Code {
	return p.need(op, event.ACLTransactionalID, id, event.CodeTxnIDAuthorizationFailed)
}

func (p *principal) topic(op event.ACLOperation, name string) event.Code {
	return p.need(op, event.ACLTopic, name, event.CodeTopicAuthorizationFailed)
}

func (p *principal) topicOrID(op event.ACLOperation, name string, id event.UUID) event.Code {
	return p.topic(op, cmp.Or(p.topicName(id), name))
}

// topicOrCluster is for the operations that a permission on the cluster allows for every topic.
func (p *principal) topicOrCluster(onTopic, onCluster event.ACLOperation, name string) event.Code {
	if p.cluster(onCluster) == event.CodeNone {
		return event.CodeNone
	}
	return p.topic(onTopic, name)
}

func (p *principal) config(op event.ACLOperation, kind int8, name string) event.Code {
	switch kind {
	case event.ResourceTopic:
		return p.topic(op, name)
	case event.ResourceGroup:
		return p.group(op, name)
	}
	return p.cluster(op)
}

// describesAll returns denial unless p may describe every name of a kind, existing or not.
func (p *principal) describesAll(kind event.ACLResource, denial event.Code) event.Code {
	code := p.need(event.ACLDescribe, kind, "~", denial)
	for a := range p.image.ACLs() {
		if code == event.CodeNone && a.Resource == kind {
			code = cmp.Or(p.need(event.ACLDescribe, kind, a.Name, denial),
				p.need(event.ACLDescribe, kind, a.Name+"~", denial))
		}
	}
	return code
}

// formerName returns the name that a topic in the trash had, or any other name unchanged.
func formerName(name string) string {
	name, _, _ = strings.Cut(name, "@")
	return name
}

func (p *principal) undelete(req *event.UndeleteTopic) event.Code {
	name, newName := req.Name, req.NewName
	code := p.topicOrCluster(event.ACLDelete, event.ACLDelete, name)
	code = cmp.Or(code, p.topicOrCluster(event.ACLCreate, event.ACLCreate, newName))
	if newName != name {
		code = cmp.Or(code, p.topic(event.ACLRead, name))
	}
	if len(req.Configs) > 0 {
		code = cmp.Or(code, p.topic(event.ACLAlterConfigs, newName))
	}
	return code
}

// writesAnyTopic reports whether some topic name, existing or not, may be written (KIP-679).
func (p *principal) writesAnyTopic() bool {
	for a := range p.image.ACLs() {
		if p.may(event.ACLWrite, event.ACLTopic, a.Name) || p.may(event.ACLWrite, event.ACLTopic, a.Name+"~") {
			return true
		}
	}
	return p.may(event.ACLWrite, event.ACLTopic, "~")
}

// denials is what the ACLs say about a request: the error for all of it, and otherwise that for each item.
type denials struct {
	whole event.Code
	items []event.Code
}

func each[T any](items []T, rule func(*T) event.Code) (codes []event.Code) {
	for i := range items {
		codes = append(codes, rule(&items[i]))
	}
	return codes
}

// denials is the table of what Kafka requires for each request.
func (p *principal) denials(req event.Body) (d denials) {
	switch req := req.(type) {
	case *event.Produce:
		if req.Txn != nil {
			d.whole = p.transaction(event.ACLWrite, string(req.Txn.ID))
		}
		if req.Restore {
			d.whole = cmp.Or(p.cluster(event.ACLAlter), d.whole)
		}
		d.items = each(req.Partitions, func(i *event.ProducePartition) event.Code {
			return p.topicOrID(event.ACLWrite, i.Name, i.ID)
		})
	case *event.Fetch:
		d.items = each(req.Partitions, func(i *event.FetchPartition) event.Code {
			return p.topicOrID(event.ACLRead, i.Name, i.ID)
		})
	case *event.ShareFetch:
		d.whole = p.group(event.ACLRead, req.Group)
		d.items = each(req.Partitions, func(i *event.ShareFetchPartition) event.Code {
			return p.topicOrID(event.ACLRead, "", i.TP.Topic)
		})
	case *event.ListOffsets:
		d.items = each(req.Partitions, func(i *event.ListOffsetsPartition) event.Code {
			return p.topic(event.ACLDescribe, formerName(i.Name))
		})
	case *event.OffsetForLeaderEpoch:
		d.items = each(req.Partitions, func(i *event.EpochPartition) event.Code {
			return p.topicOrCluster(event.ACLDescribe, event.ACLClusterAction, i.Name)
		})
	case *event.DeleteRecords:
		d.items = each(req.Partitions, func(i *event.DeleteRecordsPartition) event.Code {
			return p.topic(event.ACLDelete, i.Name)
		})
	case *event.DescribeProducers:
		d.items = each(req.Partitions, func(i *event.ProducersPartition) event.Code {
			return p.topic(event.ACLRead, i.Name)
		})
	case *event.UndeleteTopic:
		d.whole = p.undelete(req)
	case *event.PurgeTopic:
		d.whole = p.topicOrCluster(event.ACLDelete, event.ACLDelete, req.Name)
	case *event.ReportBackup: // Listings must omit nothing, or the backup would be incomplete.
		topics := event.CodeNone
		if req.Completed || !req.Partial {
			topics = p.describesAll(event.ACLTopic, event.CodeTopicAuthorizationFailed)
		}
		d.whole = cmp.Or(p.cluster(event.ACLAlter), topics,
			p.describesAll(event.ACLTransactionalID, event.CodeTxnIDAuthorizationFailed))
	case *event.FindCoordinator:
		d.items = each(req.Keys, func(key *string) event.Code {
			if req.Type == 1 {
				return p.transaction(event.ACLDescribe, *key)
			}
			return p.group(event.ACLDescribe, *key)
		})
	case event.KeyedRequest:
		return p.coordinatorDenials(req)
	default:
		return denials{whole: p.clusterDenial(req), items: p.topicDenials(req)}
	}
	return d
}

func (p *principal) topicDenials(req event.Body) []event.Code {
	switch req := req.(type) {
	case *event.Metadata:
		return each(req.Topics, func(t *event.MetadataTopic) event.Code {
			code := p.topicOrID(event.ACLDescribe, t.Name, t.ID)
			if req.AllowAutoCreate && p.image.TopicNamed(t.Name) == nil {
				return cmp.Or(code, p.topicOrCluster(event.ACLCreate, event.ACLCreate, t.Name))
			}
			return code
		})
	case *event.DescribeTopicPartitions:
		return each(req.Names, func(name *string) event.Code { return p.topic(event.ACLDescribe, *name) })
	case *event.CreateTopics:
		return each(req.Topics, func(t *event.CreateTopic) event.Code {
			if code := p.cluster(event.ACLAlter); t.Restore != nil && code != event.CodeNone {
				return code
			}
			return p.topicOrCluster(event.ACLCreate, event.ACLCreate, t.Name)
		})
	case *event.DeleteTopics:
		return each(req.Topics, func(t *event.MetadataTopic) event.Code {
			switch {
			case p.cluster(event.ACLDelete) == event.CodeNone:
				return event.CodeNone
			case p.image.TopicNamed(t.Name) == nil: // the client learns that, if it may describe the topic
				return p.topic(event.ACLDescribe, t.Name)
			}
			return cmp.Or(p.topic(event.ACLDescribe, t.Name), p.topic(event.ACLDelete, t.Name))
		})
	case *event.CreatePartitions:
		return each(req.Topics, func(t *event.CreatePartitionsTopic) event.Code {
			return p.topic(event.ACLAlter, t.Name)
		})
	case *event.DescribeConfigs:
		return each(req.Resources, func(r *event.ConfigResource) event.Code {
			return p.config(event.ACLDescribeConfigs, r.Type, r.Name)
		})
	case *event.AlterConfigs:
		return each(req.Resources, func(r *event.ConfigAlteration) event.Code {
			return p.config(event.ACLAlterConfigs, r.Type, r.Name)
		})
	}
	return nil
}

func (p *principal) clusterDenial(req event.Body) event.Code {
	switch req := req.(type) {
	case *event.DescribeCredentials:
		if req.Export {
			return p.cluster(event.ACLAlter)
		}
		return p.cluster(event.ACLDescribe)
	case *event.DescribeACLs, *event.DescribeQuorum, *event.ListPartitionReassignments, *event.DescribeLogDirs:
		return p.cluster(event.ACLDescribe)
	case *event.CreateACLs, *event.DeleteACLs, *event.AlterCredentials, *event.AlterPartitionReassignments,
		*event.ElectLeaders, *event.UpdateFeatures, *event.UnregisterBroker, *event.AddVoter, *event.RemoveVoter,
		*event.AlterReplicaLogDirs, *event.ForceLeader:
		return p.cluster(event.ACLAlter)
	case *event.DescribeQuotas, *event.ListConfigResources:
		return p.cluster(event.ACLDescribeConfigs)
	case *event.AlterQuotas:
		return p.cluster(event.ACLAlterConfigs)
	case *event.WriteTxnMarkers:
		return min(p.cluster(event.ACLAlter), p.cluster(event.ACLClusterAction))
	}
	return event.CodeNone
}

func (p *principal) coordinatorDenials(req event.KeyedRequest) (d denials) {
	key := req.CoordinatorKey()
	subscribe := func(topics []string) event.Code {
		codes := each(topics, func(name *string) event.Code { return p.topic(event.ACLDescribe, *name) })
		return cmp.Or(p.group(event.ACLRead, key), cmp.Or(codes...))
	}
	switch req := req.(type) {
	case *event.JoinGroup, *event.SyncGroup, *event.Heartbeat, *event.LeaveGroup:
		d.whole = p.group(event.ACLRead, key)
	case *event.ConsumerHeartbeat:
		d.whole = subscribe(req.Topics)
	case *event.ShareHeartbeat:
		d.whole = subscribe(req.Topics)
	case *event.StreamsHeartbeat:
		d.whole = subscribe(req.Topology.Topics())
	case *event.DescribeGroup, *event.DescribeConsumerGroup, *event.DescribeShareGroup, *event.DescribeStreamsGroup:
		d.whole = p.group(event.ACLDescribe, key)
	case *event.DeleteGroup:
		d.whole = p.group(event.ACLDelete, key)
	case *event.OffsetCommit:
		d = denials{p.group(event.ACLRead, key), p.offsetDenials(req)}
	case *event.TxnOffsetCommit:
		d = denials{p.group(event.ACLRead, key), p.offsetDenials(&req.OffsetCommit)}
		d.whole = cmp.Or(p.transaction(event.ACLWrite, string(req.TransactionalID)), d.whole)
	case *event.OffsetFetch:
		d = denials{p.group(event.ACLDescribe, key), p.partitionDenials(event.ACLDescribe, req.Topics)}
	case *event.OffsetDelete:
		d = denials{p.group(event.ACLDelete, key), p.partitionDenials(event.ACLRead, req.Topics)}
	case *event.ShareOffsets:
		onGroup, onTopic := event.ACLRead, event.ACLRead
		switch req.Action {
		case event.DescribeOffsets:
			onGroup, onTopic = event.ACLDescribe, event.ACLDescribe
		case event.DeleteOffsets:
			onGroup = event.ACLDelete
		}
		d.whole = p.group(onGroup, key)
		d.items = each(req.Topics, func(t *event.ShareTopicOffsets) event.Code { return p.topic(onTopic, t.Name) })
	case *event.InitProducerID:
		if req.Transactional {
			d.whole = p.transaction(event.ACLWrite, key)
		} else if !p.writesAnyTopic() {
			d.whole = p.cluster(event.ACLIdempotentWrite)
		}
	case *event.AddPartitionsToTxn:
		d = denials{p.transaction(event.ACLWrite, key), p.partitionDenials(event.ACLWrite, req.Topics)}
		if req.ForBrokers {
			d = denials{whole: p.cluster(event.ACLClusterAction)}
		}
	case *event.AddOffsetsToTxn:
		d.whole = cmp.Or(p.transaction(event.ACLWrite, key), p.group(event.ACLRead, req.Group))
	case *event.EndTxn:
		d.whole = p.transaction(event.ACLWrite, key)
	case *event.DescribeTransaction:
		d.whole = p.transaction(event.ACLDescribe, key)
	}
	return d
}

func (p *principal) offsetDenials(req *event.OffsetCommit) (codes []event.Code) {
	for _, t := range req.Topics {
		code := p.topicOrID(event.ACLRead, t.Name, t.ID)
		codes = append(codes, slices.Repeat([]event.Code{code}, len(t.Partitions))...)
	}
	return codes
}

func (p *principal) partitionDenials(op event.ACLOperation, topics []event.TopicPartitions) (codes []event.Code) {
	for _, t := range topics {
		codes = append(codes, slices.Repeat([]event.Code{p.topicOrID(op, t.Name, t.ID)}, len(t.Partitions))...)
	}
	return codes
}

// selects reports whether a filter of DescribeACLs or DeleteACLs selects a.
func selects(f *event.ACLFilter, a *event.ACL) bool {
	switch {
	case f.Resource != event.ACLAny && f.Resource != a.Resource,
		f.Operation != event.ACLAny && f.Operation != a.Operation,
		f.Permission != event.ACLAny && f.Permission != a.Permission,
		!f.AnyPrincipal && f.Principal != a.Principal, !f.AnyHost && f.Host != a.Host:
		return false
	case f.Pattern == event.ACLMatch:
		return f.AnyName || covers(a, f.Name)
	}
	return (f.Pattern == event.ACLAny || f.Pattern == a.Pattern) && (f.AnyName || f.Name == a.Name)
}

// isValidFilter reports whether each enumeration in f has a value that Kafka defines, other than UNKNOWN.
func isValidFilter(f *event.ACLFilter) bool {
	return 1 <= f.Resource && f.Resource <= 7 && 1 <= f.Pattern && f.Pattern <= 4 &&
		1 <= f.Operation && f.Operation <= 15 && 1 <= f.Permission && f.Permission <= 3
}

// isValidACL reports whether CreateACLs must accept a.
func isValidACL(a *event.ACL) bool {
	f := event.ACLFilter{ACL: *a}
	specific := a.Resource != event.ACLAny && a.Pattern >= event.ACLLiteral && a.Operation != event.ACLAny &&
		a.Permission != event.ACLAny
	_, rangeErr := netip.ParsePrefix(a.Host)
	return isValidFilter(&f) && specific && a.Name != "" && strings.Contains(a.Principal, ":") &&
		(a.Resource != event.ACLCluster || a.Name == event.ACLClusterName) &&
		(rangeErr == nil || !strings.Contains(a.Host, "/"))
}
