package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Authority issues certificates for brokers and clients. All its inputs and results are PEM.
type Authority struct {
	cert    *x509.Certificate
	key     crypto.Signer
	issuers []*x509.Certificate // the certificates above cert, if it is an intermediate
}

// backdating lets a host whose clock is behind accept a new certificate.
const backdating = 24 * time.Hour

// NewAuthority returns a new self-signed authority.
func NewAuthority(expires time.Time) (*Authority, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	a := &Authority{key: key, cert: &x509.Certificate{
		Subject: pkix.Name{CommonName: "Highwater cluster CA " + rand.Text()[:8]},
		IsCA:    true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}}
	return a, a.Extend(expires)
}

// LoadAuthority returns the authority with the given unencrypted key. chain has its certificate, and then any issuers.
// It ignores other certificates there, as in a truststore with several authorities.
func LoadAuthority(chain, key []byte) (*Authority, error) {
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, err
	}
	cert := pair.Leaf
	if !cert.IsCA || cert.KeyUsage != 0 && cert.KeyUsage&x509.KeyUsageCertSign == 0 {
		return nil, fmt.Errorf("the certificate %q may not sign others: put the authority's own certificate first",
			Subject(cert))
	}
	path := pathToAuthority(ParsePEM(chain), nil, time.Now())
	return &Authority{cert: cert, key: pair.PrivateKey.(crypto.Signer), issuers: path[1:]}, nil
}

// path returns the authority's certificate, and then its issuers.
func (a *Authority) path() []*x509.Certificate {
	return append([]*x509.Certificate{a.cert}, a.issuers...)
}

// top returns the last certificate of path, which is a root unless that is missing.
func (a *Authority) top() *x509.Certificate { return a.path()[len(a.issuers)] }

func isRoot(cert *x509.Certificate) bool { return bytes.Equal(cert.RawSubject, cert.RawIssuer) }

// Expires returns the first expiry among the authority and its issuers.
func (a *Authority) Expires() time.Time {
	return slices.MinFunc(a.path(), func(x, y *x509.Certificate) int { return x.NotAfter.Compare(y.NotAfter) }).NotAfter
}

// minRSABits is the least that OpenSSL accepts at its security level 2, the default since version 3.2.
const minRSABits = 2048

// Incompatibilities says why OpenSSL or Java would reject certificates from a that crypto/x509 accepts.
func (a *Authority) Incompatibilities() (reasons []string) {
	if top := a.top(); !isRoot(top) {
		reasons = append(reasons, fmt.Sprintf("clients that use OpenSSL, such as librdkafka, need a chain up to a "+
			"root, but it ends at %q: append its issuer %q to the authority's certificate, and use no signature with "+
			"SHA-1", Subject(top), top.Issuer))
	}
	for _, cert := range a.path() {
		if key, ok := cert.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSABits {
			reasons = append(reasons, fmt.Sprintf("clients that use OpenSSL reject the RSA key of %q, which has %d "+
				"bits: use an authority with at least %d", Subject(cert), key.N.BitLen(), minRSABits))
		}
		if key, ok := cert.PublicKey.(*ecdsa.PublicKey); ok && key.Curve == elliptic.P224() {
			reasons = append(reasons, fmt.Sprintf("Java clients reject the curve P-224 of %q: use an authority with "+
				"P-256", Subject(cert)))
		}
	}
	return reasons
}

// Extend gives a self-signed authority a new certificate for the same name and key, so that the certificates that it
// has issued stay valid.
func (a *Authority) Extend(expires time.Time) error {
	template := &x509.Certificate{
		Subject: a.cert.Subject, RawSubject: a.cert.RawSubject, SubjectKeyId: a.cert.SubjectKeyId,
		NotBefore: time.Now().Add(-backdating), NotAfter: expires,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: a.cert.KeyUsage,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, a.key.Public(), a.key)
	if err != nil {
		return err
	}
	a.cert, err = x509.ParseCertificate(der)
	return err
}

// PEM returns the authority's certificate, for use as a truststore.
func (a *Authority) PEM() []byte { return encodeCertificate(a.cert.Raw) }

