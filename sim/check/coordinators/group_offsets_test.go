package coordinators

import (
	"testing"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// The coordinator deletes an offset without a topic ID before it reads, because the name now belongs to another topic.
func TestCheckFetched_OmitsAnOffsetThatTheStepDeletes(t *testing.T) {
	edit := metadata.New(event.UUID{1}).Edit()
	if err := edit.Apply(0, 1, &metadata.TopicRecord{Name: "a", ID: event.UUID{2}}); err != nil {
		t.Fatal(err)
	}
	s := &groupStep{
		image: edit.Image(), before: &group.View{Offsets: []group.OffsetView{{Topic: "a"}}}, after: &group.View{},
	}

	// The step has no cluster to report to, so a violation panics.
	accepts := func() (ok bool) {
		defer func() { ok = recover() == nil }()
		s.checkFetched(&event.OffsetFetch{All: true}, &event.OffsetFetchReply{})
		return
	}
	if !accepts() {
		t.Error("the response must contain the deleted offset")
	}
	s.after = s.before
	if accepts() {
		t.Error("the response may omit an offset that remains")
	}
}
