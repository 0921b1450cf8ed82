package mirror

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// finished stands for metadata in which a consumer lists the records that it has finished after its offset.
const finished = "finished"

func (c *cluster) commitFinished(group string, offset int64) {
	c.t.Helper()
	offsets := kadm.OffsetsList{{Topic: "orders", At: offset, LeaderEpoch: -1, Metadata: finished}}.Offsets()
	target.Eventually(c.t, timeout, func() error { return c.adm.CommitAllOffsets(c.t.Context(), group, offsets) })
}

// wantMetadata waits until a group has an offset in orders-0 that is at most limit, and checks its metadata.
func (c *cluster) wantMetadata(group string, limit int64, want string) {
	c.t.Helper()
	var got kadm.OffsetResponse
	target.Eventually(c.t, timeout, func() error {
		offsets, err := c.adm.FetchOffsets(c.t.Context(), group)
		var found bool
		got, found = offsets.Lookup("orders", 0)
		return errors.Join(err,
			target.Expect(found && got.At <= limit, "group %s has %+v, want at most offset %d", group, got, limit))
	})
	if got.Metadata != want {
		c.t.Errorf("group %s has offset %d with the metadata %q, want %q", group, got.At, got.Metadata, want)
	}
}

func TestMetadata_DoesNotOutliveItsOffset(t *testing.T) {
	t.Parallel()
	east, west := start(t, 1), start(t, 1)
	east.CreateTopic(t, "orders", 1)
	east.write("orders", 400, strings.Repeat("x", 10_000))
	east.commitFinished("lowered", 399)
	east.commitFinished("unchanged", 0)
	west.mirror(0, "m", east, ".*", "--max-rate", "20kB")
	west.wantMetadata("lowered", 398, "")
	west.run(0, "mirror", "promote", "m", "--force")
	west.wantMetadata("lowered", 398, "")
	west.wantMetadata("unchanged", 0, finished)

	// This is what the guide advises after a forced promotion.
	west.run(0, "group", "reset", "unchanged", "--topic", "orders:0", "--to", "0")
	west.wantMetadata("unchanged", 0, "")

	// The mirror must not replace the offsets that the failback leaves.
	printed := east.run(0, failbackArgs(west, "--yes", "--exclude-groups", ".*")...)
	wantText(t, printed, "remove the metadata of group unchanged in orders-0, which stays at offset 0")
	east.wantMetadata("lowered", 398, "")
	east.wantMetadata("unchanged", 0, "")
}
