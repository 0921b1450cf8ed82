package admin

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func TestTiering_NamesOnlyTieredPartitions(t *testing.T) {
	untiered := TieredPartition{Topic: "__consumer_offsets", Leader: 1, Problem: "no response"}
	tiered := TieredPartition{Topic: "orders", Leader: 2, HighWatermark: 7, PendingBytes: 100, Problem: "no response"}
	for want, partitions := range map[string][]TieredPartition{
		"broker 1: no response":           {untiered, untiered},
		"broker 2, orders-0: no response": {untiered, tiered},
	} {
		got := Tiering{Partitions: partitions}
		got.addFinding()
		if !slices.Equal(got.Findings, []Finding{{finding.RemoteStorageFailing.ID, 1, want}}) {
			t.Errorf("got %+v, want one finding with %q", got.Findings, want)
		}
	}
}
