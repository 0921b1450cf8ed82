package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Names of the security keys.
const (
	ProtocolMap        = "listener.security.protocol.map"
	Keystore           = metadata.Keystore
	PrivateKey         = metadata.PrivateKey
	Truststore         = metadata.Truststore
	ClientAuth         = "ssl.client.auth"
	BrokerName         = "ssl.broker.certificate.name"
	Mechanisms         = "sasl.enabled.mechanisms"
	MaxReauth          = "connections.max.reauth.ms"
	FailureDelay       = "connection.failed.authentication.delay.ms"
	MaxSASLReceive     = "sasl.server.max.receive.size"
	JWKSURL            = "sasl.oauthbearer.jwks.endpoint.url"
	Audience           = "sasl.oauthbearer.expected.audience"
	Issuer             = "sasl.oauthbearer.expected.issuer"
	UnverifiedAudience = "sasl.oauthbearer.allow.unverified.audience"
	UnverifiedIssuer   = "sasl.oauthbearer.allow.unverified.issuer"
	BootstrapUser      = "sasl.bootstrap.user"
	MetricsPassword    = "http.metrics.password.file"
	BootstrapPassword  = "sasl.bootstrap.password.file"
)

// SASL mechanisms.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	Plain       = "PLAIN"
	OAuthBearer = "OAUTHBEARER"
)

// HTTPName is the name of the HTTP listener in Config.SecurityOf and in per-listener keys.
const HTTPName = "HTTP"

// listenerPrefix starts a key that applies to one listener: listener.name.NAME.KEY.
const listenerPrefix = metadata.ListenerPrefix

// oauthPrefix follows a listener's prefix in a key that applies only to OAUTHBEARER.
const oauthPrefix = "oauthbearer."

// Security holds the TLS and SASL settings of one listener, and its limit on connections.
type Security struct {
	Protocol       Protocol
	MaxConnections *int // nil if only the broker's limit applies

	Keystore, PrivateKey, Truststore string // paths of PEM files
	ClientAuth                       tls.ClientAuthType
	MinTLS, MaxTLS                   uint16
	PrincipalRules                   PrincipalRules
	BrokerName                       string // DNS name that marks a certificate as that of any broker; may be empty

	Mechanisms   []string
	MaxSession   time.Duration // 0 means no limit; see MaxSessionOf
	FailureDelay time.Duration
	MaxReceive   int32                    // bytes in a request before authentication
	maxSessions  map[string]time.Duration // by mechanism, where one has its own

	JWKS                 *url.URL
	JWKSTruststore       string // PEM file with the authorities of the key server; "" for those of the system
	JWKSRefresh          time.Duration
	Audiences            []string
	Issuer, SubjectClaim string
	ClockSkew            time.Duration
	// These allow Audiences and Issuer to be empty, in which case that claim is not checked.
	AllowUnverifiedAudience, AllowUnverifiedIssuer bool
}

// Authenticates reports whether every client must prove its identity.
func (s *Security) Authenticates() bool {
	return s.Protocol.SASL() || s.Protocol.TLS() && s.ClientAuth == tls.RequireAndVerifyClientCert
}

// MaxSessionOf returns the time after which a client of a SASL mechanism must authenticate again, or 0 for no limit.
func (s *Security) MaxSessionOf(mechanism string) time.Duration {
	if limit, own := s.maxSessions[mechanism]; own {
		return limit
	}
	return s.MaxSession
}

// MetricsUser is the name that goes with MetricsPassword.
const MetricsUser = "metrics"

// SecurityOf returns the settings of a client listener, event.PeerListener or HTTPName.
func (c *Config) SecurityOf(listener string) *Security { return c.byListener[baseName(listener)] }

