package acl

import (
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// MayCopy reports whether a share group may copy records from the topic source to its dead-letter topic. It may not if
// a principal who can configure the group, and so choose that topic, can read it but not source. The group's sources
// are unknown when it is configured, so this is decided for each batch.
func (g *Guard) MayCopy(im *metadata.Image, group, source, deadLetters string) bool {
	if g == nil {
		return true
	}
	// Principals and hosts that no ACL names all have the same permissions, so one stands for them.
	hosts := map[string][]string{event.ACLEveryone: nil}
	for _, r := range slices.Concat(aclsFor(im, event.ACLGroup, group), aclsFor(im, event.ACLTopic, source),
		aclsFor(im, event.ACLTopic, deadLetters)) {
		if !slices.Contains(hosts[r.Principal], r.Host) {
			hosts[r.Principal] = append(hosts[r.Principal], r.Host)
		}
	}
	for _, principal := range slices.Sorted(maps.Keys(hosts)) {
		from := slices.Concat([]string{unnamedHost}, hosts[principal], hosts[event.ACLEveryone])
		may := func(op event.ACLOperation, kind event.ACLResource, name string) bool {
			return slices.ContainsFunc(from, func(host string) bool {
				client := &event.Identity{Principal: principal, Host: firstAddress(host)}
				return g.policy.Operations(im, client, kind, name).Has(op)
			})
		}
		if may(event.ACLAlterConfigs, event.ACLGroup, group) && may(event.ACLRead, event.ACLTopic, deadLetters) &&
			!may(event.ACLRead, event.ACLTopic, source) {
			return false
		}
	}
	return true
}

// unnamedHost is an address for which no ACL is expected (RFC 6666).
const unnamedHost = "100::1"

// firstAddress returns an address to which the host of an ACL applies.
func firstAddress(host string) string {
	address, _, _ := strings.Cut(host, "/")
	return address
}

// aclsFor returns the ACLs of all principals that cover a resource.
func aclsFor(im *metadata.Image, kind event.ACLResource, name string) []*metadata.ACLRecord {
	found := slices.Collect(im.ACLsOf(kind, event.ACLLiteral, name, ""))
	found = slices.AppendSeq(found, im.ACLsOf(kind, event.ACLLiteral, event.ACLWildcard, ""))
	for prefix := range im.ACLPrefixes(kind, name) {
		found = slices.AppendSeq(found, im.ACLsOf(kind, event.ACLPrefixed, prefix, ""))
	}
	return found
}
