package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// kind is the type of a scheduled item. It determines the meaning of item.a and item.b.
type kind uint8

const (
	dueTimer        kind = iota + 1 // see Cluster.Schedule
	dueArrival                      // bytes or a close arrive on a link, in direction a
	dueIO                           // disk operation b of incarnation a completes
	dueTick                         // timer of worker b of incarnation a
	dueTurn                         // worker b of incarnation a processes its inbox
	dueMessage                      // a message between workers of incarnation a arrives; b is from<<8 | to
	dueBoot                         // the node boots, if incarnation a is still its latest
	dueFreeSpace                    // a disk-full fault expires
	dueRestart                      // the operator restarts incarnation a after a disk failure
	dueResume                       // a pause of incarnation a ends
	duePeerDial                     // a dial of incarnation a reaches the peer; b is index<<32 | attempt, also below
	duePeerDialDone                 // the result of that dial comes back
	duePeerTick                     // timer of a peer connection
	duePeerTimeout                  // TCP times out on an unresponsive peer connection
	dueGate                         // the gate of a link may continue
	dueSweep                        // incarnation a looks for clients that keep memory from others
	dueObjectEffect                 // object request a takes effect
	dueObjectResult                 // its result reaches the node
	dueTask                         // a task of worker b of incarnation a returns
	dueTransmit                     // the flows of a link admit more bytes
)

// item is a scheduled simulator event. Items with equal times are ordered by a random tie-break.
type item struct {
	at   event.Time
	tie  uint64
	id   uint64
	kind kind
	a, b uint64
	node *node
	link *Link
	run  func(at event.Time)
}

func (x *item) before(y *item) bool {
	if x.at != y.at {
		return x.at < y.at
	}
	if x.tie != y.tie {
		return x.tie < y.tie
	}
	return x.id < y.id
}

// queue is a priority queue of items. Most items are due before any timer, so they bypass the heap.
type queue struct {
	soon  []item // latest first; all are before every item of the heap
	later itemHeap
}

// maxSoon bounds queue.soon, and so the cost of an insertion.
const maxSoon = 32

func (q *queue) len() int { return len(q.soon) + len(q.later.items) }

func (q *queue) push(x *item) {
	if len(q.soon) == maxSoon {
		q.later.push(&q.soon[0])
		q.soon = slices.Delete(q.soon, 0, 1)
	}
	if len(q.later.items) > 0 && !x.before(&q.later.items[0]) {
		q.later.push(x)
		return
	}
	i := len(q.soon)
	q.soon = append(q.soon, item{})
	for ; i > 0 && q.soon[i-1].before(x); i-- {
		q.soon[i] = q.soon[i-1]
	}
	q.soon[i] = *x
}

// nextTime returns when the first item is due. The queue must not be empty.
func (q *queue) nextTime() event.Time {
	if len(q.soon) == 0 {
		return q.later.items[0].at
	}
	return q.soon[len(q.soon)-1].at
}

// pop moves the first item to x. The queue must not be empty.
func (q *queue) pop(x *item) {
	if len(q.soon) == 0 {
		*x = q.later.items[0]
		q.later.removeFirst()
		return
	}
	last := len(q.soon) - 1
	*x = q.soon[last]
	q.soon = q.soon[:last]
}

// expedite reschedules all items of kind k to no later than at.
func (q *queue) expedite(k kind, at event.Time) {
	all := slices.Concat(q.soon, q.later.items)
	*q = queue{}
	for _, x := range all {
		if x.kind == k {
			x.at = min(x.at, at)
		}
		q.push(&x)
	}
}

// itemHeap is a binary heap of items.
type itemHeap struct{ items []item }

func (q *itemHeap) push(x *item) {
	q.items = append(q.items, item{})
	i := len(q.items) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !x.before(&q.items[up]) {
			break
		}
		q.items[i] = q.items[up]
		i = up
	}
	q.items[i] = *x
}

func (q *itemHeap) removeFirst() {
	last := len(q.items) - 1
	items, x := q.items[:last], &q.items[last]
	i := 0
	for down := 1; down < last; down = 2*i + 1 {
		if down+1 < last {
			down += earlierOf(&items[down], &items[down+1])
		}
		if !items[down].before(x) {
			break
		}
		items[i] = items[down]
		i = down
	}
	q.items[i] = *x
	*x = item{}
	q.items = items
}

// earlierOf returns 0 if x is before y, and 1 otherwise. Either is equally likely, so it avoids a branch.
func earlierOf(x, y *item) int {
	if x.at == y.at && y.before(x) {
		return 1
	}
	return int(uint64(y.at-x.at) >> 63) // times are not negative, so this cannot overflow
}
