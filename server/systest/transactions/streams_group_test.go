package transactions

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// streamsGroup runs two instances of the example application with group.protocol=streams (KIP-1071).
type streamsGroup struct {
	*wordCount
	dirs      [2]string
	instances [2]*exec.Cmd
}

func newStreamsGroup(t *testing.T) *streamsGroup {
	w := &wordCount{T: t, counts: map[string]int{}}
	w.cluster = target.Highwater(t, highwater, 3, "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "group.streams.num.standby.replicas=1",
		"group.streams.session.timeout.ms=10000", "group.streams.heartbeat.interval.ms=1000")
	w.cluster.CreateTopic(t, "lines", 3)
	w.cluster.CreateTopic(t, "counts", 3)
	w.reader = w.cluster.Client(t, kgo.ConsumeTopics("counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))

	g := &streamsGroup{wordCount: w, dirs: [2]string{t.TempDir(), t.TempDir()}}
	t.Cleanup(func() {
		for i, dir := range g.dirs {
			g.kill(i)
			if log, _ := os.ReadFile(filepath.Join(dir, "log")); t.Failed() {
				t.Logf("log of instance %d:\n%s", i, log[max(len(log)-5000, 0):])
			}
		}
	})
	return g
}

func (g *streamsGroup) start(i int) {
	g.instances[i] = g.startInstance(g.dirs[i], "group.protocol=streams",
		fmt.Sprint("application.server=instance:", i+1))
}

func (g *streamsGroup) kill(i int) {
	if app := g.instances[i]; app != nil {
		app.Process.Kill()
		app.Wait()
	}
	g.instances[i] = nil
}

func (g *streamsGroup) describe() groups.Description {
	return groups.Describe(g.Context(), g.reader, []string{"wordcount"})[0]
}

// awaitBalance waits until each instance runs half of the six tasks, and each of the three stores has a standby.
func (g *streamsGroup) awaitBalance() {
	g.readUntil("a balanced assignment", func() bool {
		d := g.describe()
		if d.State != "Stable" || len(d.Members) != 2 {
			return false
		}
		a, b := d.Members[0].Streams, d.Members[1].Streams
		return len(a.ActiveTasks) == 3 && len(b.ActiveTasks) == 3 && len(a.StandbyTasks)+len(b.StandbyTasks) == 3
	})
}

func (g *streamsGroup) expect(what, output, pattern string) {
	g.Helper()
	if !regexp.MustCompile(pattern).MatchString(output) {
		g.Errorf("%s does not print %q:\n%s", what, pattern, output)
	}
}

// tool runs kafka-streams-groups.
func (g *streamsGroup) tool(pattern string, args ...string) {
	g.Helper()
	args = append(args, "--bootstrap-server", g.cluster.Bootstrap())
	output, err := kafka.Tool(g, "streams.StreamsGroupCommand", args...).CombinedOutput()
	if err != nil {
		g.Errorf("%v: %v", args, err)
	}
	g.expect(fmt.Sprint(args), string(output), pattern)
}

func TestNightly_StreamsGroup(t *testing.T) {
	nightly(t)
	g := newStreamsGroup(t)
	finish := g.feed()
	g.start(0)
	g.start(1)
	g.awaitProgress("the start")
	g.awaitBalance()
	for i, b := range g.cluster.Brokers {
		b.Kill(t)
		g.awaitProgress(fmt.Sprint("killing broker ", i+1))
		b.Start(t)
	}
	g.kill(0)
	g.awaitProgress("killing an instance")
	g.start(0)
	g.awaitBalance()

	coordinator := g.cluster.Brokers[g.describe().Coordinator-1]
	g.kill(1)
	coordinator.Kill(t)
	g.awaitProgress("killing the other instance and the coordinator")
	coordinator.Start(t)
	g.start(1)
	g.awaitBalance()
	finish(func() bool {
		d := g.describe()
		return len(d.Partitions) == 6 && d.Offsets != nil && *d.Offsets == 0
	})

	described := process.Run(t, timeout, highwater, "group", "describe", "wordcount", "--bootstrap-server",
		g.cluster.Bootstrap())
	g.expect("group describe", fmt.Sprint(described), `(?s)streams +Stable.*instance:1 +0_\d.*-changelog`)
	g.tool(`wordcount +Stable`, "--list", "--state")
	g.tool(`ACTIVE: 0:\[.*STANDBY: 1:\[`, "--describe", "--group", "wordcount", "--members")
	g.tool(`wordcount +lines +2 +0`, "--describe", "--group", "wordcount")
	g.kill(0)
	g.kill(1)
	g.readUntil("an empty group", func() bool { return g.describe().State == "Empty" })
	g.tool(`wordcount +lines +0 +0`, "--reset-offsets", "--group", "wordcount", "--all-input-topics", "--to-earliest",
		"--execute")
	g.tool(`was successful`, "--delete", "--group", "wordcount", "--delete-all-internal-topics")
	if d := g.describe(); d.Err == nil {
		t.Errorf("the group remains after its deletion: %+v", d)
	}
}
