package fault

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Point is an injection point: a stage in processing an event or effect at which a fault can fire.
type Point string

// Injection points. A disk operation passes submit, submitted and completed. Its completion, like any other event,
// then passes event and delivered.
const (
	AtSubmit      Point = "submit"       // a disk operation is about to be submitted
	AtSubmitted   Point = "submitted"    // it is in flight
	AtCompleted   Point = "completed"    // it has completed, but the broker has not been notified
	AtEvent       Point = "event"        // an event is about to be applied
	AtDelivered   Point = "delivered"    // an event was applied, but its effects have not been executed
	AtRequest     Point = "request"      // a request was received but not yet applied
	AtProduce     Point = "produce"      // the same, for Produce requests only
	AtReply       Point = "reply"        // a response is about to be sent
	AtReplied     Point = "replied"      // a response was sent
	AtBoot        Point = "boot"         // a node is booting
	AtPeerRequest Point = "peer-request" // a request to another broker is about to be sent
	AtMessage     Point = "message"      // a message between workers is sent or delivered
)

const pointCount = 12

// index numbers the points from 0. The compiler makes this much faster than a search or a map.
func (p Point) index() int {
	switch p {
	case AtSubmit:
		return 0
	case AtSubmitted:
		return 1
	case AtCompleted:
		return 2
	case AtEvent:
		return 3
	case AtDelivered:
		return 4
	case AtRequest:
		return 5
	case AtProduce:
		return 6
	case AtReply:
		return 7
	case AtReplied:
		return 8
	case AtBoot:
		return 9
	case AtPeerRequest:
		return 10
	case AtMessage:
		return 11
	}
	panic("fault: unknown injection point " + p)
}

// Trigger specifies when a fault fires: the Nth time that Op passes Point, or at event number Event, whichever comes
// first. If After is set, the trigger is inactive until that fault has fired.
//
// Stable API: only After, AfterAcks, ByClient, Client, Leads, Node, NotBefore, Nth, Op, Partition, Point, Role,
// SameNode and Topic. The rest may change in any release.
type Trigger struct {
	Node  int  `json:"node"`
	Leads bool `json:"leads,omitempty"` // match the current quorum leader instead of Node
	// Role, if set, replaces Node: it matches any node that currently has this role for the given partition. Topic is
	// an index into Header.Topics. Group, if set, selects that group's partition of __consumer_offsets instead.
	Group     string `json:"group,omitempty"`
	Txn       bool   `json:"txn,omitempty"` // Group is a transactional ID, in __transaction_state
	Role      string `json:"role,omitempty"`
	Topic     int    `json:"topic,omitempty"`
	Partition int32  `json:"partition,omitempty"`
	Point     Point  `json:"point"`
	Op        string `json:"op,omitempty"` // effect name, durable-write, direct-write or control-write; "" for any
	Client    int    `json:"client,omitempty"`
	// Probe, if set, replaces Node: it matches any node whose step has just hit one of these probes, which are
	// separated by spaces. Point must be AtDelivered.
	Probe string `json:"probe,omitempty"`
	// SameNode replaces Node with the node on which the fault After fired. It also restricts Probe to that node.
	SameNode bool `json:"same_node,omitempty"`
	// ByClient restricts the trigger to the requests and responses of Client.
	ByClient bool   `json:"by_client,omitempty"`
	Nth      int    `json:"nth"`
	After    int    `json:"after,omitempty"` // ID of another fault; 0 for none
	Event    uint64 `json:"event,omitempty"` // fallback; 0 for none
	// NotBefore is the simulated time until which the trigger is inactive.
	NotBefore event.Time `json:"not_before_ns,omitempty"`
	// AfterAcks is the number of batches that the brokers must acknowledge before the trigger is active. Event then
	// counts from the last of these acknowledgements.
	AfterAcks int `json:"after_acks,omitempty"`
}

// Occurrence describes a node passing an injection point.
type Occurrence struct {
	Node    int
	Point   Point
	Op      event.Op   // the effect being executed or completed
	IO      event.IOID // of a disk operation that is being submitted
	Probes  []string   // hit by the step, at AtDelivered
	Durable bool
	Segment bool // the effect targets a segment
	Control bool // the effect targets the hard state, identity file or a checkpoint
	Client  int
	Event   uint64
	Now     event.Time
}

// Scheduler evaluates a plan's triggers and decides when each fault fires.
type Scheduler struct {
	// NeedsProbes is true if some trigger depends on Occurrence.Probes.
	NeedsProbes bool
	// Leads reports whether a node leads the metadata quorum. It must be set if any trigger has Leads.
	Leads func(node int) bool
	// HasRole reports whether a node has t.Role. It must be set if any trigger has a role.
	HasRole func(node int, t *Trigger) bool

	faults       []faultState
	fired        map[int]bool      // by fault ID; never iterated
	armed        [pointCount]armed // cache by Point.index, filled on first use
	nextFallback uint64            // next fallback event number, at which the cache expires
	acks         int               // batches acknowledged so far
}

// armed caches the faults that can match one point, in plan order. A run passes points hundreds of thousands of
// times, usually with no fault waiting.
type armed struct {
	filled bool
	faults []armedFault
	from   event.Time // the earliest NotBefore among them
}

// armedFault repeats the fields that rule out most occurrences, so that Observe need not load each fault.
type armedFault struct {
	state     *faultState
	onlyNode  int // the node that the trigger names, or -1 if it selects one in another way
	notBefore event.Time
}