// ChainPEM returns that certificate and its issuers. OpenSSL needs all of them in a truststore.
func (a *Authority) ChainPEM() (text []byte) {
	for _, cert := range a.path() {
		text = append(text, encodeCertificate(cert.Raw)...)
	}
	return text
}

// Check returns why a client or a broker that trusts a would reject the certificate of a broker's keystore, as it would
// if the authority or an issuer is restricted to other names or purposes.
func (a *Authority) Check(keystore []byte) error {
	pair, err := tls.X509KeyPair(keystore, keystore)
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AddCert(a.top())
	options.Intermediates.AppendCertsFromPEM(keystore)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := pair.Leaf.Verify(options); err != nil {
			return fmt.Errorf("a certificate from %q would be rejected for %s: %w", Subject(a.cert), usage, err)
		}
	}
	return nil
}

// MergeTruststores returns the certificates of fresh, and then those of old whose keys fresh lacks.
func MergeTruststores(fresh, old []byte) []byte {
	merged, present := slices.Clone(fresh), ParsePEM(fresh)
	for _, cert := range ParsePEM(old) {
		hasKey := func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubjectPublicKeyInfo, cert.RawSubjectPublicKeyInfo)
		}
		if !slices.ContainsFunc(present, hasKey) {
			merged = append(merged, encodeCertificate(cert.Raw)...)
		}
	}
	return merged
}

// KeyPEM returns the authority's key, unencrypted.
func (a *Authority) KeyPEM() ([]byte, error) { return encodeKey(a.key) }

// Issue returns a keystore for the local host, with a new key. node is event.NoNode for a client.
func (a *Authority) Issue(commonName string, node event.NodeID, expires time.Time) ([]byte, error) {
	return a.IssueFor(commonName, node, []string{"localhost", "127.0.0.1", "::1"}, expires)
}

// IssueFor is like Issue, for a broker with the given DNS names and IP addresses.
func (a *Authority) IssueFor(commonName string, node event.NodeID, hosts []string, expires time.Time) ([]byte, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if node != event.NoNode {
		uri, err := url.Parse(fmt.Sprintf("%s%d", nodeURI, node))
		if err != nil {
			return nil, err
		}
		template.URIs = []*url.URL{uri}
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		setHosts(template, hosts)
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	return a.sign(template, key, expires)
}

func setHosts(template *x509.Certificate, hosts []string) {
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
}

// HasIssued reports whether cert has the authority's name as its issuer, and the signature of its key.
func (a *Authority) HasIssued(cert *x509.Certificate) bool {
	return bytes.Equal(cert.RawIssuer, a.cert.RawSubject) && cert.CheckSignatureFrom(a.cert) == nil
}

// Renew returns a keystore with the subject and the node ID of old, for the given DNS names and IP addresses. It keeps
// the key only if a has issued old, because the keys may have leaked together with the previous authority.
func (a *Authority) Renew(old tls.Certificate, hosts []string, expires time.Time) ([]byte, error) {
	template := &x509.Certificate{
		RawSubject: old.Leaf.RawSubject, ExtKeyUsage: old.Leaf.ExtKeyUsage, URIs: old.Leaf.URIs,
	}
	setHosts(template, hosts)
	if a.HasIssued(old.Leaf) {
		return a.sign(template, old.PrivateKey.(crypto.Signer), expires)
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	return a.sign(template, key, expires)
}

// IsTrustedBy reports whether truststore has the authority or one of its issuers.
func (a *Authority) IsTrustedBy(truststore []byte) bool {
	for _, own := range a.path() {
		for _, trusted := range ParsePEM(truststore) {
			if bytes.Equal(trusted.RawSubject, own.RawSubject) &&
				bytes.Equal(trusted.RawSubjectPublicKeyInfo, own.RawSubjectPublicKeyInfo) {
				return true
			}
		}
	}
	return false
}

// sign returns a keystore with key and a certificate like template.
func (a *Authority) sign(template *x509.Certificate, key crypto.Signer, expires time.Time) ([]byte, error) {
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.NotBefore = time.Now().Add(-backdating)
	template.NotAfter = expires
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	chain := encodeCertificate(der)
	if !isRoot(a.cert) { // A client may trust only the root.
		chain = append(chain, a.ChainPEM()...)
	}
	private, err := encodeKey(key)
	return slices.Concat(private, chain), err
}

func newKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
