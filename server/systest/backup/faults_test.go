package backup

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func glob(dir, pattern string) []string {
	return target.Value(filepath.Glob(filepath.Join(dir, pattern)))
}

// launch starts a command against the cluster.
func (c *cluster) launch(line string) *exec.Cmd {
	cmd := process.Command(target.Deadline(c.t, timeout), highwater, strings.Fields(c.line(line))...)
	target.Must(c.t, cmd.Start())
	return cmd
}

// interrupt sends a signal to a command, which must then fail.
func interrupt(t *testing.T, cmd *exec.Cmd, signal os.Signal) {
	t.Helper()
	target.Must(t, cmd.Process.Signal(signal))
	if cmd.Wait() == nil {
		t.Fatalf("%s has finished before its interruption", cmd)
	}
}

// modify changes a file, and returns a function that undoes that.
func modify(t *testing.T, path string, change func([]byte) []byte) (undo func()) {
	original := target.Value(os.ReadFile(path))
	target.Must(t, os.WriteFile(path, change(slices.Clone(original)), 0o600))
	return func() { target.Must(t, os.WriteFile(path, original, 0o600)) }
}

func flipMiddle(data []byte) []byte {
	data[len(data)/2] ^= 1
	return data
}

func (c *cluster) write(records ...*kgo.Record) {
	c.t.Helper()
	cl := c.Client(c.t)
	defer cl.Close()
	target.Must(c.t, cl.ProduceSync(target.Deadline(c.t, timeout), records...).FirstErr())
}

func (c *cluster) commit(group, topic string, offset int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: "note"})
	target.Eventually(c.t, timeout, func() error { return c.admin.CommitAllOffsets(c.t.Context(), group, offsets) })
}

func (c *cluster) wantOffset(group, topic string, want int64, metadata string) {
	c.t.Helper()
	got, _ := target.Value(c.admin.FetchOffsets(target.Deadline(c.t, timeout), group)).Lookup(topic, 0)
	if got.At != want || got.Metadata != metadata {
		c.t.Fatalf("group %s is at %+v, want offset %d of %s with %q", group, got.Offset, want, topic, metadata)
	}
}

// Compacted, trimmed, tiered and protected topics, configs, schemas and offsets are restored, and the backup does not
// need the source's remote storage.
func TestContents(t *testing.T) {
	t.Parallel()
	dir, remote, registry := t.TempDir(), t.TempDir(), process.FreeAddress(t)
	source := start(t, 1, "http.listener="+registry, "remote.storage.url=file://"+remote, "log.retention.ms=-1",
		"remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100")
	schema := writeFile(t, "order.avsc", `{"type":"record","name":"Order","fields":[]}`)
	run(t, 0, "schema register orders-value "+schema+" --registry http://"+registry)
	source.CreateTopic(t, "tiered", 1, "remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1")
	source.fill("tiered", 1, 3<<20)
	source.CreateTopic(t, "table", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1")
	for i := range 20 {
		source.write(&kgo.Record{Topic: "table", Key: []byte(strconv.Itoa(i % 3)), Value: []byte(strconv.Itoa(i))})
	}
	for topic, start := range map[string]int{"trimmed": 7, "emptied": 64} {
		source.CreateTopic(t, topic, 1)
		source.fill(topic, 1, 64<<10)
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, int64(start), -1)
		target.Must(t, target.Value(source.admin.DeleteRecords(t.Context(), offsets)).Error())
	}
	target.Value(source.admin.AlterTopicConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "deletion.protection", Value: new("true")}}, "trimmed"))
	source.commit("reader", "trimmed", 30)
	source.commit("ahead", "trimmed", 1000)
	target.Until(t, timeout, "compaction", func() bool { return strings.HasPrefix(source.digest("table"), "3 ") })
	target.Until(t, timeout, "local retention", func() bool {
		local, _ := target.Value(source.admin.ListLocalLogStartOffsets(t.Context(), "tiered")).Lookup("tiered", 0)
		return local.Offset > 0
	})
	digests := map[string]string{}
	for _, topic := range []string{"tiered", "table", "trimmed", "emptied"} {
		digests[topic] = source.digest(topic)
	}

	const metric = "highwater_backup_age_seconds "
	if strings.Contains(get(t, registry+"/metrics"), metric) {
		t.Error("a cluster without a backup reports its age")
	}
	source.run(0, "backup create --to file://"+dir)
	target.Until(t, timeout, "the age of the backup", func() bool { // The metrics follow the metadata with a delay.
		return strings.Contains(get(t, registry+"/metrics"), metric)
	})
	source.run(1, "backup restore --from file://"+dir, "the cluster is not empty", "nothing was changed")
	source.run(1, "backup restore table --from file://"+dir, "already exist", "--as")
	source.destroy()
	target.Must(t, os.RemoveAll(remote))

	registry = process.FreeAddress(t)
	c := start(t, 1, "http.listener="+registry)
	c.run(1, "backup restore --from file://"+dir, "topic tiered cannot be created", "--config")
	restore := c.line("backup restore --config remote.storage.enable=false --from file://" + dir)
	planned := decode[backup.Restored](t, restore+" --dry-run")
	planned.DryRun = false
	if done := decode[backup.Restored](t, restore); !reflect.DeepEqual(planned, done) {
		t.Errorf("the dry run reported\n%+v\nand the restore\n%+v", planned, done)
	}
	for topic, want := range digests {
		c.wantDigest(topic, want)
	}
	c.wantOffset("reader", "trimmed", 30, "note")
	c.wantOffset("ahead", "trimmed", 64, "") // An offset that is lowered loses its metadata.
	c.run(0, "topic describe trimmed", "deletion.protection", "retention.ms")
	run(t, 0, "schema get orders-value --registry http://"+registry, "Order")
	next := &kgo.Record{Topic: "emptied"}
	c.write(next)
	if next.Offset != 64 {
		t.Errorf("the emptied topic continues at offset %d, want 64", next.Offset)
	}
	c.run(1, "backup create --to file://"+dir, "give it a location of its own")
}

