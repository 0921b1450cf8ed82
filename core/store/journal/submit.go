package journal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// NeedsEndTurn reports whether there are entries to submit or buffers to release.
func (j *Journal) NeedsEndTurn() bool { return j.staged() && j.CanSubmit() || len(j.retired) > 0 }

// CanSubmit reports whether another frame may be submitted under the Config.InFlight and Config.Writing limits. A
// frame that waits only for dependent writes does not count against Writing.
func (j *Journal) CanSubmit() bool {
	if j.failure != "" || len(j.inFlight) >= j.cfg.InFlight {
		return false
	}
	writing := 0
	for i := range j.inFlight {
		f := &j.inFlight[i]
		if f.done {
			continue
		}
		fills := f.fills
		if mutant.Enabled(mutant.FrameOvertakesZeros) {
			fills = false
		}
		if fills {
			return false
		}
		writing++
	}
	return writing < j.cfg.Writing
}

// EndTurn submits the staged entries if CanSubmit allows. Otherwise the open group keeps growing until a write
// completes, which is how group commit arises.
func (j *Journal) EndTurn(now event.Time, out *event.Buf) {
	for j.staged() && j.CanSubmit() && !j.deferring() {
		if len(j.closed) == 0 {
			j.closeGroup()
		}
		if !j.submit(&j.closed[0], out) {
			break
		}
		j.closed[0] = group{}
		j.closed = append(j.closed[:0], j.closed[1:]...)
	}
	for i, memory := range j.retired {
		out.Drop(memory)
		j.retired[i] = nil
	}
	j.retired = j.retired[:0]
	j.prepareChunks(now, out)
}

// submit emits the write for g. It returns false if no chunk can take it. The frame then waits for a new chunk, a
// checkpoint or a write in flight.
func (j *Journal) submit(g *group, out *event.Buf) bool {
	size := int64(g.size())
	if size > int64(j.cfg.MaxFrame) || g.header() > j.cfg.headerLimit() || g.copied != len(j.lastEntries) {
		invariant.Violated("J-3: frame %d is malformed: %d bytes, header %d bytes, %d copied entries (want %d)",
			g.seq, size, g.header(), g.copied, len(j.lastEntries))
	}
	number, offset, lap, ok := j.ring.place(g.seq, size)
	if !ok {
		j.checkBacklog(out)
		return false
	}
	if lap {
		out.Hit("journal/lap")
	}
	if g.seq != j.submitted {
		invariant.Violated("J-1: submitting frame %d, expected frame %d", g.seq, j.submitted)
	}
	if j.durable > g.seq {
		invariant.Violated("J-5: frame %d would record durable bound %d", g.seq, j.durable)
	}
	overwritesNewest := offset == 0 && lap && j.eraser.contentOf(number).next == j.durable
	if mutant.Enabled(mutant.NewestFramesOverwritten) {
		overwritesNewest = false
	}
	if overwritesNewest {
		invariant.Violated("J-14: frame %d begins chunk %d again, which holds the last durable frame", g.seq, number)
	}
	j.ring.noteBody(offset + int64(g.bodyOffset()))
	j.eraser.noteFrame(number, g.seq, Span{offset, offset + size})
	j.submittedBytes += size
	frame := g.frame()
	j.previous = encodeHeader(frame[:g.bodyOffset()], &j.super.Secret, &Header{
		Incarnation: j.super.Incarnation, Seq: g.seq, Durable: j.durable, Chunk: number, Offset: offset,
		BodyLen: g.body, Previous: j.previous, Entries: g.entries, Copy: j.lastEntries,
	})
	j.spare, j.lastEntries = j.lastEntries, g.entries
	if cap(j.spare) > max(512, 16*j.avgEntries) {
		j.spare = nil // The burst of small batches that needed this capacity has ended.
	}
	j.submitted, j.claimed = g.seq+1, max(j.claimed, j.durable)
	if !g.isSeal() {
		j.content = g.seq + 1
	}
	f := inFlightFrame{
		seq: g.seq, io: j.cfg.NextIO(), chunk: number, offset: offset, claim: j.durable, memory: g.memory,
		dependents: g.dependents,
	}
	f.size = j.writeSize(number, Span{offset, offset + size})
	f.fills = f.size > size
	if f.fills {
		frame, f.memory = j.withZeros(frame, f.size, out)
		j.retired = append(j.retired, g.memory)
	}
	j.checkNoOverlap(number, offset)
	j.inFlight = append(j.inFlight, f)
	out.WriteFile(f.io, chunkFile(j.cfg.Store, number), offset, frame, true)
	return true
}

// checkBacklog runs when the ring is full. Only control entries, and payloads staged while Available was positive,
// can be waiting. A larger backlog means that no checkpoint is freeing the ring. A crash is then better than a hang,
// because recovery frees it.
func (j *Journal) checkBacklog(out *event.Buf) {
	out.Hit("journal/full")
	waiting := int64(j.open.size())
	for i := range j.closed {
		waiting += int64(j.closed[i].size())
	}
	if len(j.prepare.numbers) >= j.cfg.MaxChunks && !j.preparing() && waiting > j.cfg.Reserve+int64(j.cfg.MaxFrame) {
		invariant.Violated("J-6: journal is full with %d bytes waiting; no checkpoint has released frame %d",
			waiting, j.reuse)
	}
}

