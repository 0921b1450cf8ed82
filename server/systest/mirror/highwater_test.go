package mirror

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// nightly runs a test in parallel, and only at the nightly size.
func nightly(t *testing.T) {
	t.Helper()
	testsize.Require(t, testsize.Nightly, "starts clusters of its own")
	t.Parallel()
}

func get(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url) //nolint:noctx // the test has a timeout
	target.Must(t, err)
	defer func() { target.Must(t, resp.Body.Close()) }()
	body, err := io.ReadAll(resp.Body)
	target.Must(t, err)
	return string(body)
}

func TestContentsAndStops(t *testing.T) {
	nightly(t)
	source, copied := start(t, 1, "log.retention.hours=1000"), start(t, 1)
	testContents(t, source, copied)
	testStops(t, source, copied)
	testSkips(t, source, copied)
	testGroups(t, source, copied)
}

// Every broker of both clusters is killed in turn, under load.
func TestFailover(t *testing.T) {
	nightly(t)
	source, copied := start(t, 3), start(t, 3)
	source.CreateTopic(t, "load", 6)
	copied.mirror(0, "m", source, "load")
	cl, n := source.Client(t), 0
	stop := background(t, func() error {
		records := make([]*kgo.Record, 60)
		for i := range records {
			n++
			records[i] = &kgo.Record{Topic: "load", Partition: int32(n % 6), Value: fmt.Appendf(nil, "%0200d", n)}
		}
		time.Sleep(10 * time.Millisecond)
		return cl.ProduceSync(t.Context(), records...).FirstErr()
	})
	for _, node := range slices.Concat(copied.Nodes, source.Nodes) {
		node.Kill(t)
		killed := time.Now()
		copied.run(0, "mirror", "list") // waits for the next coordinator of the checkpoints
		copied.await("m", func(s *mirrors.Status) bool {
			return s.Healthy() && !slices.ContainsFunc(s.Partitions, func(p mirrors.Partition) bool {
				return p.SyncedAt == nil || p.SyncedAt.Before(killed.Add(time.Second))
			})
		})
		node.Start(t)
		target.Eventually(t, timeout, func() error {
			for _, c := range []*cluster{source, copied} {
				if r := process.Run(t, timeout, highwater, "cluster", "status", "-b", c.Bootstrap()); r.Code != 0 {
					return errors.New(r.Stdout + r.Stderr)
				}
			}
			return nil
		})
	}
	stop()
	copied.run(0, "mirror", "promote", "m")
	if got := wantSame(t, source, copied, "load"); got != n {
		t.Errorf("the copy has %d records, want %d", got, n)
	}
	_, peak := process.Memory(t, copied.Nodes[0].PID())
	fmt.Printf("mirror: failover: %d records copied across 6 kills; a target broker's peak memory was %d MiB\n",
		n, peak>>20)
}

// The source is lost, the mirror is forced, and the old source later takes over again.
func TestDisasterAndFailback(t *testing.T) {
	t.Parallel()
	ctx, address := t.Context(), process.FreeAddress(t)
	east, west := start(t, 1), start(t, 1, "http.listener="+address)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 10, "east")
	open := east.Client(t, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	target.Must(t, errors.Join(open.BeginTransaction(), open.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()))
	east.commit("billing", 7)
	west.mirror(0, "dr", east, ".*")
	west.awaitCommitted("billing", 7)
	wantReadOnly(t, west)
	wantText(t, east.mirror(10, "loop", west, ".*"), "topic orders: mirror loop")
	wantText(t, east.mirror(10, "self", east, ".*"), "mirror loop: the source is this cluster")
	east.run(0, "mirror", "delete", "loop")
	east.run(0, "mirror", "delete", "self")

	west.run(0, "mirror", "pause", "dr")
	west.awaitPartition("dr", "orders", "paused", "")
	east.write("orders", 5, "lost")
	west.await("dr", func(s *mirrors.Status) bool { return s.Records != nil && *s.Records == 5 && *s.Seconds > 0 })
	target.Eventually(t, timeout, func() error {
		if page := get(t, "http://"+address+"/metrics"); !strings.Contains(page,
			`highwater_mirror_lag_records{mirror="dr",topic="orders"} 5`) {
			return errors.New("the metrics lack the lag")
		}
		return nil
	})
	wantText(t, get(t, "http://"+address+"/metrics"), "highwater_mirror_lag_seconds{", "highwater_mirror_problems{",
		"highwater_mirror_stopped_partitions{")
	wantText(t, get(t, "http://"+address+"/console/api/mirrors"), `"lag_records":5`)
	east.Nodes[0].Kill(t)
	west.run(0, "mirror", "resume", "dr")
	west.awaitPartition("dr", "orders", "failing", "connection refused")
	wantText(t, west.run(3, "mirror", "promote", "dr", "--wait", "2s"), "cannot reach the source", "use --force")

	var report mirrors.Status
	promoted := west.run(0, "mirror", "promote", "dr", "--force", "--output", "json")
	target.Must(t, json.Unmarshal([]byte(promoted), &report))
	if p := report.Partitions[0]; !p.Final || *p.End != 11 || *p.SourceEnd != 16 || *p.Records != 5 || *p.Seconds <= 0 {
		t.Errorf("the report is %s", west.run(0, "mirror", "status", "dr"))
	}
	west.write("orders", 3, "west")
	if got := west.read("orders"); len(got) != 10+1+3 { // the open transaction is replaced by its marker
		t.Errorf("the promoted topic has %q", got)
	}
	west.commit("billing", 13)

	east.Nodes[0].Start(t)
	east = wrap(t, east.Cluster)
	wantText(t, east.run(0, "consume", "orders", "--partition", "0", "--from", "11", "--isolation", "read_uncommitted"),
		"lost")
	wantText(t, east.mirror(10, "back", west, "orders"), "topic orders already exists")
	east.deleteTopic("orders")
	wantSame(t, west, east, "orders")
	east.run(0, "mirror", "promote", "back")
	east.awaitCommitted("billing", 13)
	east.write("orders", 1, "east again")

	west.run(0, "mirror", "delete", "dr")
	west.deleteTopic("orders")
	west.mirror(0, "dr", east, ".*")
	wantSame(t, east, west, "orders")
}

