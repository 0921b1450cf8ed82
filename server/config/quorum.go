package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// ParseQuorum parses a comma-separated list of ID@HOST:PORT, which may be empty, and returns the voters sorted by ID.
func ParseQuorum(text string) ([]event.Voter, error) {
	var voters []event.Voter
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		v, err := parseVoter(strings.TrimSpace(part))
		if err != nil {
			return nil, err
		}
		for _, other := range voters {
			if other.Node == v.Node {
				return nil, fmt.Errorf("broker %d is listed twice", v.Node)
			}
			if other.Address == v.Address {
				return nil, fmt.Errorf("brokers %d and %d have the same address %s: addresses must be unique",
					other.Node, v.Node, v.Address)
			}
		}
		voters = append(voters, v)
	}
	slices.SortFunc(voters, func(a, b event.Voter) int { return cmp.Compare(a.Node, b.Node) })
	return voters, nil
}

func parseVoter(text string) (v event.Voter, err error) {
	id, address, named := strings.Cut(text, "@")
	n, err := strconv.ParseInt(id, 10, 32)
	if !named || err != nil || n < 0 {
		return v, fmt.Errorf("%q is not ID@HOST:PORT, such as 1@10.0.0.1:9093", text)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return v, fmt.Errorf("%q is not ID@HOST:PORT: %w", text, err)
	}
	p, err := strconv.ParseUint(port, 10, 16)
	if err != nil || p == 0 {
		return v, fmt.Errorf("%q: invalid port %q: must be 1 to 65535", text, port)
	}
	if (Address{Host: host}).IsWildcard() {
		return v, fmt.Errorf("%q has a wildcard host: use an address that other brokers can reach", text)
	}
	v.Node, v.Address = event.NodeID(n), net.JoinHostPort(host, strconv.FormatUint(p, 10))
	return v, nil
}

func voterAddress(v event.Voter) Address {
	host, port := event.HostPort(v.Address)
	return Address{Host: host, Port: int32(port)}
}

// PeerAddresses returns the address that the inter-broker listener binds and the one that other brokers dial. In the
// latter, a wildcard host stands for the one that InternalListener advertises, and port 0 for the bound port. Quorum
// must not be empty.
func (c *Config) PeerAddresses() (listen, advertised Address) {
	own := slices.IndexFunc(c.Quorum, func(v event.Voter) bool { return v.Node == event.NodeID(c.NodeID) })
	switch {
	case c.PeerListen != nil:
		listen = *c.PeerListen
	case own >= 0:
		listen = voterAddress(c.Quorum[own])
	case len(c.Roles) == 1 && voterAddress(c.Quorum[0]).isLoopback(): // a controller on this host has the port
		listen = Address{Host: voterAddress(c.Quorum[0]).Host}
	default:
		listen = Address{Host: c.Listen[c.InternalListener()].Host, Port: voterAddress(c.Quorum[0]).Port}
		if slices.ContainsFunc(c.Listen, func(l Listener) bool { return l.conflictsWith(listen) }) {
			listen.Port = 0 // In Kafka, a broker is free to serve clients on the port that the controllers use.
		}
		if c.PeerAdvertised == nil && c.internalListenerName() != "" {
			return listen, Address{Port: listen.Port}
		}
	}
	switch {
	case c.PeerAdvertised != nil:
		return listen, *c.PeerAdvertised
	case own >= 0:
		return listen, voterAddress(c.Quorum[own])
	}
	return listen, listen
}

// internalListenerName returns the name of the listener over which Kafka would replicate, or "" if no key states it.
func (c *Config) internalListenerName() string {
	return strings.ToUpper(cmp.Or(c.Value(InterBrokerListener), c.Value(InterBrokerProtocol)))
}

// InternalListener returns the index in Listen of the client listener that other brokers are expected to reach, or 0
// if there is no such listener.
func (c *Config) InternalListener() int {
	if i := indexOf(c.Listen, c.internalListenerName()); i >= 0 {
		return i
	}
	if i := indexOf(c.Listen, Plaintext.String()); i >= 0 && !c.AdvertisedFor(c.Listen[i]).isLoopback() {
		return i // Kafka's default
	}
	return 0
}

// checkInternalListener reports a key that names no listener or has no effect, and a port that could not be derived.
func (c *Config) checkInternalListener(settings []Setting, problems *Problems) {
	var listen, advertised Address
	hasPeers := len(c.Quorum) > 0 && len(c.Listen) > 0
	if hasPeers {
		listen, advertised = c.PeerAddresses()
	}
	if hasPeers && c.PeerListen == nil && listen.Port == 0 && !listen.isLoopback() {
		c.warnf(Setting{}, "other brokers connect to an arbitrary port, because a client listener has that of the "+
			"controllers: to choose one, add %s://:PORT to %s", event.PeerListener, Listeners)
	}

	s := Lookup(settings, InterBrokerListener)
	if s.Value == "" {
		s = Lookup(settings, InterBrokerProtocol)
	}
	switch name := c.internalListenerName(); {
	case name == "" || strings.EqualFold(name, c.Value(ControllerListeners)):
	case !hasPeers || !advertised.IsWildcard():
		c.warnf(s, "no effect: brokers use the controller listener for all traffic between them")
	case indexOf(c.Listen, name) < 0:
		problems.add(s, fmt.Errorf("%s has no listener named %s: name one of %s", Listeners, name, URLs(c.Listen)))
	}
}

// AllListeners returns what a broker binds: the listeners for clients, for other brokers and for HTTP.
func (c *Config) AllListeners() []Listener {
	all := slices.Clone(c.Listen)
	if len(c.Quorum) > 0 {
		listen, _ := c.PeerAddresses()
		all = append(all, Listener{listen, event.PeerListener})
	}
	if c.HTTP != nil {
		all = append(all, Listener{*c.HTTP, HTTPName})
	}
	return all
}

// CheckPorts returns an error for each two listeners that cannot both be bound.
func (c *Config) CheckPorts() (errs []error) {
	all := c.AllListeners()
	for i, l := range all {
		for _, other := range all[:i] {
			if l.conflictsWith(other.Address) {
				errs = append(errs, fmt.Errorf("the listeners %s and %s need the same port: change one in %s or %s",
					other.URL(), l.URL(), Listeners, HTTPListener))
			}
		}
	}
	return errs
}

// defaultReplicas is the default replication factor once the quorum has that many voters. Three replicas tolerate the
// loss of one broker.
const defaultReplicas = 3

// DefaultReplicas returns the replication factor that suits the size of the quorum, or 0 to keep the core's default.
// The controller limits it to the number of brokers, which the configuration does not show.
func (c *Config) DefaultReplicas() int {
	if len(c.Quorum) < defaultReplicas {
		return 0
	}
	return defaultReplicas
}

// checkQuorum rejects listeners that do not fit the configured quorum.
func (c *Config) checkQuorum() error {
	if len(c.Quorum) == 0 && (c.PeerListen != nil || c.PeerAdvertised != nil) {
		return fmt.Errorf("a %s:// listener is configured, but %s is empty: list the voters, or remove the listener",
			event.PeerListener, Quorum)
	}
	remote := slices.IndexFunc(c.Quorum, func(v event.Voter) bool { return !voterAddress(v).isLoopback() })
	if remote >= 0 && len(c.Listen) > 0 && !c.IsSet(Listeners) && !c.IsSet(Advertised) {
		return fmt.Errorf("%s lists %s, but %s defaults to %s, which other hosts cannot reach: set %s (--listen)",
			Quorum, c.Quorum[remote].Address, Listeners, c.Listen[0], Listeners)
	}
	return nil
}
