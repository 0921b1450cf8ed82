package sasl

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kmsg"
	client "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/config"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

const password = "pässwörd"

var (
	mechanisms = []string{config.ScramSHA256, config.ScramSHA512, config.Plain, config.OAuthBearer}
	users      = imageWith("alice", "b=o,b")
	clientHost = netip.MustParseAddr("192.0.2.1")
	signingKey = newKey("first")
)

func imageWith(names ...string) *metadata.Image {
	edit := metadata.New(event.UUID{1}).Edit()
	for _, name := range names {
		for _, c := range must(SetPassword(name, password, DefaultIterations)) {
			edit.ApplySnapshotRecord(metadata.NewCredential(&c))
		}
	}
	return edit.Image()
}

func newKey(id string) jose.JSONWebKey {
	_, private, _ := ed25519.GenerateKey(nil)
	return jose.JSONWebKey{Key: private, KeyID: id}
}

func keySetOf(key jose.JSONWebKey) []byte {
	return must(json.Marshal(claims{"keys": []any{claims{"kty": "unknown"}, key.Public()}}))
}

type claims = map[string]any

// token returns a token that is valid for a minute, except for the overrides. A nil value omits the claim.
func token(key jose.JSONWebKey, overrides claims) string {
	all := claims{"sub": "alice", "iss": "issuer", "aud": "kafka", "exp": time.Now().Unix() + 60}
	maps.Copy(all, overrides)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	algorithm := cmp.Or(jose.SignatureAlgorithm(key.Algorithm), jose.EdDSA)
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil))
	return must(jwt.Signed(signer).Claims(all).Serialize())
}

func bearer(token string) client.Mechanism { return oauth.Auth{Token: token}.AsMechanism() }

func withPassword(user, password, authzID string) []client.Mechanism {
	s := scram.Auth{User: user, Pass: password, Zid: authzID}
	p := plain.Auth{User: user, Pass: password, Zid: authzID}
	return []client.Mechanism{s.AsSha256Mechanism(), s.AsSha512Mechanism(), p.AsMechanism()}
}

func newAuthenticator(t testing.TB) *Authenticator {
	path := filepath.Join(t.TempDir(), "jwks")
	os.WriteFile(path, keySetOf(signingKey), 0o600)
	return must(New(&config.Security{
		Mechanisms: mechanisms, MaxReceive: 64 << 10, MaxSession: time.Hour, JWKSRefresh: time.Hour,
		JWKS: &url.URL{Scheme: "file", Path: path}, Issuer: "issuer", Audiences: []string{"kafka"}, SubjectClaim: "sub",
	}, slog.New(slog.DiscardHandler)))
}

func frameOf(req kmsg.Request) []byte {
	return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)[4:]
}

func begin(t *testing.T, s *Session, mechanism string) error {
	_, err := s.Step(t.Context(), users, frameOf(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}))
	return err
}

// send returns the response to a message, or nil if there is none.
func send(t *testing.T, s *Session, image *metadata.Image, message []byte) (*kmsg.SASLAuthenticateResponse, error) {
	frame, err := s.Step(t.Context(), image, frameOf(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}))
	if frame == nil {
		return nil, err
	}
	resp := &kmsg.SASLAuthenticateResponse{Version: 1}
	return must(resp, resp.ReadFrom(frame[8:])), err
}

// login runs a client's exchange, and returns the last response and the session's error.
func login(t *testing.T, s *Session, m client.Mechanism) (resp *kmsg.SASLAuthenticateResponse, err error) {
	if err := begin(t, s, m.Name()); err != nil {
		return nil, err
	}
	exchange, message, err := m.Authenticate(t.Context(), "")
	for done := false; !done && err == nil; {
		resp, err = send(t, s, users, message)
		if err != nil {
			return resp, err
		}
		done, message, err = exchange.Challenge(resp.SASLAuthBytes)
	}
	return must(resp, err), nil
}

var metadataFrame = frameOf(&kmsg.MetadataRequest{})

