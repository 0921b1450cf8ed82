package sasl

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

// publish makes the public part of key, with overrides, the only key of a, and verifies a token that key has signed.
func publish(t *testing.T, a *Authenticator, key jose.JSONWebKey, overrides claims) error {
	fields := claims{}
	if err := json.Unmarshal(must(json.Marshal(key.Public())), &fields); err != nil {
		t.Fatal(err)
	}
	maps.Copy(fields, overrides)
	if err := os.WriteFile(a.settings.JWKS.Path, must(json.Marshal(claims{"keys": []any{fields}})), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := a.keys.load(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := a.verifyToken(t.Context(), token(key, nil))
	return err
}

// Kafka 4.4.0 accepts the first four. The first is from github.com/wso2/product-is/issues/14899.
func TestKeys_IgnoreWhatVerificationDoesNotNeed(t *testing.T) {
	a, private := newAuthenticator(t), must(rsa.GenerateKey(rand.Reader, 2048))
	key := jose.JSONWebKey{Key: private, KeyID: "rsa", Algorithm: "RS256"}
	twice := base64.RawURLEncoding.EncodeToString
	for name, overrides := range map[string]claims{
		"thumbprint encoded twice": {"x5t#S256": twice([]byte(twice(bytes.Repeat([]byte("ab"), 32))))},
		"padded thumbprint":        {"x5t": base64.URLEncoding.EncodeToString(make([]byte, 20))},
		"padded modulus":           {"n": base64.URLEncoding.EncodeToString(private.N.Bytes())},
		"unparsable certificate":   {"x5c": []string{"AAAA"}},
		"modulus with a sign byte": {"n": base64.StdEncoding.EncodeToString(append([]byte{0}, private.N.Bytes()...))},
	} {
		if err := publish(t, a, key, overrides); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	curve := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	x := append([]byte{0}, must(curve.PublicKey.Bytes())[1:33]...)
	key = jose.JSONWebKey{Key: curve, KeyID: "ec", Algorithm: "ES256"}
	if err := publish(t, a, key, claims{"x": base64.RawURLEncoding.EncodeToString(x)}); err != nil {
		t.Errorf("coordinate with a sign byte: %v", err)
	}
}

func TestKeys_ReportAnUnusableKeyOnce(t *testing.T) {
	var log bytes.Buffer
	a := newAuthenticator(t)
	a.keys.log = slog.New(slog.NewTextHandler(&log, nil))
	err := publish(t, a, signingKey, claims{"x": "?"})
	if err == nil || !strings.Contains(err.Error(), `key "first"`) || !strings.Contains(err.Error(), "not base64url") {
		t.Errorf("got %v, want the key's ID and its fault", err)
	}
	if strings.Count(log.String(), "kid=first") != 1 {
		t.Errorf("logged:\n%s", &log)
	}
	if err := publish(t, a, signingKey, claims{"use": "enc"}); err == nil {
		t.Error("a key for encryption has verified a token")
	}
}
