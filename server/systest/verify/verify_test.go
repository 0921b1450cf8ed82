package verify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/verify"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run()) }

const timeout = 3 * time.Minute

// properties make the internal topics quick to create and to load.
var properties = []string{"offsets.topic.num.partitions=6", "transaction.state.log.num.partitions=6"}

func startHighwater(t *testing.T) *target.Cluster {
	return target.Highwater(t, highwater, 3, properties...)
}

func startKafka(t *testing.T) *target.Cluster {
	testsize.Require(t, testsize.Nightly, "runs Apache Kafka")
	return target.Kafka(t, 3, properties...)
}

// session is a running `highwater verify`.
type session struct {
	*testing.T
	cluster *target.Cluster
	admin   *kadm.Client
	cmd     *exec.Cmd
	stdout  bytes.Buffer
	topic   string // the one without transactions
}

// start runs the command until finish, and waits until it asks for faults. Its files go to out/verify.
func start(t *testing.T, c *target.Cluster, args ...string) *session {
	dir := filepath.Join(process.OutputDir(t, "verify"), t.Name())
	target.Must(t, os.RemoveAll(dir))
	target.Must(t, os.MkdirAll(dir, 0o755))
	progress := target.Value(os.Create(filepath.Join(dir, "progress.log")))
	defer progress.Close()
	s := &session{T: t, cluster: c, admin: c.Admin(t)}
	s.cmd = process.Command(t.Context(), highwater, append(args, "verify", "-b", c.Bootstrap(), "--duration=0",
		"--rate=30", "--timeout="+timeout.String(), "--dir="+dir, "--output=json")...)
	s.cmd.Stdout, s.cmd.Stderr = &s.stdout, progress
	target.Must(t, process.StartChild(s.cmd))
	target.Eventually(t, timeout, func() error {
		text := string(target.Value(os.ReadFile(progress.Name())))
		return target.Expect(strings.Contains(text, "inject faults now"), "verify has printed: %s", text)
	})
	s.topic = filepath.Base(target.Value(filepath.Glob(filepath.Join(dir, verify.Prefix+"*")))[0])
	return s
}

// awaitPartitions waits until holds accepts every partition of the topic, and returns them.
func (s *session) awaitPartitions(what string, holds func(kadm.PartitionDetail) bool) (found []kadm.PartitionDetail) {
	s.Helper()
	target.Until(s, timeout, what, func() bool {
		topics, _ := s.admin.ListTopics(target.Deadline(s, 5*time.Second), s.topic)
		found = topics[s.topic].Partitions.Sorted()
		return len(found) > 0 && !slices.ContainsFunc(found, func(p kadm.PartitionDetail) bool { return !holds(p) })
	})
	return found
}

// awaitInSync waits until every replica of every topic is in sync.
func (s *session) awaitInSync() {
	s.Helper()
	target.Until(s, timeout, "all replicas to be in sync", func() bool {
		topics, err := s.admin.ListTopicsWithInternal(target.Deadline(s, 5*time.Second))
		inSync := err == nil
		topics.EachPartition(func(p kadm.PartitionDetail) { inSync = inSync && len(p.ISR) == len(p.Replicas) })
		return inSync
	})
}

// awaitWrites waits until every partition of the topic has grown by 30 records.
func (s *session) awaitWrites() {
	s.Helper()
	goals := map[int32]int64{}
	target.Until(s, timeout, "writes", func() bool {
		ends, err := s.admin.ListEndOffsets(target.Deadline(s, 5*time.Second), s.topic)
		if err != nil || ends.Error() != nil || len(ends[s.topic]) == 0 {
			return false
		}
		reached := true
		for p, end := range ends[s.topic] {
			if goals[p] == 0 {
				goals[p] = end.Offset + 30
			}
			reached = reached && end.Offset >= goals[p]
		}
		return reached
	})
}

// killEach kills and restarts each broker in turn.
func (s *session) killEach() {
	for _, node := range s.cluster.Nodes {
		s.awaitWrites()
		node.Kill(s)
		s.awaitWrites()
		node.Start(s)
		s.awaitInSync()
	}
}

