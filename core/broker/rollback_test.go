package broker

import (
	"bytes"
	"maps"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
)

// leaderAfterRestore restores the leader of a partition from a snapshot of its previous run, while the only other
// replica is down. It returns the leader at a time when the wait for that replica has ended.
func leaderAfterRestore(t *testing.T) event.NodeID {
	c := startWithVoters(t, 3, 1)
	c.createOn("a", 3, 2)
	c.write("a", "old")
	w := c.at(3)
	snapshot := &memdisk.Disk{Files: map[event.File][]byte{}, Dirs: maps.Clone(w.disk.Dirs)}
	for name, data := range w.disk.Files {
		snapshot.Files[name] = bytes.Clone(data)
	}
	c.stop(3)
	w.boot()
	c.run(c.ready)
	c.write("a", "new")
	c.stop(2)
	c.stop(3)
	w.disk = snapshot
	w.boot()
	c.run(c.ready)
	c.wait(5 * event.Second)
	return c.partition("a").Leader
}

func TestRollback_SnapshotOfAnEarlierRunDoesNotLead(t *testing.T) {
	if leader := leaderAfterRestore(t); leader != event.NoNode {
		t.Errorf("broker %d leads without a committed record", leader)
	}
}