func (c *cluster) commit(group string, offset int64) {
	c.t.Helper()
	offsets := kadm.OffsetsList{{Topic: "orders", At: offset, LeaderEpoch: 0}}.Offsets()
	target.Eventually(c.t, timeout, func() error { return c.adm.CommitAllOffsets(c.t.Context(), group, offsets) })
}

func (c *cluster) awaitCommitted(group string, offset int64) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() error {
		offsets, err := c.adm.FetchOffsets(c.t.Context(), group)
		if o, _ := offsets.Lookup("orders", 0); o.At != offset || o.LeaderEpoch != -1 {
			return errors.Join(err, fmt.Errorf("group %s has %+v, want offset %d without an epoch", group, o, offset))
		}
		return nil
	})
}

// wantReadOnly tries every way to change the mirrored topic orders, or its mirror's checkpoint.
func wantReadOnly(t *testing.T, c *cluster) {
	ctx, txn := t.Context(), c.Client(c.t, kgo.TransactionalID("local"))
	target.Must(t, txn.BeginTransaction())
	deleted, _ := c.adm.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "orders", At: 1}}.Offsets())
	added, _ := c.adm.UpdatePartitions(ctx, 2, "orders")
	for what, err := range map[string]error{
		"Produce":          c.Client(c.t).ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(),
		"a transaction":    txn.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(),
		"DeleteRecords":    deleted.Error(),
		"CreatePartitions": added.Error(),
	} {
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("%s: got %v, want POLICY_VIOLATION", what, err)
		}
	}
	origin := c.configs("orders")["mirror.origin"]
	_, forged := c.adm.CreateTopic(ctx, 1, -1, map[string]*string{"mirror.origin": &origin}, "forged")
	removed, err := c.adm.AlterTopicConfigs(ctx,
		[]kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "mirror.origin"}}, "orders")
	target.Must(t, err)
	_, err = c.adm.AlterTopicConfigsState(ctx, nil, "orders")
	target.Must(t, err)
	committed := c.adm.CommitAllOffsets(ctx, "__mirror.dr", kadm.OffsetsList{{Topic: "orders", At: 1}}.Offsets())
	if forged == nil || removed[0].Err == nil || committed == nil || origin == "" ||
		c.configs("orders")["mirror.origin"] != origin {
		t.Errorf("forging the origin %q: %v; removing it: %v; committing a checkpoint: %v",
			origin, forged, removed[0].Err, committed)
	}
}