func TestLogin_AcceptsValidCredentials(t *testing.T) {
	a := newAuthenticator(t)
	extended := oauth.Auth{Token: token(signingKey, claims{"sub": "b=o,b"}), Extensions: map[string]string{"k": "v"}}
	for _, m := range append(withPassword("b=o,b", password, ""), extended.AsMechanism()) {
		s := a.NewSession(clientHost)
		if _, err := login(t, s, m); err != nil || s.User() != "b=o,b" || !s.Admits(metadataFrame) {
			t.Errorf("%s: user %q, error %v", m.Name(), s.User(), err)
		}
	}
	for authzID, want := range map[string]error{"alice": nil, "bob": errAuthzID} { // franz-go misencodes these
		s := a.NewSession(clientHost)
		c := must(xdg.SHA256.NewClient("alice", password, authzID)).NewConversation()
		begin(t, s, config.ScramSHA256)
		challenge := must(send(t, s, users, []byte(must(c.Step(""))))).SASLAuthBytes
		if _, err := send(t, s, users, []byte(must(c.Step(string(challenge))))); !errors.Is(err, want) {
			t.Errorf("authorization identity %s: got %v, want %v", authzID, err, want)
		}
	}
	s := a.NewSession(clientHost)
	s.Step(t.Context(), users, frameOf(&kmsg.SASLHandshakeRequest{Mechanism: config.Plain}))
	if got, err := s.Step(t.Context(), users, []byte("\x00alice\x00"+password)); len(got) != 4 || s.User() != "alice" {
		t.Errorf("handshake version 0: response %x, error %v", got, err)
	}
}

func TestLogin_RejectsAllFailuresAlike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, now := newAuthenticator(t), time.Now().Unix()
		a.settings.FailureDelay = 100 * time.Millisecond
		public := []byte(signingKey.Public().Key.(ed25519.PublicKey))
		unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." +
			strings.Split(token(signingKey, nil), ".")[1] + "."
		bad := []client.Mechanism{
			bearer(unsigned), bearer(password), bearer(token(newKey("first"), nil)),
			bearer(token(newKey("other"), nil)),
			bearer(token(jose.JSONWebKey{Key: public, KeyID: "first", Algorithm: "HS256"}, nil)),
			oauth.Auth{Zid: "bob", Token: token(signingKey, nil)}.AsMechanism(),
		}
		for _, c := range []claims{
			{"exp": now - 1}, {"exp": nil}, {"nbf": now + 30}, {"iss": "x"}, {"aud": "x"}, {"aud": nil}, {"sub": ""},
		} {
			bad = append(bad, bearer(token(signingKey, c)))
		}
		bad = append(bad, withPassword("alice", password+"x", "")...)
		bad = append(bad, withPassword(password, password, "")...)
		bad = append(bad, withPassword("alice", password, "bob")...)
		for i, m := range bad {
			s, begun := a.NewSession(clientHost), time.Now()
			resp, err := login(t, s, m)
			if err == nil || s.User() != "" || s.Admits(metadataFrame) || begin(t, s, m.Name()) == nil {
				t.Fatalf("case %d (%s) was accepted, or may try again", i, m.Name())
			}
			if resp.ErrorCode != 58 || len(resp.SASLAuthBytes) > 0 || time.Since(begun) != a.settings.FailureDelay ||
				*resp.ErrorMessage != "Authentication failed: invalid credentials for "+m.Name()+"." {
				t.Errorf("case %d: got %+v after %s", i, resp, time.Since(begun))
			}
			if strings.Contains(err.Error(), password) || strings.Contains(err.Error(), "eyJ") {
				t.Errorf("case %d: the error quotes a secret: %v", i, err)
			}
		}
		a.settings.Audiences = nil
		if _, err := login(t, a.NewSession(clientHost), bearer(token(signingKey, nil))); err == nil {
			t.Error("a listener without an audience accepted a token that has one")
		}
	})
}

func TestLogin_SkipsAClaimOnlyIfAllowedAndNoValueIsExpected(t *testing.T) {
	for _, c := range []struct{ expected, allowed, accepted bool }{
		{}, {expected: true}, {expected: true, allowed: true}, {allowed: true, accepted: true},
	} {
		for _, other := range []claims{{"iss": "other"}, {"iss": nil}, {"aud": "other"}, {"aud": nil}} {
			a := newAuthenticator(t)
			_, isIssuer := other["iss"]
			a.settings.AllowUnverifiedIssuer = c.allowed && isIssuer
			a.settings.AllowUnverifiedAudience = c.allowed && !isIssuer
			switch {
			case c.expected:
			case isIssuer:
				a.settings.Issuer = ""
			default:
				a.settings.Audiences = nil
			}
			_, err := login(t, a.NewSession(clientHost), bearer(token(signingKey, other)))
			if (err == nil) != c.accepted {
				t.Errorf("token with %v: got error %v, want %+v", other, err, c)
			}
		}
	}
}

