package web

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var signingKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// startSecure starts a broker whose superuser is admin, with the password "secret".
func startSecure(t *testing.T) (*target.Cluster, caller) {
	keys := fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q}]}`,
		base64.RawURLEncoding.EncodeToString(signingKey.Public().(ed25519.PublicKey)))
	cluster, callers := start(t, 1, `sasl.enabled.mechanisms=PLAIN,OAUTHBEARER
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
connection.failed.authentication.delay.ms=0
sasl.bootstrap.password.file=`+writeFile(t, "secret")+`
http.metrics.password.file=`+writeFile(t, "scrape")+`
sasl.oauthbearer.expected.issuer=issuer
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.jwks.endpoint.url=file://`+writeFile(t, keys),
		"--listen", "SASL_PLAINTEXT://{address},PLAINTEXT://127.0.0.1:0")
	return cluster, callers[0]
}

func (c caller) basic(credentials string) caller {
	return c.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(credentials)))
}

func (c caller) bearer(user string, lifetime time.Duration) caller {
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"EdDSA","kid":"k"}`)) + "." +
		encode(fmt.Appendf(nil, `{"sub":%q,"iss":"issuer","aud":"kafka","exp":%d}`,
			user, time.Now().Add(lifetime).Unix()))
	return c.with("Authorization", "Bearer "+signed+"."+encode(ed25519.Sign(signingKey, []byte(signed))))
}

func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	cluster, c := startSecure(t)
	ctx, cl := t.Context(), cluster.Client(t, kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()))
	c.basic("admin:secret").createTopic("t", 1)
	c.basic("admin:secret").createTopic("hidden", 1)
	document := decode[struct{ Paths map[string]map[string]any }](c.want(200, "/seek", "GET /openapi.json"))
	for path, methods := range document.Paths {
		for method := range methods {
			c.want(401, "", strings.ToUpper(method)+" "+regexp.MustCompile(`{\w+}`).ReplaceAllString(path, "t"))
		}
	}
	for _, rejected := range []caller{c, c.basic("admin:wrong"), c.basic("x:secret"), c.bearer("admin", -time.Hour)} {
		rejected.want(401, "", "GET /console/api/topics")
	}

	const publish, read = `POST /topics/t/messages {"messages":[{"value":""}]}`, "GET /topics/t/messages"
	target.Must(t, admin.SetPassword(ctx, cl, "alice", "old", 4096))
	c.basic("alice:old").want(403, "TOPIC_AUTHORIZATION_FAILED", publish)
	target.Must(t, admin.SetPassword(ctx, cl, "alice", "new", 4096))
	c.basic("alice:old").want(401, "", publish)
	alice := c.bearer("alice", time.Hour)
	allow := func(op kadm.ACLOperation) {
		target.Value(kadm.NewClient(cl).CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").AllowHosts("127.0.0.1").
			Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)))
	}
	allow(kadm.OpDescribe)
	c.basic("admin:secret").want(200, "", publish)
	for _, request := range []string{
		publish, `POST /topics/t/messages {"acks":"0","messages":[{"value":""}]}`, read, "GET /topics/t/stream",
		"GET /consumers/g/offsets", `POST /transactions/init {"transactional_id":"x"}`, "GET /console/api/traffic",
		`POST /console/api/topics/t/browse {"from":"newest"}`, "DELETE /console/api/topics/t",
		"GET /console/api/groups/g", "GET /console/api/cluster", "GET /console/api/topics/t/configs",
	} {
		alice.want(403, "AUTHORIZATION_FAILED", request)
	}
	if strings.Contains(alice.want(200, `"t"`, "GET /console/api/topics"), "hidden") {
		t.Error("the console lists a topic that the caller may not describe")
	}

	allow(kadm.OpAll)
	quota := admin.Quota{Entity: admin.QuotaEntity{"user": new("alice")}}
	limit := func(key string) {
		values := map[string]float64{key: 10}
		target.Must(t, admin.AlterQuota(ctx, cl, admin.Quota{Entity: quota.Entity, Values: values}))
	}
	limit("producer_byte_rate")
	alice.want(200, "", "POST /topics/t/messages {"+repeated(1000, `{"value":""}`)+"}")
	alice.want(429, "", publish)
	alice.want(200, `"high_watermark":1001`, read)
	target.Must(t, admin.AlterQuota(ctx, cl, quota, "producer_byte_rate"))
	alice.want(200, "", publish)
	limit("producer_byte_rate")
	unacknowledged := `POST /topics/t/messages {"acks":"0",` + repeated(1000, `{"value":""}`) + "}"
	alice.want(202, "", unacknowledged)
	alice.want(429, "", unacknowledged)
	limit("consumer_byte_rate")
	alice.want(200, "", read+"?offset=1")
	alice.want(429, "", read)
}

func TestClientCertificate(t *testing.T) {
	t.Parallel()
	files, monitoring := target.NewCertificates(t, 1), target.NewCertificates(t, 1)
	both := writeFile(t, string(target.Value(os.ReadFile(files.CA)))+string(target.Value(os.ReadFile(monitoring.CA))))
	properties := append(files.Properties, "ssl.client.auth=required", "listener.name.http.ssl.client.auth=requested",
		"listener.name.http.ssl.truststore.location="+both,
		"listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/")
	_, callers := start(t, 1, strings.ReplaceAll(strings.Join(properties, "\n"), "{id}", "1"),
		"--listen", "SSL://{address}", "--http", "https://127.0.0.1:0")
	c := callers[0]
	c.url, c.client.Transport = "https"+c.url[len("http"):], &http.Transport{TLSClientConfig: files.Client}
	c.basic("any:thing").want(401, "", "GET /console/api/session")
	present := func(from *target.Certificates) {
		keystore, certified := filepath.Join(filepath.Dir(from.CA), "1.pem"), files.Client.Clone()
		certified.Certificates = []tls.Certificate{target.Value(tls.LoadX509KeyPair(keystore, keystore))}
		c.client.Transport = &http.Transport{TLSClientConfig: certified}
	}
	present(files)
	c.want(200, "User:broker", "GET /console/api/session")
	present(monitoring)
	c.want(200, "highwater_metrics_restricted 0", "GET /metrics")
	c.want(401, "", "GET /console/api/session")
}

// A dedicated controller would otherwise give anonymous callers the data of secured brokers.
func TestDedicatedController_ServesNoData(t *testing.T) {
	t.Parallel()
	peer, web := process.FreeAddress(t), process.FreeAddress(t)
	b := process.New(t, highwater, process.DataDirs(t, 1)[0], "--listen", "CONTROLLER://"+peer, "--http", web,
		"--shards", "1", "--config",
		writeFile(t, "process.roles=controller\nhttp.api.enable=true\ncontroller.quorum.voters=1@"+peer))
	b.Launch(t)
	b.AwaitOutput(time.Minute, "msg=ready")
	c := caller{t, "http://" + web, http.Header{}, &http.Client{}}
	c.want(200, "", "GET /metrics")
	c.want(404, "HTTP_API_DISABLED", "GET /console/api/topics")
}

func TestOpenMetricsPort_ServesDataOnlyIfEnabled(t *testing.T) {
	t.Parallel()
	for properties, status := range map[string]int{"": 404, "http.api.enable=true\nhttp.allowed.hosts=a.example": 200} {
		_, callers := start(t, 1, properties, "--http", "0.0.0.0:0")
		callers[0].want(200, "", "GET /metrics")
		callers[0].with("Host", "A.example:80").want(status, "", "GET /console/api/topics")
	}
}
