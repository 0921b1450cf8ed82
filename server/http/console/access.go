package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/sasl"
)

// listUsers returns names and mechanisms, and nothing from which a password could be found.
func listUsers(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its users"); err != nil {
		return nil, err
	}
	users, err := admin.Users(r.Context(), r.Kafka())
	return filterRows(r, users, maxRows, func(u admin.User) string { return u.Name }), err
}

func setPassword(r *gateway.Request) (any, error) {
	var body struct {
		Name     string `json:"name"`
		Password string `json:"password"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	// The permission is checked first because hashing the password is expensive.
	if err := cmp.Or(requireOnCluster(r, event.ACLAlter, "set a password"), gateway.CheckID("name", body.Name),
		gateway.CheckID("password", body.Password)); err != nil {
		return nil, err
	}
	unusable := admin.CheckName("user", body.Name)
	if strings.Contains(body.Name, ":") {
		unusable = gateway.Invalidf("the user %.100q could not sign in here, because HTTP ends a name at a colon: "+
			"choose a name without one", body.Name)
	}
	if unusable != nil { // A user that a Kafka client has created must still be able to get a new password.
		if _, err := admin.Users(r.Context(), r.Kafka(), body.Name); err != nil {
			return nil, unusable
		}
	}
	return struct{}{}, admin.SetPassword(r.Context(), r.Kafka(), body.Name, body.Password, sasl.DefaultIterations)
}

func deleteUser(r *gateway.Request) (any, error) {
	var body struct {
		Name string `json:"name"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("name", body.Name); err != nil {
		return nil, err
	}
	return struct{}{}, admin.DeleteUser(r.Context(), r.Kafka(), body.Name)
}

func listACLs(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its ACLs"); err != nil {
		return nil, err
	}
	acls, enforced, err := access.ReadACLs(r.Context(), r.Kafka())
	slices.SortStableFunc(acls, func(a, b admin.ACL) int { return cmp.Compare(a.Principal, b.Principal) })
	return struct {
		listing[admin.ACL]
		Enforced bool `json:"enforced"`
	}{filterRows(r, acls, maxRows, func(a admin.ACL) string {
		return fmt.Sprintln(a.Principal, a.Permission, a.Operation, a.Resource, a.Pattern, a.Name, a.Host)
	}), enforced}, err
}

// checkACL fails unless a is one ACL. As a filter, an ACL with a missing field would match many.
func checkACL(a admin.ACL) error {
	exact := a.Pattern == kmsg.ACLResourcePatternTypeLiteral || a.Pattern == kmsg.ACLResourcePatternTypePrefixed
	if !exact || a.Permission <= event.ACLAny || a.Operation <= event.ACLAny || a.Resource <= event.ACLAny {
		return gateway.Invalidf("an ACL needs one permission, operation, resource_type and pattern_type")
	}
	return cmp.Or(gateway.CheckID("principal", a.Principal), gateway.CheckID("host", a.Host),
		gateway.CheckID("name", a.Name))
}

// maxCreatedACLs is enough for every operation on one resource.
const maxCreatedACLs = 16

func createACLs(r *gateway.Request) (any, error) {
	var acls []admin.ACL
	if err := r.ReadJSON(&acls); err != nil {
		return nil, err
	}
	if len(acls) == 0 || len(acls) > maxCreatedACLs {
		return nil, gateway.Invalidf("choose 1 to %d operations, not %d", maxCreatedACLs, len(acls))
	}
	for _, a := range acls {
		if err := cmp.Or(checkACL(a), a.Check()); err != nil {
			return nil, err
		}
	}
	return admin.CreateACLs(r.Context(), r.Kafka(), acls...)
}

func deleteACL(r *gateway.Request) (any, error) {
	var a admin.ACL
	if err := r.ReadJSON(&a); err != nil {
		return nil, err
	}
	if err := checkACL(a); err != nil {
		return nil, err
	}
	deleted, err := admin.DeleteACLs(r.Context(), r.Kafka(), a)
	if err == nil && len(deleted) == 0 {
		err = gateway.Errorf(http.StatusNotFound, "RESOURCE_NOT_FOUND", "the ACL does not exist")
	}
	return deleted, err
}

func listQuotas(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribeConfigs, "see its quotas"); err != nil {
		return nil, err
	}
	quotas, err := access.ReadQuotas(r.Context(), r.Kafka())
	return filterRows(r, quotas, maxRows, access.QuotaKey), err
}

// maxQuotaFields limits the types of an entity and the keys of a change. The controller knows which are valid.
const maxQuotaFields = 8

// alterQuota changes the quotas of one entity. A null value removes a quota.
func alterQuota(r *gateway.Request) (any, error) {
	var body struct {
		Entity admin.QuotaEntity   `json:"entity"`
		Values map[string]*float64 `json:"quotas"`
	}
	err := r.ReadJSON(&body)
	if err != nil {
		return nil, err
	}
	if min(len(body.Entity), len(body.Values)) == 0 || max(len(body.Entity), len(body.Values)) > maxQuotaFields {
		return nil, gateway.Invalidf("entity and quotas must each have 1 to %d fields", maxQuotaFields)
	}
	for kind, name := range body.Entity {
		err = cmp.Or(err, gateway.CheckID("an entity type", kind))
		if name != nil && *name != "" { // a client ID may be empty
			err = cmp.Or(err, gateway.CheckID("an entity name", *name))
		}
	}
	q, remove := admin.Quota{Entity: body.Entity, Values: map[string]float64{}}, []string{}
	for key, value := range body.Values {
		err = cmp.Or(err, gateway.CheckID("the name of a quota", key))
		if value == nil {
			remove = append(remove, key)
		} else {
			q.Values[key], err = *value, cmp.Or(err, body.Entity.Check())
		}
	}
	if err != nil {
		return nil, err
	}
	return struct{}{}, admin.AlterQuota(r.Context(), r.Kafka(), q, remove...)
}
