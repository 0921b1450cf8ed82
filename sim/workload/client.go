package workload

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
)

// Moment is a simulated time together with the event number that orders it in histories.
type Moment struct {
	Now   event.Time
	Event uint64
}

// Delays before a client reconnects or retries.
const (
	redialAfter     = 20 * event.Millisecond
	minRetryBackoff = 10 * event.Millisecond
)

// Client is a simulated Kafka client. The simulator feeds it network events and ticks, then collects its output with
// TakeActions, and calls Close at the end of the run.
type Client struct {
	// OnPanic receives a panic of one of the client's coroutines, while the stack still shows its origin. By default
	// the panic continues in the client's caller.
	OnPanic func(recovered any)
	stops   []func() // of its coroutines

	id     int
	name   string
	spec   fault.Client
	topics []topic
	plain  int // index of the first topic of plain producers and consumers
	wallMs int64
	role   role
	ops    []fault.Op
	next   int          // index into ops
	begun  int          // highest value of next
	due    []event.Time // see DueTimes

	conns         []conn     // by broker
	bootstrap     []int      // bootstrap brokers
	defaultBroker int        // the bootstrap broker used for requests that any broker can serve
	pauseUntil    event.Time // earliest start of the next operation
	correlationID int32
	lastMetadata  decodedMetadata

	history []*history.Op
	err     error

	groupSessionMs int32
}

// retryTime returns when to retry a request that failed at m.
func (c *Client) retryTime(m Moment) event.Time { return m.Now + max(minRetryBackoff, c.spec.Backoff) }

// role is the behavior of a client, such as producer, consumer or admin.
type role interface {
	// pump starts any work that can start now. It is called after every event.
	pump(c *Client, m Moment)
	// deadline returns when to call pump if no event occurs first.
	deadline(c *Client) event.Time
	// done reports whether nothing is left to do.
	done(c *Client) bool
}

// topic is a client's cached metadata for one topic.
type topic struct {
	fault.Topic
	id      [16]byte
	known   bool
	count   int32   // partition count
	leaders []int   // by partition; noLeader if there is none
	epochs  []int32 // leader epochs, by partition
}

// New returns the client configured by h.Clients[id], which runs ops in order.
func New(id int, h *fault.Header, ops []fault.Op) *Client {
	c := newClient(id, h, h.Clients[id])
	c.ops = ops
	if len(ops) > 0 {
		c.setDue(0)
	}
	switch c.spec.Role {
	case fault.Producer:
		c.role = newProducer()
	case fault.Consumer:
		c.role = newConsumer(c, h)
	case fault.ShareConsumer:
		c.role = newShareConsumer(c, h)
	case fault.Member:
		c.role = newMember(c)
	case fault.Transactor:
		c.role = newTransactor(c, h)
	case fault.Processor:
		c.role = newProcessor(c, h)
	case fault.Erratic:
		c.role = newErratic(c, h)
	case fault.Undeleter:
		c.role = newUndeleter(c, h)
	case fault.Job:
		c.role = newJob(c)
	case fault.Explorer:
		c.role = newExplorer(c, h)
	default:
		c.role = newAdmin(c)
	}
	return c
}

// NewReader returns a client that reads all partitions from start to end, except those of topics that the plan
// deletes or that transactional clients use.
func NewReader(id int, h *fault.Header) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	if h.Tier != nil { // a remote read can wait a second for cache memory, and polling would use up the run's events
		c.spec.MaxWait = 100
	}
	c.role = newFinalReader(c, h)
	return c
}

func newClient(id int, h *fault.Header, spec fault.Client) *Client {
	c := &Client{
		id: id, name: fmt.Sprintf("c%d", id), spec: spec, wallMs: h.WallMs, conns: make([]conn, h.BrokerCount()),
		bootstrap: spec.Bootstrap, groupSessionMs: h.GroupSession(), OnPanic: func(p any) { panic(p) },
	}
	c.correlationID = spec.FirstCorrelation
	if h.HasPlainTopic() {
		c.plain = h.TxnTopics()
	}
	if len(c.bootstrap) == 0 {
		c.bootstrap = []int{0}
	}
	c.defaultBroker = c.bootstrap[0]
	c.conns[c.defaultBroker].redialAt = spec.Start
	for _, t := range h.Topics {
		c.topics = append(c.topics, topic{Topic: t})
	}
	return c
}

