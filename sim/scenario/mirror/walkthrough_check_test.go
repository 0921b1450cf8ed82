package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/mirror"
)

func TestIsAccurate_ComparesTheStatusWithBothLogs(t *testing.T) {
	for name, c := range map[string]struct {
		reported mirror.Checkpoint
		want     bool
	}{
		"behind":         {mirror.Checkpoint{State: mirror.Paused, End: 5, SourceEnd: 8, SyncedMs: 1}, true},
		"hidden lag":     {mirror.Checkpoint{State: mirror.Paused, End: 5, SourceEnd: 5, SyncedMs: 1}, false},
		"no time lag":    {mirror.Checkpoint{State: mirror.Paused, End: 5, SourceEnd: 8, SyncedMs: 100}, false},
		"beyond the log": {mirror.Checkpoint{State: mirror.Paused, End: 6, SourceEnd: 9, SyncedMs: 1}, false},
		"stopped":        {mirror.Checkpoint{State: mirror.Stopped, End: 5, SyncedMs: 1, Reason: "any"}, true},
		"no reason":      {mirror.Checkpoint{State: mirror.Stopped, End: 5, SyncedMs: 1}, false},
	} {
		if got := isAccurate(&c.reported, 5, 8, 100); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
