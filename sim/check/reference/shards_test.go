package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/waiver"
)

func TestReadOnlyMetadata_NeedsALossDuringTheRequest(t *testing.T) {
	const arrived, answered = 10, 20
	for _, tt := range []struct {
		name  string
		node  event.NodeID
		loss  waiver.Loss
		until uint64
		want  bool
	}{
		{"write error of another broker", 1, waiver.Writes, answered, true},
		{"corrupt log", 0, waiver.MetadataLog, answered, true},
		{"repaired log", 0, waiver.MetadataLog, arrived - 1, false},
		{"corrupt log of another broker", 1, waiver.MetadataLog, answered, false},
	} {
		var waivers waiver.Set
		waivers.Issue(waiver.DiskFault, waiver.Of(tt.loss).On(tt.node), 1).Close(tt.until)
		if _, got := waivers.Find(readOnlyMetadata(0, arrived, answered)...); got != tt.want {
			t.Errorf("%s: waived is %t, want %t", tt.name, got, tt.want)
		}
	}
}
