package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Keys that describe a node's place in its cluster.
const (
	Roles               = "process.roles"
	BootstrapServers    = "controller.quorum.bootstrap.servers"
	ControllerListeners = "controller.listener.names"
	InterBrokerListener = "inter.broker.listener.name"
	InterBrokerProtocol = "security.inter.broker.protocol"
)

// topologyKeys are the keys on which resolveTopology depends.
var topologyKeys = []string{
	NodeID, Listeners, Advertised, Quorum, ProtocolMap, Roles, BootstrapServers, ControllerListeners,
	InterBrokerListener, InterBrokerProtocol,
}

func topologyKeyTable() []Key {
	return []Key{
		{Name: Roles, Type: "list of broker, controller", Kafka: Roles,
			Doc: "broker hosts partitions and serves clients; controller votes in the metadata quorum. By default a " +
				"node is a broker, and also a controller if it is in " + Quorum + ".",
			set: func(c *Config, v string) (err error) {
				c.Roles = nil
				if v != "" {
					c.Roles, err = parseEnumList(v, "broker", "controller")
				}
				c.Roles = slices.Compact(slices.Sorted(slices.Values(c.Roles)))
				return err
			}},
		{Name: ControllerListeners, Type: "string", Default: event.PeerListener, Kafka: ControllerListeners,
			Doc: "Name of the inter-broker listener, which carries both the metadata quorum and replication.",
			set: func(_ *Config, v string) error { // normalize applies it
				if !validListenerName.MatchString(strings.ToUpper(v)) {
					return fmt.Errorf("%q must be the name of exactly one listener", v)
				}
				return nil
			}},
		{Name: InterBrokerListener, Type: "string", Kafka: InterBrokerListener,
			Doc: "Client listener whose bound and advertised hosts the controller listener takes, unless it has its " +
				"own or the node is a voter. By default PLAINTEXT if other hosts can reach that, or else the first.",
			set: func(*Config, string) error { return nil }}, // see InternalListener
		{Name: InterBrokerProtocol, Type: "string", Kafka: InterBrokerProtocol,
			Doc: "Stands in for " + InterBrokerListener + " if the listener is named after its protocol.",
			set: func(_ *Config, v string) error {
				_, err := ParseProtocol(cmp.Or(v, Plaintext.String()))
				return err
			}},
		{Name: BootstrapServers, Type: "list of HOST:PORT", Kafka: BootstrapServers,
			Doc: "If this lists only the node's own inter-broker address, the node is the only voter. Any other " +
				"quorum needs " + Quorum + ".",
			set: func(c *Config, v string) error {
				c.bootstrapServers = nil
				for _, text := range splitList(v) {
					a, err := ParseAddress(text)
					if err != nil {
						return err
					}
					c.bootstrapServers = append(c.bootstrapServers, a)
				}
				return nil
			}},
		{Name: "replica.lag.time.max.ms", Type: "milliseconds", Default: "2000", Kafka: "replica.lag.time.max.ms",
			Doc: "Milliseconds for which a follower may lag before it leaves the ISR. Commits wait for it that long.",
			set: func(c *Config, v string) error { return parseMillisIn(&c.ReplicaLag, v, 500, 1<<40) }},
		{Name: SessionTimeout, Type: "milliseconds", Default: "1500", Kafka: SessionTimeout,
			Doc: "Milliseconds without a heartbeat after which a broker is fenced. The partitions that a hung broker " +
				"leads wait that long. Give every node the same value.",
			set: func(c *Config, v string) error { return parseMillisIn(&c.SessionTimeout, v, 300, math.MaxInt32) }},
		{Name: heartbeatInterval, Type: "milliseconds", Default: "500", Kafka: heartbeatInterval,
			Doc: "Longest time between the heartbeats of a broker, in milliseconds. It sends at least two per " +
				"second, and three per session timeout. Give every node the same value.",
			set: func(c *Config, v string) error { return parseMillisIn(&c.Heartbeat, v, 10, math.MaxInt32) }},
	}
}

// The keys of a broker's session with the active controller (KIP-631).
const (
	SessionTimeout    = "broker.session.timeout.ms"
	heartbeatInterval = "broker.heartbeat.interval.ms"
)

