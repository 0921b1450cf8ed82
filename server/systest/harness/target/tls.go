package target

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
)

// Certificates are the TLS files of a cluster on the local host.
type Certificates struct {
	CA         string      // path of the authority's certificate
	Properties []string    // for the brokers of either system
	Client     *tls.Config // trusts the authority
}

// NewCertificates creates an authority and the keystores of n nodes.
func NewCertificates(t testing.TB, n int) *Certificates {
	t.Helper()
	dir, expires := t.TempDir(), time.Now().Add(24*time.Hour)
	ca, err := certs.NewAuthority(expires)
	Must(t, err)
	for id := 1; id <= n; id++ {
		keystore, err := ca.Issue("broker", event.NodeID(id), expires)
		Must(t, err)
		Must(t, os.WriteFile(fmt.Sprintf("%s/%d.pem", dir, id), keystore, 0o600))
	}
	c := &Certificates{CA: filepath.Join(dir, "ca.pem"), Client: &tls.Config{RootCAs: x509.NewCertPool()}}
	Must(t, os.WriteFile(c.CA, ca.PEM(), 0o600))
	c.Client.RootCAs.AppendCertsFromPEM(ca.PEM())
	c.Properties = []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + dir + "/{id}.pem",
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + c.CA,
	}
	return c
}
