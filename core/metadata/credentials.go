package metadata

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"iter"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wire"
)

// API keys of Kafka's UserScramCredentialRecord and RemoveUserScramCredentialRecord.
const (
	keyCredential       = 11
	keyRemoveCredential = 22
)

// The range of a credential's iterations, as in Kafka.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// CredentialRecord sets a user's SCRAM credential. The keys verify a password but do not replace it (RFC 5802).
type CredentialRecord struct {
	User                 string
	Mechanism            event.ScramMechanism
	Salt                 string
	StoredKey, ServerKey event.Secret
	Iterations           int32
	// DecoyKey is random, and the same in all credentials of a cluster. Brokers derive the salts of unknown users from
	// it, so that a client cannot tell them from real ones.
	DecoyKey event.Secret
}

// tagDecoyKey is a Highwater-specific tagged field.
const tagDecoyKey = 10_000

// RemoveCredentialRecord deletes a user's SCRAM credential.
type RemoveCredentialRecord struct {
	User      string
	Mechanism event.ScramMechanism
}

// ScramHash returns the hash function of a mechanism, or nil if the mechanism is unknown.
func ScramHash(m event.ScramMechanism) func() hash.Hash {
	switch m {
	case event.ScramSHA256:
		return sha256.New
	case event.ScramSHA512:
		return sha512.New
	}
	return nil
}

// NewCredential derives the keys from a salted password (RFC 5802, section 3), unless c has exported keys. The
// mechanism must be known.
func NewCredential(c *event.CredentialChange) *CredentialRecord {
	if half := len(c.Keys) / 2; half > 0 {
		return &CredentialRecord{
			User: c.User, Mechanism: c.Mechanism, Salt: c.Salt, Iterations: c.Iterations,
			StoredKey: c.Keys[:half], ServerKey: c.Keys[half:],
		}
	}
	newHash := ScramHash(c.Mechanism)
	key := func(label string) []byte {
		mac := hmac.New(newHash, []byte(c.SaltedPassword))
		mac.Write([]byte(label))
		return mac.Sum(nil)
	}
	stored := newHash()
	stored.Write(key("Client Key"))
	return &CredentialRecord{
		User: c.User, Mechanism: c.Mechanism, Salt: c.Salt, Iterations: c.Iterations,
		StoredKey: event.Secret(stored.Sum(nil)), ServerKey: event.Secret(key("Server Key")),
	}
}

type credentialKey struct {
	user      string
	mechanism event.ScramMechanism
}

func compareCredentials(a, b credentialKey) int {
	return cmp.Or(strings.Compare(a.user, b.user), cmp.Compare(a.mechanism, b.mechanism))
}

// Credential returns a user's credential, or nil. The caller must not modify it.
func (im *Image) Credential(user string, m event.ScramMechanism) *CredentialRecord {
	c, _ := im.credentials.get(credentialKey{user, m})
	return c
}

// Credentials yields all credentials, by user and then by mechanism.
func (im *Image) Credentials() iter.Seq[*CredentialRecord] { return im.credentials.all() }

// HasSeveralUsers reports whether more than one user has credentials.
func (im *Image) HasSeveralUsers() bool {
	first := ""
	for c := range im.Credentials() {
		first = cmp.Or(first, c.User)
		if c.User != first {
			return true
		}
	}
	return false
}

// DecoyKey returns the cluster's CredentialRecord.DecoyKey, or "" if there are no credentials.
func (im *Image) DecoyKey() event.Secret {
	for c := range im.Credentials() {
		return c.DecoyKey
	}
	return ""
}

// CredentialCount counts the credentials.
func (im *Image) CredentialCount() int { return im.credentials.count }

// Account stands for a user from its first credential until the deletion of its last. It is comparable: a new password
// keeps it, and a user that is deleted and created again gets another. Snapshots omit it, so an image from a snapshot
// may have other accounts for the same users.
type Account struct {
	User string
	// The offset and the key of the first credential. The key tells apart the users of different snapshots.
	offset int64
	key    event.Secret
}

// Account returns a user's account, or the zero value if the user has no credential.
func (im *Image) Account(user string) Account {
	a, _ := im.accounts.get(user)
	return a
}

// SharesAccounts reports whether im is known to have the same accounts as other. It takes constant time.
func (im *Image) SharesAccounts(other *Image) bool { return im.accounts.owner == other.accounts.owner }

func (e *Edit) setCredential(r *CredentialRecord) error {
	if ScramHash(r.Mechanism) == nil {
		return fmt.Errorf("credential of user %q has unknown mechanism %d", r.User, r.Mechanism)
	}
	if mutant.Enabled(mutant.CredentialNotReplaced) {
		r = cmp.Or(e.im.Credential(r.User, r.Mechanism), r)
	}
	e.im.credentials.put(e.token, credentialKey{r.User, r.Mechanism}, r)
	if e.im.Account(r.User) == (Account{}) {
		e.im.accounts.put(e.token, r.User, Account{User: r.User, offset: e.im.offset, key: r.StoredKey})
	}
	return nil
}

func (e *Edit) removeCredential(r *RemoveCredentialRecord) error {
	if e.im.Credential(r.User, r.Mechanism) == nil {
		return fmt.Errorf("user %q has no credential for mechanism %d", r.User, r.Mechanism)
	}
	if mutant.Enabled(mutant.CredentialNotRemoved) {
		return nil
	}
	e.im.credentials.remove(e.token, credentialKey{r.User, r.Mechanism})
	if e.im.Credential(r.User, event.ScramSHA256) == nil && e.im.Credential(r.User, event.ScramSHA512) == nil {
		e.im.accounts.remove(e.token, r.User)
	}
	return nil
}

func (*CredentialRecord) apiKey() int16        { return keyCredential }
func (*CredentialRecord) version() int16       { return 0 }
func (*RemoveCredentialRecord) apiKey() int16  { return keyRemoveCredential }
func (*RemoveCredentialRecord) version() int16 { return 0 }

func (c *CredentialRecord) encode(w *wire.Writer, _ int16) {
	w.CompactString(c.User)
	w.Int8(int8(c.Mechanism))
	w.CompactString(c.Salt)
	w.CompactString(string(c.StoredKey))
	w.CompactString(string(c.ServerKey))
	w.Int32(c.Iterations)
	var tags []wire.Tag
	if c.DecoyKey != "" {
		field := wire.NewWriter(nil)
		field.CompactString(string(c.DecoyKey))
		tags = append(tags, wire.Tag{Number: tagDecoyKey, Data: field.Bytes()})
	}
	w.Tags(tags...)
}

func (c *CredentialRecord) decode(r *wire.Reader, _ int16) {
	c.User, c.Mechanism, c.Salt = r.CompactString(), event.ScramMechanism(r.Int8()), r.CompactString()
	c.StoredKey, c.ServerKey = event.Secret(r.CompactString()), event.Secret(r.CompactString())
	c.Iterations = r.Int32()
	for tag, field := range r.Tags() {
		if tag == tagDecoyKey {
			c.DecoyKey = event.Secret(field.CompactString())
		}
	}
}

func (c *RemoveCredentialRecord) encode(w *wire.Writer, _ int16) {
	w.CompactString(c.User)
	w.Int8(int8(c.Mechanism))
	w.Tags()
}

func (c *RemoveCredentialRecord) decode(r *wire.Reader, _ int16) {
	c.User, c.Mechanism = r.CompactString(), event.ScramMechanism(r.Int8())
	r.SkipTags()
}