func TestScram_UnknownUserGetsAPlausibleChallenge(t *testing.T) {
	saltOf := func(user string) string {
		s := newAuthenticator(t).NewSession(clientHost)
		begin(t, s, config.ScramSHA256)
		fields := strings.Split(string(must(send(t, s, users, []byte("n,,n="+user+",r=x"))).SASLAuthBytes), ",")
		salt := must(base64.StdEncoding.DecodeString(fields[1][2:]))
		if !regexp.MustCompile(`^[0-9a-z]{25}$`).Match(salt) || fields[2] != "i=4096" {
			t.Errorf("user %s got %q", user, fields)
		}
		return string(salt)
	}
	if eve := saltOf("eve"); eve != saltOf("eve") || eve == saltOf("mallory") || eve == saltOf("alice") {
		t.Error("salts must be stable and distinct")
	}
}

func TestScram_ClientsCannotComputeTheSaltOfAnUnknownUser(t *testing.T) {
	saltWith := func(key event.Secret) string {
		edit, alice := imageWith().Edit(), *users.Credential("alice", event.ScramSHA256)
		alice.DecoyKey = key
		edit.ApplySnapshotRecord(&alice)
		return decoy(edit.Image(), "eve", event.ScramSHA256).Salt
	}
	if saltWith("one") == saltWith("another") {
		t.Error("the salt does not depend on the cluster's secret")
	}
}

func TestSession_ReportsAnAbandonedLoginButNotAProbe(t *testing.T) {
	s := newAuthenticator(t).NewSession(clientHost)
	if s.Refusal() != nil || s.InProgress() != "" {
		t.Errorf("a new session has the refusal %v and the exchange %q", s.Refusal(), s.InProgress())
	}
	begin(t, s, "GSSAPI")
	if s.Refusal() == nil || !strings.Contains(s.Refusal().Error(), config.Mechanisms) || s.InProgress() != "" {
		t.Errorf("after GSSAPI: got the refusal %v and the exchange %q", s.Refusal(), s.InProgress())
	}
	begin(t, s, config.Plain)
	if s.Refusal() != nil || s.InProgress() != config.Plain {
		t.Errorf("after PLAIN: got the refusal %v and the exchange %q", s.Refusal(), s.InProgress())
	}
}

func TestNew_WarnsAboutKeysFromAnUnverifiedServer(t *testing.T) {
	for source, want := range map[string]bool{"http://idp": true, "https://idp": false, "http://[::1]:80": false} {
		var log strings.Builder
		settings := &config.Security{
			Mechanisms: mechanisms, JWKS: must(url.Parse(source)), Issuer: "issuer", Audiences: []string{"kafka"},
		}
		must(New(settings, slog.New(slog.NewTextHandler(&log, nil))))
		if (log.Len() > 0) != want {
			t.Errorf("%s: logged %q", source, &log)
		}
	}
}

func TestScram_RejectsReplayedAndRevokedProofs(t *testing.T) {
	a := newAuthenticator(t)
	first, second := a.NewSession(clientHost), a.NewSession(clientHost)
	exchange, hello, _ := withPassword("alice", password, "")[0].Authenticate(t.Context(), "")
	begin(t, first, config.ScramSHA256)
	_, proof, _ := exchange.Challenge(must(send(t, first, users, hello)).SASLAuthBytes)
	begin(t, second, config.ScramSHA256)
	must(send(t, second, users, hello))
	if _, err := send(t, second, users, proof); err == nil {
		t.Error("a proof from another connection was accepted")
	}
	if _, err := send(t, first, imageWith(), proof); err == nil || !strings.Contains(err.Error(), "changed") {
		t.Errorf("proof of a deleted user: %v", err)
	}
}

