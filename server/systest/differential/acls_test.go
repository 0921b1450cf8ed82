package differential

import (
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api/authztest"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{"authorization", 1, authorization},
		scenario{"authorization ACLs", 3, manageACLs},
		scenario{"quotas", 2, manageQuotas},
	)
}

// authorizerProperties leave the brokers open to 127.0.0.1, both before and after restrict. Every scenario
// therefore passes through authorization.
var authorizerProperties = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"allow.everyone.if.no.acl.found=true",
}

// restrict covers every resource with an ACL that admits only 127.0.0.1, and adds more ACLs.
func (s *session) restrict(cl *kgo.Client, more []admin.ACL) {
	var acls []admin.ACL
	for resource := event.ACLTopic; resource <= event.ACLTransactionalID; resource++ {
		acls = append(acls, authztest.Allow("127.0.0.1", event.ACLAll, resource, "*"))
	}
	_, err := admin.CreateACLs(s.Context(), cl, append(acls, more...)...)
	target.Must(s, err)
	s.change("barrier", &kmsg.CreateACLsRequest{})
}

// authorization compares where each response reports a denial, and its authorized operations.
func authorization(s *session) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.address))
	target.Must(s, err)
	defer cl.Close()
	fixture := authztest.Prepare(s, cl)
	trials, acls := authztest.Trials(s)
	s.restrict(cl, acls)
	defer kadm.NewClient(cl).DeleteTopics(s.Context(), authztest.Hidden)
	defer kadm.NewClient(cl).DeleteGroups(s.Context(), authztest.Hidden)
	target.Until(s, timeout, "the transaction coordinator", func() bool {
		_, err := kadm.NewClient(cl).DescribeTransactions(s.Context(), authztest.Name)
		return err == nil
	})
	sockets := map[string]net.Conn{}
	for _, trial := range trials {
		if trial.Version > s.versions[trial.Key.Int16()].MaxVersion {
			continue
		}
		if sockets[trial.Host] == nil {
			from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(trial.Host)}}
			sockets[trial.Host], err = from.Dial("tcp", s.address)
			target.Must(s, err)
			defer sockets[trial.Host].Close()
		}
		s.idle = []net.Conn{sockets[trial.Host]}
		outcome := authztest.OutcomeOf(s.send(fixture.Request(trial), trial.Version)())
		// The fixture's group is not a share group, and Kafka then omits the denied topics; see known.txt.
		changesShare := trial.Key == kmsg.AlterShareGroupOffsets || trial.Key == kmsg.DeleteShareGroupOffsets
		if s.isKafka && changesShare && trial.Want == event.CodeTopicAuthorizationFailed {
			trial.Want = event.CodeNone
		}
		trial.Check(s, outcome)
		s.steps = append(s.steps, step{trial.Name, trial.Version, fmt.Sprint(outcome)})
	}
}

func manageACLs(s *session) {
	type creation = kmsg.CreateACLsRequestCreation
	principal := "User:" + s.name
	for i, edit := range []func(*creation){
		func(*creation) {},
		func(*creation) {},
		func(c *creation) { c.ResourcePatternType, c.Host = kmsg.ACLResourcePatternTypePrefixed, "10.1.2.3/8" },
		func(c *creation) { c.Host = "10.0.0.0/33" },
		func(c *creation) { c.ResourceName = "" },
		func(c *creation) { c.Principal = "alice" },
		func(c *creation) { c.ResourceType = kmsg.ACLResourceTypeCluster },
	} {
		c := with(&creation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: s.name, Principal: principal, Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationRead,
			PermissionType: kmsg.ACLPermissionTypeAllow,
		}, edit)
		s.change(fmt.Sprint("create ", i), &kmsg.CreateACLsRequest{Creations: []creation{*c}})
	}
	for i, name := range []string{s.name + "x", s.name + "x", s.name, s.name} { // each matches at most one ACL
		pattern := kmsg.ACLResourcePatternType(i + 1)
		s.do(pattern.String(), &kmsg.DescribeACLsRequest{
			ResourceType: 1, ResourceName: &name, ResourcePatternType: pattern, Principal: &principal, Operation: 1,
			PermissionType: 1,
		})
		f := kmsg.DeleteACLsRequestFilter{
			ResourceType: 2, ResourceName: &name, ResourcePatternType: pattern, Principal: &principal, Operation: 1,
			PermissionType: 1,
		}
		s.change(pattern.String(), &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{f, f}})
	}
}

func manageQuotas(s *session) {
	type op = kmsg.AlterClientQuotasRequestEntryOp
	for _, kind := range []string{"user", "client-id", "unknown"} {
		for _, o := range []op{
			{Key: event.QuotaProduce, Value: 1.5}, {Key: event.QuotaProduce, Value: -1}, {Key: event.QuotaProduce},
			{Key: event.QuotaFetch, Value: 1e19}, {Key: event.QuotaConnections, Value: 1}, {Key: "unknown", Value: 1},
			{Key: event.QuotaRequests, Value: 0.5}, {Key: event.QuotaRequests, Remove: true},
			{Key: event.QuotaFetch, Remove: true}, {Key: event.QuotaFetch, Value: 1e9},
		} {
			label := fmt.Sprintf("%s %s=%v", kind, o.Key, o.Value)
			s.change(label, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: kind, Name: &s.name}}, Ops: []op{o},
			}}})
			s.do(label, &kmsg.DescribeClientQuotasRequest{
				Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: kind, Match: &s.name}},
			})
		}
	}
}
