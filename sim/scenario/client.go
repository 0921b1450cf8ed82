package scenario

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/workload"
)

// client connects a workload client to the simulated network and clock.
type client struct {
	*workload.Client
	run      *Run
	id       int
	ends     []clientEnd // by node
	dials    uint64      // connection attempts so far
	wakeAt   event.Time  // earliest scheduled wake-up, or event.Never
	wake     func(at event.Time)
	dialRand fault.Rand
	arrivals []arrival
}

// clientEnd is a client's end of its connection to one node.
type clientEnd struct {
	link    *cluster.Link // nil while disconnected
	attempt uint64        // latest connection attempt; earlier ones are ignored
	dialing bool
}

// arrival records that a client received bytes from a node.
type arrival struct {
	event uint64
	node  int
}

// NextClientID returns the ID that the next client of the run must have.
func (r *Run) NextClientID() int { return len(r.clients) }

// AddClient adds a client, which does nothing before TickClient. Its ID must be NextClientID.
func (r *Run) AddClient(added *workload.Client) {
	added.OnPanic = r.FailOnPanic
	id := r.NextClientID()
	c := &client{
		Client: added, run: r, id: id, ends: make([]clientEnd, r.BrokerCount()), wakeAt: event.Never,
		dialRand: fault.NewRand(r.Seed(), fault.StreamDelay, uint64(id)<<48|1<<63),
	}
	c.wake = c.onTimer
	r.clients = append(r.clients, c)
}

// StartClient is AddClient for a client that begins at once.
func (r *Run) StartClient(c *workload.Client) {
	r.AddClient(c)
	r.TickClient(len(r.clients) - 1)
}

// TickClient lets a client act on the current time.
func (r *Run) TickClient(id int) {
	c := r.clients[id]
	c.Tick(r.nextMoment())
	c.drive()
}

// Clients iterates over the clients and their IDs.
func (r *Run) Clients() iter.Seq2[int, *workload.Client] {
	return func(yield func(int, *workload.Client) bool) {
		for id, c := range r.clients {
			if !yield(id, c.Client) {
				return
			}
		}
	}
}

// ClientsDone reports whether all clients have finished.
func (r *Run) ClientsDone() bool {
	// This runs after every event, so it begins with the client that was unfinished the last time.
	if r.unfinished < len(r.clients) && !r.clients[r.unfinished].Done() {
		return false
	}
	for id, c := range r.clients {
		if !c.Done() {
			r.unfinished = id
			return false
		}
	}
	return true
}

// DescribeClients describes each client that has not finished.
func (r *Run) DescribeClients() (unfinished []string) {
	for id, c := range r.clients {
		if !c.Done() {
			unfinished = append(unfinished,
				fmt.Sprintf("client %d is unfinished after %d operations", id, len(c.History())))
		}
	}
	return unfinished
}

// clientProgress returns the number of planned operations that the clients have begun.
func (r *Run) clientProgress() (ops int) {
	for _, c := range r.clients {
		ops += c.Progress()
	}
	return ops
}

// CloseClients ends the clients, and returns their operations, ordered by client and then by operation number.
func (r *Run) CloseClients() (ops []*history.Op) {
	for _, c := range r.clients {
		c.Close()
	}
	for _, c := range r.clients {
		c.attributeResponses()
		ops = append(ops, c.History()...)
		c.checkProtocol()
	}
	return ops
}

// attributeResponses sets the Broker of each operation that ended with a response.
func (c *client) attributeResponses() {
	for _, op := range c.History() {
		i, found := slices.BinarySearchFunc(c.arrivals, op.Return, func(a arrival, event uint64) int {
			return cmp.Compare(a.event, event)
		})
		if found {
			op.Broker = &c.arrivals[i].node
		}
	}
}

// clientLinks implements cluster.Config.ClientLinks.
func (r *Run) clientLinks(id int) (links []*cluster.Link) {
	if id >= len(r.clients) {
		return nil
	}
	for _, end := range r.clients[id].ends {
		if end.link != nil {
			links = append(links, end.link)
		}
	}
	return links
}

// eventsPerMoment is how many event numbers nextMoment takes.
const eventsPerMoment = 2

