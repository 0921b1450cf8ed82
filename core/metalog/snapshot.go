package metalog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// A snapshot is a log of its own, in the same store, so that it is kept, checked, searched for rot and recovered like any other. It begins
// where the log that it stands for may begin then, and all of it is of the epoch of the last record that it stands for: that is its name.
//
//	partition 0   [ 0 ........... 90 ........ 130 )        the log
//	partition 1                   [ header, voters, records, footer )    everything below 90
//	then          trimmed to 90:  [ 90 ...... 130 )
//	partition 2                               [ ...        the next one, of everything below 130
//
// It counts when its footer is durable. The log begins with it when that is durable too, and only then the one before it goes.
type snapshot struct {
	id   event.SnapshotID
	part *store.Partition
}

// marks are the voters of the snapshot, as a record of the log below it had them.
func (s *snapshot) marks() (m marks) {
	if s.part == nil {
		return m
	}
	if sets := s.part.Derived().(*marks).sets; len(sets) > 0 {
		m.sets = []voterSet{{s.id.End - 1, sets[0].electorate}}
	}
	return m
}

// draft is a snapshot that is being made here, or that comes from the leader in pieces.
type draft struct {
	snapshot
	ended bool   // its footer is appended
	ours  bool   // made here
	rest  []byte // of a piece: bytes that are no whole batch yet, or that there was no room for
	upTo  int64  // of a piece: where it ends, in bytes; 0 when the machine was told
	last  bool   // of a piece: it is the last one
}

// slots are the partitions that snapshots lie in, in turn.
const slots = 2

func (l *Log) slot(n int32) event.TP {
	return event.TP{Topic: l.cfg.TP.Topic, Partition: l.cfg.TP.Partition + 1 + n}
}

// Settled reports whether everything that New needs to know of a store is known: what its control records say is built anew behind some recoveries.
func Settled(s *store.Store, tp event.TP) bool {
	return !slices.ContainsFunc(s.Partitions(), func(p *store.Partition) bool { return p.TP().Topic == tp.Topic && p.Rebuilding() })
}

// findSnapshots looks for what an earlier life has left. What is not whole goes.
func (l *Log) findSnapshots(out *event.Buf) error {
	var found []snapshot
	for n := range int32(slots) {
		p := l.store.Get(l.slot(n))
		if p == nil {
			continue
		}
		code, _ := p.Offline()
		if m := p.Derived().(*marks); !m.whole || code != event.CodeNone {
			out.Hit("metalog/snapshot-dropped")
			l.store.Delete(p.TP(), out)
			continue
		}
		found = append(found, snapshot{id: event.SnapshotID{End: p.Log().Start(), Epoch: p.Log().LastEpoch()}, part: p})
	}
	for _, s := range found {
		if s.id.End > l.kept.id.End {
			l.kept = s
		}
	}
	if l.part = l.store.Get(l.cfg.TP); l.part == nil { // a new directory, or one whose log was about to begin anew with a snapshot
		out.Hit("metalog/created")
		l.part = l.store.Create(l.cfg.TP, l.kept.id.End, out)
	}
	if l.kept.id.End > l.part.Log().Start() && !l.reaches(l.kept.id) { // the earlier life ended before the log began anew with it
		out.Hit("metalog/snapshot-installed-late")
		l.store.Delete(l.cfg.TP, out)
		l.part, l.unmade = l.store.Create(l.cfg.TP, l.kept.id.End, out), true
	}
	start := l.part.Log().Start()
	for _, s := range found {
		if s.id.End == start {
			l.base, l.marks = s.id, s.marks()
		}
	}
	for _, set := range l.part.Derived().(*marks).sets {
		if set.offset >= start {
			l.marks.sets = append(l.marks.sets, set)
		}
	}
	if start > 0 && l.base.End == 0 {
		return fmt.Errorf("it begins at offset %d, and the snapshot of what was before that is gone", start)
	}
	l.dropOthers(out)
	return nil
}

// reaches reports whether the log has the last record that a snapshot stands for, and so all that it stands for.
func (l *Log) reaches(id event.SnapshotID) bool {
	epoch, end := l.part.Log().EndOffsetFor(id.Epoch)
	_, start := l.part.Log().EndOffsetFor(id.Epoch - 1)
	return epoch == id.Epoch && start < id.End && id.End <= end
}

// dropOthers removes the snapshots that nobody needs: all but the newest, and the one that the log begins with.
func (l *Log) dropOthers(out *event.Buf) {
	for n := range int32(slots) {
		p := l.store.Get(l.slot(n))
		if p == nil || p == l.kept.part || l.draft != nil && p == l.draft.part || p.Log().Start() == l.base.End && l.base.End > 0 {
			continue
		}
		l.store.Delete(p.TP(), out)
	}
}

