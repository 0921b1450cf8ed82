package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A leader that has been replaced without learning of it lacks what its successor has written. If it told a consumer
// where the log ends, that a position is beyond that end, or which offsets its group has committed, the consumer would
// skip or repeat records. The router therefore holds such a response until the image is confirmed, and sends those
// results only if no other broker has led since (F-7). The others become errors that clients retry.

// endClaim is a result that is right only if the log has no later records on another broker.
type endClaim struct {
	index   int // in the response
	tp      event.TP
	epoch   int32              // the leader epoch in the image from which the request was served
	offsets *event.OffsetFetch // the request, if the result is a group's offsets
}

// confirmWait is a complete response that waits for ImageConfirmed.
type confirmWait struct {
	requestID event.RequestID
	reply     event.Body
	claims    []endClaim
}

// claimEnd appends a claim about tp, unless no other broker can lead it.
func (rt *Router) claimEnd(claims []endClaim, index int, tp event.TP) []endClaim {
	if mutant.Enabled(mutant.ReplacedLeaderReportsEnd) {
		return claims
	}
	_, p := rt.image.StoredPartition(tp)
	if p == nil || len(p.Replicas) == 1 && p.Leader == rt.cfg.Node {
		return claims
	}
	return append(claims, endClaim{index: index, tp: tp, epoch: p.LeaderEpoch})
}

// replyConfirmed sends reply once its claims are confirmed or withdrawn. The request must not be in the purgatory.
func (rt *Router) replyConfirmed(t event.RequestID, reply event.Body, claims []endClaim, out *event.Buf) {
	if len(claims) == 0 {
		out.Reply(t, reply)
		return
	}
	out.SendMachine(event.MetadataManager, t, &event.ConfirmImage{})
	rt.purgatory.Park(t, rt.now+event.MaxConfirmationTime, &confirmWait{requestID: t, reply: reply, claims: claims})
}

func (w *confirmWait) onConfirmed(rt *Router, _ *event.Event, _ *event.ImageConfirmed, out *event.Buf) {
	for _, c := range w.claims {
		// A reassignment can start the next epoch under the same leader, which leaves no room for another.
		if _, p := rt.image.StoredPartition(c.tp); p == nil || p.Leader != rt.cfg.Node || p.LeaderEpoch > c.epoch+1 {
			out.Hit("router/replaced-leader-withholds-end")
			w.withdraw(c)
		}
	}
	rt.finish(w.requestID, w.reply, out)
}

func (w *confirmWait) expire(_ *Router, out *event.Buf) {
	out.Hit("router/end-unconfirmed")
	for _, c := range w.claims {
		w.withdraw(c)
	}
	out.Reply(w.requestID, w.reply)
}

func (w *confirmWait) cancel(_ *Router, out *event.Buf) {
	event.Return(event.HeldBy(w.reply), func(back event.Event) { out.SendMachine(back.To, w.requestID, back.Body) })
}

// withdraw replaces the result of c with an error.
func (w *confirmWait) withdraw(c endClaim) {
	const code = event.CodeNotLeaderOrFollower
	notCoordinator := event.Failure{Code: event.CodeNotCoordinator}
	switch i := c.index; reply := w.reply.(type) {
	case *event.OffsetFetchReply:
		w.reply = c.offsets.ErrorReply(notCoordinator)
	case *event.GroupBatchReply:
		reply.Items[i] = c.offsets.ErrorReply(notCoordinator)
	case *event.FetchReply:
		reply.Partitions[i].Code = code
	case *event.ListOffsetsReply:
		reply.Partitions[i] = event.NewListOffsetsReply(1, code).Partitions[0]
	case *event.OffsetForLeaderEpochReply:
		reply.Partitions[i].Code = code
	}
}
