package controller

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func changeMirror(im *metadata.Image, name string, ops ...event.ConfigOp) (*metadata.Image, string) {
	records, reply := controller().AlterConfigs(im, &event.AlterConfigs{
		Resources: []event.ConfigAlteration{{Type: event.ResourceMirror, Name: name, Ops: ops}},
	})
	return Draft(im, records), reply.Resources[0].Reason
}

func mirrorOps(more ...event.ConfigOp) []event.ConfigOp {
	return append(more, set("bootstrap.servers", "a:1"), set("topics", ".*"), set("state", "running"))
}

func createMirrored(im *metadata.Image, name string, m metadata.Mirror) (*metadata.Image, string) {
	origin := metadata.Origin{Mirror: m.Name, MirrorID: m.ID, Clusters: []string{"c"}}
	records, reply := controller().CreateTopics(im, &event.CreateTopics{Topics: []event.CreateTopic{{
		Name: name, Partitions: 1, Replicas: 1,
		Configs: []event.ConfigEntry{{Key: metadata.OriginConfig, Value: origin.String()}},
	}}})
	return Draft(im, records), reply.Topics[0].Reason
}

// withMirror returns an image with the mirror m, which has a password and the topic t.
func withMirror(t *testing.T) (*metadata.Image, metadata.Mirror) {
	im, reason := changeMirror(cluster(1), "m",
		mirrorOps(set("security.protocol", "SASL_SSL"), set("sasl.username", "u"), set("sasl.password", "secret"))...)
	m, _ := im.Mirror("m")
	im, _ = createMirrored(im, "t", m)
	if reason != "" || !im.IsMirrored("t") {
		t.Fatalf("no mirrored topic: %s", reason)
	}
	return im, m
}

func TestAlterMirror_DeletesTwiceAfterATopicWasPromotedAlone(t *testing.T) {
	im, _ := withMirror(t)
	for i, key := range []string{"topic.t", "state", "state"} {
		var reason string
		im, reason = changeMirror(im, "m", unset(key))
		if reason != "" {
			t.Fatalf("request %d, which deletes %s: %s", i+1, key, reason)
		}
	}
}

func TestAlterMirror_Rejects(t *testing.T) {
	im, m := withMirror(t)
	for _, c := range []struct {
		name string
		ops  []event.ConfigOp
		want string
	}{
		{"a b", mirrorOps(), "Mirror names"},
		{"new", []event.ConfigOp{set("state", "running")}, "needs bootstrap.servers"},
		{"new", mirrorOps(set("security.protocol", "SASL_SSL")), "needs sasl.username"},
		{"new", mirrorOps(set("groups", "(")), "regular expression"},
		{"m", []event.ConfigOp{set("topic", "x")}, "did you mean topics?"},
		{"m", []event.ConfigOp{set("id", "1")}, "read-only"},
		{"m", []event.ConfigOp{set("max.bytes.per.second", "-1")}, "at least 0"},
		{"m", []event.ConfigOp{set("bootstrap.servers", "a"), set("sasl.password", "secret")}, "not HOST:PORT"},
		{"m", []event.ConfigOp{set("bootstrap.servers", "b:1")}, "must be given again"},
		{"m", []event.ConfigOp{set("security.protocol", "SASL_PLAINTEXT")}, "must be given again"},
		{"m", []event.ConfigOp{set("sasl.password", strings.Repeat("secret", 6000))}, "longer than"},
		{"m", []event.ConfigOp{set("state", "promoted"), set("revision", fmt.Sprint(m.Revision-1))}, "has changed"},
		{"m", []event.ConfigOp{unset("state")}, "still writes 1 topic"},
	} {
		after, reason := changeMirror(im, c.name, c.ops...)
		if !strings.Contains(reason, c.want) || strings.Contains(reason, "secret") || after.Offset() != im.Offset() {
			t.Errorf("%s: got %q and %d records, want %q", c.name, reason, after.Offset()-im.Offset(), c.want)
		}
	}
}

func TestAlterMirror_Lifecycle(t *testing.T) {
	im, first := withMirror(t)
	im, _ = changeMirror(im, "m", set("status.problems", "x"))
	if m, _ := im.Mirror("m"); !reflect.DeepEqual(m, first) {
		t.Errorf("a status changed the mirror from %v to %v", first, m)
	}
	im, _ = changeMirror(im, "m", set("state", "promoted"), set("revision", fmt.Sprint(first.Revision)))
	if m, _ := im.Mirror("m"); m.Revision <= first.Revision || im.IsMirrored("t") {
		t.Errorf("after the promotion: %v; t is mirrored: %t", m, im.IsMirrored("t"))
	}
	if _, reason := changeMirror(im, "m", set("state", "running")); !strings.Contains(reason, "has been promoted") {
		t.Errorf("resuming a promoted mirror: got %q", reason)
	}
	im, _ = changeMirror(im, "m", unset("state"))
	if len(im.Configs(event.ResourceMirror, "m")) > 0 {
		t.Errorf("a deleted mirror has %v", im.Configs(event.ResourceMirror, "m"))
	}
	im, _ = changeMirror(im, "m", mirrorOps()...)
	if _, reason := createMirrored(im, "delayed", first); im.IsMirrored("t") || reason == "" {
		t.Error("a new mirror has adopted a topic of an earlier one with its name")
	}
}

func TestAlterMirror_PromotesOneTopic(t *testing.T) {
	im, m := withMirror(t)
	im, _ = createMirrored(im, "other", m)
	im, _ = changeMirror(im, "second", mirrorOps()...)
	promote := event.ConfigOp{Op: event.ConfigDelete, Key: metadata.MirrorTopicPrefix + "t"}
	if after, reason := changeMirror(im, "second", promote); reason == "" || !after.IsMirrored("t") {
		t.Error("a mirror has promoted the topic of another")
	}
	im, reason := changeMirror(im, "m", promote)
	if _, role := im.Origin("t"); role != event.Promoted || !im.IsMirrored("other") || len(im.TopicsOf(&m)) != 1 {
		t.Errorf("the topic has role %d, and the mirror %d topics: %s", role, len(im.TopicsOf(&m)), reason)
	}
}
