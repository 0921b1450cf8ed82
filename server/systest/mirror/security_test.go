package mirror

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// writeFile returns the path of a new file with the given lines.
func writeFile(t *testing.T, lines ...string) string {
	path := filepath.Join(t.TempDir(), "file")
	target.Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// wantHidden checks that nothing that c shows about its mirror m has one of the secrets.
func (c *cluster) wantHidden(httpAddress, shown string, secrets ...string) {
	c.t.Helper()
	for _, path := range []string{"/console/api/mirrors", "/console/api/mirrors/m", "/metrics"} {
		shown += get(c.t, "http://"+httpAddress+path)
	}
	shown += c.run(0, "mirror", "list", "--output", "json") + c.Nodes[0].Process.(*process.Broker).Output()
	for _, secret := range secrets {
		if i := strings.Index(shown, secret); i >= 0 {
			c.t.Errorf("the secret %q is shown: %.300s", secret, shown[max(i-100, 0):])
		}
	}
}

func TestMutualTLS(t *testing.T) {
	nightly(t)
	files, address := target.NewCertificates(t, 1), process.FreeAddress(t)
	keystore := filepath.Join(filepath.Dir(files.CA), "1.pem")
	pair, err := tls.LoadX509KeyPair(keystore, keystore)
	target.Must(t, err)
	source := wrap(t, target.Highwater(t, highwater, 1,
		append(files.Properties, "listeners=SSL://{address}", "ssl.client.auth=required")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: files.Client.RootCAs, Certificates: []tls.Certificate{pair}}))
	copied := start(t, 1, "http.listener="+address, "logging.level=debug", authorizer, "super.users=User:ANONYMOUS")
	source.CreateTopic(t, "t", 1)
	source.write("t", 10, "secured")

	const protocol = "security.protocol=SSL"
	trust := "ssl.truststore.location=" + files.CA
	shown := copied.mirror(10, "m", source, "t", "--source-config", writeFile(t, protocol))
	wantText(t, shown, "unknown authority")
	wantText(t, copied.run(10, "mirror", "alter", "m", "--source-config", writeFile(t, protocol, trust)),
		"certificate required")
	shown += copied.run(0, "mirror", "alter", "m", "--source-config",
		writeFile(t, protocol, trust, "ssl.keystore.location="+keystore))
	wantSame(t, source, copied, "t")
	copied.wantHidden(address, shown, "PRIVATE KEY")
}

