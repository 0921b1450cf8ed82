//go:build synctests

package highwatertest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

var inAndOut = ht.Config{Brokers: 1, Topics: map[string]int{"orders": 1, "out": 1}}

func TestAssertions_WithRepeatedValues(t *testing.T) {
	for _, tc := range []struct{ assertion, input, output, want string }{
		{"order-per-key orders out", "on off on", "on off on", "<nil>"},
		{"order-per-key orders out", "on off on", "on on off on off on", "<nil>"},
		{"order-per-key orders out", "on off on", "on off", "<nil>"},
		{"order-per-key orders out", "on off on", "on on off", `has "on" after "off"`},
		{"order-per-key orders out", "on on off", "on off on", `has "off" after "on"`},
		{"exactly-once orders out", "x/1 x/2", "x/1 x/1", `have the identity "x"`},
		{"at-least-once orders out by=key", "x/1 x/2", "x/1 x/1", `have the identity "k"`},
		{"exactly-once orders out by=header:id", "x/1 x/2", "x/1 x/2", "<nil>"},
	} {
		bubble(t, tc.assertion, func(t *testing.T) {
			c := ht.New(t, inAndOut)
			client := newClient(t, c)
			for topic, records := range map[string]string{"orders": tc.input, "out": tc.output} {
				for r := range strings.FieldsSeq(records) {
					value, id, _ := strings.Cut(r, "/")
					must(client.ProduceSync(t.Context(), &kgo.Record{
						Topic: topic, Key: []byte("k"), Value: []byte(value),
						Headers: []kgo.RecordHeader{{Key: "id", Value: []byte(id)}},
					}).First())
				}
			}
			if err := c.Check(must(ht.ParseAssertion(tc.assertion))); !strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("%q became %q: got %v, want %q", tc.input, tc.output, err, tc.want)
			}
		})
	}
}

// The relay dies between its last output and its commit. Its successor gets that input only after a session timeout.
func TestExactlyOnce_WaitsForUncommittedInput(t *testing.T) {
	once, unique := ht.ExactlyOnce("orders", "out"), ht.NoDuplicates("out")
	for name, tc := range map[string]struct {
		assertion             ht.Assertion
		deduplicates, commits bool
		timeout, within       time.Duration
		want                  string
	}{
		"duplicate":              {once, false, true, time.Hour, time.Minute, "2 times"},
		"duplicate in one topic": {unique, false, true, time.Hour, time.Minute, "2 times"},
		"correct in one topic":   {unique, true, true, time.Hour, time.Minute, "<nil>"},
		"correct":                {once, true, true, time.Hour, time.Minute, "<nil>"},
		"never commits":          {once, true, false, time.Hour, 3 * time.Minute, "<nil>"},
		"short timeout":          {once, false, true, 10 * time.Second, time.Minute, "may still be repeated"},
	} {
		bubble(t, name, func(t *testing.T) {
			c := ht.New(t, inAndOut)
			produce(newClient(t, c), 1)
			c.Inject(ht.Kill(ht.Client("relay")).On(ht.Response(kmsg.Produce)).For(time.Second))
			c.Run("relay", func(ctx context.Context, p *ht.Process) error {
				client := must(kgo.NewClient(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial),
					kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()))
				defer client.Close()
				for _, r := range client.PollFetches(ctx).Records() {
					if !tc.deduplicates || len(must(c.Records("out"))) == 0 {
						client.Produce(ctx, &kgo.Record{Topic: "out", Value: r.Value}, nil)
					}
				}
				if err := client.Flush(ctx); err != nil || !tc.commits {
					return err
				}
				return client.CommitUncommittedOffsets(ctx)
			})
			ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
			defer cancel()
			began := time.Now()
			err := c.Await(ctx, ht.FaultsEnded(), tc.assertion)
			if took := time.Since(began); !strings.Contains(fmt.Sprint(err), tc.want) || took > tc.within {
				t.Errorf("got %v after %s, want %q within %s", err, took, tc.want, tc.within)
			}
		})
	}
}

// A relay without a group is slow to start, and then reads its input from the beginning.
func TestExactlyOnce_WaitsForAnApplicationWithoutAGroup(t *testing.T) {
	bubble(t, "duplicate", func(t *testing.T) {
		c := ht.New(t, inAndOut)
		produce(newClient(t, c), 1)
		c.Inject(ht.Kill(ht.Client("relay")).On(ht.Response(kmsg.Produce)).For(time.Second))
		c.Run("relay", func(ctx context.Context, p *ht.Process) error {
			time.Sleep(10 * time.Second)
			client := must(kgo.NewClient(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial),
				kgo.ConsumeTopics("orders")))
			defer client.Close()
			for _, r := range client.PollFetches(ctx).Records() {
				client.Produce(ctx, &kgo.Record{Topic: "out", Value: r.Value}, nil)
			}
			return client.Flush(ctx)
		})
		err := c.Await(t.Context(), ht.FaultsEnded(), ht.ExactlyOnce("orders", "out"))
		if !strings.Contains(fmt.Sprint(err), "2 times") {
			t.Errorf("got %v, want a duplicate", err)
		}
	})
}
