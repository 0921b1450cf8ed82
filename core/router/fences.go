package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func listFences(im *metadata.Image) event.Body {
	reply := &event.ListFencesReply{}
	for t := range im.Topics() {
		if t.IsFenced() {
			reply.Topics = append(reply.Topics, event.FencedTopic{Name: t.Name, Fence: t.Fence()})
		}
	}
	return reply
}

// enforceFences calls this broker's coordinators of topic, which is nil if it does not exist. The router's image must
// have the fences too: a partition that it lacks is then created after them, so every coordinator of it knows them.
func (w *coordinatorWait) enforceFences(rt *Router, topic *metadata.Topic, req *event.EnforceFences, out *event.Buf) {
	all := &event.EnforceFencesReply{}
	if f := rt.image.CheckFences(req); f.Code != event.CodeNone {
		w.results = append(w.results, req.ErrorReply(f))
	} else if topic != nil {
		all.Total = topic.Count()
		w.callAll(rt, topic, req, out)
	}
	w.merge = func(results []event.Body) event.Body {
		for _, result := range results {
			r := result.(*event.EnforceFencesReply)
			if r.Code != event.CodeNone {
				return r
			}
			all.Partitions = append(all.Partitions, r.Partitions...)
			all.Producers = append(all.Producers, r.Producers...)
			all.Transactions = append(all.Transactions, r.Transactions...)
		}
		return all
	}
}
