package timeline

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

var principalPattern = regexp.MustCompile(`User:[\w.-]*\w`)

// isACLChange reports whether a records that ACLs were created or deleted.
func isACLChange(a *event.Audit) bool { return !a.Denied && strings.HasSuffix(a.Request, "ACLs") }

func describeACL(a *event.ACL) string {
	pattern := ""
	if a.Pattern == event.ACLPrefixed {
		pattern = "prefix "
	}
	return fmt.Sprintf("%s %s from %s: %s on %s %s%q", a.Permission, a.Principal, a.Host, a.Operation, a.Resource,
		pattern, a.Name)
}

// sampleACLs records the ACLs by which im differs from old.
func (r *Recorder) sampleACLs(old, im *metadata.Image) {
	for _, change := range []struct {
		verb        string
		with, other *metadata.Image
	}{{"deletes", old, im}, {"creates", im, old}} {
		for a := range change.with.ACLs() {
			if change.other.ACL(a.ID) == nil {
				r.add(allBrokers, "", KindAudit, "metadata offset %d %s the ACL %s", im.Offset(), change.verb,
					describeACL(&a.ACL))
			}
		}
	}
}

// aclsInForce returns an entry for each ACL of the broker that ran last, if it applies to the principal that the
// verdict names or the verdict names none.
func (r *Recorder) aclsInForce(verdict string) (entries []Entry) {
	im := r.cl.Image(r.node)
	if im == nil {
		return nil
	}
	for a := range im.ACLs() {
		if text := describeACL(&a.ACL); concernsPrincipal(text, verdict) {
			entries = append(entries, Entry{
				Time: r.cl.Now(), Event: r.cl.Event(), Broker: r.node, Kind: KindAudit, Involved: true,
				Text: fmt.Sprintf("has at metadata offset %d the ACL %s", im.Offset(), text),
			})
		}
	}
	return entries
}

// concernsPrincipal reports whether text names all principals or the one in the verdict, if that has one.
func concernsPrincipal(text, verdict string) bool {
	return strings.Contains(text, principalPattern.FindString(verdict)) || strings.Contains(text, "User:*")
}
