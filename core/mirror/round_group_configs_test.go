package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/metadata"
)

func TestMergeConfigs_DeletesOnlyWhatWasCopied(t *testing.T) {
	values := func(value string) configValues {
		if value == "" {
			return nil
		}
		return configValues{metadata.DeadLetterTopicName: value}
	}
	for _, tt := range []struct {
		source, local, earlier string
		overwrite              bool
		want                   string
	}{
		{"a", "", "", false, "a"},
		{"b", "a", "a", false, "b"},
		{"", "a", "a", false, ""},
		{"a", "own", "a", false, "own"},
		{"a", "own", "a", true, "a"},
		{"", "own", "a", true, "own"},
		{"", "own", "", true, "own"},
	} {
		ops, kept := mergeConfigs(values(tt.source), values(tt.local), values(tt.earlier), tt.overwrite)
		got := tt.local
		for _, op := range ops {
			got = op.Value
		}
		if got != tt.want || (len(kept) > 0) != (got != tt.source) {
			t.Errorf("%+v: got %q, and a note for %q", tt, got, kept)
		}
	}
}
