package config

import (
	"crypto/tls"
	"slices"

	"github.com/highwater-log/highwater/core/fair"
)

func poolKey() Key {
	return Key{Name: fair.ShareConfig, Type: "int", Default: "75",
		Doc: "Percentage of each shared pool, such as connections, request memory or groups, that one principal may " +
			"hold, after subtracting what the others hold. 100 sets no limit. It has no effect in a cluster that " +
			"can have only one principal.",
		set: func(c *Config, v string) error { return parseInt(&c.principalShare, v, 1, 100) }}
}

// PoolPolicy returns how the broker divides its pools among principals.
func (c *Config) PoolPolicy() fair.Policy {
	identifies, storedOnly := false, true
	for _, l := range c.Listen {
		s := c.SecurityOf(l.Name)
		identifies = identifies || s.Protocol.SASL() || s.Protocol.TLS() && s.ClientAuth != tls.NoClientCert
		storedOnly = storedOnly && s.Protocol.SASL() && !slices.Contains(s.Mechanisms, OAuthBearer)
	}
	if !identifies {
		return fair.Policy{}
	}
	return fair.Policy{Share: fair.Share(c.principalShare), StoredUsersOnly: storedOnly}
}
