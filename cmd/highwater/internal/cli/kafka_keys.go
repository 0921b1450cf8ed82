package cli

import (
	"crypto/tls"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/server/config"
)

// This file covers the security keys of Kafka 4.4's Java client and of librdkafka that are not in clientKeys, and the
// two keys with which Java selects the versions of TLS.

var (
	securityKey = regexp.MustCompile(`^(security|ssl|sasl)\.`)

	// ignoredKey matches the keys that change neither whom a client trusts nor who it claims to be. They tune Java or
	// its logins, or only a broker reads them. Those for Kerberos and for encrypted stores are harmless too, because
	// the mechanism or the store itself is refused with a remedy.
	ignoredKey = regexp.MustCompile(`^(security\.providers` +
		`|ssl\.(providers?|secure\.random\.implementation|(key|trust)manager\.algorithm|\w+\.password)` +
		`|sasl\.kerberos\..+|sasl\.login\.(refresh|retry|connect|read)\..+` +
		`|sasl\.oauthbearer\.(method|header\.urlencode|clock\.skew\.seconds|(scope|sub)\.claim\.name` +
		`|(jwks|expected|allow\.unverified|assertion\.claim)\..+|assertion\.algorithm))$`)

	// inlineKeys maps each key whose value is PEM text to the key that names a file with that text.
	inlineKeys = map[string]string{
		"ssl.truststore.certificates": config.Truststore, "ssl.ca.pem": config.Truststore,
		"ssl.keystore.certificate.chain": config.Keystore, "ssl.certificate.pem": config.Keystore,
		"ssl.keystore.key": config.PrivateKey, "ssl.key.pem": config.PrivateKey,
	}
)

// checkOtherKey returns nil if a client can do without a setting whose key is not in clientKeys. Its errors do not
// quote the value, which may be a secret.
func checkOtherKey(key, value string) error {
	isClass := strings.HasSuffix(key, ".class")
	switch {
	case !securityKey.MatchString(key), ignoredKey.MatchString(key), value == "":
		return nil
	case isClass && strings.HasPrefix(value, "org.apache.kafka.common.security."):
		return nil
	case isClass:
		return fmt.Errorf("unsupported key %q: a Java plug-in cannot be loaded, so remove the key, and log in "+
			"with a password, a certificate or %s", key, keyTokenFile)
	case inlineKeys[key] != "":
		return fmt.Errorf("unsupported key %q: move its PEM text to a file, and name that in %s", key, inlineKeys[key])
	case key == "ssl.cipher.suites":
		return fmt.Errorf("unsupported key %q: cipher suites cannot be chosen, so remove the key; %s=TLSv1.3 allows "+
			"only modern ones", key, keyTLSVersions)
	}
	return fmt.Errorf("unsupported key %q (remove it if the cluster does not need it)%s", key,
		config.DidYouMean(key, clientKeys))
}

// tlsVersions returns the lowest and the highest version of TLS that p allows. As in Java, the newest version is
// limited by ssl.protocol, and ssl.enabled.protocols may list obsolete versions, which are never offered.
func (p Settings) tlsVersions() (lowest, highest uint16, err error) {
	listed := strings.Fields(strings.ReplaceAll(p[keyTLSVersions], ",", " "))
	for _, name := range listed {
		if !slices.Contains([]string{"SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}, name) {
			return 0, 0, fmt.Errorf("%s: unknown version %q: use TLSv1.2 or TLSv1.3", keyTLSVersions, name)
		}
	}
	lowest, highest = tls.VersionTLS12, tls.VersionTLS13
	if len(listed) > 0 && !slices.Contains(listed, "TLSv1.2") {
		lowest = tls.VersionTLS13
	}
	if len(listed) > 0 && !slices.Contains(listed, "TLSv1.3") {
		highest = tls.VersionTLS12
	}
	switch strings.ToUpper(p[keyTLSProtocol]) {
	case "", "TLS", "SSL", "TLSV1.3":
	case "TLSV1.2":
		highest = tls.VersionTLS12
	default:
		return 0, 0, fmt.Errorf("%s: unsupported version %q: use TLSv1.2 or TLSv1.3", keyTLSProtocol, p[keyTLSProtocol])
	}
	if lowest > highest {
		return 0, 0, fmt.Errorf("%s=%s leaves no version of TLS that is supported and that %s allows: add TLSv1.2",
			keyTLSVersions, p[keyTLSVersions], keyTLSProtocol)
	}
	return lowest, highest, nil
}
