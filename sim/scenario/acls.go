package scenario

import (
	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// ACLs turns on authorization. All clients but the tenant are super users.
type ACLs struct{ Base }

// Configure implements Scenario.
func (*ACLs) Configure(c *BrokerConfig) {
	c.Set("authorizer.class.name", acl.StandardAuthorizer)
	superUsers := event.Anonymous
	if c.Header.Pools {
		superUsers += ";" + fault.Hoarder
	}
	c.Set("super.users", superUsers)
}

// tenant is never modified.
var tenant = &event.Identity{Listener: "PLAINTEXT", Principal: workload.Tenant, Host: "127.0.0.1"}

// identify implements cluster.Config.Identify; see workload.Tenant and fault.Hoarder.
func (r *Run) identify(frame []byte) *event.Identity {
	switch h, _, _ := kafka.ReadHeader(frame); {
	case string(h.ClientID) == workload.Tenant && r.header.ACLs:
		r.Hit("world/tenant-authorized")
		return tenant
	case string(h.ClientID) == fault.Hoarder:
		return hoarderIdentity
	}
	return nil
}
