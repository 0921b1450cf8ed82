package backup

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The store refuses requests for 2 s of every 5, which is in step with the renewals of the lock. The report is
// https://github.com/AutoMQ/automq/issues/3177.
func TestSlowDown_CommandsFinish(t *testing.T) {
	t.Parallel()
	c, server := start(t, 1), s3.New(t, s3.MinIO)
	c.CreateTopic(t, "events", 2)
	c.fill("events", 2, 24<<20)
	at := func() string { // Each command starts in a burst.
		return " s3://" + s3.Bucket + "/b --endpoint " + server.NewFront(t, 2*time.Second, 5*time.Second).Endpoint
	}
	c.run(0, "backup create --rate 2MiB --to"+at())
	c.run(0, "backup restore events --as copy --from"+at())
	c.wantDigest("copy", c.digest("events"))
	run(t, 0, "backup prune --keep-last 1 --from"+at())
}

// Each client keeps creating a topic, writing to it and deleting an earlier one.
func TestChurn_BackupFinishes(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), start(t, 3)
	c.CreateTopic(t, "events", 3)
	c.fill("events", 3, 4<<20)
	var rounds atomic.Int64
	churn := newBackground(t)
	for client := range 6 {
		cl := c.Client(t, kgo.MetadataMinAge(10*time.Millisecond), kgo.RecordDeliveryTimeout(5*time.Second))
		churn.running.Go(func() {
			name := func(n int) string { return fmt.Sprintf("churn-%d-%d", client, n) }
			for n := 0; churn.ctx.Err() == nil; n++ { // Errors only reduce the number of rounds.
				_, err := c.admin.CreateTopic(churn.ctx, 1, 3, nil, name(n))
				if n%4 == 0 {
					cl.ProduceSync(churn.ctx, &kgo.Record{Topic: name(n)})
					cl.PurgeTopicsFromClient(name(n))
				}
				c.admin.DeleteTopic(churn.ctx, name(n-2))
				if err == nil {
					rounds.Add(1)
				}
			}
		})
	}
	target.Until(t, timeout, "the first deletions", func() bool { return rounds.Load() > 20 })
	for range 3 {
		before, began := rounds.Load(), time.Now()
		c.run(15, "backup create --full --rate 2MiB --retry-for 20s --to file://"+dir, "was deleted during the backup")
		t.Logf("%d topics were created during a backup of %v", rounds.Load()-before, time.Since(began))
	}
	churn.stop()
	run(t, 0, "backup verify --from file://"+dir)
	c.run(0, "backup restore events --as copy --from file://"+dir)
	c.wantDigest("copy", c.digest("events"))
}
