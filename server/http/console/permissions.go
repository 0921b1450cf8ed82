package console

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// listPermissions returns the operations that the caller may perform on a resource or, without a name, on at least one
// resource of the type. Pages use it only to hide actions: the brokers check each request themselves.
func (c *console) listPermissions(r *gateway.Request) (any, error) {
	parsed, err := kmsg.ParseACLResourceType(r.URL.Query().Get("type"))
	if err != nil {
		return nil, gateway.Invalidf("type must be TOPIC, GROUP, TRANSACTIONAL_ID or CLUSTER")
	}
	kind, names := event.ACLResource(parsed), []string{r.URL.Query().Get("name")}
	if names[0] == "" {
		const mostNames = 1000
		for a := range c.Broker.Image().ACLs() {
			applies := a.Principal == r.Caller.Principal || a.Principal == event.UserPrefix+event.ACLWildcard
			if applies && a.Resource == kind && len(names) < mostNames {
				names = append(names, a.Name)
			}
		}
	}
	return allowedOperations(r, kind, names...), nil
}

func allowedOperations(r *gateway.Request, kind event.ACLResource, names ...string) []string {
	allowed := []string{}
	for op := event.ACLRead; op <= event.ACLAlterConfigs; op++ {
		for _, name := range names {
			if r.Allowed(kind, name, op) {
				allowed = append(allowed, op.String())
				break
			}
		}
	}
	return allowed
}
