package config

import (
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/metadata"
)

// ofNewListeners are the keys whose dynamic values Kafka uses to add or remove a listener, which Highwater cannot do.
// Kafka 4.4.0 accepts the last three for a running listener too, which keeps its values.
var ofNewListeners = map[string]bool{
	Listeners: true, ProtocolMap: true, Mechanisms: true, ClientAuth: true, "ssl.enabled.protocols": true,
}

// Each config that Kafka changes at run time is dynamic here too, or has no equivalent at all.
func TestDynamicConfigs_CoverKafkas(t *testing.T) {
	table, err := os.ReadFile("testdata/kafka_dynamic.txt")
	if err != nil {
		t.Fatal(err)
	}
	c, err := Load("", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	set, server := c.Effective()
	settings, err := metadata.NewSettings(set, 0)
	if err == nil {
		settings, err = settings.WithServer(server)
	}
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		key, scope, _ := strings.Cut(strings.TrimSpace(line), " ")
		sent := key
		if scope == "listener" {
			sent = "listener.name.external." + key
		}
		_, refusal := settings.CheckDynamic(sent)
		described := settings.DescribeBroker([]string{key}, false)
		switch {
		case len(described) == 0 && !strings.Contains(refusal, "does not implement"):
			t.Errorf("%s is not implemented, but a change gets %q", sent, refusal)
		case len(described) == 0:
		case (refusal != "") != ofNewListeners[key] || described[0].ReadOnly != ofNewListeners[key]:
			t.Errorf("Kafka changes %s at run time, but here a change gets %q, and read-only is %t",
				sent, refusal, described[0].ReadOnly)
		}
	}
}