func TestSession_AdmitsNoOtherAPIBeforeAuthentication(t *testing.T) {
	a := newAuthenticator(t)
	a.settings.Mechanisms = []string{config.OAuthBearer}
	for _, row := range kafka.APIs() {
		req := kmsg.RequestForKey(int16(row.Key))
		req.SetVersion(row.Max)
		fresh, disabled := a.NewSession(clientHost), a.NewSession(clientHost)
		exchanging, again := a.NewSession(clientHost), a.NewSession(clientHost)
		begin(t, disabled, config.Plain)
		begin(t, exchanging, config.OAuthBearer)
		must(login(t, again, bearer(token(signingKey, nil))))
		begin(t, again, config.OAuthBearer)
		for i, s := range []*Session{fresh, disabled, exchanging, again} {
			admitted := s.Admits(frameOf(req))
			_, err := s.Step(t.Context(), users, frameOf(req))
			if admitted != (i < 2 && row.Key == kafka.KeyAPIVersions) ||
				(err == nil) != (i < 2 && row.Key == kafka.KeySASLHandshake) {
				t.Errorf("%s in state %d: admitted %t, error %v", row.Name, i, admitted, err)
			}
		}
	}
}

func TestSession_ExpiresUnlessTheSameUserReauthenticates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAuthenticator(t)
		for lifetime, as := range map[time.Duration]func(user string) client.Mechanism{
			time.Hour:   func(user string) client.Mechanism { return withPassword(user, password, "")[0] },
			time.Minute: func(user string) client.Mechanism { return bearer(token(signingKey, claims{"sub": user})) },
		} {
			s := a.NewSession(clientHost)
			for range 2 {
				got := must(login(t, s, as("alice"))).SessionLifetimeMillis
				time.Sleep(lifetime - 1)
				before := s.Admits(metadataFrame)
				time.Sleep(time.Nanosecond)
				if got != lifetime.Milliseconds() || !before || s.Admits(metadataFrame) {
					t.Errorf("a session of %d ms did not end after exactly %s", got, lifetime)
				}
			}
			if _, err := login(t, s, as("b=o,b")); err == nil || s.User() != "alice" {
				t.Errorf("the session changed its user to %q", s.User())
			}
		}
	})
}

func TestKeyCache_FollowsRotationAndSurvivesOutages(t *testing.T) {
	var served atomic.Pointer[jose.JSONWebKey]
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if key := served.Load(); key != nil {
			w.Write(keySetOf(*key))
		}
	}))
	defer provider.Close()
	a, next := newAuthenticator(t), newKey("next")
	a.settings.JWKS, a.settings.JWKSRefresh = must(url.Parse(provider.URL)), 0
	try := func(key jose.JSONWebKey, lastFetch time.Duration) error {
		a.keys.attempted.Store(new(time.Now().Add(lastFetch)))
		_, err := login(t, a.NewSession(clientHost), bearer(token(key, nil)))
		return err
	}
	if try(signingKey, -time.Hour) != nil || !errors.Is(try(next, -time.Hour), errUnavailable) {
		t.Error("during an outage, a cached key must work and another must be retriable")
	}
	served.Store(&next)
	if try(next, time.Hour) == nil {
		t.Error("keys were fetched again within the minimum interval")
	}
	if try(signingKey, -time.Hour) == nil || try(next, time.Hour) != nil {
		t.Error("after a rotation, only the new key must work")
	}
}

// No input without a secret authenticates, whether it is a mechanism's message or a whole frame.
func FuzzSession(f *testing.F) {
	f.Add(byte(0), []byte("n,,n=alice,r=x"), []byte("c=biws,r=x,p=AAAA"))
	f.Add(byte(2), []byte("\x00alice\x00wrong"), []byte{})
	f.Add(byte(3), []byte("n,,\x01auth=Bearer "+token(newKey("first"), nil)+"\x01\x01"), []byte{1})
	f.Add(byte(4), frameOf(&kmsg.SASLHandshakeRequest{Mechanism: config.ScramSHA512}), []byte("n,a=b,n=alice,r=x"))
	f.Add(byte(4), frameOf(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: config.Plain}),
		frameOf(&kmsg.SASLAuthenticateRequest{Version: 2}))
	a := newAuthenticator(f)
	f.Fuzz(func(t *testing.T, mode byte, first, second []byte) {
		fuzz.Memory{}.Check(t, len(first)+len(second), func() {
			s := a.NewSession(clientHost)
			if int(mode) < len(mechanisms) {
				begin(t, s, mechanisms[mode])
				send(t, s, users, first)
				send(t, s, users, second)
			} else {
				s.Step(t.Context(), users, first)
				s.Step(t.Context(), users, second)
			}
			if s.User() != "" || s.Admits(metadataFrame) {
				t.Fatalf("authenticated as %q", s.User())
			}
		})
	})
}
