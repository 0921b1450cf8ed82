package group

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// rename moves a topic to the trash if deletedMs is positive, and otherwise undeletes it under a name.
func (h *harness) rename(id event.UUID, name string, deletedMs int64) {
	h.Apply(h.Image.StoredTopic(id).NameRecord(name, deletedMs))
}

// G-15. Two topics exchange their names. The next coordinator must finish the move from any prefix of its batches,
// whether or not the topics are deleted again before a marker arrives.
func TestTrash_OffsetsFollowTheirTopics(t *testing.T) {
	for kept, complete := 0, false; !complete; kept++ {
		for _, deletedAgain := range []bool{false, true} {
			h := newHarness(t)
			first, second := h.Image.TopicNamed("t").ID, h.Image.TopicNamed("u").ID
			expiring := adminCommit("u", 2)
			expiring.RetentionMs = 1 << 40
			h.Call(adminCommit("t", 1))
			h.Call(expiring)
			h.stage(7, adminCommit("t", 3))
			h.rename(first, "t", 1)
			h.rename(second, "u", 1)
			h.rename(first, "u", 0)
			h.rename(second, "t", 0)

			before := len(h.Log)
			h.is("offset of the second topic", h.offset("t"), 2)
			complete = before+kept >= len(h.Log)
			h.Log = h.Log[:min(before+kept, len(h.Log))]
			h.Reload()
			if deletedAgain {
				h.rename(first, "u", 1)
			}
			h.mark(event.Marker{Producer: event.Producer{ID: 7}, Commit: true})
			if !deletedAgain {
				h.rename(first, "u", 1)
			}
			h.Advance(3600 * event.Second) // an expiry pass keeps the offsets of the trash
			h.is("offset of a deleted topic", h.offset("u"), -1)
			h.rename(first, "v", 0)
			h.Reload()
			h.is("offsets", []int64{h.offset("t"), h.offset("v")}, "[2 3]")
		}
	}
}

func TestTrash_PurgeDeletesOffsets(t *testing.T) {
	h := newHarness(t)
	id := h.Image.TopicNamed("t").ID
	h.Call(adminCommit("t", 1))
	h.rename(id, "t", 1)
	h.Advance(3600 * event.Second)
	h.is("groups while the topic is in the trash", h.c.IDs(), "[g]")
	h.Apply(&metadata.RemoveTopicRecord{Topic: id})
	h.Advance(3600 * event.Second)
	h.is("groups after the purge", h.c.IDs(), "[]")
}
