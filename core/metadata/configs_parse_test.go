package metadata

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestParse_AcceptsKafkaSyntax(t *testing.T) {
	const ratio, invalid = "min.cleanable.dirty.ratio", "invalid"
	for _, c := range []struct{ key, text, want string }{
		{"unclean.leader.election.enable", "False", "false"},
		{"unclean.leader.election.enable", "TRUE", "true"},
		{"preallocate", "True", "true"},
		{"retention.ms", " 1000 ", "1000"},
		{"retention.ms", "+010\n", "10"},
		{"retention.ms", "1 0", invalid},
		{"retention.bytes", "-2", "-2"},
		{"max.message.bytes", " 4194305", invalid},
		{"message.timestamp.type", " LogAppendTime", "LogAppendTime"},
		{"cleanup.policy", "delete ", "delete"},
		{"cleanup.policy", "delete , delete", "delete"},
		{"cleanup.policy", " ", ""},
		{"cleanup.policy", "delete,", invalid},
		{ratio, ".5", "0.5"}, {ratio, "1.0E-4", "0.0001"}, {ratio, "0.", "0.0"}, {ratio, "10e-1d", "1.0"},
		{ratio, "NaN", invalid}, {ratio, "0.2e1", invalid}, {ratio, "0.1_0", invalid}, {ratio, "", invalid},
	} {
		got, code, reason := ParseTopicConfig(event.ConfigEntry{Key: c.key, Value: c.text}, settings(t))
		if code != event.CodeNone {
			got = invalid
		}
		if got != c.want {
			t.Errorf("%s=%q: got %q (%s), want %q", c.key, c.text, got, reason, c.want)
		}
	}
}

func TestSettings_ApplyParsedValues(t *testing.T) {
	s := settings(t,
		event.ConfigEntry{Key: "auto.create.topics.enable", Value: "True"},
		event.ConfigEntry{Key: "group.consumer.assignors", Value: "range, uniform"},
		event.ConfigEntry{Key: "log.retention.ms", Value: " 1000 "},
		event.ConfigEntry{Key: "log.cleanup.policy", Value: ""})
	if got := s.Limits(nil); got.RetentionMs != 1000 || got.Deleted || got.Compacted {
		t.Errorf("got %+v, want a retention of 1000 ms and no cleanup", got)
	}
	if !s.Bool("auto.create.topics.enable") {
		t.Error("True was read as false")
	}
}

func TestRackTags_AreLimitedInTheBrokersDefaultToo(t *testing.T) {
	for tags, valid := range map[string]bool{"": true, "a,b,c,d,e,f,g,h": true, "a,b,c,d,e,f,g,h,i": false} {
		_, err := NewSettings([]event.ConfigEntry{{Key: "group." + StreamsRackTags, Value: tags}}, 0)
		if (err == nil) != valid {
			t.Errorf("tags %q: %v", tags, err)
		}
	}
}
