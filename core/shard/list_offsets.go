package shard

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/store"
)

// pendingLookup is a ShardListOffsets request in progress.
type pendingLookup struct {
	from      event.Machine
	requestID event.RequestID
	tps       []event.TP
	items     []event.ListOffsetsPartition
	contexts  []readContext
	ifAbsent  []event.Code // by item: the result of a search that finds nothing, as of when its end was fixed
	ends      []int64      // by item: the offset at which its search ends
	remaining int
	response  event.ShardListedOffsets
	ofReplica bool
	stable    bool  // the log ends at the last stable offset
	held      int64 // bytes of batches in response
}

// OffsetResolver replaces the batches in r with the record that matches timestamp, as described at
// event.ListOffsetsPartitionReply. It must be deterministic.
type OffsetResolver = func(r event.ListOffsetsPartitionReply, timestamp int64) event.ListOffsetsPartitionReply

// limitBatches bounds the batches in the response to the size of one read. Beyond that, the shard finds the record of
// item i itself, although decompression is better kept off its event loop.
func (w *pendingLookup) limitBatches(s *Shard, i int, out *event.Buf) {
	r := &w.response.Results[i]
	size := int64(len(r.Batch) + len(r.Next))
	if w.held+size <= s.cfg.Store.MaxReadBytes || s.cfg.ResolveOffset == nil {
		w.held += size
		return
	}
	out.Hit("shard/offset-resolved")
	*r = s.cfg.ResolveOffset(*r, w.items[i].Timestamp)
}

// onListOffsets serves each lookup from the in-memory log state, or by reading the batch that holds the timestamp.
func (s *Shard) onListOffsets(ev *event.Event, m *event.ShardListOffsets, out *event.Buf) {
	n := len(m.Items)
	w := &pendingLookup{
		from: ev.From, requestID: ev.RequestID, tps: m.TP, items: m.Items, ofReplica: m.DebugReplica,
		contexts: make([]readContext, n), ifAbsent: make([]event.Code, n), remaining: n + 1, stable: m.ReadCommitted,
		ends:     make([]int64, n),
		response: event.ShardListedOffsets{Index: m.Index, Results: make([]event.ListOffsetsPartitionReply, n)},
	}
	for i := range m.Items {
		s.beginLookup(w, i, out)
	}
	w.finish(s, out)
}

// beginLookup completes item i, or starts the store lookup that will.
func (s *Shard) beginLookup(w *pendingLookup, i int, out *event.Buf) {
	r := &w.response.Results[i]
	*r = event.ListOffsetsPartitionReply{Offset: -1, Timestamp: -1, Epoch: -1}
	p := s.partitions[w.tps[i]]
	if p == nil {
		r.Code = codeNotHosted
	} else if w.ofReplica && w.items[i].Timestamp == event.TimestampWritable {
		if rejection, ok := s.produceRejection(p, -1); ok {
			r.Code = rejection.Code
		} else if s.store.Full() {
			r.Code = event.CodeKafkaStorageError
		} else if s.store.StalledSince() <= s.now-store.StalledFlush {
			r.Code = event.CodeRequestTimedOut
		}
	} else if w.ofReplica && w.items[i].Timestamp == event.TimestampTierStatus {
		r.Code = checkLeader(p, -1)
		if p.divergesFromTier() { // The status says what the restart of the log is waiting for.
			r.Code = event.CodeNone
		}
		if r.Code == event.CodeNone && p.tier.leader != nil {
			r.Tier = p.tier.leader.Status()
		} else if problem := s.tier.StoreProblem(); r.Code == event.CodeNone && problem != "" {
			r.Tier = &event.TierStatus{Problem: problem}
		}
	} else if w.ofReplica {
		lookupReplicaOffset(p, w.items[i].Timestamp, r)
	} else {
		r.Code = w.check(p, i)
		if r.Code == event.CodeNone {
			end := p.Replica().HighWatermark()
			if w.stable {
				end = p.lastStable(end)
			}
			if ts := w.items[i].Timestamp; ts >= 0 || ts == event.TimestampMax {
				w.contexts[i] = readContext{p: p, log: p.Stored(), epoch: p.Replica().Epoch()}
				_, w.ifAbsent[i] = p.Replica().LatestOffset()
				w.ends[i] = end
				s.findTimestamp(w.tps[i], ts, end, w, i, out)
				return
			}
			lookupSpecialOffset(p, w.items[i].Timestamp, r)
			if w.stable && w.items[i].Timestamp == event.TimestampLatest {
				r.Offset = min(r.Offset, end)
			}
		}
	}
	w.finish(s, out)
}

// check returns CodeNone if p can serve item i to a consumer.
func (w *pendingLookup) check(p *partition, i int) event.Code {
	code := checkLeader(p, w.items[i].CurrentEpoch)
	if code == event.CodeNone && w.stable {
		return p.checkTxnState()
	}
	return code
}

