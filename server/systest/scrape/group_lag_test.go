package scrape

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The coordinator reports the lag of groups without members, also in partitions that other brokers lead.
func TestGroupLag(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " brokers"), func(t *testing.T) {
			t.Parallel()
			testGroupLag(t, startLagBrokers(t, n))
		})
	}
}

func startLagBrokers(t *testing.T, n int) (brokers []*harness) {
	const properties = "offsets.topic.num.partitions=1\ngroup.lag.interval.ms=100\ngroup.lag.max.series=2\n"
	file := process.ConfigFile(t, properties)
	if n == 1 {
		h := newHarness(t, "--config", file)
		h.Start(t)
		return []*harness{h}
	}
	http := strings.Replace(process.FreeAddress(t), "127.0.0.1", "127.0.0.{id}", 1)
	for i, b := range process.Cluster(t, highwater, process.DataDirs(t, n), process.Direct,
		"--config", file, "--http", http) {
		brokers = append(brokers, &harness{b, strings.Replace(http, "{id}", fmt.Sprint(i+1), 1)})
	}
	return brokers
}

func testGroupLag(t *testing.T, brokers []*harness) {
	ctx := t.Context()
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers[0].Address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(ctx, 3, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for i := range int32(6) { // offset 0 is up to 6 hours old, and offset 1 up to 3 hours
		r := &kgo.Record{Topic: "t", Partition: i % 3, Timestamp: time.Now().Add(time.Duration(i-6) * time.Hour)}
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	reset := func(offset int64, names ...string) {
		o := groups.ResetOptions{To: groups.Target{Offset: offset}, Topics: kadm.TopicsSet{"t": nil}}
		for _, r := range groups.Reset(ctx, cl, names, o) {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	}
	// await waits for the sums over all brokers, with the time lag in whole hours.
	await := func(want string) {
		t.Helper()
		short := strings.NewReplacer(`{group="`, "-", `",topic="t"}`, "", "seconds", "hours", "_groups", "")
		target.Eventually(t, time.Minute, func() error {
			got := map[string]int{}
			for _, h := range brokers {
				for name, v := range h.scrape(t) {
					if name, ok := strings.CutPrefix(name, "highwater_group_lag_"); ok {
						if strings.HasPrefix(name, "seconds") {
							v /= 3600
						}
						got[short.Replace(name)] += int(v)
					}
				}
			}
			return target.Expect(fmt.Sprint(got) == "map[failed:0 "+want+"]", "got %v, want %s", got, want)
		})
	}
	reset(0, "b", "c", "d", strings.Repeat("a", 256), "a\xff")
	await("hours-b:6 hours-c:6 incomplete:3 offsets-b:6 offsets-c:6")
	reset(1, "c")
	reset(groups.End, "d")
	groups.Delete(ctx, cl, []string{"b"}, false)
	await("hours-c:3 hours-d:0 incomplete:2 offsets-c:3 offsets-d:0")
	if len(brokers) == 1 {
		return
	}

	// The sum over the remaining partitions would understate the lag.
	topics, err := adm.ListTopics(ctx, "t")
	if err != nil {
		t.Fatal(err)
	}
	leader := topics["t"].Partitions[0].Leader - 1
	brokers[leader].Kill(t)
	brokers = append(brokers[:leader], brokers[leader+1:]...)
	await("incomplete:4")
}

// The case is that of https://github.com/redpanda-data/redpanda/issues/23054: each start of an application leaves a
// group behind.
func TestGroupLag_KeepsTheGroupsThatMatter(t *testing.T) {
	t.Parallel()
	h := newHarness(t, "--config", process.ConfigFile(t, "offsets.topic.num.partitions=1", "group.lag.interval.ms=100",
		"group.lag.max.series=4", "group.initial.rebalance.delay.ms=0"))
	h.Start(t)
	connect := func(opts ...kgo.Opt) *kgo.Client {
		cl := target.Value(kgo.NewClient(append(opts, kgo.SeedBrokers(h.Address))...))
		t.Cleanup(cl.Close)
		return cl
	}
	adm, topics := kadm.NewClient(connect()), []string{"t0", "t1", "t2", "t3", "t4"}
	target.Value(adm.CreateTopics(t.Context(), 1, 1, nil, topics...))
	commit := func(group string, n int) {
		var offsets kadm.Offsets
		for _, topic := range topics[:n] {
			offsets.AddOffset(topic, 0, 0, -1)
		}
		target.Must(t, adm.CommitAllOffsets(t.Context(), group, offsets))
	}
	await := func(want ...string) {
		t.Helper()
		target.Eventually(t, time.Minute, func() error {
			series := h.scrape(t)
			for _, group := range want {
				if _, ok := series[`highwater_group_lag_offsets{group="`+group+`",topic="t0"}`]; !ok {
					return fmt.Errorf("the group %s has no lag series, want one for each of %v", group, want)
				}
			}
			return nil
		})
	}
	commit("a-too-large", 5)
	commit("b-takes-all", 4)
	commit("shop", 1)
	await("shop")

	member := connect(kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("t0"), kgo.DisableAutoCommit())
	target.Until(t, time.Minute, "the member to join", func() bool {
		_, generation := member.GroupMetadata()
		return generation > 0
	})
	for i := range 20 {
		commit(fmt.Sprintf("c-abandoned-%02d", i), 1)
	}
	await("shop", "c-abandoned-02")

	member.Close()
	commit("c-abandoned", 1)
	await("shop", "c-abandoned")
}
