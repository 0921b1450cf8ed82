package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/retry"
)

// Prefix begins every name that NewName returns.
const Prefix = "highwater-verify-"

// NewName returns a name for a run, with 64 random bits.
func NewName() string {
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	return Prefix + hex.EncodeToString(id[:])
}

// Defaults of Config.
const (
	DefaultRate           = 60
	DefaultRound          = 10 * time.Second
	DefaultRetain         = time.Hour
	DefaultRequestTimeout = 3 * time.Second
	DefaultMinOutage      = 250 * time.Millisecond
)

// Config describes a run. Name, Options and Dir are required, and zero selects the default of the other fields.
type Config struct {
	// Name is the name of the first topic, and begins those of the second topic, the groups and the transactional IDs.
	// No other client may use it; see NewName.
	Name    string
	Options []kgo.Opt // how to reach the cluster
	Dir     string    // an existing directory for the history, in which the run owns the files round-*.ndjson

	Partitions   int32             // of each topic, at least 2; by default one for each broker
	Replicas     int16             // by default the cluster's
	TopicConfigs map[string]string // must not have any of ReservedConfigs

	NoOffsets, NoTransactions bool // leave out a workload

	Rate           int           // records per second and partition
	Round          time.Duration // time between two checks
	Retain         time.Duration // how long the cluster keeps a record, and Dir a round without an anomaly
	RequestTimeout time.Duration // after which a client gives up a request and tries again
	MinOutage      time.Duration // the shortest outage that is listed
	MaxStall       time.Duration // the longest wait that passes; by default there is no limit
}

// workload is a set of clients whose history can be checked on its own.
type workload interface {
	// runRound runs the clients until round is done, closes the round, and returns its history. After an error the
	// history lacks its final reads, and the workload cannot continue.
	runRound(round context.Context, number int) ([]*history.Op, error)
	// finish reads the retained records again, and closes the clients. closed tells whether the last round was closed.
	finish(closed bool)
}

// isLast reports whether Finish has ended a round, rather than its deadline.
func isLast(round context.Context) bool { return errors.Is(round.Err(), context.Canceled) }

// Run is a running verification. Status and AwaitReady are safe for concurrent use.
type Run struct {
	config    Config
	began     time.Time
	owned     resources
	highwater bool   // the cluster is not another product
	principal string // the clients' own; only Highwater tells it
	results   *results
	watcher   *watcher

	running context.Context // done when the workloads must close their last round
	stop    context.CancelFunc
	ctx     context.Context // done when they must give up
	abandon context.CancelFunc

	clock     atomic.Uint64 // logical time of the history
	clients   atomic.Int32  // client numbers given out so far
	workloads sync.WaitGroup
	closed    chan *round // rounds that wait for their check
	checking  sync.WaitGroup
	finished  sync.Once
}

// Start creates the topics and starts the clients, which run until Finish. ctx limits only the creation. After an
// error Start has deleted what it created, or the error says what is left.
func Start(ctx context.Context, c Config) (*Run, error) {
	c.Rate = cmp.Or(c.Rate, DefaultRate)
	c.Round = cmp.Or(c.Round, DefaultRound)
	c.Retain = cmp.Or(c.Retain, DefaultRetain)
	c.RequestTimeout = cmp.Or(c.RequestTimeout, DefaultRequestTimeout)
	c.MinOutage = cmp.Or(c.MinOutage, DefaultMinOutage)
	r := &Run{config: c, results: &results{}}
	if err := r.createTopics(ctx); err != nil {
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*c.RequestTimeout)
		defer cancel()
		return nil, errors.Join(append([]error{err}, r.Cleanup(limited)...)...)
	}
	r.ctx, r.abandon = context.WithCancel(context.WithoutCancel(ctx))
	r.running, r.stop = context.WithCancel(r.ctx)
	r.began = time.Now()
	workloads := r.newWorkloads()
	r.closed = make(chan *round, len(workloads))
	r.watcher = startWatcher(r)
	r.checking.Go(r.checkRounds)
	for _, w := range workloads {
		r.workloads.Go(func() { r.drive(w) })
	}
	return r, nil
}

