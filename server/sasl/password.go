package sasl

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha3"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"

	"github.com/xdg-go/scram"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/textfile"
)

// DefaultIterations is the iteration count of new credentials. It equals that of Kafka's tools.
const DefaultIterations = metadata.MinIterations

// Salts have the form that Kafka's tools give them, so that a salt does not show which tool created the user.
const (
	saltAlphabet = "0123456789abcdefghijklmnopqrstuvwxyz"
	saltBytes    = 25
)

// toSalt maps random bytes to saltAlphabet, in place.
func toSalt(random []byte) {
	for i, b := range random {
		random[i] = saltAlphabet[int(b)%len(saltAlphabet)]
	}
}

// SetPassword returns the changes that give a user the password for all mechanisms.
func SetPassword(user, password string, iterations int32) (changes []event.CredentialChange, err error) {
	for m := event.ScramSHA256; m <= event.ScramSHA512; m++ {
		salt := make([]byte, saltBytes)
		_, _ = rand.Read(salt) // never fails
		toSalt(salt)
		c := event.CredentialChange{User: user, Mechanism: m, Iterations: iterations, Salt: string(salt)}
		if err := saltPassword(&c, password); err != nil {
			return nil, err
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// saltPassword sets c.SaltedPassword. Like Kafka, it does not apply SASLprep.
func saltPassword(c *event.CredentialChange, password string) error {
	newHash := metadata.ScramHash(c.Mechanism)
	key, err := pbkdf2.Key(newHash, password, []byte(c.Salt), int(c.Iterations), newHash().Size())
	c.SaltedPassword = event.Secret(key)
	return err
}

// ReadSecret reads a password or a token that is the only line of r.
func ReadSecret(r io.Reader) (string, error) {
	const limit = 64 << 10
	text, err := textfile.ReadAll(r, limit)
	line := strings.TrimRight(string(text), "\r\n")
	if err == nil && (line == "" || strings.Contains(line, "\n")) {
		return "", fmt.Errorf("expected one line of 1 to %d bytes", limit)
	}
	return line, err
}

// ReadSecretFile is ReadSecret for a file.
func ReadSecretFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	secret, err := ReadSecret(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return secret, nil
}

// decoy returns a credential that no password matches, so that an unknown user gets the same challenge as a real one.
// It resembles the cluster's first credential, and is the same on all brokers and after restarts.
func decoy(image *metadata.Image, user string, m event.ScramMechanism) *metadata.CredentialRecord {
	like := &metadata.CredentialRecord{Iterations: DefaultIterations, Salt: saltAlphabet[:saltBytes]}
	for first := range image.Credentials() {
		like = cmp.Or(image.Credential(first.User, m), first)
		break
	}
	salt := sha3.SumSHAKE256(fmt.Appendf([]byte(image.DecoyKey()), "%s %d %s", image.ClusterID(), m, user),
		len(like.Salt))
	if strings.Trim(like.Salt, saltAlphabet) == "" {
		toSalt(salt)
	}
	return &metadata.CredentialRecord{Mechanism: m, Salt: string(salt), Iterations: like.Iterations}
}

// rejectPassword omits an unknown name, which may be a password in the wrong field.
func rejectPassword(c *metadata.CredentialRecord) error {
	if c.User == "" {
		return errors.New("unknown user")
	}
	return fmt.Errorf("wrong password for user %.100q", c.User)
}

func newScram(m event.ScramMechanism) exchange {
	var image *metadata.Image
	var c *metadata.CredentialRecord
	lookup := func(user string) (scram.StoredCredentials, error) {
		c = cmp.Or(image.Credential(user, m), decoy(image, user, m))
		return scram.StoredCredentials{
			KeyFactors: scram.KeyFactors{Salt: c.Salt, Iters: int(c.Iterations)},
			StoredKey:  []byte(c.StoredKey), ServerKey: []byte(c.ServerKey),
		}, nil
	}
	server, _ := scram.HashGeneratorFcn(metadata.ScramHash(m)).NewServer(lookup) // never fails
	conversation := server.WithNonceGenerator(rand.Text).NewConversation()
	return func(_ context.Context, current *metadata.Image, message string) (outcome, error) {
		image = current
		challenge, err := conversation.Step(message) // err may quote the message
		switch {
		case challenge == scram.ErrInvalidProof:
			return outcome{}, rejectPassword(c)
		case challenge == scram.ErrOtherError:
			return outcome{}, errors.New("invalid nonce or proof; librdkafka must be version 2.6.1 or later")
		case challenge == scram.ErrChannelBindingsDontMatch:
			return outcome{}, errors.New("the final message does not repeat the GS2 header: omit the authorization ID")
		case err != nil:
			return outcome{}, errMalformed
		case !conversation.Valid():
			return outcome{challenge: challenge}, nil
		case cmp.Or(conversation.AuthzID(), c.User) != c.User:
			return outcome{}, errAuthzID
		}
		if now := image.Credential(c.User, m); now == nil || *now != *c {
			return outcome{}, fmt.Errorf("the credential of user %.100q changed during the exchange", c.User)
		}
		return outcome{challenge: challenge, user: c.User, account: image.Account(c.User)}, nil
	}
}

// plain checks a password against the user's strongest SCRAM credential.
func (a *Authenticator) plain(
	ctx context.Context, source netip.Addr, image *metadata.Image, message string,
) (outcome, error) {
	fields := strings.SplitN(message, "\x00", 4)
	if len(fields) != 3 || fields[1] == "" || fields[2] == "" {
		return outcome{}, errMalformed
	}
	user, password := fields[1], fields[2]
	if cmp.Or(fields[0], user) != user {
		return outcome{}, errAuthzID
	}
	c := cmp.Or(image.Credential(user, event.ScramSHA512), image.Credential(user, event.ScramSHA256),
		decoy(image, user, event.ScramSHA512))
	offered := &event.CredentialChange{Mechanism: c.Mechanism, Iterations: c.Iterations, Salt: c.Salt}
	err := a.hashing.run(ctx, source, func() error { return saltPassword(offered, password) })
	if err != nil {
		return outcome{}, err
	}
	if !hmac.Equal([]byte(metadata.NewCredential(offered).StoredKey), []byte(c.StoredKey)) {
		return outcome{}, rejectPassword(c)
	}
	return outcome{user: c.User, account: image.Account(c.User)}, nil
}
