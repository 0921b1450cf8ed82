package config

import (
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Address is a listener address or an advertised address.
type Address struct {
	Host string // empty means all interfaces
	Port int32  // 0 means any free port
}

// String renders a as HOST:PORT.
func (a Address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }

// IsWildcard reports whether a stands for all interfaces, so that clients cannot dial it.
func (a Address) IsWildcard() bool {
	ip := net.ParseIP(a.Host)
	return a.Host == "" || (ip != nil && ip.IsUnspecified())
}

// isLoopback reports whether a is reachable only from the local host.
func (a Address) isLoopback() bool { return a.Host == "localhost" || net.ParseIP(a.Host).IsLoopback() }

// conflictsWith reports whether a and b are certain not to be bound together. Go binds a wildcard for IPv4 and IPv6.
func (a Address) conflictsWith(b Address) bool {
	return a.Port != 0 && a.Port == b.Port && (a.boundHost() == b.boundHost() || a.IsWildcard() || b.IsWildcard())
}

// boundHost resolves localhost, for which Go binds only the IPv4 address.
func (a Address) boundHost() string {
	if a.Host == "localhost" {
		return "127.0.0.1"
	}
	return a.Host
}

// ParseAddress parses HOST:PORT or PLAINTEXT://HOST:PORT.
func ParseAddress(text string) (Address, error) {
	protocol, rest, named := strings.Cut(text, "://")
	if !named {
		rest = text
	} else if !strings.EqualFold(protocol, "PLAINTEXT") {
		return Address{}, fmt.Errorf("%q: only PLAINTEXT:// is supported", text)
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		return Address{}, fmt.Errorf("%q is not HOST:PORT: %w", text, err)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return Address{}, fmt.Errorf("invalid port %q: must be 0 to 65535", port)
	}
	return Address{Host: host, Port: int32(n)}, nil
}
