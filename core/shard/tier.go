package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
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
func (p *partition) logStart() int64 { return tier.LogStart(&p.tier.state, p.Log().Start()) }

// lowWatermark returns the offset below which no possible leader of p serves records.
func (p *partition) lowWatermark() int64 { return min(p.logStart(), p.Replica().LowWatermark()) }

// isTiered reports whether p may have remote records. A follower can learn of the first ones before their commit.
func (p *partition) isTiered() bool {
	return p.tier.state.Active || p.Replica().Assignment().Limits.Tier.Enabled
}

// isRemote reports whether the leader p has the record at offset only in remote storage.
func (p *partition) isRemote(offset int64) bool {
	return offset < p.Log().Start() && p.logStart() <= offset
}

// divergesFromTier reports whether the leader p must not use its log until that has been restarted.
func (p *partition) divergesFromTier() bool {
	if !p.tier.state.Active || p.Replica().Role() != replica.Leader {
		return false
	}
	if p.tier.restarting {
		return true
	}
	intact := len(p.Stored().Damaged()) == 0
	return intact && (p.needsRestart() || p.lacksRemoteProducers())
}

func (p *partition) needsRestart() bool {
	return tier.Diverged(&p.tier.state, p.Log(), p.Replica().Assignment().Recovering)
}

// lacksRemoteProducers reports whether the log of p is empty at the end of the remote one, and has only some pages of
// the producer state.
func (p *partition) lacksRemoteProducers() bool {
	l, end := p.Log(), p.tier.state.End
	return l.Start() == end && l.End() == end && p.Producers().Missing() > 0
}

