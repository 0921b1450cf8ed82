package broker

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The metadata log rots while its broker serves, and nobody reads it before the next start. It is found now, and what the broker knows is written
// down anew: nothing is missed, now or then.
func TestBroker_HealsTheMetadataLogWhileItServes(t *testing.T) {
	w := newWorld(t)
	w.change = func(c *Config) { c.SetScrub(100*event.Millisecond, 32<<20); c.SnapshotBytes = 1 << 30 }
	w.start()
	for i := range 20 {
		w.create(fmt.Sprint("t", i), 10)
	}
	home, first := w.broker.Workers()[0], event.File{}
	w.run(func() bool {
		for f, content := range w.disk.Files {
			if f.Kind == event.FileSegment && f.Store == event.MetadataManager && f.Base == 0 && len(content) > 2*event.BlockSize {
				first = f
				return home.Stats().Metadata.Scrub.Segments > 0
			}
		}
		return false
	})
	if home.Wounded() != nil {
		t.Fatalf("%+v before anything is wrong", home.Wounded())
	}
	w.disk.Files[first][event.BlockSize] ^= 1
	known := home.Stats()
	w.run(func() bool { return len(home.Wounded()) > 0 })
	if now := home.Stats(); now.Wounds() == known.Wounds() || !w.broker.Ready() {
		t.Fatalf("%+v", home.Wounded())
	}
	w.run(func() bool { return len(home.Wounded()) == 0 })
	if r := w.create("late", 1).Topics[0]; r.Code != event.CodeNone {
		t.Errorf("a topic behind the rot: %+v", r)
	}
	w.start() // killed and started again
	if s := w.broker.Status(); s.Topics != 21 || s.Partitions != 201 {
		t.Errorf("after a start: %+v", s)
	}
	w.stop()
}