// BeginSnapshot begins a snapshot of everything below id.End, which is committed and whose last record is of id.Epoch. It reports whether one
// may be made now.
func (l *Log) BeginSnapshot(id event.SnapshotID, out *event.Buf) bool {
	if l.draft != nil || id.End <= l.kept.id.End || l.base != l.kept.id {
		return false
	}
	first := header(0, 0, l.wall)
	if voters := l.marks.at(id.End); voters.voters != nil {
		first = append(first, votersBatch(0, 0, l.wall, voters)...)
	}
	if l.store.RoomFor(2) < int64(len(first)) { // asked first: an attempt that fails would fill the journal, too
		return false
	}
	out.Hit("metalog/snapshot-begun")
	l.early = early{}
	l.draft = l.newDraft(id, out)
	l.draft.ours = true
	for len(first) > 0 {
		b, rest, _ := record.Parse(first)
		l.put(b, out)
		first = rest
	}
	return true
}

// newDraft makes an empty snapshot in the slot that is free.
func (l *Log) newDraft(id event.SnapshotID, out *event.Buf) *draft {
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

// Sizes are the bytes that the log has, and those of the snapshot below it.
func (l *Log) Sizes() (grown, before int64) {
	if l.kept.part != nil {
		b := l.kept.part.Log()
		before = b.BytesBetween(b.Start(), b.End())
	}
	b := l.part.Log()
	return b.BytesBetween(b.Start(), b.End()), before
}

// Hurt reports whether rot was found in the log, or in the newest snapshot: another one should take the place of both.
func (l *Log) Hurt() bool {
	return l.hurt() || l.kept.part != nil && len(l.kept.part.Damaged()) > 0
}

// hurt reports whether the log takes no append.
func (l *Log) hurt() bool { return len(l.part.Damaged()) > 0 }

// Drafting reports whether the snapshot that was begun here waits for more records.
func (l *Log) Drafting() bool { return l.draft != nil && l.draft.ours && !l.draft.ended }

// PutSnapshot adds records to the snapshot that was begun. It reports whether there was room for them.
func (l *Log) PutSnapshot(b record.Batch, out *event.Buf) bool {
	if l.store.Room() < int64(len(b)) {
		return false
	}
	l.put(b, out)
	return true
}

func (l *Log) put(b record.Batch, out *event.Buf) {
	d := l.draft
	b.Stamp(d.part.Log().End(), d.id.Epoch)
	l.store.Append(d.part, b, out)
}

// EndSnapshot ends the snapshot that was begun. It reports whether there was room for that.
func (l *Log) EndSnapshot(out *event.Buf) bool {
	l.draft.ended = l.PutSnapshot(footer(0, 0, l.wall), out)
	return l.draft.ended
}

// mature takes a snapshot into use when it is durable, and lets the log begin with it.
func (l *Log) mature(out *event.Buf) {
	l.catchUp(out)
	if d := l.draft; d != nil {
		l.grow(out)
		if d = l.draft; d != nil && d.ended && d.ours && d.part.Log().Flushed() == d.part.Log().End() {
			out.Hit("metalog/snapshot-made")
			l.kept, l.draft = d.snapshot, nil
			l.dropShipment(out)
		}
	}
	if l.base == l.kept.id {
		return
	}
	switch log := l.part.Log(); {
	case log.Start() >= l.kept.id.End:
		l.base = l.kept.id
		l.marks.forget(l.base.End)
		l.dropOthers(out)
	case l.trimming != l.kept.id.End && l.part.Log().Flushed() >= l.kept.id.End && l.store.MayFree():
		l.trimming = l.kept.id.End
		l.store.Trim(l.part, l.trimming, out)
	}
}

// storePiece takes a piece of a snapshot from the leader.
func (l *Log) storePiece(id event.SnapshotID, position int64, out *event.Buf) {
	if position == 0 || l.draft == nil || l.draft.id != id || l.draft.ours {
		if l.store.Room() <= 0 { // a draft takes some, and the last there is belongs to what frees more
			out.Hit("metalog/snapshot-comes-too-early")
			l.early = early{id, position, l.piece}
			l.early.piece.Bytes = slices.Clone(l.piece.Bytes)
			return
		}
		l.dropDraft(out)
		l.draft = l.newDraft(id, out)
	}
	l.early = early{}
	d := l.draft
	d.rest, d.upTo = append(d.rest, l.piece.Bytes...), position+int64(len(l.piece.Bytes))
	d.last = d.upTo == l.piece.Size
}

// early is a piece of a snapshot that waits until there is room for a draft.
type early struct {
	id       event.SnapshotID
	position int64
	piece    event.FetchSnapshotReply // of no bytes: none waits
}

// catchUp stores the piece that waits, if there is room now.
func (l *Log) catchUp(out *event.Buf) {
	if e := l.early; len(e.piece.Bytes) > 0 && l.store.Room() > 0 {
		l.piece = e.piece
		l.storePiece(e.id, e.position, out)
		l.piece = event.FetchSnapshotReply{}
	}
}

// grow appends what has come of a snapshot, as far as there is room, and tells the machine when a piece is stored.
func (l *Log) grow(out *event.Buf) {
	d := l.draft
	if d.ours || d.upTo == 0 {
		return
	}
	for len(d.rest) > 0 {
		b, next, err := record.Parse(d.rest)
		if errors.Is(err, record.ErrShort) && !d.last {
			break // the next piece has the rest
		}
		if err != nil || b.BaseOffset() != d.part.Log().End() || b.LeaderEpoch() != d.id.Epoch || record.Verify(b) != nil {
			l.stored(0, out)
			return
		}
		if l.store.Room() < int64(len(b)) {
			return
		}
		l.store.Append(d.part, slices.Clone(b), out)
		d.rest = next
	}
	switch m := d.part.Derived().(*marks); {
	case !d.last:
		l.stored(d.upTo, out)
	case !m.whole:
		l.stored(0, out)
	case d.part.Log().Flushed() == d.part.Log().End():
		l.stored(d.upTo, out)
	}
}

// stored tells the machine up to where the draft is stored; 0: it is unfit.
func (l *Log) stored(upTo int64, out *event.Buf) {
	d := l.draft
	d.upTo, d.rest = 0, slices.Clone(d.rest)
	if upTo == 0 {
		out.Hit("metalog/snapshot-unfit")
		l.dropDraft(out)
	}
	l.do(l.raft.Stored(l.now, d.id, upTo), out)
}

// install puts a snapshot that came from the leader in the place of the log.
func (l *Log) install(id event.SnapshotID, out *event.Buf) {
	out.Hit("metalog/snapshot-installed")
	l.kept, l.base, l.draft = l.draft.snapshot, id, nil
	l.dropShipment(out)
	l.store.Delete(l.cfg.TP, out)
	l.part = l.store.Create(l.cfg.TP, id.End, out)
	l.unmade, l.moved, l.regrouped, l.reading = true, true, true, 0
	l.marks = l.kept.marks()
	l.dropOthers(out)
}

// shipment is the newest snapshot in memory, for members that fetch it.
type shipment struct {
	of      snapshot
	bytes   []byte
	next    int64 // offset from which it is read on
	whole   bool
	reading bool
	waiting []event.Packet // answers that want a piece
}

// shipCookie is that of its reads.
const shipCookie = ^uint64(0)

// sendPiece answers with a piece of a snapshot.
func (l *Log) sendPiece(p event.Packet, out *event.Buf) {
	m := p.Message.(event.FetchSnapshotReply)
	switch {
	case m.ErrorCode != event.CodeNone:
		out.Reply(p.RequestID, &p)
		return
	case m.Snapshot != l.kept.id || l.kept.part == nil:
		m.ErrorCode = event.CodeSnapshotNotFound
		p.Message = m
		out.Reply(p.RequestID, &p)
		return
	case l.ship == nil:
		l.ship = &shipment{of: l.kept, next: l.kept.id.End}
	}
	l.ship.waiting = append(l.ship.waiting, p)
	l.load(out)
}

// load reads the snapshot on, and answers when all of it is there.
func (l *Log) load(out *event.Buf) {
	s := l.ship
	for !s.whole && !s.reading {
		end := s.of.part.Log().End()
		if s.next == end {
			s.whole = true
			break
		}
		done, now := l.store.Read(store.Read{
			TP: s.of.part.TP(), From: s.next, To: end, Bytes: fetchBytes, Whole: true, Cookie: shipCookie,
		}, out)
		if s.reading = !now; now {
			l.loaded(done, out)
		}
	}
	if !s.whole {
		return
	}
	for _, p := range s.waiting {
		m := p.Message.(event.FetchSnapshotReply)
		from := min(max(m.Position, 0), int64(len(s.bytes)))
		m.Size, m.Bytes = int64(len(s.bytes)), s.bytes[from:min(from+l.pieceBytes(), int64(len(s.bytes)))]
		p.Message = m
		out.Reply(p.RequestID, &p)
	}
	s.waiting = nil
}

// dropShipment forgets what is in memory of a snapshot. Who waits for a piece of it begins anew.
func (l *Log) dropShipment(out *event.Buf) {
	if l.ship == nil {
		return
	}
	for _, p := range l.ship.waiting {
		m := p.Message.(event.FetchSnapshotReply)
		m.ErrorCode = event.CodeSnapshotNotFound
		p.Message = m
		out.Reply(p.RequestID, &p)
	}
	l.ship.waiting, l.ship = nil, nil
}

// loaded takes a read of the snapshot.
func (l *Log) loaded(done store.ReadDone, out *event.Buf) {
	s := l.ship
	if s == nil || done.TP != s.of.part.TP() || done.From != s.next {
		done.Drop(out)
		return
	}
	s.reading = false
	if done.Code != event.CodeNone || len(done.Batches) == 0 {
		s.whole = true // as far as it can be read
		l.dropShipment(out)
		return
	}
	for _, piece := range done.Batches {
		s.bytes = append(s.bytes, piece...)
		for len(piece) > 0 {
			b, next, err := record.Parse(piece)
			if err != nil {
				break // the store gives whole batches
			}
			s.next, piece = b.NextOffset(), next
		}
	}
	done.Drop(out)
}

func (l *Log) pieceBytes() int64 { return int64(l.cfg.SnapshotPiece) }
