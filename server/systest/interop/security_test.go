package interop

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	const sha256, sha512 = "SCRAM-SHA-256", "SCRAM-SHA-512"
	for client, mechanisms := range map[string][]string{
		"java":            {sha512, sha256, "PLAIN", "OAUTHBEARER"},
		"confluent-kafka": {sha512, sha256, "PLAIN"},
		"kcat":            {"PLAIN"}, // SCRAM needs librdkafka 2.6.1
		"franz-go":        {sha512, sha256, "PLAIN", "OAUTHBEARER"},
		"kafka-python":    {sha256, sha512, "PLAIN"},
		"kafkajs":         {sha256, sha512, "PLAIN", "OAUTHBEARER"},
	} {
		register(scenario{name: client + " SASL_SSL", run: func(e *env) { newSecure(e).connect(client, mechanisms) }})
	}
	register(scenario{name: "tool configs SCRAM alter", run: func(e *env) { newSecure(e).configTool() }})
	register(scenario{name: "tool configs SCRAM describe", run: func(e *env) {
		s := newSecure(e)
		out := s.run(tool(s.env, "ConfigCommand", "--describe", "--user", "admin",
			"--command-config", s.write(s.properties("java", sha256)...)))
		s.match(out, 2, `SCRAM-SHA-(256|512)=iterations=4096`)
	}})
	register(scenario{name: "SASL reauthentication", long: true, exclusive: true, run: reauthentication})
}

const adminPassword = "interop-secret"

// secure is a cluster that has only a SASL_SSL listener, and mutual TLS between brokers.
type secure struct {
	*env
	files *target.Certificates
	token string
}

