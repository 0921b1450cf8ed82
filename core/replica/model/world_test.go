package model

import (
	"fmt"
	"math/bits"
	"strings"
)

const (
	replicas   = 3
	noReplica  = replicas // sentinel replica index
	maxRecords = 3        // per log
	backlog    = 10       // maximum assignments not yet applied everywhere
)

// name returns a replica's letter in traces.
func name(i uint8) string { return "ABC-"[i : i+1] }

// set is a bit set of replicas.
type set uint8

func one(i uint8) set          { return 1 << i }
func (s set) has(i uint8) bool { return s>>i&1 == 1 }
func (s set) size() uint8      { return uint8(bits.OnesCount8(uint8(s))) }

func (s set) String() string {
	var names []string
	for i := range uint8(replicas) {
		if s.has(i) {
			names = append(names, name(i))
		}
	}
	return "{" + strings.Join(names, " ") + "}"
}

// record holds the epoch and leader incarnation that wrote it. With the offset, that is unique even if an epoch is
// reused. The zero value means no record.
type record struct{ epoch, incarnation uint8 }

// log is the records of a replica, by offset.
type log [maxRecords]record

func (l *log) end() uint8 {
	for i, r := range l {
		if r == (record{}) {
			return uint8(i)
		}
	}
	return maxRecords
}

// lastEpoch returns the epoch of the last record, or 0 if the log is empty.
func (l *log) lastEpoch() uint8 {
	epoch, _ := l.endOffsetFor(^uint8(0))
	return epoch
}

// endOffsetFor returns the largest epoch <= epoch and its end offset.
func (l *log) endOffsetFor(epoch uint8) (largest, end uint8) {
	for i, r := range l {
		if r.epoch != 0 && r.epoch <= epoch {
			largest, end = r.epoch, uint8(i)+1
		}
	}
	return largest, end
}

// sharesPrefix reports whether both logs have the same first n records.
func (l *log) sharesPrefix(other *log, n uint8) bool {
	for i := range n {
		if l[i] != other[i] || l[i] == (record{}) {
			return false
		}
	}
	return true
}

func (l *log) truncate(to uint8) { clear(l[to:]) }

func (l *log) String() string {
	var s strings.Builder
	for _, r := range l[:l.end()] {
		fmt.Fprintf(&s, " e%d%s", r.epoch, strings.Repeat("'", int(r.incarnation)-1))
	}
	return "[" + strings.TrimPrefix(s.String(), " ") + "]"
}

// assignment is the partition state committed by the controller.
type assignment struct {
	leader      uint8
	epoch       uint8
	incarnation uint8 // the leader incarnation that the epoch was granted to
	isr, elr    set
	min         uint8 // min.insync.replicas
	config      bool  // only min changed; the partition epoch did not
}

// node is one broker with its replica.
type node struct {
	memory, disk log
	flushed      uint8
	hw           uint8 // high watermark
	incarnation  uint8 // models the broker epoch
	at           uint8 // index of its current assignment in history

	// Leader state.
	start        uint8           // epoch start offset
	proposed     set             // the ISR in flight, 0 for none
	reported     [replicas]uint8 // flushed offset + 1 of each matching follower; 0 if unknown
	incarnations [replicas]uint8 // the follower incarnation that reported it

	inFlight fetch
}

// fetch is a fetch request and, later, its response. Each follower has at most one in flight.
type fetch struct {
	stage       stage
	to          uint8
	epoch       uint8 // the follower's current leader epoch
	end         uint8 // the follower's log end offset
	lastEpoch   uint8 // epoch of the follower's last record
	flushed     uint8
	incarnation uint8

	diverging      bool  // on the leader, divergingEpoch ends at divergingEnd
	divergingEpoch uint8 // 0 for none
	divergingEnd   uint8
	records        log // starting at offset end
	hw             uint8
}

type stage uint8

const (
	requested stage = iota + 1
	responded
)

// proposal is an ISR on its way to the controller. It may arrive any number of times.
type proposal struct {
	isr          set
	epoch        uint8
	incarnations [replicas]uint8 // of the joining replicas, as seen by the leader
}

// bounds limits how often each kind of event may occur in a history.
type bounds struct {
	epochs      uint8 // the largest leader epoch
	appends     uint8
	powerLosses uint8 // each affects one broker
	wipes       uint8 // restarts with an empty disk
	configs     uint8 // changes of min.insync.replicas
	repeats     uint8 // duplicated or reordered responses
	late        uint8 // 1: responses can be delayed; 2: requests too
}

// world is the complete model state. It has no pointers, so it can be copied and compared.
type world struct {
	omitted     rule
	left        bounds
	history     [backlog]assignment // assignments still in use; the last is current
	n           uint8
	nodes       [replicas]node
	sent        [2]proposal
	duplicate   fetch // a response that will be delivered again
	duplicateTo uint8
	committed   log
	wiped       bool
}

func newWorld(b bounds, minISR uint8, omitted rule) world {
	w := world{omitted: omitted, left: b, n: 1}
	w.history[0] = assignment{leader: 0, epoch: 1, incarnation: 1, isr: 1<<replicas - 1, min: minISR}
	for i := range w.nodes {
		w.nodes[i].incarnation = 1
	}
	return w
}

// current returns the latest committed assignment.
func (w *world) current() *assignment { return &w.history[w.n-1] }

// view is the assignment that i acts on.
func (w *world) view(i uint8) *assignment { return &w.history[w.nodes[i].at] }

// checkInvariants returns the first invariant violation, if any.
func (w *world) checkInvariants() error {
	now, end := w.current(), w.committed.end()
	if now.isr|now.elr == 0 && !w.wiped {
		return fmt.Errorf("no replica is electable, although no disk was lost")
	}
	for i := range uint8(replicas) {
		n := &w.nodes[i]
		if (now.isr | now.elr).has(i) && !n.disk.sharesPrefix(&w.committed, end) {
			return fmt.Errorf("%s is electable with %s on disk, but the committed log is %s",
				name(i), &n.disk, &w.committed)
		}
		if w.leads(i) && w.view(i).epoch == now.epoch && !n.memory.sharesPrefix(&w.committed, end) {
			return fmt.Errorf("%s leads with %s, but the committed log is %s", name(i), &n.memory, &w.committed)
		}
		if !n.memory.sharesPrefix(&w.committed, n.hw) {
			return fmt.Errorf("%s exposes %s up to %d, but the committed log is %s",
				name(i), &n.memory, n.hw, &w.committed)
		}
		for j := range i {
			if at, differ := findMismatch(&n.memory, &w.nodes[j].memory); differ {
				return fmt.Errorf("%s has %s and %s has %s: same epoch at offset %d, but different prefixes",
					name(j), &w.nodes[j].memory, name(i), &n.memory, at)
			}
		}
	}
	return nil
}

// findMismatch looks for an offset at which the logs have the same epoch but different prefixes.
func findMismatch(a, b *log) (at int, differ bool) {
	for i := range a {
		if a[i].epoch != 0 && a[i].epoch == b[i].epoch && !a.sharesPrefix(b, uint8(i)+1) {
			return i, true
		}
	}
	return 0, false
}
