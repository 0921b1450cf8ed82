package acl

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quote"
)

// Denial is a permission that a principal lacks.
type Denial struct {
	Principal string // TYPE:NAME, or "" if it is unknown
	Operation event.ACLOperation
	Resource  event.ACLResource
	Name      string // of the resource, or "" if the principal may not learn it
}

// DenialCode returns the error code with which a request for a resource of the given type is denied.
func DenialCode(kind event.ACLResource) event.Code {
	switch kind {
	case event.ACLTopic:
		return event.CodeTopicAuthorizationFailed
	case event.ACLGroup:
		return event.CodeGroupAuthorizationFailed
	case event.ACLTransactionalID:
		return event.CodeTxnIDAuthorizationFailed
	}
	return event.CodeClusterAuthorizationFailed
}

// GrantPrefix precedes the command in the text of a Denial.
const GrantPrefix = "Unless an ACL denies it, this grants it: `"

// String names the permission and the command that grants it, on one line. It depends on nothing but d, so it reveals
// neither other ACLs nor whether the resource exists.
func (d Denial) String() string {
	who := "--principal " + shellWord(d.Principal)
	if user, isUser := strings.CutPrefix(d.Principal, event.UserPrefix); isUser || d.Principal == "" {
		who = "--user " + shellWord(user)
	}
	kind := flagWord(d.Resource.String())
	resource, flag := kind+" "+shellWord(d.Name), kind+" "+shellWord(d.Name)
	switch {
	case d.Resource == event.ACLCluster:
		resource, flag = "the cluster", kind
	case !isShown(d.Name):
		resource = "a " + kind
	}
	principal := cmp.Or(d.Principal, "This client")
	if !isShown(principal) {
		principal = fmt.Sprintf("%.255q", principal)
	}
	return fmt.Sprintf("%s lacks %s on %s. %shighwater acl add %s --operation %s --%s`",
		principal, d.Operation, resource, GrantPrefix, who, flagWord(d.Operation.String()), flag)
}

// maxReasonBytes is the size after which the denials of one response get no further reasons.
const maxReasonBytes = 16 << 10

// ReasonBudget limits the reasons of the denials in one response. A reason is far longer than the item of the request
// that it refers to, so a small request could otherwise cause a large response. The zero value is an unused budget.
type ReasonBudget struct{ used int }

func (b *ReasonBudget) isSpent() bool { return b.used >= maxReasonBytes }

// Take returns the reason to send with one item of the response. That is "" for a denial once the budget is spent.
func (b *ReasonBudget) Take(code event.Code, reason string) string {
	switch code {
	case event.CodeTopicAuthorizationFailed, event.CodeGroupAuthorizationFailed, event.CodeTxnIDAuthorizationFailed,
		event.CodeClusterAuthorizationFailed:
		if b.isSpent() {
			return ""
		}
		b.used += len(reason)
	}
	return reason
}

// flagWord converts the name of an enumeration's value to the form that the command line uses.
func flagWord(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// isShown reports whether a name is known, short and safe to print inside a quoted command.
func isShown(name string) bool {
	unsafe := func(r rune) bool { return r == '`' || r == '\uFFFD' || !strconv.IsPrint(r) }
	return name != "" && len(name) <= maxCachedName && !strings.ContainsFunc(name, unsafe)
}

// shellWord returns name as one word of a POSIX shell, or a placeholder if it cannot be shown.
func shellWord(name string) string {
	if !isShown(name) {
		return "NAME"
	}
	return quote.Shell(name)
}