func get(t *testing.T, address string) string {
	req := target.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address, nil))
	resp, err := http.DefaultClient.Do(req)
	target.Must(t, err)
	defer func() { _ = resp.Body.Close() }() // only read
	return string(target.Value(io.ReadAll(resp.Body)))
}

// A topic is restored beside its original as it was at a time, with whole transactions and their offsets.
func TestUntil(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), start(t, 1)
	c.CreateTopic(t, "orders", 1)
	cl, ctx := c.Client(t, kgo.TransactionalID("writer")), target.Deadline(t, timeout)
	begin := func(value string) {
		target.Must(t, cl.BeginTransaction())
		target.Must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
	}
	begin("committed before")
	target.Must(t, cl.EndTransaction(ctx, kgo.TryCommit))
	c.commit("billing", "orders", 1)
	begin("committed after")
	c.write(&kgo.Record{Topic: "orders", Value: []byte("written before")})
	time.Sleep(2 * time.Millisecond)
	until := time.Now().UTC().Format(time.RFC3339Nano)
	time.Sleep(2 * time.Millisecond)
	target.Must(t, cl.EndTransaction(ctx, kgo.TryCommit))
	c.write(&kgo.Record{Topic: "orders", Value: []byte("written after")})
	c.commit("billing", "orders", 6)
	begin("open")
	c.run(0, "backup create --to file://"+dir)

	for name, want := range map[string][]string{
		"then --until " + until: {"0 committed before", "3 written before"},
		"now":                   {"0 committed before", "2 committed after", "3 written before", "5 written after"},
	} {
		c.run(0, "backup restore orders --from file://"+dir+" --as "+name)
		var got []string
		c.read(strings.Fields(name)[0], func(r *kgo.Record) {
			got = append(got, fmt.Sprint(r.Offset, " ", string(r.Value)))
		})
		if !slices.Equal(got, want) {
			t.Errorf("--as %s has %q, want %q", name, got, want)
		}
	}
	c.wantOffset("billing", "then", 1, "note")
	c.wantOffset("billing", "now", 6, "note")
	c.wantOffset("billing", "orders", 6, "note")
}

// Metadata can be relative to its offset, so an offset that the restore lowers loses it.
func TestRestore_DropsTheMetadataOfALoweredOffset(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), start(t, 1)
	c.CreateTopic(t, "orders", 1)
	c.write(&kgo.Record{Topic: "orders"})
	c.commit("within", "orders", 1)
	c.commit("beyond", "orders", 5)
	c.run(0, "backup create --to file://"+dir)
	c.run(0, "backup restore orders --from file://"+dir+" --as copy")
	c.wantOffset("within", "copy", 1, "note")
	got, _ := target.Value(c.admin.FetchOffsets(target.Deadline(t, timeout), "beyond")).Lookup("copy", 0)
	if got.At != 1 || got.Metadata != "" {
		t.Errorf("got %+v, want offset 1 without metadata", got.Offset)
	}
}