// epochOf returns the leader epoch of the record at offset, or -1 if it is not known.
func epochOf(p *partition, offset int64) int32 {
	switch l := p.Log(); {
	case offset == l.End():
		return p.Replica().Epoch() // the log records an epoch only with its first batch
	case offset < l.Start():
		return p.tier.leader.EpochAt(offset)
	case offset == l.Start() && len(l.Epochs()) > 0:
		return l.Epochs()[0].Epoch
	default:
		return log.EpochAt(l.Epochs(), offset)
	}
}

// lookupSpecialOffset resolves the special timestamps that need no I/O.
func lookupSpecialOffset(p *partition, special int64, r *event.ListOffsetsPartitionReply) {
	switch special {
	case event.TimestampEarliest:
		r.Offset, r.Epoch = p.logStart(), epochOf(p, p.logStart())
	case event.TimestampEarliestLocal:
		r.Offset, r.Epoch = p.Log().Start(), epochOf(p, p.Log().Start())
	case event.TimestampLatest:
		r.Offset, r.Code = latestOffset(p)
		if r.Code == event.CodeNone {
			r.Epoch = p.Replica().Epoch()
		}
	case event.TimestampLatestTiered, event.TimestampPendingUpload:
		lookupTieredOffset(p, special, r)
	default:
		r.Code = event.CodeUnsupportedVersion
	}
}

// lookupReplicaOffset returns the start or end of the local log, on a leader or a follower. It is for operators
// comparing replicas, not for consumers.
func lookupReplicaOffset(p *partition, special int64, r *event.ListOffsetsPartitionReply) {
	switch log := p.Log(); {
	case special == event.TimestampEarliest:
		r.Offset = log.Start()
	case special == event.TimestampDivergence:
		if offset, stopped := p.Replica().Divergence(); stopped {
			r.Offset, r.Epoch = offset, p.Replica().Epoch()
		}
	case special != event.TimestampLatest:
		r.Code = event.CodeUnsupportedVersion
	case len(p.Stored().Damaged()) > 0:
		r.Code = event.CodeKafkaStorageError
	default:
		r.Offset, r.Epoch = log.End(), log.LastEpoch()
	}
}

// latestOffset returns the end offset visible to consumers. It fails for a damaged log, whose real end may be lost.
func latestOffset(p *partition) (int64, event.Code) {
	if len(p.Stored().Damaged()) > 0 {
		return -1, event.CodeKafkaStorageError
	}
	return p.Replica().LatestOffset()
}

// onRead receives the result of searching the local log for item i.
func (w *pendingLookup) onRead(s *Shard, i int, done *store.ReadDone, out *event.Buf) {
	if p := w.contexts[i].p; done.Code == event.CodeNone && p.isRemote(p.logStart()) {
		lookup := &tier.Lookup{Timestamp: w.items[i].Timestamp, End: w.ends[i], Local: done.Batches}
		w.findRemote(s, i, lookup, s.now+remoteLookupWait, out)
		return
	}
	w.complete(s, i, done, out)
}

// complete completes item i with the batch found. An empty result is valid only if all records from earlier leader
// epochs were committed when the search began (KIP-207), because it has not looked at those that committed later.
func (w *pendingLookup) complete(s *Shard, i int, done *store.ReadDone, out *event.Buf) {
	r := &w.response.Results[i]
	r.Code = done.Code
	if r.Code == event.CodeNone {
		_, absent := latestOffset(w.contexts[i].p)
		absent = cmp.Or(absent, w.ifAbsent[i])
		if len(done.Batches) == 0 {
			r.Code = absent
		} else {
			b := firstBatch(done.Batches)
			r.Batch, r.Epoch = b, b.LeaderEpoch()
			if start := w.contexts[i].p.logStart(); b.BaseOffset() < start {
				r.Offset = start
			}
			if len(done.Batches) > 1 {
				r.Next = firstBatch(done.Batches[1:])
			}
			if absent != event.CodeNone && w.matchesOnlyDeletedRecords(s, i) {
				*r = event.ListOffsetsPartitionReply{Code: absent, Offset: -1, Timestamp: -1, Epoch: -1}
			}
			w.limitBatches(s, i, out)
		}
	}
	w.finish(s, out)
}

// matchesOnlyDeletedRecords reports whether the log starts inside the only batch found for item i, after the records
// that match. Without a resolver, it reports whether that is possible.
func (w *pendingLookup) matchesOnlyDeletedRecords(s *Shard, i int) bool {
	r := w.response.Results[i]
	if r.Offset < 0 || r.Next != nil {
		return false
	}
	return s.cfg.ResolveOffset == nil || s.cfg.ResolveOffset(r, w.items[i].Timestamp).Offset < 0
}

// finish marks one item as done and sends the response after the last. Partitions whose leadership changed during the
// lookup get an error.
func (w *pendingLookup) finish(s *Shard, out *event.Buf) {
	w.remaining--
	if w.remaining > 0 {
		return
	}
	for i := range w.contexts {
		code, _ := s.revalidateRead(w.contexts[i], w.tps[i], w.items[i].CurrentEpoch, false)
		if code != event.CodeNone {
			w.response.Results[i] = event.ListOffsetsPartitionReply{Code: code, Offset: -1, Timestamp: -1, Epoch: -1}
		}
	}
	out.SendMachine(w.from, w.requestID, &w.response)
}
