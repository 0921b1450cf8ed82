package mirror

import (
	"encoding/json"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/server/admin/failback"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// site is a cluster with SASL, ACLs and a registry. Its super user admin has a password of its own.
type site struct {
	*cluster
	login    string // a properties file for admin
	url      string // of the registry
	registry *sr.Client
}

func loginFile(t *testing.T, user, password string) string {
	return writeFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.username="+user, "sasl.password="+password,
		"basic.auth.user.info="+user+":"+password)
}

func startSite(t *testing.T, nodes int, password string) *site {
	_, port, err := net.SplitHostPort(process.FreeAddress(t))
	target.Must(t, err)
	running := target.Highwater(t, highwater, nodes, slices.Concat(smallCluster, []string{
		"listeners=SASL_PLAINTEXT://{address}", "sasl.bootstrap.password.file=" + writeFile(t, password), authorizer,
		"super.users=User:admin", "http.listener=127.0.0.{id}:" + port,
		"listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
	})...)
	s := &site{
		cluster: wrap(t, running, kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism())),
		login:   loginFile(t, "admin", password), url: "http://127.0.0.1:" + port,
	}
	s.flags = []string{"--command-config", s.login, "--timeout", timeout.String()}
	s.registry, err = sr.NewClient(sr.URLs(s.url), sr.BasicAuth("admin", password))
	target.Must(t, err)
	return s
}

func (s *site) do(line string) string {
	s.t.Helper()
	return s.run(0, strings.Fields(line)...)
}

func (s *site) setPassword(user, password string) {
	s.t.Helper()
	s.do("user set " + user + " --password-file " + writeFile(s.t, password))
}

// awaitLogin waits until a password is accepted or rejected.
func (s *site) awaitLogin(user, password string, accepted bool) {
	s.t.Helper()
	login := loginFile(s.t, user, password)
	target.Eventually(s.t, timeout, func() error {
		r := s.Command(s.t, "topic", "list", "--command-config", login)
		rejected := strings.Contains(strings.ToLower(r.Stderr), "authentication")
		return target.Expect(accepted && r.Code == 0 || !accepted && rejected, "%s logs in with %s: exit code %d: %s",
			user, password, r.Code, r.Stderr)
	})
}

// awaitSameAccess waits until s lists the same ACLs and quotas as source, which include the given texts.
func (s *site) awaitSameAccess(source *site, texts ...string) {
	s.t.Helper()
	list := func(c *site) string { return c.do("acl list") + c.do("quota list") }
	target.Eventually(s.t, timeout, func() error {
		got, want := list(s), list(source)
		return target.Expect(got == want, "the ACLs and quotas are\n%s\nwant\n%s", got, want)
	})
	wantText(s.t, list(s), texts...)
}

// register registers an Avro record with the given name, and returns its ID.
func (s *site) register(subject, name string, references ...sr.SchemaReference) (id int) {
	s.t.Helper()
	fields := ""
	for _, r := range references {
		fields = fmt.Sprintf(`{"name":"f","type":%q}`, r.Name)
	}
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, fields)
	target.Eventually(s.t, timeout, func() (err error) {
		schema := sr.Schema{Schema: text, References: references}
		id, err = s.registry.RegisterSchema(s.t.Context(), subject, schema, -1, -1)
		return err
	})
	return id
}

// awaitSameSchemas waits until s has the n live versions of source, with their IDs.
func (s *site) awaitSameSchemas(source *site, n int) {
	s.t.Helper()
	target.Eventually(s.t, timeout, func() error {
		got, gotErr := s.registry.AllSchemas(s.t.Context())
		want, wantErr := source.registry.AllSchemas(s.t.Context())
		return target.Expect(len(got) == n && reflect.DeepEqual(got, want),
			"the schemas are %+v (%v), want %d: %+v (%v)", got, gotErr, n, want, wantErr)
	})
}

func (s *site) awaitProblem(name, text string) {
	s.t.Helper()
	s.await(name, func(status *mirrors.Status) bool {
		return strings.Contains(strings.Join(status.Problems, "\n"), text)
	})
}

// failBack runs the command with source as the promoted cluster.
func (s *site) failBack(code int, name string, source *site, args ...string) string {
	s.t.Helper()
	return s.run(code, append([]string{
		"mirror", "failback", name, "--source", source.Bootstrap(), "--source-config", source.login, "--topics", ".*",
		"--refresh", "200ms", "--copy", "users,acls,quotas",
	}, args...)...)
}

func (s *site) planFailback(name string, source *site) (plan failback.Plan) {
	s.t.Helper()
	printed := s.failBack(0, name, source, "--dry-run", "--output", "json")
	target.Must(s.t, json.NewDecoder(strings.NewReader(printed)).Decode(&plan))
	return plan
}

