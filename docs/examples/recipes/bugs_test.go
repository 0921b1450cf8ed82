package recipes

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

var findBugs = flag.Bool("find-bugs", false, "run TestBugs")

// With each client, a search of 100 cases must find each bug, and blame a fault for a missing receipt.
func TestBugs(t *testing.T) {
	if !*findBugs {
		t.Skip("four of the searches run in real time: pass -find-bugs -timeout 1h")
	}
	t.Parallel()
	found := regexp.MustCompile(
		`faultgen: case \d+ .* "at-least-once payments receipts" does not hold\s+Case: .*optional`)
	for _, client := range []string{"Franz", "KafkaGo", "Sarama"} {
		for _, bug := range []string{"noflush", "acks1"} {
			t.Run(client+"/"+bug, func(t *testing.T) {
				t.Parallel()
				cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSearch"+client+"$", "-bug="+bug,
					"-test.timeout=15m")
				cmd.Env = append(os.Environ(), ht.ArtifactsEnv+"="+t.TempDir())
				out, err := cmd.CombinedOutput()
				if err == nil || !found.Match(out) {
					t.Fatalf("got the error %v and this output, want a missing receipt:\n%s", err, out)
				}
				t.Logf("%s", found.Find(out))
			})
		}
	}
}

// sarama and kafka-go back off for seconds after an error, so the first read of a group must meet none.
func TestFirstGroupRead(t *testing.T) {
	for name, relay := range map[string]func(context.Context, *ht.Process) error{
		"Franz": franzRelay, "KafkaGo": kafkaGoRelay, "Sarama": saramaRelay,
	} {
		t.Run(name, func(t *testing.T) {
			c := ht.New(t, relayCluster)
			retry(t, func() error { return franzPublisher(t, c)(nil, []byte("payment")) })
			c.Run("relay", relay)
			c.Require(t, time.Minute, ht.AtLeastOnce("payments", "receipts"))
			for _, e := range c.Timeline().Entries {
				switch e.Kind {
				case ht.EntryError:
					t.Errorf("%s %s, want no error", e.Client, e.Text)
				case ht.EntryFetch:
					t.Logf("after %s, %s %s", e.At, e.Client, e.Text)
				}
			}
		})
	}
}