func newSecure(shared *env, properties ...string) *secure {
	n := len(shared.cluster.Nodes)
	keys, token := issueToken(shared)
	s := &secure{files: target.NewCertificates(shared, n), token: token}
	cluster := target.Highwater(shared, highwater, n, append(append(properties, s.files.Properties...),
		"listeners=SASL_SSL://{address}", "listener.security.protocol.map=CONTROLLER:SSL",
		"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER",
		"sasl.bootstrap.password.file="+shared.write(adminPassword),
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.jwks.endpoint.url=file://"+shared.write(keys))...)
	s.env = newEnv(shared.T, cluster, shared.topic, s.login("admin", adminPassword)...)
	return s
}

// issueToken returns a key set and a token for the user admin, made without the broker's JWT library.
func issueToken(e *env) (keys, token string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	target.Must(e, err)
	encode := base64.RawURLEncoding.EncodeToString
	token = encode([]byte(`{"alg":"RS256","kid":"k"}`)) + "." +
		encode(fmt.Appendf(nil, `{"sub":"admin","iat":%d,"iss":"issuer","aud":"kafka","exp":%d}`,
			time.Now().Unix(), time.Now().Unix()+3600))
	digest := sha256.Sum256([]byte(token))
	signature, err := key.Sign(rand.Reader, digest[:], crypto.SHA256)
	target.Must(e, err)
	return fmt.Sprintf(`{"keys":[{"kty":"RSA","kid":"k","e":"AQAB","n":%q}]}`, encode(key.N.Bytes())),
		token + "." + encode(signature)
}

func (s *secure) login(user, password string) []kgo.Opt {
	return []kgo.Opt{
		kgo.DialTLSConfig(s.files.Client), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()),
	}
}

// properties returns a client's settings for the user admin. The Go and Node.js drivers take librdkafka's names.
func (s *secure) properties(client, mechanism string) []string {
	p, secret := []string{"security.protocol=SASL_SSL", "sasl.mechanism=" + mechanism}, adminPassword
	if mechanism == "OAUTHBEARER" {
		secret = s.token
	}
	if client == "kafka-python" {
		return append(p, "ssl.cafile="+s.files.CA, "sasl.plain.username=admin", "sasl.plain.password="+secret)
	}
	if client != "java" {
		return append(p, "ssl.ca.location="+s.files.CA, "sasl.username=admin", "sasl.password="+secret)
	}
	const classes = "org.apache.kafka.common.security."
	module, options := "scram.Scram", fmt.Sprintf(` username="admin" password=%q`, secret)
	switch mechanism {
	case "PLAIN":
		module = "plain.Plain"
	case "OAUTHBEARER":
		module, options = "oauthbearer.OAuthBearer", ""
		target.Must(s, os.WriteFile(s.tokenFile(), []byte(secret), 0o600))
		p = append(p, "sasl.oauthbearer.token.endpoint.url=file:"+s.tokenFile(),
			"sasl.login.callback.handler.class="+classes+module+"LoginCallbackHandler")
	}
	return append(p, "ssl.truststore.type=PEM", "ssl.truststore.location="+s.files.CA,
		"sasl.jaas.config="+classes+module+"LoginModule required"+options+";")
}

func (s *secure) tokenFile() string { return s.files.CA + ".token" }

// connect produces with each mechanism, or in the short form with the first, and consumes the records in a group.
func (s *secure) connect(client string, mechanisms []string) {
	command := func(action, mechanism string) *exec.Cmd {
		cmd := drivers[client](s.env, action, s.properties(client, mechanism)...)
		cmd.Env = append(cmd.Environ(),
			"JDK_JAVA_OPTIONS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:"+s.tokenFile())
		return cmd
	}
	if !testsize.AtLeast(testsize.Nightly) {
		mechanisms = mechanisms[:1]
	}
	s.createTopic()
	var want []string
	for _, mechanism := range mechanisms {
		lines := records(100, strings.Repeat(mechanism, 200)) // spans many TLS records
		s.run(command("produce", mechanism), lines...)
		want = append(want, lines...)
	}
	member := s.start(command("consume", mechanisms[0]))
	s.awaitLines(want, member.stdout)
	s.awaitCommits()
	s.stop(member)
}

func (s *secure) configTool() {
	file := s.write(s.properties("java", "SCRAM-SHA-256")...)
	run := func(args ...string) string {
		return s.run(tool(s.env, "ConfigCommand", append(args, "--command-config", file, "--user", "alice")...))
	}
	awaitLogin := func(want error) {
		for _, address := range s.cluster.Addresses() {
			s.await(func() error {
				client := s.cluster.Client(s, append(s.login("alice", "first"), kgo.SeedBrokers(address))...)
				defer client.Close()
				if err := client.Ping(s.Context()); !errors.Is(err, want) {
					return errors.Join(fmt.Errorf("unexpected result of a login at %s", address), err)
				}
				return nil
			})
		}
	}
	run("--alter", "--add-config", "SCRAM-SHA-512=[iterations=8192,password=first]")
	awaitLogin(nil)
	run("--alter", "--delete-config", "SCRAM-SHA-512")
	awaitLogin(kerr.SaslAuthenticationFailed)
}

// reauthentication keeps consumers connected for longer than a session. No broker may have to close a connection.
func reauthentication(shared *env) {
	const session = 20 * time.Second
	s := newSecure(shared, fmt.Sprint("connections.max.reauth.ms=", session.Milliseconds()))
	members := map[*env]*child{}
	for _, client := range []string{"java", "confluent-kafka", "franz-go", "kafka-python", "kafkajs"} {
		e := newEnv(s.T, s.cluster, client, s.login("admin", adminPassword)...)
		e.createTopic()
		members[e] = e.start(drivers[client](e, "consume", s.properties(client, "SCRAM-SHA-256")...))
	}
	for e, member := range members {
		e.awaitLines(e.produce(records(10, "before")), member.stdout)
	}
	time.Sleep(session)
	for e, member := range members {
		e.awaitLines(append(records(10, "before"), e.produce(records(10, "after"))...), member.stdout)
	}
	for _, node := range s.cluster.Nodes {
		s.match(node.Process.(*process.Broker).Output(), 0, "connection closed by the broker")
	}
}
