package config

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"
)

// loadWords loads properties that are separated by spaces.
func loadWords(text string, env ...string) (Config, error) {
	settings, err := ParseProperties("test", strings.ReplaceAll(text, " ", "\n"))
	if err != nil {
		return Config{}, err
	}
	return Load("", env, settings)
}

func TestSecurity_RejectsIncompleteSettings(t *testing.T) {
	const cluster = "controller.quorum.voters=1@h:1 listeners=SSL://h:2 ssl.keystore.location=k "
	for _, tc := range [][2]string{
		{"listeners=SSL://h:1", Keystore},
		{"http.listener=https://h:1", Keystore},
		{"listeners=SSL://h:1,ssl://h:2", "twice"},
		{"advertised.listeners=OUT://h:1", "no listener of that name"},
		{"listeners=SSL://h:1 ssl.keystore.location=k ssl.client.auth=required", Truststore},
		{"listeners=SASL_PLAINTEXT://h:1 sasl.enabled.mechanisms=OAUTHBEARER", JWKSURL},
		{"sasl.enabled.mechanisms=", "at least one"},
		{"ssl.enabled.protocols=TLSv1.1", "TLSv1.2"},
		{"ssl.keystore.type=JKS", "PEM"},
		{"ssl.principal.mapping.rules=RULE:(/x/", "missing closing"},
		{"listener.name.typo.ssl.client.auth=required", "unknown key"},
		{"listener.name.plaintext.plain.sasl.jaas.config=hunter2", "is enough"},
		{`ssl.key.password=hunter2\x`, "backslash"},
		{"hunter2", "KEY=VALUE"},
		{"sasl.oauthbearer.jwks.endpoint.url=https://u:hunter2@h:x", "invalid URL"},
		{cluster, "would be open"},
		{cluster + ProtocolMap + "=CONTROLLER:SASL_SSL", "use SSL"},
		{cluster + ProtocolMap + "=CONTROLLER:SSL", Truststore},
	} {
		_, err := loadWords(tc[0])
		if err == nil || !strings.Contains(err.Error(), tc[1]) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error with %q and no password", tc[0], err, tc[1])
		}
	}
}

func TestSecurity_OAuthNeedsADecisionOnIssuerAndAudience(t *testing.T) {
	const (
		oauth       = "listeners=SASL_PLAINTEXT://h:1 sasl.enabled.mechanisms=OAUTHBEARER " + JWKSURL + "=https://h/k "
		own         = "listener.name.sasl_plaintext.oauthbearer."
		issuer      = "sasl.oauthbearer.expected.issuer"
		audience    = "sasl.oauthbearer.expected.audience"
		anyIssuer   = "sasl.oauthbearer.allow.unverified.issuer"
		anyAudience = "sasl.oauthbearer.allow.unverified.audience"
	)
	for _, c := range []struct{ settings, wantError string }{
		{audience + "=a", issuer},
		{audience + "=a " + anyIssuer + "=false", issuer},
		{audience + "=a " + anyIssuer + "=yes", "yes"},
		{audience + "=a " + issuer + "=i " + own + issuer + "=", issuer},
		{anyAudience + "=true", issuer},
		{issuer + "=i", audience},
		{anyIssuer + "=true", audience},
		{issuer + "=i " + audience + "=a", ""},
		{issuer + "=i " + anyAudience + "=TRUE", ""},
		{audience + "=a " + own + anyIssuer + "=true", ""},
	} {
		_, err := loadWords(oauth + c.settings)
		if (err == nil) != (c.wantError == "") || err != nil && !strings.Contains(err.Error(), c.wantError) {
			t.Errorf("%s: got error %v, want %q", c.settings, err, c.wantError)
		}
	}
}

