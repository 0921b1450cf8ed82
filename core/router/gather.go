package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// gather is a request that waits for one answer of each shard that has some of its items. It has no deadline here: shards answer at once, or keep the
// request's own.
type gather struct {
	requestID event.RequestID
	reply     event.Body
	shards    int // that have not answered yet
}

// ask hands each shard its part, nil for none, and has w wait, which is or has g. Without any part the reply is complete.
func ask[M interface {
	comparable
	event.Body
}](f *Router, w waiter, g *gather, parts []M, out *event.Buf) {
	var none M
	for s, m := range parts {
		if m != none {
			out.SendMachine(f.shard(s), g.requestID, m)
			g.shards++
		}
	}
	if g.shards == 0 {
		out.Reply(g.requestID, g.reply)
		return
	}
	f.room.Park(g.requestID, event.Never, w)
}

// gathered puts the results of one shard where they belong among all of the reply. With those of the last shard that is complete.
func gathered[R any](f *Router, g *gather, all []R, index []int, results []R, out *event.Buf) {
	if len(index) != len(results) {
		invariant.Violated("F-3: a shard answers %d items with %d results", len(index), len(results))
	}
	for i, at := range index {
		all[at] = results[i]
	}
	if g.shards--; g.shards == 0 {
		f.finish(g.requestID, g.reply, out)
	}
}

func (g *gather) expire(*Router, *event.Buf) {
	invariant.Violated("F-1: a %T has no deadline at its front", g.reply)
}

func (g *gather) cancel(*Router, *event.Buf) {}
