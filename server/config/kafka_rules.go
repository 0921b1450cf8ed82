package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/metadata"
)

// tieringSwitch is the key with which Kafka enables tiered storage (KIP-405).
const tieringSwitch = "remote.log.storage.system.enable"

// checkKafkaRules refuses the combinations of keys with which Kafka does not start, and those that Highwater would read
// differently. The differential suite compares the result with Kafka's, and gives a reason for each exception.
func (c *Config) checkKafkaRules(settings []Setting, problems *Problems) {
	for _, key := range metadata.RetentionTimeConfigs() {
		if value, set := c.values[key]; set {
			if reason := metadata.CheckDefaultRetention(key, value); reason != "" {
				problems.add(Lookup(settings, key), errors.New(reason))
			}
			break // the coarser units have no effect
		}
	}

	switch s, url := Lookup(settings, tieringSwitch), c.Value(metadata.RemoteURL); {
	case strings.EqualFold(s.Value, "true") && url == "":
		problems.add(s, fmt.Errorf("no records would leave the local disks: set %s", metadata.RemoteURL))
	case strings.EqualFold(s.Value, "false") && url != "":
		problems.add(s, fmt.Errorf("%s enables tiered storage: remove one of the two", metadata.RemoteURL))
	}

	if s := Lookup(settings, FailureDelay); s.Key != "" && c.security.FailureDelay >= c.MaxIdle {
		problems.add(s, fmt.Errorf("%s is not less than %s (%s), so the connection would close first: lower it",
			c.security.FailureDelay, MaxIdle, c.MaxIdle))
	}
	const heartbeat, session = "group." + metadata.ShareHeartbeatInterval, "group." + metadata.ShareSessionTimeout
	if c.Int64(heartbeat) > c.Int64(session) {
		problems.add(Setting{}, fmt.Errorf("%s (%s) must not exceed %s (%s), or every member would be removed",
			heartbeat, c.Value(heartbeat), session, c.Value(session)))
	}
	if c.TopologyValid {
		c.checkKerberos(settings, problems)
	}
}

// checkKerberos refuses a file that relies on Kafka's default mechanism, GSSAPI, with which no client could log in.
func (c *Config) checkKerberos(settings []Setting, problems *Problems) {
	at := slices.IndexFunc(settings, func(s Setting) bool {
		return withoutPrefix(s.Key) == "sasl.kerberos.service.name" && s.Value != ""
	})
	for _, l := range c.Listen {
		_, own := c.values[listenerPrefix+strings.ToLower(l.Name)+"."+Mechanisms]
		if at >= 0 && c.SecurityOf(l.Name).Protocol.SASL() && !own && !c.IsSet(Mechanisms) {
			problems.add(settings[at], fmt.Errorf("listener %s would offer SCRAM, because GSSAPI is not implemented: "+
				"move its clients to another mechanism, and set %s", l.Name, Mechanisms))
		}
	}
}

// checkNodeID refuses a file that gives node.id and broker.id different values, as Kafka does. A variable or a flag
// may override either.
func checkNodeID(file []Setting) error {
	id, former := Lookup(file, NodeID), Lookup(file, "broker.id")
	values := []string{strings.TrimSpace(id.Value), strings.TrimSpace(former.Value)}
	if values[0] == values[1] || slices.Contains(values, "") || slices.Contains(values, "-1") {
		return nil
	}
	return Problems{{former.Where, former.Key,
		fmt.Sprintf("%s differs from %s=%s: remove the wrong one", values[1], NodeID, values[0])}}
}
