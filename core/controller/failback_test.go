package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestFailBack_AppliesOnlyToWhatWasExamined(t *testing.T) {
	im, _ := withMirror(t)
	im, _ = changeMirror(im, "m", set("state", "promoted"))
	im, _ = changeMirror(im, "back", mirrorOps()...)
	topic := im.TopicNamed("t")
	epoch := topic.Partition(0).LeaderEpoch + 1
	request := func(id event.UUID, epoch int32) event.ConfigOp {
		f := metadata.Failback{
			Topic: id, Origin: metadata.Origin{Mirror: "back", Clusters: []string{"standby"}},
			Partitions: []event.Truncation{{Epoch: epoch, Offset: 7}},
		}
		return set("topic.t", f.String())
	}
	valid := request(topic.ID, epoch)
	protected := Draft(im, []metadata.Record{
		&metadata.ConfigRecord{Type: event.ResourceTopic, Name: "t", Key: metadata.DeletionProtection, Value: "true"},
	})
	done, reason := changeMirror(im, "back", valid)
	p := done.TopicNamed("t").Partition(0)
	if !done.IsMirrored("t") || p.LeaderEpoch != epoch || p.Truncation.Offset != 7 {
		t.Fatalf("the failback gives %+v: %s", p, reason)
	}

	for _, c := range []struct {
		im     *metadata.Image
		mirror string
		op     event.ConfigOp
		want   string
	}{
		{im, "back", set("copy", "acl"), "cannot copy"},
		{im, "back", set("schema.registry.url", "http://user:password@host"), "basic.auth.user.info"},
		{im, "m", valid, "running or paused"},
		{im, "back", set("topic.t", "7"), "malformed"},
		{im, "back", request(event.UUID{1}, epoch), "topic has changed"},
		{im, "back", request(topic.ID, epoch-1), "leader of t-0 has changed"},
		{protected, "back", valid, metadata.DeletionProtection},
		{done, "back", valid, "already written by a mirror"},
	} {
		if _, reason := changeMirror(c.im, c.mirror, c.op); !strings.Contains(reason, c.want) {
			t.Errorf("%s=%q: got %q, want %q", c.op.Key, c.op.Value, reason, c.want)
		}
	}
}

// Clients cannot see the log start offset of a tiered partition without remote records, so a plan does not refuse it.
func TestFailBack_RestartsAnEmptyRemoteLog(t *testing.T) {
	im, _ := withMirror(t)
	im, _ = changeMirror(im, "m", set("state", "promoted"))
	im, _ = changeMirror(im, "back", mirrorOps()...)
	topic := im.TopicNamed("t")
	f := metadata.Failback{
		Topic: topic.ID, Origin: metadata.Origin{Mirror: "back", Clusters: []string{"standby"}},
		Partitions: []event.Truncation{{Epoch: topic.Partition(0).LeaderEpoch + 1}},
	}
	failBack := func(start int64) (event.TierState, string) {
		state := event.TierState{Version: 1, Active: true, Start: start, End: 9}
		state.Manifest = event.ObjectRef{ID: event.ObjectID{Sequence: 1}, Size: 1}
		tiered := Draft(im, []metadata.Record{
			&metadata.TierRecord{TP: topic.TP(0), State: state},
		})
		done, reason := changeMirror(tiered, "back", set("topic.t", f.String()))
		return done.TopicNamed("t").Partition(0).Tier, reason
	}
	if got, reason := failBack(9); got != (event.TierState{Version: 2}) {
		t.Errorf("without remote records, the state is %+v: %s", got, reason)
	}
	if _, reason := failBack(8); !strings.Contains(reason, "is in remote storage") {
		t.Errorf("with a remote record, the result is %q", reason)
	}
}
