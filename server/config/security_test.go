package config

import (
	"crypto/tls"
	"strings"
	"testing"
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
