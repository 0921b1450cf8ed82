package availability

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/systest/torture"
)

const (
	maxStall    = 10 * time.Second
	stallTopic  = "stalls"
	stallsPage  = "../../../docs/operating/fault-model.md"
	stallsBegin = "<!-- from server/systest/availability/stalls_test.go -->\n"
	stallsEnd   = "<!-- end -->\n"
)

// stallFault is a fault of three brokers. C is the active controller when it begins, and A and B are the others.
type stallFault struct {
	name        string
	kill, pause string // a broker
	blocked     string // links, separated by spaces; "A>B" means that A cannot connect to B
}

var controllerInboundBlocked = stallFault{name: "No broker can connect to C", blocked: "A>C B>C"}

var stallFaults = []stallFault{
	{name: "C is killed", kill: "C"},
	{name: "A is killed", kill: "A"},
	{name: "C is paused", pause: "C"},
	{name: "A is paused", pause: "A"},
	{name: "C is isolated", blocked: "A>C B>C C>A C>B"},
	{name: "A is isolated", blocked: "C>A B>A A>C A>B"},
	controllerInboundBlocked,
	{name: "No broker can connect to A", blocked: "C>A B>A"},
	{name: "C can connect to no broker", blocked: "C>A C>B"},
	{name: "A can connect to no broker", blocked: "A>C A>B"},
	{name: "C cannot connect to A", blocked: "C>A"},
	{name: "A cannot connect to C", blocked: "A>C"},
	{name: "A cannot connect to B", blocked: "A>B"},
	{name: "C and A cannot connect to each other", blocked: "C>A A>C"},
	{name: "A and B cannot connect to each other", blocked: "A>B B>A"},
}

// stalls holds the longest stall of produce, offset commit, transaction, fetch and share delivery.
type stalls [5]time.Duration

func TestStalls_ControllerInboundBlocked(t *testing.T) {
	testsize.Require(t, testsize.CI, "blocks links between real brokers")
	t.Parallel()
	measureStalls(t, controllerInboundBlocked, maxStall+time.Second)
}

// With -update, this test writes its measurements to the fault model.
func TestNightly_Stalls(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "runs a cluster for each kind of fault")
	rows := make([]string, len(stallFaults))
	t.Run("faults", func(t *testing.T) {
		for i, f := range stallFaults {
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				s := measureStalls(t, f, 25*time.Second) // long enough for several leader rebalances
				rows[i] = fmt.Sprintf("| %s | %.1f s | %.1f s | %.1f s | %.1f s | %.1f s |\n",
					f.name, s[0].Seconds(), s[1].Seconds(), s[2].Seconds(), s[3].Seconds(), s[4].Seconds())
			})
		}
	})
	table := "| Fault | Produce | Offset commit | Transaction | Consumer | Share group |\n|---|---|---|---|---|---|\n" +
		strings.Join(rows, "")
	t.Log("\n" + table)
	if !golden.Updating() || t.Failed() || slices.Contains(rows, "") {
		return
	}
	before, rest, _ := strings.Cut(string(target.Value(os.ReadFile(stallsPage))), stallsBegin)
	_, after, found := strings.Cut(rest, stallsEnd)
	if !found {
		t.Fatalf("%s has no place for the table", stallsPage)
	}
	golden.File(t, stallsPage, before+stallsBegin+table+stallsEnd+after)
}

// measureStalls starts a cluster and its clients, and keeps f in place for the given time.
func measureStalls(t *testing.T, f stallFault, lasts time.Duration) (longest stalls) {
	t.Helper()
	network := torture.NewNetwork(t)
	c := target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Route: network.Route, Properties: []string{
			"memory.max.bytes=512MiB", "offsets.topic.num.partitions=6", "transaction.state.log.num.partitions=6",
		},
	})
	c.CreateTopic(t, stallTopic, 3)
	load := startStallLoad(t, c, f.pause != "")
	controller := 0
	target.Eventually(t, time.Minute, func() error {
		status, err := admin.DescribeCluster(t.Context(), load.observer)
		if err != nil {
			return err
		}
		controller = int(status.Quorum.Leader)
		unused := slices.ContainsFunc(status.Brokers, func(b admin.Broker) bool { return b.Leads == 0 })
		return errors.Join(load.allSucceededSince(time.Now().Add(-time.Second)),
			target.Expect(len(status.Findings) == 0 && !unused, "the cluster is not ready: %+v", status))
	})
	node := func(role string) int { return (controller-1+strings.Index("CAB", role))%3 + 1 }

	load.resetStalls()
	var links [][2]int
	for link := range strings.FieldsSeq(f.blocked) {
		links = append(links, [2]int{node(link[:1]), node(link[2:])})
		network.Block(node(link[:1]), node(link[2:]))
	}
	if f.kill != "" {
		c.Brokers[node(f.kill)-1].Kill(t)
	}
	if f.pause != "" {
		c.Brokers[node(f.pause)-1].Freeze(t)
	}
	time.Sleep(lasts)
	for _, client := range load.clients {
		stall, err := client.longestStall()
		longest[client.kind] = max(longest[client.kind], stall)
		if stall > maxStall {
			t.Errorf("%s stalled for %v with broker %d as C; its last error was: %v",
				client.name, stall, controller, err)
		}
	}
	t.Logf("longest stalls of produce, offset commit, transaction, fetch and share delivery: %v", longest)
	if len(links) == 0 {
		return longest
	}

	checkStatusNamesLinks(t, c, links)
	network.Restore()
	restored := time.Now()
	target.Eventually(t, time.Minute, func() error {
		status, err := admin.DescribeCluster(t.Context(), load.observer)
		if err != nil {
			return err
		}
		err = load.allSucceededSince(restored)
		for _, f := range status.Findings {
			isOfDemotion := f.ID == finding.BrokerDegraded.ID && f.Count == 1 || f.ID == finding.UnderReplicated.ID
			expected := isOfDemotion && isFollowerDemoted(status, links)
			err = errors.Join(err, target.Expect(expected, "got %+v, want only the findings of a demotion", f))
		}
		return err
	})
	// A demotion ends after a minute without a symptom.
	target.Eventually(t, time.Minute+3*maxStall, func() error {
		_, err := c.Try(t, 0, "cluster status")
		return err
	})
	return longest
}

