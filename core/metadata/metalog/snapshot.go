package metalog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// snapshot is stored as a separate partition in the same store, so it is checksummed, scrubbed and recovered like any
// log. Its ID is implicit: the partition starts at the snapshot's end offset, and all its batches have the epoch of
// the last record covered.
//
//	partition 0   [ 0 ........... 90 ........ 130 )        the log
//	partition 1                   [ header, voters, records, footer )    covers offsets below 90
//	then          trimmed to 90:  [ 90 ...... 130 )
//	partition 2                               [ ...        the next snapshot, of offsets below 130
//
// A snapshot is valid once its footer is durable. The previous one is deleted only after the log trim is durable too.
type snapshot struct {
	id   event.SnapshotID
	part *store.Partition
}

// controlState returns the snapshot's voter set, as if recorded at the last offset covered.
func (s *snapshot) controlState() (m controlState) {
	if s.part == nil {
		return m
	}
	if sets := s.part.Derived().(*controlState).sets; len(sets) > 0 {
		m.sets = []voterSet{{s.id.End - 1, sets[0].votersRecord}}
	}
	return m
}

// draft is a snapshot that is being written locally or downloaded from the leader.
type draft struct {
	snapshot
	ended bool   // its footer is appended
	local bool   // not a download
	rest  []byte // downloaded bytes not yet appended: a partial batch, or no space
	upTo  int64  // end of the current piece in bytes; 0 once reported to Raft
	last  bool   // the current piece is the last
}

// slots is the number of partitions that snapshots alternate between.
const slots = 2

func (l *Log) slot(n int32) event.TP {
	return event.TP{Topic: l.cfg.TP.Topic, Partition: l.cfg.TP.Partition + 1 + n}
}

// StoreReady reports whether New may be called. After some recoveries the store must first rebuild the control state.
func StoreReady(s *store.Store, tp event.TP) bool {
	return !slices.ContainsFunc(s.Partitions(), func(p *store.Partition) bool {
		return p.TP().Topic == tp.Topic && p.Rebuilding()
	})
}

// recoverSnapshots loads the snapshots and the log at startup, and deletes incomplete or damaged snapshots. After an
// error it has deleted nothing, because a later start may be able to read what this one could not.
func (l *Log) recoverSnapshots(out *event.Buf) error {
	var found []snapshot
	var unusable []*store.Partition
	for n := range int32(slots) {
		p := l.store.Get(l.slot(n))
		if p == nil {
			continue
		}
		code, _ := p.Offline()
		if m := p.Derived().(*controlState); !m.hasFooter || code != event.CodeNone {
			unusable = append(unusable, p)
			continue
		}
		found = append(found, snapshot{id: event.SnapshotID{End: p.Log().Start(), Epoch: p.Log().LastEpoch()}, part: p})
	}
	for _, s := range found {
		if s.id.End > l.latest.id.End {
			l.latest = s
		}
	}
	l.part = l.store.Get(l.cfg.TP)
	if l.part == nil { // a new directory, or a crash during a log reset
		out.Hit("metalog/created")
		l.part = l.store.Create(l.cfg.TP, l.latest.id.End, out)
	}
	if l.latest.id.End > l.part.Log().Start() && !l.containsSnapshotEnd(l.latest.id) { // crashed before the reset
		out.Hit("metalog/snapshot-installed-late")
		l.store.Delete(l.cfg.TP, out)
		l.part, l.resetPending = l.store.Create(l.cfg.TP, l.latest.id.End, out), true
	}
	start := l.part.Log().Start()
	for _, s := range found {
		if s.id.End == start {
			l.base, l.control = s.id, s.controlState()
		}
	}
	for _, set := range l.part.Derived().(*controlState).sets {
		if set.offset >= start {
			l.control.sets = append(l.control.sets, set)
		}
	}
	if start > 0 && l.base.End == 0 {
		return fmt.Errorf("the log starts at offset %d, but the snapshot of the earlier records is missing", start)
	}
	for _, p := range unusable {
		out.Hit("metalog/snapshot-dropped")
		l.store.Delete(p.TP(), out)
	}
	l.deleteUnusedSnapshots(out)
	return nil
}

// containsSnapshotEnd reports whether the log has the snapshot's last record, and therefore matches the snapshot.
func (l *Log) containsSnapshotEnd(id event.SnapshotID) bool {
	epoch, end := l.part.Log().EndOffsetFor(id.Epoch)
	_, start := l.part.Log().EndOffsetFor(id.Epoch - 1)
	return epoch == id.Epoch && start < id.End && id.End <= end
}

// deleteUnusedSnapshots deletes all snapshots except the latest, the base and the draft.
func (l *Log) deleteUnusedSnapshots(out *event.Buf) {
	for n := range int32(slots) {
		p := l.store.Get(l.slot(n))
		if p == nil || p == l.latest.part || l.draft != nil && p == l.draft.part ||
			p.Log().Start() == l.base.End && l.base.End > 0 {
			continue
		}
		l.store.Delete(p.TP(), out)
	}
}

