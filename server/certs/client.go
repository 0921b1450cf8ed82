package certs

import (
	"crypto/tls"
	"crypto/x509"
)

// SkipHostname makes a client accept any host name in a certificate that c.RootCAs trusts.
func SkipHostname(c *tls.Config) {
	c.InsecureSkipVerify = true // crypto/tls cannot skip only the host name, so the chain is verified below
	c.VerifyConnection = func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, cert := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(cert)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}