// withTwoReplicas are the flags for replaceLeader.
var withTwoReplicas = []string{"--replication-factor=2", "--config=min.insync.replicas=1"}

// replaceLeader lets the leader of partition 0 acknowledge records alone, kills it, and waits until its follower leads
// without them. It calls elect meanwhile.
func (s *session) replaceLeader(elect func(follower int32)) {
	p := s.awaitPartitions("leaders", func(p kadm.PartitionDetail) bool { return p.Leader >= 0 })[0]
	followerID := p.Replicas[0] + p.Replicas[1] - p.Leader
	leader, follower := s.cluster.Nodes[p.Leader-1], s.cluster.Nodes[followerID-1]
	s.awaitWrites()
	follower.Kill(s)
	s.awaitWrites()
	leader.Kill(s)
	follower.Start(s)
	s.awaitPartitions("the follower to lead", func(now kadm.PartitionDetail) bool {
		if now.Partition == 0 && now.Leader != followerID {
			elect(followerID)
			return false
		}
		return true
	})
	leader.Start(s)
	s.awaitWrites()
}

// finish interrupts the command, and checks its exit code, its files and its cleanup.
func (s *session) finish(wantCode int) *verify.Report {
	s.Helper()
	target.Must(s, s.cmd.Process.Signal(os.Interrupt))
	_ = s.cmd.Wait() // The exit code is checked below.
	var r verify.Report
	target.Must(s, json.Unmarshal(s.stdout.Bytes(), &r))
	fmt.Printf("verify: %s: %s in %s, %+v, longest write wait %s, longest wait %s\n", s.Name(), r.Verdict, r.Length(),
		r.Totals, r.LongestWriteWait, r.LongestWait)
	if code := s.cmd.ProcessState.ExitCode(); code != wantCode || len(r.Omissions)+len(r.Unknown) > 0 {
		s.Fatalf("exit code %d, want %d: %+v %s %s", code, wantCode, r.Anomalies, r.Unknown, r.Omissions)
	}
	page := target.Value(os.ReadFile(filepath.Join(r.Dir, "report.html")))
	if !bytes.Contains(page, []byte(r.Summary())) {
		s.Errorf("the page lacks %q", r.Summary())
	}
	target.Eventually(s, timeout, func() error {
		topics, err := s.admin.ListTopics(s.Context())
		target.Must(s, err)
		groups, err := s.admin.ListGroups(s.Context())
		return target.Expect(err == nil && len(topics)+len(groups) == 0, "left: %v %v %v", topics.Names(), groups, err)
	})
	return &r
}

// checkFiles returns the highest exit code of `highwater check` on the rounds of a run.
func (s *session) checkFiles(r *verify.Report) (code int) {
	files := target.Value(filepath.Glob(filepath.Join(r.Dir, "round-*.ndjson")))
	if len(files) == 0 {
		s.Fatalf("%s has no history", r.Dir)
	}
	for _, file := range files {
		code = max(code, process.Run(s, timeout, highwater, "check", file, "--moved").Code)
	}
	return code
}

// expectAnomaly finishes the command, which must report a violation of the property.
func (s *session) expectAnomaly(property string) *verify.Report {
	s.Helper()
	r := s.finish(11)
	i := slices.IndexFunc(r.Anomalies, func(a verify.Anomaly) bool { return string(a.Property) == property })
	if i < 0 {
		s.Fatalf("no violation of %s: %+v", property, r.Anomalies)
	}
	s.Logf("%s: %s", r.Anomalies[i].Target, r.Anomalies[i].Detail)
	inRound := slices.ContainsFunc(r.Anomalies, func(a verify.Anomaly) bool { return a.To.After(a.From) })
	if inRound && s.checkFiles(r) != 11 {
		s.Error("highwater check does not find the anomaly in the saved history")
	}
	return r
}

