package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// gather is a request waiting for one response from each involved shard. It has no deadline in the router: shards
// either respond promptly or enforce the request's timeout.
type gather struct {
	requestID event.RequestID
	reply     event.Body
	shards    int        // outstanding responses
	claims    []endClaim // the results that need a confirmed image
}

// scatter sends each non-nil part to its shard and parks w, which embeds g. If there are no parts it responds
// immediately.
func scatter[M interface {
	comparable
	event.Body
}](rt *Router, w waiter, g *gather, parts []M, out *event.Buf) {
	var none M
	for s, m := range parts {
		if m != none {
			out.SendMachine(rt.shard(s), g.requestID, m)
			g.shards++
		}
	}
	if g.shards == 0 {
		out.Reply(g.requestID, g.reply)
		return
	}
	rt.purgatory.Park(g.requestID, event.Never, w)
}

// collect copies one shard's results to their positions in all, and responds after the last shard.
func collect[R any](rt *Router, g *gather, all []R, index []int, results []R, out *event.Buf) {
	if len(index) != len(results) {
		invariant.Violated("F-3: shard response has %d items but %d results", len(index), len(results))
	}
	for i, at := range index {
		all[at] = results[i]
	}
	g.shards--
	if g.shards == 0 {
		rt.unpark(g.requestID)
		rt.replyConfirmed(g.requestID, g.reply, g.claims, out)
	}
}

func (g *gather) expire(*Router, *event.Buf) {
	invariant.Violated("F-1: the wait for a %T expired, but it has no deadline", g.reply)
}

func (g *gather) cancel(*Router, *event.Buf) {}
