package server_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/internal/embedded"
)

func TestLostDirectory_IsNoNewCluster(t *testing.T) {
	t.Parallel()
	etc := t.TempDir()
	c := embedded.Config(t, nil)
	c.File, c.RecordClusterID = filepath.Join(etc, "server.properties"), true
	must(t, os.WriteFile(c.File, nil, 0o600))
	run := func(c server.Config) {
		t.Helper()
		must(t, embedded.Start(t, c).Stop(embedded.Context(t)))
	}
	run(c)
	run(c)
	records, err := filepath.Glob(filepath.Join(etc, "*.cluster-id"))
	if err != nil || len(records) != 1 {
		t.Fatalf("got the records %q and error %v, want one", records, err)
	}

	must(t, os.RemoveAll(c.Properties["log.dirs"]))
	for range 2 {
		_, err := server.Start(t.Context(), c)
		if !errors.Is(err, server.ErrStorage) || !strings.Contains(err.Error(), "delete "+records[0]) {
			t.Fatalf("got error %v, want a refusal that names %s", err, records[0])
		}
	}
	must(t, os.Remove(records[0]))
	run(c)

	c.File = "" // This is a broker for development.
	must(t, os.RemoveAll(c.Properties["log.dirs"]))
	run(c)
}
