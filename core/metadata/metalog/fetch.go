package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// pendingFetch is an incoming fetch that has no response yet.
type pendingFetch struct {
	packet   event.Packet
	request  event.QuorumFetch
	parked   bool       // waiting for new records or a new high watermark
	deadline event.Time // end of the long poll
}

// fetchRead is a fetch response whose records are being read.
type fetchRead struct {
	cookie   uint64
	response event.Packet
	began    event.Time
}

type readDone = store.ReadDone

// fetchBytes limits the record bytes in one response.
const fetchBytes = 1 << 20

// responseBytes returns the size of a response, given the limits of the request and of the leader. The former is
// ignored unless it is positive.
func responseBytes(requested, limit int32) int64 {
	if requested <= 0 {
		return int64(limit)
	}
	return int64(min(requested, limit))
}

// maxFetchReads limits the responses that wait for a disk read. Followers keep retrying while the disk hangs.
const maxFetchReads = 1024

// fetchMaxWait is the long-poll timeout. It is shorter than the follower's retry interval.
func (l *Log) fetchMaxWait() event.Time { return l.cfg.Retry / 2 }

// serveFetch attaches records to Raft's fetch response and sends it, or parks the fetch if there is nothing new.
func (l *Log) serveFetch(p event.Packet, m event.QuorumFetchReply, out *event.Buf) {
	i := slices.IndexFunc(l.fetches, func(f pendingFetch) bool { return f.packet.RequestID == p.RequestID })
	if i < 0 {
		return // the connection was closed
	}
	f := &l.fetches[i]
	valid := m.ErrorCode == event.CodeNone && !m.Diverging && m.Snapshot == event.SnapshotID{}
	if valid && l.End() <= m.FetchOffset && m.HighWatermark <= f.request.HighWatermark && l.now < f.deadline {
		f.parked = true
		return
	}
	size := responseBytes(f.request.MaxBytes, fetchBytes)
	l.fetches = slices.Delete(l.fetches, i, i+1)
	if !valid || l.End() <= m.FetchOffset {
		out.Reply(p.RequestID, &p)
		return
	}
	if len(l.readers) >= maxFetchReads {
		m.ErrorCode = event.CodeKafkaStorageError
		p.Message = m
		out.Reply(p.RequestID, &p)
		return
	}
	l.cookies++
	r := fetchRead{cookie: l.cookies, response: p, began: l.now}
	done, now := l.store.Read(store.Read{
		TP: l.cfg.TP, From: m.FetchOffset, To: l.End(), Bytes: size, Whole: true, Cookie: r.cookie,
	}, out)
	if now {
		r.reply(done, out)
		return
	}
	l.readers = append(l.readers, r)
}

// reply sends the response with a copy of the records. Metadata traffic is small, and copying lets the read buffers
// be released immediately.
func (r *fetchRead) reply(done store.ReadDone, out *event.Buf) {
	p := r.response
	m := p.Message.(event.QuorumFetchReply)
	m.ErrorCode = done.Code
	if done.Code == event.CodeNone {
		m.Records = [][]byte{slices.Concat(done.Batches...)}
	}
	done.Drop(out)
	p.Message = m
	out.Reply(p.RequestID, &p)
}

// isRetryDue reports whether fetch i is parked and has no reason to wait any longer.
func (l *Log) isRetryDue(i int) bool {
	f := &l.fetches[i]
	_, leads := l.raft.Leads()
	return f.parked && (!leads || l.now >= f.deadline || l.End() > f.request.FetchOffset ||
		l.HighWatermark() > f.request.HighWatermark)
}

// retryParkedFetches passes parked fetches to Raft again if they expired or the log, high watermark or role changed.
func (l *Log) retryParkedFetches(out *event.Buf) {
	for i := 0; i < len(l.fetches); {
		if !l.isRetryDue(i) {
			i++
			continue
		}
		f := &l.fetches[i]
		f.parked = false
		n := len(l.fetches)
		l.applyOutputs(l.raft.RetryFetch(l.now, f.packet), out)
		if len(l.fetches) == n {
			i++
		}
	}
}

