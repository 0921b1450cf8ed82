package diagnostics

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// canary is `highwater canary` as a child process.
type canary struct {
	t      *testing.T
	cmd    *exec.Cmd
	http   string
	stdout bytes.Buffer
}

func startCanary(t *testing.T, c *target.Cluster, flags string) *canary {
	t.Helper()
	k := &canary{t: t, http: process.FreeAddress(t)}
	line := fmt.Sprintf("canary -b %s --http %s --interval 100ms --output json %s", c.Bootstrap(), k.http, flags)
	k.cmd = process.Command(t.Context(), highwater, strings.Fields(line)...)
	var log bytes.Buffer
	k.cmd.Stdout, k.cmd.Stderr = &k.stdout, &log
	target.Must(t, k.cmd.Start())
	t.Cleanup(func() {
		k.cmd.Wait()
		t.Logf("canary:\n%s", &log)
	})
	return k
}

// metrics returns the text of /metrics, or nothing.
func (k *canary) metrics() string {
	resp, err := (&http.Client{Timeout: timeout}).Get("http://" + k.http + "/metrics")
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// value returns a series without the prefix highwater_canary_, or 0 if it is absent.
func (k *canary) value(series string) float64 {
	_, rest, _ := strings.Cut(k.metrics(), "\nhighwater_canary_"+series+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, _ := strconv.ParseFloat(line, 64)
	return value
}

func probes(node int, result string) string {
	return fmt.Sprintf(`probes_total{broker="%d",result=%q}`, node, result)
}

// awaitProbes waits for further successful probes through each of nodes.
func (k *canary) awaitProbes(nodes ...int) {
	k.t.Helper()
	for _, node := range nodes {
		before := k.value(probes(node, "ok"))
		target.Until(k.t, timeout, fmt.Sprint("probes through broker ", node), func() bool {
			return k.value(probes(node, "ok")) >= before+3
		})
	}
}

func (k *canary) awaitAbove(series string, limit float64) {
	k.t.Helper()
	target.Until(k.t, timeout, series, func() bool { return k.value(series) > limit })
}

type canarySummary struct {
	Total struct{ Probes, Failed, Violations int }
	diagnostics.CanaryReport
}

func (k *canary) stop(code int) canarySummary {
	k.t.Helper()
	target.Must(k.t, k.cmd.Process.Signal(syscall.SIGTERM))
	k.cmd.Wait()
	if got := k.cmd.ProcessState.ExitCode(); got != code {
		k.t.Fatalf("exit code %d, want %d:\n%s", got, code, &k.stdout)
	}
	return decode[canarySummary](k.t, k.stdout.String())
}

// On a secured cluster, a rolling restart and a broker that joins and leaves cause no failure.
func TestCanary_FollowsTheCluster(t *testing.T) {
	t.Parallel()
	const both = "broker,controller"
	s := startSecured(t, []string{both, both, both})
	s.addUser("canary")
	s.await("canary", 1, "canary --for 1ms --http off", "acl add --user canary --operation all --topic __canary")
	s.run("admin", 0, "acl add --user canary --operation all --topic __canary --prefixed")
	// The limits are long, so that a slow machine does not count as an outage.
	k := startCanary(t, s.Cluster, "--timeout 1m --alarm-after 1m --command-config "+s.configs["canary"])
	k.awaitProbes(1, 2, 3)
	s.await("admin", 0, "cluster status", "canary __canary: 100.00% of ")
	s.run("admin", 0, "topic describe __canary", "retention.bytes", "retention.ms")

	for i, b := range s.Brokers {
		s.await("admin", 0, fmt.Sprint("cluster status --restart ", i+1))
		b.Stop(t)
		k.awaitProbes((i+1)%3 + 1)
		b.Start(t)
		k.awaitProbes(i + 1)
	}

	added := s.launch(4, "broker")
	k.awaitProbes(4)
	s.run("admin", 0, "cluster drain 4 --wait 1m")
	k.awaitAbove(`unprobed_seconds{broker="4"}`, 2)
	s.run("admin", 0, "cluster drain 4 --plan", "hosts no partitions")
	added.Stop(t)
	target.Until(t, timeout, "broker 4 to be fenced", func() bool {
		return k.value(`unprobed_seconds{broker="4"}`) == 0
	})
	s.await("admin", 0, "cluster config unset cordoned.log.dirs --broker 4")
	added.Start(t) // A broker that returns gets a partition again.
	k.awaitProbes(4)
	added.Stop(t)
	// Self-healing would otherwise replace the broker's replicas, sometimes before the canary has seen them.
	s.await("admin", 0, "cluster maintenance start")
	s.await("admin", 0, "cluster unregister-broker 4")
	target.Until(t, timeout, "the series of broker 4 to go", func() bool {
		return !strings.Contains(k.metrics(), `broker="4"`)
	})
	s.await("admin", 0, "cluster status", "1 topic(s) with 3 partition(s)")
	s.await("admin", 0, "cluster maintenance end")
	k.awaitProbes(1, 2, 3)
	if deleted := s.run("admin", 0, "topic list --deleted"); strings.Contains(deleted, "__canary") {
		t.Errorf("the old topic is in the trash:\n%s", deleted)
	}
	checkMetricsAreDocumented(t, k.metrics())
	if total := k.stop(0).Total; total.Failed > 0 || total.Violations > 0 {
		t.Errorf("got %+v, want no failures and no violations", total)
	}
}

func checkMetricsAreDocumented(t *testing.T, metrics string) {
	t.Helper()
	page := string(target.Value(os.ReadFile("../../../docs/operating/canary.md")))
	for _, m := range regexp.MustCompile(`# TYPE (\w+)`).FindAllStringSubmatch(metrics, -1) {
		if !strings.Contains(page, "| `"+m[1]+"` |") {
			t.Errorf("canary.md lacks a row for %s", m[1])
		}
	}
}

// An outage is reported as such, and never as a loss.
func TestCanary_ReportsOutages(t *testing.T) {
	t.Parallel()
	c := target.Highwater(t, highwater, 3, small...)
	k := startCanary(t, c, "--timeout 1s --alarm-after 1s")
	k.awaitProbes(1, 2, 3)

	// Only the canary notices this: the metadata is healthy, and the leaders accept writes.
	c.Run(t, 0, "topic alter __canary --config max.message.bytes=80")
	await(t, c, 10, "cluster status", "canary-failing", "broker 2: failing for", "MESSAGE_TOO_LARGE")
	k.awaitAbove(`failing_seconds{broker="2"}`, 1)
	c.Run(t, 0, "topic delete __canary")
	await(t, c, 0, "cluster status", "canary __canary")

	k.awaitProbes(1, 2, 3)
	failed := k.value(probes(3, "failed"))
	c.Brokers[2].Freeze(t)
	k.awaitAbove(probes(3, "failed"), failed)
	k.awaitProbes(1, 2)
	c.Brokers[2].Thaw(t)
	k.awaitProbes(3)
	c.Brokers[0].Kill(t)
	k.awaitProbes(2, 3)
	c.Brokers[0].Start(t)
	k.awaitProbes(1)
	if total := k.stop(0).Total; total.Failed == 0 {
		t.Errorf("got %+v, want failures", total)
	}
}

// A broker that accepts no replicas does not keep the canary from probing the others.
func TestCanary_SkipsCordonedBroker(t *testing.T) {
	t.Parallel()
	c := target.Highwater(t, highwater, 2, small...)
	cordon := []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: new("*")}}
	altered := target.Value(c.Admin(t).AlterBrokerConfigs(t.Context(), cordon, 2))
	target.Must(t, altered[0].Err)
	k := startCanary(t, c, "--timeout 1m --alarm-after 1s")
	k.awaitProbes(1)
	await(t, c, 10, "cluster status", "canary-unprobed", "broker 2 (__canary)") // two voters have no spare
	cordon[0].Op = kadm.DeleteConfig
	altered = target.Value(c.Admin(t).AlterBrokerConfigs(t.Context(), cordon, 2))
	target.Must(t, altered[0].Err)
	k.awaitProbes(2)
	k.stop(0)
}