// nextMoment returns the current time with a new event number. It also reserves the following number, for operations
// that the client starts in response.
func (r *Run) nextMoment() workload.Moment {
	r.ReserveEvents(eventsPerMoment)
	return workload.Moment{Now: r.Now(), Event: r.Event() - 1}
}

func (c *client) onTimer(at event.Time) {
	if at < c.wakeAt {
		return
	}
	c.wakeAt = event.Never
	c.run.TickClient(c.id)
}

// drive performs the client's pending network actions and schedules its next wake-up.
func (c *client) drive() {
	for node := range c.ends {
		c.performActions(node)
	}
	c.checkProtocol()
	if at := c.NextDeadline(); at < c.wakeAt {
		c.wakeAt = max(at, c.run.Now()+event.Microsecond)
		c.run.Schedule(c.wakeAt, c.wake)
	}
}

func (c *client) checkProtocol() {
	c.run.Count(property.Protocol)
	if err := c.Err(); err != nil {
		c.run.Fail(property.Protocol, err.Error())
	}
}

// performActions performs the client's pending actions on its connection to a node.
func (c *client) performActions(node int) {
	end := &c.ends[node]
	actions := c.TakeActions(node)
	if actions.Close && end.link != nil {
		end.link.Close()
		end.link = nil
	}
	if actions.Dial {
		c.dials++
		attempt := c.dials
		end.attempt, end.dialing = attempt, true
		c.run.Schedule(c.run.Now()+c.dialTime(), func(event.Time) { c.onDialArrived(node, attempt) })
	}
	if len(actions.Send) > 0 && end.link != nil {
		end.link.Send(actions.Send)
	}
}

// dialTime returns the one-way delay of a connection attempt.
func (c *client) dialTime() event.Time {
	net := &c.run.header.Net
	return net.Min + event.Time(c.dialRand.At(c.dials)%uint64(net.Tail+1))
}

// onDialArrived offers a connection attempt to a node, and sends the result back.
func (c *client) onDialArrived(node int, attempt uint64) {
	r, number := c.run, uint64(c.id)<<32|attempt
	l := r.Accept(node, cluster.Caller{ID: c.id, Reads: c.reads, Receive: c.receive},
		cluster.LinkConfig{Number: number, Principal: c.principal()})
	if l != nil && r.header.ValidationTimeouts > 0 {
		l.SetScreen(newValidator(r, l, number))
	}
	r.Schedule(r.Now()+c.dialTime(), func(event.Time) { c.onDialDone(node, attempt, l) })
}

// principal returns whose memory and quotas c uses. The clients of the plan are two principals, the abusers a third,
// and all later clients a fourth.
func (c *client) principal() string {
	switch {
	case c.IsAbuser():
		return event.UserPrefix + workload.AbuserName
	case c.id < len(c.run.header.Clients):
		return event.UserPrefix + "tenant-" + strconv.Itoa(c.id%2)
	}
	return event.UserPrefix + "later"
}

// onDialDone delivers the result of a connection attempt to the client. l is nil if it was refused.
func (c *client) onDialDone(node int, attempt uint64, l *cluster.Link) {
	end := &c.ends[node]
	if !end.dialing || attempt != end.attempt {
		return
	}
	end.dialing = false
	if l == nil {
		c.Disconnected(c.run.nextMoment(), node)
	} else {
		end.link = l
		c.Connected(c.run.nextMoment(), node)
	}
	c.drive()
	if l != nil {
		l.Resume()
	}
}

func (c *client) reads(l *cluster.Link) bool { return c.ends[l.Node()].link == l && c.Reads() }

func (c *client) receive(l *cluster.Link, p []byte, end netsim.End) {
	if len(p) > 0 {
		m := c.run.nextMoment()
		c.run.arrivals += eventsPerMoment
		c.arrivals = append(c.arrivals, arrival{m.Event, l.Node()})
		c.Received(m, l.Node(), p)
	}
	if end != netsim.Open {
		c.ends[l.Node()].link = nil
		c.Disconnected(c.run.nextMoment(), l.Node())
	}
	c.drive()
}
