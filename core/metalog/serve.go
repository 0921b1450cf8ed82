package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// fetch is one that another member has asked and that is not answered yet.
type fetch struct {
	question event.Packet
	asks     event.QuorumFetch
	parked   bool       // there was nothing new: it waits for news
	until    event.Time // or for this
}

// reader is an answer whose records are being read.
type reader struct {
	cookie uint64
	answer event.Packet
}

type readDone = store.ReadDone

// fetchBytes is how much of the log one answer carries.
const fetchBytes = 1 << 20

// hold is how long a fetch is held back for news: shorter than the time after which it would be asked again.
func (l *Log) hold() event.Time { return l.cfg.Retry / 2 }

// serve answers a fetch as the machine has decided: with records, if there are any, or not before there is any news.
func (l *Log) serve(p event.Packet, m event.QuorumFetchReply, out *event.Buf) {
	i := slices.IndexFunc(l.fetches, func(f fetch) bool { return f.question.RequestID == p.RequestID })
	if i < 0 {
		return // the connection has ended
	}
	f := &l.fetches[i]
	sound := m.ErrorCode == event.CodeNone && !m.Diverging && m.Snapshot == event.SnapshotID{}
	if sound && l.End() <= m.FetchOffset && m.HighWatermark <= f.asks.HighWatermark && l.now < f.until {
		f.parked = true
		return
	}
	l.fetches = slices.Delete(l.fetches, i, i+1)
	if !sound || l.End() <= m.FetchOffset {
		out.Reply(p.RequestID, &p)
		return
	}
	l.cookies++
	r := reader{cookie: l.cookies, answer: p}
	done, now := l.store.Read(store.Read{
		TP: l.cfg.TP, From: m.FetchOffset, To: l.End(), Bytes: fetchBytes, Whole: true, Cookie: r.cookie,
	}, out)
	if now {
		r.reply(done, out)
		return
	}
	l.readers = append(l.readers, r)
}

// reply sends the answer with its records. They are copied: few bytes go this way, and nobody has to give them back.
func (r *reader) reply(done store.ReadDone, out *event.Buf) {
	p := r.answer
	m := p.Message.(event.QuorumFetchReply)
	if m.ErrorCode = done.Code; done.Code == event.CodeNone {
		m.Records = [][]byte{slices.Concat(done.Batches...)}
	}
	done.Drop(out)
	p.Message = m
	out.Reply(p.RequestID, &p)
}

// wake gives the machine every fetch again that waits for news, if there is any.
func (l *Log) wake(out *event.Buf) {
	_, leads := l.raft.Leads()
	for i := 0; i < len(l.fetches); {
		f := &l.fetches[i]
		if !f.parked || leads && l.now < f.until && l.End() <= f.asks.FetchOffset && l.HighWatermark() <= f.asks.HighWatermark {
			i++
			continue
		}
		f.parked = false
		n := len(l.fetches)
		l.do(l.raft.Receive(l.now, f.question), out)
		if len(l.fetches) == n {
			i++
		}
	}
}

// onRead takes a read that the store has finished.
func (l *Log) onRead(done store.ReadDone, out *event.Buf) {
	if done.Cookie == shipCookie {
		l.loaded(done, out)
		if l.ship != nil {
			l.load(out)
		}
		return
	}
	if done.Cookie == l.reading {
		l.reading, l.read = 0, append(l.read[:0], done)
		return
	}
	i := slices.IndexFunc(l.readers, func(r reader) bool { return r.cookie == done.Cookie })
	if i < 0 { // of a log that began anew meanwhile
		done.Drop(out)
		return
	}
	l.readers[i].reply(done, out)
	l.readers = slices.Delete(l.readers, i, i+1)
}

// Read gives committed batches from an offset on: some whole ones, up to so many bytes, or the first. Not now: there are none, or they are being
// read; ask again after the next event. The caller drops what it got.
func (l *Log) Read(from, bytes int64, out *event.Buf) (done store.ReadDone, now bool) {
	to := l.HighWatermark()
	if mutant.Enabled(mutant.MetadataEarly) {
		to = l.End()
	}
	return l.readOn(store.Read{TP: l.cfg.TP, From: from, To: to, Bytes: bytes, Whole: true}, out)
}

// Skipped reports whether the log does not have an offset any more: then a snapshot stands for it.
func (l *Log) Skipped(offset int64) bool { return offset < l.part.Log().Start() }

// Base is the snapshot that the log begins with.
func (l *Log) Base() event.SnapshotID { return l.base }

// ReadBase is Read for that snapshot, whose records have offsets from Base().End on. ended: it has no more.
func (l *Log) ReadBase(from, bytes int64, out *event.Buf) (done store.ReadDone, now, ended bool) {
	for n := range int32(slots) {
		if p := l.store.Get(l.slot(n)); p != nil && p.Log().Start() == l.base.End {
			if from == p.Log().End() {
				return done, false, true
			}
			done, now = l.readOn(store.Read{TP: p.TP(), From: from, To: p.Log().End(), Bytes: bytes, Whole: true}, out)
		}
	}
	return done, now, false
}

// Forgo drops what was read for a caller who does not ask again.
func (l *Log) Forgo(out *event.Buf) {
	for i := range l.read {
		l.read[i].Drop(out)
	}
	l.read = l.read[:0]
}

func (l *Log) readOn(r store.Read, out *event.Buf) (done store.ReadDone, now bool) {
	if len(l.read) > 0 {
		done, l.read = l.read[0], l.read[:0]
		if done.TP == r.TP && done.From == r.From && done.Code != event.CodeNotLeaderOrFollower {
			return done, true
		}
		done.Drop(out) // of a log that began anew meanwhile, or was being cut behind what is read
	}
	if l.reading != 0 || r.From >= r.To {
		return done, false
	}
	l.cookies++
	r.Cookie = l.cookies
	if done, now = l.store.Read(r, out); !now {
		l.reading = r.Cookie
	}
	return done, now && done.Code != event.CodeNotLeaderOrFollower
}
