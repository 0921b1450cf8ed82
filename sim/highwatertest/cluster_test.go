package highwatertest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

var (
	orders = ht.Config{Topics: map[string]int{"orders": 1}}
	leader = ht.Leader("orders", 0)
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newClient(t ht.TB, c *ht.Cluster, opts ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append(opts, kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial),
		kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()))...))
	t.Cleanup(client.Close)
	return client
}

func produce(client *kgo.Client, size int) int64 {
	return must(client.ProduceSync(context.Background(), kgo.SliceRecord(make([]byte, size))).First()).Offset
}

func bubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

// ping reports how a broker responds to an ApiVersions request.
func ping(c *ht.Cluster, id int) error {
	conn, err := c.Dial(context.Background(), "tcp", c.Addrs()[id])
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
	_, err = conn.Read(make([]byte, 1))
	return err
}

func TestFaults_TakeEffectAndHeal(t *testing.T) {
	for _, tc := range []struct {
		fault ht.Fault
		ping  error
		moves bool
	}{
		{ht.Kill(leader), syscall.ECONNREFUSED, true},
		{ht.PowerLoss(leader), syscall.ECONNREFUSED, true},
		{ht.Wipe(leader), syscall.ECONNREFUSED, true},
		{ht.Pause(leader), os.ErrDeadlineExceeded, true},
		{ht.Partition(leader), nil, true},
		{ht.PartitionClients(leader), os.ErrDeadlineExceeded, false},
		{ht.Kill(ht.Follower("orders", 0)), nil, false},
		{ht.PowerLoss(ht.AllBrokers()), syscall.ECONNREFUSED, true},
		{ht.Corrupt(ht.Follower("orders", 0)), nil, false},
	} {
		bubble(t, tc.fault.String(), func(t *testing.T) {
			c := ht.New(t, orders)
			client, before := newClient(t, c), must(c.Find(leader))
			produce(client, 20_000)
			c.Inject(tc.fault)
			time.Sleep(11 * time.Second)
			if err := ping(c, before[0]); !errors.Is(err, tc.ping) {
				t.Errorf("during the fault, a request got %v, want %v", err, tc.ping)
			}
			if after, _ := c.Find(leader); slices.Equal(before, after) == tc.moves {
				t.Errorf("the leader went from %v to %v", before, after)
			}
			c.Inject(ht.Heal())
			if err := ping(c, before[0]); err != nil {
				t.Errorf("after Heal, a request got %v", err)
			}
			if offset := produce(client, 1); offset != 1 {
				t.Errorf("the second record has offset %d", offset)
			}
			c.Close() // for the final checks; New reports the result
		})
	}
}

func TestSeed_RepeatsClusterAndSchedule(t *testing.T) {
	run := func(seed uint64) (log string) {
		synctest.Test(t, func(t *testing.T) {
			cfg := orders
			cfg.Seed, cfg.OnEvent = seed, func(e ht.Event) { log += fmt.Sprintln(e) }
			c := ht.New(t, cfg)
			c.Inject(ht.Kill(ht.Controller()).After(time.Second).For(2 * time.Second))
			m := must(kadm.NewClient(newClient(t, c)).Metadata(t.Context()))
			time.Sleep(4 * time.Second)
			c.Close()
			log += fmt.Sprintln(m.Cluster, m.Topics)
		})
		return log
	}
	a, b, other := run(1), run(1), run(2)
	if a != b || a == other || !strings.Contains(a, "1.000s fired") || !strings.Contains(a, "3.000s ended") {
		t.Errorf("seed 1:\n%sseed 1 again:\n%sseed 2:\n%s", a, b, other)
	}
}

// Neither the brokers' limits nor the checkers may object to what a real cluster allows.
func TestCluster_AcceptsLargeRecordsAndDeletions(t *testing.T) {
	for _, brokers := range []int{1, 2, 5} {
		bubble(t, fmt.Sprint(brokers), func(t *testing.T) {
			c := ht.New(t, ht.Config{Brokers: brokers, Topics: orders.Topics})
			client := newClient(t, c, kgo.ProducerBatchMaxBytes(1<<20+12))
			admin, ctx := kadm.NewClient(client), t.Context()
			produce(client, 1<<20-100)
			produce(client, 1<<20-100)
			reader := newClient(t, c, kgo.ConsumeTopics("orders"))
			if r := reader.PollFetches(ctx).Records()[0]; !bytes.Equal(r.Value, make([]byte, 1<<20-100)) {
				t.Error("the record changed")
			}
			offsets := kadm.OffsetsList{{Topic: "orders", At: 1}}.Offsets()
			err := errors.Join(admin.CommitAllOffsets(ctx, "g", offsets), must(admin.DeleteGroup(ctx, "g")).Err,
				must(admin.DeleteRecords(ctx, offsets)).Error(), must(admin.CreateTopic(ctx, 1, -1, nil, "t")).Err,
				client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(), admin.CommitAllOffsets(ctx, "h",
					kadm.OffsetsList{{Topic: "t", At: 1}}.Offsets()),
				must(admin.DeleteTopic(ctx, "t")).Err, must(admin.CreateTopic(ctx, 1, -1, nil, "t")).Err)
			if err := errors.Join(err, c.Close()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestConn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Brokers: 1})
		dial := func() net.Conn { return must(c.Dial(t.Context(), "tcp", c.Addrs()[0])) }
		read := func(conn net.Conn, want error) {
			t.Helper()
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, want) {
				t.Errorf("Read returned %v, want %v", err, want)
			}
		}
		for _, garbage := range []string{"GET / HTTP/1.1\r\n", "\x00\x00\x00\x0a0123456789"} {
			conn := dial()
			io.WriteString(conn, garbage)
			read(conn, io.EOF)
		}
		conn := dial()
		time.AfterFunc(time.Second, func() { conn.SetReadDeadline(time.Now()) })
		read(conn, os.ErrDeadlineExceeded)

		c.Inject(ht.Pause(ht.Broker(0)))
		conn.SetDeadline(time.Now().Add(time.Second))
		if n, err := conn.Write(make([]byte, 3<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a paused broker took %d bytes: %v", n, err)
		}
		conn.SetDeadline(time.Time{})
		time.AfterFunc(time.Second, func() { conn.Close() })
		read(conn, net.ErrClosed)

		time.AfterFunc(time.Second, func() { c.Close() })
		read(dial(), io.EOF)
	})
}

