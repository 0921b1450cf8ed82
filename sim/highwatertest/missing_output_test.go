package highwatertest_test

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestTimeline_MarksWhatExplainsAMissingOutput(t *testing.T) {
	output := ht.Leader("out", 0)
	for name, test := range map[string]struct {
		fault         ht.Fault
		option        kgo.Opt
		marked, plain []string
	}{
		"lost write": {
			ht.Partition(output), kgo.RequiredAcks(kgo.LeaderAck()),
			[]string{`relay +writes out-0 at 1: "b", with acks=1`, `broker . loses out-0 at 1`},
			[]string{`relay +fetches in-0 at 1`, `relay +writes out-0 at 0`},
		},
		"no write": {
			ht.PartitionClients(output), kgo.RecordDeliveryTimeout(2 * time.Second),
			[]string{`relay +gives up waiting for broker .`, `relay +fetches in-0 at 1`}, nil,
		},
	} {
		bubble(t, name, func(t *testing.T) {
			c := ht.New(t, ht.Config{Topics: map[string]int{"in": 1, "out": 1}})
			source := newClient(t, c)
			reader := newClient(t, c, kgo.ClientID("relay"), kgo.ConsumeTopics("in"))
			writer := newClient(t, c, kgo.ClientID("relay"), kgo.DisableIdempotentWrite(), test.option)
			for _, value := range []string{"a", "b"} {
				must(0, source.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Value: []byte(value)}).FirstErr())
				must(0, reader.PollRecords(t.Context(), 1).Err())
				if value == "b" && name == "no write" { // A request on an open connection would arrive in the end.
					c.Inject(ht.Disconnect(ht.Client("relay")))
				}
				time.Sleep(time.Second)
				if value == "b" {
					c.Inject(test.fault.For(time.Minute))
					time.Sleep(10 * time.Millisecond)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
				writer.ProduceSync(ctx, &kgo.Record{Topic: "out", Value: []byte(value)}) // The relay ignores errors.
				cancel()
			}
			writer.Close()
			c.Require(t, 2*time.Minute, ht.FaultsEnded())
			time.Sleep(10 * time.Second)
			if c.Check(ht.AtLeastOnce("in", "out")) == nil {
				t.Fatalf("the output is not missing:\n%s", c.Timeline().Text(0))
			}
			text := c.Timeline().Text(0)
			for mark, patterns := range map[string][]string{">": test.marked, " ": test.plain} {
				for _, pattern := range patterns {
					if !regexp.MustCompile("(?m)^" + mark + ".*" + pattern).MatchString(text) {
						t.Errorf("no line starts with %q and has %q:\n%s", mark, pattern, text)
					}
				}
			}
		})
	}
}
