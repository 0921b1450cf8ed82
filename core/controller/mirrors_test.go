package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// operate decides requests in order. It returns the resulting image, and the reason of the first refusal.
func operate(im *metadata.Image, requests ...event.Body) (*metadata.Image, string) {
	for _, req := range requests {
		records, reply := controller().Decide(im, 0, req)
		im = Draft(im, records)
		if r := reply.(*event.AdminReply); r.Code != event.CodeNone {
			return im, r.Reason
		}
	}
	return im, ""
}

func configPairs(pairs ...string) (configs []event.ConfigEntry) {
	for pair := range slices.Chunk(pairs, 2) {
		configs = append(configs, event.ConfigEntry{Key: pair[0], Value: pair[1]})
	}
	return configs
}

func newMirror(name string, pairs ...string) *event.CreateMirror {
	configs := configPairs(append(pairs, "bootstrap.servers", "a:1", "topics", ".*")...)
	return &event.CreateMirror{Mirror: name, State: metadata.MirrorRunning, Configs: configs}
}

func newMirrorTopic(name string, m metadata.Mirror) *event.CreateMirrorTopic {
	origin := event.Origin{Mirror: m.Name, MirrorID: m.ID, Clusters: []string{"c"}}
	return &event.CreateMirrorTopic{Name: name, Partitions: 1, Replicas: 1, Origin: origin}
}

// withMirror returns an image with the mirror m, which has a password and the topic t.
func withMirror(t *testing.T) (*metadata.Image, metadata.Mirror) {
	im, _ := operate(cluster(1),
		newMirror("m", "security.protocol", "SASL_SSL", "sasl.username", "u", "sasl.password", "secret"))
	m, _ := im.Mirror("m")
	im, reason := operate(im, newMirrorTopic("t", m))
	if !im.IsMirrored("t") {
		t.Fatalf("no mirrored topic: %s", reason)
	}
	return im, m
}

func TestMirror_Rejects(t *testing.T) {
	im, m := withMirror(t)
	im, _ = operate(im, &event.CreateMirror{Mirror: "restore", State: metadata.MirrorRestoring})
	restore, _ := im.Mirror("restore")
	im, _ = operate(im, newMirrorTopic("partial", restore))
	alter := func(pairs ...string) event.Body {
		return &event.AlterMirror{Mirror: "m", Configs: configPairs(pairs...)}
	}
	for _, c := range []struct {
		req  event.Body
		want string
	}{
		{&event.PromoteTopic{Mirror: "restore", Topic: "partial"}, "unfinished restore"},
		{&event.PromoteMirror{Mirror: "restore"}, "unfinished restore"},
		{&event.DeleteMirror{Mirror: "restore"}, "unfinished restore"},
		{newMirrorTopic(metadata.OffsetsTopic, restore), "is internal"},
		{newMirror("a b"), "Mirror names"},
		{newMirror("m"), "already exists"},
		{&event.CreateMirror{Mirror: "new", State: "running"}, "needs bootstrap.servers"},
		{&event.CreateMirror{Mirror: "new", State: "promoted"}, "running, paused or restoring"},
		{newMirror("new", "security.protocol", "SASL_SSL"), "needs sasl.username"},
		{newMirror("new", "groups", "("), "regular expression"},
		{newMirror("new", "copy", "acl"), "cannot copy"},
		{newMirror("new", "schema.registry.url", "http://user:secret@host"), "basic.auth.user.info"},
		{&event.AlterMirror{Mirror: "new"}, "does not exist"},
		{&event.AlterMirror{Mirror: "m", State: "promoted"}, "running or paused"},
		{alter("topic", "x"), "did you mean topics?"},
		{alter("max.bytes.per.second", "-1"), "at least 0"},
		{alter("bootstrap.servers", "a", "sasl.password", "secret"), "not HOST:PORT"},
		{alter("bootstrap.servers", "b:1"), "must be given again"},
		{alter("security.protocol", "SASL_PLAINTEXT"), "must be given again"},
		{alter("sasl.password", strings.Repeat("secret", 6000)), "longer than"},
		{&event.PromoteMirror{Mirror: "m", QuietPeriodMs: 1}, "at least 1000"},
		{&event.PromoteMirror{Mirror: "m", Force: true, Revision: m.Revision + 1}, "has revision"},
		{&event.ReportMirror{Mirror: "m", Promote: true}, "has changed"},
		{&event.DeleteMirror{Mirror: "m", ValidateOnly: true}, "still writes 1 topic"},
	} {
		after, reason := operate(im, c.req)
		if !strings.Contains(reason, c.want) || strings.Contains(reason, "secret") || after.Offset() != im.Offset() {
			t.Errorf("%T: got %q and %d records, want %q", c.req, reason, after.Offset()-im.Offset(), c.want)
		}
	}
}

func TestMirror_Lifecycle(t *testing.T) {
	im, first := withMirror(t)
	report := &event.ReportMirror{Mirror: "m", Status: event.MirrorStatus{Revision: first.Revision, Waiting: "x"}}
	im, _ = operate(im, report)
	if m, _ := im.Mirror("m"); m.Revision != first.Revision || m.Status.Waiting != "x" {
		t.Errorf("a report changed the mirror from %v to %v", first, m)
	}
	report.Promote = true
	im, _ = operate(im, report)
	if m, _ := im.Mirror("m"); m.Revision <= first.Revision || im.IsMirrored("t") {
		t.Errorf("after the promotion: %v; t is mirrored: %t", m, im.IsMirrored("t"))
	}
	_, reason := operate(im, &event.AlterMirror{Mirror: "m", State: metadata.MirrorRunning})
	if !strings.Contains(reason, "has been promoted") {
		t.Errorf("resuming a promoted mirror: got %q", reason)
	}
	im, reason = operate(im, &event.DeleteMirror{Mirror: "m"}, newMirror("m"), newMirrorTopic("delayed", first))
	if im.IsMirrored("t") || !strings.Contains(reason, "promoted or deleted") {
		t.Errorf("a new mirror has adopted a topic of an earlier one with its name: %q", reason)
	}
}

func TestMirror_PromotesOneTopic(t *testing.T) {
	im, m := withMirror(t)
	im, _ = operate(im, newMirrorTopic("other", m), newMirror("second"))
	if after, _ := operate(im, &event.PromoteTopic{Mirror: "second", Topic: "t"}); !after.IsMirrored("t") {
		t.Error("a mirror has promoted the topic of another")
	}
	im, reason := operate(im, &event.PromoteTopic{Mirror: "m", Topic: "t"})
	if _, role := im.Origin("t"); role != event.Promoted || !im.IsMirrored("other") || len(im.TopicsOf(&m)) != 1 {
		t.Errorf("the topic has role %d, and the mirror %d topics: %s", role, len(im.TopicsOf(&m)), reason)
	}
}