// Close releases the client's coroutines. Its results stay readable, but it must get no more events.
func (c *Client) Close() {
	for _, stop := range c.stops {
		stop()
	}
}

// History returns the client's operations in invocation order. Return is 0 for those with an unknown outcome.
func (c *Client) History() []*history.Op { return c.history }

// Err returns the first protocol violation that the client saw in a response, or nil.
func (c *Client) Err() error { return c.err }

// Done reports whether all operations have ended. A group member then still heartbeats until StopHeartbeats.
func (c *Client) Done() bool {
	if g, ok := c.role.(*member); ok && g.heartbeating {
		return c.next == len(c.ops)
	}
	if _, ok := c.role.(*backupClient); ok { // It works for as long as the others do.
		return true
	}
	return c.role.done(c)
}

// IsWaiting reports whether a connection attempt is in progress. NextDeadline covers all other waits.
func (c *Client) IsWaiting() bool {
	return slices.ContainsFunc(c.conns, func(l conn) bool { return l.state == connDialing })
}

// Progress returns how many of its planned operations the client has begun. Retries and repetitions do not count.
func (c *Client) Progress() int { return c.begun }

// NextDeadline returns when Tick should next be called, or event.Never.
func (c *Client) NextDeadline() event.Time {
	if c.role.done(c) {
		return event.Never
	}
	at := event.Never
	if c.conns[c.defaultBroker].state == connUp {
		at = c.role.deadline(c)
	}
	for i := range c.conns {
		at = min(at, c.conns[i].deadline(i == c.defaultBroker))
	}
	return at
}

// Tick drops connections with timed-out requests and starts work that is due.
func (c *Client) Tick(m Moment) {
	for i := range c.conns {
		if c.conns[i].timedOut(m.Now) {
			c.conns[i].actions.Close = true
			c.dropConn(m, i)
		}
	}
	c.step(m)
}

// fail records a protocol violation by the broker.
func (c *Client) fail(reason string) {
	if c.err == nil {
		c.err = fmt.Errorf("%s: %s", c.name, reason)
	}
}

// step runs the role and dials the connections it needs.
func (c *Client) step(m Moment) {
	if c.conns[c.defaultBroker].state == connUp {
		c.role.pump(c, m)
	}
	for i := range c.conns {
		if l := &c.conns[i]; l.state == connDown && (i == c.defaultBroker || l.wanted) && m.Now >= l.redialAt &&
			!c.role.done(c) {
			l.state, l.wanted = connDialing, false
			l.actions.Dial = true
		}
	}
}

// beginOp appends an operation with an unknown outcome to the history.
func (c *Client) beginOp(m Moment, kind history.Kind, t *topic, partition int32) *history.Op {
	op := &history.Op{
		Client: c.id, N: len(c.history), Kind: kind, Topic: t.Name, Partition: partition,
		Invoke: m.Event, Outcome: history.Unknown, Offset: -1, PID: -1,
	}
	if t.known {
		op.TopicID = hex.EncodeToString(t.id[:])
	}
	c.history = append(c.history, op)
	return op
}

// nextOp returns the next planned operation, or nil if none is due.
func (c *Client) nextOp(m Moment) *fault.Op {
	if c.next == len(c.ops) || m.Now < c.pauseUntil {
		return nil
	}
	return &c.ops[c.next]
}

// advance moves to the next planned operation and starts its pause.
func (c *Client) advance(m Moment) {
	c.next++
	c.begun = max(c.begun, c.next)
	if c.next < len(c.ops) {
		c.setDue(m.Now + c.ops[c.next].Pause)
	}
}

// DropLateOps drops the planned operations after the next one.
func (c *Client) DropLateOps() { c.ops = c.ops[:min(c.begun+1, len(c.ops))] }

// repeat undoes advance, so that the previous operation runs again at once.
func (c *Client) repeat() {
	c.next--
	c.pauseUntil, c.due = c.due[c.next], c.due[:c.next+1]
}

// setDue lets the next operation start at the given time, unless it asks for a later one.
func (c *Client) setDue(at event.Time) {
	c.pauseUntil = max(at, c.ops[c.next].NotBefore)
	c.due = append(c.due, c.pauseUntil)
}

// DueTimes returns the earliest start time of each planned operation that the client has reached.
func (c *Client) DueTimes() []event.Time { return c.due }