// isFollowerDemoted reports whether a broker that could not fetch over a blocked link is demoted. That happens if its
// leaders have measured the delay of the last writes that waited for it.
func isFollowerDemoted(status *admin.Cluster, blocked [][2]int) bool {
	return status.Healing != nil && slices.ContainsFunc(status.Healing.Waits, func(w admin.HealingNote) bool {
		isFollower := slices.ContainsFunc(blocked, func(l [2]int) bool { return l[0] == int(w.Broker) })
		return isFollower && (w.Kind == event.WaitSlowLinks || w.Kind == event.WaitDemoted)
	})
}

// checkStatusNamesLinks checks that every broker leads to a report that names blocked links, and no other cause. It
// repeats the request, because the controller ignores a broker's links for a few seconds after unfencing it, and a busy
// host can let a session expire at any time.
func checkStatusNamesLinks(t *testing.T, c *target.Cluster, blocked [][2]int) {
	t.Helper()
	var reports sync.WaitGroup
	for _, address := range c.Addresses() {
		cl := target.Value(admin.NewClient(t.Context(), "status", kgo.SeedBrokers(address)))
		defer cl.Close()
		reports.Go(func() {
			err := target.Retry(t.Context(), 3*maxStall, func() error {
				status, err := admin.DescribeCluster(t.Context(), cl)
				if err != nil {
					t.Errorf("status from %s: %v", address, err)
					return nil
				}
				named, links := 0, 0
				for _, f := range status.Findings {
					switch f.ID {
					case finding.NoController.ID, finding.DiskOffline.ID:
						t.Errorf("status from %s names a wrong cause: %+v", address, f)
					case finding.BrokerDegraded.ID: // It stands for all links to a broker that is cut off.
						links += f.Count
						if slices.ContainsFunc(blocked, func(l [2]int) bool {
							return strings.HasPrefix(f.Reason, fmt.Sprintf("broker %d ", l[1]))
						}) {
							named++
						} else if isFollowerDemoted(status, blocked) {
							links-- // The demotion is a consequence, so the report must still name a link.
						}
					case finding.LinkBroken.ID:
						links += f.Count
						for _, l := range blocked {
							text := fmt.Sprintf("broker %d cannot reach broker %d", l[0], l[1])
							named += strings.Count(f.Reason, text)
						}
					}
				}
				return target.Expect(named > 0 && named == links, "its findings are %+v", status.Findings)
			})
			if err != nil {
				t.Errorf("status from %s does not name the links %v: %v", address, blocked, err)
			}
		})
	}
	reports.Wait()
}

// stallLoad has three clients of each kind, so that every broker leads or coordinates one.
type stallLoad struct {
	observer *kgo.Client
	clients  []*stallClient
}

