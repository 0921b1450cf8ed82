package tier

import (
	"testing"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestTools_ReadUncachedRecords reads remote records with the fetches of `group describe` and of the console, each from
// a topic that nothing has read before.
func TestTools_ReadUncachedRecords(t *testing.T) {
	t.Parallel()
	c := start(t, 1, directory(t))
	startsRemotely := func(p admin.TieredPartition) bool { return p.PendingBytes == 0 && p.LocalStart > 0 }
	for _, name := range []string{"lagging", "browsed"} {
		c.createTopic(name, 1, 1, "segment.bytes=1048576", "local.retention.bytes=1048576")
		target.Must(t, c.produce(name, 1, 0, 256))
		c.await(name, startsRemotely)
	}
	c.Run(t, 0, "group reset g --topic lagging --to 1")
	c.Nodes[0].Kill(t) // empties the cache
	c.Nodes[0].Start(t)
	c.await("lagging", startsRemotely)
	c.await("browsed", startsRemotely)
	c.Run(t, 0, "group describe g")

	cl := c.Client(t)
	topic, err := logs.Lookup(t.Context(), cl, "browsed")
	target.Must(t, err)
	cursor := logs.Cursor{Topic: topic}
	target.Must(t, cursor.Scan(t.Context(), cl, 2, 1<<20, func(logs.Record) bool { return true }))
	if cursor.Offset != 2 {
		t.Errorf("the scan ends at offset %d, want 2", cursor.Offset)
	}
}
