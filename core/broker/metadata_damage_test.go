package broker

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newUnreadableController returns a controller that has just failed to read a segment with an uncommitted record, which
// no snapshot can replace.
func newUnreadableController(t *testing.T) *world {
	c := newCluster(t, 3)
	for _, w := range c.all {
		join := w.change
		w.change = func(cfg *Config) {
			join(cfg)
			cfg.SetScrub(100*event.Millisecond, 32<<20)
			cfg.SnapshotBytes, cfg.Metadata.SegmentBytes = 1<<30, 1<<20
		}
	}
	c.start()
	w := c.controller()
	for i := range 20 {
		c.create(w, fmt.Sprint("t", i), 10)
	}
	worker, mm := w.broker.Workers()[0], w.broker.manager
	settled := w.now + 5*event.Second
	c.run(func() bool { return w.now > settled })

	for _, other := range c.all {
		other.hold = other != w
	}
	w.send(&event.CreateTopics{TimeoutMs: 1000, Topics: []event.CreateTopic{{Name: "x", Partitions: 1, Replicas: -1}}})
	segment := event.File{Kind: event.FileSegment, Store: event.MetadataManager, Topic: mm.log.Partition().TP().Topic}
	clear(w.disk.Files[segment][:event.BlockSize])
	c.run(func() bool { return len(worker.Damaged()) > 0 })
	return w
}

func TestUnreadableMetadata_IsDamageUnlessASyncFails(t *testing.T) {
	for name, test := range map[string]struct {
		sync  event.Status
		hangs bool
		halt  event.HaltCode
		fault MetadataFault
	}{
		"the sync succeeds": {sync: event.StatusOK, halt: event.HaltLost, fault: MetadataDamaged},
		"the sync fails":    {sync: event.StatusIOError, halt: event.HaltDisk, fault: MetadataUnwritable},
		"the sync hangs":    {hangs: true, halt: event.HaltLost, fault: MetadataDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			w := newUnreadableController(t)
			if w.halted != nil {
				t.Fatalf("the broker halted before the sync: %s", w.halted.Text)
			}
			w.completions[len(w.completions)-1].Status = test.sync
			w.hold = test.hangs
			deadline := w.now + damageSyncTimeout
			w.run(func() bool { return w.halted != nil })

			if got := w.broker.manager.failures.metadata; got != test.fault || w.halted.Halt != test.halt {
				t.Errorf("got fault %d and halt %s, want %d and %s", got, w.halted.Halt, test.fault, test.halt)
			}
			if waited := w.now >= deadline; waited != test.hangs {
				t.Errorf("the broker halted at %d with a deadline of %d", w.now, deadline)
			}
		})
	}
}