// An unclean election at the source discards copied records, while the target is down.
func TestTruncatedSource(t *testing.T) {
	nightly(t)
	source, copied := start(t, 3), start(t, 1)
	source.run(0, "topic", "create", "t", "--replication-factor", "2", "--config", "min.insync.replicas=1",
		"--config", "unclean.leader.election.enable=true")
	source.write("t", 10, "both")
	topics, err := source.adm.ListTopics(t.Context(), "t")
	target.Must(t, err)
	p := topics["t"].Partitions[0]
	leader, follower := source.Nodes[p.Leader-1], source.Nodes[p.Replicas[0]+p.Replicas[1]-p.Leader-1]
	copied.mirror(0, "m", source, "t")
	follower.Kill(t)
	source.write("t", 10, "discarded")
	wantSame(t, source, copied, "t")
	before := copied.read("t")
	copied.Nodes[0].Kill(t)
	leader.Kill(t)
	follower.Start(t)
	source.write("t", 20, "replacement")
	copied.Nodes[0].Start(t)
	copied.awaitPartition("m", "t", "stopped", "ends at offset 10, but the copy has")
	if after := copied.read("t"); !slices.Equal(after, before) {
		t.Errorf("the copy has changed from %q to %q", before, after)
	}
}

func TestRateLimit(t *testing.T) {
	nightly(t)
	source, copied := start(t, 1), start(t, 1)
	source.CreateTopic(t, "t", 1)
	source.write("t", 4000, strings.Repeat("x", 1000))
	begun := time.Now()
	copied.mirror(0, "m", source, "t", "--max-rate", "1MB")
	awaitOffsets(t, source, copied, "t")
	if time.Since(begun) < 3*time.Second {
		t.Errorf("4 MB were copied in %s, at a limit of 1 MB/s", time.Since(begun))
	}
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	const password, wrong = "correct-horse-battery", "incorrect-staple"
	files, dir := target.NewCertificates(t, 1), t.TempDir()
	write := func(name, text string) string {
		target.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	config := func(password string) string {
		return write("source.properties", "security.protocol=SASL_SSL\nssl.truststore.location="+files.CA+
			"\nsasl.username=admin\nsasl.password="+password)
	}
	source := wrap(t, target.Highwater(t, highwater, 1, append(files.Properties, "listeners=SASL_SSL://{address}",
		"sasl.bootstrap.password.file="+write("password", password))...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: files.Client.RootCAs}),
		kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()))
	copied := start(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS", "logging.level=debug")
	source.CreateTopic(t, "t", 1)
	source.write("t", 10, "secured")

	shown := copied.mirror(10, "m", source, "t")
	wantText(t, shown, "security.protocol does not match")
	shown += copied.run(10, "mirror", "alter", "m", "--source-config", config(wrong))
	wantText(t, shown, "authentication failed")
	shown += copied.run(0, "mirror", "alter", "m", "--source-config", config(password))
	wantSame(t, source, copied, "t")
	wantText(t, copied.run(2, "mirror", "alter", "m", "--source", "other.example:9092"), "must be given again")
	shown += copied.run(10, "mirror", "alter", "m", "--source-config", config(wrong))
	copied.awaitPartition("m", "t", "failing", "authentication failed")

	req := protocol.Encode(&event.DescribeMirrors{Mirror: "m"}).(*kmsg.DescribeClusterRequest)
	resp, err := req.RequestWith(t.Context(), copied.Client(t))
	target.Must(t, err)
	shown += string(resp.AppendTo(nil)) + copied.run(10, "mirror", "status", "m", "--output", "json") +
		copied.Nodes[0].Process.(*process.Broker).Output()
	wantText(t, shown, "sasl.password", "[hidden]")
	if strings.Contains(shown, password) || strings.Contains(shown, wrong) {
		t.Errorf("a password is shown:\n%s", shown)
	}
}

// The schema registry is a topic, so it can be mirrored like the records that refer to it.
func TestSchemas(t *testing.T) {
	nightly(t)
	from, to := process.FreeAddress(t), process.FreeAddress(t)
	source, copied := start(t, 1, "http.listener="+from), start(t, 1, "http.listener="+to)
	register := func(address, kind string) string {
		resp, err := http.Post("http://"+address+"/subjects/"+kind+"/versions", //nolint:noctx // as in get
			"application/json", strings.NewReader(`{"schema":"\"`+kind+`\""}`))
		target.Must(t, err)
		defer func() { target.Must(t, resp.Body.Close()) }()
		body, err := io.ReadAll(resp.Body)
		target.Must(t, err)
		return string(body)
	}
	wantText(t, register(from, "int"), `"id":1`)
	copied.mirror(0, "m", source, ".*")
	awaitOffsets(t, source, copied, "__schemas")
	wantText(t, get(t, "http://"+to+"/schemas/ids/1"), "int")
	wantText(t, register(to, "long"), "read-only mirror")
	copied.run(0, "mirror", "promote", "m")
	wantText(t, register(to, "long"), `"id":2`)
}
