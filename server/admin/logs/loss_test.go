package logs

import (
	"maps"
	"strings"
	"testing"
)

func TestLoss(t *testing.T) {
	set := func(configs map[string]string, pairs string) map[string]string {
		configs = maps.Clone(configs)
		for pair := range strings.FieldsSeq(pairs) {
			key, value, _ := strings.Cut(pair, "=")
			configs[key] = value
		}
		return configs
	}
	base := set(map[string]string{},
		"cleanup.policy=delete retention.ms=100 retention.bytes=-1 delete.retention.ms=5 min.compaction.lag.ms=5")
	for _, c := range []struct{ before, change, want string }{
		{"", "retention.ms=101", ""},
		{"", "retention.ms=-1", ""},
		{"", "cleanup.policy=", ""},
		{"", "delete.retention.ms=1", ""},
		{"cleanup.policy=compact", "retention.ms=1", ""},
		{"retention.ms=-1", "retention.ms=1000", "deletes 30 of 100"},
		{"cleanup.policy=compact", "cleanup.policy=compact,delete", "deletes 30 of 100"},
		{"", "retention.bytes=250", "deletes 75 of 100"},
		{"", "retention.bytes=1000", "deletes 0 of 100"},
		{"", "retention.bytes=900 retention.ms=1", "deletes 30 of 100"},
		{"remote.storage.enable=true", "retention.bytes=1000", "deletes up to 100 of 100"},
		{"remote.storage.enable=true", "remote.storage.enable=FALSE", "deletes up to 100 of 100"},
		{"", "cleanup.policy=compact", "deletes up to 100 of 100"},
		{"cleanup.policy=compact", "min.compaction.lag.ms=0", "deletes up to 100 of 100"},
	} {
		before, got := set(base, c.before), ""
		if l := LossOfChange("t", before, set(before, c.change)); l != nil {
			starts, kept := []int64{10, -1}, []int64{40, -1}
			if l.ms == noLimit {
				kept = starts
			}
			l.count(starts, kept, []int64{110, -1}, []int64{1000, -1})
			got, _, _ = strings.Cut(l.String(), " offset(s), and an unknown number in 1 unavailable")
		}
		if got != c.want {
			t.Errorf("%s, then %s: got %q, want %q", c.before, c.change, got, c.want)
		}
	}
}
