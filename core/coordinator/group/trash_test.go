package group

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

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

func TestDeletions_RequestErasureOnlyForUsers(t *testing.T) {
	for name, c := range map[string]struct {
		remove func(*harness)
		want   bool
	}{
		"DeleteGroups": {func(h *harness) { h.Call(&event.DeleteGroup{GroupID: "g"}) }, true},
		"OffsetDelete": {func(h *harness) {
			h.Call(&event.OffsetDelete{GroupID: "g", Topics: firstPartition("t")})
		}, true},
		"a purge": {func(h *harness) {
			h.Apply(&metadata.RemoveTopicRecord{Topic: h.Image.TopicNamed("t").ID})
		}, true},
		"expiry": {func(*harness) {}, false},
	} {
		h := newHarness(t)
		h.Call(adminCommit("t", 1))
		c.remove(h)
		h.Advance(event.Time(h.c.cfg.RetentionMs)*event.Millisecond + 3600*event.Second)
		h.is("groups after "+name, h.c.IDs(), "[]")
		requested := false
		for _, r := range h.Records() {
			requested = requested || string(r.Key) == event.ErasureKey
		}
		h.is("erasure requested after "+name, requested, c.want)
	}
}

// publicOffsets returns the topics that have offsets in the view of a tool that knows only Kafka's record types.
func (h *harness) publicOffsets() map[string]bool {
	topics := map[string]bool{}
	for _, r := range h.Records() {
		var key kmsg.OffsetCommitKey
		if binary.BigEndian.Uint16(r.Key) > 1 || key.ReadFrom(r.Key) != nil {
			continue
		}
		topics[key.Topic] = true
		if r.Value == nil {
			delete(topics, key.Topic)
		}
	}
	return topics
}

// kminion 2.3.5 exports a lag series for each topic that an OffsetCommitKey names. On Apache Kafka 4.4.0, that of a
// deleted topic disappears.
func TestTrash_ToolsSeeNoOffsetsOfDeletedTopics(t *testing.T) {
	h := newHarness(t)
	id := h.Image.TopicNamed("t").ID
	h.Call(adminCommit("t", 1))
	h.rename(id, "t", 1)
	h.Call(adminCommit("u", 2))
	h.is("topics in Kafka's records", h.publicOffsets(), "map[u:true]")
	h.Reload()
	h.rename(id, "t", 0)
	h.is("offset after an undeletion", h.offset("t"), 1)
}

// Development builds stored the offsets of a deleted topic as ordinary commits for the topic "@" + ID.
func TestTrash_ConvertsOffsetsOfDevelopmentBuilds(t *testing.T) {
	h := newHarness(t)
	id := h.Image.TopicNamed("t").ID
	h.Call(adminCommit("u", 2))
	h.rename(id, "t", 1)
	former := metadata.TrashName("", id)
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: former}
	h.c.runtime.Write(key.AppendTo(nil), appendOffsetValue(nil, &offset{offset: 7, committedAt: h.c.runtime.Wall()},
		&offsetAttrs{topicID: id, expiresAt: -1}))
	h.Call(adminCommit("u", 3))
	h.is("topics before", h.publicOffsets(), fmt.Sprintf("map[%s:true u:true]", former))

	h.Reload()
	h.Call(adminCommit("u", 4))
	h.is("topics after", h.publicOffsets(), "map[u:true]")
	h.Reload()
	h.rename(id, "t", 0)
	h.is("offset after an undeletion", h.offset("t"), 7)
}