func TestCanary_DetectsViolations(t *testing.T) {
	t.Parallel()
	c := target.Highwater(t, highwater, 1, small...)
	b, k := c.Brokers[0], startCanary(t, c, "--timeout 2s --alarm-after 3s")
	k.awaitProbes(1)
	client := c.Client(t, kgo.ConsumeTopics("__canary"))
	first := client.PollRecords(target.Deadline(t, timeout), 1).Records()[0].Value
	inject := func(value []byte, kind string) {
		t.Helper()
		target.Eventually(t, timeout, func() error { // A probe that has failed makes a copy look like a late write.
			r := client.ProduceSync(target.Deadline(t, timeout), &kgo.Record{Topic: "__canary", Value: value})
			target.Must(t, r.FirstErr())
			k.awaitProbes(1)
			return target.Expect(kind == "" || k.value(`violations_total{kind="`+kind+`"}`) > 0, "nothing is %s", kind)
		})
	}
	inject([]byte("another writer's record"), "")
	if k.value(`violations_total{kind="corrupted"}`) > 0 {
		t.Fatalf("another writer has caused a violation:\n%s", k.metrics())
	}
	inject(append(bytes.Clone(first), '!'), "corrupted")
	latest := c.Client(t, kgo.ConsumeTopics("__canary"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	inject(latest.PollRecords(target.Deadline(t, timeout), 1).Records()[0].Value, "duplicated")
	if n := k.value(`violations_total{kind="lost"}`); n > 0 {
		t.Fatalf("%v records are lost before any was", n)
	}

	// The broker returns with an old copy of its data, and so without records that it has acknowledged.
	b.Stop(t)
	target.Must(t, exec.Command("cp", "-a", "--sparse=always", b.Data, b.Data+".old").Run())
	b.Start(t)
	k.awaitProbes(1)
	b.Stop(t)
	b.Data += ".old"
	b.Start(t)
	k.awaitAbove(`violations_total{kind="lost"}`, 0)
	k.awaitProbes(1)
	lost := k.value(`violations_total{kind="lost"}`)
	c.Run(t, 0, "topic delete-records __canary --before end")
	k.awaitAbove(`violations_total{kind="lost"}`, lost)

	await(t, c, 10, "cluster status", "canary-violation", "record(s) lost", "record(s) duplicated")
	if summary := k.stop(11); len(summary.Violations) != 3 {
		t.Errorf("got %+v, want three kinds of violation", summary.Violations)
	}
}

// A canary's topic belongs to its cluster, so neither a mirror nor a restore puts it in the way of another canary.
func TestCanary_TopicIsNotCopied(t *testing.T) {
	t.Parallel()
	source, copied := target.Highwater(t, highwater, 1, small...), target.Highwater(t, highwater, 1, small...)
	await(t, source, 0, "canary --for 1s --http off --timeout 1m", "0 failed")
	source.CreateTopic(t, "backed-up", 1)
	location := "file://" + t.TempDir()
	source.Run(t, 0, "backup create --to "+location)
	source.Run(t, 0, "topic delete backed-up")
	source.CreateTopic(t, "mirrored", 1)
	copied.Run(t, 0, "backup restore --from "+location)
	copied.Run(t, 0, "mirror create copy --topics .* --source "+source.Bootstrap())
	if topics := await(t, copied, 0, "topic list", "backed-up", "mirrored"); strings.Contains(topics, "__canary") {
		t.Errorf("the canary's topic was copied:\n%s", topics)
	}
}
