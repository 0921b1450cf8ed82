package canary

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	clientID = "highwater-canary"
	// viewInterval is the pause between readings of the cluster's metadata.
	viewInterval = time.Second
	// The reports to a broker follow each other well within diagnostics.CanarySilentAfter.
	maxReportInterval = 5 * time.Second
	maxReportTimeout  = 15 * time.Second
)

// settings are the flags that a canary runs with.
type settings struct {
	topic                         string
	interval, timeout, alarmAfter time.Duration
	duration                      time.Duration // 0 for no limit
}

func (s *settings) timeoutMillis() int32 { return int32(s.timeout.Milliseconds()) }

// canary maintains the topic, its probes and the reports.
type canary struct {
	settings
	options []kgo.Opt // the bootstrap brokers and the security settings
	log     *slog.Logger
	results *results
	view    atomic.Pointer[view] // the latest
	// answer is the latest result of a report, or nil.
	answer atomic.Pointer[diagnostics.ReportResult]

	// Owned by the goroutine of maintain.
	control    *kgo.Client
	planner    planner
	turn       int  // selects the source of the next view
	viewFailed bool // the last attempt failed
	probes     *probeSet
}

// probeSet holds the running probes of one topic.
type probeSet struct {
	topicID [16]byte
	count   int
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// run probes the cluster until ctx is done, or for the duration, which begins after the first step.
func (c *canary) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx) // Requests would mistake a deadline for their own.
	defer cancel()
	c.control, err = c.newClient(ctx)
	if err != nil {
		return err
	}
	defer c.control.Close()
	c.view.Store(&view{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for retry.Sleep(ctx, min(maxReportInterval, c.alarmAfter/3)) == nil {
			c.report(ctx)
		}
	})
	for first := true; ctx.Err() == nil; first = false {
		again, err := c.maintain(ctx)
		if ctx.Err() == nil {
			c.results.recordMaintenance(err, time.Now())
		}
		if first && c.duration > 0 {
			time.AfterFunc(c.duration, cancel)
		}
		pause := viewInterval
		if again {
			pause /= 10
		}
		_ = retry.Sleep(ctx, pause) // the loop checks ctx
	}
	c.stopProbes()
	reporting.Wait()
	return nil
}

// newClient returns a client that retries quickly, so that the canary measures the cluster and not a backoff.
func (c *canary) newClient(ctx context.Context, more ...kgo.Opt) (*kgo.Client, error) {
	const pause = 100 * time.Millisecond
	return admin.NewClient(ctx, clientID, slices.Concat(c.options, []kgo.Opt{
		kgo.MetadataMinAge(pause), kgo.RetryBackoffFn(retry.Every(pause).Pause),
		kgo.RequestTimeoutOverhead(c.timeout), kgo.RetryTimeout(c.timeout),
	}, more)...)
}

// maintain reads a view, starts the probes that it calls for, and makes at most one change to the topic. again
// means that the next step need not wait.
func (c *canary) maintain(ctx context.Context) (again bool, err error) {
	v, err := c.nextView(ctx)
	if v == nil { // That broker may just have stopped.
		v, err = c.nextView(ctx)
	}
	if v != nil {
		c.view.Store(v)
		c.results.recordView(v, time.Now())
	}
	if err != nil {
		return false, err
	}
	c.startProbes(ctx, v)
	change := c.plan(ctx, v)
	if len(change.partitions) == 0 && v.topic == nil {
		return false, errors.New("create the topic: every broker is fenced or cordoned")
	}
	if len(change.partitions) == 0 {
		return false, nil
	}
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if err := c.apply(limited, v, change); err != nil {
		return false, err
	}
	c.log.Info("changed the topic", "reason", change.reason, "created", change.create, "partitions", change.partitions)
	return true, nil
}

// plan returns the next change. Before the first one it reports, to learn which brokers are cordoned.
func (c *canary) plan(ctx context.Context, v *view) change {
	if c.answer.Load() == nil && len(c.planner.plan(v, nil, time.Now()).partitions) > 0 {
		c.report(ctx)
	}
	return c.planner.plan(v, cmp.Or(c.answer.Load(), &diagnostics.ReportResult{}).Cordoned, time.Now())
}

// nextView reads a view; see readView. It takes turns between the brokers, so that one with old metadata cannot mislead
// the canary for long. After a failure, the bootstrap brokers take part, because all known ones may have been replaced.
func (c *canary) nextView(ctx context.Context) (*view, error) {
	var sources []*kgo.Broker
	for _, b := range c.view.Load().up() {
		sources = append(sources, c.control.Broker(int(b.Node)))
	}
	if c.viewFailed || len(sources) == 0 {
		sources = append(sources, c.control.SeedBrokers()...)
	}
	c.turn++
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	v, err := readView(ctx, sources[c.turn%len(sources)], c.topic)
	c.viewFailed = v == nil
	return v, err
}

// startProbes gives each partition of v a probe. The probes of a deleted topic fail until it has a successor.
func (c *canary) startProbes(ctx context.Context, v *view) {
	if v.topic == nil {
		return
	}
	if c.probes == nil || c.probes.topicID != v.topic.ID {
		c.stopProbes()
		c.results.forgetPartitions()
		c.probes = &probeSet{topicID: v.topic.ID}
		c.probes.ctx, c.probes.cancel = context.WithCancel(ctx)
	}
	for set := c.probes; set.count < len(v.topic.Partitions); set.count++ {
		p := &probe{canary: c, topicID: set.topicID, partition: int32(set.count), checker: newChecker()}
		set.running.Go(func() { p.run(set.ctx) })
	}
}

func (c *canary) stopProbes() {
	if c.probes != nil {
		c.probes.cancel()
		c.probes.running.Wait()
	}
}

// report sends the current report to every broker that is up. Each gets a new connection, which tests what the probes'
// long-lived ones do not: the broker's certificate, the login and the limits on connections.
func (c *canary) report(ctx context.Context) {
	report := c.results.report(time.Now())
	q := &event.ReportCanary{Topic: report.Topic}
	q.Report, _ = json.Marshal(report) // After a failure, each broker rejects the empty report.
	var sending sync.WaitGroup
	for _, b := range c.view.Load().up() {
		sending.Go(func() {
			begun := time.Now()
			content, err := admin.DiagnoseAt(ctx, c.options, b.Address, min(c.timeout, maxReportTimeout), q)
			answer := &diagnostics.ReportResult{}
			if err == nil && json.Unmarshal(content, answer) == nil {
				c.answer.Store(answer)
			}
			switch {
			case ctx.Err() != nil:
			case err == nil, errors.Is(err, admin.ErrNotHighwater), errors.Is(err, kerr.UnsupportedVersion):
				c.results.recordConnection(b.Node, nil, begun)
			default:
				c.results.recordConnection(b.Node, fmt.Errorf("report on a new connection: %w", err), begun)
			}
		})
	}
	sending.Wait()
}
