package provision

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/config"
)

// The files that the administrator of every secured cluster gets.
const (
	TruststoreFile = "ca.pem"
	PasswordFile   = "admin.password"
	ClientFile     = "client.properties"
	KcatFile       = "librdkafka.properties"
)

const adminUser = "admin"

// BrokerSecurity returns the lines of server.properties that require TLS between brokers, and a login and ACLs from
// the clients of a SASL_SSL listener. The arguments are paths on the broker's host.
func BrokerSecurity(keystore, truststore, password string) string {
	return "listener.security.protocol.map=CONTROLLER:SSL\n" +
		cli.FormatProperty(config.Keystore, keystore) +
		cli.FormatProperty(config.Truststore, truststore) +
		"sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256,PLAIN\n" +
		cli.FormatProperty(config.BootstrapPassword, password) +
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" +
		"super.users=User:" + adminUser + "\n"
}

// WriteClientFiles writes ClientFile and KcatFile for the administrator to dir. truststore must be absolute, and
// registry may be "".
func WriteClientFiles(dir, truststore, password string, bootstrap []string, registry string) error {
	s := cli.Settings{
		cli.KeyBootstrap: strings.Join(bootstrap, ","), cli.KeyRegistry: registry, "security.protocol": "SASL_SSL",
		config.Truststore: truststore,
	}
	s.SetLogin(adminUser, password)
	java, javaErr := s.Java()
	s["sasl.mechanism"] = config.Plain // It works with every version of librdkafka, and SCRAM only from 2.6.1.
	kcat, kcatErr := s.Librdkafka()
	if err := errors.Join(javaErr, kcatErr); err != nil {
		return err
	}
	return errors.Join(cli.ReplaceFile(filepath.Join(dir, ClientFile), []byte(java)),
		cli.ReplaceFile(filepath.Join(dir, KcatFile), []byte(kcat)))
}