// assignTier starts, updates or ends the tiered storage of p after its replica has applied a.
func (s *Shard) assignTier(p *partition, a *event.Assignment) {
	previous := p.tier.leader
	p.tier.state = a.Tier.State
	// An epoch keeps its tier.Partition, because a second one would reuse the IDs of its objects.
	if previous != nil && previous.Epoch() == a.LeaderEpoch {
		previous.Assign(a)
		return
	}

	p.closeTier()
	everTiered := a.Limits.Tier.Enabled || a.Tier.State.Version > 0
	if p.Replica().Role() == replica.Leader && everTiered {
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
	shard     *Shard
	partition *partition
}

func (r tieredReplica) Prepare(out *event.Buf) bool {
	s, p := r.shard, r.partition
	if s.store.State() != store.Ready || p.Replica().Role() != replica.Leader {
		return false
	}

	if p.tier.restarting {
		p.tier.restarting = !s.store.IsCreateDurable(p.Stored())
		s.refreshWatches(p)
	} else if p.divergesFromTier() {
		r.restart(out)
	}
	return !p.divergesFromTier()
}

// restart takes the next step towards an empty log at the end of the remote one, with its producer state.
func (r tieredReplica) restart(out *event.Buf) {
	s, p := r.shard, r.partition
	producers := p.tier.leader.Producers(p.Replica().Assignment().UncleanEpoch)
	if producers == nil {
		return
	}
	if !p.needsRestart() {
		s.replicas.InheritProducers(p.Partition, producers, out)
		s.refreshWatches(p)
		return
	}

	restarted := s.replicas.Restart(p.Partition, p.tier.state.End, producers, out)
	if restarted {
		out.Hit("shard/log-restarted-at-tier")
		p.tier.restarting = true
	}
}

func (r tieredReplica) Local() tier.Local {
	p := r.partition
	local := tier.Local{Log: p.Log(), Start: p.Stored().StagedStart(), Producers: p.Producers()}
	local.Committed = min(p.Replica().HighWatermark(), local.Log.Flushed())
	local.Stable = p.lastStable(local.Committed)
	for _, trim := range p.trims {
		local.DeleteBefore = max(local.DeleteBefore, trim.start)
	}
	damage := p.Stored().Damaged()
	if len(damage) > 0 {
		local.DamageEnd = damage[0].To
	}
	next := max(p.tier.state.End, local.Log.Start())
	if i := slices.IndexFunc(damage, func(d store.Damage) bool { return d.To > next }); i >= 0 {
		local.Unreadable = max(damage[i].From, next)
		local.HasUnreadable = true
	}
	return local
}

func (r tieredReplica) Trim(start int64, out *event.Buf) bool {
	if !r.shard.store.CanTrim() {
		return false
	}
	return r.shard.replicas.Trim(r.partition.Partition, start, out) == replication.TrimStaged
}

func (r tieredReplica) OnRemoteData() { r.shard.refreshWatches(r.partition) }

func (r tieredReplica) Read(from, to, bytes int64, then func([][]byte, producer.Aborted), out *event.Buf) {
	s := r.shard
	if s.store.State() != store.Ready {
		then(nil, nil)
		return
	}

	receiver := &uploadRead{r.partition, then}
	read := store.Read{
		TP: r.partition.TP(), From: from, To: to, Bytes: bytes, Whole: true, Beyond: true,
		Cached: true, Background: true,
	}
	done, now := s.readLog(read, receiver, 0, out)
	if now {
		receiver.onRead(s, 0, &done, out)
	}
}

// uploadRead is a read of the local log for an upload.
type uploadRead struct {
	partition *partition
	then      func([][]byte, producer.Aborted)
}

// onRead implements readReceiver. It finds the aborted transactions among the batches before it passes them on.
func (u *uploadRead) onRead(s *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	finish := func(aborted producer.Aborted, code event.Code, out *event.Buf) {
		if code != event.CodeNone {
			done.Batches = nil
		}
		u.then(done.Batches, aborted)
		done.Drop(out)
	}
	if done.Code != event.CodeNone || len(done.Batches) == 0 {
		finish(nil, event.CodeKafkaStorageError, out)
		return
	}
	findAborted(s, u.partition, done, finish, out)
}

// remoteFetchState fills in st for a consumer at a remote offset. Nothing is readable until the data is cached, so a
// slow store delays neither the other partitions of the fetch nor its max_wait.
func remoteFetchState(p *partition, item *event.ShardFetchItem, st *event.ShardFetchState) {
	if p.tier.leader == nil { // the replica is between two leader epochs
		st.Code = event.CodeNotLeaderOrFollower
		return
	}

	bytes, availability := p.tier.leader.Probe(item.Offset)
	switch availability {
	case tier.Ready:
		// Waiting for min_bytes would not add to what a read returns, so the item counts as full.
		st.Bytes = max(bytes, int64(item.MaxBytes))
	case tier.Failed:
		st.Code = event.CodeKafkaStorageError
	}
}

// readRemote completes item i from remote storage. If the data is not cached, it tries again until deadline. If
// compaction has emptied all remaining remote batches, the read continues in the local log.
func (s *Shard) readRemote(w *pendingRead, i int, p *partition, deadline event.Time, out *event.Buf) {
	grant := &w.grants[i]
	result := &w.data.Results[i]
	to := result.HighWatermark
	if grant.Item.ReadCommitted {
		to = result.LastStable
	}
	bytes := s.responseMemory.available(grant.Bytes)
	found, availability := p.tier.leader.Read(grant.Item.Offset, to, bytes, grant.Whole)

	emptiedByCompaction := availability == tier.Ready && len(found.Batches) == 0 && found.Next >= p.Log().Start()
	switch {
	case availability == tier.Loading && s.now < deadline:
		out.Hit("shard/remote-read-waits")
		p.tier.leader.Wait(func() { s.beginRead(w, i, deadline, s.out) })
		return
	case availability == tier.Loading:
		w.data.Loading = true
	case availability == tier.Failed:
		result.Code = event.CodeKafkaStorageError
	case emptiedByCompaction:
		grant.Item.Offset = found.Next
		grant.Item.LastFetchedEpoch = -1
		s.beginRead(w, i, deadline, out)
		return
	case bytes < grant.Bytes && len(found.Batches) > 0:
		// Response memory is short, so the batches are copied. The buffers that hold them may be far larger.
		result.Records = [][]byte{s.copyForResponse(w, found.Batches)}
		for _, memory := range found.Held {
			out.Drop(memory)
		}
	default:
		out.Hit("shard/remote-read")
		result.Records = found.Batches
		w.hold(s, found.Held, out)
	}

	if grant.Item.ReadCommitted {
		result.Aborted = found.Aborted.ForFetch(result.Records)
	}
	w.contexts[i] = readContext{p: p, log: p.Stored(), epoch: p.Replica().Epoch()}
	w.finish(s, out)
}

// copyForResponse joins batches in a new buffer, which the response to w holds.
func (s *Shard) copyForResponse(w *pendingRead, batches [][]byte) []byte {
	size := 0
	for _, piece := range batches {
		size += len(piece)
	}
	memory := s.cfg.Store.Alloc((size + event.BlockSize - 1) / event.BlockSize * event.BlockSize)
	memory.Owner = s.cfg.Store.Machine
	data := memory.Bytes[:0:size]
	for _, piece := range batches {
		data = append(data, piece...)
	}
	w.data.Held = append(w.data.Held, memory)
	s.responseMemory.pin([]*event.Buffer{memory})
	return data
}

// findRemote extends a search by timestamp to the records before the local log, and completes item i. The local
// search comes first, so that records which local retention removes meanwhile are not missed.
func (w *pendingLookup) findRemote(s *Shard, i int, lookup *tier.Lookup, deadline event.Time, out *event.Buf) {
	p := w.contexts[i].p
	leader := p.tier.leader
	if leader == nil || leader.Epoch() != w.contexts[i].epoch {
		w.complete(s, i, &store.ReadDone{Code: event.CodeNotLeaderOrFollower}, out)
		return
	}

	batches, availability := leader.Find(lookup)
	switch {
	case availability == tier.Ready:
		out.Hit("shard/remote-lookup")
		w.complete(s, i, &store.ReadDone{Batches: batches}, out)
	case availability == tier.Loading && s.now < deadline:
		start := p.logStart()
		leader.Wait(func() {
			// The local match may have been deleted during the wait.
			if len(lookup.Local) > 0 && p.logStart() > max(start, record.Batch(lookup.Local[0]).BaseOffset()) {
				s.out.Hit("shard/remote-lookup-restarted")
				s.beginLookup(w, i, s.out)
				return
			}
			w.findRemote(s, i, lookup, deadline, s.out)
		})
	default:
		w.complete(s, i, &store.ReadDone{Code: event.CodeKafkaStorageError}, out)
	}
}

// lookupTieredOffset resolves the timestamps of KIP-1005 and KIP-1023. Both offsets are -1 unless p is tiered.
func lookupTieredOffset(p *partition, special int64, reply *event.ListOffsetsPartitionReply) {
	state := &p.tier.state
	start := p.logStart()
	hasRemoteRecords := state.Start < state.End && start < state.End
	switch {
	case special == event.TimestampLatestTiered && hasRemoteRecords:
		reply.Offset = state.End - 1
		reply.Epoch = state.LastEpoch
	case special == event.TimestampPendingUpload && p.Replica().Assignment().Limits.Tier.Enabled:
		reply.Offset = max(state.End, start)
		reply.Epoch = epochOf(p, reply.Offset)
	}
}
