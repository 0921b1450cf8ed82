package upgrade

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const timeout = 2 * time.Minute

var highwater string

func TestMain(m *testing.M) { os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run()) }

func TestUpgrade(t *testing.T) {
	old := os.Getenv("TEST_OLD_BINARY")
	if old == "" {
		testsize.Require(t, testsize.Nightly, "builds commit dbf40078, unless TEST_OLD_BINARY names a build of it")
		old = process.BuildCommit(t, "dbf40078")
	}
	t.Run("KeepsEverything", func(t *testing.T) { keepsEverything(t, old) })
	t.Run("RefusesStandalone", func(t *testing.T) { refusesLowerLevels(t, old, 1) })
	t.Run("RefusesMember", func(t *testing.T) { refusesLowerLevels(t, old, 3) })
}

func keepsEverything(t *testing.T, old string) {
	source, c, backups := start(t, old, 1), start(t, old, 3), "file://"+t.TempDir()
	want := c.populate()
	c.await("backup create --to " + backups)
	backedUp := maps.Clone(want)

	for _, topic := range []string{"mirrored", "promoted"} {
		source.CreateTopic(t, topic, 2)
		want[topic] = write(t, source.Client(t), topic, 20)
		c.Run(t, 0, fmt.Sprintf("mirror create %s --topics %[1]s --refresh 1s --source %s", topic, source.Bootstrap()))
	}
	c.CreateTopic(t, "trashed", 2)
	want["trashed"] = write(t, c.Client(t), "trashed", 20)
	c.expectRecords(want)
	c.Run(t, 0, "mirror promote promoted --quiet-period 1s")
	c.Run(t, 0, "topic delete trashed")
	txn := c.Client(t, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	target.Must(t, txn.BeginTransaction())
	uncommitted := write(t, txn, "orders", 20)
	state := c.describe()
	c.expectMismatch(highwater, "older than this program")

	c.stop()
	source.stop()
	source.startWith(highwater)
	c.startWith(highwater)

	c.expectState(state)
	c.expectMismatch(old, "older than the broker")
	c.await("topic undelete trashed")
	c.expectRecords(want)
	target.Must(t, txn.EndTransaction(target.Deadline(t, timeout), kgo.TryCommit))
	want["orders"] = slices.Concat(want["orders"], uncommitted)
	want["mirrored"] = append(want["mirrored"], write(t, source.Client(t), "mirrored", 20)...)
	want["promoted"] = append(want["promoted"], write(t, c.Client(t), "promoted", 20)...)
	c.expectRecords(want)
	c.await("mirror status mirrored")
	if c.Client(t).ProduceSync(target.Deadline(t, timeout), &kgo.Record{Topic: "mirrored"}).FirstErr() == nil {
		t.Error("the mirrored topic has become writable")
	}
	c.stop()
	for _, b := range c.Brokers {
		if r := process.Run(t, timeout, highwater, "log", "verify", b.Data); r.Code != 0 {
			t.Errorf("log verify exits with %d:\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		expectRefusal(t, b, old, "Start the newer version")
	}

	restored := start(t, highwater, 1)
	restored.Run(t, 0, "backup restore --from "+backups)
	restored.expectRecords(backedUp)
	restored.expectState(state)
}

// No command of dbf40078 lowers a level, so this gives the hard state the versions that it writes at the lower ones.
func refusesLowerLevels(t *testing.T, old string, nodes int) {
	c := start(t, old, nodes)
	c.CreateTopic(t, "orders", 6)
	want := map[string][]string{"orders": write(t, c.Client(t), "orders", 20)}
	c.stop()
	for _, version := range []uint32{7, 8, 9} {
		setVersion(t, c.Brokers[0], version)
		expectRefusal(t, c.Brokers[0], highwater, "run 'highwater cluster finalize'")
	}

	c.startWith(old)
	c.await("cluster finalize")
	c.stop()
	c.startWith(highwater)
	c.expectRecords(want)
}

type cluster struct {
	*target.Cluster
	t        *testing.T
	registry string // URL
}

func start(t *testing.T, binary string, nodes int) *cluster {
	_, port, err := net.SplitHostPort(process.FreeAddress(t))
	target.Must(t, err)
	return &cluster{t: t, registry: "http://127.0.0.1:" + port, Cluster: target.Start(t, binary, target.Options{
		Data: process.DataDirs(t, nodes), Args: []string{"--shards", "3"},
		Properties: []string{
			"http.listener=127.0.0.{id}:" + port, "remote.storage.url=file://" + t.TempDir(), "memory.max.bytes=1GiB",
			"remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100",
			"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:ANONYMOUS", "group.initial.rebalance.delay.ms=0",
		},
	})}
}

func (c *cluster) stop() {
	for _, b := range c.Brokers {
		b.Stop(c.t)
	}
}

// startWith starts the stopped brokers with a binary, which also runs the commands from then on.
func (c *cluster) startWith(binary string) {
	c.Binary = binary
	for _, b := range c.Brokers {
		b.SetBinary(binary)
		b.Launch(c.t)
	}
	for _, b := range c.Brokers {
		target.Must(c.t, b.AwaitReady())
	}
	c.await("cluster status")
}

// expectMismatch checks that the commands of the other build fail with a reason, instead of omitting something.
func (c *cluster) expectMismatch(binary, reason string) {
	for _, line := range []string{"cluster status", "mirror status mirrored", "topic delete orders --purge"} {
		r := process.Run(c.t, timeout, binary, append(strings.Fields(line), "-b", c.Bootstrap())...)
		if r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, reason) {
			c.t.Errorf("%s exits with %d, and should say %q:\n%s%s", line, r.Code, reason, r.Stdout, r.Stderr)
		}
	}
}

// await repeats a command until it succeeds and prints each of texts, and returns its output.
func (c *cluster) await(line string, texts ...string) (out string) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() (err error) {
		out, err = c.Try(c.t, 0, line, texts...)
		return err
	})
	return out
}