func (f *faultState) arm() armedFault {
	a := armedFault{state: f, onlyNode: -1, notBefore: f.On.NotBefore}
	if t := &f.On; t.Probe == "" && !t.SameNode && t.Role == "" && !t.Leads {
		a.onlyNode = t.Node
	}
	return a
}

type faultState struct {
	*Fault
	probes    []string // the names in On.Probe
	count     int
	done      bool
	afterNode int    // where the fault On.After fired
	fallback  uint64 // the event number that On.Event stands for; 0 for none
}

// NewScheduler returns a Scheduler for faults. It retains the slice.
func NewScheduler(faults []Fault) *Scheduler {
	w := &Scheduler{fired: map[int]bool{}}
	for i := range faults {
		on := &faults[i].On
		w.faults = append(w.faults, faultState{Fault: &faults[i], probes: strings.Fields(on.Probe), fallback: on.Event})
		w.NeedsProbes = w.NeedsProbes || on.Probe != ""
	}
	return w
}

// Observe records an occurrence and returns the fault to inject, or nil. If several are due, the others fire at their
// next matching occurrence.
func (s *Scheduler) Observe(p *Occurrence) *Fault {
	cached := &s.armed[p.Point.index()]
	if !cached.filled || p.Event >= s.nextFallback {
		s.fillArmed(cached, p)
	}
	if p.Now < cached.from {
		return nil
	}
	var due *faultState
	for _, a := range cached.faults {
		if a.onlyNode >= 0 && a.onlyNode != p.Node || p.Now < a.notBefore {
			continue
		}
		f := a.state
		overdue := f.overdue(p)
		if !overdue && !f.On.matches(p) || !s.matchesNode(f, p) {
			continue
		}
		f.count++
		if due == nil && (overdue || f.count >= f.On.Nth) {
			due = f
		}
	}
	if due == nil {
		return nil
	}
	due.done = true
	for i := range s.faults {
		if f := &s.faults[i]; f.On.After == due.ID {
			f.afterNode = p.Node
		}
	}
	s.fired[due.ID] = true
	clear(s.armed[:])
	return due.Fault
}

// CountAck records that a broker has acknowledged a batch in the event with the given number.
func (s *Scheduler) CountAck(number uint64) {
	s.acks++
	for i := range s.faults {
		f := &s.faults[i]
		if f.On.AfterAcks != s.acks {
			continue
		}
		if f.fallback != 0 {
			f.fallback += number
		}
		clear(s.armed[:])
	}
}

// Acks returns the number of calls of CountAck.
func (s *Scheduler) Acks() int { return s.acks }

// fillArmed stores the faults that can match p in cached. The set changes only when a fault becomes active, fires or
// becomes overdue.
func (s *Scheduler) fillArmed(cached *armed, p *Occurrence) {
	if p.Event >= s.nextFallback {
		clear(s.armed[:])
		s.nextFallback = math.MaxUint64
	}
	*cached = armed{filled: true, from: event.Never}
	for i := range s.faults {
		f := &s.faults[i]
		if f.done || s.acks < f.On.AfterAcks || f.On.After != 0 && !s.fired[f.On.After] {
			continue
		}
		if f.On.Point == p.Point || f.overdue(p) {
			cached.faults = append(cached.faults, f.arm())
			cached.from = min(cached.from, f.On.NotBefore)
		}
		if f.fallback > p.Event {
			s.nextFallback = min(s.nextFallback, f.fallback)
		}
	}
}

// overdue reports whether f has reached its fallback event number and can fire at p.
func (f *faultState) overdue(p *Occurrence) bool {
	return f.fallback != 0 && p.Event >= f.fallback && p.Point == cmp.Or(f.Kind().Point, AtEvent)
}

func (s *Scheduler) matchesNode(f *faultState, p *Occurrence) bool {
	t := &f.On
	switch {
	case t.SameNode && f.afterNode != p.Node:
		return false
	case t.Probe != "":
		return slices.ContainsFunc(p.Probes, func(name string) bool { return slices.Contains(f.probes, name) })
	case t.SameNode:
		return true
	case t.Role != "":
		return s.HasRole(p.Node, t)
	case t.Leads:
		return s.Leads(p.Node)
	}
	return t.Node == p.Node
}

func (t *Trigger) matches(p *Occurrence) bool {
	if t.Point != p.Point || t.ByClient && t.Client != p.Client {
		return false
	}
	switch t.Op {
	case "":
		return true
	case DurableWrite:
		return p.Op == event.OpWriteFile && p.Durable
	case DirectWrite:
		return p.Op == event.OpWriteFile && p.Durable && p.Segment
	case ControlWrite:
		return p.Op == event.OpWriteFile && p.Control
	}
	return t.Op == p.Op.String()
}

// Partition roles, the values of Trigger.Role.
const (
	RoleLeader     = "leader"
	RoleFollower   = "follower"
	RoleLastInSync = "last-in-sync" // the only in-sync replica of a replicated partition
)

// DurableWrite is the Trigger.Op for a write that is durable on completion.
const DurableWrite = "durable-write"

// DirectWrite is the Trigger.Op for a durable segment write that bypasses the journal. It matches only at AtSubmit
// and AtSubmitted.
const DirectWrite = "direct-write"

// ControlWrite is the Trigger.Op for a write of the hard state, identity file or a checkpoint. It matches only at
// AtSubmit and AtSubmitted.
const ControlWrite = "control-write"

// Stale returns the IDs of the faults that have not fired.
func (s *Scheduler) Stale() []int {
	var out []int
	for i := range s.faults {
		if id := s.faults[i].ID; !s.fired[id] {
			out = append(out, id)
		}
	}
	return out
}
