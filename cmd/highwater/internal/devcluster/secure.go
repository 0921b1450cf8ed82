package devcluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/provision"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/sasl"
)

// secureDir is the absolute path of the directory with the files of a secure cluster.
type secureDir string

func (d secureDir) path(name string) string { return filepath.Join(string(d), name) }
func (d secureDir) keystore(id int) string  { return d.path(fmt.Sprintf("node-%d.pem", id)) }
func (d secureDir) config(id int) string    { return d.path(fmt.Sprintf("node-%d.properties", id)) }

// prepareSecure writes the files below data. It keeps the password of an earlier run, and also the certificates unless
// the cluster has grown. clients has the address of each broker.
func prepareSecure(data string, clients []string) (secureDir, error) {
	nodes := len(clients)
	path, err := filepath.Abs(filepath.Join(data, "security"))
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return "", err
	}
	d := secureDir(path)
	if _, err := os.Stat(d.keystore(nodes)); err != nil {
		if err := d.issueCertificates(nodes); err != nil {
			return "", err
		}
	}
	password, err := sasl.ReadSecretFile(d.path(provision.PasswordFile))
	if errors.Is(err, os.ErrNotExist) {
		password = rand.Text()
		err = os.WriteFile(d.path(provision.PasswordFile), []byte(password+"\n"), 0o600)
	}
	if err != nil {
		return "", err
	}
	truststore := d.path(provision.TruststoreFile)
	err = provision.WriteClientFiles(path, truststore, password, clients, "")
	for id := 1; id <= nodes && err == nil; id++ {
		properties := provision.BrokerSecurity(d.keystore(id), truststore, d.path(provision.PasswordFile))
		err = os.WriteFile(d.config(id), []byte(properties), 0o600)
	}
	return d, err
}

func (d secureDir) issueCertificates(nodes int) error {
	expires := time.Now().AddDate(10, 0, 0)
	ca, err := certs.NewAuthority(expires)
	if err != nil {
		return err
	}
	err = os.WriteFile(d.path(provision.TruststoreFile), ca.PEM(), 0o600)
	for id := 1; id <= nodes && err == nil; id++ {
		var keystore []byte
		keystore, err = ca.Issue(fmt.Sprintf("broker-%d", id), event.NodeID(id), expires)
		if err == nil {
			err = os.WriteFile(d.keystore(id), keystore, 0o600)
		}
	}
	return err
}

func (d secureDir) printUsage(w io.Writer) {
	cli.Linef(w, `Clients need SASL_SSL. To connect as the user admin:
  export %s=%s
Kafka's tools take that file with --command-config, and kcat takes %s with -F.`,
		cli.ConfigEnv, quote.Shell(d.path(provision.ClientFile)), provision.KcatFile)
}
