package journal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Reasons of a Damage.
const (
	ReasonPayload    = "payload does not match its checksum"
	ReasonUnreadable = "payload cannot be read"
	ReasonHeader     = "frame header is gone, the next frame names what it held"
)

// judging is one verdict in the making. seq walks from the first frame that is required towards the end:
//
//	         from                          D                        end
//	----------|----------------------------|------------------------|------
//	not asked |  a bad or missing frame is | the first bad or       |
//	for       |  corruption: name it, go on | missing frame: cut     |
type judging struct {
	super  Superblock
	chunks []ChunkImage
	frames []Found // of the incarnation, by sequence number; the first one may be the one before seq, for its place
	seq    uint64
	newest uint64 // the last frame of the incarnation that was found, whether asked for or not; 0 for none
	before *Found // frame seq-1, where its header is whole
	out    Recovery
}

// Judge says what the chunks hold under super, from the sequence number from on (WAL1). It is a pure function of the
// arguments' bytes, whatever the order of chunks. Nothing in a chunk can make it fail: what is not a frame is noise.
func Judge(super Superblock, from uint64, chunks []ChunkImage) *Recovery {
	g := judging{super: super, seq: max(super.First, from)}
	g.out.Next = max(g.seq, super.Durable)
	g.out.Durable = super.Durable
	for i := range chunks {
		for _, span := range chunks[i].Unread {
			g.out.Unread = append(g.out.Unread, Hole{chunks[i].Number, span})
		}
	}
	slices.SortStableFunc(g.out.Unread, func(a, b Hole) int { return cmp.Compare(a.Chunk, b.Chunk) })
	cut := ""
	g.chunks, cut = lengthened(&super, chunks)
	g.lostFiles(from)
	g.sift(Scan(super.Secret, g.chunks))
	g.older()
	for g.step() {
	}
	if cut != "" && g.out.Lost != "" {
		g.out.Lost, g.out.Doubt = cut+": "+g.out.Lost, false
	}
	return &g.out
}

// sift keeps the incarnation's frames that matter, and learns D and Next from all of them. Frames of a later
// incarnation mean that the superblock is an old copy: what they acknowledged would be judged dead.
func (g *judging) sift(all []Found) {
	for i := range all {
		f := &all[i]
		if f.Incarnation > g.super.Incarnation {
			g.lost("frame %d of incarnation %d: the hard state, of incarnation %d, is older than the journal",
				f.Seq, f.Incarnation, g.super.Incarnation)
			g.out.Next = max(g.out.Next, f.Seq+1)
			continue
		}
		if f.Incarnation < g.super.Incarnation {
			continue
		}
		g.newest = f.Seq
		g.out.Durable = max(g.out.Durable, f.Durable)
		g.out.Next = max(g.out.Next, f.Seq+1)
		if f.Seq+1 == g.seq {
			g.before = f
		}
		if n := len(g.frames); f.Seq >= g.seq && (n == 0 || g.frames[n-1].Seq < f.Seq) {
			g.frames = append(g.frames, *f)
		}
	}
}

// older looks for the newest frames that the superblock knows of: the last one below its bound, and the one behind it that
// made the bound. Nothing older has overwritten them, so a ring without them is an older copy of this one, or wiped, and what was
// acknowledged later is gone with it, whether or not the checkpoint needs its frames (WAL8). One of the two may rot, and is judged
// by whether it is needed.
func (g *judging) older() {
	if g.super.Durable > g.super.First && g.newest+1 < g.super.Durable {
		g.lost("frames below %d were durable, the newest in it is %d: the journal is an older copy, or wiped",
			g.super.Durable, g.newest)
	}
}

// step judges the frame seq and moves on. false: the log ends before it.
func (g *judging) step() bool {
	if len(g.frames) == 0 || g.frames[0].Seq > g.seq {
		return g.missing()
	}
	f := &g.frames[0]
	if !g.follows(f) {
		if g.torn(false) {
			g.out.Torn = true
			return false
		}
		g.lost("frame %d does not follow the frame %d that was found", f.Seq, g.before.Seq)
	}
	frame, damage := g.open(f)
	if len(damage) > 0 && g.torn(slices.ContainsFunc(damage, unreadable)) {
		g.out.Torn = true
		return false
	}
	g.out.Frames = append(g.out.Frames, frame)
	g.out.Damage = append(g.out.Damage, damage...)
	g.pass(f)
	return true
}

