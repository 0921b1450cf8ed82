package journal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Values of Damage.Err.
var (
	ErrPayload    = errors.New("payload does not match its checksum")
	ErrUnreadable = errors.New("payload cannot be read")
	ErrHeader     = errors.New("frame header is missing or corrupt")
)

// validator holds the state of one Validate call. seq advances from the first required frame to the end:
//
//	            from                           D                        end
//	-------------|-----------------------------|------------------------|------
//	checkpointed | a bad or missing frame is   | the first bad or       |
//	             | corruption: report, go on   | missing frame: torn    |
type validator struct {
	super  Superblock
	chunks []ChunkImage
	frames []ScannedFrame // remaining frames of the incarnation, by sequence number
	seq    uint64
	newest uint64        // last frame found in the incarnation, even if checkpointed; 0 for none
	prev   *ScannedFrame // frame seq-1, if its header is intact
	out    Recovery
}

// Validate returns the frames of super's incarnation starting at sequence number from, and classifies any damage
// (WAL1). It is pure, does not depend on the order of chunks, and accepts arbitrary chunk contents. It ignores the
// chunks that are not in the ring. The zero Layout has no gaps.
func (l Layout) Validate(super Superblock, from uint64, chunks []ChunkImage) *Recovery {
	if l.Next > 0 {
		chunks = slices.DeleteFunc(slices.Clone(chunks), func(c ChunkImage) bool { return !l.Contains(c.Number) })
	}
	v := validator{super: super, seq: max(super.First, from)}
	v.out.Next = max(v.seq, super.Durable)
	v.out.Durable = super.Durable
	for i := range chunks {
		for _, span := range chunks[i].Unreadable {
			v.out.Unreadable = append(v.out.Unreadable, Hole{chunks[i].Number, span})
		}
	}
	slices.SortStableFunc(v.out.Unreadable, func(a, b Hole) int { return cmp.Compare(a.Chunk, b.Chunk) })
	var missing *Hole
	v.chunks, missing = padShortChunks(&super, chunks)
	v.checkMissingChunks(l, from)
	v.selectFrames(Scan(super.Secret, v.chunks))
	v.checkStaleJournal()
	for v.step() {
	}
	v.checkTornTail()
	if missing != nil {
		v.reportTruncation(missing)
	}
	return &v.out
}

// selectFrames keeps the required frames of the incarnation, and computes D and Next from all of its frames. A frame
// from a later incarnation means that the superblock is stale, and ignoring it would drop acknowledged data.
func (v *validator) selectFrames(all []ScannedFrame) {
	for i := range all {
		f := &all[i]
		if f.Incarnation > v.super.Incarnation {
			v.reportLoss("hard state is stale: journal frame %d has incarnation %d, but the hard state has %d",
				f.Seq, f.Incarnation, v.super.Incarnation)
			v.out.Next = max(v.out.Next, f.Seq+1)
			continue
		}
		if f.Incarnation < v.super.Incarnation {
			continue
		}
		v.newest = f.Seq
		v.out.Durable = max(v.out.Durable, f.Durable)
		v.out.Next = max(v.out.Next, f.Seq+1)
		if f.Seq+1 == v.seq {
			v.prev = f
		}
		if n := len(v.frames); f.Seq >= v.seq && (n == 0 || v.frames[n-1].Seq < f.Seq) {
			v.frames = append(v.frames, *f)
		}
	}
}

// checkStaleJournal detects a journal that was wiped or restored from an older copy (WAL8). The superblock proves
// that frames D-1 and D were written, and only newer frames can overwrite them. If none of these is found, later
// acknowledged data may be gone too, even if the checkpoint needs no frames. Losing just one of the two is ordinary
// corruption.
func (v *validator) checkStaleJournal() {
	if v.super.Durable > v.super.First && v.newest+1 < v.super.Durable {
		v.reportLoss("frames below %d were durable, but the newest found is %d: the journal is an older copy, or wiped",
			v.super.Durable, v.newest)
	}
}

