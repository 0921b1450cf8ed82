package broker

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The scrubber finds corruption in the metadata log while the broker is serving, and a snapshot repairs it before the
// next start needs the log.
func TestBroker_RepairsMetadataLogOnline(t *testing.T) {
	w := newWorld(t)
	w.change = func(c *Config) { c.SetScrub(100*event.Millisecond, 32<<20); c.SnapshotBytes = 1 << 30 }
	w.start()
	for i := range 20 {
		w.create(fmt.Sprint("t", i), 10)
	}
	meta, first := w.broker.Workers()[0], event.File{}
	w.run(func() bool {
		for f, content := range w.disk.Files {
			if f.Kind == event.FileSegment && f.Store == event.MetadataManager && f.Base == 0 &&
				len(content) > 2*event.BlockSize {
				first = f
				return meta.Stats().Metadata.Scrub.Segments > 0
			}
		}
		return false
	})
	if meta.Damaged() != nil {
		t.Fatalf("got damage %+v in an intact log", meta.Damaged())
	}
	w.disk.Files[first][event.BlockSize] ^= 1
	known := meta.Stats()
	w.run(func() bool { return len(meta.Damaged()) > 0 })
	if now := meta.Stats(); now.DamageVersion() == known.DamageVersion() || !w.broker.Ready() {
		t.Fatalf("%+v", meta.Damaged())
	}
	w.run(func() bool { return len(meta.Damaged()) == 0 })
	if r := w.create("late", 1).Topics[0]; r.Code != event.CodeNone {
		t.Errorf("create after the repair: got %+v, want success", r)
	}
	w.start() // crash and restart
	if s := w.broker.Status(); s.Topics != 21 || s.Partitions != 201 {
		t.Errorf("after restart: got %+v, want 21 topics and 201 partitions", s)
	}
	w.stop()
}
