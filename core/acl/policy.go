package acl

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// StandardAuthorizer is the value of authorizer.class.name that enforces ACLs.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

const allOperations = ^event.ACLOperations(0)

// Policy is a broker's static authorization settings. It is immutable.
type Policy struct {
	superUsers  []string
	openDefault bool // allow.everyone.if.no.acl.found
	autoCreate  bool
}

// NewPolicy returns nil if s does not enable authorization.
func NewPolicy(s *metadata.Settings) *Policy {
	if s.String(metadata.Authorizer) == "" {
		return nil
	}
	return &Policy{
		superUsers:  append(SplitPrincipals(s.String(metadata.SuperUsers)), event.BrokerPrincipal),
		openDefault: s.Bool(metadata.AllowEveryone), autoCreate: s.Bool(metadata.AutoCreateTopics),
	}
}

// SplitPrincipals splits the value of super.users.
func SplitPrincipals(list string) (principals []string) {
	for p := range strings.SplitSeq(list, ";") {
		p = strings.TrimSpace(p)
		if p != "" {
			principals = append(principals, p)
		}
	}
	return principals
}

// exempt reports whether client may do everything. A nil client is the broker itself.
func (p *Policy) exempt(client *event.Identity) bool {
	return client == nil || slices.Contains(p.superUsers, client.Principal)
}

// Operations returns what client may do to a resource. It reads only the ACLs that name the resource and the client.
func (p *Policy) Operations(
	im *metadata.Image, client *event.Identity, kind event.ACLResource, name string,
) event.ACLOperations {
	if p.exempt(client) {
		return allOperations
	}
	allowed, denied, covered := matchACLs(im, client, kind, name)
	if !covered && p.openDefault {
		return allOperations
	}
	if mutant.Enabled(mutant.ACLDenyIgnored) {
		denied = 0
	}
	return allowed &^ denied
}

// Explicit returns what the ACLs that name a resource and client allow, and what they deny. Unlike Operations, it
// grants nothing for the absence of ACLs.
func (p *Policy) Explicit(
	im *metadata.Image, client *event.Identity, kind event.ACLResource, name string,
) (allowed, denied event.ACLOperations) {
	if p.exempt(client) {
		return allOperations, 0
	}
	allowed, denied, _ = matchACLs(im, client, kind, name)
	return allowed, denied
}

// matchACLs also reports whether the resource has an ACL for any principal.
func matchACLs(
	im *metadata.Image, client *event.Identity, kind event.ACLResource, name string,
) (allowed, denied event.ACLOperations, covered bool) {
	add := func(pattern event.ACLPattern, name string) {
		for range im.ACLsOf(kind, pattern, name, "") {
			covered = true
			break
		}
		for _, principal := range [...]string{client.Principal, event.ACLEveryone} {
			for r := range im.ACLsOf(kind, pattern, name, principal) {
				switch {
				case !appliesTo(&r.ACL, client):
				case r.Permission == event.ACLAllow:
					allowed |= operationsOf(&r.ACL)
				default:
					denied |= operationsOf(&r.ACL)
				}
			}
		}
	}
	add(event.ACLLiteral, name)
	add(event.ACLLiteral, event.ACLWildcard)
	for prefix := range im.ACLPrefixes(kind, name) {
		add(event.ACLPrefixed, prefix)
	}
	return allowed, denied, covered
}

// operationsOf returns a's operation and those that it implies.
func operationsOf(a *event.ACL) event.ACLOperations {
	switch op := a.Operation; {
	case op == event.ACLAll:
		return allOperations
	case a.Permission == event.ACLDeny:
	case op == event.ACLRead, op == event.ACLWrite, op == event.ACLDelete, op == event.ACLAlter:
		return 1<<op | 1<<event.ACLDescribe
	case op == event.ACLAlterConfigs:
		return 1<<op | 1<<event.ACLDescribeConfigs
	}
	return 1 << a.Operation
}

func appliesTo(a *event.ACL, client *event.Identity) bool {
	if a.Principal != client.Principal && a.Principal != event.ACLEveryone {
		return false
	}
	if a.Host == event.ACLWildcard {
		return true
	}
	source, err := netip.ParseAddr(client.Host)
	if err != nil {
		return a.Permission == event.ACLDeny // the client could be anywhere
	}
	if hosts, err := netip.ParsePrefix(a.Host); err == nil {
		return hosts.Contains(source)
	}
	host, _ := netip.ParseAddr(a.Host) // a host name matches nothing
	return host.Unmap().WithZone("") == source
}

// unlisted makes a name for which no literal ACL is expected.
const unlisted = "\x00"

// writesSomeTopic reports whether client may write to any topic, existing or not (KIP-679).
func (p *Policy) writesSomeTopic(im *metadata.Image, client *event.Identity) bool {
	writes := func(name string) bool { return p.Operations(im, client, event.ACLTopic, name).Has(event.ACLWrite) }
	for r := range im.ACLs() {
		if r.Resource == event.ACLTopic && operationsOf(&r.ACL).Has(event.ACLWrite) && appliesTo(&r.ACL, client) &&
			(writes(r.Name) || writes(r.Name+unlisted)) {
			return true
		}
	}
	return writes(unlisted)
}