func securityKeys() []Key {
	return append([]Key{
		{Name: ProtocolMap, Type: "list of NAME:PROTOCOL", Kafka: ProtocolMap, reportAs: event.ConfigTypeString,
			Doc: "Security protocol of each listener: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. A listener named " +
				"after its protocol needs no entry. CONTROLLER:SSL enables mutual TLS between brokers.",
			set: func(c *Config, v string) (err error) { c.protocols, err = parseProtocolMap(v); return err }},
		{Name: BrokerName, Type: "string",
			Doc: "DNS name that marks a certificate which all brokers share. The inter-broker listener accepts a " +
				"certificate with exactly this subject alternative name as that of any broker, without the URI " +
				"highwater://node/ID. Its holder has full access to the cluster.",
			set: func(c *Config, v string) error { c.security.BrokerName = v; return nil }},
		{Name: BootstrapUser, Type: "string", Default: "admin",
			Doc: "Name of the user that " + BootstrapPassword + " creates.",
			set: func(c *Config, v string) error { return parseName(&c.BootstrapUser, v) }},
		{Name: BootstrapPassword, Type: "path",
			Doc: "File with the password of the first user, which is created when a broker starts in a cluster that " +
				"has no users. The active controller's value applies, so use the same on every voter.",
			set: func(c *Config, v string) error { c.BootstrapPasswordFile = v; return nil }},
		{Name: MetricsPassword, Type: "path",
			Doc: "File with the password with which the HTTP user " + MetricsUser + " gets the metrics that name " +
				"topics, groups and users. It gives no other access.",
			set: func(c *Config, v string) error { c.MetricsPasswordFile = v; return nil }},
	}, listenerKeys()...)
}

// listenerKeys returns the keys that can also be set for a single listener.
var listenerKeys = sync.OnceValue(func() []Key {
	keys := slices.Concat(tlsKeys(), saslKeys())
	for i := range keys {
		keys[i].Doc += " The prefix " + listenerPrefix + "NAME. sets it for one listener."
		if metadata.IsTLSFileConfig(keys[i].Name) {
			keys[i].Doc += " With the prefix, it can change at run time for a client listener of one broker."
		}
		keys[i].Env = EnvName(keys[i].Name)
		if keys[i].Name != PrivateKey {
			keys[i].Kafka = keys[i].Name
		}
	}
	return keys
})

// prefixedKeys returns listenerKeys, and the keys that the server reads only with the prefix of a listener.
var prefixedKeys = sync.OnceValue(func() []Key {
	return append(slices.Clone(listenerKeys()), Key{
		Name: MaxConns, Env: EnvName(MaxConns), Type: "int", Default: "2147483647",
		Doc: "Maximum number of connections on the listener. They also count towards the broker's limit.",
		set: func(c *Config, v string) error {
			c.security.MaxConnections = new(int)
			return parseInt(c.security.MaxConnections, v, 0, math.MaxInt32)
		},
	})
})

func tlsKeys() []Key {
	onlyPEM := func(_ *Config, v string) error { return parseEnum(new(string), strings.ToUpper(v), "PEM") }
	return []Key{
		{Name: Keystore, Type: "path",
			Doc: "PEM file with the broker's certificate chain and unencrypted private key. Reloaded when it changes.",
			set: func(c *Config, v string) error { c.security.Keystore, c.security.PrivateKey = v, ""; return nil }},
		{Name: PrivateKey, Type: "path",
			Doc: "PEM file with the private key, if that is not in " + Keystore + ". Reloaded when it changes.",
			set: func(c *Config, v string) error { c.security.PrivateKey = v; return nil }},
		{Name: Truststore, Type: "path",
			Doc: "PEM file with the authorities that sign the certificates of clients and other brokers. Reloaded " +
				"when it changes.",
			set: func(c *Config, v string) error { c.security.Truststore = v; return nil }},
		{Name: "ssl.keystore.type", Type: "PEM", Default: "PEM", Doc: "Format of " + Keystore + ".", set: onlyPEM},
		{Name: "ssl.truststore.type", Type: "PEM", Default: "PEM", Doc: "Format of " + Truststore + ".", set: onlyPEM},
		{Name: ClientAuth, Type: "none, requested or required", Default: "none",
			Doc: "Whether clients present a certificate. SASL_SSL and HTTP listeners use only the prefixed key, and " +
				"the inter-broker listener always requires a certificate.",
			set: func(c *Config, v string) error {
				err := parseEnum(&v, strings.ToLower(v), "none", "requested", "required")
				c.security.ClientAuth = map[string]tls.ClientAuthType{
					"requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert,
				}[v]
				return err
			}},
		{Name: "ssl.enabled.protocols", Type: "list", Default: "TLSv1.2,TLSv1.3", Doc: "Accepted TLS versions.",
			set: func(c *Config, v string) error {
				names, err := parseEnumList(v, "TLSv1.2", "TLSv1.3")
				if err == nil {
					versions := map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}
					c.security.MinTLS, c.security.MaxTLS = versions[slices.Min(names)], versions[slices.Max(names)]
				}
				return err
			}},
		{Name: "ssl.principal.mapping.rules", Type: "list of rules", Default: "DEFAULT",
			reportAs: event.ConfigTypeString,
			Doc: "Rules that derive a user name from a certificate's subject: RULE:PATTERN/REPLACEMENT/[L|U], or " +
				"DEFAULT for the subject itself. The first match applies.",
			set: func(c *Config, v string) (err error) {
				c.security.PrincipalRules, err = parsePrincipalRules(v)
				return err
			}},
	}
}