// BeginSnapshot starts a snapshot of the committed records below id.End, the last of which has epoch id.Epoch. It
// returns false if a snapshot cannot be started now.
func (l *Log) BeginSnapshot(id event.SnapshotID, out *event.Buf) bool {
	inProgress := l.draft != nil && (l.draft.local || l.draft.id == l.raft.Downloading())
	if inProgress || id.End <= l.latest.id.End || l.base != l.latest.id {
		return false
	}
	first := snapshotHeader(0, 0, l.wall)
	if voters := l.control.votersAt(id.End); voters.voters != nil {
		first = append(first, votersBatch(0, 0, l.wall, voters)...)
	}
	if l.store.AppendCapacityFor(2) < int64(len(first)) { // check first: failed attempts would also fill the journal
		return false
	}
	out.Hit("metalog/snapshot-begun")
	if l.draft != nil { // A change of leader has canceled this download, and the new leader has sent its log instead.
		out.Hit("metalog/canceled-download-dropped")
		l.dropDraft(out)
	}
	l.deferred = deferredPiece{}
	l.draft = l.newDraft(id, out)
	l.draft.local = true
	for len(first) > 0 {
		b, rest, _ := record.Parse(first)
		l.appendToDraft(b, out)
		first = rest
	}
	return true
}

// newDraft creates an empty snapshot in the free slot.
func (l *Log) newDraft(id event.SnapshotID, out *event.Buf) *draft {
	if l.draft != nil || l.base != l.latest.id {
		invariant.Violated("ML-9: snapshot %+v begins with base %+v and latest %+v; another in progress: %t",
			id, l.base, l.latest.id, l.draft != nil)
	}
	tp := l.slot(0)
	if p := l.store.Get(tp); p != nil {
		tp = l.slot(1)
	}
	l.store.Delete(tp, out)
	return &draft{snapshot: snapshot{id: id, part: l.store.Create(tp, id.End, out)}}
}

func (l *Log) dropDraft(out *event.Buf) {
	if l.draft != nil {
		l.store.Delete(l.draft.part.TP(), out)
		l.draft = nil
	}
}

// Sizes returns the sizes of the log and of the latest snapshot.
func (l *Log) Sizes() (logBytes, snapshotBytes int64) {
	if l.latest.part != nil {
		snapshotBytes = l.latest.part.Log().Bytes()
	}
	return l.part.Log().Bytes(), snapshotBytes
}

// Damaged reports whether the log or the latest snapshot is corrupt. A new snapshot should then replace both.
func (l *Log) Damaged() bool {
	return l.logDamaged() || l.latest.part != nil && len(l.latest.part.Damaged()) > 0
}

// logDamaged reports whether the log is corrupt and cannot be appended to.
func (l *Log) logDamaged() bool { return len(l.part.Damaged()) > 0 }

// WritingSnapshot reports whether a snapshot started by BeginSnapshot still accepts records.
func (l *Log) WritingSnapshot() bool { return l.draft != nil && l.draft.local && !l.draft.ended }

// PutSnapshot appends a batch to the snapshot being written. It returns false if the store is full.
func (l *Log) PutSnapshot(b record.Batch, out *event.Buf) bool {
	if !l.WritingSnapshot() {
		invariant.Violated("ML-9: a batch is added, but no local snapshot is being written")
	}
	if l.store.AppendCapacity() < int64(len(b)) {
		return false
	}
	l.appendToDraft(b, out)
	return true
}

func (l *Log) appendToDraft(b record.Batch, out *event.Buf) {
	d := l.draft
	b.Stamp(d.part.Log().End(), d.id.Epoch)
	l.store.Append(d.part, b, out)
}

// EndSnapshot appends the snapshot's footer. It returns false if the store is full.
func (l *Log) EndSnapshot(out *event.Buf) bool {
	l.draft.ended = l.PutSnapshot(snapshotFooter(0, 0, l.wall), out)
	return l.draft.ended
}

// advanceSnapshot promotes a local draft once it is durable, trims the log to it, and stores downloaded data.
func (l *Log) advanceSnapshot(out *event.Buf) {
	if d := l.draft; d != nil && d.ended && d.local && d.part.Log().Flushed() == d.part.Log().End() {
		out.Hit("metalog/snapshot-made")
		l.latest, l.draft = d.snapshot, nil
		l.dropCache(out)
	}
	l.trimToSnapshot(out)
	l.storeDeferredPiece(out)
	if l.draft != nil {
		l.appendDownloaded(out)
	}
}

