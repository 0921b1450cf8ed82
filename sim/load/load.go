package load

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Cluster is the simulated brokers.
type Cluster interface {
	Now() event.Time
	// WallMs returns the time in Unix milliseconds.
	WallMs() int64
	// Image returns the newest metadata that any broker has applied.
	Image() *metadata.Image
	// Dial returns nil if the broker is down. notify is called when bytes arrive or the connection ends.
	Dial(node event.NodeID, notify func()) Socket
}

// Socket is a client's end of a connection. Its methods never block.
type Socket interface {
	// Write sends a copy of p. Full reports whether a blocking write would have yet to return.
	Write(p []byte)
	Full() bool
	// Read returns the bytes that have arrived, which are valid until the cluster runs again.
	Read() []byte
	Ended() bool
	Close()
}

// Load is all the clients of a cluster. It is not safe for concurrent use.
type Load struct {
	cluster Cluster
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
func New(c Cluster) *Load { return &Load{cluster: c, next: event.Never} }

// Next returns the latest time for the next call of Step, or event.Never.
func (l *Load) Next() event.Time { return l.next }

// Step lets the clients act. Call it after each event of the cluster.
func (l *Load) Step() {
	now := l.cluster.Now()
	if im := l.cluster.Image(); im != l.image {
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