func TestSecurity_ListenersOverrideTheGeneralKeys(t *testing.T) {
	c, err := loadWords("listeners=SSL://h:1,SASL_SSL://h:2 ssl.key.location=key ssl.keystore.location=cert "+
		"ssl.truststore.location=ca ssl.client.auth=required "+
		"listener.name.sasl_ssl.oauthbearer.sasl.oauthbearer.expected.issuer=i",
		"HIGHWATER_LISTENER_NAME_SASL_SSL_SSL_KEYSTORE_LOCATION=own")
	if err != nil {
		t.Fatal(err)
	}
	if s := c.SecurityOf("SSL"); s.Keystore != "cert" || s.PrivateKey != "key" || s.Issuer != "" || !s.Authenticates() {
		t.Errorf("SSL: %+v", s)
	}
	s := c.SecurityOf("SASL_SSL")
	if s.Keystore != "own" || s.PrivateKey != "" || s.Issuer != "i" || s.ClientAuth != tls.NoClientCert {
		t.Errorf("SASL_SSL: %+v", s)
	}
}

// Apache Kafka 4.4.0 prefers a mechanism's value to the listener's, and that to the broker's (KIP-368).
func TestSecurity_SessionLimitOfOneMechanism(t *testing.T) {
	const own = " listener.name.sasl_plaintext."
	c, err := loadWords("listeners=SASL_PLAINTEXT://h:1 " + MaxReauth + "=1000" + own + MaxReauth + "=2000" +
		own + "scram-sha-512." + MaxReauth + "=3000" + own + "oauthbearer." + MaxReauth + "=0")
	if err != nil {
		t.Fatal(err)
	}
	for mechanism, want := range map[string]time.Duration{
		ScramSHA256: 2 * time.Second, ScramSHA512: 3 * time.Second, OAuthBearer: 0,
	} {
		if got := c.SecurityOf("SASL_PLAINTEXT").MaxSessionOf(mechanism); got != want {
			t.Errorf("%s: got %s, want %s", mechanism, got, want)
		}
	}
}

// Apache Kafka 4.4.0 verifies the key server with the truststore in the options of the login module (KIP-768).
func TestSecurity_OAuthLoginModuleOptions(t *testing.T) {
	const key = "listener.name.sasl_plaintext.oauthbearer." + jaasConfig
	const pem = ` ssl.truststore.type="PEM";`
	for _, c := range []struct{ options, truststore, wantError string }{
		{`unsecuredLoginStringClaim_sub="x" ssl.truststore.location="ca.pem"` + pem, "ca.pem", ""},
		{`clientSecret='hunter2 a="b";' ssl.truststore.location = "/a b/\"c\""` + pem, `/a b/"c"`, ""},
		{`;`, "", ""},
		{`ssl.truststore.location="ca.jks" ssl.truststore.password="hunter2";`, "", "PEM"},
		{`ssl.keystore.location="hunter2";`, "", "ssl.keystore.location is not supported"},
		{`unsecuredValidatorRequiredScope="hunter2";`, "", "unsecuredValidatorRequiredScope"},
		{`oauth.valid.issuer.uri="hunter2";`, "", "oauth.valid.issuer.uri"},
		{`clientSecret="hunter2`, "", "not of the form"},
	} {
		got, err := Load("", nil, []Setting{
			{Key: Listeners, Value: "SASL_PLAINTEXT://h:1"},
			{Key: key, Value: oauthModule + " required " + c.options},
		})
		switch text := fmt.Sprint(err); {
		case (err == nil) != (c.wantError == ""), !strings.Contains(text, c.wantError),
			strings.Contains(text, "hunter2"):
			t.Errorf("%s: got error %v, want %q and no password", c.options, err, c.wantError)
		case err != nil:
		case got.SecurityOf("SASL_PLAINTEXT").JWKSTruststore != c.truststore,
			(got.Warnings == nil) == (c.truststore == ""):
			t.Errorf("%s: got %+v and warnings %v", c.options, got.SecurityOf("SASL_PLAINTEXT"), got.Warnings)
		}
	}
}

func TestPrincipalRules_FirstFullMatchApplies(t *testing.T) {
	rules, err := parsePrincipalRules(`RULE:^CN=(.*?),OU=(.*?)$/$1@$2/U, RULE:CN=(a\/b)/x\/$1/,DEFAULT`)
	if err != nil {
		t.Fatal(err)
	}
	for subject, want := range map[string]string{"CN=a,OU=b": "A@B", "CN=a/b": "x/a/b", "CN=a/bc": "CN=a/bc"} {
		if got := rules.Apply(subject); got != want {
			t.Errorf("%s: got %q, want %q", subject, got, want)
		}
	}
}
