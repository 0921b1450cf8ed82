package workload

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	meta "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operations with which the explorer tries the rules that need several permissions, or decide about several items.
const (
	DoGrant     = "grant"      // creates the ACLs that Op.Variant selects
	DoUseGrants = "use-grants" // sends a request as Tenant, which changes nothing even if it is allowed
	DoRevoke    = "revoke"     // deletes the ACLs of the DoGrant with the same Op.Variant, and possibly others
)

// The number of times that the explorer grants permissions, and of its requests after each.
const grantRounds, usesPerGrant = 5, 8

// AddGrants gives the explorer of p rounds of DoGrant, DoUseGrants and DoRevoke.
func AddGrants(p *fault.Plan) {
	s := fault.NewRand(p.Header.Seed, fault.StreamVariety, 3).Seq()
	client := slices.IndexFunc(p.Header.Clients, func(c fault.Client) bool { return c.Role == fault.Explorer })
	for round := range grantRounds {
		acls := uint32(s.Next())
		ops := []fault.Op{{Client: client, Do: DoGrant, Variant: acls}}
		for range usesPerGrant {
			ops = append(ops, fault.Op{Client: client, Do: DoUseGrants, Variant: uint32(s.Next())})
		}
		insertOps(p, 100*(round+1)/grantRounds, append(ops, fault.Op{Client: client, Do: DoRevoke, Variant: acls})...)
	}
}

// absentTopics are names that no topic has. Some are prefixes of others.
var absentTopics = []string{"acl", "acl.a", "acl.ab", "acl.b"}

func (e *explorer) useACLs(c *Client, op *fault.Op) experiment {
	switch op.Do {
	case DoGrant:
		return experiment{req: &kmsg.CreateACLsRequest{Creations: e.drawGrants(c)}}
	case DoRevoke:
		req := &kmsg.DeleteACLsRequest{}
		for _, a := range e.drawGrants(c) {
			req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
				ResourceType: a.ResourceType, ResourceName: &a.ResourceName,
				ResourcePatternType: fault.Pick(e.Seq, a.ResourcePatternType, a.ResourcePatternType, event.ACLAny),
				Principal:           fault.Pick(e.Seq, &a.Principal, nil), Host: fault.Pick(e.Seq, &a.Host, nil),
				Operation:      fault.Pick(e.Seq, a.Operation, a.Operation, event.ACLAny),
				PermissionType: a.PermissionType,
			})
		}
		return experiment{req: req}
	}
	x := e.useGrants(c)
	x.clientID = Tenant
	return x
}