// onRead dispatches a completed store read.
func (l *Log) onRead(done store.ReadDone, out *event.Buf) {
	if done.Cookie == cacheCookie {
		l.onCacheRead(done, out)
		if l.cache != nil {
			l.loadCache(out)
		}
		return
	}
	if done.Cookie == l.reading {
		l.reading, l.read = 0, append(l.read[:0], done)
		return
	}
	i := slices.IndexFunc(l.readers, func(r fetchRead) bool { return r.cookie == done.Cookie })
	if i < 0 { // the log was reset during the read
		done.Drop(out)
		return
	}
	l.readers[i].reply(done, out)
	l.readers = slices.Delete(l.readers, i, i+1)
}

// Read returns complete committed batches starting at from, up to bytes but at least one. If now is false, there are
// none or the read is still in flight; call it again after the next event. The caller must Drop the result.
func (l *Log) Read(from, bytes int64, out *event.Buf) (done store.ReadDone, now bool) {
	return l.pollRead(store.Read{TP: l.cfg.TP, From: from, To: l.readableEnd(), Bytes: bytes, Whole: true}, out)
}

// CanRead reports whether a call of Read would do anything. It is much cheaper than one that does not.
func (l *Log) CanRead(from int64) bool {
	return len(l.read) > 0 || l.reading == 0 && from < l.readableEnd()
}

// ReadingSince returns when the oldest read that still waits for the disk began, or event.Never if none waits. It
// covers the reads of the log and of snapshots, for this node and for others.
func (l *Log) ReadingSince() event.Time {
	since := event.Never
	if l.reading != 0 {
		since = l.readBegan
	}
	if len(l.readers) > 0 {
		since = min(since, l.readers[0].began)
	}
	if l.cache != nil && l.cache.reading {
		since = min(since, l.cache.readBegan)
	}
	return since
}

func (l *Log) readableEnd() int64 {
	if mutant.Enabled(mutant.MetadataEarly) {
		return l.End()
	}
	return l.HighWatermark()
}

// IsTrimmed reports whether offset is below the log start offset, and so covered only by the snapshot.
func (l *Log) IsTrimmed(offset int64) bool { return offset < l.part.Log().Start() }

// Base returns the snapshot that precedes the log.
func (l *Log) Base() event.SnapshotID { return l.base }

// ReadBase is like Read for the base snapshot, whose offsets start at Base().End. ended is set at its end.
func (l *Log) ReadBase(from, bytes int64, out *event.Buf) (done store.ReadDone, now, ended bool) {
	for n := range int32(slots) {
		if p := l.store.Get(l.slot(n)); p != nil && p.Log().Start() == l.base.End {
			if from == p.Log().End() {
				return done, false, true
			}
			done, now = l.pollRead(store.Read{TP: p.TP(), From: from, To: p.Log().End(), Bytes: bytes, Whole: true},
				out)
		}
	}
	return done, now, false
}

// DiscardRead releases a completed read that the caller will not collect.
func (l *Log) DiscardRead(out *event.Buf) {
	for i := range l.read {
		l.read[i].Drop(out)
	}
	l.read = l.read[:0]
}

func (l *Log) pollRead(r store.Read, out *event.Buf) (done store.ReadDone, now bool) {
	if len(l.read) > 0 {
		done, l.read = l.read[0], l.read[:0]
		if done.TP == r.TP && done.From == r.From && done.Code != event.CodeNotLeaderOrFollower {
			return done, true
		}
		done.Drop(out) // the log was reset or truncated during the read
	}
	if l.reading != 0 || r.From >= r.To {
		return done, false
	}
	l.cookies++
	r.Cookie = l.cookies
	done, now = l.store.Read(r, out)
	if !now {
		l.reading = r.Cookie
		l.readBegan = l.now
	}
	return done, now && done.Code != event.CodeNotLeaderOrFollower
}