func TestFailOverAndBack(t *testing.T) {
	nightly(t)
	east, west := startSite(t, 3, "east"), startSite(t, 1, "west")
	east.CreateTopic(t, "orders", 2)
	east.write("orders", 100, "shared")
	east.setPassword("alice", "first")
	east.setPassword("bob", "bob")
	east.do("acl add --user alice --operation read --topic orders")
	east.do("quota set --user alice producer_byte_rate=1MB")
	east.register("orders-value", "Shared")
	txn := east.Client(t, kgo.TransactionalID("split"), kgo.TransactionTimeout(timeout))
	target.Must(t, txn.BeginTransaction())
	target.Must(t, txn.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())

	created := west.mirror(0, "east", east.cluster, ".*", "--source-config", east.login, "--copy", "users,acls,quotas")
	wantText(t, created, "User:admin keeps its own password")
	awaitOffsets(t, east.cluster, west.cluster, "orders")
	west.awaitSameSchemas(east, 1)
	west.awaitSameAccess(east, "alice")
	west.awaitLogin("alice", "first", true)
	wantText(t, west.do("mirror status east"), "1 ACLs, 1 quotas, 2 users")

	// The east keeps working after the west has been promoted.
	west.do("mirror promote east --force")
	east.write("orders", 30, "lost")
	target.Must(t, txn.EndTransaction(t.Context(), kgo.TryCommit))
	east.commit("billing", 120)
	lostID := east.register("lost-value", "Lost")
	west.write("orders", 50, "new")
	if id := west.register("new-value", "New"); id != lostID {
		t.Fatalf("the clusters have assigned the IDs %d and %d, so they have not diverged", lostID, id)
	}
	west.setPassword("alice", "second")
	west.do("user delete bob")
	west.do("acl add --user alice --operation write --topic orders")
	west.do("quota set --user alice producer_byte_rate=2MB")

	// A topic with the same name and records, but another history, prevents the failback.
	for _, s := range []*site{east, west} {
		s.CreateTopic(t, "unrelated", 1)
		s.write("unrelated", 5, "same")
	}
	wantText(t, east.failBack(10, "west", west, "--yes"), "unrelated: the source's topic is not a promoted copy")
	east.deleteTopic("unrelated")
	wantText(t, east.failBack(2, "west", west), "rewind group billing in orders-0 from offset 120 to 100",
		`replace user "alice"`, `delete user "bob"`, "add --yes")
	plan := east.planFailback("west", west)
	if p := plan.Topics[1].Partitions[0]; p.Divergence != 100 || p.End != 130 || p.Records != 30 || p.Recopy != "" {
		t.Fatalf("the plan for orders-0 is %+v", p)
	}
	if n := len(east.read("orders")); n != 132 {
		t.Fatalf("the east has %d records and markers before the failback, want 132", n)
	}

	// One replica misses the failback, and later serves the topic alone.
	east.Brokers[2].Stop(t)
	east.failBack(0, "west", west, "--yes")
	east.Brokers[2].Start(t)
	wantSame(t, west.cluster, east.cluster, "orders")
	wantSame(t, west.cluster, east.cluster, "unrelated")
	east.awaitCommitted("billing", 100)
	east.awaitSameSchemas(west, 2)
	east.awaitSameAccess(west, "WRITE")
	east.awaitLogin("alice", "second", true)
	east.awaitLogin("bob", "bob", false)
	east.awaitLogin("admin", "east", true)
	for _, b := range east.Brokers {
		east.awaitInSync("orders")
		b.Stop(t)
		wantSame(t, west.cluster, east.cluster, "orders")
		b.Start(t)
	}

	// After a planned promotion, the west becomes the standby again without losing anything.
	east.do("mirror promote west --quiet-period 1s")
	east.write("orders", 10, "home")
	wantText(t, east.failBack(10, "again", west, "--yes"), "fail back in the other direction")
	wantText(t, west.failBack(0, "east2", east, "--yes"), "discards 0 record(s) with 0 bytes from 3 topic(s)")
	if n := wantSame(t, east.cluster, west.cluster, "orders"); n != 161 {
		t.Errorf("the topic has %d records and markers, want 161", n)
	}
}

func (s *site) awaitInSync(topic string) {
	s.t.Helper()
	target.Eventually(s.t, timeout, func() error {
		topics, err := s.adm.ListTopics(s.t.Context(), topic)
		for _, p := range topics[topic].Partitions {
			if len(p.ISR) < len(s.Brokers) {
				return fmt.Errorf("%s-%d has the ISR %v", topic, p.Partition, p.ISR)
			}
		}
		return err
	})
}