// step validates frame seq and advances. It returns false at the end of the journal.
func (v *validator) step() bool {
	if len(v.frames) == 0 || v.frames[0].Seq > v.seq {
		return v.handleMissing()
	}
	f := &v.frames[0]
	if !v.chainsToPrevious(f) {
		if v.isTornTail(false) {
			v.out.Torn = true
			return false
		}
		v.reportLoss("frame %d does not match the checksum chain of frame %d", f.Seq, v.prev.Seq)
	}
	frame, damage := v.verifyPayloads(f)
	if len(damage) > 0 && v.isTornTail(slices.ContainsFunc(damage, unreadable)) {
		v.out.Torn = true
		return false
	}
	v.out.Frames = append(v.out.Frames, frame)
	v.out.Damage = append(v.out.Damage, damage...)
	v.advancePast(f)
	return true
}

// chainsToPrevious reports whether f records the CRC of the preceding frame, if that frame was found.
func (v *validator) chainsToPrevious(f *ScannedFrame) bool {
	if mutant.Enabled(mutant.TornFrameReturns) {
		return true
	}
	return v.prev == nil || f.Previous == v.prev.CRC
}

// isTornTail reports whether the bad frame seq is a torn tail rather than corruption (WAL1). An unreadable block is
// never a torn write.
func (v *validator) isTornTail(unread bool) bool {
	if mutant.Enabled(mutant.DiscardBelowDurable) {
		return true
	}
	return v.seq >= v.out.Durable && !unread
}

// checkTornTail reports a loss if a frame after the torn tail may be unreadable. That frame could have proven the tail
// durable, which would make it corrupt rather than torn.
func (v *validator) checkTornTail() {
	if len(v.frames) == 0 || v.out.Lost != "" {
		return
	}
	v.prev = &v.frames[len(v.frames)-1]
	if v.mayBeUnreadable() {
		v.out.LossUncertain = true
		v.reportLoss("frame %d is torn or corrupt, and frame %d, which could show that it was durable, cannot be read",
			v.seq, v.prev.Seq+1)
	}
}

// advancePast consumes f, the first remaining frame.
func (v *validator) advancePast(f *ScannedFrame) {
	v.prev, v.seq, v.frames = f, f.Seq+1, v.frames[1:]
}

// verifyPayloads splits the entries of f into intact and damaged ones.
func (v *validator) verifyPayloads(f *ScannedFrame) (frame Frame, damage []Damage) {
	frame = Frame{Seq: f.Seq, Entries: make([]Entry, 0, len(f.Entries)), Payload: make([][]byte, 0, len(f.Entries))}
	body := f.body()
	at := f.Offset + int64(f.HeaderLen)
	for _, e := range f.Entries {
		var payload []byte
		if e.Kind.HasPayload() {
			n := int64(e.Len)
			payload, body = body[:n:n], body[n:]
			corrupt := record.Checksum(payload) != e.CRC
			if mutant.Enabled(mutant.TornTailAccepted) {
				corrupt = corrupt && f.Seq < v.out.Durable
			}
			var err error
			if f.image.isUnreadable(at, at+n) {
				err = ErrUnreadable
			} else if corrupt {
				err = ErrPayload
			}
			at += n
			if err != nil {
				damage = append(damage, Damage{Seq: f.Seq, Index: len(frame.Entries), Entry: e, Err: err})
				continue
			}
		}
		frame.Entries = append(frame.Entries, e)
		frame.Payload = append(frame.Payload, payload)
	}
	return frame, damage
}

func unreadable(d Damage) bool { return errors.Is(d.Err, ErrUnreadable) }

// handleMissing handles the absence of frame seq. That is the end of the journal, unless seq is below D or may be in
// an unreadable block. In those cases the frame after the gap identifies the entries of the last missing frame
// (WAL3).
func (v *validator) handleMissing() bool {
	unread := v.mayBeUnreadable()
	if v.isTornTail(unread) {
		v.out.Torn = len(v.frames) > 0
		return false
	}
	end := max(v.out.Durable, v.seq+1) // the first frame that need not exist
	if len(v.frames) == 0 || v.frames[0].Seq > end {
		above := v.seq >= v.out.Durable
		v.out.LossUncertain = above && v.out.Lost == "" && len(v.frames) == 0
		v.reportLostFrames(v.seq, end)
		v.seq, v.prev = end, nil
		v.out.Torn = above && len(v.frames) > 0
		return !above // above D, the journal ends at the unreadable block
	}
	f := &v.frames[0]
	if f.Seq-1 > v.seq {
		v.reportLostFrames(v.seq, f.Seq-1)
	}
	v.rebuildFromCopy(f)
	v.seq, v.prev = f.Seq, nil
	return true
}

