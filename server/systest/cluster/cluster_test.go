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
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(process.Tests{M: m, Path: &highwater})) }

const (
	members = 3
	rounds  = 2 * members
	// patience is how long anything may take that must happen at all.
	patience = 2 * time.Minute
)

// start starts the members, which only together are able to serve.
func start(t *testing.T, args ...string) []*process.Broker {
	t.Helper()
	return process.Cluster(t, highwater, process.Folders(t, members), process.Straight, args...)
}

// admin is a client that knows one broker.
func admin(t *testing.T, b *process.Broker) *kadm.Client {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return kadm.NewClient(cl)
}

// create has a topic acknowledged by b, however often it must be asked. An attempt without an answer may have made it.
func create(t *testing.T, b *process.Broker, name string) (took time.Duration) {
	t.Helper()
	begun := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	a := admin(t, b)
	for {
		_, err := a.CreateTopic(ctx, 1, 1, nil, name)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return time.Since(begun)
		}
		if ctx.Err() != nil {
			t.Fatalf("%s is not created: %v", name, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// topics are the ids of all topics that b shows, by name.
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

// agree waits until all brokers show the same topics, and fails if one of names is not among them.
func agree(t *testing.T, brokers []*process.Broker, names []string) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		first, same := topics(t, brokers[0]), true
		for _, b := range brokers[1:] {
			same = same && maps.Equal(first, topics(t, b))
		}
		lost := slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, there := first[name]; return there })
		switch {
		case same && len(lost) == 0:
			return
		case same:
			t.Fatalf("acknowledged, and known to nobody: %v", lost)
		case time.Since(begun) > patience:
			t.Fatal("the brokers do not agree on what topics there are")
		}
	}
}

// TestCluster_AnyOneMayDie kills each in its turn; it comes back with its directory.
func TestCluster_AnyOneMayDie(t *testing.T) {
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
		if err := victim.Await(); err != nil {
			t.Fatal(err)
		}
	}
	agree(t, brokers, names)
}

// TestCluster_WhoLostItsJournalIsToldHowToGoOn does what the refusal says.
func TestCluster_WhoLostItsJournalIsToldHowToGoOn(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	victim, names := brokers[0], []string{"before"}
	create(t, victim, names[0])
	victim.Kill(t)
	if err := os.RemoveAll(victim.Data + "/home/journal"); err != nil {
		t.Fatal(err)
	}
	victim.Launch(t)
	if up, _ := victim.Settle(patience); up || !strings.Contains(victim.Told(), "do not restore it from an older copy") {
		t.Fatalf("serves: %v; %s", up, victim.Told())
	}
	if err := os.RemoveAll(victim.Data); err != nil {
		t.Fatal(err)
	}
	victim.Start(t)
	agree(t, brokers, names)
}

// TestCluster_AnyOneMayHang stops each in its turn: its connections stay, its kernel acknowledges, and it says nothing.
func TestCluster_AnyOneMayHang(t *testing.T) {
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
	agree(t, brokers, names)
}
