package sasl

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/highwater-log/highwater/server/retry"
)

const (
	// tokenTimeout limits a request to a token endpoint, and tokenRetries the time for which it is repeated.
	tokenTimeout = 10 * time.Second
	tokenRetries = 5 * time.Second
	// unknownLifetime is assumed of a token that does not say when it expires.
	unknownLifetime = 5 * time.Minute
	// rejectedAfter is the time without a successful login after which a token counts as rejected, for example because
	// its key was withdrawn. franz-go does not tell a mechanism of a rejection.
	rejectedAfter = 5 * time.Second
)

// Tokens gives a client its OAUTHBEARER tokens. It is safe for concurrent use.
type Tokens struct {
	get func() (token string, expires time.Time, err error)

	mu              sync.Mutex
	token           string
	renews, expires time.Time
	offered         time.Time // of the first login with token since the last that has succeeded, or zero
}

// ReadTokens returns Tokens that calls read for each login.
func ReadTokens(read func() (string, error)) *Tokens {
	return &Tokens{get: func() (string, time.Time, error) {
		token, err := read()
		return token, time.Now(), err
	}}
}

// GrantedTokens returns Tokens that uses the client credentials grant (RFC 6749, section 4.4; KIP-768). scope may be
// empty. No error quotes the credentials, the URL or the body of a response.
func GrantedTokens(endpoint, id, secret, scope string) (*Tokens, error) {
	if u, err := url.Parse(endpoint); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, errors.New("the token endpoint must be an https or http URL")
	}
	grant := &clientcredentials.Config{
		ClientID: id, ClientSecret: secret, TokenURL: endpoint, Scopes: strings.Fields(scope),
	}
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: tokenTimeout})
	return &Tokens{get: func() (string, time.Time, error) {
		var token *oauth2.Token
		err := retry.Policy{For: tokenRetries}.Do(ctx, retry.IsStatus, func() (err error) {
			token, err = grant.Token(ctx)
			return explainGrant(err)
		})
		if err != nil {
			return "", time.Time{}, err
		}
		expires := token.Expiry // from expires_in, which is optional
		if _, claim, ok := TokenTimes(token.AccessToken); ok && (expires.IsZero() || claim.Before(expires)) {
			expires = claim
		} else if expires.IsZero() {
			expires = time.Now().Add(unknownLifetime)
		}
		return token.AccessToken, expires, nil
	}}, nil
}

func explainGrant(err error) error {
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		if status := retry.CheckStatus(refusal.Response); status != nil {
			return fmt.Errorf("the token endpoint responded with %w: check the identity provider", status)
		}
		return fmt.Errorf("the token endpoint responded with status %d and error %.40q: check the client's "+
			"ID, secret and scope", refusal.Response.StatusCode, refusal.ErrorCode)
	}
	if failure, ok := errors.AsType[*url.Error](err); ok {
		err = failure.Err
	}
	return errors.New("cannot get a token from the token endpoint: " + err.Error()) // not a broker's error
}

// Next returns the token for a login. Like Kafka's client, it renews one after four fifths of its lifetime.
func (t *Tokens) Next() (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().Before(t.renews) && (t.offered.IsZero() || time.Since(t.offered) < rejectedAfter) {
		return t.token, nil
	}
	token, expires, err := t.get()
	if now := time.Now(); err == nil {
		t.token, t.renews, t.expires, t.offered = token, now.Add(expires.Sub(now)/5*4), expires, time.Time{}
	} else if !now.Before(t.expires) {
		return "", err
	}
	return t.token, nil
}

// setOffered records the start of a login, or its success.
func (t *Tokens) setOffered(offered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !offered {
		t.offered = time.Time{}
	} else if t.offered.IsZero() {
		t.offered = time.Now()
	}
}

// extension matches one SASL extension (KIP-342).
var extension = regexp.MustCompile(`^\s*([A-Za-z]+)=([ -~]+)$`)

// Mechanism returns a mechanism that logs in with the tokens. extensions is "" or KEY=VALUE,...
func (t *Tokens) Mechanism(extensions string) (kgosasl.Mechanism, error) {
	m := tokenMechanism{t, map[string]string{}}
	for item := range strings.FieldsFuncSeq(extensions, func(r rune) bool { return r == ',' }) {
		match := extension.FindStringSubmatch(item)
		if match == nil || match[1] == "auth" {
			return nil, errors.New("a SASL extension must be KEY=VALUE, with a key of letters other than auth, and " +
				"a value of ASCII characters without commas")
		}
		m.extensions[match[1]] = match[2]
	}
	return m, nil
}

type tokenMechanism struct {
	tokens     *Tokens
	extensions map[string]string
}

func (tokenMechanism) Name() string { return "OAUTHBEARER" }

func (m tokenMechanism) Authenticate(ctx context.Context, host string) (kgosasl.Session, []byte, error) {
	token, err := m.tokens.Next()
	if err != nil {
		return nil, nil, err
	}
	session, first, err := oauth.Auth{Token: token, Extensions: m.extensions}.AsMechanism().Authenticate(ctx, host)
	m.tokens.setOffered(true)
	return tokenSession{session, m.tokens}, first, err
}

type tokenSession struct {
	kgosasl.Session
	tokens *Tokens
}

// Challenge implements kgosasl.Session. An empty challenge means success (RFC 7628, section 3.2.2).
func (s tokenSession) Challenge(challenge []byte) (bool, []byte, error) {
	s.tokens.setOffered(len(challenge) > 0)
	return s.Session.Challenge(challenge)
}

// TokenTimes returns the claims iat and exp of a JSON Web Token (RFC 7519), without verifying it. ok is false for any
// other token, and for one that does not expire.
func TokenTimes(token string) (issued, expires time.Time, ok bool) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return issued, expires, false
	}
	var claims struct{ Iat, Exp float64 }
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp <= 0 {
		return issued, expires, false
	}
	return time.Unix(int64(claims.Iat), 0), time.Unix(int64(claims.Exp), 0), true
}
