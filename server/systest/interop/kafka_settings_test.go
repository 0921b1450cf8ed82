package interop

import (
	"context"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The expectations of these scenarios are the behaviour of Apache Kafka 4.4.0.
func init() {
	register(
		scenario{name: "settings of an OAuth listener", run: oauthListener},
		scenario{name: "tool view of deleted offsets", run: deletedOffsetsDisappear},
		scenario{name: "tool guess of the version", run: func(e *env) {
			versions, err := e.admin.ApiVersions(e.Context())
			target.Must(e, err)
			e.match(new(versions[1]).VersionGuess(), 1, `^(at least )?v(3\.9|4\.\d+)$`)
		}},
		scenario{name: "confluent-kafka zero timeout", run: zeroTimeout},
	)
}

// oauthListener logs in on a listener that has its own keys, whose key server has a private authority.
func oauthListener(shared *env) {
	keys, token := issueToken(shared)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, keys)
	}))
	defer server.Close()
	ca := shared.write(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	const own = "listener.name.sasl_plaintext."
	properties := []string{
		"listeners=SASL_PLAINTEXT://{address}", "sasl.enabled.mechanisms=OAUTHBEARER",
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.jwks.endpoint.url=" + server.URL,
		own + "oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule " +
			fmt.Sprintf(`required unsecuredLoginStringClaim_sub="x" ssl.truststore.location=%q `, ca) +
			`ssl.truststore.type="PEM";`,
	}
	for name, more := range map[string][]string{
		"truststore": nil,
		"limits": {
			own + "max.connections=100", own + "num.network.threads=4",
			own + "scram-sha-512.connections.max.reauth.ms=60000",
		},
	} {
		cluster := target.Highwater(shared, highwater, 1, append(more, properties...)...)
		if err := cluster.Client(shared, kgo.SASL(oauth.Auth{Token: token}.AsMechanism())).Ping(
			target.Deadline(shared, timeout)); err != nil {
			shared.Errorf("%s: the login failed: %v", name, err)
		}
	}
}

// deletedOffsetsDisappear reads __consumer_offsets as kminion 2.3.5 does in its offsetsTopic mode.
func deletedOffsetsDisappear(e *env) {
	e.createTopic()
	other := newEnv(e.T, e.cluster, e.topic+" other")
	other.createTopic()
	const last = 7
	commit := func(topic string, offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, offset, -1)
		e.await(func() error { return e.admin.CommitAllOffsets(e.Context(), e.topic, offsets) })
	}
	commit(e.topic, 1)
	_, err := e.admin.DeleteTopic(e.Context(), e.topic)
	target.Must(e, err)
	e.await(func() error {
		offsets, err := e.admin.FetchOffsets(e.Context(), e.topic)
		return target.Expect(err == nil && len(offsets) == 0, "the group has %v (%w)", offsets, err)
	})
	commit(other.topic, last)

	consumer, topics := e.cluster.Client(e.T, kgo.ConsumeTopics("__consumer_offsets")), map[string]bool{}
	ctx, cancel := context.WithTimeout(e.Context(), timeout)
	defer cancel()
	for !topics[other.topic] {
		fetches := consumer.PollFetches(ctx)
		target.Must(e, fetches.Err())
		for _, r := range fetches.Records() {
			var key kmsg.OffsetCommitKey
			if binary.BigEndian.Uint16(r.Key) > 1 || key.ReadFrom(r.Key) != nil || key.Group != e.topic {
				continue
			}
			topics[key.Topic] = true
			if r.Value == nil {
				delete(topics, key.Topic)
			}
		}
	}
	if len(topics) != 1 {
		e.Errorf("the group has offsets in %v, want only %s", topics, other.topic)
	}
}

// zeroTimeout requires a warning about a request that confluent-kafka 2.16.2 reports as a success.
func zeroTimeout(shared *env) {
	e := newEnv(shared.T, target.Highwater(shared, highwater, 1), shared.topic)
	e.run(python(e, "-c", `import sys; from confluent_kafka.admin import AdminClient, NewTopic
admin = AdminClient({"bootstrap.servers": sys.argv[1]})
admin.create_topics([NewTopic("t", 1)], operation_timeout=0)["t"].result()`, e.cluster.Bootstrap()))
	e.await(func() error {
		return target.Expect(strings.Contains(e.cluster.Brokers[0].Output(), "its timeout is 0"), "there is no warning")
	})
}