// follows reports whether f was written behind the frame that was found before it.
func (g *judging) follows(f *Found) bool {
	if g.before == nil || mutant.Enabled(mutant.TornFrameReturns) {
		return true
	}
	return f.Previous == g.before.CRC
}

// torn reports whether the bad frame seq is a torn tail rather than corruption (WAL1). A block that cannot be read is
// never a torn write.
func (g *judging) torn(unread bool) bool {
	if mutant.Enabled(mutant.CutBelowDurable) {
		return true
	}
	return g.seq >= g.out.Durable && !unread
}

// pass moves on to the frame behind f, which is the first of those left.
func (g *judging) pass(f *Found) {
	g.before, g.seq, g.frames = f, f.Seq+1, g.frames[1:]
}

// open verifies the payloads of f: the entries that are whole, and those that are not.
func (g *judging) open(f *Found) (frame Frame, damage []Damage) {
	frame = Frame{Seq: f.Seq, Entries: make([]Entry, 0, len(f.Entries)), Payload: make([][]byte, 0, len(f.Entries))}
	body := f.body()
	at := f.Offset + int64(f.HeaderLen)
	unchecked := mutant.Enabled(mutant.TornTailAccepted) && f.Seq >= g.out.Durable
	for _, e := range f.Entries {
		var payload []byte
		if e.Kind.HasPayload() {
			n := int64(e.Len)
			payload, body = body[:n:n], body[n:]
			reason := ""
			if f.image.unread(at, at+n) {
				reason = ReasonUnreadable
			} else if record.Checksum(payload) != e.CRC && !unchecked {
				reason = ReasonPayload
			}
			at += n
			if reason != "" {
				damage = append(damage, Damage{Seq: f.Seq, Entry: e, Reason: reason})
				continue
			}
		}
		frame.Entries = append(frame.Entries, e)
		frame.Payload = append(frame.Payload, payload)
	}
	return frame, damage
}

func unreadable(d Damage) bool { return d.Reason == ReasonUnreadable }

// missing judges that no frame seq was found. It is the end of the log, unless seq lies below D or where the disk
// cannot be read; then the frame behind the gap names what the last missing one held (WAL3).
func (g *judging) missing() bool {
	unread := g.mayBeUnread()
	if g.torn(unread) {
		g.out.Torn = len(g.frames) > 0
		return false
	}
	end := max(g.out.Durable, g.seq+1) // the first frame that need not exist
	if len(g.frames) == 0 || g.frames[0].Seq > end {
		above := g.seq >= g.out.Durable
		g.out.Doubt = above && g.out.Lost == "" && len(g.frames) == 0
		g.lostFrames(g.seq, end)
		g.seq, g.before = end, nil
		g.out.Torn = above && len(g.frames) > 0
		return !above // above D the log ends at what cannot be read
	}
	f := &g.frames[0]
	if f.Seq-1 > g.seq {
		g.lostFrames(g.seq, f.Seq-1)
	}
	g.fromCopy(f)
	g.seq, g.before = f.Seq, nil
	return true
}

// fromCopy rebuilds the frame before f from the copy of its directory: control entries are whole, payloads are gone.
func (g *judging) fromCopy(f *Found) {
	frame := Frame{Seq: f.Seq - 1}
	for _, e := range f.Copy {
		if mutant.Enabled(mutant.CopyIgnored) {
			break
		}
		if e.Kind.HasPayload() {
			g.out.Damage = append(g.out.Damage, Damage{Seq: frame.Seq, Entry: e, Reason: ReasonHeader})
			continue
		}
		frame.Entries = append(frame.Entries, e)
		frame.Payload = append(frame.Payload, nil)
	}
	g.out.Frames = append(g.out.Frames, frame)
}

// mayBeUnread reports whether the frame seq could begin in a block that the disk refused: behind the frame before it,
// or at the beginning of a chunk; anywhere if nothing is known of the frame before it.
func (g *judging) mayBeUnread() bool {
	first := g.seq == g.super.First
	for i := range g.chunks {
		c := &g.chunks[i]
		if len(c.Unread) == 0 {
			continue
		}
		if c.unreadHeader(0) || (g.before == nil && !first) {
			return true
		}
		if g.before != nil && g.before.Chunk == c.Number && c.unreadHeader(g.before.Offset+int64(g.before.Size())) {
			return true
		}
	}
	return false
}

