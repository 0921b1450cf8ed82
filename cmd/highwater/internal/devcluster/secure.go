package devcluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/sasl"
)

// The files of a secure cluster, besides each broker's keystore and configuration.
const (
	caFile       = "ca.pem"
	passwordFile = "admin.password"
	clientFile   = "client.properties"
	kcatFile     = "librdkafka.properties"
)

const (
	brokerTemplate = `listener.security.protocol.map=CONTROLLER:SSL
ssl.keystore.location={keystore}
ssl.truststore.location={ca}
sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256,PLAIN
sasl.bootstrap.password.file={password file}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
`
	clientTemplate = `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location={ca}
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="admin" password="{password}";
`
	// PLAIN works with every version of librdkafka, and SCRAM only from 2.6.1.
	kcatTemplate = `security.protocol=SASL_SSL
ssl.ca.location={ca}
sasl.mechanism=PLAIN
sasl.username=admin
sasl.password={password}
`
)

// secureDir is the absolute path of the directory with those files.
type secureDir string

func (d secureDir) path(name string) string { return filepath.Join(string(d), name) }
func (d secureDir) keystore(id int) string  { return d.path(fmt.Sprintf("node-%d.pem", id)) }
func (d secureDir) config(id int) string    { return d.path(fmt.Sprintf("node-%d.properties", id)) }

// prepareSecure writes the files below data. It keeps the password of an earlier run, and also the certificates unless
// the cluster has grown.
func prepareSecure(data string, nodes int) (secureDir, error) {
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
	password, err := sasl.ReadSecretFile(d.path(passwordFile))
	if errors.Is(err, os.ErrNotExist) {
		password = rand.Text()
		err = os.WriteFile(d.path(passwordFile), []byte(password+"\n"), 0o600)
	}
	if err != nil {
		return "", err
	}
	write := func(path, template string, id int) error {
		values := strings.NewReplacer("{ca}", d.path(caFile), "{keystore}", d.keystore(id), "{password}", password,
			"{password file}", d.path(passwordFile))
		return os.WriteFile(path, []byte(values.Replace(template)), 0o600)
	}
	err = errors.Join(write(d.path(clientFile), clientTemplate, 0), write(d.path(kcatFile), kcatTemplate, 0))
	for id := 1; id <= nodes && err == nil; id++ {
		err = write(d.config(id), brokerTemplate, id)
	}
	return d, err
}

func (d secureDir) issueCertificates(nodes int) error {
	expires := time.Now().AddDate(10, 0, 0)
	ca, err := certs.NewAuthority(expires)
	if err != nil {
		return err
	}
	err = os.WriteFile(d.path(caFile), ca.PEM(), 0o600)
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
  export %s=%q
Kafka's tools take that file with --command-config, and kcat takes %s with -F.`,
		cli.ConfigEnv, d.path(clientFile), kcatFile)
}
