package mirror

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
)

// CheckCredentials says until when the certificates and the token of a source allow new connections.
func CheckCredentials(s *event.MirrorSource, now time.Time) certs.Validity {
	v := certs.CheckValidity(certs.ParsePEM([]byte(s.Chain)), certs.ParsePEM([]byte(s.Roots)), true, now)
	issued, expires, ok := tokenTimes(s.Token)
	if !ok || s.TokenEndpoint != "" {
		return v
	}
	if v.Until.IsZero() || expires.Before(v.Until) {
		v.Until = expires
	}
	switch at := expires.UTC().Format(time.RFC3339); {
	case now.After(expires):
		v.Invalid = "the token expired at " + at
	case certs.ExpiresSoon(issued, expires, now):
		v.Expiring = "the token expires at " + at
	}
	return v
}

// tokenTimes returns the claims iat and exp of a JSON Web Token (RFC 7519), without verifying it. ok is false for any
// other token, and for one that does not expire.
func tokenTimes(token string) (issued, expires time.Time, ok bool) {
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
