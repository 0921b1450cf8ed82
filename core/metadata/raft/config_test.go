package raft_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/rand"
)

// refusal returns the text of the violation of E-13 that f causes, or "".
func refusal(f func()) (text string) {
	defer func() {
		r := recover()
		v, _ := r.(invariant.Violation)
		if r != nil && !strings.HasPrefix(v.Text, "E-13:") {
			panic(r)
		}
		text = v.Text
	}()
	f()
	return ""
}

// Without any one field, either New names that field, or the cluster commits promptly and can replace a disk.
func TestConfig_WithoutEachField(t *testing.T) {
	required := map[string]bool{
		"Cluster": false, "Others": false, "BootstrapLeader": false, "SnapshotPiece": false, "DetectsRollback": false,
		"Self": true, "Voters": true, "ElectionTimeout": true, "FetchTimeout": true, "Retry": true, "Rand": true,
	}
	for field := range reflect.TypeFor[raft.Config]().Fields() {
		t.Run(field.Name, func(t *testing.T) {
			isRequired, hasRule := required[field.Name]
			if !hasRule {
				t.Fatal("the field has no rule: give it a safe zero value or a check, and list it in this test")
			}
			var c *cluster
			got := refusal(func() {
				c = newCluster(func(cfg *raft.Config) {
					cfg.Others, cfg.SnapshotPiece = []event.NodeID{0, 1, 2}, 500
					cfg.BootstrapLeader = cfg.Self.Node == 1
					reflect.ValueOf(cfg).Elem().FieldByIndex(field.Index).SetZero()
				})
			})
			if isRequired != strings.Contains(got, "Config."+field.Name+" ") || !isRequired && got != "" {
				t.Fatalf("got the refusal %q, want one that names the field: %t", got, isRequired)
			}
			if !isRequired {
				checkService(t, c)
			}
		})
	}
}

// checkService commits values, and replaces the disk of a follower, which then needs a snapshot of several kilobytes.
func checkService(t *testing.T, c *cluster) {
	if latency := commitLatency(c, 20); latency > 5*event.Millisecond {
		t.Errorf("a commit takes %v, want at most 5 ms", latency)
	}
	want := c.leader().state.Values
	lost := c.nodes[(c.leader().disk.self.Node+1)%3].disk.self
	replacement := format(lost.Node)
	c.start(replacement)
	began := c.now
	c.runUntil(func() bool { return slices.Equal(c.nodes[lost.Node].state.Values, want) })
	if took := c.now - began; took > 3*retry || replacement.base.End == 0 {
		t.Errorf("the new disk has the snapshot %v after %v, want one within %v", replacement.base, took, 3*retry)
	}
	c.changeVoters((*raft.Raft).RemoveVoter, lost)
	c.changeVoters((*raft.Raft).AddVoter, replacement.self)
	c.leader().down = true
	c.commit("last")
	if got := c.leader().state.Values; !slices.Equal(got, append(slices.Clip(want), "last")) {
		t.Errorf("the next leader has %d values, want the %d committed ones and its own", len(got), len(want))
	}
}

// commitLatency commits n values, one after another, and returns the mean time for one.
func commitLatency(c *cluster, n int) event.Time {
	c.commit("first")
	began := c.now
	for i := range n {
		c.commit(fmt.Sprintf("%0200d", i))
	}
	return (c.now - began) / event.Time(n)
}

// idleMessages returns the number of messages in a second without writes.
func idleMessages(c *cluster) int {
	sent, end := c.sent, c.now+10*event.Second
	c.runUntil(func() bool { return c.now >= end })
	return (c.sent - sent) / 10
}

func TestExample_IsQuietAtRest(t *testing.T) {
	c := newCluster(nil)
	c.commit("a")
	if got := idleMessages(c); got > 100 {
		t.Errorf("the nodes send %d messages a second at rest, want at most 100", got)
	}
}

// BenchmarkExample reports figures in simulated time, for three nodes that are 1 ms apart.
func BenchmarkExample(b *testing.B) {
	for b.Loop() {
		c := newCluster(nil)
		b.ReportMetric(float64(commitLatency(c, 100))/float64(event.Millisecond), "ms/commit")
		b.ReportMetric(float64(idleMessages(c)), "idle-messages/s")
	}
}

// snapshotLog keeps records that its latest snapshot covers.
type snapshotLog struct {
	*disk
	latest event.SnapshotID
}

func (l snapshotLog) Snapshot() event.SnapshotID { return l.latest }