// Interruptions, a second backup at once, damage and a newer format give precise errors, and leave the rest valid.
func TestFaults(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), start(t, 1)
	to, from := " --to file://"+dir, " --from file://"+dir
	run(t, 1, "backup verify"+from, "no backup is at this location")
	c.CreateTopic(t, "events", 2)
	c.fill("events", 2, 1<<20)
	first, firstDigest := decode[backup.Created](t, c.line("backup create"+to)), c.digest("events")
	firstObject := glob(dir, "data/*/*")[0]

	// The rate makes these backups last for hours, or until the first object is written.
	c.fill("events", 2, 24<<20)
	killed := c.launch("backup create --rate 1KiB" + to)
	target.Until(t, timeout, "the lock", func() bool { return len(glob(dir, "locks/*.json")) > 0 })
	c.run(1, "backup create"+to, "the location is locked by highwater backup create")
	run(t, 1, "backup prune --keep-last 1"+from, "the location is locked")
	interrupt(t, killed, os.Kill)
	stopped := c.launch("backup create --rate 8MiB" + to)
	target.Until(t, timeout, "an object", func() bool { return len(glob(dir, "data/*/*")) > 1 })
	interrupt(t, stopped, os.Interrupt)
	run(t, 0, "backup verify"+from, first.ID+": intact")
	second := decode[backup.Created](t, c.line("backup create"+to))
	if !second.Resumed || second.NewBytes > 12<<20 || second.Previous != first.ID {
		t.Errorf("after an interruption, the backup is %+v", second)
	}

	// A restore that meets damage stays read-only, and can be canceled or continued.
	objects := glob(dir, "data/*/*")
	undo := modify(t, objects[len(objects)-1], flipMiddle)
	run(t, 10, "backup verify"+from, first.ID+": intact", second.ID+": events-", "checksum")
	c.run(10, "backup restore events --as canceled"+from, "is damaged", "unfinished")
	c.run(0, "backup restore --cancel --dry-run", "would delete", "canceled")
	c.run(0, "backup restore --cancel", "deleted")
	c.run(10, "backup restore events --as continued"+from, "is damaged")
	cl := c.Client(t)
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "continued"}).FirstErr(); err == nil {
		t.Error("a topic of an unfinished restore is writable")
	}
	c.run(1, "backup restore events --as continued --backup "+first.ID+from, "already exist")
	undo()
	newer := decode[backup.Created](t, c.line("backup create"+to))
	c.run(0, "backup restore events --as continued"+from, "continued the unfinished restore of backup "+second.ID)
	run(t, 0, "backup prune "+newer.ID+from)
	c.wantDigest("continued", c.digest("events"))
	c.run(0, "topic delete continued")

	manifest := filepath.Join(dir, "backups", second.ID+".manifest")
	undo = modify(t, manifest, func(data []byte) []byte { return slices.Replace(data, 11, 12, 2) })
	c.run(1, "backup restore events --as other"+from, "format version 2")
	c.run(1, "backup create"+to, "format version 2")
	run(t, 1, "backup prune "+second.ID+from, "format version 2")
	run(t, 0, "backup list"+from, first.ID, "format version 2")
	undo()
	undo = modify(t, manifest, flipMiddle)
	c.run(10, "backup create"+to, "is damaged", "--full")
	run(t, 10, "backup prune --keep-last 1"+from, "Nothing was removed")
	c.run(0, "backup restore events --as earlier --backup "+first.ID+from)
	c.wantDigest("earlier", firstDigest)
	undo()

	// The next backup replaces a missing object, and then the others can be pruned.
	target.Must(t, os.Remove(firstObject))
	c.run(10, "backup restore events --as other"+from, "it is missing")
	c.run(0, "backup create"+to, "events-0 was copied again")
	planned := decode[backup.Pruned](t, "backup prune --keep-last 1 --dry-run"+from)
	before := len(glob(dir, "data/*/*"))
	pruned := decode[backup.Pruned](t, "backup prune --keep-last 1"+from)
	planned.DryRun = false
	removed := before - len(glob(dir, "data/*/*"))
	if !reflect.DeepEqual(planned, pruned) || removed != pruned.Objects || removed == 0 || len(pruned.Removed) != 2 {
		t.Errorf("the dry run reported %+v and the prune %+v, which removed %d objects", planned, pruned, removed)
	}
	run(t, 0, "backup verify"+from)
}

// The documented permissions suffice for a backup, and a user who cannot see everything gets a partial one.
func TestPermissions(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), startSecure(t, 1, "admin")
	c.CreateTopic(t, "secret", 1)
	c.fill("secret", 1, 1<<10)
	c.run(0, "user set operator --password-file "+writeFile(t, "password", "operator"))
	as := " -b " + c.Bootstrap() + " --command-config " + loginFile(t, "operator", "operator")
	allow := func(rest string) { c.run(0, "acl add --user operator --operation "+rest) }
	create := "backup create --to file://" + dir + as
	allow("describe --operation describe-configs --cluster")
	allow("read --operation describe-configs --topic *")
	run(t, 1, create, "read users", "a backup needs Alter")
	run(t, 1, create+" --without-users", "CLUSTER_AUTHORIZATION_FAILED")
	allow("alter --cluster")
	run(t, 1, create, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED")
	allow("describe --transactional-id *")
	run(t, 0, create, "1 topic(s)", "2 user(s)")
	allow("read --deny --topic secret")
	complete := decode[backup.Created](t, c.line("backup create --to file://"+dir))
	from := " --from file://" + dir
	run(t, 15, create+" --full", "missing: secret-0", "TOPIC_AUTHORIZATION_FAILED", "--exclude")
	run(t, 0, "backup prune --keep-last 1"+from, "2 backup(s) remain")
	run(t, 0, "backup list"+from, complete.ID, "partial")
	run(t, 15, "backup verify"+from, "intact but partial", "missing: secret-0")
	c.run(15, "backup restore secret --as copy"+from, "secret-0 is taken from backup "+complete.ID)
	c.wantDigest("copy", c.digest("secret"))
	run(t, 0, create+" --exclude sec.* --exclude cop", "excluded: 1 topic(s), such as secret")
	allow("describe --deny --topic secret")
	run(t, 15, create, "some topics may be hidden", "1 topic(s)")
	start(t, 1).run(1, "backup restore --from file://"+dir, "does not enforce", "--without acls")
}
