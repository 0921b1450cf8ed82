package acl

import (
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Find returns the ACLs that match f, and the number that it examined.
func Find(im *metadata.Image, f event.ACLFilter) (found []*metadata.ACLRecord, examined int, _ event.Failure) {
	if f.Resource < event.ACLAny || f.Resource > event.ACLUser ||
		f.Pattern < event.ACLAny || f.Pattern > event.ACLPrefixed ||
		f.Operation < event.ACLAny || f.Operation > event.ACLTwoPhaseCommit ||
		f.Permission < event.ACLAny || f.Permission > event.ACLAllow {
		return nil, 0, event.Failure{
			Code:   event.CodeInvalidRequest,
			Reason: "The filter has an unknown resource type, pattern type, operation or permission.",
		}
	}
	candidates := im.ACLs()
	if f.Resource != event.ACLAny && f.Pattern >= event.ACLLiteral && !f.AnyName {
		candidates = im.ACLsOf(f.Resource, f.Pattern, f.Name, f.Principal)
	}
	for r := range candidates {
		examined++
		if matches(&f, &r.ACL) {
			found = append(found, r)
		}
	}
	return found, examined, event.Failure{}
}

func matches(f *event.ACLFilter, a *event.ACL) bool {
	named := f.AnyName || f.Name == a.Name
	if f.Pattern == event.ACLMatch {
		named = named || a.Pattern == event.ACLLiteral && a.Name == event.ACLWildcard ||
			a.Pattern == event.ACLPrefixed && strings.HasPrefix(f.Name, a.Name)
	}
	return named && (f.Pattern < event.ACLLiteral || f.Pattern == a.Pattern) &&
		(f.Resource == event.ACLAny || f.Resource == a.Resource) &&
		(f.Operation == event.ACLAny || f.Operation == a.Operation) &&
		(f.Permission == event.ACLAny || f.Permission == a.Permission) &&
		(f.AnyPrincipal || f.Principal == a.Principal) && (f.AnyHost || f.Host == a.Host)
}
