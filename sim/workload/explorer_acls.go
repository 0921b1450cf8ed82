package workload

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// DoAuthorize changes an ACL or a quota, or sends a request as Tenant, as Op.Variant selects.
const DoAuthorize = "authorize"

// Tenant is the principal that ACLs restrict. The simulator has no SASL: it attributes the requests with this client ID
// to that principal, and all others to a super user.
const Tenant = event.UserPrefix + "tenant"

// authorize returns an experiment about the first topic. Package reference checks the responses.
func (e *explorer) authorize(c *Client) (experiment, int) {
	t, to := &c.topics[0], e.Below(len(c.conns))
	if !c.ensureConnected(to) {
		to = c.defaultBroker
	}
	switch e.Below(12) {
	case 0, 1, 2:
		acls := []kmsg.CreateACLsRequestCreation{e.drawACL(t.Name), e.drawACL(t.Name)}
		return experiment{req: &kmsg.CreateACLsRequest{Creations: acls}}, to
	case 3, 4:
		return experiment{req: &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: event.ACLAny, ResourcePatternType: event.ACLAny, Operation: event.ACLAny,
			PermissionType: kmsg.ACLPermissionType(e.Between(event.ACLAny, int(event.ACLAllow))),
		}}}}, to
	case 5:
		return experiment{req: &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: event.QuotaUser}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: event.QuotaFetch, Value: 1 << 30, Remove: e.OneIn(3)}},
		}}}}, to
	}
	return experiment{req: e.tenantRequest(t), clientID: Tenant}, to
}

func (e *explorer) drawACL(topic string) kmsg.CreateACLsRequestCreation {
	a := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fault.Pick(e.Seq, topic, topic, topic[:1], "*"),
		ResourcePatternType: kmsg.ACLResourcePatternType(fault.Pick(e.Seq, event.ACLLiteral, event.ACLPrefixed)),
		Principal:           fault.Pick(e.Seq, Tenant, Tenant, event.ACLEveryone, "User:other"),
		Host:                fault.Pick(e.Seq, "*", "*", "127.0.0.1", "127.0.0.0/8", "10.0.0.0/8"),
		Operation:           kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	if e.OneIn(2) {
		a.Operation = kmsg.ACLOperation(e.Between(int(event.ACLRead), int(event.ACLDescribe)))
	}
	if e.OneIn(4) {
		a.PermissionType = kmsg.ACLPermissionTypeDeny
	}
	return a
}

// tenantRequest returns a request that changes nothing even if it is allowed.
func (e *explorer) tenantRequest(t *topic) kmsg.Request {
	switch e.Below(4) {
	case 0:
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		req.Topics = []kmsg.FetchRequestTopic{{
			Topic: t.Name, TopicID: cmp.Or(t.id, [16]byte{1}), Partitions: []kmsg.FetchRequestTopicPartition{p},
		}}
		return req
	case 1:
		return &kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{{
			Topic: t.Name, TopicID: cmp.Or(t.id, [16]byte{1}), Partitions: []kmsg.ProduceRequestTopicPartition{{}},
		}}}
	case 2:
		return &kmsg.DescribeTopicPartitionsRequest{
			ResponsePartitionLimit: 1, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: t.Name}},
		}
	}
	return &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 500, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t.Name}},
	}
}
