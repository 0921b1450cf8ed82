package config

import (
	"fmt"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/acl"
)

// Keys of authorization and quotas.
const (
	Authorizer      = "authorizer.class.name"
	SuperUsers      = "super.users"
	AllowEveryone   = "allow.everyone.if.no.acl.found"
	QuotaWindows    = "quota.window.num"
	QuotaWindowSize = "quota.window.size.seconds"
)

func authorizationKeys() []Key {
	return []Key{
		{Name: Authorizer, Kafka: Authorizer, Type: "string",
			Doc: acl.StandardAuthorizer + " enforces ACLs. Use the same value on every broker.",
			set: func(c *Config, v string) error {
				c.Authorizer = v
				if v != "" && v != acl.StandardAuthorizer {
					return fmt.Errorf("%q is not supported: use %s", v, acl.StandardAuthorizer)
				}
				return nil
			}},
		{Name: SuperUsers, Kafka: SuperUsers, Type: "string",
			Doc: "Principals that ACLs do not restrict, separated by semicolons: User:admin;User:backup.",
			set: func(c *Config, v string) error {
				for _, p := range acl.SplitPrincipals(v) {
					if !strings.Contains(p, ":") || strings.Contains(p, ",User:") {
						return fmt.Errorf("%q is not a principal: use the form User:admin;User:backup", p)
					}
				}
				c.SuperUsers = v
				return nil
			}},
		{Name: AllowEveryone, Kafka: AllowEveryone, Type: "bool", Default: "false",
			Doc: "Whether a resource that no ACL covers is open to every principal.",
			set: func(c *Config, v string) error { return parseBool(&c.AllowEveryone, v) }},
		{Name: QuotaWindows, Kafka: QuotaWindows, Type: "int", Default: "11",
			Doc: "A client may save up its quota for this many windows less one, and at least for one.",
			set: func(c *Config, v string) error { return parseInt(&c.QuotaWindows, v, 1, 3600) }},
		{Name: QuotaWindowSize, Kafka: QuotaWindowSize, Type: "int", Default: "1",
			Doc: "Length of a quota window, in seconds.",
			set: func(c *Config, v string) error { return parseInt(&c.QuotaWindowSeconds, v, 1, 3600) }},
	}
}

// QuotaBurst returns the time for which a client may save up its quota.
func (c *Config) QuotaBurst() time.Duration {
	return time.Duration(max(c.QuotaWindows-1, 1)*c.QuotaWindowSeconds) * time.Second
}
