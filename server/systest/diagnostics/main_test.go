package diagnostics

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	process.Environment = []string{
		"AWS_ACCESS_KEY_ID=" + marker + "-access-key", "AWS_SECRET_ACCESS_KEY=" + marker + "-secret-key",
	}
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// timeout limits every wait. It is generous, to allow for slow machines.
const timeout = 2 * time.Minute

// marker is part of every record and secret of these tests.
const marker = "CONFIDENTIAL"

var small = []string{"journal.bytes=64MiB", "log.reserve.bytes=0", "num.shards=1", "offsets.topic.num.partitions=3"}

func writeFile(t *testing.T, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	target.Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	return value
}

// secured is a cluster with TLS, SASL and ACLs. Its super user is admin.
type secured struct {
	*target.Cluster
	t            *testing.T
	certificates *target.Certificates
	properties   []string
	voters       []string
	configs      map[string]string // the --command-config file of each user
}

func password(user string) string { return marker + "-" + user }

// startSecured starts one voter for each of roles, with the IDs from 1. The brokers must come first.
func startSecured(t *testing.T, roles []string, properties ...string) *secured {
	t.Helper()
	s := &secured{
		Cluster: &target.Cluster{Binary: highwater}, t: t, certificates: target.NewCertificates(t, len(roles)+1),
		configs: map[string]string{},
	}
	s.properties = slices.Concat(small, s.certificates.Properties, properties, []string{
		"listener.security.protocol.map=CONTROLLER:SSL", "super.users=User:admin",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"sasl.bootstrap.password.file=" + writeFile(t, password("admin")),
	})
	for i := range roles {
		s.voters = append(s.voters, fmt.Sprintf("%d@%s", i+1, process.FreeAddress(t)))
	}
	for i, role := range roles {
		if b := s.launch(i+1, role); role != "controller" {
			s.Brokers, s.Nodes = append(s.Brokers, b), append(s.Nodes, target.Node{Process: b, Address: b.Address})
		}
	}
	for _, b := range s.Brokers {
		target.Must(t, b.AwaitReady())
	}
	s.ClientOptions = []kgo.Opt{kgo.DialTLSConfig(s.certificates.Client), login("admin")}
	s.writeConfig("admin")
	s.await("admin", 0, "cluster describe")
	return s
}

func login(user string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: password(user)}.AsSha512Mechanism())
}

// launch starts a node without waiting for it.
func (s *secured) launch(id int, role string) *process.Broker {
	text := strings.ReplaceAll(strings.Join(s.properties, "\n"), "{id}", fmt.Sprint(id))
	listen := "SASL_SSL://{address}"
	if role == "controller" {
		_, address, _ := strings.Cut(s.voters[id-1], "@")
		listen = "CONTROLLER://" + address
	}
	b := process.New(s.t, highwater, filepath.Join(s.t.TempDir(), "data"), "--node-id", fmt.Sprint(id),
		"--quorum", strings.Join(s.voters, ","), "--listen", listen,
		"--config", writeFile(s.t, text, "process.roles="+role))
	b.Launch(s.t)
	return b
}

func (s *secured) writeConfig(user string) {
	s.configs[user] = writeFile(s.t, "security.protocol=SASL_SSL", "ssl.truststore.type=PEM",
		"ssl.truststore.location="+s.certificates.CA, "sasl.mechanism=SCRAM-SHA-512",
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "+
			fmt.Sprintf("username=%q password=%q;", user, password(user)))
}

// addUser creates a user without permissions, and waits until every broker knows it.
func (s *secured) addUser(user string) {
	s.t.Helper()
	s.run("admin", 0, "user set "+user+" --password-file "+writeFile(s.t, password(user)))
	s.writeConfig(user)
	for _, b := range s.Brokers {
		client := s.clientOf(user, kgo.SeedBrokers(b.Address))
		target.Eventually(s.t, timeout, func() error { return client.Ping(s.t.Context()) })
		client.Close()
	}
}

// clientOf is Cluster.Client for another user than admin.
func (s *secured) clientOf(user string, opts ...kgo.Opt) *kgo.Client {
	as := *s.Cluster
	as.ClientOptions = []kgo.Opt{kgo.DialTLSConfig(s.certificates.Client), login(user)}
	return as.Client(s.t, opts...)
}

// run is Cluster.Run for a user.
func (s *secured) run(user string, code int, line string, texts ...string) string {
	s.t.Helper()
	return s.Run(s.t, code, line+" --command-config "+s.configs[user], texts...)
}

// await repeats a command until run would accept it.
func (s *secured) await(user string, code int, line string, texts ...string) string {
	s.t.Helper()
	return await(s.t, s.Cluster, code, line+" --command-config "+s.configs[user], texts...)
}

func await(t *testing.T, c *target.Cluster, code int, line string, texts ...string) (stdout string) {
	t.Helper()
	target.Eventually(t, timeout, func() (err error) {
		stdout, err = c.Try(t, code, line, texts...)
		return err
	})
	return stdout
}
