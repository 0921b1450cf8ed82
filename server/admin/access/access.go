// Package access copies users, ACLs and quotas from one cluster to another, over the Kafka protocol.
//
//	source --ReadUsers, ReadACLs, ReadQuotas--> values that encode as JSON --PutUsers, PutACLs, PutQuotas--> target
//
// The Put functions replace what has the same name, and remove nothing. A caller that must not overwrite anything reads
// the target first, and passes only the Missing values. Users can be read only from Highwater.
package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/admin"
)

// perRequest limits the users or ACLs in one request, whose records must fit in one metadata batch.
const perRequest = 100

// User has what a cluster needs to verify a user's password. It allows an offline search for the password, so it is
// secret.
type User struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials"`
}

// Credential is a SCRAM credential as a server stores it (RFC 5802).
type Credential struct {
	Mechanism  event.ScramMechanism `json:"mechanism"`
	Iterations int32                `json:"iterations"`
	Salt       []byte               `json:"salt"`
	Keys       []byte               `json:"keys"` // the stored key, followed by the server key
}

// ErrNoExport is the error of ReadUsers for a cluster that does not disclose credentials, such as Apache Kafka.
var ErrNoExport = errors.New("the cluster does not export credentials")

// ReadUsers returns all users, by name. It needs Alter on the cluster.
func ReadUsers(ctx context.Context, cl kmsg.Requestor) ([]User, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.UnknownTags.Set(kafka.TagKeys, nil)
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("read users: %w", err)
	}
	var users []User
	for _, r := range resp.Results {
		if err := admin.ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, fmt.Errorf("read user %q: %w", r.User, err)
		}
		u := User{Name: r.User}
		for _, info := range r.CredentialInfos {
			mechanism := event.ScramMechanism(info.Mechanism)
			field, _ := kafka.Tag(&info.UnknownTags, kafka.TagKeys)
			newHash := metadata.ScramHash(mechanism)
			if newHash == nil || len(field) < 2*newHash().Size() {
				return nil, fmt.Errorf("read user %q: %w", r.User, ErrNoExport)
			}
			n := 2 * newHash().Size()
			u.Credentials = append(u.Credentials, Credential{mechanism, info.Iterations, field[n:], field[:n]})
		}
		users = append(users, u)
	}
	return users, nil
}

// PutUsers sets the credentials of users. It needs Alter on the cluster.
func PutUsers(ctx context.Context, cl kmsg.Requestor, users []User) error {
	for part := range slices.Chunk(users, perRequest) {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		for _, u := range part {
			for _, c := range u.Credentials {
				to := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
					Name: u.Name, Mechanism: int8(c.Mechanism), Iterations: c.Iterations, Salt: c.Salt,
				}
				to.UnknownTags.Set(kafka.TagKeys, c.Keys)
				req.Upsertions = append(req.Upsertions, to)
			}
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return fmt.Errorf("write users: %w", err)
		}
		for _, r := range resp.Results {
			if err := admin.ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
				return fmt.Errorf("write user %q: %w", r.User, err)
			}
		}
	}
	return nil
}

// ReadACLs returns all ACLs, and whether the cluster has an authorizer. It needs Describe on the cluster.
func ReadACLs(ctx context.Context, cl kmsg.Requestor) (acls []admin.ACL, enforced bool, err error) {
	acls, err = admin.ACLs(ctx, cl, admin.ACL{})
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return nil, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("read ACLs: %w", err)
	}
	return acls, true, nil
}

// PutACLs creates ACLs, which may already exist. It needs Alter on the cluster.
func PutACLs(ctx context.Context, cl admin.Client, acls []admin.ACL) error {
	for part := range slices.Chunk(acls, perRequest) {
		if _, err := admin.CreateACLs(ctx, cl, part...); err != nil {
			return fmt.Errorf("write ACLs: %w", err)
		}
	}
	return nil
}

// ReadQuotas returns all quotas. It needs DescribeConfigs on the cluster.
func ReadQuotas(ctx context.Context, cl kmsg.Requestor) ([]admin.Quota, error) {
	quotas, err := admin.Quotas(ctx, cl, nil)
	if err != nil {
		return nil, fmt.Errorf("read quotas: %w", err)
	}
	slices.SortFunc(quotas, func(a, b admin.Quota) int { return cmp.Compare(QuotaKey(a), QuotaKey(b)) })
	return quotas, nil
}

// PutQuotas sets quotas. It needs AlterConfigs on the cluster.
func PutQuotas(ctx context.Context, cl admin.Client, quotas []admin.Quota) error {
	for _, q := range quotas {
		if err := admin.AlterQuota(ctx, cl, q); err != nil {
			return fmt.Errorf("write the quotas of %s: %w", QuotaKey(q), err)
		}
	}
	return nil
}

// QuotaKey returns a text that identifies the entity of q, such as: client-id=default user="alice".
func QuotaKey(q admin.Quota) string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(q.Entity)) {
		name := "default"
		if q.Entity[kind] != nil {
			name = strconv.Quote(*q.Entity[kind])
		}
		parts = append(parts, kind+"="+name)
	}
	return strings.Join(parts, " ")
}

// Missing returns the elements of wanted whose keys no element of present has.
func Missing[T any, K comparable](wanted, present []T, key func(T) K) []T {
	has := make(map[K]bool, len(present))
	for _, v := range present {
		has[key(v)] = true
	}
	return slices.DeleteFunc(slices.Clone(wanted), func(v T) bool { return has[key(v)] })
}
