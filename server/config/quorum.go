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

// LocalVoter returns this broker's quorum entry, which holds its inter-broker address. ok is false if it has none.
func (c *Config) LocalVoter() (v event.Voter, ok bool) {
	i := slices.IndexFunc(c.Quorum, func(v event.Voter) bool { return v.Node == event.NodeID(c.NodeID) })
	if i < 0 {
		return event.Voter{}, false
	}
	return c.Quorum[i], true
}

// checkQuorum checks that a configured quorum includes this broker.
func (c *Config) checkQuorum() error {
	if _, ok := c.LocalVoter(); ok || len(c.Quorum) == 0 {
		return nil
	}
	var ids []string
	for _, v := range c.Quorum {
		ids = append(ids, strconv.Itoa(int(v.Node)))
	}
	return fmt.Errorf(
		"%s lists brokers %s, but this is broker %d: set %s to one of them, or add this broker to the list",
		Quorum, strings.Join(ids, ", "), c.NodeID, NodeID)
}
