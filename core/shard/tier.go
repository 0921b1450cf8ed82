package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/tier"
)

// The store and replication know only the local log. For a tiered partition, clients see a log that starts earlier
// (logStart), and the leader serves the difference through package tier.

// tiering is a partition's state in tiered storage.
type tiering struct {
	state      event.TierState // as of the last assignment
	leader     *tier.Partition // nil unless this replica leads a partition that is or was tiered
	restarting bool            // the log was restarted at the end of the remote one, and that is not durable yet
}

// How long a request waits for remote data. A Fetch waits in its watch instead, for its own max_wait.
const (
	remoteReadWait   = 500 * event.Millisecond
	remoteLookupWait = 20 * event.Second
)

// logStart returns the log start offset of p as clients see it.
func (p *partition) logStart() int64 { return tier.LogStart(&p.tier.state, p.log.Log().Start()) }

// lowWatermark returns the offset below which no possible leader of p serves records.
func (p *partition) lowWatermark() int64 { return min(p.logStart(), p.replica.LowWatermark()) }

// isTiered reports whether p may have remote records. A follower can learn of the first ones before their commit.
func (p *partition) isTiered() bool {
	return p.tier.state.Active || p.replica.Assignment().Limits.Tier.Enabled
}

// isRemote reports whether the leader p has the record at offset only in remote storage.
func (p *partition) isRemote(offset int64) bool {
	return offset < p.log.Log().Start() && p.logStart() <= offset
}

// divergesFromTier reports whether the leader p must not use its log until that has been restarted.
func (p *partition) divergesFromTier() bool {
	return p.tier.state.Active && p.replica.Role() == replica.Leader && (p.tier.restarting ||
		len(p.log.Damaged()) == 0 && tier.Diverged(&p.tier.state, p.log.Log(), p.replica.Assignment().Recovering))
}

// assignTier starts, updates or ends the tiered storage of p after its replica has applied a.
func (s *Shard) assignTier(p *partition, a *event.Assignment) {
	previous := p.tier.leader
	p.tier.state = a.Tier.State
	if previous != nil && previous.Epoch() == a.LeaderEpoch { // a second one in the epoch would reuse object IDs
		previous.Assign(a)
		return
	}
	p.closeTier()
	if p.replica.Role() == replica.Leader && (a.Limits.Tier.Enabled || a.Tier.State.Version > 0) {
		p.tier.leader = s.tier.Lead(a, tieredReplica{s, p}, previous)
	}
}

func (p *partition) closeTier() {
	if leader := p.tier.leader; leader != nil {
		p.tier.leader = nil
		leader.Close()
	}
}

// tieredReplica implements tier.Replica.
type tieredReplica struct {
	s *Shard
	p *partition
}

func (r tieredReplica) Prepare(out *event.Buf) bool {
	s, p := r.s, r.p
	switch {
	case s.store.State() != store.Ready || p.replica.Role() != replica.Leader:
		return false
	case p.tier.restarting:
		p.tier.restarting = !s.store.IsCreateDurable(p.log)
		s.refreshWatches(p)
	case p.divergesFromTier() && s.resetLog(p, p.tier.state.End, nil, out):
		out.Hit("shard/log-restarted-at-tier")
		p.tier.restarting, s.isr.led = true, nil
		s.failPending(p, notLeaderReply(p.replica.LeaderHint()), out)
	}
	return !p.divergesFromTier()
}

func (r tieredReplica) Local() tier.Local {
	p := r.p
	local := tier.Local{Log: p.log.Log(), Start: p.log.StagedStart()}
	local.Committed = min(p.replica.HighWatermark(), local.Log.Flushed())
	local.Stable = p.lastStable(local.Committed)
	for _, x := range p.trims {
		local.DeleteBefore = max(local.DeleteBefore, x.start)
	}
	if damage := p.log.Damaged(); len(damage) > 0 {
		local.DamageEnd = damage[0].To
	}
	return local
}

func (r tieredReplica) Trim(start int64, out *event.Buf) bool {
	if !r.s.store.CanTrim() {
		return false
	}
	r.s.advanceLogStart(r.p, start, out)
	return true
}

func (r tieredReplica) OnRemoteData() { r.s.refreshWatches(r.p) }

func (r tieredReplica) Read(from, to, bytes int64, then func([][]byte, producer.Aborted), out *event.Buf) {
	s, x := r.s, &uploadRead{r.p, then}
	if s.store.State() != store.Ready {
		then(nil, nil)
		return
	}
	read := store.Read{TP: r.p.tp, From: from, To: to, Bytes: bytes, Whole: true, Beyond: true}
	done, now := s.readLog(read, x, 0, out)
	if now {
		x.onRead(s, 0, &done, out)
	}
}

// uploadRead is a read of the local log for an upload.
type uploadRead struct {
	p    *partition
	then func([][]byte, producer.Aborted)
}

