package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A read from a disk that hangs never completes. The router responds without it if it holds up other shards, or if the
// client should ask another broker by now. Otherwise it keeps waiting, because the disk may only be slow.

// stalledReadInterval is the time between two such checks of a request.
const stalledReadInterval = 3 * event.Second

// awaitReads parks w until its next check.
func (rt *Router) awaitReads(id event.RequestID, w waiter) {
	rt.purgatory.Take(id)
	interval := stalledReadInterval
	if mutant.Enabled(mutant.ReadAbandonedEarly) {
		interval = event.Millisecond
	}
	rt.purgatory.Park(id, rt.now+interval, w)
}

// checkStalledReads may respond without records for the partitions that are still being read.
func (w *fetchWait) checkStalledReads(rt *Router, out *event.Buf) {
	responds := false
	for i, item := range w.items {
		r := &w.reply.Partitions[i]
		if item.at.code != event.CodeNone || w.shards[item.at.shard] != readSent {
			responds = true
			continue
		}
		if at := rt.locateForFetch(&item.part, w.rack); at.code != event.CodeNone {
			*r = event.NewFetchReply(1, at.code).Partitions[0]
			r.Leader = at.leader
			responds = true
		}
	}
	if !responds && !w.hasIdlePartitions() {
		rt.awaitReads(w.requestID, w)
		return
	}
	out.Hit("router/stalled-read-abandoned")
	w.enforceBudget(out)
	w.respond(rt, out)
}

// hasIdlePartitions reports whether the session has partitions on a shard that is not being read. A shard keeps
// reporting after the client has removed its last partition from the session, so its report alone does not show that.
func (w *fetchWait) hasIdlePartitions() bool {
	return w.hasSessionItems() && slices.ContainsFunc(w.session.parts, func(p *sessionPart) bool {
		return w.shards[p.item.at.shard] == reported
	})
}

// expire responds if a partition has moved. The lookups without a result then fail with a retriable error.
func (w *listOffsetsWait) expire(rt *Router, out *event.Buf) {
	hasMoved := func(tp event.TP) bool {
		_, p := rt.image.StoredPartition(tp)
		return p == nil || p.Leader != rt.cfg.Node
	}
	if !slices.ContainsFunc(w.led, hasMoved) {
		rt.awaitReads(w.requestID, w)
		return
	}
	out.Hit("router/stalled-lookup-abandoned")
	rt.replyConfirmed(w.requestID, w.reply, w.claims, out)
}
