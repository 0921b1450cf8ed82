package admin

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestRemoveObsoleteConfigs(t *testing.T) {
	for resource, kept := range map[int8]string{
		event.ResourceBroker: "log.retention.ms", event.ResourceTopic: "retention.ms",
		event.ResourceGroup: "share.auto.offset.reset", event.ResourceClientMetrics: "interval.ms",
	} {
		configs := map[string]string{kept: "1", "bulk.limit.enable": "false"}
		removed := RemoveObsoleteConfigs(resource, configs)
		if got, want := fmt.Sprint(removed, configs), "[bulk.limit.enable=false] map["+kept+":1]"; got != want {
			t.Errorf("resource type %d: got %s, want %s", resource, got, want)
		}
	}

	configs := map[string]string{"gone": "1", "retention.ms": "1", metadata.ImplicitConfigs: "gone,retention.ms"}
	RemoveObsoleteConfigs(event.ResourceTopic, configs)
	if got := configs[metadata.ImplicitConfigs]; got != "retention.ms" {
		t.Errorf("got the implicit configs %q, want retention.ms", got)
	}
}
