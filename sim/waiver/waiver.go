package waiver

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
)

// Loss is a set of the things that a fault can take away.
type Loss uint32

// The losses. The first five concern the whole cluster, and the others one node. Checkers get the scopes of the first
// six from package ledger.
const (
	Election    Loss = 1 << iota // a replica outside the ISR and the ELR may become the leader
	Records                      // an unclean election has replaced committed records
	Producers                    // an unclean election has lost the producer state of deleted records
	Damage                       // a log is damaged beyond repair, and may be unreadable or have no leader
	Metadata                     // a controller has taken over without some committed metadata
	Copy                         // a replica lacks records that it had flushed
	Files                        // files with records are corrupt or missing
	StaleFiles                   // files have been replaced with an older copy
	Quorum                       // a voter's metadata log or hard state is damaged beyond repair
	MetadataLog                  // a segment of the metadata log is corrupt
	Halt                         // the broker may refuse to run
	Disk                         // a disk has failed an operation or changed a file, even if no data is lost
	Clock                        // the wall clock has jumped or stood still
	Remote                       // the broker has failed to read an object, or remembers that it has
	Writes                       // a disk has failed a write or a sync, so its replicas resign from the ISR and ELR
	Unsynced                     // a failed sync has dropped data that the running process still expects in its files
)

// Scope is a loss, and where and when it applies. Of returns the widest one, and its methods narrow it.
type Scope struct {
	loss            Loss
	node            event.NodeID // event.NoNode for any
	tp              event.TP     // zero for any
	offsets, events interval
}

// interval is the half-open interval [from, to).
type interval struct{ from, to int64 }

func (i interval) overlaps(j interval) bool { return max(i.from, j.from) < min(i.to, j.to) }

// Unbounded is the end of a range of offsets or events that has none.
const Unbounded = math.MaxInt64

// Of returns the scope of loss on any node, in any partition, at any offset and at any time.
func Of(loss Loss) Scope {
	return Scope{loss: loss, node: event.NoNode, offsets: interval{0, Unbounded}, events: interval{0, Unbounded}}
}

// On returns s limited to one node.
func (s Scope) On(node event.NodeID) Scope {
	s.node = node
	return s
}

// In returns s limited to one partition.
func (s Scope) In(tp event.TP) Scope {
	s.tp = tp
	return s
}

// Offsets returns s limited to the offsets [from, to).
func (s Scope) Offsets(from, to int64) Scope {
	s.offsets = interval{from, to}
	return s
}

// During returns s limited to the event numbers from first to last, inclusive.
func (s Scope) During(first, last uint64) Scope {
	s.events = interval{int64(first), int64(min(last, Unbounded-1)) + 1}
	return s
}

// Since returns s limited to the event numbers from first on.
func (s Scope) Since(first uint64) Scope { return s.During(first, Unbounded) }

func (s Scope) overlaps(t Scope) bool {
	return s.loss&t.loss != 0 && (s.node == t.node || s.node == event.NoNode || t.node == event.NoNode) &&
		(s.tp == t.tp || s.tp == event.TP{} || t.tp == event.TP{}) &&
		s.offsets.overlaps(t.offsets) && s.events.overlaps(t.events)
}

// Kind is the cause of a waiver. Waived violations are counted by it.
type Kind string

// The kinds.
const (
	UncleanElection Kind = "unclean-election" // requested by the operator, a client or the topic's config
	Damaged         Kind = "damaged"          // a fault destroyed data that has no second copy on its disk
	Corrupted       Kind = "corrupted"        // a fault corrupted records that another replica has
	Wiped           Kind = "wiped"            // a disk was replaced with an empty one
	RolledBack      Kind = "rolled-back"      // a disk was replaced with a snapshot of itself
	DiskFault       Kind = "disk-fault"       // any other fault of a disk
	StoreFault      Kind = "store-fault"      // the object store has failed a read or returned corrupt data
	ClockFault      Kind = "clock-fault"
)

// Waiver permits the violations whose scope overlaps its own.
type Waiver struct {
	kind  Kind
	scope Scope
}

// Close makes the given event number the last one that w covers.
func (w *Waiver) Close(last uint64) { w.scope.events.to = int64(last) + 1 }

// Revoke makes w cover nothing, even in the past. It is for a loss that only checks of the present state ask about.
func (w *Waiver) Revoke() { w.scope.loss = 0 }

// Set is the waivers of one run. The zero value is empty.
type Set struct{ waivers []*Waiver }

// Issue adds a waiver for scope that begins at event number now, and lasts until it is closed.
func (s *Set) Issue(kind Kind, scope Scope, now uint64) *Waiver {
	w := &Waiver{kind, scope.Since(now)}
	s.waivers = append(s.waivers, w)
	return w
}

// Covers reports whether a waiver overlaps scope.
func (s *Set) Covers(scope Scope) bool {
	_, ok := s.Find(scope)
	return ok
}

// Find returns the kind of a waiver that overlaps one of the scopes. ok is false if none does.
func (s *Set) Find(scopes ...Scope) (_ Kind, ok bool) {
	for _, scope := range scopes {
		for _, w := range s.waivers {
			if w.scope.overlaps(scope) {
				return w.kind, true
			}
		}
	}
	return "", false
}
