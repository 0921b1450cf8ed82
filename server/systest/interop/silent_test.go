package interop

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var (
	pauses       = flag.Int("pauses", 10, "pauses of the leader in TestNightly_SilentLeader")
	withDefaults = flag.Bool("defaults", true, "also run clients with default settings during the first pause")
	update       = flag.Bool("update", false, "write the results of TestNightly_SilentLeader to "+clientsPage)
)

const (
	clientsPage = "../../../docs/using/clients.md"
	// longestPause ends a pause although some clients have not recovered.
	longestPause = 100 * time.Second
	// shortestPause leaves time for a second gap, which a consumer has if it rejoins its group.
	shortestPause = 20 * time.Second
	// steadyTime is how long all clients must work without a gap of quietGap or more before a pause begins or ends.
	steadyTime, quietGap = 4 * time.Second, 2 * time.Second
)

// columns are the kinds of subject, in the order of the table.
var columns = []string{"producer default", "producer tuned", "consumer default", "consumer tuned"}

// subject is a producer or a consumer with its own topic. It prints a line for each record.
type subject struct {
	*env
	tuning
	column          string
	consumes, tuned bool
	process         *child

	size     int64         // of the output
	progress time.Time     // when the output last grew
	longest  time.Duration // the longest time without output in the current pause
	worst    time.Duration // the same in all pauses
	stuck    bool          // it did not recover within longestPause
}

func (s *subject) properties() []string {
	switch {
	case !s.tuned:
		return nil
	case s.consumes:
		return strings.Fields(s.both + " " + s.consumer)
	}
	return strings.Fields(s.both + " " + s.producer)
}

func (s *subject) listsLeaderLast() bool {
	return s.tuned && (s.consumes && s.consumerNeedsFirst || !s.consumes && s.producerNeedsFirst)
}

// sample returns the time since the last output.
func (s *subject) sample() time.Duration {
	if len(s.process.exited) > 0 {
		s.Fatalf("%s exited: %v", s.topic, <-s.process.exited)
	}
	gap := time.Since(s.progress)
	s.longest = max(s.longest, gap)
	if size := target.Value(os.Stat(s.process.stdout)).Size(); size > s.size {
		s.size, s.progress = size, time.Now()
	}
	return gap
}

// watch samples the subjects for at least the given time, and then until all have been steady, or until limit. It
// returns those that make no progress.
func watch(subjects []*subject, least, limit time.Duration) (stalled []*subject) {
	begun := time.Now()
	for steady := begun; ; time.Sleep(50 * time.Millisecond) {
		stalled = nil
		for _, s := range subjects {
			if s.sample() >= quietGap {
				stalled, steady = append(stalled, s), time.Now()
			}
		}
		if elapsed := time.Since(begun); elapsed > limit || elapsed > least && time.Since(steady) > steadyTime {
			return stalled
		}
	}
}

// TestNightly_SilentLeader measures how long clients stop when a broker hangs. That broker leads every partition,
// coordinates every group and is the first bootstrap server. The times are reported and not checked: the test fails if
// a tuned client needs the broker to return, or if a record is lost.
func TestNightly_SilentLeader(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the timeouts of clients")
	cluster := target.Highwater(t, highwater, 3, "offsets.topic.num.partitions=1")
	e := newEnv(t, cluster, "silent")
	replicas := e.coordinatorReplicas()
	leader := cluster.Brokers[replicas[0]-1]
	cluster.Nodes = slices.Concat(cluster.Nodes[replicas[0]-1:], cluster.Nodes[:replicas[0]-1])
	subjects := startSubjects(e, replicas)
	stopFeeding := feed(e, subjects)
	running := subjects
	for pause := range *pauses {
		for _, s := range watch(running, 0, timeout) {
			t.Fatalf("%s makes no progress before pause %d", s.topic, pause+1)
		}
		for _, s := range running {
			s.longest = 0
		}
		leader.Freeze(t)
		for _, s := range watch(running, shortestPause, longestPause) {
			s.stuck = true
			if s.tuned {
				t.Errorf("%s did not recover in pause %d", s.topic, pause+1)
			}
		}
		leader.Thaw(t)
		for _, s := range running {
			s.worst = max(s.worst, s.longest)
			t.Logf("pause %d: %-40s %5.1f s", pause+1, s.topic, s.longest.Seconds())
		}
		e.restoreLeaders()
		running = slices.DeleteFunc(slices.Clone(running), func(s *subject) bool { return !s.tuned })
	}
	fed := stopFeeding()
	results := map[*subject]string{}
	for _, s := range subjects {
		results[s] = s.worstOutage() + s.verify(fed)
		if s.listsLeaderLast() {
			results[s] += " (\\*)"
		}
	}
	publish(e, subjects, results)
}

