package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// maxWarning is how long before an expiry it is announced.
const maxWarning = 30 * 24 * time.Hour

// ExpiresSoon reports whether a credential is in its last 30 days, and in the last quarter of its life. Automatic
// renewal usually happens when a third is left, so it causes no warning even for short-lived credentials.
func ExpiresSoon(issued, expires, now time.Time) bool {
	return expires.Sub(now) < min(maxWarning, expires.Sub(issued)/4)
}

// Validity says until when new connections will work with some certificates.
type Validity struct {
	// Until is the first expiry among the certificates that every connection needs. It is zero if there are none.
	Until time.Time
	// Invalid describes such a certificate that is not valid now, or is "".
	Invalid string
	// Expiring describes the first certificate that expires soon, or an expired authority that only some peers may
	// need. It is "" if there is neither.
	Expiring string
}

// Validity checks the certificates that s has in use.
func (s *Store) Validity(now time.Time) Validity {
	c := s.certificates.Load()
	return CheckValidity(c.chain, c.trusted, s.settings.ClientAuth >= tls.VerifyClientCertIfGiven, now)
}

// certificates are the parsed contents of a keystore and a truststore.
type certificates struct{ chain, trusted []*x509.Certificate }

// ParsePEM returns the certificates in text. Like x509.CertPool, it skips everything else.
func ParsePEM(text []byte) (list []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, cert)
		}
	}
	return list
}

// CheckValidity checks an own chain, leaf first, and the trusted authorities. Either may be empty. Unless
// verifiesPeers is set, only the authority of the chain counts.
func CheckValidity(chain, trusted []*x509.Certificate, verifiesPeers bool, now time.Time) (v Validity) {
	needed := pathToAuthority(chain, trusted, now)
	var optional []*x509.Certificate
	if verifiesPeers && len(trusted) > 0 {
		needed = append(needed, longestValid(trusted, now))
		optional = slices.DeleteFunc(slices.Clone(trusted), func(c *x509.Certificate) bool {
			return slices.ContainsFunc(trusted, func(renewed *x509.Certificate) bool {
				return bytes.Equal(renewed.RawSubject, c.RawSubject) && renewed.NotAfter.After(c.NotAfter)
			})
		})
	}
	for _, c := range needed {
		if v.Until.IsZero() || c.NotAfter.Before(v.Until) {
			v.Until = c.NotAfter
		}
		if v.Invalid == "" && !isValid(c, now) {
			v.Invalid = describeValidity(c, now)
		}
	}
	expiring := slices.DeleteFunc(slices.Concat(needed, optional), func(c *x509.Certificate) bool {
		return !ExpiresSoon(c.NotBefore, c.NotAfter, now)
	})
	if len(expiring) == 0 {
		return v
	}
	// An authority that expired long ago must not hide the expiry that lies ahead.
	v.Expiring = describeValidity(slices.MinFunc(expiring, func(a, b *x509.Certificate) int {
		if isValid(a, now) != isValid(b, now) {
			return -compareValidity(a, b, now)
		}
		return a.NotAfter.Compare(b.NotAfter)
	}), now)
	return v
}

// pathToAuthority returns the leaf of chain and its issuers, as far as chain and trusted have them. Of several
// certificates for one issuer, as during a renewal, a verifier needs only one.
func pathToAuthority(chain, trusted []*x509.Certificate, now time.Time) (path []*x509.Certificate) {
	if len(chain) == 0 {
		return nil
	}
	for last := chain[0]; ; {
		path = append(path, last)
		if bytes.Equal(last.RawSubject, last.RawIssuer) || slices.ContainsFunc(trusted, last.Equal) {
			return path
		}
		issuers := slices.DeleteFunc(slices.Concat(trusted, chain), func(c *x509.Certificate) bool {
			return !bytes.Equal(c.RawSubject, last.RawIssuer) || slices.Contains(path, c) ||
				last.CheckSignatureFrom(c) != nil
		})
		if len(issuers) == 0 {
			return path
		}
		last = longestValid(issuers, now)
	}
}

func longestValid(list []*x509.Certificate, now time.Time) *x509.Certificate {
	return slices.MaxFunc(list, func(a, b *x509.Certificate) int { return compareValidity(a, b, now) })
}

// compareValidity orders certificates by their expiry, and those that are not valid first.
func compareValidity(a, b *x509.Certificate, now time.Time) int {
	switch {
	case isValid(a, now) == isValid(b, now):
		return a.NotAfter.Compare(b.NotAfter)
	case isValid(a, now):
		return 1
	}
	return -1
}

func isValid(c *x509.Certificate, now time.Time) bool {
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}

func describeValidity(c *x509.Certificate, now time.Time) string {
	role, verb, at := "certificate", "expires at", c.NotAfter
	if c.IsCA {
		role = "authority"
	}
	switch {
	case now.After(c.NotAfter):
		verb = "expired at"
	case now.Before(c.NotBefore):
		verb, at = "is valid only from", c.NotBefore
	}
	return fmt.Sprintf("the %s %q %s %s", role, Subject(c), verb, at.UTC().Format(time.RFC3339))
}

// IsRejection reports whether a connection has failed because either side did not accept the other's certificate.
func IsRejection(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	// crypto/tls reports the other side's alert as a net.OpError, which other OpErrors may wrap.
	for {
		op, ok := errors.AsType[*net.OpError](err)
		if !ok || op.Op == "remote error" {
			return ok
		}
		err = op.Err
	}
}