func passesUnderKills(t *testing.T, c *target.Cluster) {
	s := start(t, c)
	s.killEach()
	r := s.finish(0)
	if n := r.Totals; n.Records == 0 || n.Transactions == 0 || n.Commits == 0 || n.Rechecked < n.Records {
		t.Errorf("too little was checked: %+v", n)
	}
	for _, b := range r.Brokers {
		if !slices.ContainsFunc(r.Events, func(e verify.Event) bool {
			return e.Broker == b.ID && (e.Kind == verify.Unreachable || e.Kind == verify.Unresponsive)
		}) {
			t.Errorf("broker %d was killed, but the events are %v", b.ID, r.Events)
		}
	}
	if len(r.Brokers) != len(c.Nodes) || r.Totals.LeaderChanges == 0 {
		t.Errorf("want all brokers and some leader changes, got %v and %d", r.Brokers, r.Totals.LeaderChanges)
	}
	if code := s.checkFiles(r); code != 0 {
		t.Errorf("highwater check: exit code %d", code)
	}
}

func reportsUncleanElection(t *testing.T, c *target.Cluster) {
	s := start(t, c, withTwoReplicas...)
	s.replaceLeader(func(follower int32) { // The election fails until the controller notices that the leader is gone.
		if !c.IsKafka {
			c.Command(t, "cluster", "elect", s.topic+":0", "--unclean-leader", fmt.Sprint(follower))
			return
		}
		_, _ = s.admin.ElectLeaders(target.Deadline(t, 5*time.Second), kadm.ElectLiveReplica,
			kadm.TopicsSet{s.topic: {0: {}}})
	})
	r := s.expectAnomaly("lost-record")
	if r.Totals.Lost < 30 {
		t.Errorf("%d records are reported as lost, want at least the 30 that only the leader had", r.Totals.Lost)
	}
	if !slices.ContainsFunc(r.Outages, func(o verify.Outage) bool {
		return o.Kind == verify.Write && o.Target == s.topic+"-0" && len(o.Errors) > 0
	}) {
		t.Errorf("partition 0 had no leader, but has no outage with errors: %+v", r.Outages)
	}
}

// A broker that hangs must not appear as an outage of the partitions that other brokers lead and replicate.
func TestNightly_FrozenBroker(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "freezes a broker for three rounds")
	c := startHighwater(t)
	s := start(t, c, "--replication-factor=1", "--skip=transactions,offsets", "--request-timeout=1m")
	p := s.awaitPartitions("leaders", func(p kadm.PartitionDetail) bool { return p.Leader >= 0 })[0]
	c.Brokers[p.Leader-1].Freeze(t)
	target.Sleep(t.Context(), 3*verify.DefaultRound)
	c.Brokers[p.Leader-1].Thaw(t)
	for _, op := range s.finish(0).Operations {
		if stalled := op.LongestWait.Duration() > 2*verify.DefaultRound; stalled != (op.Target == s.topic+"-0") {
			t.Errorf("only partition 0 was unavailable, but the longest %s of %s took %s", op.Kind, op.Target,
				op.LongestWait)
		}
	}
}

func TestKills(t *testing.T)                        { passesUnderKills(t, startHighwater(t)) }
func TestUncleanElection(t *testing.T)              { reportsUncleanElection(t, startHighwater(t)) }
func TestNightly_KafkaKills(t *testing.T)           { passesUnderKills(t, startKafka(t)) }
func TestNightly_KafkaUncleanElection(t *testing.T) { reportsUncleanElection(t, startKafka(t)) }

func TestNightly_Mutants(t *testing.T) {
	binary := process.BuildMutants(t)
	for _, c := range []struct {
		mutant, property string
		args             []string
		provoke          func(*session)
	}{
		{"unclean-unrequested", "lost-record", withTwoReplicas, func(s *session) { s.replaceLeader(func(int32) {}) }},
		{"group-commit-unwritten", "committed-offsets", nil, (*session).killEach},
		{"txn-reads-unstable", "aborted-read", nil, func(s *session) { s.awaitWrites(); s.awaitWrites() }},
	} {
		t.Run(c.mutant, func(t *testing.T) {
			s := start(t, target.Start(t, binary, target.Options{
				Data: process.DataDirs(t, 3), Properties: properties, Args: []string{"--mutant", c.mutant},
			}), c.args...)
			c.provoke(s)
			s.expectAnomaly(c.property)
		})
	}
}
