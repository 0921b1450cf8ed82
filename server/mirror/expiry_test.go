package mirror

import (
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
)

func TestCheckCredentials(t *testing.T) {
	now := time.Now()
	token := func(left time.Duration) string {
		claims := fmt.Sprintf(`{"iat": %d, "exp": %d}`, now.Add(-24*time.Hour).Unix(), now.Add(left).Unix())
		return "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".AAAA"
	}
	authority, err := certs.NewAuthority(now.Add(1000 * time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	expired, err := authority.Issue("mirror", event.NoNode, now.Add(-time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		source event.MirrorSource
		want   string
	}{
		"opaque token":        {event.MirrorSource{Token: "a.b.c"}, "valid"},
		"valid token":         {event.MirrorSource{Token: token(24 * time.Hour)}, "valid"},
		"expiring token":      {event.MirrorSource{Token: token(time.Hour)}, "expiring"},
		"expired token":       {event.MirrorSource{Token: token(-time.Hour)}, "expired"},
		"valid authority":     {event.MirrorSource{Roots: string(authority.PEM())}, "valid"},
		"expired certificate": {event.MirrorSource{Roots: string(authority.PEM()), Chain: string(expired)}, "expired"},
	} {
		v, got := CheckCredentials(&tc.source, now), "valid"
		if v.Invalid != "" {
			got = "expired"
		} else if v.Expiring != "" {
			got = "expiring"
		}
		if got != tc.want {
			t.Errorf("%s: got %+v, want it to be %s", name, v, tc.want)
		}
	}
}
