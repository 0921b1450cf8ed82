package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/sasl"
)

// ConfigEnv is the environment variable that stands in for --command-config.
const ConfigEnv = "HIGHWATER_CLIENT_CONFIG"

// The flags that a profile provides or looks at.
const (
	configFlag          = "command-config"
	bootstrapServerFlag = "bootstrap-server"
	registryFlag        = "registry"
	decodeFlag          = "decode"
	dryRunFlag          = "dry-run"
)

// Client properties, besides those that brokers have too.
const (
	KeyBootstrap = "bootstrap.servers"
	KeyRegistry  = "schema.registry.url"

	keyProtocol  = "security.protocol"
	keyHostCheck = "ssl.endpoint.identification.algorithm"
	keyMechanism = "sasl.mechanism"
	keyUser      = "sasl.username"
	keyPassword  = "sasl.password"
	keyJAAS      = "sasl.jaas.config"
	keyTokenFile = "sasl.oauthbearer.token.file"

	keyTLSProtocol = "ssl.protocol"
	keyTLSVersions = "ssl.enabled.protocols"

	keyTokenEndpoint = "sasl.oauthbearer.token.endpoint.url"
	keyClientID      = "sasl.oauthbearer.client.credentials.client.id"
	keyClientSecret  = "sasl.oauthbearer.client.credentials.client.secret"
	keyScope         = "sasl.oauthbearer.scope"
	keyExtensions    = "sasl.oauthbearer.extensions"

	keyRegistryUser = "basic.auth.user.info" // only for the source of a mirror
)

var clientKeys = []string{
	KeyBootstrap, KeyRegistry,
	keyProtocol, config.Truststore, config.Keystore, config.PrivateKey, "ssl.truststore.type", "ssl.keystore.type",
	keyHostCheck, keyMechanism, keyUser, keyPassword, keyJAAS, keyTokenFile, keyTokenEndpoint, keyClientID,
	keyClientSecret, keyScope, keyExtensions, keyRegistryUser, keyTLSProtocol, keyTLSVersions,
}

// librdkafkaKeys maps librdkafka's names to Kafka's.
var librdkafkaKeys = map[string]string{
	"ssl.ca.location": config.Truststore, "ssl.certificate.location": config.Keystore, "sasl.mechanisms": keyMechanism,
	"metadata.broker.list":       KeyBootstrap,
	"sasl.oauthbearer.client.id": keyClientID, "sasl.oauthbearer.client.secret": keyClientSecret,
}

