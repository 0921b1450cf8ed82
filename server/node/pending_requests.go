package node

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/quota"
)

// request is a request that the core is processing.
type request struct {
	seq     uint64
	frame   []byte
	cost    int64          // see admission.RequestCost; 0 for a broker's request
	pending *api.Pending   // nil once removed
	body    event.Body     // for the metrics of its topics
	since   event.Time     // when it was fully received
	limited bool           // a quota applies
	quota   *quota.Request // set once a limited request is charged
	oneWay  bool           // a Produce with acks=0
}

// pendingRequests holds one connection's in-flight requests. They are added in sequence order and usually complete in
// that order, so take tries the oldest first.
type pendingRequests struct {
	list []request // sorted by seq
	head int       // list[:head] has been removed
}

func (w *pendingRequests) add(rs ...request) {
	if len(w.list)+len(rs) > cap(w.list) {
		// On a replication lane, many removed requests may follow one that waits.
		w.list = slices.DeleteFunc(w.list, func(r request) bool { return r.pending == nil })
		w.list = slices.Grow(w.list, len(w.list)) // The spare room keeps this pass rare.
		w.head = 0
	}
	w.list = append(w.list, rs...)
}

// hasOneWay reports whether the client expects no response to one of the requests.
func (w *pendingRequests) hasOneWay() bool {
	return slices.ContainsFunc(w.list[w.head:], func(r request) bool { return r.oneWay })
}

// altersCredentials reports whether one of the requests may delete a user.
func (w *pendingRequests) altersCredentials() bool {
	return slices.ContainsFunc(w.list[w.head:], func(r request) bool {
		_, ok := r.body.(*event.AlterCredentials)
		return ok
	})
}

// take removes and returns request seq. ok is false if it is not pending.
func (w *pendingRequests) take(seq uint64) (r request, ok bool) {
	i := w.head
	if i < len(w.list) && w.list[i].seq != seq {
		at, _ := slices.BinarySearchFunc(w.list[i:], seq, func(r request, seq uint64) int {
			return cmp.Compare(r.seq, seq)
		})
		i += at
	}
	if i == len(w.list) || w.list[i].seq != seq || w.list[i].pending == nil {
		return request{}, false
	}
	r = w.list[i]
	w.list[i] = request{seq: seq}
	for w.head < len(w.list) && w.list[w.head].pending == nil {
		w.head++
	}
	if w.head == len(w.list) {
		w.list, w.head = w.list[:0], 0
	}
	return r, true
}