// recorder collects the errors of a test instead of failing it.
type recorder struct {
	*testing.T
	errors string
}

func (r *recorder) Fatalf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }
func (r *recorder) Errorf(format string, args ...any) { r.Fatalf(format, args...) }

func TestNew_FailsRapidCheck(t *testing.T) {
	t.Chdir(t.TempDir()) // for rapid's failure file
	r := &recorder{T: t}
	rapid.Check(r, func(t *rapid.T) { ht.New(t, ht.Config{Brokers: 1}).Inject(ht.Kill(leader)) })
	if !strings.Contains(r.errors, "failed after 0 tests") || !strings.Contains(r.errors, "never fired") {
		t.Errorf("rapid reported %q", r.errors)
	}
}

func TestNew_ReportsFaultsThatNeverFired(t *testing.T) {
	reasons := map[ht.Fault]string{
		{}:                                       "the fault is the zero value",
		ht.Kill(ht.Broker(3)):                    "there is no broker 3",
		ht.Kill(ht.Leader("orders", 1)):          "has no partition 1",
		ht.Kill(ht.Leader("typo", 0)).Optional(): "never existed",
		ht.Kill(ht.GroupCoordinator("typo")).Optional(): "never existed",
		ht.Kill(ht.GroupCoordinator("typo")):            "no client has used",
		ht.Kill(leader).After(time.Hour):                "closed before it was due",
		ht.DropResponse(kmsg.Heartbeat):                 "no Heartbeat response",
		ht.Corrupt(leader):                              "has not written 4 KiB",
		ht.Wipe(leader):                                 "could lose records",
	}
	var r recorder
	synctest.Test(t, func(t *testing.T) {
		r.T = t
		c := ht.New(&r, ht.Config{Topics: orders.Topics, BrokerConfigs: map[string]string{"min.insync.replicas": "1"}})
		must(kadm.NewClient(newClient(t, c)).FetchOffsets(t.Context(), "g"))
		time.Sleep(time.Second)
		for fault := range reasons {
			c.Inject(fault)
		}
		c.Inject(ht.DropResponse(kmsg.Fetch).Optional())
	})
	for fault, reason := range reasons {
		if !strings.Contains(r.errors, reason) {
			t.Errorf("%s was not reported with %q", fault, reason)
		}
	}
	if n := strings.Count(r.errors, "never fired"); n != len(reasons) {
		t.Errorf("got %d errors, want %d:\n%s", n, len(reasons), r.errors)
	}
}

func TestStart_RejectsBadConfig(t *testing.T) {
	for want, cfg := range map[string]ht.Config{
		"between 1 and 7": {Brokers: -1},
		"num.partitions":  {BrokerConfigs: map[string]string{"num.partition": "1"}},
		"0 partitions":    {Brokers: 1, Topics: map[string]int{"t": 0}},
		"create topic":    {Brokers: 1, Topics: map[string]int{"a b": 1}},
	} {
		if _, err := ht.Start(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", cfg, err, want)
		}
	}
}

