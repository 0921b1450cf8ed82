package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
)

// pendingTrim is a ShardDeleteRecords request in progress. To trim a log is to advance its log start offset.
type pendingTrim struct {
	from      event.Machine
	requestID event.RequestID
	key       uint64 // key in Shard.deadlines and Shard.trims
	tps       []event.TP
	items     []event.DeleteRecordsPartition
	next      int // first item not yet attempted
	remaining int // items without a result
	mirrored  bool
	response  event.ShardDeletedRecords
}

// trimAck is a delayed result: item i of w succeeds once the durable log start offset is at least start.
type trimAck struct {
	w     *pendingTrim
	i     int
	start int64
}

// onDeleteRecords advances log start offsets, waiting for journal space if necessary.
func (s *Shard) onDeleteRecords(ev *event.Event, m *event.ShardDeleteRecords, out *event.Buf) {
	s.nextKey++
	w := &pendingTrim{
		from: ev.From, requestID: ev.RequestID, key: s.nextKey, tps: m.TP, items: m.Items, remaining: len(m.Items),
		mirrored: m.Mirrored,
		response: event.ShardDeletedRecords{
			Index: m.Index, Results: make([]event.DeleteRecordsPartitionReply, len(m.Items)),
		},
	}
	for i := range w.response.Results {
		w.response.Results[i].Code = codePending
	}
	s.trims[w.key] = w
	if len(s.blockedTrims) > 0 || !s.tryTrim(w, out) {
		out.Hit("shard/trim-held")
		s.blockedTrims = append(s.blockedTrims, w)
	}
	if w.remaining > 0 {
		s.deadlines.Set(w.key, m.Deadline)
	}
}

// tryTrim processes the items of w in order until the journal is full. It reports whether it reached the end.
func (s *Shard) tryTrim(w *pendingTrim, out *event.Buf) bool {
	for ; w.next < len(w.items); w.next++ {
		if w.response.Results[w.next].Code == codePending && !s.trimItem(w, w.next, out) {
			return false
		}
	}
	return true
}

// resumeTrims retries blocked requests in arrival order. It reports whether any item was processed.
func (s *Shard) resumeTrims(out *event.Buf) (tried bool) {
	for len(s.blockedTrims) > 0 {
		w := s.blockedTrims[0]
		before := w.next
		done := s.tryTrim(w, out)
		tried = tried || w.next > before
		if !done {
			break
		}
		s.removeBlockedTrim(w)
	}
	return tried
}

// trimItem validates one item and stages its journal entry. It returns false, with no side effects, if the item must
// wait for journal space.
func (s *Shard) trimItem(w *pendingTrim, i int, out *event.Buf) bool {
	p := s.partitions[w.tps[i]]
	start, code := s.resolveTrimOffset(p, w.items[i].Offset, w.mirrored)
	switch {
	case code != event.CodeNone:
		s.completeTrimItem(w, i, code, -1, out)
		return true
	case start <= p.logStart():
		// Readers already see the current start, so report no less, once every possible next leader has it.
		start = p.logStart()
		if start <= p.lowWatermark() {
			s.completeTrimItem(w, i, event.CodeNone, start, out)
		} else {
			p.trims = append(p.trims, trimAck{w, i, start})
		}
		return true
	case p.isTiered(): // the new start is committed to the metadata log first
		p.trims = append(p.trims, trimAck{w, i, start})
		p.tier.leader.Wake()
		return true
	}
	result := s.replicas.Trim(p.Partition, start, out)
	switch result {
	case replication.TrimStaged:
		p.trims = append(p.trims, trimAck{w, i, start})
	case replication.TrimAwaitsRepair: // The leader is about to resign.
		s.completeTrimItem(w, i, event.CodeNotLeaderOrFollower, -1, out)
	case replication.TrimAwaitsJournal:
		return false
	}
	return true
}

// resolveTrimOffset returns the log start offset that a DeleteRecords offset stands for, or an error code. The offset
// may lie after a damaged range: this is how an operator gives up lost records.
func (s *Shard) resolveTrimOffset(p *partition, offset int64, mirrored bool) (int64, event.Code) {
	switch {
	case p == nil || p.deleted:
		return -1, codeNotHosted
	case s.readOnly:
		return -1, event.CodeKafkaStorageError
	case s.store.State() != store.Ready || p.Replica().Role() != replica.Leader || p.isSuspended():
		return -1, event.CodeNotLeaderOrFollower
	case mirrored != (p.mirror == event.Mirrored),
		p.mirror == event.FailingBack,
		!mirrored && p.Replica().Assignment().Limits.Compacted && !p.Replica().Assignment().Limits.Deleted:
		return -1, event.CodePolicyViolation
	}
	end := min(p.Replica().HighWatermark(), p.Log().Flushed())
	if offset == event.HighWatermark {
		offset = end
	}
	if offset < 0 || offset > end {
		return -1, event.CodeOffsetOutOfRange
	}
	return offset, event.CodeNone
}

// releaseTrims completes the DeleteRecords items whose offset the replicated log start of p has reached.
func (s *Shard) releaseTrims(p *partition, out *event.Buf) {
	start := p.lowWatermark()
	kept := p.trims[:0]
	for _, x := range p.trims {
		if x.start > start {
			kept = append(kept, x)
			continue
		}
		s.completeTrimItem(x.w, x.i, event.CodeNone, start, out)
	}
	clear(p.trims[len(kept):])
	p.trims = kept
}

// completeTrimItem sets the result of item i, and sends the response once every item has one.
func (s *Shard) completeTrimItem(w *pendingTrim, i int, code event.Code, low int64, out *event.Buf) {
	r := &w.response.Results[i]
	if r.Code != codePending {
		return // already timed out
	}
	*r = event.DeleteRecordsPartitionReply{Code: code, LowWatermark: low}
	w.remaining--
	if w.remaining > 0 {
		return
	}
	s.deadlines.Cancel(w.key)
	delete(s.trims, w.key)
	out.SendMachine(w.from, w.requestID, &w.response)
}

// failTrim fails all incomplete items of w with code. Trims that were already staged may still take effect.
func (s *Shard) failTrim(w *pendingTrim, code event.Code, out *event.Buf) {
	s.removeBlockedTrim(w)
	w.next = len(w.items)
	for i := range w.items {
		s.completeTrimItem(w, i, code, -1, out)
	}
}

// removeBlockedTrim removes w from the requests waiting for journal space.
func (s *Shard) removeBlockedTrim(w *pendingTrim) {
	for i, h := range s.blockedTrims {
		if h == w {
			s.blockedTrims = append(s.blockedTrims[:i], s.blockedTrims[i+1:]...)
			return
		}
	}
}
