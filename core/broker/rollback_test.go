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

// A follower of an idle partition is confirmed without any record, so that it need not wait once it leads.
func TestRollback_FailoverAfterARestartDoesNotWait(t *testing.T) {
	c := startWithVoters(t, 3, 1)
	c.createOn("a", 3, 2)
	c.write("a", "record")
	c.kill(c.at(2), false)
	c.kill(c.at(3), false)
	c.at(2).boot()
	c.at(3).boot()
	c.run(c.ready)
	c.wait(5 * event.Second)
	first := c.partition("a").Leader
	c.kill(c.at(first), false)
	c.run(func() bool { return c.partition("a").Leader == 5-first })
	c.wait(500 * event.Millisecond)
	if got := c.produceAt(c.at(5-first), "a", 1); got != event.CodeNone {
		t.Errorf("the new leader responds with %v", got)
	}
}

// The wait for a replica that does not return ends even if no controller responds.
func TestRollback_TheComparisonEndsWithoutAController(t *testing.T) {
	c := startWithVoters(t, 3, 1)
	c.createOn("a", 3, 2)
	c.write("a", "record")
	c.kill(c.at(2), false)
	c.kill(c.at(3), false)
	w := c.at(3)
	w.boot()
	c.run(c.ready)
	c.kill(c.at(1), false)
	if got := latestOffsetAt(w, "a"); got != event.CodeNotLeaderOrFollower {
		t.Errorf("during the wait: got %v", got)
	}
	c.wait(4 * event.Second)
	if got := latestOffsetAt(w, "a"); got == event.CodeNotLeaderOrFollower {
		t.Errorf("after the wait: got %v", got)
	}
}