func TestParseFault(t *testing.T) {
	worker := ht.Client("worker*")
	for _, f := range []ht.Fault{
		ht.Kill(worker).On(ht.Response(kmsg.EndTxn)).Nth(3), ht.Isolate(worker).On(ht.Rebalance("a:b")),
		ht.Disconnect(worker).On(ht.Request(kmsg.Fetch)).From("other"), ht.Latency(leader, time.Second),
		ht.Throttle(worker, time.Second), ht.Restart(ht.AllBrokers()), ht.MoveLeader(leader), ht.ForceRebalance("g"),
		ht.ReturnError(kmsg.Produce, "REQUEST_TIMED_OUT").Nth(2).From("worker"),
		ht.Kill(leader).After(time.Second).For(time.Minute).Optional(), ht.PowerLoss(ht.AllBrokers()), ht.Heal(),
		ht.Pause(ht.Controller()), ht.Partition(ht.TransactionCoordinator("a:b")), ht.Wipe(ht.Broker(2)),
		ht.PartitionClients(ht.GroupCoordinator("g")), ht.Corrupt(ht.Follower("t", 4)), ht.DropResponse(kmsg.EndTxn),
	} {
		if got, err := ht.ParseFault(f.String(), 3); got != f {
			t.Errorf("%s was parsed as %s: %v", f, got, err)
		}
	}
	for text, want := range map[string]string{
		"": "unknown kind", "kil all": "unknown kind", "kill": "unknown target", "kill leeder:t:0": "unknown target",
		"kill leader:t": "unknown target", "kill leader::0": "not a valid partition", "kill broker:3": "no broker 3",
		"drop-response Prodce": "unknown API", "heal at=1s": "option", "heal after=1s after=2s": "repeated",
		"heal after=1": "missing unit", "heal after=-1s": "between", "heal for=1s": "no duration", "wipe all": "single",
		"isolat client:a": "isolate, disconnect", "isolate all": "client:NAME", "wipe client:a": "needs a broker",
		"kill all on=request:Prodce": "OffsetFetch, ", "kill all on=x": "rebalance:GROUP", "kill all nth=2": "trigger",
		"kill all on=rebalance:": "empty", "drop-response Produce nth=0": "at least 1", "latency all": "such as 200ms",
		"drop-response Produce on=rebalance:g": "no trigger", "move-leader all": "needs a leader",
		"return-error EndTxn PRODUCER_FENCED": "use one of NOT_COORDINATOR", "force-rebalance": "empty",
		"return-error Metadata NOT_COORDINATOR": "use one of AddOffsetsToTxn", "restart all for=1s": "no duration",
	} {
		if _, err := ht.ParseFault(text, 3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestAssertions_FailIfTheyCompareNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Brokers: 1, Topics: map[string]int{"orders": 1, "out": 1, "empty": 1}})
		client, copied := newClient(t, c), ht.AtLeastOnce("orders", "out")
		write := func(topic string, key, value []byte) {
			must(client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: key, Value: value}).First())
		}
		expect := func(want string, assertions ...ht.Assertion) {
			t.Helper()
			if err := c.Check(assertions...); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %q", assertions, err, want)
			}
		}
		write("orders", nil, []byte("x"))
		write("out", nil, []byte("x"))
		expect("<nil>", copied)
		expect("nothing to check")
		expect("is nil", copied.By(nil))
		expect("without an identity", copied.ByHeader("typo"))
		expect("has a key", ht.OrderPerKey("orders", "out"))

		must(0, kadm.NewClient(client).CommitAllOffsets(t.Context(), "g",
			kadm.OffsetsList{{Topic: "orders", At: 1}}.Offsets()))
		expect("no records in empty", ht.CaughtUp("g", "empty"))
		expect("<nil>", ht.CaughtUp("g", "empty", "orders"))

		write("orders", nil, []byte("x"))
		expect(`orders has "x" 2 times`, copied)
		write("out", nil, []byte("x"))
		expect("<nil>", copied)

		write("orders", []byte("k"), nil)
		write("out", []byte("k"), []byte{})
		expect("null (orders-0 at 2 by kgo) is missing", copied)
		expect("without an identity", copied.ByKey())
	})
}

func TestDial_PlainClientRetriesItsFirstRequest(t *testing.T) {
	for _, f := range []ht.Fault{
		ht.DropResponse(kmsg.Metadata), ht.DropResponse(kmsg.InitProducerID), ht.DropResponse(kmsg.Produce),
		ht.Disconnect(ht.Client("kgo")).On(ht.Request(kmsg.Produce)).For(time.Minute),
		ht.Kill(ht.AllBrokers()).On(ht.Request(kmsg.InitProducerID)).For(time.Second),
	} {
		bubble(t, f.String(), func(t *testing.T) {
			c := ht.New(t, orders)
			c.Inject(f)
			if err := newClient(t, c).ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
				t.Errorf("got %v, want a successful retry", err)
			}
		})
	}
}

func TestConfig_FirstRebalanceIsNotDelayed(t *testing.T) {
	for want, configs := range map[time.Duration]map[string]string{
		0: nil, 2 * time.Second: {"group.initial.rebalance.delay.ms": "2000"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := newClient(t, ht.New(t, ht.Config{BrokerConfigs: configs}))
			join := &kmsg.JoinGroupRequest{
				Group: "g", InstanceID: new("a"), SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
				ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "test"}},
			}
			began := time.Now()
			code := must(join.RequestWith(t.Context(), client)).ErrorCode
			if got := time.Since(began); code != 0 || got.Round(time.Second) != want {
				t.Errorf("got the code %d after %s, want 0 after %s", code, got, want)
			}
		})
	}
}