func TestCopy_FollowsTheSourceAndKeepsWhatIsLocal(t *testing.T) {
	nightly(t)
	east, west := startSite(t, 1, "east"), startSite(t, 1, "west")
	for user, password := range map[string]string{"alice": "first", "carol": "east", "ops": "east"} {
		east.setPassword(user, password)
	}
	east.do("acl add --user alice --operation read --topic orders")
	east.do("quota set --user alice producer_byte_rate=1MB consumer_byte_rate=1MB")
	east.register("item", "Item")
	east.register("orders-value", "Order", sr.SchemaReference{Name: "Item", Subject: "item", Version: 1})
	east.register("a/b", "Gone")
	for _, user := range []string{"carol", "dave", "ops"} {
		west.setPassword(user, "west")
	}
	west.do("acl add --user ops --operation alter --cluster")
	west.do("acl add --user dave --operation alter-configs --cluster")
	west.register("item", "Other")

	definition := []string{"--source-config", east.login, "--copy", "users,acls,quotas", "--schema-registry", east.url}
	weak := *west.cluster
	weak.flags = []string{"--command-config", loginFile(t, "dave", "west")}
	wantText(t, weak.mirror(1, "m", east.cluster, "orders", definition...), "lacks ALTER on the cluster")
	wantText(t, west.mirror(10, "m", east.cluster, "orders", definition...), "User:ops keeps its own password",
		`user "carol" differs from the source's`, "ID 1 belongs to another schema")
	wantText(t, weak.run(1, "mirror", "alter", "m", "--max-rate", "1MB"), "lacks ALTER on the cluster")
	west.awaitLogin("carol", "west", true)
	west.awaitLogin("alice", "first", true)

	// The documented remedies end the conflicts.
	west.do("user delete carol")
	for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
		_, err := west.registry.DeleteSubject(t.Context(), "item", how)
		target.Must(t, err)
	}
	west.awaitSameSchemas(east, 3)
	west.awaitLogin("carol", "east", true)

	east.setPassword("alice", "second")
	east.do("user delete carol")
	east.do("acl delete --user alice --operation read --topic orders")
	east.do("quota delete --user alice consumer_byte_rate")
	_, err := east.registry.DeleteSubject(t.Context(), "a/b", sr.SoftDelete)
	target.Must(t, err)
	west.awaitSameSchemas(east, 2)
	_, err = east.registry.DeleteSubject(t.Context(), "a/b", sr.HardDelete)
	target.Must(t, err)
	west.await("m", func(s *mirrors.Status) bool {
		return s.Healthy() && strings.HasPrefix(s.Copied, "0 ACLs, 1 quotas, 1 users, 2 schema versions")
	})
	west.awaitLogin("alice", "second", true)
	west.awaitLogin("carol", "east", false)
	if acls, quotas := west.do("acl list"), west.do("quota list"); strings.Contains(acls, "alice") ||
		!strings.Contains(acls, "dave") || quotas != east.do("quota list") {
		t.Errorf("the target has\n%s%s", acls, quotas)
	}

	// Neither a local change nor the loss of the source overwrites or deletes anything.
	west.setPassword("alice", "west")
	west.awaitProblem("m", `user "alice" differs`)
	east.Brokers[0].Kill(t)
	west.awaitProblem("m", "cannot copy schema versions")
	for _, user := range []string{"alice", "dave", "ops", "admin"} {
		west.awaitLogin(user, "west", true)
	}
	wantText(t, west.do("quota list"), "alice")
}

func TestCopy_StopsWhileTheSourceIsAnotherCluster(t *testing.T) {
	east, other, west := startSite(t, 1, "east"), startSite(t, 1, "east"), startSite(t, 1, "west")
	east.setPassword("alice", "first")
	east.do("acl add --user alice --operation read --topic orders")
	east.do("quota set --user alice producer_byte_rate=1MB")
	east.register("item", "Item")
	other.CreateTopic(t, "foreign", 1)
	west.mirror(0, "m", east.cluster, "foreign", "--source-config", east.login, "--copy", "users,acls,quotas",
		"--schema-registry", east.url)
	connect := func(source *site) {
		// The exit code reflects the status, which is checked below.
		west.Command(t, append([]string{
			"mirror", "alter", "m", "--source", source.Bootstrap(), "--source-config", source.login,
			"--schema-registry", other.url,
		}, west.flags...)...)
	}

	connect(other)
	west.awaitProblem("m", "if it is lost, use highwater mirror promote --force")
	west.awaitProblem("m", "cannot copy users: the source is now cluster")
	west.awaitLogin("alice", "first", true)
	west.awaitSameAccess(east, "alice")
	if topics := west.do("topic list"); strings.Contains(topics, "foreign") {
		t.Errorf("a topic of another cluster was copied:\n%s", topics)
	}

	// The cluster returns, but its registry stays empty.
	connect(east)
	east.do("user delete alice")
	west.awaitLogin("alice", "first", false)
	west.awaitProblem("m", "no longer has 1 of the 1 live versions")
	west.awaitSameSchemas(east, 1)
}
