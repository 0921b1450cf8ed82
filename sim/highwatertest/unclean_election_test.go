package highwatertest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// The checkers stay on, so they must accept that an unclean election replaces an acknowledged record.
func TestUncleanElection_ReplacesRecordWithoutViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{})
		electUnclean(t, c, "orders")
		c.Close() // for the final checks; New reports the result
	})
}

// electUnclean creates a topic and makes it lose a record. It leaves the old leader down.
func electUnclean(t *testing.T, c *ht.Cluster, topic string) {
	send := func() int64 {
		return must(newClient(t, c).ProduceSync(context.Background(), &kgo.Record{Topic: topic}).First()).Offset
	}
	must(kadm.NewClient(newClient(t, c)).CreateTopic(context.Background(), 1, 2, map[string]*string{
		"unclean.leader.election.enable": new("true"), "min.insync.replicas": new("1"),
	}, topic))
	send()
	c.Inject(ht.Kill(ht.Follower(topic, 0)).For(20 * time.Second))
	time.Sleep(15 * time.Second)
	lost := send()
	c.Inject(ht.Kill(ht.Leader(topic, 0)))
	time.Sleep(30 * time.Second)
	if offset := send(); offset != lost {
		t.Errorf("the new leader appended at offset %d, want the reused offset %d", offset, lost)
	}
	if records := must(c.Records(topic)); len(records) != 2 {
		t.Errorf("got %d records, want the 2 of the new leader", len(records))
	}
}
