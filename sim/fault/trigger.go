package fault

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
)

// Point is a place in the life of an event or an effect where a fault may strike.
type Point string

// The points. A disk operation passes submit, submitted and completed; its completion, like every event of a node,
// passes event and delivered.
const (
	AtSubmit    Point = "submit"    // an effect was decided and has not reached the disk
	AtSubmitted Point = "submitted" // it is in flight
	AtCompleted Point = "completed" // it is done, and the node has not been told
	AtEvent     Point = "event"     // an event is about to be applied
	AtDelivered Point = "delivered" // an event was applied, and none of its effects has left
	AtRequest   Point = "request"   // a request arrived whole, and has not been applied
	AtReply     Point = "reply"     // a reply was decided, and has not left
	AtReplied   Point = "replied"   // it is on the wire
	AtBoot      Point = "boot"      // a node was started
	AtAsk       Point = "ask"       // a question to another broker is about to leave
	AtHand      Point = "hand-over" // a message between two cells is handed over, or arrives
)

// Trigger says when a fault fires: at the Nth time that Point is passed by Op, from the moment on when the fault After
// fired, or at the world's event number Event, whichever is first.
type Trigger struct {
	Node  int  `json:"node"`
	Leads bool `json:"leads,omitempty"` // at whichever node leads the metadata quorum then, instead of Node
	// Role is what a node is to a partition, of a topic by its number in the header: the fault strikes at whichever node is that then, instead of Node.
	Role      string `json:"role,omitempty"`
	Topic     int    `json:"topic,omitempty"`
	Partition int32  `json:"partition,omitempty"`
	Point     Point  `json:"point"`
	Op        string `json:"op,omitempty"`     // verb of an effect, durable-write, direct-write or small-write; empty for any
	Client    int    `json:"client,omitempty"` // requests and replies of this client only, if ByClient
	// ByClient says that Client counts.
	ByClient bool   `json:"by_client,omitempty"`
	Nth      int    `json:"nth"`
	After    int    `json:"after,omitempty"` // id of another fault; 0 for none
	Event    uint64 `json:"event,omitempty"` // fallback; 0 for none
}

// Passing is one passing of a point.
type Passing struct {
	Node    int
	Leads   bool // the metadata quorum
	Point   Point
	Op      event.Op // of an effect or of its completion
	Durable bool
	Segment bool // of an effect: its file is a segment
	Small   bool // of an effect: it writes hard state, identity or a checkpoint
	Client  int
	Event   uint64
}

// Watch follows the triggers of a plan.
type Watch struct {
	// Leaders says that some fault asks which node leads.
	Leaders bool
	// Plays reports whether a node has the role of a trigger. Only triggers with a role ask.
	Plays func(node int, t *Trigger) bool

	faults []watched
	fired  map[int]bool // by id; only looked up
	armed  []armed      // of the points that were passed since it was last emptied
	late   uint64       // the next event at which a fault stops waiting for its own moment
}

// armed are the faults that may count a passing of one point, in the order of the plan. A run passes points some hundred thousand times, and at
// most of them nothing waits.
type armed struct {
	point  Point
	faults []*watched
}

type watched struct {
	*Fault
	count int
	done  bool
}

// NewWatch follows faults, none of which has fired.
func NewWatch(faults []Fault) *Watch {
	w := &Watch{fired: map[int]bool{}}
	for i := range faults {
		w.faults = append(w.faults, watched{Fault: &faults[i]})
		w.Leaders = w.Leaders || faults[i].On.Leads
	}
	return w
}

// Pass tells that a point is passed, and returns the fault that fires there: nil for none. If several are due, the
// others fire at the next passings of their points.
func (w *Watch) Pass(p Passing) *Fault {
	var due *watched
	for _, f := range w.armedAt(&p) {
		late := f.late(&p)
		if !f.On.matches(&p) && !late || !w.at(&f.On, &p) {
			continue
		}
		f.count++
		if due == nil && (late || f.count >= f.On.Nth) {
			due = f
		}
	}
	if due == nil {
		return nil
	}
	due.done = true
	w.fired[due.ID], w.armed = true, nil
	return due.Fault
}

// armedAt is what may count p. That changes when a fault fires or is late.
func (w *Watch) armedAt(p *Passing) []*watched {
	if p.Event >= w.late {
		w.armed, w.late = nil, math.MaxUint64
	}
	for i := range w.armed {
		if a := &w.armed[i]; a.point == p.Point {
			return a.faults
		}
	}
	var faults []*watched
	for i := range w.faults {
		f := &w.faults[i]
		if f.done || f.On.After != 0 && !w.fired[f.On.After] {
			continue
		}
		if f.On.Point == p.Point || f.late(p) {
			faults = append(faults, f)
		}
		if f.On.Event > p.Event {
			w.late = min(w.late, f.On.Event)
		}
	}
	w.armed = append(w.armed, armed{p.Point, faults})
	return faults
}

// late reports whether f strikes at p because its own moment did not come.
func (f *watched) late(p *Passing) bool {
	return f.On.Event != 0 && p.Event >= f.On.Event && fits(f.Do, p.Point)
}

// fits reports whether a fault whose own moment did not come can strike at p.
func fits(do string, p Point) bool {
	switch do {
	case DoWriteError, DoSyncError:
		return p == AtSubmit
	case DoPutBack, DoShorten, DoLose, DoWipe, DoSwap:
		return p == AtBoot
	}
	return p == AtEvent
}

// at reports whether a node is the one that t means.
func (w *Watch) at(t *Trigger, p *Passing) bool {
	switch {
	case t.Role != "":
		return w.Plays(p.Node, t)
	case t.Leads:
		return p.Leads
	}
	return t.Node == p.Node
}

func (t *Trigger) matches(p *Passing) bool {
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
	case SmallWrite:
		return p.Op == event.OpWriteFile && p.Small
	}
	return t.Op == p.Op.String()
}

// Roles of nodes, for one partition each.
const (
	PlaysLeader   = "leader"
	PlaysFollower = "follower"
	PlaysLast     = "last" // the only one in sync, of several replicas
)

// DurableWrite is the verb of a write whose completion makes it durable, in triggers.
const DurableWrite = "durable-write"

// DirectWrite is the verb of a durable write to a segment, at submit and submitted: of a batch that goes beside the journal.
const DirectWrite = "direct-write"

// SmallWrite is the verb of a write of hard state, identity or checkpoint, at submit and submitted.
const SmallWrite = "small-write"

// Stop turns off every fault that has not fired: the world is being healed.
func (w *Watch) Stop() {
	for i := range w.faults {
		w.faults[i].done = true
	}
	w.armed = nil
}

// Fired counts the faults that have struck.
func (w *Watch) Fired() int { return len(w.fired) }

// Stale are the ids of the faults that have not fired.
func (w *Watch) Stale() []int {
	var out []int
	for i := range w.faults {
		if id := w.faults[i].ID; !w.fired[id] {
			out = append(out, id)
		}
	}
	return out
}