// coordinatorReplicas returns the replicas of the only partition of __consumer_offsets, preferred leader first.
func (e *env) coordinatorReplicas() (replicas []int32) {
	e.await(func() error {
		if err := e.admin.FindGroupCoordinators(e.Context(), e.topic).Error(); err != nil {
			return err
		}
		topics, err := e.admin.ListTopicsWithInternal(e.Context())
		replicas = topics["__consumer_offsets"].Partitions[0].Replicas
		return target.Expect(len(replicas) == 3, "__consumer_offsets has replicas %v: %w", replicas, err)
	})
	return replicas
}

// restoreLeaders waits until every partition is in sync and has its preferred leader.
func (e *env) restoreLeaders() {
	e.await(func() error {
		if _, err := e.admin.ElectLeaders(e.Context(), kadm.ElectPreferredReplica, nil); err != nil {
			return err
		}
		topics, err := e.admin.ListTopicsWithInternal(e.Context())
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != p.Replicas[0] || len(p.ISR) < len(p.Replicas) {
				err = fmt.Errorf("topic %s has leader %d and ISR %v", p.Topic, p.Leader, p.ISR)
			}
		})
		return err
	})
}

// startSubjects starts a producer and a consumer of each selected client, with and without its settings.
func startSubjects(e *env, replicas []int32) (subjects []*subject) {
	only := regexp.MustCompile(*rowPattern)
	for _, tuning := range tunings {
		for _, kind := range columns {
			s := &subject{tuning: tuning, column: kind}
			s.consumes, s.tuned = strings.HasPrefix(kind, "consumer"), strings.HasSuffix(kind, "tuned")
			name := tuning.title + " " + kind
			if !only.MatchString(name) || !s.tuned && !*withDefaults {
				continue
			}
			cluster := *e.cluster
			if s.listsLeaderLast() {
				cluster.Nodes = slices.Concat(cluster.Nodes[1:], cluster.Nodes[:1])
			}
			s.env = newEnv(e.T, &cluster, name)
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{
				Topic: s.topic, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
			}}
			response := target.Value(request.RequestWith(e.Context(), e.client))
			target.Must(e, kerr.ErrorForCode(response.Topics[0].ErrorCode))
			s.endOffsets()
			action := "count"
			if s.consumes {
				action = "follow"
			}
			s.process = s.start(drivers[tuning.driver](s.env, action, s.properties()...))
			subjects = append(subjects, s)
		}
	}
	return subjects
}

// feed writes a record to the topic of each consumer five times a second. Its short timeouts keep its own outage
// near the time of the election. stop returns the lines that each consumer must have printed.
func feed(e *env, subjects []*subject) (stop func() []string) {
	client := e.cluster.Client(e, kgo.ProduceRequestTimeout(300*time.Millisecond),
		kgo.RequestTimeoutOverhead(300*time.Millisecond), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.UnknownTopicRetries(-1))
	feeding, cancel := context.WithCancel(e.Context())
	var feeder sync.WaitGroup
	var lines []string
	var err error
	feeder.Go(func() {
		for ; feeding.Err() == nil && err == nil; time.Sleep(200 * time.Millisecond) {
			value := strconv.Itoa(len(lines))
			var batch []*kgo.Record
			for _, s := range subjects {
				if s.consumes {
					batch = append(batch, &kgo.Record{Topic: s.topic, Key: []byte("key"), Value: []byte(value)})
				}
			}
			lines = append(lines, "key "+value)
			err = client.ProduceSync(e.Context(), batch...).FirstErr()
		}
	})
	return func() []string {
		cancel()
		feeder.Wait()
		target.Must(e, err)
		return lines
	}
}