func (x *uploadRead) onRead(s *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	finish := func(aborted producer.Aborted, code event.Code, out *event.Buf) {
		if code != event.CodeNone {
			done.Batches = nil
		}
		x.then(done.Batches, aborted)
		done.Drop(out)
	}
	if done.Code != event.CodeNone || len(done.Batches) == 0 {
		finish(nil, event.CodeKafkaStorageError, out)
		return
	}
	findAborted(s, x.p, done, finish, out)
}

// remoteFetchState fills in st for a consumer at a remote offset. Nothing is readable until the data is cached, so a
// slow store delays neither the other partitions of the fetch nor its max_wait.
func remoteFetchState(p *partition, item *event.ShardFetchItem, st *event.ShardFetchState) {
	if p.tier.leader == nil { // between two leader epochs
		st.Code = event.CodeNotLeaderOrFollower
		return
	}
	switch bytes, a := p.tier.leader.Probe(item.Offset); a {
	case tier.Ready: // waiting for min_bytes would not add to what a read returns
		st.Bytes = max(bytes, int64(item.MaxBytes))
	case tier.Failed:
		st.Code = event.CodeKafkaStorageError
	}
}

// readRemote completes item i from remote storage. If the data is not cached, it tries again until deadline. If
// compaction has emptied all remaining remote batches, the read continues in the local log.
func (s *Shard) readRemote(w *pendingRead, i int, p *partition, deadline event.Time, out *event.Buf) {
	g, r := &w.grants[i], &w.data.Results[i]
	to, bytes := r.HighWatermark, s.responseMemory.available(g.Bytes)
	if g.Item.ReadCommitted {
		to = r.LastStable
	}
	found, a := p.tier.leader.Read(g.Item.Offset, to, bytes, g.Whole)
	switch {
	case a == tier.Loading && s.now < deadline:
		out.Hit("shard/remote-read-waits")
		p.tier.leader.Wait(func() { s.beginRead(w, i, deadline, s.out) })
		return
	case a == tier.Failed:
		r.Code = event.CodeKafkaStorageError
	case a == tier.Ready && len(found.Batches) == 0 && found.Next >= p.log.Log().Start():
		g.Item.Offset, g.Item.LastFetchedEpoch = found.Next, -1
		s.beginRead(w, i, deadline, out)
		return
	case bytes < g.Bytes && len(found.Batches) > 0: // memory is short, and a cached buffer may be far larger
		r.Records = [][]byte{slices.Concat(found.Batches...)}
		for _, memory := range found.Held {
			out.Drop(memory)
		}
	default:
		out.Hit("shard/remote-read")
		r.Records, w.data.Held = found.Batches, append(w.data.Held, found.Held...)
		s.responseMemory.pin(found.Held)
	}
	if g.Item.ReadCommitted {
		r.Aborted = found.Aborted.ForFetch()
	}
	w.contexts[i] = readContext{p: p, log: p.log, epoch: p.replica.Epoch()}
	w.finish(s, out)
}

// findRemote extends a search by timestamp to the records before the local log, and completes item i. The local
// search comes first, so that records which local retention removes meanwhile are not missed.
func (w *pendingLookup) findRemote(s *Shard, i int, l *tier.Lookup, deadline event.Time, out *event.Buf) {
	p, done := w.contexts[i].p, store.ReadDone{Code: event.CodeNotLeaderOrFollower}
	if p.tier.leader != nil && p.tier.leader.Epoch() == w.contexts[i].epoch {
		switch batches, a := p.tier.leader.Find(l); {
		case a == tier.Ready:
			out.Hit("shard/remote-lookup")
			done = store.ReadDone{Batches: batches}
		case a == tier.Loading && s.now < deadline:
			start := p.logStart()
			p.tier.leader.Wait(func() {
				if len(l.Local) > 0 && p.logStart() > max(start, record.Batch(l.Local[0]).BaseOffset()) {
					s.out.Hit("shard/remote-lookup-restarted") // the local match may have been deleted meanwhile
					s.beginLookup(w, i, s.out)
					return
				}
				w.findRemote(s, i, l, deadline, s.out)
			})
			return
		default:
			done.Code = event.CodeKafkaStorageError
		}
	}
	w.complete(s, i, &done, out)
}

// lookupTieredOffset resolves the timestamps of KIP-1005 and KIP-1023. Both offsets are -1 unless p is tiered.
func lookupTieredOffset(p *partition, special int64, r *event.ListOffsetsPartitionReply) {
	switch state, start := &p.tier.state, p.logStart(); {
	case special == event.TimestampLatestTiered && state.Start < state.End && start < state.End:
		r.Offset, r.Epoch = state.End-1, state.LastEpoch
	case special == event.TimestampPendingUpload && p.replica.Assignment().Limits.Tier.Enabled:
		r.Offset = max(state.End, start)
		r.Epoch = epochOf(p, r.Offset)
	}
}
