package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// ACL is an access control entry. As a filter, its empty fields match everything.
type ACL struct {
	Principal  string                      `json:"principal"`
	Host       string                      `json:"host"`
	Permission kmsg.ACLPermissionType      `json:"permission"`
	Operation  Operation                   `json:"operation"`
	Resource   kmsg.ACLResourceType        `json:"resource_type"`
	Pattern    kmsg.ACLResourcePatternType `json:"pattern_type"`
	Name       string                      `json:"name"`
}

// Check rejects a new ACL that brokers would store, but that would never apply to what its author has meant. The error
// wraps ErrInvalidArgument.
func (a ACL) Check() error {
	user, isUser := strings.CutPrefix(a.Principal, event.UserPrefix)
	if err := cmp.Or(CheckName("user", user), CheckName("resource name", a.Name)); err != nil {
		return err
	}
	_, badAddress := netip.ParseAddr(a.Host)
	isPattern := func(name string) bool { return len(name) > 1 && strings.HasSuffix(name, event.ACLWildcard) }
	isPrefix, reason := a.Pattern == kmsg.ACLResourcePatternTypePrefixed, ""
	switch {
	case !isUser || user == "":
		reason = fmt.Sprintf("the principal %.100q would never match: use User:NAME, with a capital U", a.Principal)
	case isPattern(user):
		reason = fmt.Sprintf("the principal %.100q would never match: name one user, or User:* for all", a.Principal)
	case badAddress != nil && a.Host != event.ACLWildcard && !strings.Contains(a.Host, "/"):
		reason = fmt.Sprintf("the host %.100q would never match: use an IP address or a CIDR range", a.Host)
	case isPattern(a.Name), isPrefix && a.Name == event.ACLWildcard:
		reason = fmt.Sprintf("the name %.100q would never match: use a prefix without *, or the exact name * for all",
			a.Name)
	// Other characters that no topic has can occur in a subject, to which the ACLs of topics apply too.
	case a.Resource == kmsg.ACLResourceTypeTopic && strings.ContainsAny(a.Name, ", "):
		reason = fmt.Sprintf("the topic %.100q would never match: add an ACL for each topic", a.Name)
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", ErrInvalidArgument, reason)
}

// Operation is the operation of an ACL. Unlike kmsg.ACLOperation, it has a name for TWO_PHASE_COMMIT (KIP-939).
type Operation event.ACLOperation

func (o Operation) String() string { return event.ACLOperation(o).String() }

// MarshalText implements encoding.TextMarshaler.
func (o Operation) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It ignores case and the separators between words.
func (o *Operation) UnmarshalText(text []byte) error {
	joined := strings.NewReplacer("_", "", "-", "", ".", "")
	for op := Operation(event.ACLAny); op <= Operation(event.ACLTwoPhaseCommit); op++ {
		if strings.EqualFold(joined.Replace(op.String()), joined.Replace(strings.TrimSpace(string(text)))) {
			*o = op
			return nil
		}
	}
	return fmt.Errorf("%q is not an ACL operation", text)
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// Filter returns a as the filter of a request.
func (a ACL) Filter() kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{
		ResourceName: optional(a.Name), Principal: optional(a.Principal), Host: optional(a.Host),
		ResourceType: max(a.Resource, event.ACLAny), ResourcePatternType: max(a.Pattern, event.ACLAny),
		Operation: kmsg.ACLOperation(max(a.Operation, event.ACLAny)), PermissionType: max(a.Permission, event.ACLAny),
	}
}

// Creation returns a as a request creates it.
func (a ACL) Creation() kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern, Principal: a.Principal,
		Host: a.Host, Operation: kmsg.ACLOperation(a.Operation), PermissionType: a.Permission,
	}
}

// CreateACLs adds ACLs and returns them.
func CreateACLs(ctx context.Context, cl kmsg.Requestor, acls ...ACL) ([]ACL, error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		req.Creations = append(req.Creations, a.Creation())
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return acls, err
}

// ACLs returns the ACLs that match any of the filters.
func ACLs(ctx context.Context, cl kmsg.Requestor, filters ...ACL) ([]ACL, error) {
	var found []ACL
	for _, filter := range filters {
		f := filter.Filter()
		resp, err := (&kmsg.DescribeACLsRequest{
			ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
		}).RequestWith(ctx, cl)
		if err == nil {
			err = ResponseError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				found = append(found, ACL{
					a.Principal, a.Host, a.PermissionType, Operation(a.Operation),
					r.ResourceType, r.ResourcePatternType, r.ResourceName,
				})
			}
		}
	}
	return distinctACLs(found), nil
}

// DeleteACLs deletes and returns the ACLs that match any of the filters.
func DeleteACLs(ctx context.Context, cl kmsg.Requestor, filters ...ACL) ([]ACL, error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, f := range filters {
		req.Filters = append(req.Filters, f.Filter())
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	var deleted []ACL
	for _, r := range resp.Results {
		err = cmp.Or(err, ResponseError(r.ErrorCode, r.ErrorMessage))
		for _, a := range r.MatchingACLs {
			err = cmp.Or(err, ResponseError(a.ErrorCode, a.ErrorMessage))
			deleted = append(deleted, ACL{
				a.Principal, a.Host, a.PermissionType, Operation(a.Operation), a.ResourceType,
				a.ResourcePatternType, a.ResourceName,
			})
		}
	}
	return distinctACLs(deleted), err
}

func distinctACLs(acls []ACL) []ACL {
	distinct, seen := []ACL{}, map[ACL]bool{}
	for _, a := range acls {
		if !seen[a] {
			distinct, seen[a] = append(distinct, a), true
		}
	}
	return distinct
}
