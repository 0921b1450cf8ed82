package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func latestOffsetAt(w *world, topic string) event.Code {
	req := &event.ListOffsets{Partitions: []event.ListOffsetsPartition{{CurrentEpoch: -1}}}
	req.Partitions[0].Name, req.Partitions[0].Timestamp = topic, event.TimestampLatest
	return call[*event.ListOffsetsReply](w, req).Partitions[0].Code
}

// Connections that time out do not show that the other voters have stopped. Refused ones do.
func TestReplaced_ALoneLeaderReportsItsEndOnlyIfTheOthersHaveStopped(t *testing.T) {
	for stopped, want := range map[bool]event.Code{false: event.CodeNotLeaderOrFollower, true: event.CodeNone} {
		c := startWithVoters(t, 3, 3)
		c.createOn("a", 1, 2, 3)
		c.write("a", "record")
		if stopped {
			c.kill(c.at(2), false)
			c.kill(c.at(3), false)
		} else {
			c.isolated[1] = true
		}
		c.wait(10 * event.Second)
		if got := latestOffsetAt(c.at(1), "a"); got != want {
			t.Errorf("the others have stopped: %t: got %v, want %v", stopped, got, want)
		}
	}
}