func (s *subject) worstOutage() string {
	if s.stuck {
		return fmt.Sprintf("over %.0f s", longestPause.Seconds())
	}
	if !s.tuned {
		return fmt.Sprintf("%.0f s", s.worst.Seconds())
	}
	return fmt.Sprintf("%.1f s", s.worst.Seconds())
}

// printed returns the complete lines of the output.
func (s *subject) printed() []string {
	lines := strings.Split(s.read(s.process.stdout), "\n")
	return lines[:len(lines)-1]
}

// verify checks that a consumer got every record that was fed, and that the log has every record that a producer saw
// acknowledged. It returns a remark on failed sends and repeated records.
func (s *subject) verify(fed []string) (remark string) {
	var got []string
	if s.consumes {
		s.await(func() error {
			got = s.printed()
			return contains(got, fed, s.topic+" did not consume")
		})
	} else {
		acknowledged := s.printed()
		end := s.endOffsets()[s.topic][0].Offset
		for _, r := range s.poll(s.cluster.Client(s, kgo.ConsumeTopics(s.topic)), int(end)) {
			got = append(got, string(r.Value))
		}
		target.Must(s, contains(got, acknowledged, s.topic+" lost the acknowledged record"))
		if sent := target.Value(strconv.Atoi(acknowledged[len(acknowledged)-1])) + 1; sent > len(acknowledged) {
			remark = fmt.Sprintf(", %d failed", sent-len(acknowledged))
		}
	}
	if repeated := len(got) - len(slices.Compact(slices.Sorted(slices.Values(got)))); repeated > 0 {
		remark += fmt.Sprintf(", %d repeated", repeated)
	}
	return remark
}

// contains returns an error that begins with problem if got lacks an element of want.
func contains(got, want []string, problem string) error {
	got = slices.Sorted(slices.Values(got))
	for _, w := range want {
		if _, found := slices.BinarySearch(got, w); !found {
			return fmt.Errorf("%s %q", problem, w)
		}
	}
	return nil
}

// publish writes the tables of results and settings to out/interop, and with -update to the page.
func publish(e *env, subjects []*subject, results map[*subject]string) {
	times := "| Client | Producer, defaults | Producer, tuned | Consumer, defaults | Consumer, tuned |\n" +
		"|---|--:|--:|--:|--:|\n"
	settings := "| Client | Producers and consumers | Producers | Consumers |\n|---|---|---|---|\n"
	code := func(properties string) string {
		return regexp.MustCompile(`\S+`).ReplaceAllString(properties, "`$0`")
	}
	for _, tuning := range tunings {
		cells := make([]string, len(columns))
		for _, s := range subjects {
			if s.tuning == tuning {
				cells[slices.Index(columns, s.column)] = results[s]
			}
		}
		times += fmt.Sprintf("| %s | %s |\n", tuning.title, strings.Join(cells, " | "))
		settings += fmt.Sprintf("| %s | %s | %s | %s |\n",
			tuning.title, code(tuning.both), code(tuning.producer), code(tuning.consumer))
	}
	text := fmt.Sprintf("The times with defaults are from one pause. The tuned times are the worst of %d.\n\n%s\n%s",
		*pauses, times, settings)
	e.Log("\n" + text)
	target.Must(e, os.WriteFile(filepath.Join(process.OutputDir(e, "interop"), "silent.md"), []byte(text), 0o644))
	if !*update || e.Failed() {
		return
	}
	if len(subjects) != len(columns)*len(tunings) {
		e.Fatal("-update needs all clients: leave out -only and -defaults")
	}
	generated := regexp.MustCompile(`(?s)(<!-- Generated.*?-->\n).*(<!-- End)`)
	page := generated.ReplaceAllString(e.read(clientsPage), "${1}\n"+text+"\n${2}")
	target.Must(e, os.WriteFile(clientsPage, []byte(page), 0o644))
}
