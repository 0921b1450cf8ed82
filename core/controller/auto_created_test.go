package controller

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestUndelete_ReplacesOnlyAnAutoCreatedTopic(t *testing.T) {
	set := func(kind int8, name, key, value string) func(*trashFixture) {
		return func(f *trashFixture) {
			record := &metadata.ConfigRecord{Type: kind, Name: name, Key: key, Value: value}
			f.im = Draft(f.im, []metadata.Record{record})
		}
	}
	for name, tt := range map[string]struct {
		change func(*trashFixture)
		want   event.Code
	}{
		"unchanged": {func(*trashFixture) {}, event.CodeNone},
		"from a snapshot": {func(f *trashFixture) {
			records, _ := f.im.Records(metadata.SnapshotCursor{}, 1000)
			f.im = Draft(metadata.New(event.UUID{1}), records)
		}, event.CodeNone},
		"protected": {set(event.ResourceTopic, "feed", metadata.DeletionProtection, "true"), event.CodePolicyViolation},
		"no trash":  {set(event.ResourceBroker, "", metadata.TrashRetention, "0"), event.CodePolicyViolation},
		"created by an operator": {func(f *trashFixture) {
			f.delete("feed")
			f.create("feed")
		}, event.CodeTopicAlreadyExists},
		"undeleted by an operator": {func(f *trashFixture) {
			id := f.im.TopicNamed("feed").ID
			f.delete("feed")
			f.want(event.CodeNone, undelete(metadata.TrashName("feed", id), "feed"))
		}, event.CodeTopicAlreadyExists},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTrashFixture(t)
			op := undelete(f.create("feed"), "feed").(*event.UndeleteTopic)
			f.delete("feed")
			f.decide(&event.AutoCreate{Names: []string{"feed"}})
			tt.change(f)
			f.want(event.CodeTopicAlreadyExists, op)
			op.Replace = f.im.TopicNamed("feed").ID
			f.want(tt.want, op)
			old, replaced := f.im.StoredTopic(op.Replace), tt.want == event.CodeNone
			if old == nil || (old.IsDeleted() && old.IsAutoCreated()) != replaced ||
				(f.im.TopicNamed("feed").ID == op.ID) != replaced {
				t.Errorf("the name belongs to %+v, and its earlier topic is %+v", f.im.TopicNamed("feed"), old)
			}
		})
	}
}
