package mirror

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// securedKafka is Apache Kafka with ACLs, a listener for SASL_SSL and one that requires client certificates.
type securedKafka struct {
	*cluster     // with a superuser's client
	ca           *certs.Authority
	trust        string // the property that trusts ca
	sasl, mutual string // addresses
}

func keystore(t *testing.T, ca *certs.Authority, name string, node event.NodeID) string {
	text, err := ca.Issue(name, node, time.Now().Add(time.Hour))
	target.Must(t, err)
	return writeFile(t, string(text))
}

func newAuthority(t *testing.T) *certs.Authority {
	ca, err := certs.NewAuthority(time.Now().Add(time.Hour))
	target.Must(t, err)
	return ca
}

const sourcePassword = "correct-horse-battery"

func startSecuredKafka(t *testing.T) *securedKafka {
	k := &securedKafka{ca: newAuthority(t), sasl: process.FreeAddress(t)}
	k.trust = "ssl.truststore.location=" + writeFile(t, string(k.ca.PEM()))
	own := keystore(t, k.ca, "broker", 1)
	const login = "listener.name.sasl_ssl.%s.sasl.jaas.config=org.apache.kafka.common.security.%s required %s;"
	running := target.Kafka(t, 1, append(slices.Clone(smallCluster),
		"listeners=SSL://{address},SASL_SSL://"+k.sasl+",CONTROLLER://{controller}", "inter.broker.listener.name=SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+own, "ssl.truststore.type=PEM", k.trust,
		"ssl.client.auth=required", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		fmt.Sprintf(login, "plain", "plain.PlainLoginModule", `user_plain="`+sourcePassword+`"`),
		fmt.Sprintf(login, "scram-sha-256", "scram.ScramLoginModule", ""),
		fmt.Sprintf(login, "scram-sha-512", "scram.ScramLoginModule", ""),
		"connections.max.reauth.ms=5000", authorizer, "super.users=User:CN=broker;User:ANONYMOUS")...)
	pair, err := tls.LoadX509KeyPair(own, own)
	target.Must(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(k.ca.PEM())
	k.cluster, k.mutual = wrap(t, running, kgo.DialTLSConfig(config)), running.Bootstrap()
	for user, m := range map[string]kadm.ScramMechanism{"sha256": kadm.ScramSha256, "sha512": kadm.ScramSha512} {
		altered, err := k.adm.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: sourcePassword}})
		target.Must(t, errors.Join(err, altered.Error()))
	}
	return k
}

func (k *securedKafka) login(mechanism, user, password string) []string {
	return []string{
		"security.protocol=SASL_SSL", k.trust, "sasl.mechanism=" + mechanism, "sasl.username=" + user,
		"sasl.password=" + password,
	}
}

func (k *securedKafka) certificate(ca *certs.Authority) []string {
	return []string{
		"security.protocol=SSL", k.trust, "ssl.keystore.location=" + keystore(k.t, ca, "mirror", event.NoNode),
	}
}

func TestSecuredKafka(t *testing.T) {
	nightly(t)
	k, ours := startSecuredKafka(t), target.Highwater(t, highwater, 3, smallCluster...)
	t.Run("rejections", func(t *testing.T) {
		t.Parallel()
		testRejections(t, k, wrap(t, ours))
	})
	for name, c := range map[string]struct {
		address, principal string
		config             []string
	}{
		"plain":       {k.sasl, "plain", k.login("PLAIN", "plain", sourcePassword)},
		"sha256":      {k.sasl, "sha256", k.login("SCRAM-SHA-256", "sha256", sourcePassword)},
		"sha512":      {k.sasl, "sha512", k.login("SCRAM-SHA-512", "sha512", sourcePassword)},
		"certificate": {k.mutual, "CN=mirror", k.certificate(k.ca)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testLeastPrivilege(t, wrap(t, k.Cluster, k.ClientOptions...), wrap(t, ours), name, "User:"+c.principal,
				"--source", c.address, "--source-config", writeFile(t, c.config...))
		})
	}
}

