package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/sasl"
)

// User is a user with SCRAM credentials.
type User struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials"`
}

// Credential is the public part of a SCRAM credential.
type Credential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`

	id int8
}

// Users describes the named users, or all if there are no names. It fails if a named user does not exist.
func Users(ctx context.Context, cl *kgo.Client, names ...string) ([]User, error) {
	described, err := kadm.NewClient(cl).DescribeUserSCRAMs(ctx, names...)
	if err != nil {
		return nil, err
	}
	users := []User{}
	for _, d := range described.Sorted() {
		if d.Err != nil {
			return nil, fmt.Errorf("user %q: %w", d.User, withMessage(d.Err, d.ErrMessage))
		}
		u := User{Name: d.User}
		for _, c := range d.CredInfos {
			u.Credentials = append(u.Credentials, Credential{c.Mechanism.String(), c.Iterations, int8(c.Mechanism)})
		}
		users = append(users, u)
	}
	return users, nil
}

// SetPassword creates a user or replaces its password, for all mechanisms at once. The password itself is not sent.
func SetPassword(ctx context.Context, cl *kgo.Client, name, password string, iterations int32) error {
	changes, err := sasl.SetPassword(name, password, iterations)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, c := range changes {
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: int8(c.Mechanism), Iterations: iterations,
			Salt: []byte(c.Salt), SaltedPassword: []byte(c.SaltedPassword),
		})
	}
	return alterCredentials(ctx, cl, req)
}

// DeleteUser deletes all of a user's credentials.
func DeleteUser(ctx context.Context, cl *kgo.Client, name string) error {
	users, err := Users(ctx, cl, name)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, u := range users {
		for _, c := range u.Credentials {
			req.Deletions = append(req.Deletions,
				kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: c.id})
		}
	}
	return alterCredentials(ctx, cl, req)
}

func alterCredentials(ctx context.Context, cl *kgo.Client, req *kmsg.AlterUserSCRAMCredentialsRequest) error {
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		err = errors.Join(err, withMessage(kerr.ErrorForCode(r.ErrorCode), message(r.ErrorMessage)))
	}
	return err
}
