package controller

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

var sourceTopic = event.UUID{0xab, 1}

// addCopy adds a copy of sourceTopic to the mirror m.
func addCopy(t *testing.T, im *metadata.Image, name string, change func(*event.CreateMirrorTopic)) *metadata.Image {
	t.Helper()
	m, _ := im.Mirror("m")
	req := newMirrorTopic(name, m)
	req.Origin.Topic = sourceTopic
	if change != nil {
		change(req)
	}
	im, reason := operate(im, req)
	if reason != "" {
		t.Fatal(reason)
	}
	return im
}

// emptyMirror returns an image with the mirror m.
func emptyMirror() *metadata.Image {
	im, _ := operate(cluster(1), newMirror("m"))
	return im
}

func throughSnapshot(im *metadata.Image) *metadata.Image {
	records, _ := im.Records(metadata.SnapshotCursor{}, math.MaxInt)
	return Draft(metadata.New(event.UUID{1}), records)
}

// C-2.
func TestCopy_TakesTheSourcesIDOnlyOnce(t *testing.T) {
	live := addCopy(t, emptyMirror(), "first", nil)
	first := live.TopicNamed("first")
	if first.ID != sourceTopic {
		t.Fatalf("the first copy has the ID %s", first.ID)
	}
	purged := Draft(live, []metadata.Record{&metadata.RemoveTopicRecord{Topic: sourceTopic}})
	for name, im := range map[string]*metadata.Image{
		"live":     addCopy(t, live, "t", nil),
		"trash":    addCopy(t, Draft(live, []metadata.Record{first.NameRecord("first", 1)}), "t", nil),
		"purged":   addCopy(t, purged, "t", nil),
		"snapshot": addCopy(t, throughSnapshot(purged), "t", nil),
		"renamed":  addCopy(t, emptyMirror(), "t", func(r *event.CreateMirrorTopic) { r.Renamed = true }),
		"own backup": addCopy(t, emptyMirror(), "t", func(r *event.CreateMirrorTopic) {
			r.Origin.Clusters = []string{live.ClusterID()}
		}),
	} {
		if im.TopicNamed("t").ID == sourceTopic {
			t.Errorf("%s: the copy has its source's ID", name)
		}
	}
}

func TestCopy_LeavesTheSourcesObjectsAlone(t *testing.T) {
	im := throughSnapshot(addCopy(t, emptyMirror(), "t", nil))
	tp, remote := event.TP{Topic: sourceTopic}, im.Topic(sourceTopic).RemoteID()
	rej := checkRestore(im, &event.CreateTopic{Restore: &event.RestoredTopic{ID: remote}}, 1)
	if rej == nil || rej.code != event.CodeTopicAlreadyExists {
		t.Errorf("a restore of the copy's own objects in place gets %v", rej)
	}
	im = Draft(im, []metadata.Record{
		&metadata.TierRecord{TP: tp, State: event.TierState{Version: 1}}, &metadata.RemoveTopicRecord{Topic: tp.Topic},
	})
	if im.IsPurging(sourceTopic) || !im.IsPurging(remote) {
		t.Error("the purge does not delete exactly the copy's own objects")
	}
}

func TestPromotion_StartsAnEpochAboveAllOthers(t *testing.T) {
	im := addCopy(t, emptyMirror(), "t", func(r *event.CreateMirrorTopic) { r.Origin.SourceEpoch = 5000 })
	m, _ := im.Mirror("m")
	epoch := func(im *metadata.Image) int32 { return im.Topic(sourceTopic).Partition(0).LeaderEpoch }
	if epoch(im) <= 5000 {
		t.Errorf("the copy starts in epoch %d", epoch(im))
	}
	status := event.MirrorStatus{Revision: m.Revision, SourceEpoch: 9000}
	im, _ = operate(im, &event.ReportMirror{Mirror: "m", Status: status})
	force := &event.PromoteMirror{Mirror: "m", Force: true}
	for _, req := range []event.Body{
		force, &event.PromoteTopic{Mirror: "m", Topic: "t"},
		&event.ReportMirror{Mirror: "m", Status: status, Promote: true},
	} {
		promoted, reason := operate(im, req)
		promoted = throughSnapshot(promoted)
		state := promoted.Topic(sourceTopic).Copy
		if got := epoch(promoted); got <= 9000 || state.PromotedEpoch != got || state.MinEpoch != got {
			t.Errorf("%T: got epoch %d, %+v and the refusal %q", req, got, state, reason)
		}
	}

	// Two restores of one backup know nothing of each other.
	at := func(ms int64) int32 {
		c := controller()
		c.cfg.Wall = func() int64 { return ms }
		records, _ := c.Decide(im, 0, force)
		return epoch(Draft(im, records))
	}
	if first, second := at(1.9e12), at(1.9e12+60_000); second <= first || at(math.MaxInt64) > 1<<30 {
		t.Errorf("got the epochs %d, %d a minute later, and %d with a wrong clock", first, second, at(math.MaxInt64))
	}
}

func TestProducerIDs_AvoidThoseOfASource(t *testing.T) {
	allocate := func(im *metadata.Image) int64 {
		_, block := controller().ProducerIDs(im, 1)
		return block.First
	}
	im := emptyMirror()
	source := im
	for i := byte(2); allocate(source) <= allocate(im); i++ {
		source = Draft(metadata.New(event.UUID{i}), []metadata.Record{&metadata.RegisterBrokerRecord{Broker: 1}})
	}
	im = Draft(im, []metadata.Record{&metadata.ProducerIDsRecord{Broker: 1, Next: allocate(source) - 1}})
	im = addCopy(t, im, "t", func(r *event.CreateMirrorTopic) { r.Origin.Clusters = []string{source.ClusterID(), "c"} })
	if got := allocate(im); got < allocate(source)+1e10 {
		t.Errorf("got the IDs from %d, and the source those from %d", got, allocate(source))
	}
}
