package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// applier runs commands as one user of a secured cluster.
type applier struct {
	t       *testing.T
	cluster *target.Cluster
	user    string
}

func (a applier) file(text string) string {
	path := filepath.Join(a.t.TempDir(), "file")
	target.Must(a.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (a applier) run(code int, line string, texts ...string) string {
	a.t.Helper()
	login := a.file("security.protocol=SASL_PLAINTEXT\nsasl.password=secret\nsasl.username=" + a.user)
	return a.cluster.Run(a.t, code, line+" --command-config "+login, texts...)
}

func (a applier) apply(code int, text, flags string, texts ...string) string {
	a.t.Helper()
	return a.run(code, "apply "+a.file(text)+" "+flags, texts...)
}

// refuses checks that a file is not applied, not even in part.
func (a applier) refuses(text, flags string, texts ...string) {
	a.t.Helper()
	root := applier{a.t, a.cluster, "admin"}
	before := root.run(0, "export")
	a.apply(1, text, flags, append(texts, "nothing was changed")...)
	if after := root.run(0, "export"); after != before {
		a.t.Errorf("a refused file has changed the cluster from\n%s\nto\n%s", before, after)
	}
}

func startApplier(t *testing.T) applier {
	a := applier{t: t, user: "admin"}
	a.cluster = target.Highwater(t, highwater, 3, "listeners=SASL_PLAINTEXT://{address}", "super.users=User:admin",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "sasl.bootstrap.password.file="+a.file("secret"),
		"listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	a.cluster.ClientOptions = []kgo.Opt{kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())}
	return a
}

const appliedFile = `# Make a cluster match this file with: highwater apply FILE
dynamic_configs:
  log.retention.ms: 864000000
  min.insync.replicas: 2
topics:
  __mine:
    partitions: 1
    replicas: 1
  orders:
    partitions: 3
    replicas: 3
    configs:
      min.cleanable.dirty.ratio: 0.25
      retention.ms: -1
  plain:
    partitions: 1
    replicas: 3
acls:
  - {user: "*", cluster: true, host: "10.0.0.0/8", deny: true, operations: [all]}
  - {user: alice, group: "a b, é", operations: [read]}
  - {user: alice, topic: ord, prefixed: true, operations: [read, describe-configs]}
quotas:
  - {default_ip: true, connection_creation_rate: 5000}
  - {user: alice, default_client_id: true, producer_byte_rate: 10000000, request_percentage: 12.5}
`

func TestApply(t *testing.T) {
	t.Parallel()
	a := startApplier(t)
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(appliedFile) }
	a.apply(0, appliedFile, "--dry-run", "+ topic orders", "9 to create, 1 to update, 0 to delete")
	a.apply(10, appliedFile, "--check")
	a.apply(0, appliedFile, "", "applied 10 change(s)")
	a.apply(0, appliedFile, "--prune --check", "nothing to change")
	if got := a.run(0, "export"); got != appliedFile {
		t.Fatalf("got the export\n%s\nwant\n%s", got, appliedFile)
	}
	a.apply(0, edit("0.25", "' .250'", "10000000", "10MB", "describe-configs", "DESCRIBE_CONFIGS"), "",
		"nothing to change")
	a.apply(0, a.run(0, "cluster export"), "", "nothing to change", "only the simulator reads")

	cl := a.cluster.Client(t)
	for i := range 20 {
		r := &kgo.Record{Topic: []string{"orders", "plain"}[i/10], Key: []byte("k"), Timestamp: time.Now()}
		if i%10 < 4 {
			r.Timestamp = r.Timestamp.Add(-48 * time.Hour)
		}
		target.Must(t, cl.ProduceSync(t.Context(), r).FirstErr())
	}
	const day = "86400000"
	added := edit("  plain:", "  added:\n  plain:")
	a.refuses(strings.Replace(added, "ms: -1", "ms: "+day, 1), "--prune", "topic orders deletes 4 of 10 offset(s)")
	a.refuses(edit("ms: 864000000", "ms: "+day), "", "topic plain deletes 4 of 10 offset(s)")
	a.refuses("dynamic_configs: {log.cleanup.policy: compact}", "", "topic plain deletes up to 10 of 10")
	a.refuses("dynamic_configs: {topic.trash.retention.ms: 0}", "", "erases deleted topics earlier")
	a.refuses(edit("      retention.ms: -1\n", ""), "--prune", "topic orders deletes 0 of 10", "retention.ms=864000000")
	a.refuses(edit("partitions: 3", "partitions: 2"), "--prune --shorten", "cannot be reduced to 2")
	a.refuses(edit("replicas: 1", "replicas: 2"), "--prune --shorten", "cluster reassign")
	a.refuses(strings.Replace(added, "added:", "added: {replicas: 4}", 1), "", "topic added: ", "INVALID_REPLICATION")
	a.refuses(strings.Replace(added, "topic: ord,", `topic: "ord ",`, 1), "", "ends with a space")
	a.refuses("incomplete: [acls]\ntopics: {}", "--prune", "what the file lacks")
	a.apply(2, "topics:\n", "--prune", "cut off")
	a.apply(0, "{topics: {orders: {}}, acls: [], quotas: []}", "", "nothing to change", "kept 9 object(s)")
	a.apply(0, "acls: []", "--prune --dry-run", "0 to create, 0 to update, 4 to delete")

	a.run(0, "user set alice --password-file "+a.file("secret"))
	alice := applier{t, a.cluster, "alice"}
	alice.run(15, "export", "incomplete:", "some topics", "acls: ", "quotas: ", "retention.ms: -1")
	alice.apply(0, "topics: {orders: {partitions: 3}}", "", "nothing to change")
	alice.refuses("topics: {orders: {partitions: 4}}", "", "TOPIC_AUTHORIZATION_FAILED")
	alice.refuses("topics: {orders: {}}", "--prune", "may not describe all topics")
	a.run(0, "acl add --user alice --operation describe --cluster")
	alice.apply(1, "acls: [{user: alice, operations: all, topic: '*'}]", "--output json", `"applied": false`,
		"0 of 1 change(s) were applied")

	a.run(0, "topic alter plain --config deletion.protection=true")
	changed := edit("  plain:\n    partitions: 1\n    replicas: 3\n", "", "partitions: 3", "partitions: 5", "ms: -1",
		"ms: "+day, "      min.cleanable.dirty.ratio: 0.25\n", "", "read, describe-configs", "write",
		", request_percentage: 12.5", "", "  - {default_ip: true, connection_creation_rate: 5000}\n", "")
	a.refuses(changed, "--prune --shorten", "deletion.protection")
	a.run(0, "topic alter plain --delete-config deletion.protection")
	var report struct {
		Changes []struct {
			Action, Kind, Name string
			Applied            bool
			Loss               struct{ Offsets int }
		}
	}
	target.Must(t, json.Unmarshal([]byte(a.apply(0, changed, "--prune --shorten --output json")), &report))
	var got []string
	for _, c := range report.Changes {
		got = append(got, fmt.Sprintf("%s %s %d %t", c.Action, c.Kind, c.Loss.Offsets, c.Applied))
	}
	if want := "update topic 4 true,update topic 0 true,delete quota 0 true,update quota 0 true,delete topic 10 true," +
		"create acl 0 true" + strings.Repeat(",delete acl 0 true", 3); strings.Join(got, ",") != want {
		t.Errorf("got the changes %q, want %q", got, want)
	}
	if got := a.run(0, "export"); got != changed {
		t.Errorf("got the export\n%s\nwant\n%s", got, changed)
	}
	a.run(0, "topic list --deleted", "plain")

	for range 2 {
		a.run(0, "topic create twice -p 2 --if-not-exists --config cleanup.policy=delete")
		a.run(0, "topic alter twice -p 4 --config retention.ms=7200000", "twice has 4 partition(s)")
	}
	a.run(0, "topic create twice -p 2 --if-not-exists --output json", `"existed": true`)
	a.run(1, "topic create twice", "already exists")
	a.run(1, "topic alter twice -p 3")
	a.run(0, "topic create never --dry-run", "would create never")
	a.run(1, "topic describe never", "does not exist")
	a.run(0, "topic alter orders --config cleanup.policy=compact --dry-run", "deletes up to")
}

// More objects than fit in one request.
func TestApply_ManyObjects(t *testing.T) {
	t.Parallel()
	a := startApplier(t)
	var topics, acls, quotas strings.Builder
	for i := range 210 {
		fmt.Fprintf(&topics, "  t%d: {partitions: 1, replicas: 1}\n", i)
		fmt.Fprintf(&acls, "  - {user: u, operations: read, topic: t%d}\n", i)
		fmt.Fprintf(&quotas, "  - {user: u%d, producer_byte_rate: 1}\n", i)
	}
	file := "topics:\n" + topics.String() + "acls:\n" + acls.String() + "quotas:\n" + quotas.String()
	a.apply(0, file, "", "applied 630 change(s)")
	a.apply(0, file, "--check --prune")
	a.apply(0, "dynamic_configs: {log.retention.hours: 1}", "--shorten", "applied 211 change(s)",
		"retention.ms=3600000")
	a.apply(0, "{topics: {}, acls: [], quotas: []}", "--prune", "applied 630 change(s)")
	a.run(0, "export", "topics: {}\nacls: []\nquotas: []")
}
