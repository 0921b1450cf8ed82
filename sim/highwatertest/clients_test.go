package highwatertest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func stored(c *ht.Cluster) int { return len(must(c.Records("orders"))) }

// timed returns the virtual time that f takes.
func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestClientFaults_AffectOnlyTheirTarget(t *testing.T) {
	victim := ht.Client("victim*")
	for _, tc := range []struct {
		fault    ht.Fault
		min, max time.Duration // of two records
	}{
		{ht.Isolate(victim).For(3 * time.Second), 3 * time.Second, 4 * time.Second},
		{ht.Pause(victim).For(3 * time.Second), 3 * time.Second, 4 * time.Second},
		{ht.Disconnect(victim).For(3 * time.Second), 3 * time.Second, 15 * time.Second},
		{ht.Latency(victim, time.Second), 4 * time.Second, 5 * time.Second},
		{ht.Throttle(victim, time.Second), time.Second, 2 * time.Second},
	} {
		bubble(t, tc.fault.String(), func(t *testing.T) {
			c := ht.New(t, orders)
			slow, other := newClient(t, c, kgo.ClientID("victim-1"), kgo.AlwaysRetryEOF()), newClient(t, c)
			produce(slow, 1)
			c.Inject(tc.fault)
			if d := timed(func() { produce(other, 1) }); d > time.Second/10 {
				t.Errorf("the other client took %s", d)
			}
			if d := timed(func() { produce(slow, 1); produce(slow, 1) }); d < tc.min-time.Second/10 || d > tc.max {
				t.Errorf("the target took %s, want %s to %s", d, tc.min, tc.max)
			}
			if n := stored(c); n != 4 {
				t.Errorf("got %d records, want 4", n)
			}
		})
	}
}

// An isolated client gives up on a request, which still arrives later. A paused one notices nothing.
func TestIsolateAndPause_DifferInTimeouts(t *testing.T) {
	target := ht.Client("kgo")
	for fault, wantErr := range map[ht.Fault]bool{ht.Isolate(target): true, ht.Pause(target): false} {
		bubble(t, fault.String(), func(t *testing.T) {
			c := ht.New(t, orders)
			client := newClient(t, c, kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(5*time.Second))
			c.Inject(fault.On(ht.Response(kmsg.Produce)).For(time.Minute))
			done := make(chan struct{})
			client.Produce(t.Context(), &kgo.Record{}, func(*kgo.Record, error) { close(done) })
			time.Sleep(50 * time.Second)
			select {
			case <-done:
				if !wantErr {
					t.Error("the request ended during the pause")
				}
			default:
				if wantErr {
					t.Error("the request did not time out")
				}
			}
			<-done
		})
	}
}

func TestIsolate_DeliversRequestsOfClosedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		client := newClient(t, c)
		c.Inject(ht.Isolate(ht.Client("kgo")).On(ht.Request(kmsg.Produce)))
		client.Produce(t.Context(), &kgo.Record{}, nil)
		time.Sleep(time.Second)
		client.Close()
		time.Sleep(time.Second)
		before := stored(c)
		c.Inject(ht.Heal())
		time.Sleep(time.Second)
		if after := stored(c); before != 0 || after != 1 {
			t.Errorf("got %d records during the fault and %d after it, want 0 and 1", before, after)
		}
	})
}

func TestRun_KillsAtTheChosenRequest(t *testing.T) {
	for trigger, want := range map[ht.Trigger]string{
		ht.Request(kmsg.Produce): "1:0 1:1 2:0 2:1 2:2 2:3", ht.Response(kmsg.Produce): "1:0 1:1 1:2 2:0 2:1 2:2 2:3",
	} {
		bubble(t, trigger.String(), func(t *testing.T) {
			c, process := ht.New(t, orders), 0
			c.Inject(ht.Kill(ht.Client("app")).On(trigger).Nth(3).For(time.Second))
			app := c.Run("app", func(ctx context.Context, p *ht.Process) error {
				process++
				id, client := process, must(kgo.NewClient(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial)))
				defer client.Close()
				defer context.AfterFunc(ctx, client.Close)()
				for i := range 4 {
					r := &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, "%d:%d", id, i)}
					if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
						return err
					}
				}
				return nil
			})
			<-app.Done()
			var got []string
			for _, r := range must(c.Records("orders")) {
				got = append(got, string(r.Value))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %v, want %s", got, want)
			}
		})
	}
}

func TestRun_RestartsAfterErrorAndReportsPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, calls := must(ht.Start(ht.Config{Brokers: 1})), 0
		<-c.Run("app", func(context.Context, *ht.Process) error {
			calls++
			if calls == 3 {
				panic("third")
			}
			return errors.New("failed")
		}).Done()
		c.Run("stopped", func(ctx context.Context, _ *ht.Process) error { <-ctx.Done(); return ctx.Err() }).Stop()
		if err := c.Close(); calls != 3 || err == nil || !strings.Contains(err.Error(), "app panicked: third") {
			t.Errorf("after %d calls, Close returned %v", calls, err)
		}
	})
}

// Each error must reach the client, and ErrorCodes must say whether the record was stored.
func TestReturnError_IsTruthfulForProduce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		for _, code := range ht.ErrorCodes(kmsg.Produce) {
			client := newClient(t, c, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
			before, logged := stored(c), len(c.Timeline().Entries)
			c.Inject(ht.ReturnError(kmsg.Produce, code.Name).For(time.Minute))
			err := client.ProduceSync(t.Context(), &kgo.Record{}).FirstErr()
			c.Inject(ht.Heal())
			// franz-go has an older name for one error, and does not report those that leave the outcome open.
			name := strings.Replace(code.Name, "OR_FOLLOWER", "FOR_PARTITION", 1)
			if err == nil || !code.TakesEffect && !strings.HasPrefix(err.Error(), name+":") {
				t.Errorf("%s: the client got %v", code.Name, err)
			}
			if (stored(c) > before) != code.TakesEffect {
				t.Errorf("%+v: the records went from %d to %d", code, before, stored(c))
			}
			if !slices.ContainsFunc(c.Timeline().Entries[logged:], func(e ht.Entry) bool {
				return e.Kind == ht.EntryError && strings.Contains(e.Text, "took effect") == code.TakesEffect &&
					strings.Contains(e.Text, `for Produce of "`)
			}) {
				t.Errorf("%+v: the timeline is\n%s", code, c.Timeline().Text(0))
			}
		}
	})
}

func TestReturnError_SkipsRequestsThatCannotFailSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		c.Inject(ht.ReturnError(kmsg.Produce, "NOT_ENOUGH_REPLICAS").Nth(2))
		produce(newClient(t, c, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())), 1)
		client := newClient(t, c)
		produce(client, 1)
		if s := c.Faults()[0]; s.State != ht.Pending || !strings.Contains(s.Reason, "was number 1") {
			t.Errorf("after one request with acks=all, the fault is %+v", s)
		}
		produce(client, 1)
		if s := c.Faults()[0]; s.State != ht.Ended {
			t.Errorf("after two, the fault is %+v", s)
		}
	})
}

func TestMaintenance_MovesLeadersWithoutLoss(t *testing.T) {
	for _, fault := range []ht.Fault{ht.MoveLeader(leader), ht.Restart(ht.AllBrokers())} {
		bubble(t, fault.String(), func(t *testing.T) {
			c := ht.New(t, orders)
			client, leaders := newClient(t, c, kgo.AlwaysRetryEOF()), map[int]bool{must(c.Find(leader))[0]: true}
			down, sent := map[int]bool{}, 0
			c.Inject(fault)
			for ; c.Faults()[0].State != ht.Ended && sent < 200; sent++ {
				client.Produce(t.Context(), &kgo.Record{}, nil)
				time.Sleep(200 * time.Millisecond)
				leaders[must(c.Find(leader))[0]] = true
				up := must(c.Find(ht.AllBrokers()))
				if len(up) < 2 {
					t.Fatalf("only brokers %v are running", up)
				}
				for id := range 3 {
					if !slices.Contains(up, id) {
						down[id] = true
					}
				}
			}
			must(0, client.Flush(t.Context()))
			c.Close() // for the final checks; New reports the result
			want := map[bool]int{false: 3}[fault == ht.MoveLeader(leader)]
			if len(leaders) < 2 || len(down) != want || stored(c) != sent {
				t.Errorf("leaders %v, stopped brokers %v, %d of %d records", leaders, down, stored(c), sent)
			}
		})
	}
}

