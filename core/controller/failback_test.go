package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// withFailBack returns an image with the fenced topic t, and a valid request to make it part of the mirror back.
func withFailBack(t *testing.T) (*metadata.Image, *event.FailBack) {
	im, _ := withMirror(t)
	back := newMirror("back")
	back.SourceCluster = "standby"
	im, _ = operate(im, &event.PromoteMirror{Mirror: "m", Force: true}, back)
	fence := nextFence(im)
	im, _ = operate(im, fence)
	topic := im.TopicNamed("t")
	return im, &event.FailBack{
		FenceEpoch: fence.Fence.Epoch,
		Topic:      topic.ID, Origin: event.Origin{Mirror: "back", Clusters: []string{"standby"}},
		Partitions: []event.Truncation{{Epoch: topic.Partition(0).LeaderEpoch + 1}},
	}
}

// Otherwise the broker would split the records, and a crash could truncate only some partitions.
func TestFailBack_MustFitInOneBatch(t *testing.T) {
	im, req := withFailBack(t)
	req.ValidateOnly = true
	c := controller()
	c.cfg.MaxBytes = 100
	if _, reply := c.Decide(im, 0, req); reply.(*event.AdminReply).Code != event.CodePolicyViolation {
		t.Errorf("got %+v, want a refusal", reply)
	}
}

func TestFailBack_AppliesOnlyToWhatWasExamined(t *testing.T) {
	im, valid := withFailBack(t)
	valid.Partitions[0].Offset = 7
	protected := Draft(im, []metadata.Record{
		&metadata.ConfigRecord{Type: event.ResourceTopic, Name: "t", Key: metadata.DeletionProtection, Value: "true"},
	})
	done, reason := operate(im, valid)
	p := done.TopicNamed("t").Partition(0)
	if !done.IsMirrored("t") || p.LeaderEpoch != valid.Partitions[0].Epoch || p.Truncation.Offset != 7 {
		t.Fatalf("the failback gives %+v: %s", p, reason)
	}

	for _, c := range []struct {
		im     *metadata.Image
		change func(*event.FailBack)
		want   string
	}{
		{im, func(f *event.FailBack) { f.Origin.Mirror = "m" }, "running or paused"},
		{im, func(f *event.FailBack) { f.Origin.Clusters = nil }, "at least one"},
		{im, func(f *event.FailBack) { f.Origin.Clusters = []string{"other"} }, "copies from cluster standby"},
		{im, func(f *event.FailBack) { f.Topic[0]++ }, "has been deleted"},
		{im, func(f *event.FailBack) { f.Partitions = nil }, "has 1 partitions, not 0"},
		{im, func(f *event.FailBack) { f.Partitions = []event.Truncation{{Epoch: 9}} }, "leader of t-0 has changed"},
		{protected, func(*event.FailBack) {}, metadata.DeletionProtection},
		{done, func(*event.FailBack) {}, "already written by a mirror"},
	} {
		for _, validateOnly := range []bool{false, true} {
			req := *valid
			req.ValidateOnly = validateOnly
			c.change(&req)
			if _, reason := operate(c.im, &req); !strings.Contains(reason, c.want) {
				t.Errorf("%+v: got %q, want %q", req, reason, c.want)
			}
		}
	}
}

func TestFailBack_RestartsAnEmptyRemoteLog(t *testing.T) {
	im, req := withFailBack(t)
	topic := im.TopicNamed("t")
	failBack := func(start int64) (event.TierState, string) {
		state := event.TierState{Version: 1, Active: true, Start: start, End: 9}
		state.Manifest = event.ObjectRef{ID: event.ObjectID{Sequence: 1}, Size: 1}
		tiered := Draft(im, []metadata.Record{
			&metadata.TierRecord{TP: topic.TP(0), State: state},
		})
		done, reason := operate(tiered, req)
		return done.TopicNamed("t").Partition(0).Tier, reason
	}
	if got, reason := failBack(9); got != (event.TierState{Version: 2}) {
		t.Errorf("without remote records, the state is %+v: %s", got, reason)
	}
	if _, reason := failBack(8); !strings.Contains(reason, "is in remote storage") {
		t.Errorf("with a remote record, the result is %q", reason)
	}
}

func nextFence(im *metadata.Image) *event.FenceTopic {
	t := im.TopicNamed("t")
	return &event.FenceTopic{Fence: event.Fence{Topic: t.ID, Mirror: "back", Epoch: t.Partition(0).LeaderEpoch + 1}}
}

func TestFailBack_NeedsAnUninterruptedFence(t *testing.T) {
	im, req := withFailBack(t)
	first := &event.FenceTopic{Fence: im.TopicNamed("t").Fence()}
	if done, reason := operate(im, &event.RemoveFences{Mirror: "other"}, req); done.TopicNamed("t").IsFenced() ||
		!done.IsMirrored("t") {
		t.Errorf("the failback has not replaced the fence with the mirror: %s", reason)
	}

	canceled, _ := operate(im, &event.RemoveFences{Mirror: "back"})
	if again, _ := operate(canceled, first); again.TopicNamed("t").IsFenced() {
		t.Error("a delayed duplicate has fenced the topic again")
	}
	refenced, _ := operate(canceled, nextFence(canceled))
	for _, im := range []*metadata.Image{canceled, refenced} {
		req.Partitions[0].Epoch = nextFence(im).Fence.Epoch
		if _, reason := operate(im, req); !strings.Contains(reason, "has not been read-only") {
			t.Errorf("got %q with the fence %+v", reason, im.TopicNamed("t").Fence())
		}
	}
}