// OnIO handles a disk completion. It returns false if the operation does not belong to the journal.
func (j *Journal) OnIO(ev *event.Event, out *event.Buf) bool {
	if j.prepare.busy && ev.IO == j.prepare.io {
		j.onPrepared(ev, out)
		return true
	}
	if j.eraser.target != nil && ev.IO == j.eraser.io {
		j.onZerosWritten(ev, out)
		return true
	}
	for i := range j.inFlight {
		if j.inFlight[i].io == ev.IO {
			j.onWritten(i, ev, out)
			return true
		}
	}
	if r := j.reader; r != nil && r.result == nil && ev.IO == r.io && ev.Status.PreventedRead() {
		j.fail(fmt.Sprintf("read %s: %s", r.file.Path(), ev.Status)) // Recovery gets no result (DISK13).
		return true
	}
	return j.reader != nil && j.reader.onIO(ev, &j.cfg, out)
}

// onWritten handles the write completion of in-flight frame i.
func (j *Journal) onWritten(i int, ev *event.Event, out *event.Buf) {
	f := &j.inFlight[i]
	failed := ev.Status != event.StatusOK || ev.N != f.size
	if mutant.Enabled(mutant.FrameErrorIgnored) {
		failed = false
	}
	if failed {
		j.fail(fmt.Sprintf("write of frame %d to journal chunk %d at %d: %v, %d of %d bytes",
			f.seq, f.chunk, f.offset, ev.Status, ev.N, f.size))
		out.Hit("journal/write-failed")
	}
	if j.failure != "" {
		return
	}
	out.Drop(f.memory)
	f.memory = nil
	if mutant.Enabled(mutant.CompletionByOrder) {
		f = &j.inFlight[slices.IndexFunc(j.inFlight, func(f inFlightFrame) bool { return !f.done })]
	}
	f.done = true
	if i > 0 {
		out.Hit("journal/out-of-order-completion")
	}
	if mutant.Enabled(mutant.AckOutOfOrder) {
		j.durable = max(j.durable, f.seq+1)
	}
	j.advanceDurable(ev.Now, out)
}

// advanceDurable advances the durable bound over the contiguous prefix of complete frames.
func (j *Journal) advanceDurable(now event.Time, out *event.Buf) {
	n := 0
	for n < len(j.inFlight) && j.inFlight[n].complete() {
		j.durable = max(j.durable, j.inFlight[n].seq+1)
		j.proven = max(j.proven, j.inFlight[n].claim)
		j.ring.newest = j.inFlight[n].chunk
		n++
	}
	j.inFlight = append(j.inFlight[:0], j.inFlight[n:]...)
	if j.durable > j.submitted {
		invariant.Violated("J-1: durable bound %d exceeds submitted bound %d", j.durable, j.submitted)
	}
	j.sealAt = now + j.cfg.SealAfter
	if mutant.Enabled(mutant.VariantSealAtOnce) {
		j.sealAt = now
	}
	j.prepareChunks(now, out)
}

// needsSeal reports whether acknowledged frames lie above the D recorded on disk, with no upcoming frame to record a
// higher one (WAL2).
func (j *Journal) needsSeal() bool {
	if mutant.Enabled(mutant.NoSeal) {
		return false
	}
	return j.began && j.failure == "" && j.content > j.claimed && j.durable >= j.content &&
		(!j.staged() || j.deferring())
}

// OnTick seals an idle journal by writing a small frame that records all earlier frames as durable. A deferred frame
// is used instead if there is one. OnTick also retries chunk preparation.
func (j *Journal) OnTick(now event.Time, out *event.Buf) {
	if now >= j.sealAt && j.needsSeal() && j.CanExpedite(1) {
		out.Hit("journal/sealed")
		if !j.staged() {
			j.Stage(Entry{Kind: EntrySeal})
		}
		j.expedited = max(j.expedited, j.submitted+1)
		j.EndTurn(now, out)
		return
	}
	j.prepareChunks(now, out)
}

// Unsealable returns the last frame with content, if it needs a seal for which the ring has no space. The caller must
// then record in the superblock that the frame is durable.
func (j *Journal) Unsealable() (seq uint64, ok bool) {
	return j.content - 1, j.needsSeal() && !j.CanExpedite(1)
}

// NextDeadline returns the time at which OnTick should next be called.
func (j *Journal) NextDeadline() event.Time {
	due := event.Never
	if j.needsSeal() && j.CanExpedite(1) {
		due = j.sealAt
	}
	if j.began && j.failure == "" && !j.prepare.busy && len(j.prepare.jobs) > 0 && !j.prepare.blocked() {
		due = min(due, j.prepare.retryAt)
	}
	if j.began && !j.ended && j.failure == "" && j.needsGrowth() { // chunks have left the ring, or are expected to
		due = 0
	}
	return due
}