// The source's tokens last for three seconds, so the mirror must renew them.
func TestOAuth(t *testing.T) {
	nightly(t)
	const secret, wrong = "correct-horse-battery", "incorrect-staple"
	key, encode := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), base64.RawURLEncoding.EncodeToString
	header := encode([]byte(`{"alg":"EdDSA","kid":"k"}`))
	issue := func(lifetime time.Duration) string {
		signed := header + "." + encode(fmt.Appendf(nil, `{"sub":"mirror","iss":"issuer","aud":"kafka","exp":%d}`,
			time.Now().Add(lifetime).Unix()))
		return signed + "." + encode(ed25519.Sign(key, []byte(signed)))
	}
	var issued atomic.Int64
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if id, password, _ := r.BasicAuth(); id != "mirror" || password != secret || r.FormValue("scope") != "read" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error":"invalid_client","error_description":"%s is wrong"}`, wrong)
			return
		}
		issued.Add(1)
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":3}`, issue(3*time.Second))
	}))
	defer endpoint.Close()
	keys := fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q}]}`,
		encode(key.Public().(ed25519.PublicKey)))
	source := startWithSASL(t, "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.jwks.endpoint.url=file://"+writeFile(t, keys), "sasl.oauthbearer.clock.skew.seconds=0")
	address := process.FreeAddress(t)
	copied := start(t, 1, "http.listener="+address, "logging.level=debug", authorizer, "super.users=User:ANONYMOUS")
	source.CreateTopic(t, "t", 1)
	source.write("t", 10, "first")
	oauth := []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER"}
	withToken := func(lifetime time.Duration) string {
		return writeFile(t, append(oauth, "sasl.oauthbearer.token.file="+writeFile(t, issue(lifetime)))...)
	}
	withSecret := func(secret string) string {
		return writeFile(t, append(oauth, "sasl.oauthbearer.token.endpoint.url="+endpoint.URL,
			"sasl.oauthbearer.scope=read", "sasl.oauthbearer.client.credentials.client.id=mirror",
			"sasl.oauthbearer.client.credentials.client.secret="+secret)...)
	}

	shown := copied.mirror(10, "m", source, "t", "--source-config", withToken(-time.Hour))
	wantText(t, shown, "authentication failed")
	shown += copied.run(0, "mirror", "alter", "m", "--source-config", withToken(time.Hour))
	wantSame(t, source, copied, "t")
	shown += copied.run(10, "mirror", "alter", "m", "--source-config", withSecret(wrong))
	wantText(t, shown, `status 401 and error "invalid_client"`)
	shown += copied.run(0, "mirror", "alter", "m", "--source-config", withSecret(secret))
	time.Sleep(4 * time.Second)
	source.write("t", 10, "second")
	wantSame(t, source, copied, "t")
	if issued.Load() < 2 {
		t.Errorf("the mirror has got %d token(s)", issued.Load())
	}
	wantText(t, source.run(0, "topic", "list", "--command-config", withSecret(secret)), "t")
	copied.wantHidden(address, shown, secret, wrong, header)
}

// startWithSASL starts a broker with the user admin. Every user of these tests has its name as its password.
func startWithSASL(t *testing.T, properties ...string) *cluster {
	return wrap(t, target.Highwater(t, highwater, 1, slices.Concat(smallCluster, properties, []string{
		"listeners=SASL_PLAINTEXT://{address}", "sasl.bootstrap.password.file=" + writeFile(t, "admin"),
	})...), kgo.SASL(scram.Auth{User: "admin", Pass: "admin"}.AsSha512Mechanism()))
}

// The documented permissions suffice in both clusters, and a missing one is reported.
func TestACLs(t *testing.T) {
	nightly(t)
	login := func(user string) string {
		return writeFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.username="+user, "sasl.password="+user)
	}
	as := func(c *cluster, user string, code int, args ...string) string {
		t.Helper()
		return c.run(code, append(args, "--command-config", login(user))...)
	}
	allow := func(c *cluster, operation string, resources ...string) {
		as(c, "admin", 0, append([]string{"acl", "add", "--user", "user", "--operation", operation}, resources...)...)
	}
	var source, copied *cluster
	for _, c := range []**cluster{&source, &copied} {
		*c = startWithSASL(t, authorizer, "super.users=User:admin")
		as(*c, "admin", 0, "user", "set", "user", "--password-file", writeFile(t, "user"))
	}
	source.CreateTopic(t, "orders", 1)
	source.write("orders", 10, "value")
	source.commit("billing", 7)
	create := []string{
		"mirror", "create", "m", "--source", source.Bootstrap(), "--topics", ".*", "--refresh", "200ms",
		"--source-config", login("user"),
	}
	await := func(text string) {
		t.Helper()
		target.Eventually(t, timeout, func() error {
			r := process.Run(t, timeout, highwater, "mirror", "status", "m", "-b", copied.Bootstrap(),
				"--command-config", login("user"))
			if !strings.Contains(r.Stdout+r.Stderr, text) {
				return fmt.Errorf("the status lacks %q: %s%s", text, r.Stdout, r.Stderr)
			}
			return nil
		})
	}

	wantText(t, as(copied, "user", 1, create...), "CLUSTER_AUTHORIZATION_FAILED")
	allow(copied, "alter-configs", "--cluster")
	wantText(t, as(copied, "user", 0, create...), "no topic that the mirror's user may describe")
	wantText(t, as(copied, "user", 1, "mirror", "promote", "m", "--dry-run"), "it has no topics")
	wantText(t, as(copied, "user", 10, "mirror", "promote", "m"), "it has no topics")
	allow(source, "describe", "--topic", "orders")
	await("cannot read its configs: the mirror's user needs")
	allow(source, "describe-configs", "--topic", "orders")
	await("GROUP_AUTHORIZATION_FAILED")
	wantText(t, as(copied, "user", 1, "mirror", "delete", "m", "--dry-run"), "still writes 1 topic")
	allow(copied, "describe", "--group", "__mirror.m")
	await("needs Describe on the topic")
	allow(copied, "describe", "--topic", "orders")
	await("cannot fetch offset 0 from source broker")
	allow(source, "read", "--topic", "orders")
	await("no consumer group that the mirror's user may describe")
	allow(source, "describe", "--group", "billing")
	wantSame(t, source, copied, "orders")
	await("copying")
	as(copied, "user", 0, "mirror", "promote", "m")
	copied.awaitCommitted("billing", 7)
	as(copied, "user", 0, "mirror", "delete", "m")
}
