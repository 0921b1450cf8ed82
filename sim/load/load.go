package load

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
)

// Load is all the clients of a cluster. It is not safe for concurrent use.
type Load struct {
	cluster *cluster.Cluster
	tasks   []*task
	next    event.Time
	meters  []*Meter
	image   *metadata.Image
	scratch []byte // for requests
}

// task is a function that runs at the times that it asks for.
type task struct {
	load    *Load
	run     func(now event.Time)
	due     event.Time
	stopped bool
}

// New returns a load without clients.
func New(c *cluster.Cluster) *Load { return &Load{cluster: c, next: event.Never} }

// Next returns the latest time for the next call of Step, or event.Never.
func (l *Load) Next() event.Time { return l.next }

// Step lets the clients act. Call it after each event of the cluster.
func (l *Load) Step() {
	now := l.cluster.Now()
	if im := l.cluster.Ledger().Image(); im != l.image {
		l.image = im
		for _, m := range l.meters {
			m.observe(now, im)
		}
	}
	for l.next <= now {
		l.next = event.Never
		for _, t := range l.tasks {
			if t.due <= now {
				t.due = event.Never
				if !t.stopped {
					t.run(now)
				}
			}
			l.next = min(l.next, t.due)
		}
	}
}

// ResetMeters begins a new period of measurement.
func (l *Load) ResetMeters() {
	for _, m := range l.meters {
		m.reset()
	}
}

func (l *Load) start(run func(now event.Time)) *task {
	t := &task{load: l, run: run, due: event.Never}
	l.tasks = append(l.tasks, t)
	t.wake()
	return t
}

func (t *task) wake() { t.wakeAt(t.load.cluster.Now()) }

// wakeAt makes the task run no later than at. Each run cancels all earlier calls.
func (t *task) wakeAt(at event.Time) {
	t.due = min(t.due, at)
	t.load.next = min(t.load.next, at)
}

// reached reports whether the time at has come. If not, the task runs again then.
func (t *task) reached(at event.Time) bool {
	if t.load.cluster.Now() < at {
		t.wakeAt(at)
		return false
	}
	return true
}