func saslKeys() []Key {
	return []Key{
		{Name: Mechanisms, Type: "list", Default: ScramSHA256 + "," + ScramSHA512,
			Doc: "Accepted mechanisms: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN and OAUTHBEARER. PLAIN checks the " +
				"password against the user's SCRAM credential.",
			set: func(c *Config, v string) (err error) {
				c.security.Mechanisms, err = parseEnumList(v, ScramSHA256, ScramSHA512, Plain, OAuthBearer)
				return err
			}},
		{Name: MaxReauth, Type: "milliseconds", Default: "0",
			Doc: "Milliseconds after which a SASL client must authenticate again; 0 means no limit. A session also " +
				"ends when its token expires. The prefix " + listenerPrefix + "NAME.MECHANISM. sets it for one " +
				"mechanism.",
			set: func(c *Config, v string) error { return parseUnits(&c.security.MaxSession, v, time.Millisecond) }},
		{Name: FailureDelay, Type: "milliseconds", Default: "100",
			reportAs: event.ConfigTypeInt,
			Doc:      "Milliseconds between a failed SASL request and its response.",
			set: func(c *Config, v string) error {
				return parseUnits(&c.security.FailureDelay, v, time.Millisecond)
			}},
		{Name: MaxSASLReceive, Type: "bytes", Default: "65536", reportAs: event.ConfigTypeInt,
			Doc: "Maximum size of a request before and during SASL authentication, in bytes.",
			set: func(c *Config, v string) error { return parseBytes(&c.security.MaxReceive, v, 1024, 16<<20) }},
		{Name: JWKSURL, Type: "URL", reportAs: event.ConfigTypePassword,
			Doc: "https, http or file URL of the keys that sign tokens. Required for OAUTHBEARER. DescribeConfigs " +
				"hides it, because it can hold credentials.",
			set: func(c *Config, v string) (err error) {
				c.security.JWKS = nil
				if v == "" {
					return nil
				}
				c.security.JWKS, err = url.Parse(v)
				if err != nil {
					return errors.New("invalid URL") // it may contain a password
				}
				return parseEnum(new(string), c.security.JWKS.Scheme, "https", "http", "file")
			}},
		{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: "milliseconds", Default: "3600000",
			Doc: "Milliseconds for which signing keys are cached. An unknown key ID refreshes them sooner.",
			set: func(c *Config, v string) error { return parseMillis(&c.security.JWKSRefresh, v) }},
		{Name: Audience, Type: "list",
			Doc: "Audiences of which a token must have one. Required for OAUTHBEARER, unless " +
				UnverifiedAudience + " is true.",
			set: func(c *Config, v string) error { c.security.Audiences = splitList(v); return nil }},
		{Name: Issuer, Type: "string",
			Doc: "Issuer that a token must have. Required for OAUTHBEARER, unless " + UnverifiedIssuer + " is true.",
			set: func(c *Config, v string) error { c.security.Issuer = v; return nil }},
		{Name: UnverifiedAudience, Type: "boolean", Default: "false",
			Doc: "Whether " + Audience + " may be empty. A token for any other service can then log in.",
			set: func(c *Config, v string) error { return parseBool(&c.security.AllowUnverifiedAudience, v) }},
		{Name: UnverifiedIssuer, Type: "boolean", Default: "false",
			Doc: "Whether " + Issuer + " may be empty. A token of any issuer with the same keys can then log in.",
			set: func(c *Config, v string) error { return parseBool(&c.security.AllowUnverifiedIssuer, v) }},
		{Name: "sasl.oauthbearer.sub.claim.name", Type: "string", Default: "sub",
			Doc: "Claim that holds the user name.",
			set: func(c *Config, v string) error { return parseName(&c.security.SubjectClaim, v) }},
		{Name: "sasl.oauthbearer.clock.skew.seconds", Type: "seconds", Default: "30",
			Doc: "Seconds by which the clocks of the broker and the token's issuer may differ.",
			set: func(c *Config, v string) error { return parseUnits(&c.security.ClockSkew, v, time.Second) }},
	}
}