func TestNew_RefusesByName(t *testing.T) {
	type input struct {
		raft.Config
		hard raft.HardState
		log  snapshotLog
	}
	for _, c := range []struct {
		change func(*input)
		want   string
	}{
		{func(*input) {}, ""},
		{func(in *input) { in.Voters[1].Directory = event.UUID{} }, "Config.Voters has no Directory for node 1"},
		{func(in *input) { in.Voters[1].Node = 0 }, "Config.Voters has the Node 0 twice"},
		{func(in *input) { in.Self.Node = event.NoNode }, "Config.Self has the Node -1"},
		{func(in *input) { in.ElectionTimeout = 10 }, "Config.ElectionTimeout is 10 ns"},
		{func(in *input) { in.Retry = in.FetchTimeout }, "Config.Retry"},
		{func(in *input) { in.SnapshotPiece = -1 }, "Config.SnapshotPiece"},
		{func(in *input) { in.hard.Epoch = 0 }, "HardState.Epoch"},
		{func(in *input) { in.hard.Vote.Directory = event.UUID{} }, "HardState.Vote"},
		{func(in *input) { in.log.latest = event.SnapshotID{End: 6, Epoch: 1} }, ""},
		{func(in *input) { in.log.latest = event.SnapshotID{End: 10, Epoch: 3} }, ""},
		// A deposed leader has stored its successor's snapshot, and crashed before Install.
		{func(in *input) { in.log.latest = event.SnapshotID{End: 6, Epoch: 2} }, "lacks its last record"},
		{func(in *input) { in.log.latest = event.SnapshotID{End: 8, Epoch: 3} }, "lacks its last record"},
		{func(in *input) { in.log.latest = event.SnapshotID{End: 11, Epoch: 3} }, "lacks its last record"},
		{func(in *input) { in.log.base = event.SnapshotID{End: 2, Epoch: 1} }, "before Log.Base"},
		{func(in *input) { in.log.base.End, in.log.latest.End = 2, 2 }, "Log.Base has the Epoch 0"},
		// The same leader has deleted only the records below the end of that snapshot.
		{func(in *input) {
			in.log.base = event.SnapshotID{End: 6, Epoch: 2}
			in.log.latest = in.log.base
		}, "in the earlier epoch 1"},
	} {
		d := format(0)
		d.entries = append(slices.Repeat([]entry{{Epoch: 1}}, 8), entry{Epoch: 3}, entry{Epoch: 3})
		voters := []event.VoterID{d.self, format(1).self}
		in := input{
			Config: raft.Config{
				Self: d.self, Voters: voters, Rand: rand.New(1),
				ElectionTimeout: event.Second, FetchTimeout: event.Second, Retry: retry,
			},
			hard: raft.HardState{Epoch: 3, Vote: voters[1]}, log: snapshotLog{disk: d},
		}
		c.change(&in)
		got := refusal(func() { raft.New(0, in.Config, in.hard, in.log, 0) })
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("got the refusal %q, want %q", got, c.want)
		}
	}
}

// A caller that replaces a disk is likely to update its list of IDs in place.
func TestNew_CopiesVoters(t *testing.T) {
	c := newCluster(nil)
	r := c.nodes[0].raft
	c.voters[0] = format(0).self
	r.VotersChanged(c.now, -1, nil)
	if r.Role() == raft.Observer {
		t.Error("a change of the caller's list has made the node an observer, want it to stay a voter")
	}
}

// No packet may leave a hard state that keeps the node from starting again.
func TestNew_AcceptsHardStateAfterVoteInEpochZero(t *testing.T) {
	c := newCluster(nil)
	c.nodes[0].receive(c.now, event.Packet{
		Cluster: event.UUID{1}, From: c.voters[1], To: c.voters[0], Message: event.Vote{LastOffsetEpoch: -1},
	})
	if got := refusal(func() { c.start(c.nodes[0].disk) }); got != "" {
		t.Errorf("got the refusal %q, want none", got)
	}
}

func TestVotersChanged_HaltsForVoterWithoutDirectory(t *testing.T) {
	got := newCluster(nil).nodes[0].raft.VotersChanged(0, 0, []event.VoterID{{Node: 1}})
	refuses := func(o raft.Output) bool { return o.Kind == raft.Halt && strings.Contains(o.Reason, "Directory") }
	if !slices.ContainsFunc(got, refuses) {
		t.Errorf("got %v, want a Halt that names Directory", got)
	}
}
