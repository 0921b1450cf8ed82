package verify

import (
	"context"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/internal/embedded"
)

// occasion is when, and to whom, the proxy tells a lie.
type occasion string

const (
	early        occasion = "early"         // to every client, from the start
	late         occasion = "late"          // to every client, from the call of Finish on
	toConsumer   occasion = "consumer"      // once, to a consumer that keeps up
	lateConsumer occasion = "late consumer" // once, to a consumer that has got nothing until the last round was closed
	secondRead   occasion = "second read"   // only when old records are read again
)

// shortLies are told at every test size.
var shortLies = []string{
	"value cut/early", "record skipped/late consumer", "resent batch stored/late", "end offset 0/early",
}

// inLastRound matches the lies for which only the last round is sure to give an opportunity.
var inLastRound = regexp.MustCompile(`^(sequence gap|txn abort|txn open) `)

func TestLies_AreReported(t *testing.T) {
	t.Parallel()
	b := embedded.Start(t, embedded.Config(t, nil))
	table := func(t *testing.T, short bool) {
		add := func(lies []lie, occasions ...occasion) {
			for _, l := range lies {
				for _, when := range occasions {
					if name := l.name + "/" + string(when); slices.Contains(shortLies, name) == short {
						t.Run(name, func(t *testing.T) { tellLie(t, b, l, when) })
					}
				}
			}
		}
		add(readLies(), early, toConsumer, lateConsumer, secondRead)
		add(otherLies(), early, late)
	}
	t.Run("few", func(t *testing.T) { table(t, true) })
	t.Run("rest", func(t *testing.T) {
		testsize.Require(t, testsize.Nightly, "needs more than 200 runs")
		table(t, false)
	})
}

func isConsumer(req kmsg.Request) bool {
	fetch, ok := req.(*kmsg.FetchRequest)
	return ok && fetch.MaxBytes > 1<<20
}

// starve keeps all records from the consumers until released is set.
func starve(released *atomic.Bool, next handler) handler {
	return func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
		if released.Load() || !isConsumer(req) {
			return next(req, forward)
		}
		time.Sleep(20 * time.Millisecond)
		resp := forward().(*kmsg.FetchResponse)
		for _, t := range resp.Topics {
			t.Partitions[0].RecordBatches = []byte{}
		}
		return resp
	}
}

// startThrough starts a run whose clients reach b through handle. They never time out, so they hear every lie.
func startThrough(t *testing.T, b *server.Broker, c Config, handle handler) *Run {
	c.Options = append(c.Options, startProxy(t, b.Addresses()[0], handle))
	c.RequestTimeout = embedded.Timeout
	r, err := Start(embedded.Context(t), c)
	embedded.Must(t, err)
	t.Cleanup(func() { r.Finish(t.Context()) })
	return r
}

func (r *Run) count(name comparison) int64 {
	r.results.mu.Lock()
	defer r.results.mu.Unlock()
	return r.results.comparisons[name]
}

func tellLie(t *testing.T, b *server.Broker, l lie, when occasion) {
	t.Parallel()
	var armed, released, told atomic.Bool
	released.Store(when != lateConsumer)
	lying := l.handler(func(req kmsg.Request) bool {
		switch {
		case !armed.Load(), when == secondRead && isConsumer(req):
			return false
		case when == toConsumer, when == lateConsumer:
			return isConsumer(req) && !told.Swap(true)
		}
		told.Store(true)
		return true
	})
	handle := starve(&released, lying)
	if when == secondRead {
		handle = onSecondReads(&armed, lying)
	}
	c := testConfig(t, b)
	c.NoTransactions, c.NoOffsets = !strings.HasPrefix(l.name, "txn "), !strings.HasPrefix(l.name, "group ")
	r := startThrough(t, b, c, handle)
	if when != early && when != toConsumer {
		await(t, r, func(n Totals) bool {
			return n.Records >= 60 && r.count(resentBatches) >= 4 && (c.NoTransactions || n.Transactions >= 20)
		})
	}
	armed.Store(true)
	reported := func(report *Report) bool {
		return slices.ContainsFunc(report.Anomalies, func(a Anomaly) bool {
			return slices.Contains(l.want, a.Property)
		})
	}
	switch {
	case inLastRound.MatchString(l.name):
	case when == toConsumer:
		await(t, r, func(Totals) bool { return told.Load() })
	case when == early:
		await(t, r, func(Totals) bool { return reported(r.Status()) })
	}

	// Some lies prevent the last checks, so the test does not wait for them once it has its anomaly.
	ctx, cancel := context.WithCancel(embedded.Context(t))
	defer cancel()
	go func() {
		for ctx.Err() == nil && !reported(r.Status()) {
			if r.count(secondReads) == r.count(finalReads) {
				released.Store(true)
			}
			time.Sleep(5 * time.Millisecond)
		}
		cancel()
	}()
	if report := r.Finish(ctx); !told.Load() || report.Verdict != Anomalous || !reported(report) {
		t.Errorf("the lie was told: %t; want one of %s, got %s: %+v %s %s", told.Load(), l.want, report.Verdict,
			report.Anomalies, report.Unknown, report.ClientErrors)
	}
}