// drawGrants returns ACLs under which a request that needs several permissions often lacks exactly one. Some of them
// are invalid or repeated.
func (e *explorer) drawGrants(c *Client) (acls []kmsg.CreateACLsRequestCreation) {
	grant := func(percent int, kind event.ACLResource, name string, operations ...event.ACLOperation) {
		for _, operation := range operations {
			if e.Below(100) < percent {
				acls = append(acls, kmsg.CreateACLsRequestCreation{
					ResourceType: kmsg.ACLResourceType(kind), ResourceName: name, Principal: Tenant, Host: "*",
					ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperation(operation),
					PermissionType: kmsg.ACLPermissionTypeAllow,
				})
			}
		}
	}
	for _, name := range absentTopics {
		grant(55, event.ACLTopic, name, event.ACLRead, event.ACLDelete, event.ACLCreate, event.ACLAlterConfigs)
	}
	for _, name := range []string{fault.UndoPrefix + "a", fault.SharedPrefix + "0"} { // These may be in the trash.
		grant(40, event.ACLTopic, name, event.ACLDescribe)
	}
	for i := range c.topics {
		grant(35, event.ACLTopic, c.topics[i].Name, event.ACLRead, event.ACLWrite)
	}
	grant(60, event.ACLCluster, event.ACLClusterName, event.ACLAlter)
	grant(20, event.ACLCluster, event.ACLClusterName, event.ACLDescribe, event.ACLCreate, event.ACLDelete)
	grant(50, event.ACLTopic, "*", event.ACLDescribe)
	grant(70, event.ACLTransactionalID, "*", event.ACLDescribe)
	grant(100, event.ACLGroup, "acl", event.ACLRead)

	for i := range acls {
		if a := &acls[i]; slices.Contains(absentTopics, a.ResourceName) && e.OneIn(5) {
			a.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
	}
	for range e.Between(1, 3) {
		a := fault.Pick(e.Seq, acls...)
		switch e.Below(10) {
		case 0, 1:
			a.PermissionType = kmsg.ACLPermissionTypeDeny
		case 2, 3:
			a.PermissionType, a.Operation = kmsg.ACLPermissionTypeDeny, kmsg.ACLOperationDescribe
		case 4:
			a.Principal = "tenant"
		case 5:
			a.ResourceName = fault.Pick(e.Seq, "", "other")
		case 6:
			a.Host = fault.Pick(e.Seq, "10.0.0.0/33", "localhost")
		case 7:
			a.PermissionType, a.Operation = kmsg.ACLPermissionType(e.Below(5)), kmsg.ACLOperation(e.Below(4))
		case 8:
			a.ResourceType = kmsg.ACLResourceType(e.Below(3))
			a.ResourcePatternType = kmsg.ACLResourcePatternType(e.Below(6))
		}
		acls = append(acls, a)
	}
	return acls
}

// trashName returns the name that one of absentTopics would have in the trash.
func (e *explorer) trashName() string {
	return meta.TrashName(fault.Pick(e.Seq, absentTopics...), event.UUID{1, byte(e.Below(256))})
}

func (e *explorer) useGrants(c *Client) experiment {
	switch e.Below(16) {
	case 0, 1:
		req := kmsg.NewPtrFetchRequest()
		for i := range c.topics {
			t, first, second := &c.topics[i], kmsg.NewFetchRequestTopicPartition(), kmsg.NewFetchRequestTopicPartition()
			second.Partition = 1
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{
				Topic: t.Name, TopicID: cmp.Or(t.id, [16]byte{1, byte(i)}),
				Partitions: []kmsg.FetchRequestTopicPartition{first, second}[:e.Between(1, 2)],
			})
		}
		return experiment{req: req}
	case 2, 3:
		req := &kmsg.ProduceRequest{Acks: 1} // Its batches are empty, and so invalid.
		for i := range c.topics {
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{
				Topic: c.topics[i].Name, TopicID: cmp.Or(c.topics[i].id, [16]byte{1, byte(i)}),
				Partitions: []kmsg.ProduceRequestTopicPartition{{}},
			})
		}
		if e.OneIn(2) {
			req.UnknownTags.Set(kafka.TagRestore, nil)
		}
		return experiment{req: req}
	case 4:
		req := &kmsg.DescribeUserSCRAMCredentialsRequest{}
		req.UnknownTags.Set(kafka.TagKeys, nil)
		return experiment{req: req}
	case 5:
		req := &kmsg.CreateTopicsRequest{TimeoutMillis: 500, ValidateOnly: true}
		for _, name := range absentTopics {
			t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
			api.SetRestoredTopic(&t, fault.Pick(e.Seq, nil, &event.RestoredTopic{}))
			req.Topics = append(req.Topics, t)
		}
		return experiment{req: req, minVersion: 5}
	case 6:
		req := &kmsg.ListOffsetsRequest{ReplicaID: -1}
		for range 3 {
			p := kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: -1, Timestamp: event.TimestampEarliest}
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{
				Topic: e.trashName(), Partitions: []kmsg.ListOffsetsRequestTopicPartition{p},
			})
		}
		return experiment{req: req}
	case 7, 8:
		return experiment{req: kafka.OperationRequest(&event.ListDeletedTopics{})}
	case 9, 10: // The time is invalid, so that nothing is stored.
		return experiment{req: kafka.OperationRequest(&event.ReportBackup{TimeMs: -1})}
	}
	return experiment{req: kafka.OperationRequest(e.alterAbsent())}
}

// alterAbsent returns a request that purges or undeletes a topic which is not in the trash.
func (e *explorer) alterAbsent() event.Operation {
	name := fault.Pick(e.Seq, absentTopics...)
	if e.OneIn(4) {
		return &event.PurgeTopic{Name: name}
	}
	return &event.UndeleteTopic{
		Name: name, NewName: fault.Pick(e.Seq, name, fault.Pick(e.Seq, absentTopics...)),
		Configs: fault.Pick(e.Seq, nil, []event.ConfigEntry{{Key: "retention.ms", Value: "-1"}}),
	}
}
