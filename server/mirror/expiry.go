package mirror

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/sasl"
)

// CheckCredentials says until when the certificates and the token of a source allow new connections.
func CheckCredentials(s *event.MirrorSource, now time.Time) certs.Validity {
	v := certs.CheckValidity(certs.ParsePEM([]byte(s.Chain)), certs.ParsePEM([]byte(s.Roots)), true, now)
	issued, expires, ok := sasl.TokenTimes(s.Token)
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
