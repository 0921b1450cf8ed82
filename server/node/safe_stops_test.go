package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/recent"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/metrics"
)

func TestStopReporter_ReportsStopsWhileTheyLast(t *testing.T) {
	s := &Server{log: slog.New(slog.DiscardHandler), counters: metrics.New(1), conditions: &condition.Table{}}
	var r stopReporter
	var stats metrics.Snapshot
	expect := func(want string) {
		t.Helper()
		r.report(s, &stats)
		var got []string
		for _, c := range s.conditions.List() {
			got = append(got, c.Kind.ID)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	expect("")
	stats.Damaged = []replication.DamagedRange{{Name: "t"}}
	stats.LoadFailure = "Cannot load."
	stats.MetadataReadOnly = true
	stats.Shard.Replication.Mismatches.Add(replication.Mismatch{Name: "t"})
	stats.Shard.Orphans = recent.List[shard.Orphan]{Total: 1, Latest: []shard.Orphan{{ID: "billing"}}}
	expect("replica-damaged replica-mismatch coordinator-stopped metadata-log-read-only transactions-ended")
	stats.Damaged, stats.LoadFailure, stats.MetadataReadOnly = nil, "", false
	expect("replica-mismatch transactions-ended")
}
