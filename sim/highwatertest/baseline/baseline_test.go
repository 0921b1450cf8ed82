package baseline

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/rand"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestDraw_GivesValidFaultsThatSpareOtherClients(t *testing.T) {
	leader, coordinator := []ht.Target{ht.Leader("t", 0)}, []ht.Target{ht.GroupCoordinator("g")}
	b, err := New([]ht.Activity{
		{Client: "app", Instance: true, API: kmsg.Produce, Count: 5, Last: time.Second, Brokers: leader},
		{Client: "app", Instance: true, API: kmsg.JoinGroup, Count: 1, Brokers: coordinator, Group: "g"},
		{Client: "app", Instance: true, API: kmsg.Metadata, Count: 1},
		{Client: "driver", API: kmsg.Produce, Count: 5, Brokers: leader},
		{Client: "two words", API: kmsg.Produce, Count: 5, Brokers: leader},
		{Client: "two more", Instance: true, API: kmsg.Produce, Count: 5, Brokers: leader},
		{Client: "my app", Instance: true, API: kmsg.Fetch, Count: 5, Brokers: leader},
		{Client: "", API: kmsg.Produce, Count: 5, Brokers: leader},
	}, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for seed := range uint64(2000) {
		faults := slices.Concat(b.Draw(rand.New(seed))...)
		if err := ht.ValidateChains(faults...); err != nil {
			t.Fatal(err)
		}
		for _, f := range faults {
			if parsed, err := ht.ParseFault(f.String(), 3); err != nil || parsed != f.Optional() {
				t.Fatalf("%s was parsed as %s: %v", f, parsed, err)
			}
			all = append(all, f.Nth(0).String())
		}
	}
	for pattern, want := range map[string]bool{
		"kill client:app": true, "kill client:driver": false, "isolate client:driver": true,
		"TOO_LARGE from=app": true, "TOO_LARGE from=driver": false, "force-rebalance g": true,
		"when=fired": true, "when=ended": true, "for=5s": true, "for=15s": false,
		"isolate client:two*": true, "TOO_LARGE from=two*": false, "kill client:my*": true, "from=*": true,
	} {
		if got := strings.Contains(strings.Join(all, "\n"), pattern); got != want {
			t.Errorf("a fault has %q: %t, want %t", pattern, got, want)
		}
	}
}

func TestDraw_CutsOffTheLeaderOfWritesWithWeakAcks(t *testing.T) {
	b, err := New([]ht.Activity{
		{Client: "app", API: kmsg.Produce, Count: 1, Brokers: []ht.Target{ht.Leader("t", 0)}, WeakAcks: true},
	}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	aimed := 0
	for seed := range uint64(500) {
		f := b.Draw(rand.New(seed))[0][0].String()
		if strings.HasPrefix(f, "partition leader:t:0") && strings.Contains(f, "for=15s") {
			aimed++
		}
	}
	if aimed < 100 {
		t.Errorf("got %d of 500 chains that cut off the leader until it is replaced, want at least 100", aimed)
	}
}
