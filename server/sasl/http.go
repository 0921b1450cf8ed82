package sasl

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
)

// ErrScheme means that the listener has no mechanism for an Authorization header.
var ErrScheme = errors.New("no SASL listener has a mechanism for the scheme of the Authorization header")

// IsUnavailable reports whether err is a temporary failure to verify credentials, and not a rejection.
func IsUnavailable(err error) bool { return errors.Is(err, errUnavailable) }

// Proof is the result of VerifyHTTP.
type Proof struct {
	User    string
	Expires time.Time        // zero for a password
	Account metadata.Account // zero for a token
}

// VerifyHTTP checks a password (RFC 7617) or a token (RFC 6750), if the listener accepts that kind of credential.
// source is as for NewSession.
func (a *Authenticator) VerifyHTTP(
	ctx context.Context, source netip.Addr, image *metadata.Image, r *http.Request,
) (_ Proof, err error) {
	var o outcome
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch user, password, basic := r.BasicAuth(); {
	case basic && slices.ContainsFunc(a.settings.Mechanisms, func(m string) bool { return m != config.OAuthBearer }):
		o, err = a.cachedPlain(ctx, source, image, user, password)
	case strings.EqualFold(scheme, "Bearer") && a.keys != nil:
		o, err = a.verifyToken(ctx, strings.TrimSpace(token))
	default:
		err = ErrScheme
	}
	return Proof{User: o.user, Expires: o.expires, Account: o.account}, err
}

const maxVerifiedPasswords = 4096

// verifiedPasswords saves the key derivation on every HTTP request. An entry is a hash of a password and of the
// credential that it matched, so it stops applying when the credential changes.
type verifiedPasswords struct {
	mu     sync.Mutex
	hashes map[[sha256.Size]byte]bool
}

func (a *Authenticator) cachedPlain(
	ctx context.Context, source netip.Addr, im *metadata.Image, user, password string,
) (outcome, error) {
	message := "\x00" + user + "\x00" + password
	c := cmp.Or(im.Credential(user, event.ScramSHA512), im.Credential(user, event.ScramSHA256))
	if c == nil {
		return a.plain(ctx, source, im, message)
	}
	v, hash := &a.verified, sha256.Sum256([]byte(string(c.StoredKey)+message))
	v.mu.Lock()
	known := v.hashes[hash]
	v.mu.Unlock()
	if known {
		return outcome{user: c.User, account: im.Account(c.User)}, nil
	}
	o, err := a.plain(ctx, source, im, message)
	if err != nil {
		return o, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.hashes == nil || len(v.hashes) >= maxVerifiedPasswords {
		v.hashes = map[[sha256.Size]byte]bool{}
	}
	v.hashes[hash] = true
	return o, nil
}