func parseBool(to *bool, value string) error {
	value = strings.ToLower(value)
	*to = value == "true"
	return parseEnum(new(string), value, "true", "false")
}

func parseName(to *string, value string) error {
	*to = value
	if value == "" || len(value) > 1024 {
		return errors.New("must have 1 to 1024 bytes")
	}
	return nil
}

// parseUnits parses a non-negative number of units. Longer times than a century are reduced, so that sums cannot
// overflow.
func parseUnits(to *time.Duration, value string, unit time.Duration) error {
	const century = 100 * 365 * 24 * time.Hour
	err := parseInt(to, value, 0, math.MaxInt64)
	*to = min(*to, century/unit) * unit
	return err
}

func parseEnumList(value string, allowed ...string) ([]string, error) {
	items := splitList(value)
	for _, item := range items {
		if err := parseEnum(new(string), item, allowed...); err != nil {
			return nil, err
		}
	}
	if len(items) == 0 {
		return nil, fmt.Errorf("must list at least one of %s", strings.Join(allowed, ", "))
	}
	return items, nil
}

// isPerListener reports whether name is a key or an environment variable for a single listener.
func isPerListener(name string) bool {
	return strings.HasPrefix(name, listenerPrefix) || strings.HasPrefix(name, EnvName(listenerPrefix))
}

// resolveSecurity computes and checks the settings of every listener.
func (c *Config) resolveSecurity(settings []Setting) error {
	protocols, err := c.listenerProtocols()
	if err != nil {
		return err
	}
	c.byListener = make(map[string]*Security)
	names, used := slices.Sorted(maps.Keys(protocols)), make(map[string]bool)
	var problems Problems
	for _, name := range names {
		c.byListener[name] = c.resolveListener(name, protocols[name], settings, used, &problems)
	}
	for _, s := range settings {
		if isPerListener(s.Key) && !used[s.Key] && kafkaKeyOf(s.Key) == nil {
			problems.add(Setting{Where: s.Where}, c.checkUnusedPrefixed(s, names))
		}
	}
	for _, name := range names {
		if err := c.byListener[name].check(); err != nil {
			problems.add(Setting{}, fmt.Errorf("listener %s: %w", name, err))
		}
	}
	return problems.orNil()
}

// checkUnusedPrefixed warns about a key with a listener's prefix that none of the enabled listeners has read. It is an
// error if the key or the listener may be misspelled, or if the operator may rely on it for security.
func (c *Config) checkUnusedPrefixed(s Setting, enabled []string) error {
	key := s.Key
	if strings.HasPrefix(key, envPrefix) {
		key = keyOfEnv(key)
	}
	prefixes := func(listener string) bool { // a variable has _ for both . and _
		return strings.HasPrefix(EnvName(key), EnvName(listenerPrefix+listener+"."))
	}
	switch base := withoutPrefix(key); {
	case base == key:
	case !slices.ContainsFunc(enabled, prefixes):
		if slices.ContainsFunc(slices.Collect(maps.Keys(c.protocols)), prefixes) { // a file that several nodes share
			c.warnf(s, "no effect: this node does not have that listener")
			return nil
		}
	case base == MaxConns && (prefixes(event.PeerListener) || prefixes(HTTPName)):
		c.warnf(s, "no effect: the broker derives this listener's limit from the limit on open files")
		return nil
	case !securityScope.MatchString(base) && base != MaxReauth && base != MaxConns:
		c.warnf(s, "no effect: %s cannot be set for one listener", base)
		return nil
	}
	return fmt.Errorf("unknown key %q: %s must be followed by one of %s and a TLS or SASL key, or %s",
		s.Key, listenerPrefix, strings.ToLower(strings.Join(enabled, ", ")), MaxConns)
}