var (
	jaasOption  = regexp.MustCompile(`\b([\w.-]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'([^']*)'|([^\s;]+))`)
	jaasEscapes = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

// AddConfigFlag registers --command-config. AddProfiles sets t before the command runs.
func AddConfigFlag(cmd *cobra.Command, t *Target) {
	cmd.Flags().Var(&configValue{target: t}, configFlag,
		"properties `FILE` with bootstrap.servers, TLS and SASL settings (default $"+ConfigEnv+")")
}

// configValue is the pflag.Value of --command-config.
type configValue struct {
	file   string
	target *Target // where the command expects the file that is chosen in the end
}

func (v *configValue) String() string { return v.file }
func (v *configValue) Type() string   { return "string" }

func (v *configValue) Set(file string) error {
	v.file = file
	return nil
}

// security is how a client protects and authenticates its connections.
type security struct {
	tls  *tls.Config         // nil without TLS
	sasl []kgosasl.Mechanism // empty without SASL

	properties Settings
	file       string // from which they were read, if any
}

// loadSecurity opens the files that the settings of t name. Its errors are usage errors.
func loadSecurity(t Target) (security, error) {
	p, err := t.Settings()
	if err != nil {
		return security{}, err
	}
	s, err := p.security()
	if err != nil {
		return s, settingsError(t.File, err)
	}
	s.file = t.File
	return s, nil
}

func (p Settings) security() (s security, err error) {
	s.properties = p
	if !slices.ContainsFunc(SortedKeys(p), func(key string) bool { return key != KeyBootstrap && key != KeyRegistry }) {
		return s, nil
	}
	if p[keyProtocol] == "" { // It has no default, so that a mistake cannot select plaintext.
		return s, fmt.Errorf("%s is not set, but other security settings are: set it to PLAINTEXT, SSL, "+
			"SASL_PLAINTEXT or SASL_SSL. The prefix of an address does not select it", keyProtocol)
	}
	protocol, err := config.ParseProtocol(p[keyProtocol])
	if err != nil {
		return s, fmt.Errorf("%s: %w", keyProtocol, err)
	}
	if protocol.TLS() {
		s.tls, err = p.tlsConfig()
		if err != nil {
			return s, err
		}
	}
	if protocol.SASL() {
		s.sasl = make([]kgosasl.Mechanism, 1)
		s.sasl[0], err = p.mechanism()
	}
	return s, err
}

// Read adds the settings of a file. It ignores keys that are about neither addresses nor security,
// so that the file can be shared with other clients.
func (p Settings) Read(file string) error {
	settings, err := config.ReadProperties(file)
	for _, s := range settings {
		if key := cmp.Or(librdkafkaKeys[s.Key], s.Key); slices.Contains(clientKeys, key) {
			p[key] = s.Value
		} else if err := checkOtherKey(key, s.Value); err != nil {
			return fmt.Errorf("%s: %w", s.Where, err)
		}
	}
	return err
}

func (p Settings) tlsConfig() (*tls.Config, error) {
	lowest, highest, err := p.tlsVersions()
	if err != nil {
		return nil, err
	}
	c := &tls.Config{MinVersion: lowest, MaxVersion: highest}
	if path := p[config.Truststore]; path != "" {
		text, err := certs.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", config.Truststore, err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s: %s contains no PEM certificate: %s", config.Truststore, path,
				certs.ConversionAdvice)
		}
	}
	if path := p[config.Keystore]; path != "" {
		chain, chainErr := certs.ReadFile(path)
		key, keyErr := certs.ReadFile(cmp.Or(p[config.PrivateKey], path))
		if err := cmp.Or(chainErr, keyErr); err != nil {
			return nil, fmt.Errorf("%s: %w", config.Keystore, err)
		}
		pair, err := tls.X509KeyPair(chain, key)
		if err != nil {
			return nil, fmt.Errorf("%s: %w. It must be PEM with an unencrypted key: %s", config.Keystore, err,
				certs.ConversionAdvice)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	if p.skipsHostCheck() {
		certs.SkipHostname(c)
	}
	return c, nil
}

func (p Settings) mechanism() (kgosasl.Mechanism, error) {
	if err := p.checkJAAS(); err != nil {
		return nil, err
	}
	user, password := p.login()
	switch name := p.mechanismName(); {
	case name == config.OAuthBearer:
		tokens, err := p.tokens()
		if err != nil {
			return nil, err
		}
		return tokens.Mechanism(p.extensions())
	case user == "" || password == "":
		return nil, fmt.Errorf("%s needs %s and %s", name, keyUser, keyPassword)
	case name == config.Plain:
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case name == config.ScramSHA256:
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	case name == config.ScramSHA512:
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
	}
	return nil, errors.New(keyMechanism + " must be SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER")
}

// tokens returns the source of the tokens for logins. It does not contact a token endpoint yet.
func (p Settings) tokens() (*sasl.Tokens, error) {
	switch {
	case p[keyTokenEndpoint] == "":
		next := func() (string, error) { return sasl.ReadSecretFile(p[keyTokenFile]) } // tokens are renewed
		if _, err := next(); err != nil {
			return nil, fmt.Errorf("%s: %w", keyTokenFile, err)
		}
		return sasl.ReadTokens(next), nil
	case p.effective(keyClientID) == "" || p.effective(keyClientSecret) == "":
		return nil, fmt.Errorf("%s needs %s and %s", keyTokenEndpoint, keyClientID, keyClientSecret)
	}
	return sasl.GrantedTokens(p[keyTokenEndpoint], p.effective(keyClientID), p.effective(keyClientSecret),
		p.effective(keyScope))
}

// explain adds a remedy to the error of a first request, if the security settings may have caused it.
func (s security) explain(err error) error {
	protocol, where := s.properties.protocolName(), "--command-config"
	if s.file != "" {
		where = s.file + " (--command-config or --profile)"
	}
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	switch text := admin.ErrorText(err); {
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
		return fmt.Errorf("%w\nCheck the credentials and %s in %s", err, keyMechanism, where)
	case untrusted:
		return fmt.Errorf("%w\nCheck %s in %s", err, config.Truststore, where)
	case strings.Contains(text, "tls: protocol version not supported"):
		return fmt.Errorf("%w\nCheck %s and %s in %s", err, keyTLSVersions, keyTLSProtocol, where)
	case strings.Contains(text, "remote error: tls: "): // crypto/tls has no type for an alert
		return fmt.Errorf("%w\nCheck %s in %s, and that the address is not the inter-broker listener",
			err, config.Keystore, where)
	case plaintext, errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE),
		errors.Is(err, kerr.IllegalSaslState), strings.Contains(text, admin.TextNeedsTLS):
		return fmt.Errorf("%w\nThis client uses %s. Check that %s in %s matches the broker's listener, "+
			"and that the address is not the inter-broker listener", err, protocol, keyProtocol, where)
	}
	return err
}
