package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
)

// Kafka 4.4.0's GroupCoordinatorRecordSerde decodes each pinned record and encodes it to the same bytes.
func TestConsumerRecords_AreInKafkaFormat(t *testing.T) {
	h := newHarness(t)
	h.stable("i")
	b := h.consumer("b", "")
	b.Rack, b.Assignor, b.HasRegex, b.Regex = "r", assignorRange, true, "u"
	b.heartbeat()
	golden.Frozen(t, "testdata/records.txt", h.hexRecords())
}

func TestRecords_AreFrozen(t *testing.T) {
	offsets := newHarness(t)
	commit := adminCommit("t", 5)
	offsets.Call(commit)
	commit.RetentionMs = 1000
	offsets.Call(commit)

	streams := newStreamsHarness(t)
	streams.CreateTopic("c", 2)
	thread := streams.thread("a", "p")
	thread.beat()
	thread.beat()

	share := newHarness(t)
	share.Call(&event.ShareHeartbeat{GroupID: "g", MemberID: "a", Rack: "r", Topics: []string{"u"}})
	share.c.groups["g"].membership.(*shareGroup).putState(event.TP{Partition: 1}, *golden.Fill(&event.ShareState{}))
	share.Advance(event.Millisecond)

	golden.Frozen(t, "testdata/frozen.txt", offsets.hexRecords()+streams.hexRecords()+share.hexRecords())
}

// These are the record types 20001 and 20003 of docs/internals/formats/README.md.
func TestPrivateRecords_AreFrozen(t *testing.T) {
	h := newHarness(t)
	h.Call(adminCommit("t", 1))
	h.rename(h.Image.TopicNamed("t").ID, "t", 1)
	h.Advance(3600 * event.Second)
	h.Call(&event.DeleteGroup{GroupID: "g"})
	golden.Frozen(t, "testdata/frozen_private.txt", h.hexRecords())
}

// hexRecords returns the key and value of each record in the log, one record on a line.
func (h *harness) hexRecords() string {
	var text strings.Builder
	for _, r := range h.Records() {
		fmt.Fprintf(&text, "%x:%x\n", r.Key, r.Value)
	}
	return text.String()
}
