package config

import (
	"crypto/tls"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/fair"
)

func TestPoolPolicy_AppliesOnlyIfPrincipalsCanDiffer(t *testing.T) {
	open, encrypted := &Security{Protocol: Plaintext}, &Security{Protocol: SSL}
	certified := &Security{Protocol: SSL, ClientAuth: tls.VerifyClientCertIfGiven}
	stored := &Security{Protocol: SASLPlaintext, Mechanisms: []string{"PLAIN"}}
	tokens := &Security{Protocol: SASLPlaintext, Mechanisms: []string{"PLAIN", OAuthBearer}}
	for i, test := range []struct {
		listeners []*Security
		want      fair.Policy
	}{
		{[]*Security{open, encrypted}, fair.Policy{}},
		{[]*Security{stored}, fair.Policy{Share: 60, StoredUsersOnly: true}},
		{[]*Security{stored, open}, fair.Policy{Share: 60}},
		{[]*Security{tokens}, fair.Policy{Share: 60}},
		{[]*Security{certified}, fair.Policy{Share: 60}},
	} {
		c := Config{principalShare: 60, byListener: map[string]*Security{}}
		for j, s := range test.listeners {
			name := fmt.Sprint("L", j)
			c.Listen = append(c.Listen, Listener{Name: name})
			c.byListener[name] = s
		}
		if got := c.PoolPolicy(); got != test.want {
			t.Errorf("case %d: got %+v, want %+v", i, got, test.want)
		}
	}
}