// rebuildFromCopy rebuilds the frame before f from f's copy of its directory. Control entries are recovered, and
// payloads are reported as damage.
func (v *validator) rebuildFromCopy(f *ScannedFrame) {
	frame := Frame{Seq: f.Seq - 1}
	for _, e := range f.Copy {
		if mutant.Enabled(mutant.CopyIgnored) {
			break
		}
		if e.Kind.HasPayload() {
			v.out.Damage = append(v.out.Damage,
				Damage{Seq: frame.Seq, Index: len(frame.Entries), Entry: e, Err: ErrHeader})
			continue
		}
		frame.Entries = append(frame.Entries, e)
		frame.Payload = append(frame.Payload, nil)
	}
	v.out.Frames = append(v.out.Frames, frame)
}

// mayBeUnreadable reports whether frame seq could start in an unreadable block. A frame starts right after its
// predecessor or at the start of a chunk. If the predecessor is unknown, it could be anywhere.
func (v *validator) mayBeUnreadable() bool {
	first := v.seq == v.super.First
	for i := range v.chunks {
		c := &v.chunks[i]
		if len(c.Unreadable) == 0 {
			continue
		}
		if c.isHeaderUnreadable(0) || (v.prev == nil && !first) {
			return true
		}
		if v.prev != nil && v.prev.Chunk == c.Number && c.isHeaderUnreadable(v.prev.Offset+int64(v.prev.Size())) {
			return true
		}
	}
	return false
}

// checkMissingChunks detects deleted chunk files. Chunks are created durably in number order, so only the layout has
// gaps. The superblock gives a minimum count, and a checkpoint that covers a frame implies at least one chunk.
func (v *validator) checkMissingChunks(l Layout, from uint64) {
	numbers := make([]int64, len(v.chunks))
	for i := range v.chunks {
		numbers[i] = v.chunks[i].Number
	}
	slices.Sort(numbers)
	if len(numbers) == 0 && (from > v.super.First || v.super.Chunks > 0) {
		v.reportLoss("all journal chunks are missing")
		return
	}
	members := int64(len(l.Members))
	for i := range max(int64(len(numbers)), members+max(v.super.Chunks-l.Next, 0)) {
		want := l.Next + i - members
		if i < members {
			want = l.Members[i]
		}
		if i >= int64(len(numbers)) || numbers[i] != want {
			v.reportLoss("journal chunk %d is missing", want)
			return
		}
	}
}

// reportLostFrames reports that frames [from, to) and the copies of their directories are missing.
func (v *validator) reportLostFrames(from, to uint64) {
	if to == from+1 {
		v.reportLoss("frame %d is missing, and its contents are unknown", from)
	} else {
		v.reportLoss("frames %d to %d are missing, and their contents are unknown", from, to-1)
	}
}

// reportLoss sets Recovery.Lost. It describes the first loss and only mentions that others exist.
func (v *validator) reportLoss(format string, args ...any) {
	const more = "; further losses omitted"
	if v.out.Lost == "" {
		v.out.Lost = fmt.Sprintf(format, args...)
	} else if len(v.out.Lost) < len(more) || v.out.Lost[len(v.out.Lost)-len(more):] != more {
		v.out.Lost += more
	}
}

// hitProbes records the rare recovery outcomes for simulator coverage.
func (r *Recovery) hitProbes(out *event.Buf) {
	if r.Torn {
		out.Hit("journal/torn-tail")
	}
	if r.Lost != "" {
		out.Hit("journal/lost")
	}
	for i := range r.Damage {
		switch err := r.Damage[i].Err; {
		case errors.Is(err, ErrPayload):
			out.Hit("journal/corrupt-payload")
		case errors.Is(err, ErrHeader):
			out.Hit("journal/corrupt-header")
		case errors.Is(err, ErrUnreadable):
			out.Hit("journal/corrupt-unreadable")
		}
	}
}
