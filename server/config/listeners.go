package config

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Protocol is a security protocol, with Kafka's numbering.
type Protocol int16

// Security protocols.
const (
	Plaintext Protocol = iota
	SSL
	SASLPlaintext
	SASLSSL
)

var protocolNames = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// ParseProtocol parses a protocol's name in any case.
func ParseProtocol(name string) (Protocol, error) {
	err := parseEnum(&name, strings.ToUpper(name), protocolNames...)
	return Protocol(slices.Index(protocolNames, name)), err
}

// String returns Kafka's name for p.
func (p Protocol) String() string { return protocolNames[p] }

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients must authenticate with SASL.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// Listener is an entry of listeners or advertised.listeners.
type Listener struct {
	Address
	// Name is in upper case and unique in its list. Only PLAINTEXT may repeat; see event.ListenerOrdinal.
	Name string
}

// baseName returns a listener's name as it was configured.
func baseName(name string) string {
	name, _, _ = strings.Cut(name, event.ListenerOrdinal)
	return name
}

// URL renders l as NAME://HOST:PORT.
func (l Listener) URL() string { return baseName(l.Name) + "://" + l.String() }

// URLs renders listeners as a comma-separated list.
func URLs(listeners []Listener) string {
	var texts []string
	for _, l := range listeners {
		texts = append(texts, l.URL())
	}
	return strings.Join(texts, ",")
}

func indexOf(listeners []Listener, name string) int {
	return slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == name })
}

var validListenerName = regexp.MustCompile(`^[A-Z0-9_.-]{1,249}$`)

// parseListeners parses a list of [NAME://]HOST:PORT, and separates the inter-broker listener from the others.
func parseListeners(clients *[]Listener, peer **Address, value string) error {
	*clients, *peer = nil, nil
	plaintext := 0
	for _, text := range splitList(value) {
		name, address, named := strings.Cut(text, "://")
		name = strings.ToUpper(name)
		if !named {
			name, address = Plaintext.String(), text
		}
		if !validListenerName.MatchString(name) || name == HTTPName {
			return fmt.Errorf("%q: a listener's name consists of letters, digits, '_', '.' and '-', and is not %s",
				text, HTTPName)
		}
		if name == Plaintext.String() {
			plaintext++
			if plaintext > 1 {
				name += event.ListenerOrdinal + strconv.Itoa(plaintext)
			}
		}
		switch a, err := ParseAddress(address); {
		case err != nil:
			return err
		case indexOf(*clients, name) >= 0, name == event.PeerListener && *peer != nil:
			return fmt.Errorf("%s:// is listed twice: each listener needs its own name", name)
		case name == event.PeerListener:
			*peer = &a
		default:
			*clients = append(*clients, Listener{a, name})
		}
	}
	return nil
}

// splitList returns the non-empty items of a comma-separated list.
func splitList(value string) (items []string) {
	for item := range strings.SplitSeq(value, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

func parseProtocolMap(value string) (map[string]Protocol, error) {
	protocols := make(map[string]Protocol)
	for _, item := range splitList(value) {
		name, protocol, ok := strings.Cut(item, ":")
		if !ok {
			return nil, fmt.Errorf("%q is not NAME:PROTOCOL", item)
		}
		p, err := ParseProtocol(strings.TrimSpace(protocol))
		if err != nil {
			return nil, err
		}
		name = strings.ToUpper(strings.TrimSpace(name))
		if old, ok := protocols[name]; ok && old != p {
			return nil, fmt.Errorf("%s is mapped to both %s and %s", name, old, p)
		}
		protocols[name] = p
	}
	return protocols, nil
}

// AdvertisedFor returns the address to advertise for a client listener. A wildcard host stands for the host name, and
// port 0 for the bound port.
func (c *Config) AdvertisedFor(l Listener) Address {
	for _, name := range []string{l.Name, baseName(l.Name)} {
		if i := indexOf(c.Advertised, name); i >= 0 {
			return c.Advertised[i].Address
		}
	}
	return l.Address
}

// listenerProtocols returns the protocol of every enabled listener, by name.
func (c *Config) listenerProtocols() (map[string]Protocol, error) {
	for _, a := range c.Advertised {
		if indexOf(c.Listen, baseName(a.Name)) < 0 {
			return nil, fmt.Errorf("%s has %s, but %s has no listener of that name", Advertised, a.URL(), Listeners)
		}
	}
	protocols, secured := map[string]Protocol{HTTPName: Plaintext}, false
	if c.https {
		protocols[HTTPName] = SSL
	}
	for _, l := range c.Listen {
		name := baseName(l.Name)
		p, mapped := c.protocols[name]
		if !mapped {
			var err error
			p, err = ParseProtocol(name)
			if err != nil {
				return nil, fmt.Errorf("listener %s has no security protocol: add %[1]s:PROTOCOL to %s, with one of %s",
					name, ProtocolMap, strings.Join(protocolNames, ", "))
			}
		}
		protocols[name], secured = p, secured || p != Plaintext
	}
	p, mapped := c.protocols[event.PeerListener]
	switch {
	case len(c.Quorum) == 0:
		p = Plaintext
	case p.SASL():
		return nil, fmt.Errorf("%s maps %s to %s, but brokers authenticate with certificates: use SSL",
			ProtocolMap, event.PeerListener, p)
	case secured && !mapped:
		return nil, fmt.Errorf("a client listener is secured, but the inter-broker listener would be open: add %s:SSL "+
			"to %s, or %[1]s:PLAINTEXT if only brokers can reach it", event.PeerListener, ProtocolMap)
	}
	protocols[event.PeerListener] = p
	return protocols, nil
}
