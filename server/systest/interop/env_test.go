package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	// timeout limits every wait. It is generous, to allow for slow machines.
	timeout    = 3 * time.Minute
	partitions = 6
)

// env is what a scenario works with. Its methods fail the test on any error.
type env struct {
	*testing.T
	cluster  *target.Cluster
	topic    string // unique to the scenario, and also the name of its group
	client   *kgo.Client
	admin    *kadm.Client
	children []*child
}

// newEnv connects to a cluster with opts. A scenario that needs other broker settings calls it with its own cluster.
func newEnv(t *testing.T, cluster *target.Cluster, name string, opts ...kgo.Opt) *env {
	topic := regexp.MustCompile(`\W+`).ReplaceAllString(name, "-")
	client := cluster.Client(t, append(opts, kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.GzipCompression()))...) // the only codec that all clients have built in
	return &env{T: t, cluster: cluster, topic: topic, client: client, admin: kadm.NewClient(client)}
}

// await polls until condition returns nil. It fails early if a child process exits.
func (e *env) await(condition func() error) {
	e.Helper()
	target.Eventually(e, timeout, func() error {
		err := condition()
		for _, c := range e.children {
			if err != nil && len(c.exited) > 0 {
				e.Fatalf("%s exited (%v) while %v", c.cmd, <-c.exited, err)
			}
		}
		return err
	})
}

// run runs cmd with the lines as its input, and returns its stdout.
func (e *env) run(cmd *exec.Cmd, lines ...string) string {
	e.Helper()
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	r := process.RunCommand(e, 3*timeout, cmd)
	if r.Code != 0 {
		e.Fatalf("%s: exit code %d\n%s\n%s", cmd, r.Code, tail(r.Stdout), tail(r.Stderr))
	}
	return r.Stdout
}

func tail(s string) string { return s[max(0, len(s)-8000):] }

// match requires that text matches the pattern exactly n times.
func (e *env) match(text string, n int, pattern string) {
	e.Helper()
	if got := len(regexp.MustCompile("(?m)"+pattern).FindAllStringIndex(text, -1)); got != n {
		e.Fatalf("%d matches of %q, want %d, in:\n%s", got, pattern, n, tail(text))
	}
}

// write creates a file with the lines and returns its path.
func (e *env) write(lines ...string) string {
	path := filepath.Join(e.TempDir(), "file")
	target.Must(e, os.WriteFile(path, []byte(strings.Join(append(slices.Clip(lines), ""), "\n")), 0o600))
	return path
}

func (e *env) read(path string) string {
	text, err := os.ReadFile(path)
	target.Must(e, err)
	return string(text)
}

// child is a background process.
type child struct {
	cmd    *exec.Cmd
	stdout string // a path
	exited chan error
}

// start runs cmd until stop is called or the test ends.
func (e *env) start(cmd *exec.Cmd) *child {
	e.Helper()
	stdout, err := os.Create(e.write())
	target.Must(e, err)
	defer stdout.Close()
	stderr, err := os.Create(e.write())
	target.Must(e, err)
	defer stderr.Close()
	cmd.Stdout, cmd.Stderr = stdout, stderr
	target.Must(e, cmd.Start())
	c := &child{cmd, stdout.Name(), make(chan error, 1)}
	go func() { c.exited <- cmd.Wait() }()
	e.children = append(e.children, c)
	e.Cleanup(func() {
		cmd.Process.Kill()
		if e.Failed() {
			e.Logf("stderr of %s:\n%s", cmd, tail(e.read(stderr.Name())))
		}
	})
	return c
}

// stop sends SIGTERM and waits for a clean exit.
func (e *env) stop(c *child) {
	e.Helper()
	target.Must(e, c.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case err := <-c.exited:
		if c.cmd.ProcessState.ExitCode() != 128+int(syscall.SIGTERM) { // the JVM's code after its shutdown hooks
			target.Must(e, err)
		}
	case <-time.After(timeout):
		e.Fatalf("%s is still running %s after SIGTERM", c.cmd, timeout)
	}
}

// createTopic creates the scenario's topic with key=value configs, and waits for its leaders.
func (e *env) createTopic(configs ...string) {
	e.Helper()
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	_, err := e.admin.CreateTopic(e.Context(), partitions, -1, values, e.topic)
	target.Must(e, err)
	e.endOffsets()
}

func (e *env) endOffsets() (ends kadm.ListedOffsets) {
	e.Helper()
	e.await(func() (err error) {
		ends, err = e.admin.ListEndOffsets(e.Context(), e.topic)
		if err != nil {
			return err
		}
		return ends.Error()
	})
	return ends
}

// records returns "KEY VALUE" lines for the first n keys.
func records(n int, value string) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf("key-%d %s", i, value))
	}
	return lines
}

// produce sends "KEY VALUE" lines and returns them. The value null is a tombstone.
func (e *env) produce(lines []string) []string {
	e.Helper()
	var batch []*kgo.Record
	for _, line := range lines {
		key, value, _ := strings.Cut(line, " ")
		r := kgo.KeyStringRecord(key, value)
		if value == "null" {
			r.Value = nil
		}
		batch = append(batch, r)
	}
	target.Must(e, e.client.ProduceSync(e.Context(), batch...).FirstErr())
	return lines
}

// awaitLines waits until the files together hold exactly the lines in want, in any order.
func (e *env) awaitLines(want []string, files ...string) {
	e.Helper()
	var got []string
	e.await(func() error {
		got = nil
		for _, file := range files {
			lines := strings.Split(strings.ReplaceAll(e.read(file), "NULL", "null"), "\n") // kcat prints NULL
			got = append(got, lines[:len(lines)-1]...)
		}
		if len(got) < len(want) {
			return fmt.Errorf("%d of %d records were consumed", len(got), len(want))
		}
		return nil
	})
	slices.Sort(got)
	want = slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		e.Fatalf("consumed %d records, want %d:\n got %q\nwant %q", len(got), len(want), got, want)
	}
}
