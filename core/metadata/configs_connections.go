package metadata

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Names of the limits on client connections, which the server enforces.
const (
	MaxConnections      = "max.connections"
	MaxConnectionsPerIP = "max.connections.per.ip"
	ConnectionOverrides = "max.connections.per.ip.overrides"
	MaxConnectionRate   = "max.connection.rate.per.ip"
)

// connectionConfigs returns the limits on client connections. Source: Kafka's SocketServerConfigs.
func connectionConfigs() []ConfigDef {
	return []ConfigDef{
		{
			Name: MaxConnections, Type: event.ConfigTypeInt, Default: "10000", Rule: atLeast(1),
			Doc: "Maximum number of client connections. Further connections are closed immediately. A lower dynamic " +
				"value closes no open connection, and counts as at least 16. So that it can be changed again, 16 " +
				"connections from the broker's own address may exceed it. At startup, the prefix " + ListenerPrefix +
				"NAME. sets a further limit for one listener.",
		},
		intConfig(MaxConnectionsPerIP, "2147483647", 0,
			"Maximum number of client connections per IP address. Further connections "+
				"are closed immediately. 0 admits only the hosts in "+ConnectionOverrides+". For the broker's own "+
				"address, a dynamic limit counts as at least 16 so that it can be changed again."),
		{
			Name: ConnectionOverrides, Type: event.ConfigTypeString,
			Doc: "Hosts that have another limit than " + MaxConnectionsPerIP + ", as HOST:COUNT,... A name is " +
				"resolved when the value changes and when the broker starts.",
		},
		{
			Name: MaxConnectionRate, Type: event.ConfigTypeInt, Default: "200", Rule: between(0, 1_000_000),
			NotInKafka: true,
			Doc: "Maximum new client connections per second per IP address (per /64 network for IPv6). An address " +
				"may save up a minute's worth. Further connections are closed immediately. 0 means no limit. " +
				"Loopback addresses are exempt, and so are those with a " + event.QuotaConnections + " quota.",
		},
	}
}

// HostLimit is an element of ConnectionOverrides.
type HostLimit struct {
	Host        string // an IP address or a host name
	Connections int    // not negative
}

// ParseConnectionOverrides parses a value of ConnectionOverrides, or returns why it is invalid. As in Kafka, an IPv6
// address has no brackets, and a negative count means 0.
func ParseConnectionOverrides(text string) (limits []HostLimit, reason string) {
	const hostCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-%._:"
	for element := range strings.SplitSeq(text, ",") {
		if trim(element) == "" {
			continue
		}
		colon := strings.LastIndex(element, ":")
		host := trim(element[:max(colon, 0)])
		count, err := strconv.ParseInt(trim(element[colon+1:]), 10, 32)
		if err != nil || host == "" || strings.Trim(host, hostCharacters) != "" {
			return nil, fmt.Sprintf("%q is not HOST:COUNT, such as 10.0.0.7:500", element)
		}
		limits = append(limits, HostLimit{Host: host, Connections: int(max(count, 0))})
	}
	return limits, ""
}

// checkConnectionLimits returns why the limits would refuse every client, or "".
func (s *Settings) checkConnectionLimits() string {
	overrides, _ := ParseConnectionOverrides(s.String(ConnectionOverrides)) // validated when it was set
	if s.Int64(MaxConnectionsPerIP) > 0 || len(overrides) > 0 {
		return ""
	}
	return fmt.Sprintf("%s=0 would refuse every client: raise it, or list hosts in %s.",
		MaxConnectionsPerIP, ConnectionOverrides)
}