// onSecondReads passes to handle the reads of a partition from the time when they return to its start.
func onSecondReads(armed *atomic.Bool, handle handler) handler {
	var returned [2][2]atomic.Bool // by isolation level and partition
	return func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
		fetch, ok := req.(*kmsg.FetchRequest)
		if !ok || len(fetch.Topics) == 0 || isConsumer(req) || !armed.Load() {
			return forward()
		}
		p := fetch.Topics[0].Partitions[0]
		if p.FetchOffset == 0 {
			returned[fetch.IsolationLevel][p.Partition].Store(true)
		}
		if !returned[fetch.IsolationLevel][p.Partition].Load() {
			return forward()
		}
		return handle(req, forward)
	}
}

func TestLies_CoverTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../../docs/testing/verify.md")
	embedded.Must(t, err)
	_, table, _ := strings.Cut(string(guide), "| Properties |")
	table, _, _ = strings.Cut(table, "\n\n")
	var promised, provoked []property.Name
	for _, m := range regexp.MustCompile("`([a-z-]+)`").FindAllStringSubmatch(table, -1) {
		promised = append(promised, property.Name(m[1]))
	}
	for _, l := range slices.Concat(readLies(), otherLies()) {
		provoked = append(provoked, l.want[0])
	}
	slices.Sort(promised)
	slices.Sort(provoked)
	if got, want := slices.Compact(provoked), slices.Compact(promised); !slices.Equal(got, want) {
		t.Errorf("the lies violate %s, but the guide promises %s", got, want)
	}
}

func honest(_ kmsg.Request, forward func() kmsg.Response) kmsg.Response { return forward() }

func always(kmsg.Request) bool { return true }

func expectPass(t *testing.T, r *Run) {
	t.Helper()
	report := r.Finish(embedded.Context(t))
	if report.Verdict != Pass {
		t.Errorf("want a pass, got %s: %+v %s", report.Verdict, report.Anomalies, report.Unknown)
	}
	if read, closed := r.count(consumerReads), r.count(finalReads); read != closed {
		t.Errorf("%d records of the consumers were compared, want all %d", read, closed)
	}
}