// startStallLoad starts the clients, which stop when the test ends. They wait 30 s for a response, as the Java client
// does, unless impatient is set: nothing but a timeout can end a request to a paused broker.
func startStallLoad(t *testing.T, c *target.Cluster, impatient bool) *stallLoad {
	t.Helper()
	timeout := 15 * time.Second
	if impatient {
		timeout = time.Second
	}
	connect := func(opts ...kgo.Opt) *kgo.Client {
		return target.Value(admin.NewClient(context.Background(), "stalls", append(opts,
			kgo.SeedBrokers(c.Addresses()...), kgo.DefaultProduceTopic(stallTopic), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.RetryBackoffFn(retry.Every(100*time.Millisecond).Pause),
			kgo.ProduceRequestTimeout(timeout), kgo.RequestTimeoutOverhead(timeout))...))
	}
	load := &stallLoad{observer: connect()}
	t.Cleanup(load.observer.Close)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	start := func(kind int, name string, do func(context.Context, *kgo.Client) error, opts ...kgo.Opt) {
		client := &stallClient{kind: kind, name: name}
		load.clients = append(load.clients, client)
		running.Go(func() { client.run(t.Context(), func() *kgo.Client { return connect(opts...) }, do) })
	}
	adm := kadm.NewClient(load.observer)
	for i := range int32(3) {
		start(0, fmt.Sprint("the producer of partition ", i), func(ctx context.Context, cl *kgo.Client) error {
			return cl.ProduceSync(ctx, &kgo.Record{Partition: i}).FirstErr()
		})
		group := keyCoordinatedBy(t, i+1, adm.FindGroupCoordinators)
		start(1, fmt.Sprint("the group of broker ", i+1), func(ctx context.Context, cl *kgo.Client) error {
			return kadm.NewClient(cl).CommitAllOffsets(ctx, group, kadm.Offsets{stallTopic: {0: {Topic: stallTopic}}})
		})
		id := keyCoordinatedBy(t, i+1, adm.FindTxnCoordinators)
		start(2, fmt.Sprint("the transactional ID of broker ", i+1), writeTransaction, kgo.TransactionalID(id))
		start(3, fmt.Sprint("the consumer of partition ", i), func(ctx context.Context, cl *kgo.Client) error {
			return cl.PollFetches(ctx).Err()
		}, kgo.FetchMaxWait(500*time.Millisecond),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{stallTopic: {i: kgo.NewOffset().AtEnd()}}))
		shared := keyCoordinatedBy(t, i+1, adm.FindGroupCoordinators, group)
		start(4, fmt.Sprint("the share group of broker ", i+1), acceptFromEveryPartition,
			kgo.ShareGroup(shared), kgo.ConsumeTopics(stallTopic), kgo.FetchMaxWait(100*time.Millisecond))
	}
	return load
}

// keyCoordinatedBy returns a group or transactional ID whose coordinator is the given broker, and that is not taken.
func keyCoordinatedBy(
	t *testing.T, node int32, find func(context.Context, ...string) kadm.FindCoordinatorResponses, taken ...string,
) (key string) {
	t.Helper()
	keys := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	target.Until(t, time.Minute, fmt.Sprint("a coordinator on broker ", node), func() bool {
		for _, found := range find(t.Context(), keys...) {
			if found.Err == nil && found.NodeID == node && !slices.Contains(taken, found.Name) {
				key = found.Name
			}
		}
		return key != ""
	})
	return key
}

// writeTransaction commits a record in every partition.
func writeTransaction(ctx context.Context, cl *kgo.Client) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	written := cl.ProduceSync(ctx, &kgo.Record{Partition: 0}, &kgo.Record{Partition: 1}, &kgo.Record{Partition: 2})
	if err := written.FirstErr(); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

// acceptFromEveryPartition receives and accepts records until it has had some from each partition.
func acceptFromEveryPartition(ctx context.Context, cl *kgo.Client) error {
	for received := map[int32]bool{}; len(received) < 3 && ctx.Err() == nil; {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			received[r.Partition] = true
			r.Ack(kgo.AckAccept)
		}
		if err := cl.FlushAcks(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (l *stallLoad) resetStalls() {
	for _, c := range l.clients {
		c.mu.Lock()
		c.longest = 0
		c.mu.Unlock()
	}
}

func (l *stallLoad) allSucceededSince(since time.Time) (err error) {
	for _, c := range l.clients {
		c.mu.Lock()
		err = errors.Join(err, target.Expect(c.succeeded.After(since), "%s makes no progress: %v", c.name, c.err))
		c.mu.Unlock()
	}
	return err
}

// stallClient repeats one operation and measures the time between its successes.
type stallClient struct {
	kind int // index in stalls
	name string

	mu        sync.Mutex
	succeeded time.Time
	longest   time.Duration
	err       error
}

// run calls do until ctx is done. After an error it starts again with a new client, as an application must after a
// failed transaction.
func (c *stallClient) run(
	ctx context.Context, connect func() *kgo.Client, do func(context.Context, *kgo.Client) error,
) {
	for ctx.Err() == nil {
		cl := connect()
		stop := context.AfterFunc(ctx, cl.Close) // the context does not end an idempotent write
		for err := error(nil); err == nil && retry.Sleep(ctx, 100*time.Millisecond) == nil; {
			err = do(ctx, cl)
			c.record(err)
		}
		if stop() {
			cl.Close()
		}
	}
}

func (c *stallClient) record(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.err = err
		return
	}
	c.longest = max(c.longest, time.Since(c.succeeded))
	c.succeeded = time.Now()
}

// longestStall includes a stall that has not ended. It also returns the last error.
func (c *stallClient) longestStall() (time.Duration, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.longest, time.Since(c.succeeded)), c.err
}