// trimToSnapshot trims the log to the latest snapshot, and then deletes the previous one.
func (l *Log) trimToSnapshot(out *event.Buf) {
	if l.base == l.latest.id {
		return
	}
	switch log := l.part.Log(); {
	case log.Start() >= l.latest.id.End:
		l.base = l.latest.id
		l.control.trim(l.base.End)
		if stored, ok := l.part.Derived().(*controlState); ok {
			stored.trim(l.base.End) // or every checkpoint would list all voter sets in the cluster's history
		}
		l.deleteUnusedSnapshots(out)
	case l.trimming != l.latest.id.End && l.part.Log().Flushed() >= l.latest.id.End && l.store.CanTrim():
		l.checkDurable(l.latest)
		l.trimming = l.latest.id.End
		l.store.Trim(l.part, l.trimming, out)
		if log.Active().Base < l.trimming && !l.logDamaged() && l.store.AppendCapacity() > 0 {
			l.store.Rewriter().Roll(l.part, out) // The next snapshot can then remove the file of the trimmed records.
		}
	}
}

// checkDurable checks ML-7 before the records that s covers are discarded.
func (l *Log) checkDurable(s snapshot) {
	stored := l.store.Get(s.part.TP()) == s.part
	if log := s.part.Log(); !stored || log.Flushed() < log.End() {
		invariant.Violated("ML-7: records are discarded for snapshot %+v, which is flushed to %d of %d; stored: %t",
			s.id, log.Flushed(), log.End(), stored)
	}
}

// storePiece buffers a snapshot piece from the leader, creating the draft if necessary.
func (l *Log) storePiece(id event.SnapshotID, position int64, out *event.Buf) {
	if position == 0 || l.draft == nil || l.draft.id != id || l.draft.local {
		if !l.canStartDownload() {
			out.Hit("metalog/snapshot-comes-too-early")
			l.deferred = deferredPiece{id, position, l.piece}
			l.deferred.piece.Bytes = slices.Clone(l.piece.Bytes)
			return
		}
		l.dropDraft(out)
		l.draft = l.newDraft(id, out)
	}
	l.deferred = deferredPiece{}
	d := l.draft
	d.rest, d.upTo = append(d.rest, l.piece.Bytes...), position+int64(len(l.piece.Bytes))
	d.last = d.upTo == l.piece.Size
}

// canStartDownload reports whether there is room for a draft. The journal's reserve is only for operations that free
// space, and both slots are in use until the log is trimmed to the latest snapshot.
func (l *Log) canStartDownload() bool { return l.store.AppendCapacity() > 0 && l.base == l.latest.id }

// deferredPiece is a snapshot piece that waits until the draft can be created.
type deferredPiece struct {
	id       event.SnapshotID
	position int64
	piece    event.FetchSnapshotReply // Bytes is empty if nothing is deferred
}

// storeDeferredPiece retries the deferred piece once the draft can be created.
func (l *Log) storeDeferredPiece(out *event.Buf) {
	if len(l.deferred.piece.Bytes) > 0 && l.canStartDownload() {
		e := l.deferred
		l.piece = e.piece
		l.storePiece(e.id, e.position, out)
		l.piece = event.FetchSnapshotReply{}
	}
}

// appendDownloaded verifies and appends buffered batches while space allows, and reports each completed piece to
// Raft.
func (l *Log) appendDownloaded(out *event.Buf) {
	d := l.draft
	if d.local || d.upTo == 0 {
		return
	}
	for len(d.rest) > 0 {
		b, next, err := record.Parse(d.rest)
		if errors.Is(err, record.ErrShort) && !d.last {
			break // the next piece has the rest
		}
		if err != nil || b.BaseOffset() != d.part.Log().End() || b.LeaderEpoch() != d.id.Epoch ||
			record.Verify(b) != nil {
			l.reportPieceStored(0, out)
			return
		}
		if l.store.AppendCapacity() < int64(len(b)) {
			return
		}
		l.store.Append(d.part, slices.Clone(b), out)
		d.rest = next
	}
	switch m := d.part.Derived().(*controlState); {
	case !d.last:
		l.reportPieceStored(d.upTo, out)
	case !m.hasFooter:
		l.reportPieceStored(0, out)
	case d.part.Log().Flushed() == d.part.Log().End():
		l.reportPieceStored(d.upTo, out)
	}
}

// reportPieceStored reports to Raft how many bytes of the draft are stored. 0 discards the draft as invalid.
func (l *Log) reportPieceStored(upTo int64, out *event.Buf) {
	d := l.draft
	d.upTo, d.rest = 0, slices.Clone(d.rest)
	if upTo == 0 {
		out.Hit("metalog/snapshot-invalid")
		l.dropDraft(out)
	}
	l.applyOutputs(l.raft.PieceStored(l.now, d.id, upTo), out)
}

