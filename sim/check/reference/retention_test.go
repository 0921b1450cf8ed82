package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// A segment lacks the timestamp of its newest record. That is right only if it was copied after a compaction.
func TestRetention_AgesCompactedCopyFromItsOwnRecords(t *testing.T) {
	w := record.NewBuilder()
	w.Add(900, nil, nil)
	m, s := &Model{wall: 1000}, &state{}
	s.Path = path{{Header: w.Build(), Next: 1}}
	s.Limits.RetentionMs = 500
	for _, c := range []struct {
		rewritten, timestamp int64
		want                 bool
	}{{0, 100, false}, {1, 100, true}, {1, 900, false}} {
		s.Rewritten = c.rewritten
		if got := m.mayBeExpired(s, &log.Segment{End: 1, MaxTimestamp: c.timestamp}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
