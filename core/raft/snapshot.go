package raft

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// download is a snapshot on its way from the leader: its bytes come in pieces, and the next one is asked for when the last one is stored.
// It ends with the role: a snapshot of the same name has other bytes at another leader.
type download struct {
	id     event.SnapshotID // none: there is no download
	size   int64            // in bytes; 0 before the first piece
	stored int64
	next   int64 // above stored while a piece is being stored
}

// lacks reports whether a fetch asks for what a snapshot stands for here. The two logs may also part below it: then nobody can tell where.
func (r *Raft) lacks(f event.QuorumFetch) bool {
	b := r.log.Base()
	if b.End == 0 {
		return false
	}
	if s := r.log.Snapshot(); s.End < b.End || s.End > r.hw {
		invariant.Violated("E-12: the log begins at %d, its snapshot ends at %d, the high watermark is %d", b.End, s.End, r.hw)
	}
	if mutant.Enabled(mutant.RaftSnapshotOffByOne) {
		if f.FetchOffset == b.End-1 {
			return false
		}
	}
	return f.FetchOffset < b.End || f.LastFetchedEpoch < b.Epoch || f.FetchOffset == b.End && f.LastFetchedEpoch != b.Epoch
}

// download begins to fetch the snapshot that the leader has instead of the next records. Nobody goes back below what it knows to be
// committed (E-7).
func (r *Raft) download(id event.SnapshotID) {
	if id.End < r.hw {
		r.halt(fmt.Sprintf("refusing a snapshot that ends below the high watermark %d: leader %d of epoch %d offers the one that ends at %d with epoch %d",
			r.hw, r.leader, r.hard.Epoch, id.End, id.Epoch))
		return
	}
	r.load = download{id: id}
	r.ask()
}

// ship answers with a piece of a snapshot. Who fetches one follows.
func (r *Raft) ship(p *event.Packet) {
	f := p.Message.(event.FetchSnapshot)
	v := r.follower(p.From)
	v.fetched = true
	r.hear(v)
	r.reply(p, event.FetchSnapshotReply{AskedEpoch: f.CurrentLeaderEpoch, Snapshot: f.Snapshot, Position: f.Position, Leader: r.knows()})
}

// store has a piece stored. The leader lives as long as pieces come, however many there are.
func (r *Raft) store(p *event.Packet) {
	a, l := p.Message.(event.FetchSnapshotReply), &r.load
	if p.From.Node != r.leader || !r.settled() || l.id.End == 0 || a.Snapshot != l.id || a.Position != l.stored || l.next > l.stored {
		r.note(p, "too late")
		return
	}
	end := a.Position + int64(len(a.Bytes))
	switch {
	case a.ErrorCode == event.CodeNotLeaderOrFollower:
		r.enter(Unattached, event.NoNode)
		return
	case a.ErrorCode != event.CodeNone:
		r.load = download{} // the leader has a newer one: it is named when this machine fetches again
		r.note(p, "refused")
		return
	case len(a.Bytes) == 0 || end > a.Size || l.size > 0 && l.size != a.Size:
		r.load = download{}
		r.note(p, "no piece of that snapshot")
		return
	}
	r.alive()
	l.size, l.next = a.Size, end
	r.put(Output{Kind: StorePiece, Snapshot: l.id, Offset: a.Position})
}

// Stored says that a piece of a snapshot is stored, which ends at byte end of it. Of the last piece it says that the whole is durable and
// sound. Where it is not, end is 0, and all of it is fetched again.
func (r *Raft) Stored(now event.Time, id event.SnapshotID, end int64) []Output {
	r.now = now
	l := &r.load
	switch {
	case id.End == 0 || id != l.id || l.next == l.stored || end != l.next && end != 0:
		// The download ended meanwhile.
	case end == 0:
		*l = download{id: id}
		r.timers.Set(retry, now+r.cfg.Retry)
	case end == l.size:
		r.load, r.asked = download{}, false
		r.put(Output{Kind: Install, Snapshot: id})
	default:
		l.stored = end
		r.ask()
	}
	return r.finish()
}
