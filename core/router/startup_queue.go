package router

import "github.com/highwater-log/highwater/core/event"

// requestQueue holds requests that wait for the first image (F-4) or for a newer one, in arrival order.
type requestQueue struct{ parked []queuedRequest }

type queuedRequest struct {
	requestID event.RequestID
	body      event.Request
	deadline  event.Time
}

// next returns the earliest deadline.
func (q *requestQueue) next() event.Time {
	if len(q.parked) == 0 {
		return event.Never
	}
	return q.parked[0].deadline
}

// park queues a request until the broker is ready, or rejects it if the queue is full.
func (q *requestQueue) park(rt *Router, now event.Time, t event.RequestID, body event.Request, out *event.Buf) {
	if len(q.parked) >= rt.cfg.MaxParked {
		out.Hit("router/too-early-full")
		rejectNotReady(t, body, out)
		return
	}
	out.Hit("router/too-early")
	q.parked = append(q.parked, queuedRequest{t, body, now + rt.cfg.StartWait})
}

// serve serves all queued requests.
func (q *requestQueue) serve(rt *Router, now event.Time, out *event.Buf) {
	parked := q.parked
	q.parked = nil
	for _, r := range parked {
		rt.serve(now, r.requestID, r.body, out)
	}
}

// expire rejects the requests whose deadline has passed.
func (q *requestQueue) expire(now event.Time, out *event.Buf) {
	for len(q.parked) > 0 && q.parked[0].deadline <= now {
		r := q.parked[0]
		q.parked = q.parked[1:]
		out.Hit("router/start-too-long")
		rejectNotReady(r.requestID, r.body, out)
	}
}

// drop removes the requests of connection c.
func (q *requestQueue) drop(c event.ConnID) {
	kept := q.parked[:0]
	for _, r := range q.parked {
		if r.requestID.Conn != c {
			kept = append(kept, r)
		}
	}
	clear(q.parked[len(kept):])
	q.parked = kept
}

// rejectNotReady responds with the request's NotReady error, or closes the connection if it declares none.
func rejectNotReady(t event.RequestID, req event.Request, out *event.Buf) {
	failure := req.Descriptor().NotReady
	if failure.Code == event.CodeNone {
		out.CloseConn(t.Conn, "the broker is still starting")
		return
	}
	out.Reply(t, req.(event.Rejectable).ErrorReply(failure))
}