// resolveListener applies the general settings, the listener's own and those of its mechanisms, and marks their keys as
// used. It follows the order of listenerKeys, so that a listener with its own keystore does not inherit a private key.
func (c *Config) resolveListener(
	name string, p Protocol, settings []Setting, used map[string]bool, problems *Problems,
) *Security {
	// apply sets the keys that begin with start, if they are given under a prefix, and reports whether any was.
	apply := func(to *Config, prefix, start string) (found bool) {
		keys, env := prefixedKeys(), EnvName(prefix)
		if prefix == "" || name == event.PeerListener || name == HTTPName {
			keys = listenerKeys()
		}
		for _, k := range keys {
			if !strings.HasPrefix(k.Name, start) {
				continue
			}
			for _, s := range settings {
				if !isJoined(s.Key, prefix, k.Name) && !isJoined(s.Key, env, k.Env[len(envPrefix):]) {
					continue
				}
				used[s.Key], found = true, true
				if err := k.set(to, s.Value); prefix != "" { // merge reports the others
					problems.add(Setting{Key: prefix + k.Name, Where: s.Where}, err)
					c.values[prefix+k.Name] = k.canonical(s.Value)
				}
			}
		}
		return found
	}

	own, prefix := Config{security: c.security}, listenerPrefix+strings.ToLower(name)+"."
	apply(&own, "", "")
	if p.SASL() || name == HTTPName {
		own.security.ClientAuth = tls.NoClientCert // KIP-684
	}
	apply(&own, prefix, "")
	apply(&own, prefix+oauthPrefix, "sasl."+oauthPrefix)
	own.security.maxSessions = map[string]time.Duration{}
	var scratch Config
	for _, mechanism := range []string{ScramSHA256, ScramSHA512, Plain, OAuthBearer} {
		if apply(&scratch, prefix+strings.ToLower(mechanism)+".", MaxReauth) {
			own.security.maxSessions[mechanism] = scratch.security.MaxSession
		}
	}
	for _, s := range settings {
		// A key that normalize has made of a variable has a dot for each _ in the listener's name.
		if strings.HasSuffix(s.Key, jaasConfig) && EnvName(s.Key) == EnvName(prefix+oauthPrefix+jaasConfig) {
			own.security.JWKSTruststore, _ = parseOAuthOptions(s.Value) // checkUndeclared reports the error
		}
	}
	own.security.Protocol = p
	if name == event.PeerListener {
		own.security.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return &own.security
}

func isJoined(s, prefix, suffix string) bool {
	rest, ok := strings.CutPrefix(s, prefix)
	return ok && rest == suffix
}

func (s *Security) check() error {
	switch {
	case s.Protocol.TLS() && s.Keystore == "":
		return fmt.Errorf("TLS needs a certificate: set %s", Keystore)
	case s.Protocol.TLS() && s.ClientAuth != tls.NoClientCert && s.Truststore == "":
		return fmt.Errorf("verifying certificates needs their authority: set %s", Truststore)
	case s.Protocol.SASL() && slices.Contains(s.Mechanisms, OAuthBearer):
		return s.checkOAuth()
	}
	return nil
}

// checkOAuth requires a decision on each claim, because a provider may sign with the same keys for other tenants and
// services.
func (s *Security) checkOAuth() error {
	const missing = "%s needs the %s of its tokens: set %s, or accept any with %s=true"
	switch {
	case s.JWKS == nil:
		return fmt.Errorf("%s needs the keys that sign tokens: set %s", OAuthBearer, JWKSURL)
	case s.Issuer == "" && !s.AllowUnverifiedIssuer:
		return fmt.Errorf(missing, OAuthBearer, "issuer", Issuer, UnverifiedIssuer)
	case len(s.Audiences) == 0 && !s.AllowUnverifiedAudience:
		return fmt.Errorf(missing, OAuthBearer, "audience", Audience, UnverifiedAudience)
	}
	return nil
}
