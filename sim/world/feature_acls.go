package world

import (
	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/workload"
)

// aclFeature turns on authorization. All clients but the tenant are super users.
type aclFeature struct{ featureDefaults }

func (*aclFeature) configure(c *brokerSetup) {
	c.set("authorizer.class.name", acl.StandardAuthorizer)
	c.set("super.users", event.Anonymous)
}

// tenant is never modified.
var tenant = &event.Identity{Listener: "PLAINTEXT", Principal: workload.Tenant, Host: "127.0.0.1"}

// sender returns the identity of a request; see workload.Tenant.
func (l *link) sender(frame []byte) *event.Identity {
	if l.identity != nil && l.node.w.plan.Header.ACLs {
		if h, _, _ := kafka.ReadHeader(frame); string(h.ClientID) == workload.Tenant {
			return tenant
		}
	}
	return l.identity
}