// A cluster that is slow, unreliable or unusual, but keeps its promises, must pass.
func TestRun_PassesWithoutLies(t *testing.T) {
	testsize.Require(t, testsize.CI, "needs seven runs")
	t.Parallel()
	b := embedded.Start(t, embedded.Config(t, nil))
	busy := func(n Totals) bool { return n.Records > 200 }
	t.Run("batches encoded again", func(t *testing.T) {
		r := startThrough(t, b, testConfig(t, b), onFetch(func(*fetchResult, []*batch) bool { return true })(always))
		await(t, r, busy)
		expectPass(t, r)
	})
	t.Run("finished at once", func(t *testing.T) { expectPass(t, startThrough(t, b, testConfig(t, b), honest)) })
	t.Run("append time and compression", func(t *testing.T) {
		c := testConfig(t, b)
		c.TopicConfigs = map[string]string{"message.timestamp.type": "LogAppendTime", "compression.type": "zstd"}
		r := start(t, c)
		await(t, r, busy)
		expectPass(t, r)
	})
	t.Run("consumers later than the retention", func(t *testing.T) {
		var released atomic.Bool
		c := testConfig(t, b)
		c.Retain = testRound
		r := startThrough(t, b, c, starve(&released, honest))
		await(t, r, func(n Totals) bool { return n.Rechecked > 200 })
		released.Store(true)
		expectPass(t, r)
	})
	t.Run("new consumers at a replaced leader", func(t *testing.T) {
		var replaced atomic.Bool
		replaced.Store(true)
		refuse := onFields(0, func(p *fetchResult) { p.ErrorCode = kerr.OffsetOutOfRange.Code })
		r := startThrough(t, b, testConfig(t, b), refuse(func(req kmsg.Request) bool {
			return isConsumer(req) && replaced.Load()
		}))
		await(t, r, busy)
		replaced.Store(false)
		expectPass(t, r)
	})
	t.Run("responses lost", func(t *testing.T) {
		var lossy atomic.Bool
		r := startThrough(t, b, testConfig(t, b), func(_ kmsg.Request, forward func() kmsg.Response) kmsg.Response {
			if resp := forward(); !lossy.Load() || rand.IntN(8) > 0 {
				return resp
			}
			return nil
		})
		lossy.Store(true)
		await(t, r, busy)
		expectPass(t, r)
	})
	t.Run("old metadata", func(t *testing.T) {
		var old atomic.Bool
		forget := onTopic(func(t *kmsg.MetadataResponseTopic) {
			t.ErrorCode, t.Partitions = kerr.UnknownTopicOrPartition.Code, nil
		})(func(kmsg.Request) bool { return old.Load() })
		r := startThrough(t, b, testConfig(t, b), func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
			if req.Key() == kmsg.CreateTopics.Int16() { // The run has come to ask the controller.
				old.Store(false)
			}
			return forget(req, forward)
		})
		await(t, r, busy)
		old.Store(true)
		await(t, r, func(Totals) bool { return !old.Load() })
		expectPass(t, r)
	})
}

func TestRun_IsUnknownIfAProbeIsRefused(t *testing.T) {
	t.Parallel()
	b := embedded.Start(t, embedded.Config(t, nil))
	c := testConfig(t, b)
	c.NoOffsets, c.NoTransactions = true, true
	refuse := onListOffsets(logs.Latest, 0, func(r *listResult) { r.ErrorCode = kerr.InvalidRequest.Code })
	report := startThrough(t, b, c, refuse(always)).Finish(embedded.Context(t))
	reasons := strings.Join(report.Unknown, " ")
	if report.Verdict != Unknown || !strings.Contains(reasons, "INVALID_REQUEST") ||
		!strings.Contains(reasons, "no end offsets") {
		t.Errorf("want unknown for lack of end offsets, got %s: %s", report.Verdict, reasons)
	}
}

// A cluster that is wrong in the same way from its first response on never contradicts itself.
func TestRun_DoesNotPassConsistentLies(t *testing.T) {
	testsize.Require(t, testsize.CI, "needs five runs")
	t.Parallel()
	b, lies := embedded.Start(t, embedded.Config(t, nil)), map[string]func(teller) handler{}
	for _, l := range otherLies() {
		lies[l.name] = l.handler
	}
	lies["no epochs in metadata"] = onTopic(func(t *kmsg.MetadataResponseTopic) {
		for i := range t.Partitions {
			t.Partitions[i].LeaderEpoch = -1
		}
	})
	lies["topic configs ignored"] = onRequest(func(req *kmsg.CreateTopicsRequest) { req.Topics[0].Configs = nil })
	for name, want := range map[string]Verdict{
		"leader epochs removed": Anomalous, "epoch ends late": Anomalous, "end of another epoch": Anomalous,
		"no epochs in metadata": Unknown, "topic configs ignored": Unknown,
	} {
		t.Run(name, func(t *testing.T) {
			c := testConfig(t, b)
			c.NoOffsets, c.NoTransactions = true, true
			c.TopicConfigs = map[string]string{"message.timestamp.type": "LogAppendTime"}
			if got := startThrough(t, b, c, lies[name](always)).Finish(embedded.Context(t)); got.Verdict != want {
				t.Errorf("want %s, got %s: %+v %s", want, got.Verdict, got.Anomalies, got.Unknown)
			}
		})
	}
}
