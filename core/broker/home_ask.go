package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// job is a request of a front that home has to see to.
type job struct {
	from      event.Machine
	requestID event.RequestID
	body      event.Body
	next      event.Time // when it may be handed on: the active controller that is known may be none any more
	until     event.Time // when it is answered that nobody decides
}

// errand is a job that the active controller was asked to decide.
type errand struct {
	job
	seq uint64 // of the question
}

// owed is an answer that was decided and committed. A front gets it when this broker shows what it speaks of (K-3).
type owed struct {
	job
	says   event.Body
	offset int64
}

// patience is how long a front's request may wait for an active controller.
func patience(body event.Body) event.Time {
	const longest = 30 * event.Second
	ms := int32(0)
	switch req := body.(type) {
	case *event.CreateTopics:
		ms = req.TimeoutMs
	case *event.DeleteTopics:
		ms = req.TimeoutMs
	case *event.CreatePartitions:
		ms = req.TimeoutMs
	case *event.AddVoter:
		ms = req.TimeoutMs
	case *event.UpdateFeatures:
		ms = req.TimeoutMs
	case *event.AlterPartitionReassignments:
		ms = req.TimeoutMs
	case *event.ElectLeaders:
		ms = req.TimeoutMs
	case *event.DescribeQuorum:
		ms = describePatience
	case *event.AlterPartition:
		ms = alterPatience
	}
	if ms <= 0 {
		return longest
	}
	return min(longest, event.Time(ms)*event.Millisecond)
}

// describePatience is how long who asks for the quorum waits for a leader, in milliseconds: longer than most elections take. That there is none
// is worth knowing.
const describePatience = 3000

// alterPatience is how long a leader's proposal waits for a controller, in milliseconds: it is made anew then, as things are.
const alterPatience = 2000

// forward hands every job that may go to who decides it: this broker's own desk, or the active controller's.
func (h *home) forward(out *event.Buf) bool {
	h.recall(out)
	_, leads := h.log.Leads()
	leader := h.log.Leader().Node
	n := len(h.jobs)
	h.jobs = slices.DeleteFunc(h.jobs, func(j job) bool {
		switch {
		case h.now >= j.until:
			h.giveUp(j, event.CodeRequestTimedOut, "no controller is active: most of the metadata quorum cannot be reached", out)
		case h.now < j.next || !leads && leader == event.NoNode:
			return false
		case leads:
			h.onRequest(request{from: h.node, front: j.from, requestID: j.requestID, body: j.body}, out)
		default:
			out.Hit("broker/forwarded")
			h.errands = append(h.errands, errand{job: j, seq: h.log.Ask(leader, &event.Forward{Broker: h.node, Request: j.body}, out)})
		}
		return true
	})
	return len(h.jobs) < n
}

// recall gives up the errands that have taken too long. A controller that hangs has a kernel that acknowledges what comes, and once another one leads
// nobody asks it anything whose answer would be missed: the in-sync replicas of a partition would wait for it.
func (h *home) recall(out *event.Buf) {
	h.errands = slices.DeleteFunc(h.errands, func(e errand) bool {
		if h.now < e.until {
			return false
		}
		out.Hit("broker/errand-recalled")
		h.giveUp(e.job, event.CodeRequestTimedOut, unanswered, out)
		return true
	})
}

// forget drops a front's request, and asks no controller for it again: the client has gone, and may have had others decide something newer.
func (h *home) forget(front event.Machine, t event.RequestID, out *event.Buf) {
	left := func(j *job) bool { return j.from == front && j.requestID == t }
	n := len(h.jobs) + len(h.errands) + len(h.desk.queue)
	h.jobs = slices.DeleteFunc(h.jobs, func(j job) bool { return left(&j) })
	h.errands = slices.DeleteFunc(h.errands, func(e errand) bool { return left(&e.job) })
	h.desk.queue = slices.DeleteFunc(h.desk.queue, func(q request) bool { return q.from == h.node && q.front == front && q.requestID == t })
	if len(h.jobs)+len(h.errands)+len(h.desk.queue) < n {
		out.Hit("broker/errand-forgotten")
	}
}

// unanswered is why an errand came to nothing that anybody knows of.
const unanswered = "the active controller did not answer: it may have been done, or not"

