package mirror

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A cluster takes over the store of its lost source, which has objects under the ID that both topics have.
func TestCopy_LeavesTheSourcesObjectsAlone(t *testing.T) {
	nightly(t)
	store := "file://" + t.TempDir()
	settings := []string{"remote.storage.url=" + store, "remote.log.manager.task.interval.ms=200"}
	source := start(t, 1, settings...)
	for _, name := range []string{"t", "other"} {
		source.CreateTopic(t, name, 1, "remote.storage.enable=true", "segment.bytes=262144", "local.retention.bytes=1")
		source.write(name, 3500, strings.Repeat("x", 1000))
		source.awaitRemote(name)
	}
	standby := start(t, 1, settings...)
	standby.mirror(0, "m", source, "t")
	awaitOffsets(t, source, standby, "t")
	idIn := func(c *cluster) string {
		return fmt.Sprintf("%x", [16]byte(target.Value(c.adm.ListTopics(t.Context(), "t"))["t"].ID))
	}
	id := idIn(source)
	if got := idIn(standby); got != id {
		t.Fatalf("the copy has the ID %s, want %s", got, id)
	}
	source.Nodes[0].Kill(t)
	objects := filepath.Join(strings.TrimPrefix(store, "file://"), id, "0", "*.data")
	before := target.Value(filepath.Glob(objects))

	standby.run(0, "mirror", "promote", "m", "--force")
	standby.run(0, "tier", "restore", "other", "--take-over")
	standby.awaitRemote("t")
	standby.run(0, "tier", "verify", "t")
	if after := target.Value(filepath.Glob(objects)); len(before) == 0 || !slices.Equal(after, before) {
		t.Errorf("the source's objects were %q, and are now %q", before, after)
	}
}