// installSnapshot replaces the log with a downloaded snapshot.
func (l *Log) installSnapshot(id event.SnapshotID, out *event.Buf) {
	if d := l.draft; d == nil || d.id != id || !d.last {
		invariant.Violated("ML-8: snapshot %+v replaces the log, but has not been downloaded", id)
	}
	l.checkDurable(l.draft.snapshot)
	out.Hit("metalog/snapshot-installed")
	l.latest, l.base, l.draft = l.draft.snapshot, id, nil
	l.dropCache(out)
	l.store.Delete(l.cfg.TP, out)
	l.part = l.store.Create(l.cfg.TP, id.End, out)
	l.resetPending, l.logChanged, l.votersChanged, l.reading = true, true, true, 0
	l.control = l.latest.controlState()
	l.deleteUnusedSnapshots(out)
}

// snapshotCache holds the latest snapshot in memory to serve FetchSnapshot requests.
type snapshotCache struct {
	source    snapshot
	bytes     []byte
	next      int64 // next offset to read
	complete  bool
	reading   bool
	readBegan event.Time
	waiting   []event.Packet // responses waiting for the load to complete
}

// cacheCookie identifies the store reads of the snapshot cache.
const cacheCookie = ^uint64(0)

// ServingDownload reports whether a replica has asked for a snapshot piece within the fetch timeout. A new snapshot
// would restart its download, or delete the records that it needs next.
func (l *Log) ServingDownload() bool { return l.now < l.downloadedUntil }

// sendPiece completes and sends a FetchSnapshot response.
func (l *Log) sendPiece(p event.Packet, out *event.Buf) {
	m := p.Message.(event.FetchSnapshotReply)
	if m.ErrorCode != event.CodeNone {
		out.Reply(p.RequestID, &p)
		return
	}
	l.downloadedUntil = l.now + l.cfg.FetchTimeout
	switch {
	case m.Snapshot != l.latest.id || l.latest.part == nil:
		m.ErrorCode = event.CodeSnapshotNotFound
		p.Message = m
		out.Reply(p.RequestID, &p)
		return
	case l.cache == nil:
		l.cache = &snapshotCache{source: l.latest, next: l.latest.id.End}
	}
	l.cache.waiting = append(l.cache.waiting, p)
	l.loadCache(out)
}

// loadCache continues reading the snapshot, and sends the waiting responses once it is fully loaded.
func (l *Log) loadCache(out *event.Buf) {
	s := l.cache
	for !s.complete && !s.reading {
		end := s.source.part.Log().End()
		if s.next == end {
			s.complete = true
			break
		}
		done, now := l.store.Read(store.Read{
			TP: s.source.part.TP(), From: s.next, To: end, Bytes: fetchBytes, Whole: true, Cookie: cacheCookie,
		}, out)
		s.reading = !now
		s.readBegan = l.now
		if now {
			l.onCacheRead(done, out)
		}
	}
	if !s.complete {
		return
	}
	for _, p := range s.waiting {
		m := p.Message.(event.FetchSnapshotReply)
		from := min(max(m.Position, 0), int64(len(s.bytes)))
		to := min(from+responseBytes(m.MaxBytes, l.cfg.SnapshotPiece), int64(len(s.bytes)))
		m.Size, m.Bytes = int64(len(s.bytes)), s.bytes[from:to]
		p.Message = m
		out.Reply(p.RequestID, &p)
	}
	s.waiting = nil
}

// dropCache discards the cached snapshot and fails the waiting requests, which restarts those downloads.
func (l *Log) dropCache(out *event.Buf) {
	if l.cache == nil {
		return
	}
	for _, p := range l.cache.waiting {
		m := p.Message.(event.FetchSnapshotReply)
		m.ErrorCode = event.CodeSnapshotNotFound
		p.Message = m
		out.Reply(p.RequestID, &p)
	}
	l.cache.waiting, l.cache = nil, nil
}

// onCacheRead adds a completed read to the cache.
func (l *Log) onCacheRead(done store.ReadDone, out *event.Buf) {
	s := l.cache
	if s == nil || done.TP != s.source.part.TP() || done.From != s.next {
		done.Drop(out)
		return
	}
	s.reading = false
	if done.Code != event.CodeNone || len(done.Batches) == 0 {
		s.complete = true // ends the loop in loadCache
		l.dropCache(out)
		return
	}
	for _, piece := range done.Batches {
		s.bytes = append(s.bytes, piece...)
		for len(piece) > 0 {
			b, next, err := record.Parse(piece)
			if err != nil {
				break // unreachable: the store returns complete batches
			}
			s.next, piece = b.NextOffset(), next
		}
	}
	done.Drop(out)
}

// hasSnapshotWork reports whether advanceSnapshot may have something to do.
func (l *Log) hasSnapshotWork() bool {
	return l.draft != nil || l.base != l.latest.id || len(l.deferred.piece.Bytes) > 0
}