// giveUp answers a job that nobody has decided, or may have.
func (h *home) giveUp(j job, code event.Code, reason string, out *event.Buf) {
	out.Hit("broker/decision-refused")
	_, says := h.decideOne(h.image, &request{from: h.node, body: j.body}, out)
	undo(says, code, reason)
	out.SendMachine(j.from, j.requestID, says)
}

// onQuestion takes what another broker asks.
func (h *home) onQuestion(ev *event.Event, out *event.Buf) {
	// One that is asked to stop while its store opens does not know yet whose directory it has: founded with that, a cluster would have no majority.
	if _, ok := ev.Body.(*event.Introduce); ok && h.phase > opening && !h.store.Hard().Directory.IsZero() {
		out.Reply(ev.RequestID, h.introduce())
		return
	}
	if f, ok := ev.Body.(*event.ReplicaFetch); ok && int(f.To) < h.shards {
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: f.To}, ev.RequestID, f)
		return
	}
	if h.log == nil || h.frozen || h.store.State() != store.Ready {
		out.CloseConn(ev.RequestID.Conn, "this broker is starting, stopping or has a failed disk")
		return
	}
	switch q := ev.Body.(type) {
	case *event.Packet:
		p := *q
		p.RequestID = ev.RequestID
		h.log.Question(h.now, p, out)
	case *event.RegisterBroker:
		h.onRequest(request{from: q.Broker, requestID: ev.RequestID, body: q}, out)
	case *event.Forward:
		h.onRequest(request{from: q.Broker, requestID: ev.RequestID, body: q.Request}, out)
	case *event.BrokerHeartbeat:
		out.Reply(ev.RequestID, h.hear(ev.RequestID.Conn, q))
	default:
		invariant.Violated("K-4: another broker asks home with a %T", ev.Body)
	}
}

// onRequest takes what the active controller is asked, by another broker or by a front of this one.
func (h *home) onRequest(q request, out *event.Buf) {
	if _, leads := h.log.Leads(); !leads {
		h.decline(&q, out)
		return
	}
	if _, ok := q.body.(*event.DescribeQuorum); ok { // there is nothing to decide
		h.tell(&answer{q, h.describeQuorum()}, -1, out)
		return
	}
	h.ask(q, out)
}

// onAnswer takes the answer to a question of this broker; none if it was lost.
func (h *home) onAnswer(ev *event.Event, out *event.Buf) {
	if h.leaving > 0 {
		h.reach(ev)
	}
	if _, who := ev.Body.(*event.Introduced); (who || ev.Body == nil) && h.onWho(ev, out) {
		return
	}
	if ev.Body == nil {
		h.onIntroduced(ev.RequestID.Seq, nil, out)
	}
	switch a := ev.Body.(type) {
	case *event.Introduced:
		h.onIntroduced(ev.RequestID.Seq, a, out)
		return
	case *event.Packet:
		if h.log != nil && !h.frozen && h.store.State() == store.Ready {
			h.log.Response(h.now, ev.RequestID.Seq, *a, out)
		}
		return
	case *event.RegisterBrokerReply:
		h.onRegistered(a, out)
		return
	case *event.BrokerHeartbeatReply:
		return // the image says whether it is fenced
	}
	i := slices.IndexFunc(h.errands, func(e errand) bool { return e.seq == ev.RequestID.Seq })
	if i < 0 {
		if ev.Body == nil && h.log != nil && !h.frozen && h.store.State() == store.Ready {
			h.log.Lost(h.now, ev.RequestID.Seq, ev.Status == event.StatusNotFound, out)
		}
		return
	}
	e := h.errands[i]
	h.errands = slices.Delete(h.errands, i, i+1)
	f, ok := ev.Body.(*event.Forwarded)
	switch {
	case !ok && (ev.Status == event.StatusNotFound || mutant.Enabled(mutant.ForwardTwice)) || ok && f.Code == event.CodeNotController:
		e.next = h.now + h.times.retry/4
		h.jobs = append(h.jobs, e.job)
	case !ok:
		h.giveUp(e.job, event.CodeRequestTimedOut, unanswered, out)
	default:
		h.owed = append(h.owed, owed{job: e.job, says: f.Reply, offset: f.Offset})
	}
}

// onClosed forgets the questions of a broker whose connection has ended.
func (h *home) onClosed(c event.ConnID) {
	if h.log != nil {
		h.log.Forget(c)
	}
	h.desk.missConnection(c)
}
