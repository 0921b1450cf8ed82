package controller

import (
	"encoding/base64"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/controller/trash"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// trashFixture is a cluster with a clock.
type trashFixture struct {
	*testing.T
	c    *Controller
	im   *metadata.Image
	wall int64
}

func newTrashFixture(t *testing.T, set ...event.ConfigEntry) *trashFixture {
	f := &trashFixture{T: t, c: controller(), wall: 1000}
	f.c.cfg.Settings, f.c.cfg.Wall = settings(set...), func() int64 { return f.wall }
	f.im = cluster(3)
	return f
}

func (f *trashFixture) decide(req event.Body) event.ControllerReply {
	records, reply := f.c.Decide(f.im, 1, req)
	f.im = Draft(f.im, records)
	f.wall++
	return reply
}

// create creates a topic with two partitions, and returns the name that it will have in the trash.
func (f *trashFixture) create(name string, configs ...event.ConfigEntry) string {
	topic := event.CreateTopic{Name: name, Partitions: 2, Replicas: 2, Configs: configs}
	f.decide(&event.CreateTopics{Topics: []event.CreateTopic{topic}})
	return metadata.TrashName(name, f.im.TopicNamed(name).ID)
}

func (f *trashFixture) delete(name string) event.Code {
	reply := f.decide(&event.DeleteTopics{Topics: []event.MetadataTopic{{Name: name}}})
	return reply.(*event.DeleteTopicsReply).Topics[0].Code
}

func (f *trashFixture) want(want event.Code, req event.Operation) {
	f.Helper()
	if got := f.decide(req).(*event.AdminReply); got.Code != want {
		f.Fatalf("%+v: got %+v, want %s", req, got, want)
	}
}

func parseTrashName(trashName string) (string, event.UUID) {
	name, text := metadata.SplitTrashName(trashName)
	id, _ := base64.RawURLEncoding.DecodeString(text)
	return name, event.UUID(id)
}

func undelete(trashName, newName string, configs ...string) event.Operation {
	name, id := parseTrashName(trashName)
	return &event.UndeleteTopic{Name: name, ID: id, NewName: newName, Configs: configPairs(configs...)}
}

func purge(trashName string, live bool) event.Operation {
	name, id := parseTrashName(trashName)
	return &event.PurgeTopic{Name: name, ID: id, Live: live}
}

func (f *trashFixture) wantTrash(want ...string) {
	f.Helper()
	var got []string
	for _, t := range f.im.Trash() {
		got = append(got, t.Name)
	}
	if !slices.Equal(got, want) {
		f.Fatalf("the trash has %v, want %v", got, want)
	}
}

func TestUndelete(t *testing.T) {
	f := newTrashFixture(t)
	first := f.create("a.b", event.ConfigEntry{Key: "segment.ms", Value: "5"})
	f.delete("a.b")
	second := f.create("a.b")
	f.want(event.CodeTopicAlreadyExists, undelete(first, "a.b"))
	f.want(event.CodeInvalidTopic, undelete(first, "a_b"))
	f.want(event.CodeInvalidTopic, undelete(first, second))
	f.want(event.CodeInvalidTopic, undelete(first, metadata.OffsetsTopic))
	f.want(event.CodeInvalidConfig, undelete(first, "c", "retention.ms", "soon"))
	f.want(event.CodeUnknownTopicOrPartition, purge("other"+first, false)) // ACLs apply to the name.
	f.want(event.CodeUnknownTopicOrPartition, purge(second, false))
	f.want(event.CodeUnknownTopicOrPartition, purge(first, true))
	f.delete("a.b")
	f.wantTrash(first, second)

	f.want(event.CodeNone, undelete(first, "c", "retention.ms", "-1"))
	want := []event.ConfigEntry{{Key: "retention.ms", Value: "-1"}, {Key: "segment.ms", Value: "5"}}
	if got := f.im.Configs(event.ResourceTopic, "c"); !slices.Equal(got, want) {
		t.Errorf("the undeleted topic has the configs %v, want %v", got, want)
	}
	f.want(event.CodeUnknownTopicOrPartition, purge(first, false))
	f.want(event.CodeNone, purge(second, false))
	f.wantTrash()
}

func TestUndelete_KeepsTheNameOfAnInternalTopic(t *testing.T) {
	f := newTrashFixture(t)
	name := f.create(metadata.SchemasTopic)
	f.delete(metadata.SchemasTopic)
	f.want(event.CodeInvalidTopic, undelete(name, "old"))
	f.want(event.CodeNone, undelete(name, metadata.SchemasTopic))
}

func TestDeletionProtection(t *testing.T) {
	f := newTrashFixture(t)
	name := f.create("a", event.ConfigEntry{Key: metadata.DeletionProtection, Value: "true"})
	f.want(event.CodePolicyViolation, purge(name, true))
	if code := f.delete("a"); code != event.CodePolicyViolation || f.im.TopicNamed("a") == nil {
		t.Errorf("got %s, want a refusal", code)
	}
}

func TestDeletion_BypassesTheTrash(t *testing.T) {
	disabled, internal := newTrashFixture(t, event.ConfigEntry{Key: metadata.TrashRetention, Value: "0"}),
		newTrashFixture(t)
	for name, f := range map[string]*trashFixture{"a": disabled, metadata.OffsetsTopic: internal} {
		f.create(name)
		id := f.im.TopicNamed(name).ID
		if code := f.delete(name); code != event.CodeNone || f.im.StoredTopic(id) != nil {
			t.Errorf("%s: got %s and %+v, want the topic erased", name, code, f.im.StoredTopic(id))
		}
	}
}

func TestExpireTrash(t *testing.T) {
	f := newTrashFixture(t, event.ConfigEntry{Key: metadata.TrashRetention, Value: "10000"},
		event.ConfigEntry{Key: metadata.TrashMaxPartitions, Value: "4"})
	var names []string
	for _, name := range []string{"c", "b", "a"} {
		names = append(names, f.create(name))
		f.delete(name)
	}
	expire := func() int64 {
		records, _, next := f.c.ExpireTrash(f.im, &trash.Sizes{})
		f.im = Draft(f.im, records)
		return next
	}
	expire()
	f.wantTrash(names...) // The newest may turn out to be empty.
	f.wall += measureWaitMs
	expire()
	next := expire()
	f.wantTrash(names[1:]...)
	f.wall = next - 1
	expire()
	f.wantTrash(names[1:]...)
	f.wall = next
	expire()
	f.wantTrash(names[2])

	f.c.cfg.Settings = settings(event.ConfigEntry{Key: metadata.TrashMaxPartitions, Value: "1"})
	expire()
	f.wantTrash(names[2]) // the last one stays although it is too large
}

// A deleted topic has leader elections, and keeps a broker with its only copy registered.
func TestTrash_IsReplicated(t *testing.T) {
	f := newTrashFixture(t)
	name := f.create("a")
	f.delete("a")
	f.delete("taken.1")
	f.im = Draft(f.im, f.c.Fence(f.im, 1, true))
	for p := range f.im.DeletedTopic(name).Partitions() {
		if p.Leader != 2 {
			t.Errorf("got %+v, want leader 2", p)
		}
	}
	if _, reply := f.c.UnregisterBroker(f.im, &event.UnregisterBroker{Broker: 1}); reply.Code == event.CodeNone {
		t.Error("the broker with the only replica of a deleted topic was unregistered")
	}
}
