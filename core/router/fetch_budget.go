package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// share returns how many of the left bytes of a fetch's budget the item may read, and how many it is charged. The
// charge is an upper bound, so that all reads together stay within the budget.
func (x *fetchItem) share(left int64) (grant, charge int64) {
	grant = min(int64(x.want.MaxBytes), left)
	return grant, min(grant, x.state.Bytes+x.state.Slack)
}

// startReads divides the fetch's byte budget in request order and reads from the shards that got a share. The first
// partition with data returns at least one whole batch (KIP-74).
func (w *fetchWait) startReads(rt *Router, out *event.Buf) {
	left, first := w.max, true
	w.fillReply(rt, out)
	for i, item := range w.items {
		if item.at.code != event.CodeNone {
			continue
		}
		s := &item.state
		bytes, charge := item.share(left)
		if s.Code != event.CodeNone || s.Bytes <= 0 || bytes <= 0 && !first {
			continue
		}
		m := rt.reads.to(item.at.shard, w)
		if mutant.Enabled(mutant.BudgetPerShard) {
			if len(m.Items) == 0 {
				bytes = min(int64(item.want.MaxBytes), w.max)
			}
		}
		if mutant.Enabled(mutant.ReplyByArrival) {
			w.order = append(w.order, i)
		}
		m.Items = append(m.Items, event.ShardGrant{Item: item.want, Bytes: bytes, Whole: first})
		left -= charge
		first = false
	}
	for s := range w.shards {
		m := rt.reads.takeUnsent(s)
		switch {
		case m != nil:
			w.shards[s] = readSent
			w.reading++
			out.SendMachine(rt.shard(s), w.requestID, m)
			if mutant.Enabled(mutant.ReadReusedBeforeResponse) {
				rt.reads.put(m, w.requestID)
			}
		case w.shards[s] == reported:
			out.SendMachine(rt.shard(s), w.requestID, &event.ShardUnwatch{})
		}
	}
	if w.reading == 0 {
		rt.unpark(w.requestID)
		w.respond(rt, out)
		return
	}
	rt.awaitReads(w.requestID, w)
}

// onData stores one shard's records and responds after the last shard.
func (w *fetchWait) onData(rt *Router, ev *event.Event, m *event.ShardData, out *event.Buf) {
	if len(m.Index) != len(m.Results) {
		invariant.Violated("F-3: shard response has %d items but %d results", len(m.Index), len(m.Results))
	}
	if w.shards[ev.From.Index] != readSent {
		invariant.Violated("F-3: shard %d returned data that was not requested", ev.From.Index)
	}
	w.shards[ev.From.Index] = unwatched
	w.reply.Held = append(w.reply.Held, m.Held...)
	for i, index := range m.Index {
		at := w.item(index).position
		if mutant.Enabled(mutant.ReplyByArrival) {
			at, w.order = w.order[0], w.order[1:]
		}
		w.reply.Partitions[at] = m.Results[i]
	}
	w.loading = w.loading || m.Loading
	if m.Read != nil {
		rt.reads.put(m.Read, w.requestID)
	}
	w.reading--
	if w.reading > 0 {
		return
	}
	ends := func(r event.FetchPartitionReply) bool { return endsWait(&r) }
	if w.loading && !w.waitDone && ev.Now < w.deadline && !slices.ContainsFunc(w.reply.Partitions, ends) {
		// A shard limits a read's wait for remote data, so that the other partitions are served. They had nothing.
		out.Hit("router/fetch-watches-again")
		w.loading = false
		w.watch(rt, out)
		rt.purgatory.Take(w.requestID)
		rt.purgatory.Park(w.requestID, w.deadline, w)
		return
	}
	w.enforceBudget(out)
	rt.unpark(w.requestID)
	w.respond(rt, out)
}

// endsWait reports whether r has records, an error or a redirection, which the client must get before max_wait.
func endsWait(r *event.FetchPartitionReply) bool {
	return len(r.Records) > 0 || r.Code != event.CodeNone || r.Diverging || r.HasPreferred
}

// enforceBudget drops records that exceed the response limit, in request order. A log may have grown since its
// shard reported, and the first batch may exceed its grant.
func (w *fetchWait) enforceBudget(out *event.Buf) {
	if mutant.Enabled(mutant.BudgetPerShard) {
		return
	}
	left, first := w.max, true
	for i := range w.reply.Partitions {
		r := &w.reply.Partitions[i]
		if len(r.Records) == 0 {
			continue
		}
		if first { // within its grant, or a single oversized batch
			left -= int64(r.Bytes())
			first = false
			continue
		}
		for n, piece := range r.Records {
			if int64(len(piece)) > left {
				out.Hit("router/fetch-cut")
				r.Records = r.Records[:n]
				piece = wholeBatches(piece[:max(left, 0)])
				if len(piece) > 0 {
					r.Records = append(r.Records, piece)
					left -= int64(len(piece))
				}
				break
			}
			left -= int64(len(piece))
		}
	}
}

// wholeBatches returns p without a trailing incomplete batch.
func wholeBatches(p []byte) []byte {
	for rest := p; ; {
		var err error
		_, rest, err = record.Parse(rest)
		if err != nil {
			return p[:len(p)-len(rest)]
		}
	}
}
