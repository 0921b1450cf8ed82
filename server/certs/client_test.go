package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"
)

// dialIssued dials host, where a server presents leaf. The client trusts the authority unless it is only presented.
func dialIssued(t *testing.T, host string, authority, leaf x509.Certificate, trusted bool) error {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	authority.Subject.CommonName = "authority"
	authority.IsCA, authority.BasicConstraintsValid = true, true
	for _, c := range []*x509.Certificate{&authority, &leaf} {
		c.SerialNumber = big.NewInt(1)
		if c.NotAfter.IsZero() {
			c.NotAfter = time.Now().Add(time.Hour)
		}
	}
	der := must(x509.CreateCertificate(rand.Reader, &authority, &authority, key.Public(), key))
	root := must(x509.ParseCertificate(der))
	chain := [][]byte{must(x509.CreateCertificate(rand.Reader, &leaf, root, key.Public(), key)), root.Raw}

	l := must(tls.Listen("tcp", "127.0.0.1:0",
		&tls.Config{Certificates: []tls.Certificate{{Certificate: chain, PrivateKey: key}}}))
	defer l.Close()
	go func() {
		if socket, err := l.Accept(); err == nil {
			_ = socket.(*tls.Conn).Handshake() // the client reports the result
			socket.Close()
		}
	}()
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	if trusted {
		c.RootCAs.AddCert(root)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	socket, err := Dial(t.Context(), &net.Dialer{}, c, "tcp", net.JoinHostPort(host, port))
	if err == nil {
		socket.Close()
	}
	return err
}

// Kafka 4.4.0's tools connect to the first server (github.com/RedHatInsights/patchman-engine/pull/696).
func TestDial_VerifiesTheHost(t *testing.T) {
	named := func(common string, names ...string) x509.Certificate {
		return x509.Certificate{Subject: pkix.Name{CommonName: common}, DNSNames: names}
	}
	sha1 := named("localhost")
	sha1.SignatureAlgorithm = x509.ECDSAWithSHA1
	for name, c := range map[string]struct {
		host            string
		authority, leaf x509.Certificate
		untrusted       bool
		want            string
	}{
		"common name":       {host: "localhost", leaf: named("LocalHost"), want: "<nil>"},
		"alternative name":  {host: "localhost", leaf: named("other", "localhost"), want: "<nil>"},
		"other common name": {host: "localhost", leaf: named("other"), want: "valid for other, not localhost"},
		"overridden":        {host: "localhost", leaf: named("localhost", "other"), want: "valid for other"},
		"address":           {host: "127.0.0.1", leaf: named("127.0.0.1"), want: "name IP:127.0.0.1"},
		"untrusted":         {host: "localhost", leaf: named("localhost"), untrusted: true, want: "unknown authority"},
		"SHA-1":             {host: "localhost", leaf: sha1, want: "issue it again with SHA-256"},
		"constrained": {
			host: "localhost", authority: x509.Certificate{PermittedDNSDomains: []string{"example.com"}},
			leaf: named("localhost"), want: "name constraints",
		},
		"expired authority": {
			host: "localhost", authority: x509.Certificate{NotAfter: time.Now().Add(-time.Hour)},
			leaf: named("localhost"), want: "renew the certificate",
		},
	} {
		if err := dialIssued(t, c.host, c.authority, c.leaf, !c.untrusted); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

// Java accepts a negative serial number. Go does only with the godebug setting in go.mod.
func TestParse_NegativeSerialNumber(t *testing.T) {
	key, template := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), &x509.Certificate{}
	template.SerialNumber = big.NewInt(0x7abcdef0)
	der := string(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)))
	cert, err := x509.ParseCertificate([]byte(strings.Replace(der, "\x7a\xbc\xde\xf0", "\x8a\xbc\xde\xf0", 1)))
	if err != nil || cert.SerialNumber.Sign() >= 0 {
		t.Errorf("got %v", err)
	}
}