// resolveTopology derives and checks what depends on several keys: the quorum, the roles and the listeners' security.
func (c *Config) resolveTopology(settings []Setting) error {
	var problems Problems
	quorumErr := c.resolveBootstrapServers(Lookup(settings, BootstrapServers))
	problems.add(Lookup(settings, BootstrapServers), quorumErr)
	if quorumErr == nil {
		problems.add(Lookup(settings, Roles), c.resolveRoles())
		problems.add(Setting{}, c.checkQuorum())
	}
	if s := Lookup(settings, "zookeeper.connect"); s.Value != "" && len(c.Quorum) == 0 {
		problems.add(s, fmt.Errorf("the broker would run alone, because it does not use ZooKeeper: set %s", Quorum))
	}
	problems.add(Setting{}, c.resolveSecurity(settings))
	if peer := c.SecurityOf(event.PeerListener); peer != nil && len(c.Quorum) > 0 && !peer.Protocol.TLS() {
		for _, key := range []string{InterBrokerListener, InterBrokerProtocol} {
			problems.add(Lookup(settings, key), c.requireUnsecured(Lookup(settings, key).Value))
		}
	}
	if len(problems) == 0 {
		c.checkInternalListener(settings, &problems)
	}
	if c.HasRemoteVoter() {
		remote := func(l Listener) bool { return !c.AdvertisedFor(l).isLoopback() }
		if len(c.Listen) > 0 && !slices.ContainsFunc(c.Listen, remote) {
			c.warnf(Setting{}, "clients on other hosts cannot reach the advertised address %s: set %s",
				c.AdvertisedFor(c.Listen[0]), Advertised)
		}
	}
	return problems.orNil()
}

// requireUnsecured fails if the listener or protocol that Kafka would replicate over is secured.
func (c *Config) requireUnsecured(name string) error {
	p, mapped := c.protocols[strings.ToUpper(name)]
	if !mapped {
		p, _ = ParseProtocol(name)
	}
	if !p.TLS() && !p.SASL() {
		return nil
	}
	return fmt.Errorf("replication would not use %s, but the controller listener, which is PLAINTEXT: map that to SSL "+
		"in %s, or remove this key", p, ProtocolMap)
}

// resolveBootstrapServers derives a quorum of one from controller.quorum.bootstrap.servers.
func (c *Config) resolveBootstrapServers(s Setting) error {
	switch servers := c.bootstrapServers; {
	case len(servers) == 0:
	case len(c.Quorum) > 0:
		c.warnf(s, "no effect: %s is set", Quorum)
	case len(servers) == 1 && c.isOwnPeerAddress(servers[0]):
		var err error
		c.Quorum, err = ParseQuorum(fmt.Sprintf("%d@%s", c.NodeID, servers[0]))
		return err
	default:
		var voters []string
		for _, a := range servers {
			voters = append(voters, "ID@"+a.String())
		}
		return fmt.Errorf("the voters' node IDs are needed too, because there is no format step to supply them: "+
			"add %s=%s", Quorum, strings.Join(voters, ","))
	}
	return nil
}

func (c *Config) isOwnPeerAddress(a Address) bool {
	if c.PeerAdvertised != nil && *c.PeerAdvertised == a {
		return true
	}
	own := c.PeerListen
	host, _ := os.Hostname() // without one, only the other cases apply
	return own != nil && own.Port == a.Port &&
		(own.Host == a.Host || own.IsWildcard() && (a.isLoopback() || a.Host == host))
}

// resolveRoles checks process.roles against the quorum and the listeners.
func (c *Config) resolveRoles() error {
	voter := slices.ContainsFunc(c.Quorum, func(v event.Voter) bool { return v.Node == event.NodeID(c.NodeID) })
	controllerOnly := slices.Equal(c.Roles, []string{"controller"})
	if controllerOnly && !c.IsSet(Listeners) {
		c.Listen = nil
	}
	switch controller := slices.Contains(c.Roles, "controller"); {
	case len(c.Listen) == 0 && !controllerOnly:
		return fmt.Errorf("%s is empty: set at least one address for clients", Listeners)
	case len(c.Roles) == 1 && len(c.Quorum) == 0:
		return fmt.Errorf("a node with only the %s role cannot run alone: set %s", c.Roles[0], Quorum)
	case len(c.Roles) > 0 && !controller && voter:
		return fmt.Errorf("node %d is in %s: add the controller role, or use another %s", c.NodeID, Quorum, NodeID)
	case controllerOnly && len(c.Listen) > 0:
		return fmt.Errorf("a node without the broker role serves no clients: remove %s from %s",
			c.Listen[0].URL(), Listeners)
	case controllerOnly && !voter && c.PeerListen == nil:
		return errors.New("the node has no address: add CONTROLLER://HOST:PORT to " + Listeners)
	case controller && !voter && len(c.Quorum) > 0:
		c.warnf(Setting{Key: Roles}, "node %d is not in %s, so it votes only after 'highwater cluster add-voter'",
			c.NodeID, Quorum)
	}
	return nil
}

// HasRemoteVoter reports whether a voter has another address than loopback.
func (c *Config) HasRemoteVoter() bool {
	return slices.ContainsFunc(c.Quorum, func(v event.Voter) bool { return !voterAddress(v).isLoopback() })
}
