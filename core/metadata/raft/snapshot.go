package raft

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// download tracks a snapshot being fetched, one piece at a time. A role change cancels it, because another leader's
// snapshot with the same ID may have different bytes.
type download struct {
	id     event.SnapshotID // zero if no download is in progress
	size   int64            // in bytes; 0 before the first piece
	stored int64
	next   int64 // above stored while a piece is being stored
}

// needsSnapshot reports whether the follower's log ends, or may diverge, before the leader's log start offset.
func (r *Raft) needsSnapshot(f event.QuorumFetch) bool {
	b := r.log.Base()
	if b.End == 0 {
		return false
	}
	if s := r.log.Snapshot(); s.End < b.End || s.End > r.hw {
		invariant.Violated("E-12: log start offset %d, snapshot end %d and high watermark %d are out of order",
			b.End, s.End, r.hw)
	}
	if mutant.Enabled(mutant.RaftSnapshotOffByOne) {
		if f.FetchOffset == b.End-1 {
			return false
		}
	}
	return f.FetchOffset < b.End || f.LastFetchedEpoch < b.Epoch ||
		f.FetchOffset == b.End && f.LastFetchedEpoch != b.Epoch
}

// Downloading returns the snapshot that is being fetched, or the zero ID.
func (r *Raft) Downloading() event.SnapshotID { return r.download.id }

// startDownload starts fetching the offered snapshot. It halts if that would discard committed records (E-7).
func (r *Raft) startDownload(id event.SnapshotID) {
	if id.End < r.hw {
		r.halt(fmt.Sprintf("cannot install a snapshot that ends below the high watermark %d: leader %d (epoch %d) "+
			"offers one that ends at offset %d in epoch %d",
			r.hw, r.leader, r.hard.Epoch, id.End, id.Epoch))
		return
	}
	r.download = download{id: id}
	r.sendFetch()
}

// handleFetchSnapshot responds with a snapshot piece. The request counts as contact for check-quorum.
func (r *Raft) handleFetchSnapshot(p *event.Packet) {
	f := p.Message.(event.FetchSnapshot)
	v := r.trackReplica(p.From)
	v.fetched = true
	r.recordContact(v)
	r.reply(p, event.FetchSnapshotReply{
		RequestEpoch: f.CurrentLeaderEpoch, Snapshot: f.Snapshot, Position: f.Position, MaxBytes: f.MaxBytes,
		Leader: r.leaderHint(),
	})
}

// handleSnapshotResponse emits StorePiece. Each piece resets the fetch timeout, so a download may take any time.
func (r *Raft) handleSnapshotResponse(p *event.Packet) {
	a, l := p.Message.(event.FetchSnapshotReply), &r.download
	if p.From.Node != r.leader || !r.hardStateDurable() || l.id.End == 0 || a.Snapshot != l.id ||
		a.Position != l.stored || l.next > l.stored {
		r.traceRejection(p, "stale message")
		return
	}
	end := a.Position + int64(len(a.Bytes))
	switch {
	case a.ErrorCode == event.CodeNotLeaderOrFollower:
		r.transitionTo(Unattached, event.NoNode)
		return
	case a.ErrorCode != event.CodeNone:
		r.download = download{} // the next fetch returns the leader's newer snapshot
		r.traceRejection(p, "error response")
		return
	case len(a.Bytes) == 0 || end > a.Size || l.size > 0 && l.size != a.Size:
		r.download = download{}
		r.traceRejection(p, "invalid snapshot piece")
		return
	}
	r.resetFetchTimeout()
	r.fetchSize.OnResponse(r.now-r.requestedAt, r.cfg.Retry)
	l.size, l.next = a.Size, end
	r.emit(Output{Kind: StorePiece, Snapshot: l.id, Offset: a.Position})
}

// PieceStored reports that snapshot id is stored up to byte end. For the last piece, the whole snapshot must be
// durable and valid. An end of 0 reports an invalid snapshot and restarts the download.
func (r *Raft) PieceStored(now event.Time, id event.SnapshotID, end int64) []Output {
	r.now = now
	l := &r.download
	switch {
	case id.End == 0 || id != l.id || l.next == l.stored || end != l.next && end != 0:
		// The download was canceled in the meantime.
	case end == 0:
		*l = download{id: id}
		r.timers.Set(retryTimer, now+r.cfg.Retry)
	case end == l.size:
		r.download, r.fetchInFlight = download{}, false
		r.emit(Output{Kind: Install, Snapshot: id})
	default:
		l.stored = end
		r.requestedAt = now
		r.sendFetch()
	}
	return r.finish()
}
