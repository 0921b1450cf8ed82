package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(process.Tests{M: m, Path: &highwater})) }

const (
	members = 3
	rounds  = 2 * members
	// timeout limits every wait. It is generous, to allow for slow machines.
	timeout = 2 * time.Minute
)

// start starts a cluster and waits until it is ready.
func start(t *testing.T, args ...string) []*process.Broker {
	t.Helper()
	return target.Start(t, highwater, target.Options{Data: process.DataDirs(t, members), Args: args}).Brokers
}

// admin returns an admin client that bootstraps from b.
func admin(t *testing.T, b *process.Broker) *kadm.Client {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return kadm.NewClient(cl)
}

// create creates a topic through b, retrying until it succeeds. TOPIC_ALREADY_EXISTS counts as success, because an
// earlier attempt may have taken effect.
func create(t *testing.T, b *process.Broker, name string) (took time.Duration) {
	t.Helper()
	begun := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	a := admin(t, b)
	for {
		_, err := a.CreateTopic(ctx, 1, 1, nil, name)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return time.Since(begun)
		}
		if ctx.Err() != nil {
			t.Fatalf("create topic %s: %v", name, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// topics returns the topic IDs that b reports, by name.
func topics(t *testing.T, b *process.Broker) map[string]kadm.TopicID {
	t.Helper()
	list, err := admin(t, b).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ids := map[string]kadm.TopicID{}
	for name, topic := range list {
		ids[name] = topic.ID
	}
	return ids
}

// awaitSameTopics waits until all brokers list the same topics, and fails if any of names is missing.
func awaitSameTopics(t *testing.T, brokers []*process.Broker, names []string) {
	t.Helper()
	var first map[string]kadm.TopicID
	target.Until(t, timeout, "the brokers to list the same topics", func() bool {
		first = topics(t, brokers[0])
		differs := func(b *process.Broker) bool { return !maps.Equal(first, topics(t, b)) }
		return !slices.ContainsFunc(brokers[1:], differs)
	})
	lost := slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, there := first[name]; return there })
	if len(lost) > 0 {
		t.Fatalf("acknowledged topics are missing on all brokers: %v", lost)
	}
}

// Each broker in turn is killed and restarted on its data directory.
func TestCluster_SurvivesKilledBroker(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	var names []string
	for round := range rounds {
		victim, other := brokers[round%members], brokers[(round+1)%members]
		victim.Kill(t)
		name := fmt.Sprintf("while-%d-is-dead-%d", round%members+1, round)
		names = append(names, name)
		t.Logf("%s: acknowledged after %s", name, create(t, other, name))
		victim.Launch(t)
		if err := victim.AwaitReady(); err != nil {
			t.Fatal(err)
		}
	}
	awaitSameTopics(t, brokers, names)
}

// loseJournal creates a topic, kills b and removes the journal of its metadata store. It returns the topic names.
func loseJournal(t *testing.T, b *process.Broker) []string {
	t.Helper()
	create(t, b, "before")
	b.Kill(t)
	if err := os.RemoveAll(b.Data + "/home/journal"); err != nil {
		t.Fatal(err)
	}
	return []string{"before"}
}

// A broker that lost its metadata journal fetches the metadata from the quorum.
func TestCluster_LostMetadataJournalIsFetchedAgain(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	victim, names := brokers[0], loseJournal(t, brokers[0])
	victim.Start(t)
	if !strings.Contains(victim.Output(), "set a copy of the metadata log aside") {
		t.Errorf("the broker did not report the discarded metadata log: %s", victim.Output())
	}
	awaitSameTopics(t, brokers, names)
}

// Each broker in turn gets SIGSTOP, so that its connections stay open but it does not respond.
func TestCluster_SurvivesHungBroker(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	var names []string
	for i, victim := range brokers {
		victim.Freeze(t)
		name := fmt.Sprintf("while-%d-hangs", i+1)
		names = append(names, name)
		t.Logf("%s: acknowledged after %s", name, create(t, brokers[(i+1)%members], name))
		victim.Thaw(t)
	}
	awaitSameTopics(t, brokers, names)
}