func TestValidate_ListsTheClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := must(ht.Start(orders))
		produce(newClient(t, c, kgo.ClientID("shop")), 1)
		typo := ht.Isolate(ht.Client("shpo")).Optional()
		if err := c.Validate(typo); !errors.Is(err, ht.ErrUnknownClient) || !strings.Contains(err.Error(), "of shop") {
			t.Errorf("Validate returned %v", err)
		}
		c.Inject(typo, ht.Kill(ht.Client("shop")), ht.Pause(leader).On(ht.Response(kmsg.EndTxn)))
		err := c.Close()
		for _, want := range []string{"use one of shop", "not started by Cluster.Run", "there was no EndTxn response"} {
			if !errors.Is(err, ht.ErrNotFired) || !strings.Contains(err.Error(), want) {
				t.Errorf("Close returned %v, want %q", err, want)
			}
		}
	})
}

func TestAssertions(t *testing.T) {
	for _, tc := range []struct{ assertion, output, want string }{
		{"exactly-once in out", "b=2 a=1 a=3", ""},
		{"exactly-once in out", "a=1 b=2", `in has "3" once (in-0 at 2 by kgo), and out has no "3"`},
		{"exactly-once in out", "a=1 b=2 a=3 a=1", `out has "1" 2 times (out-0 at 0 by kgo, out-0 at 3 by kgo)`},
		{"exactly-once in out", "a=1 b=2 a=3 a=4", `in has no "4"`},
		{"exactly-once in out by=key", "a=x b=y a=x", `have the identity "a"`},
		{"at-least-once in out by=key", "a=x b=y", `have the identity "a"`},
		{"order-per-key in out", "", "no two records"},
		{"order-per-key in out", "a=1 b=2", "no two records"},
		{"no-open-transactions", "", "no transaction has written"},
		{"exactly-once in out by=header:id", "x=1 x=2 x=3", ""},
		{"exactly-once in out by=header:id", "x=1 x=2", `no "3"`},
		{"exactly-once out in", "", "out has no records"},
		{"at-least-once in out", "a=1 b=2 a=1 a=3", ""},
		{"at-least-once in out", "a=1", `"2" (in-0 at 1 by kgo) is missing from out; likewise 1 more`},
		{"order-per-key in out", "b=2 a=1 a=3 a=1", ""},
		{"order-per-key in out", "a=3 a=1", `in has "1" before "3"`},
		{"no-duplicates in", "", ""},
		{"no-duplicates in by=key", "", `in has "a" 2 times`},
		{"no-duplicates typo", "", "use one of in, out"},
	} {
		bubble(t, tc.assertion, func(t *testing.T) {
			c := ht.New(t, ht.Config{Brokers: 1, Topics: map[string]int{"in": 1, "out": 1}})
			client := newClient(t, c)
			for topic, records := range map[string]string{"in": "a=1 b=2 a=3", "out": tc.output} {
				for _, r := range strings.Fields(records) {
					key, value, _ := strings.Cut(r, "=")
					must(client.ProduceSync(t.Context(), &kgo.Record{
						Topic: topic, Key: []byte(key), Value: []byte(value),
						Headers: []kgo.RecordHeader{{Key: "id", Value: []byte(value)}},
					}).First())
				}
			}
			a := must(ht.ParseAssertion(tc.assertion))
			err := c.Check(a)
			if a.String() != tc.assertion || (err == nil) != (tc.want == "") ||
				!strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("%s with %q: got %v, want %q", a, tc.output, err, tc.want)
			}
		})
	}
	for text, want := range map[string]string{
		"": "use one of exactly-once", "exactly-once in": "INPUT OUTPUT", "caught-up g": "TOPIC...",
		"no-duplicates t by=x": "header:NAME", "faults-ended by=key": "no identity",
		"order-per-key a b by=key": "header", "at-least-once a a": "with itself",
	} {
		if _, err := ht.ParseAssertion(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestAwait_WaitsForOffsetsAndFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		client := newClient(t, c)
		produce(client, 1)
		produce(client, 1)
		for offset := range int64(3) {
			must(0, kadm.NewClient(client).CommitAllOffsets(t.Context(), "g",
				kadm.OffsetsList{{Topic: "orders", At: offset}}.Offsets()))
			if err := c.Check(ht.CaughtUp("g", "orders")); (err == nil) != (offset == 2) {
				t.Errorf("at offset %d: %v", offset, err)
			}
		}
		c.Inject(ht.Kill(ht.AllBrokers()).After(time.Second).For(time.Second))
		d := timed(func() { c.Require(t, time.Minute, ht.FaultsEnded(), ht.CaughtUp("g", "orders")) })
		if d.Round(time.Second) != 4*time.Second {
			t.Errorf("Require took %s, want 4s", d)
		}
	})
}