func (r *Run) newWorkloads() (workloads []workload) {
	records := r.owned.topics[0]
	for p := range records.partitions {
		workloads = append(workloads, newRecordWorkload(r, records, p))
	}
	if !r.config.NoTransactions {
		workloads = append(workloads, newTxnWorkload(r, r.owned.topics[1]))
	}
	if !r.config.NoOffsets {
		for i := range records.partitions { // Several groups are likely to have several coordinators.
			group := fmt.Sprintf("%s-group-%d", r.config.Name, i)
			r.owned.groups = append(r.owned.groups, group)
			workloads = append(workloads, newOffsetWorkload(r, records, group))
		}
	}
	return workloads
}

// drive runs the rounds of w. They are numbered by the time at which they begin, so a workload that has waited for
// the cluster skips some numbers.
func (r *Run) drive(w workload) {
	for {
		begun := time.Now()
		number := int(begun.Sub(r.began)/r.config.Round) + 1
		ctx, cancel := context.WithDeadline(r.running, r.began.Add(time.Duration(number)*r.config.Round))
		ops, err := w.runRound(ctx, number)
		last := isLast(ctx)
		cancel()
		r.countRetained(ops)
		r.closed <- &round{number: number, begun: begun, ended: time.Now(), ops: ops}
		if err != nil {
			r.results.addUnknown("Round %d was not closed, so a loss may have gone unnoticed: %v.", number, err)
		}
		if err != nil || last {
			w.finish(err == nil)
			return
		}
	}
}

func (r *Run) countRetained(ops []*history.Op) {
	for _, op := range ops {
		writes := acknowledgedWrites(op)
		for _, t := range r.owned.topics {
			if len(writes) > 0 && writes[0].Topic == t.name {
				t.retained.Add(int64(len(writes)))
			}
		}
	}
}

// Done returns a channel that is closed when the clients have given up. Before Finish, that means that the cluster has
// lost a topic of the run.
func (r *Run) Done() <-chan struct{} { return r.ctx.Done() }

// AwaitReady waits until each kind of operation has succeeded once on each of its targets. It reports false if ctx
// is done first, or if the cluster denies an operation. The report then says which operation has failed, and why.
func (r *Run) AwaitReady(ctx context.Context) bool {
	for {
		ready, denied := r.results.readiness()
		if ready || denied || r.ctx.Err() != nil || retry.Sleep(ctx, 10*time.Millisecond) != nil {
			return ready
		}
	}
}

// Status returns the report so far, without a verdict, the comparisons, the brokers, the events and the causes.
func (r *Run) Status() *Report {
	report := r.results.snapshot()
	report.Name, report.Dir = r.config.Name, r.config.Dir
	report.Began, report.Ended = r.began, time.Now()
	report.MinOutage, report.MaxStall = millis(r.config.MinOutage), millis(r.config.MaxStall)
	for _, t := range r.owned.topics {
		report.Topics = append(report.Topics, Topic{t.name, t.partitions, t.replicas, t.minISR})
	}
	return report
}

// Finish closes the last rounds, reads all retained records again, and returns the report. If ctx is done first, it
// checks what it has, and the verdict is not Pass. It may be called again.
func (r *Run) Finish(ctx context.Context) *Report {
	r.stop()
	defer r.abandon()
	defer context.AfterFunc(ctx, r.abandon)()
	r.workloads.Wait()
	r.finished.Do(func() {
		r.watcher.stop()
		close(r.closed)
		r.checking.Wait()
		r.results.closeMeters(r.denialRemedy)
	})
	report := r.Status()
	r.results.addComparisons(report, r.config)
	var lost int64
	for _, t := range r.owned.topics {
		if t.lost.Load() {
			lost += t.retained.Load()
			// The other reasons follow from this one.
			report.Unknown = []string{"The run ended when it found a topic lost, so its last rounds were not closed."}
		}
	}
	report.Totals.Lost = max(report.Totals.Lost, lost)
	r.watcher.addCluster(report)
	report.groupOutages()
	report.decide()
	return report
}
