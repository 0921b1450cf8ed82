package highwatertest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// The checkers stay on, so they must accept that an unclean election replaces an acknowledged record.
func TestUncleanElection_ReplacesRecordWithoutViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{})
		client := newClient(t, c)
		must(kadm.NewClient(client).CreateTopic(context.Background(), 1, 2, map[string]*string{
			"unclean.leader.election.enable": new("true"), "min.insync.replicas": new("1"),
		}, "orders"))
		produce(client, 1)
		c.Inject(ht.Kill(ht.Follower("orders", 0)).For(20 * time.Second))
		time.Sleep(15 * time.Second)
		lost := produce(client, 2)
		c.Inject(ht.Kill(leader))
		time.Sleep(30 * time.Second)
		if offset := produce(newClient(t, c), 3); offset != lost {
			t.Errorf("the new leader appended at offset %d, want the reused offset %d", offset, lost)
		}
	})
}
