package controller

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Limits on the credentials in a cluster, and on the bytes in a user name or a salt.
const (
	maxCredentials     = 200_000
	maxCredentialField = 1024
)

// AlterCredentials sets and deletes SCRAM credentials. Each user's changes succeed or fail together.
func (c *Controller) AlterCredentials(
	im *metadata.Image, req *event.AlterCredentials,
) (records []metadata.Record, reply *event.AlterCredentialsReply) {
	reply = req.ErrorReply(event.Failure{}).(*event.AlterCredentialsReply)
	size, count, key := 0, im.CredentialCount(), c.decoyKey(im)
	tooLarge := reject(event.CodePolicyViolation, "The request changes too many credentials: split it.")
	for i, changes := range req.ByUser() {
		if size > c.cfg.MaxBytes {
			reply.Users[i].Failure = event.Failure{Code: tooLarge.code, Reason: tooLarge.reason}
			continue
		}
		own, added, rej := alterUser(im, changes)
		own = withDecoyKey(own, key)
		size += encodedSize(own)
		if size > c.cfg.MaxBytes {
			rej = tooLarge
		} else if count+added > maxCredentials {
			rej = reject(event.CodePolicyViolation, "The cluster is at its limit of %d credentials.", maxCredentials)
		}
		if rej != nil {
			reply.Users[i].Failure = event.Failure{Code: rej.code, Reason: rej.reason}
			continue
		}
		records, count = append(records, own...), count+added
	}
	if c.revivesFirstUser(im, records) {
		for i := range reply.Users {
			reply.Users[i].Failure = cmp.Or(reply.Users[i].Failure, event.Failure{
				Code: event.CodePolicyViolation,
				Reason: "Without any user, the next start of a broker would create the first one again: remove " +
					"sasl.bootstrap.password.file from the voters and restart them, or create another user.",
			})
		}
		return nil, reply
	}
	return records, reply
}

// revivesFirstUser reports whether records delete the last user, so that a registration would restore FirstUser.
func (c *Controller) revivesFirstUser(im *metadata.Image, records []metadata.Record) bool {
	return len(c.cfg.FirstUser) > 0 && len(records) > 0 && len(records) >= im.CredentialCount() &&
		Draft(im, records).CredentialCount() == 0
}

// decoyKey returns the cluster's key, or a new one of 128 bits.
func (c *Controller) decoyKey(im *metadata.Image) event.Secret {
	key := []byte(im.DecoyKey())
	for len(key) < 16 {
		key = binary.BigEndian.AppendUint64(key, c.cfg.Rand.Uint64())
	}
	return event.Secret(key)
}

// withDecoyKey returns a copy of records in which every credential has the key.
func withDecoyKey(records []metadata.Record, key event.Secret) []metadata.Record {
	records = slices.Clone(records)
	for i, r := range records {
		if credential, ok := r.(*metadata.CredentialRecord); ok {
			keyed := *credential
			keyed.DecoyKey, records[i] = key, &keyed
		}
	}
	return records
}

// alterUser returns the records for one user's changes and the number of credentials that they create.
func alterUser(
	im *metadata.Image, changes []event.CredentialChange,
) (records []metadata.Record, added int, _ *rejection) {
	for i := range changes {
		c := &changes[i]
		if slices.ContainsFunc(changes[:i], func(o event.CredentialChange) bool { return o.Mechanism == c.Mechanism }) {
			return nil, 0, reject(event.CodeDuplicateResource, "The request changes the same credential twice.")
		}
		exists := im.Credential(c.User, c.Mechanism) != nil
		if rej := checkCredential(c, exists); rej != nil {
			return nil, 0, rej
		}
		if c.Delete {
			records = append(records, &metadata.RemoveCredentialRecord{User: c.User, Mechanism: c.Mechanism})
			continue
		}
		records = append(records, metadata.NewCredential(c))
		if !exists {
			added++
		}
	}
	return records, added, nil
}

func checkCredential(c *event.CredentialChange, exists bool) *rejection {
	switch {
	case c.User == "" || len(c.User) > maxCredentialField:
		return reject(event.CodeUnacceptableCredential, "A user name must have 1 to %d bytes.", maxCredentialField)
	case metadata.ScramHash(c.Mechanism) == nil:
		return reject(event.CodeUnsupportedSASLMechanism, "SCRAM mechanism %d is unknown.", c.Mechanism)
	case c.Delete && !exists:
		return reject(event.CodeResourceNotFound, "The user has no credential for this mechanism.")
	case c.Delete:
	case c.Iterations < metadata.MinIterations || c.Iterations > metadata.MaxIterations:
		return reject(event.CodeUnacceptableCredential, "Iterations must be %d to %d, not %d.",
			metadata.MinIterations, metadata.MaxIterations, c.Iterations)
	case c.Keys != "" && len(c.Keys) != 2*metadata.ScramHash(c.Mechanism)().Size():
		return reject(event.CodeUnacceptableCredential, "%d bytes are not two keys of SCRAM mechanism %d.",
			len(c.Keys), c.Mechanism)
	case len(c.Salt) > maxCredentialField || c.SaltedPassword == "" && c.Keys == "":
		return reject(event.CodeUnacceptableCredential,
			"A credential needs a salted password and a salt of at most %d bytes.", maxCredentialField)
	}
	return nil
}