// testRejections checks the reason for each mistake in --source-config. A later line overrides an earlier one.
func testRejections(t *testing.T, k *securedKafka, copied *cluster) {
	stranger, plain := newAuthority(t), k.login("PLAIN", "plain", sourcePassword)
	with := func(lines ...string) []string { return slices.Concat(plain, lines) }
	for i, c := range []struct {
		want, address string
		config        []string
	}{
		{"Invalid username or password", k.sasl, with("sasl.password=incorrect")},
		{"invalid credentials", k.sasl, k.login("SCRAM-SHA-512", "sha512", "incorrect")},
		{"does not offer the SASL mechanism", k.sasl,
			with("sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.file="+writeFile(t, "a.b.c"))},
		{"unknown authority (set ssl.truststore.location", k.sasl,
			with("ssl.truststore.location=" + writeFile(t, string(stranger.PEM())))},
		{"the listener requires TLS", k.sasl, with("security.protocol=SASL_PLAINTEXT")},
		{"security.protocol does not match", k.sasl, with("security.protocol=SSL")},
		{"security.protocol", copied.Bootstrap(), plain},
		{"client certificate", k.mutual, with("security.protocol=SSL")},
		{"client certificate", k.mutual, k.certificate(stranger)},
		{"the listener does not use SASL", k.mutual, append(k.certificate(k.ca), plain...)},
	} {
		name := fmt.Sprint("rejected", i)
		out := copied.run(10, "mirror", "create", name, "--source", c.address, "--topics", "none",
			"--source-config", writeFile(t, c.config...))
		wantText(t, out, c.want)
		copied.run(0, "mirror", "delete", name)
	}
}

// testLeastPrivilege grants the documented ACLs one by one. name is that of the mirror, its topic and its group.
// flags are --source and --source-config, with their values.
func testLeastPrivilege(t *testing.T, source, copied *cluster, name, principal string, flags ...string) {
	ctx := t.Context()
	acl := func(op kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow(principal).AllowHosts("*").Operations(op).
			ResourcePatternType(kadm.ACLPatternLiteral)
	}
	allow := func(b *kadm.ACLBuilder) {
		results, err := source.adm.CreateACLs(ctx, b)
		target.Must(t, err)
		target.Must(t, results[0].Err)
	}
	revoke := func(b *kadm.ACLBuilder) {
		results, err := source.adm.DeleteACLs(ctx, b)
		target.Must(t, err)
		target.Must(t, results[0].Err)
	}
	await := func(text string) {
		t.Helper()
		copied.await(name, func(s *mirrors.Status) bool { return strings.Contains(fmt.Sprint(*s), text) })
	}
	source.CreateTopic(t, name, 2)
	producer := source.Client(t, kgo.TransactionalID(name))
	transact := func() {
		for i := range 6 {
			target.Must(t, errors.Join(producer.BeginTransaction(),
				producer.ProduceSync(ctx, &kgo.Record{Topic: name}, &kgo.Record{Topic: name, Partition: 1}).FirstErr(),
				producer.EndTransaction(ctx, i%3 != 0)))
		}
	}
	commit := func(offset int64) {
		offsets := kadm.OffsetsList{{Topic: name, At: offset}}.Offsets()
		target.Eventually(t, timeout, func() error { return source.adm.CommitAllOffsets(ctx, name, offsets) })
	}
	transact()
	commit(4)

	wantText(t, copied.run(0, append([]string{"mirror", "create", name, "--topics", ".*", "--refresh", "200ms"},
		flags...)...), "no topic that the mirror's user may describe")
	allow(acl(kadm.OpDescribe).Topics(name))
	await("cannot read its configs: the mirror's user needs")
	allow(acl(kadm.OpDescribeConfigs).Topics(name))
	await("cannot fetch offset 0 from source broker 1: the mirror's user needs")
	allow(acl(kadm.OpRead).Topics(name))
	await("no consumer group that the mirror's user may describe")
	allow(acl(kadm.OpDescribe).Groups(name))
	wantSame(t, source, copied, name)

	revoke(acl(kadm.OpRead).Topics(name))
	await("from source broker 1: the mirror's user needs")
	transact()
	commit(16)
	wantText(t, copied.run(3, "mirror", "promote", name, "--wait", "3s"), "was not promoted")
	allow(acl(kadm.OpRead).Topics(name))
	wantSame(t, source, copied, name)

	// Kafka ends each SASL session after 5 s, which must not interrupt the copy.
	copied.await(name, (*mirrors.Status).Healthy)
	for range 16 {
		time.Sleep(500 * time.Millisecond)
		copied.run(0, "mirror", "status", name)
	}
	copied.run(10, "mirror", "alter", name, "--source-config", writeFile(t, "security.protocol=PLAINTEXT"))
	copied.awaitPartition(name, name, "failing", "the listener requires TLS")
	transact()
	commit(28)
	copied.run(0, append([]string{"mirror", "alter", name}, flags[2:]...)...)
	copied.run(0, "mirror", "promote", name)
	if n := wantSame(t, source, copied, name); n != 2*(12+18) {
		t.Errorf("the copy has %d committed records and markers, want 60", n)
	}
	offsets, err := copied.adm.FetchOffsets(ctx, name)
	if o, _ := offsets.Lookup(name, 0); o.At != 28 {
		t.Errorf("the group has the offset %d and the error %v, want 28", o.At, err)
	}
	copied.write(name, 1, "promoted")
}
