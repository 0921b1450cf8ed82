package iceberg

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const recipeSource = "../../../docs/examples/iceberg"

// shorterWaits is appended to the recipe's sink.properties. It changes only how long the sink waits.
const shorterWaits = `
iceberg.control.commit.interval-ms=1000
iceberg.control.commit.timeout-ms=4000
iceberg.kafka.transaction.timeout.ms=20000
iceberg.kafka.session.timeout.ms=6000
iceberg.kafka.heartbeat.interval.ms=1000
consumer.override.session.timeout.ms=6000
consumer.override.heartbeat.interval.ms=1000
`

// recipe is a copy of the recipe's directory, as a user would make it.
type recipe struct {
	t      *testing.T
	dir    string
	worker *exec.Cmd // nil unless it is running
}

// copyFiles copies the files of the recipe into dir. It leaves out what a run in the source tree has added.
func copyFiles(t *testing.T, dir string) {
	for _, entry := range target.Value(os.ReadDir(recipeSource)) {
		if entry.Type().IsRegular() {
			data := target.Value(os.ReadFile(filepath.Join(recipeSource, entry.Name())))
			mode := target.Value(entry.Info()).Mode()
			target.Must(t, os.WriteFile(filepath.Join(dir, entry.Name()), data, mode))
		}
	}
}

func newRecipe(t *testing.T) *recipe {
	var pins []byte
	for _, name := range []string{"fetch.sh", "pom.xml", "requirements.txt"} {
		pins = append(pins, target.Value(os.ReadFile(filepath.Join(recipeSource, name)))...)
	}
	fetched := cache.Dir(t, "iceberg", pins, func(dir string) {
		copyFiles(t, dir)
		cache.Run(t, dir, "./fetch.sh")
	})
	r := &recipe{t: t, dir: t.TempDir()}
	copyFiles(t, r.dir)
	target.Must(t, os.Symlink(filepath.Join(fetched, "lib"), r.path("lib")))
	r.appendTo("sink.properties", shorterWaits)
	r.appendTo("worker.properties", "listeners=http://"+process.FreeAddress(t)+"\n")
	t.Cleanup(func() {
		r.kill()
		if log, err := os.ReadFile(r.path("worker.log")); err == nil && t.Failed() {
			t.Logf("the end of the worker's log:\n%s", log[max(0, len(log)-20_000):])
		}
	})
	return r
}

func (r *recipe) path(name string) string { return filepath.Join(r.dir, name) }

func (r *recipe) appendTo(name, text string) {
	data := target.Value(os.ReadFile(r.path(name)))
	target.Must(r.t, os.WriteFile(r.path(name), append(data, text...), 0o644))
}

func (r *recipe) command(bootstrap, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(r.path(program), args...)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "BOOTSTRAP_SERVERS="+bootstrap,
		"PATH="+filepath.Dir(highwater)+":"+os.Getenv("PATH"),
		"JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC") // The workers are short-lived.
	return cmd
}

func (r *recipe) python(bootstrap string, args ...string) string {
	r.t.Helper()
	result := process.RunCommand(r.t, timeout, r.command(bootstrap, "lib/python/bin/python", args...))
	if result.Code != 0 {
		r.t.Fatalf("%s: %+v", args, result)
	}
	return result.Stdout
}

func (r *recipe) prepare(c *cluster) {
	r.t.Helper()
	r.t.Log(strings.ReplaceAll(strings.TrimSpace(r.python(c.Bootstrap(), "prepare.py")), "\n", "; "))
}

func (r *recipe) start(c *cluster) {
	log := target.Value(os.Create(r.path("worker.log")))
	defer log.Close() // The child has its own descriptor.
	r.worker = r.command(c.Bootstrap(), "run.sh")
	r.worker.Stdout, r.worker.Stderr = log, log
	target.Must(r.t, process.StartChild(r.worker))
}

func (r *recipe) kill() {
	if r.worker != nil {
		_ = r.worker.Process.Kill() // It may have exited.
		_ = r.worker.Wait()         // This reports the signal.
		r.worker = nil
	}
}

func (r *recipe) controlTopic() string {
	var start struct {
		Topic string `json:"control_topic"`
	}
	target.Must(r.t, json.Unmarshal(target.Value(os.ReadFile(r.path("state/start.json"))), &start))
	return start.Topic
}

// metadataFiles counts the versions of the table. A commit writes one just before it updates the catalog.
func (r *recipe) metadataFiles() int {
	return len(target.Value(filepath.Glob(r.path("state/warehouse/*/*/metadata/*.metadata.json"))))
}

// rows reads the table with DuckDB.
func (r *recipe) rows() (rows []order) {
	r.t.Helper()
	for line := range strings.Lines(r.python("", "query.py", "SELECT id, item, price FROM orders")) {
		var row order
		target.Must(r.t, json.Unmarshal([]byte(line), &row))
		rows = append(rows, row)
	}
	return rows
}

// awaitChange returns soon after value has a new result, so that a kill can follow a step of the sink closely.
func awaitChange[T comparable](t *testing.T, what string, value func() T) {
	t.Helper()
	for before, began := value(), time.Now(); value() == before; time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > timeout {
			t.Fatalf("still waiting for %s", what)
		}
	}
}
