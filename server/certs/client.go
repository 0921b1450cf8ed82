package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/server/config"
)

// ConversionAdvice tells how to get the files that Highwater reads from those that Java reads.
const ConversionAdvice = "convert a PKCS12 store with 'openssl pkcs12 -noenc', a JKS store first with " +
	"'keytool -importkeystore', and an encrypted key with 'openssl pkey'"

// SkipHostname makes a client accept any host name in a certificate that c.RootCAs trusts.
func SkipHostname(c *tls.Config) {
	c.InsecureSkipVerify = true // crypto/tls cannot skip only the host name, so the chain is verified below
	c.VerifyConnection = func(state tls.ConnectionState) error {
		_, err := verifyChain(c.RootCAs, state.PeerCertificates)
		return err
	}
}

// Dial connects to the broker at address with the client configuration c. Like Kafka's Java client, and unlike
// crypto/tls, it accepts a certificate without DNS names if its common name matches the host (RFC 2818, section 3.1).
func Dial(ctx context.Context, dialer *net.Dialer, c *tls.Config, network, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if !c.InsecureSkipVerify {
		c = c.Clone()
		c.InsecureSkipVerify = true // VerifyConnection replaces the standard checks
		c.VerifyConnection = func(state tls.ConnectionState) error {
			chains, err := verifyChain(c.RootCAs, state.PeerCertificates)
			if err != nil {
				return err
			}
			return verifyHost(host, chains)
		}
	}
	return (&tls.Dialer{NetDialer: dialer, Config: c}).DialContext(ctx, network, address)
}

// verifyChain returns the chains from a certificate to roots. Without usages, the certificate must be a server's. The
// errors give a remedy if they can.
func verifyChain(
	roots *x509.CertPool, presented []*x509.Certificate, usages ...x509.ExtKeyUsage,
) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: usages}
	for _, cert := range presented[1:] {
		options.Intermediates.AddCert(cert)
	}
	chains, err := presented[0].Verify(options)
	// crypto/x509 reports both causes as an unknown authority, and mentions them only in the text.
	switch {
	case err == nil:
		return chains, nil
	case strings.Contains(err.Error(), "insecure algorithm"):
		return nil, fmt.Errorf("the certificate %q or one of its issuers is signed with SHA-1 or MD5, which can be "+
			"forged: issue it again with SHA-256, or add the certificate itself to the truststore",
			Subject(presented[0]))
	case strings.Contains(err.Error(), "expired or is not yet valid"):
		return nil, fmt.Errorf("%w: renew the certificate %q or its authority, or correct the clock", err,
			Subject(presented[0]))
	}
	return nil, err
}

// CheckAdvertised returns why a client that verifies host names would reject the certificate of the client listener l
// at its advertised address, or nil. It skips a keystore that Open would reject as unreadable, and a wildcard address,
// whose name depends on the host that runs the broker.
func CheckAdvertised(c *config.Config, l config.Listener) error {
	security, advertised := c.SecurityOf(l.Name), c.AdvertisedFor(l)
	if !security.Protocol.TLS() || advertised.IsWildcard() {
		return nil
	}
	keystore, _ := ReadFile(security.Keystore)
	chain := ParsePEM(keystore)
	if len(chain) == 0 {
		return nil
	}
	if err := verifyHost(advertised.Host, [][]*x509.Certificate{chain}); err != nil {
		return fmt.Errorf("listener %s advertises %s, for which clients would reject the certificate %s (%w): issue "+
			"one for that host, as 'highwater cluster init --renew' does, or correct %s",
			l.Name, advertised.Host, security.Keystore, err, config.Advertised)
	}
	return nil
}

// verifyHost checks that the first certificate of the verified chains is for host.
func verifyHost(host string, chains [][]*x509.Certificate) error {
	leaf := chains[0][0]
	err := leaf.VerifyHostname(host)
	if err == nil || len(leaf.DNSNames) > 0 {
		return err
	}
	if net.ParseIP(host) != nil { // Java does not compare an address with the common name either.
		return fmt.Errorf("the certificate %q lacks the subject alternative name IP:%s: add it, or connect by name",
			Subject(leaf), host)
	}

	named := &x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}}
	if named.VerifyHostname(host) != nil {
		return x509.HostnameError{Certificate: named, Host: host}
	}
	// crypto/x509 applies an authority's name constraints only to alternative names.
	constrained := func(c *x509.Certificate) bool { return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0 }
	if slices.ContainsFunc(slices.Concat(chains...), constrained) {
		return fmt.Errorf("the certificate %q has only a common name, but its authority has name constraints: issue "+
			"it again with the subject alternative name DNS:%s", Subject(leaf), host)
	}
	return nil
}
