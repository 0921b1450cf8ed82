package schemas

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func TestConcurrentRegistration(t *testing.T) { registerDuringKills(t, 1) }

func TestNightly_ConcurrentRegistration(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "kills brokers many times")
	registerDuringKills(t, 15)
}

// registerDuringKills registers schemas through three brokers, while the registry's topic is compacted and its leader
// is killed. IDs and schemas must correspond one to one, and every broker must keep what was acknowledged.
func registerDuringKills(t *testing.T, kills int) {
	t.Parallel()
	_, port, _ := net.SplitHostPort(process.FreeAddress(t))
	c := target.Highwater(t, highwater, 3, "http.listener=127.0.0.{id}:"+port, "log.cleaner.backoff.ms=100",
		"log.roll.ms=200")
	ctx, stop := context.WithTimeout(t.Context(), time.Duration(kills)*time.Minute)
	var (
		clients     []*sr.Client
		texts, ids  sync.Map
		next, acked atomic.Int64
		writers     sync.WaitGroup
	)
	defer writers.Wait()
	defer stop()
	for i := range c.Nodes {
		client := registryClient(fmt.Sprintf("127.0.0.%d:%s", i+1, port))
		clients = append(clients, client)
		writers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				n := next.Add(1)
				text := fmt.Sprintf(`{"type":"int","n":%d}`, n/2) // each goes to two subjects
				id, err := client.RegisterSchema(ctx, fmt.Sprint("s", n%50), sr.Schema{Schema: text}, -1, -1)
				if err != nil {
					continue
				}
				otherText, _ := texts.LoadOrStore(id, text)
				if otherID, _ := ids.LoadOrStore(text, id); otherText != text || otherID != id {
					t.Errorf("%s got ID %d; earlier it got %d, and the ID went to %s", text, id, otherID, otherText)
				}
				acked.Add(1)
			}
		})
	}
	progress := func() {
		for goal := acked.Load() + 40; acked.Load() < goal; time.Sleep(time.Millisecond) {
			if ctx.Err() != nil {
				t.Fatal("registration has stopped")
			}
		}
	}
	for range kills {
		progress()
		topics, err := kadm.NewClient(c.Client(t)).ListTopicsWithInternal(ctx)
		p := topics["__schemas"].Partitions[0]
		if err != nil || len(p.Replicas) != 3 {
			t.Fatalf("%+v, %v", p, err)
		}
		leader := c.Nodes[max(p.Leader, 1)-1]
		leader.Kill(t)
		leader.Start(t)
	}
	progress()
	stop()
	writers.Wait()
	for i, client := range clients {
		all, err := client.AllSchemas(t.Context())
		if err != nil || len(all) < int(acked.Load()) {
			t.Fatalf("broker %d has %d of %d versions: %v", i+1, len(all), acked.Load(), err)
		}
		stored := map[any]any{}
		for _, s := range all {
			stored[s.ID] = s.Schema.Schema
		}
		for id, text := range texts.Range {
			if stored[id] != text {
				t.Errorf("broker %d: schema %d is %v, want %s", i+1, id, stored[id], text)
			}
		}
	}
	t.Logf("%d registrations acknowledged during %d kills", acked.Load(), kills)
	checkNewSchemasAreValid(t, c, clients)
}

// A partition's leader accepts a schema immediately after any broker has registered it.
func checkNewSchemasAreValid(t *testing.T, c *target.Cluster, clients []*sr.Client) {
	producer := c.Client(t, kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))
	configs := map[string]*string{"confluent.value.schema.validation": new("true")}
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, configs, "t"); err != nil {
		t.Fatal(err)
	}
	for i, text := range []string{`"int"`, `"long"`, `"double"`} {
		id, err := clients[i].RegisterSchema(t.Context(), "t-value", sr.Schema{Schema: text}, -1, -1)
		if err == nil {
			err = producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: framed(id, "")}).FirstErr()
		}
		if err != nil {
			t.Errorf("schema %d, registered through broker %d: %v", id, i+1, err)
		}
	}
}
