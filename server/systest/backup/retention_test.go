package backup

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRestore_RefusesWhatWouldExpire(t *testing.T) {
	t.Parallel()
	from, c := " --from file://"+t.TempDir(), start(t, 1)
	c.CreateTopic(t, "old", 1)
	c.write(&kgo.Record{Topic: "old", Timestamp: time.Now().AddDate(0, 0, -8)})
	c.write(&kgo.Record{Topic: "old"})
	c.CreateTopic(t, "large", 1, "retention.bytes=1024")
	c.fill("large", 1, 8<<10)
	c.run(0, "backup create --to"+from[len(" --from"):])

	c.run(1, "backup restore old --as a --dry-run"+from, "retention.ms=604800000 of topic a", "--allow-expiry")
	c.run(1, "backup restore old --as a"+from, "nothing was changed")
	c.run(0, "backup restore old --as a --config retention.ms=-1"+from)
	c.wantDigest("a", c.digest("old"))
	c.run(1, "backup restore large --as b --config retention.ms=-1"+from, "retention.bytes=1024 of topic b")
	c.run(0, "backup restore large --as b --allow-expiry"+from, "deletes soon")
}