// failing is a test that has failed, and keeps its log.
type failing struct {
	*testing.T
	log string
}

func (f *failing) Failed() bool                      { return true }
func (f *failing) Logf(format string, args ...any)   { f.log += fmt.Sprintf(format+"\n", args...) }
func (f *failing) Fatalf(format string, args ...any) { f.Logf(format, args...) }

func TestNew_ExplainsAFailure(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(ht.ArtifactsEnv, dir)
	var f failing
	synctest.Test(t, func(t *testing.T) {
		f.T = t
		c := ht.New(&f, orders)
		client := newClient(t, c, kgo.DisableIdempotentWrite())
		c.Inject(ht.DropResponse(kmsg.Produce).Nth(30), ht.Kill(leader).On(ht.Rebalance("g")))
		for size := range 100 {
			produce(client, size)
		}
		c.Require(&f, 0, ht.NoDuplicates("orders"))
	})
	for _, want := range []string{
		`fired "drop-response Produce nth=30"`, "loses its connection before the Produce response", " more)",
		"writes orders-0 at 29", "writes orders-0 at 30", "without idempotence", `on=rebalance:g" did not fire`,
		"/sim/highwatertest -count=1 -run '^TestNew_ExplainsAFailure$'", dir,
	} {
		if !strings.Contains(f.log, want) {
			t.Errorf("the log lacks %q", want)
		}
	}
	page := must(os.ReadFile(dir + "/highwatertest-TestNew_ExplainsAFailure.html"))
	if !strings.Contains(string(page), "Repeat: go test") {
		t.Error("the page lacks the command that repeats the test")
	}
	if t.Failed() || strings.Count(f.log, "\n") > 70 || !strings.Contains(string(page), "writes orders-0 at 99") {
		t.Errorf("the log is too long, or the page is incomplete:\n%s", f.log)
	}
}

func TestTimeline_IsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Brokers: 1})
		for i := range 10_005 {
			c.Logf("%d", i)
		}
		if got := c.Timeline(); len(got.Entries) != 10_000 || got.Dropped != 5 || got.Entries[0].Text != "5" {
			t.Errorf("got %d entries from %q, and %d dropped", len(got.Entries), got.Entries[0].Text, got.Dropped)
		}
	})
}

func TestTimeline_KeepsARepeatedSideEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Brokers: 1})
		for i := range 300 {
			c.Logf("charges order %d.", i)
			if i == 150 {
				c.Logf("charges order 70.")
			}
		}
		if text := c.Timeline().Text(50); strings.Count(text, "order 70.") != 2 {
			t.Errorf("the short timeline lacks a charge of order 70:\n%s", text)
		}
	})
}