func (c *cluster) schema(line string) string {
	c.t.Helper()
	r := process.Run(c.t, timeout, c.Binary, strings.Fields("schema "+line+" --registry "+c.registry)...)
	target.Must(c.t, target.Expect(r.Code == 0, "schema %s: %s", line, r.Stderr))
	return r.Stdout
}

func (c *cluster) file(name, text string) string {
	path := filepath.Join(c.t.TempDir(), name)
	target.Must(c.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// registerSchemas adds versions only if the schemas' GUIDs differ from the stored ones.
func (c *cluster) registerSchemas() string {
	const id = `{"type":"fixed","name":"a.ID","size":8,"doc":"<é>","weight":1.50}`
	const order = `{"type":"record","name":"a.Order","fields":[{"name":"id","type":"ID"}]}`
	return c.schema("register id "+c.file("id.avsc", id)) +
		c.schema("register order --reference a.ID=id:1 "+c.file("order.avsc", order))
}

// populate writes one of each thing that a backup holds, and returns the values of the records by topic.
func (c *cluster) populate() map[string][]string {
	t := c.t
	c.CreateTopic(t, "orders", 6)
	c.CreateTopic(t, "tiered", 1, "remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1")
	cl := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	values := map[string][]string{"orders": write(t, cl, "orders", 200), "tiered": write(t, cl, "tiered", 4000)}
	admin := c.Admin(t)
	target.Eventually(t, timeout, func() error {
		starts, err := admin.ListLocalLogStartOffsets(t.Context(), "tiered")
		return cmp.Or(err, target.Expect(starts["tiered"][0].Offset > 0, "no segment is only in the object store"))
	})
	c.Run(t, 0, "consume orders --group billing -n 150")
	c.Run(t, 0, "user set alice --password-file "+c.file("password", "a long password"))
	c.Run(t, 0, "acl add --user alice --operation read --topic orders")
	c.registerSchemas()
	return values
}

// describe returns the group offsets, users, ACLs and schemas.
func (c *cluster) describe() string {
	offsets, err := c.Admin(c.t).FetchOffsets(target.Deadline(c.t, timeout), "billing")
	target.Must(c.t, cmp.Or(err, offsets.Error(), target.Expect(len(offsets) > 0, "the group has no offsets")))
	committed := map[int32]int64{}
	for partition, o := range offsets["orders"] {
		committed[partition] = o.At
	}
	return fmt.Sprintln(committed, c.await("user list", "alice"), c.await("acl list", "alice"), c.schema("get order"),
		c.registerSchemas())
}

func (c *cluster) expectState(want string) {
	c.t.Helper()
	if got := c.describe(); got != want {
		c.t.Fatalf("got:\n%swant:\n%s", got, want)
	}
}

// write produces n records of about 1 KiB with random keys, and returns their values.
func write(t *testing.T, cl *kgo.Client, topic string, n int) (values []string) {
	t.Helper()
	var records []*kgo.Record
	for i := range n {
		values = append(values, strings.Repeat(rand.Text(), 40))
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(rand.Text()), Value: []byte(values[i])})
	}
	target.Must(t, cl.ProduceSync(target.Deadline(t, timeout), records...).FirstErr())
	return values
}

// expectRecords waits until the committed records of each topic have exactly the given values.
func (c *cluster) expectRecords(want map[string][]string) {
	c.t.Helper()
	for topic, values := range want {
		target.Eventually(c.t, timeout, func() error {
			out, err := c.Try(c.t, 0, "consume --isolation read_committed "+topic)
			got := slices.Sorted(strings.FieldsSeq(out))
			return cmp.Or(err, target.Expect(slices.Equal(got, slices.Sorted(slices.Values(values))),
				"the %d records of %s differ from the %d that were written", len(got), topic, len(values)))
		})
	}
}

// setVersion changes the envelope version in both slots of the metadata store's hard state.
func setVersion(t *testing.T, b *process.Broker, version uint32) {
	path := filepath.Join(b.Data, "home", "hard-state")
	data := target.Value(os.ReadFile(path))
	for slot := range slices.Chunk(data, len(data)/2) {
		process.SetFormatVersion(slot, version)
	}
	target.Must(t, os.WriteFile(path, data, 0o600))
}

// expectRefusal requires that a binary exits with the remedy, and changes no file of b's stores.
func expectRefusal(t *testing.T, b *process.Broker, binary, remedy string) {
	t.Helper()
	before := checksums(t, b.Data)
	b.SetBinary(binary)
	b.Launch(t)
	target.Until(t, timeout, "the broker to exit", b.Exited)
	b.EnsureKilled()
	if !strings.Contains(b.Output(), remedy) {
		t.Errorf("the output lacks %q:\n%s", remedy, b.Output())
	}
	if after := checksums(t, b.Data); !maps.Equal(before, after) {
		t.Errorf("the files changed from %v to %v", before, after)
	}
}

// checksums leaves out the two files that every start rewrites. They hold no data.
func checksums(t *testing.T, root string) map[string]uint32 {
	sums := map[string]uint32{}
	target.Must(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && d.Name() != "lock" && d.Name() != "probe" {
			sums[path] = record.Checksum(target.Value(os.ReadFile(path)))
		}
		return err
	}))
	return sums
}