// lostFiles looks for chunks that are not there: files are made in the order of their numbers, each durable before the
// next, the superblock knows of some, and the checkpoint that covers a frame proves that the ring had one.
func (g *judging) lostFiles(from uint64) {
	numbers := make([]int64, len(g.chunks))
	for i := range g.chunks {
		numbers[i] = g.chunks[i].Number
	}
	slices.Sort(numbers)
	if len(numbers) == 0 && (from > g.super.First || g.super.Chunks > 0) {
		g.lost("all journal chunks are missing")
		return
	}
	for i := range max(int64(len(numbers)), g.super.Chunks) {
		if i >= int64(len(numbers)) || numbers[i] != i {
			g.lost("journal chunk %d is missing", i)
			return
		}
	}
}

// lostFrames says that the frames [from, to) are gone together with the copies of their directories.
func (g *judging) lostFrames(from, to uint64) {
	if to == from+1 {
		g.lost("frame %d is gone, and no copy of its directory was found", from)
	} else {
		g.lost("frames %d to %d are gone, and no copy of their directories was found", from, to-1)
	}
}

// lost records the first loss that cannot be named by range, and that there are more.
func (g *judging) lost(format string, args ...any) {
	const more = "; and more"
	if g.out.Lost == "" {
		g.out.Lost = fmt.Sprintf(format, args...)
	} else if len(g.out.Lost) < len(more) || g.out.Lost[len(g.out.Lost)-len(more):] != more {
		g.out.Lost += more
	}
}

// Withdraw judges that entry k of frame number i is torn, after all: what it refers to is not there. It goes, and with it what follows
// it in its partition's log. Other partitions keep what they have: nobody was told that it is there, and it may be.
func (r *Recovery) Withdraw(i, k int) {
	e := r.Frames[i].Entries[k]
	r.Torn = true
	if seq := r.Frames[i].Seq; r.Withdrawn == 0 || seq < r.Withdrawn {
		r.Withdrawn = seq
	}
	for over := false; i < len(r.Frames); i, k = i+1, 0 {
		f := &r.Frames[i]
		kept := k
		for ; k < len(f.Entries); k++ {
			x := &f.Entries[k]
			over = over || x.TP == e.TP && x.passes(&e)
			if over || x.TP != e.TP || !x.follows(&e) {
				f.Entries[kept], f.Payload[kept] = f.Entries[k], f.Payload[k]
				kept++
			}
		}
		f.Entries, f.Payload = f.Entries[:kept], f.Payload[:kept]
	}
}

// follows reports whether e speaks of a log that has the batches of torn, or of these.
func (e *Entry) follows(torn *Entry) bool {
	switch e.Kind {
	case EntryAppend, EntryDirect:
		return e.Base >= torn.Base
	case EntryEpochStart, EntryHighWater:
		return e.Base > torn.Base
	}
	return false
}

// passes reports whether e leaves a log without the batches of torn, so that what comes behind e goes on from there.
func (e *Entry) passes(torn *Entry) bool {
	return e.Kind == EntryDelete || e.Kind == EntryTruncate && e.Base <= torn.Base || e.Kind == EntryLogStart && e.Base >= torn.End
}

// Lose judges that entry k of frame number i is damage, after all.
func (r *Recovery) Lose(i, k int, reason string) {
	f := &r.Frames[i]
	d := Damage{Seq: f.Seq, Entry: f.Entries[k], Reason: reason}
	at := slices.IndexFunc(r.Damage, func(o Damage) bool {
		return o.Seq > d.Seq || o.Seq == d.Seq && o.Entry.TP == d.Entry.TP && o.Entry.Base > d.Entry.Base
	})
	if at < 0 {
		at = len(r.Damage)
	}
	r.Damage = slices.Insert(r.Damage, at, d)
	f.Entries, f.Payload = slices.Delete(f.Entries, k, k+1), slices.Delete(f.Payload, k, k+1)
}

// probe tells which rare branches a verdict took.
func (r *Recovery) probe(out *event.Buf) {
	if r.Torn {
		out.Hit("journal/torn-tail")
	}
	if r.Lost != "" {
		out.Hit("journal/lost")
	}
	for i := range r.Damage {
		switch r.Damage[i].Reason {
		case ReasonPayload:
			out.Hit("journal/corrupt-payload")
		case ReasonHeader:
			out.Hit("journal/corrupt-header")
		case ReasonUnreadable:
			out.Hit("journal/corrupt-unreadable")
		}
	}
}
