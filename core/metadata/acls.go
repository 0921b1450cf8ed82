package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wire"
)

// API keys of Kafka's AccessControlEntryRecord and RemoveAccessControlEntryRecord.
const (
	keyACL       = 18
	keyRemoveACL = 19
)

// ACLRecord adds an ACL.
type ACLRecord struct {
	ID event.UUID
	event.ACL
}

// RemoveACLRecord deletes an ACL.
type RemoveACLRecord struct{ ID event.UUID }

func compareACLs(a, b event.ACL) int {
	if c := cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Pattern, b.Pattern),
		strings.Compare(a.Name, b.Name)); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

// ACLs yields all ACLs, sorted by resource type, pattern type, name and principal. The caller must not modify them.
func (im *Image) ACLs() iter.Seq[*ACLRecord] { return im.acls.all() }

// ACLCount counts the ACLs.
func (im *Image) ACLCount() int { return im.acls.count }

// HasACL reports whether a exists.
func (im *Image) HasACL(a event.ACL) bool {
	_, ok := im.acls.get(a)
	return ok
}

// ACL returns the ACL with the given ID, or nil.
func (im *Image) ACL(id event.UUID) *ACLRecord {
	r, _ := im.aclIDs.get(id)
	return r
}

// ACLsOf yields the ACLs with exactly the given pattern and, unless it is empty, principal.
func (im *Image) ACLsOf(kind event.ACLResource, pattern event.ACLPattern, name, principal string) iter.Seq[*ACLRecord] {
	return func(yield func(*ACLRecord) bool) {
		for at := im.acls.seek(event.ACL{Resource: kind, Pattern: pattern, Name: name, Principal: principal}); ; {
			_, r, next, ok := im.acls.entry(at)
			if !ok || r.Resource != kind || r.Pattern != pattern || r.Name != name ||
				principal != "" && r.Principal != principal || !yield(r) {
				return
			}
			at = next
		}
	}
}

// ACLPrefixes yields the prefixes of name that have a prefixed ACL, longest first.
func (im *Image) ACLPrefixes(kind event.ACLResource, name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := name; rest != ""; {
			r, ok := im.acls.before(event.ACL{Resource: kind, Pattern: event.ACLPrefixed, Name: rest + "\x00"})
			if !ok || r.Resource != kind || r.Pattern != event.ACLPrefixed {
				return
			}
			// r has the greatest name up to rest, so every remaining prefix is also a prefix of r's name.
			common := 0
			for common < min(len(rest), len(r.Name)) && rest[common] == r.Name[common] {
				common++
			}
			if common == len(r.Name) {
				if !yield(r.Name) {
					return
				}
				common--
			}
			rest = rest[:common]
		}
	}
}

// BadACL returns the reason why a cannot be stored, or "".
func BadACL(a event.ACL) string {
	switch {
	case a.Resource < event.ACLTopic || a.Resource > event.ACLUser:
		return fmt.Sprintf("An ACL cannot have resource type %s.", a.Resource)
	case a.Pattern != event.ACLLiteral && a.Pattern != event.ACLPrefixed:
		return fmt.Sprintf("An ACL's pattern type must be LITERAL or PREFIXED, not %s.", a.Pattern)
	case a.Operation < event.ACLAll || a.Operation > event.ACLTwoPhaseCommit:
		return fmt.Sprintf("An ACL cannot have operation %s.", a.Operation)
	case a.Permission != event.ACLAllow && a.Permission != event.ACLDeny:
		return fmt.Sprintf("An ACL's permission must be ALLOW or DENY, not %s.", a.Permission)
	case a.Name == "":
		return "An ACL needs a resource name."
	case a.Resource == event.ACLCluster && a.Name != event.ACLClusterName:
		return "The name of the cluster resource must be " + event.ACLClusterName + "."
	case !strings.Contains(a.Principal, ":"):
		return "A principal must have the form TYPE:NAME, such as User:alice."
	case strings.Contains(a.Host, "/"):
		if p, err := netip.ParsePrefix(a.Host); err != nil || p.Addr().Is4In6() {
			return fmt.Sprintf("Host %.100q is not a CIDR range such as 10.0.0.0/8 or 2001:db8::/32.", a.Host)
		}
	}
	return ""
}

func (e *Edit) addACL(r *ACLRecord) error {
	if reason := BadACL(r.ACL); reason != "" {
		return errors.New(reason) // skipping an ACL that denies would grant access
	}
	if e.im.HasACL(r.ACL) || e.im.ACL(r.ID) != nil {
		return fmt.Errorf("ACL %s %v already exists", IDString(r.ID), r.ACL)
	}
	e.im.acls.put(e.token, r.ACL, r)
	e.im.aclIDs.put(e.token, r.ID, r)
	return nil
}

func (e *Edit) removeACL(r *RemoveACLRecord) error {
	old := e.im.ACL(r.ID)
	if old == nil {
		return fmt.Errorf("ACL %s does not exist", IDString(r.ID))
	}
	if mutant.Enabled(mutant.ACLNotRemoved) {
		return nil
	}
	e.im.acls.remove(e.token, old.ACL)
	if mutant.Enabled(mutant.ACLRevivedBySnapshot) {
		return nil
	}
	e.im.aclIDs.remove(e.token, r.ID)
	return nil
}

func (*ACLRecord) apiKey() int16        { return keyACL }
func (*ACLRecord) version() int16       { return 0 }
func (*RemoveACLRecord) apiKey() int16  { return keyRemoveACL }
func (*RemoveACLRecord) version() int16 { return 0 }

func (a *ACLRecord) encode(w *wire.Writer, _ int16) {
	w.UUID(a.ID)
	w.Int8(int8(a.Resource))
	w.CompactString(a.Name)
	w.Int8(int8(a.Pattern))
	w.CompactString(a.Principal)
	w.CompactString(a.Host)
	w.Int8(int8(a.Operation))
	w.Int8(int8(a.Permission))
	w.Tags()
}

func (a *ACLRecord) decode(r *wire.Reader, _ int16) {
	a.ID, a.Resource, a.Name = r.UUID(), event.ACLResource(r.Int8()), r.CompactString()
	a.Pattern, a.Principal, a.Host = event.ACLPattern(r.Int8()), r.CompactString(), r.CompactString()
	a.Operation, a.Permission = event.ACLOperation(r.Int8()), event.ACLPermission(r.Int8())
	r.SkipTags()
}

func (a *RemoveACLRecord) encode(w *wire.Writer, _ int16) {
	w.UUID(a.ID)
	w.Tags()
}

func (a *RemoveACLRecord) decode(r *wire.Reader, _ int16) {
	a.ID = r.UUID()
	r.SkipTags()
}
