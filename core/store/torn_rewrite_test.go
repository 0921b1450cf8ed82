package store

import (
	"bytes"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

// holdSegmentWrite runs the store until it writes to a segment. It removes that write from the disk's queue, so that
// it never completes.
func (w *world) holdSegmentWrite() event.Effect {
	isWrite := func(x inFlightOp) bool {
		return x.effect.Op == event.OpWriteFile && x.effect.File.Kind == event.FileSegment
	}
	for range 1000 {
		if i := slices.IndexFunc(w.disk.inFlight, isWrite); i >= 0 {
			write := w.disk.inFlight[i].effect
			w.disk.inFlight = slices.Delete(w.disk.inFlight, i, i+1)
			return write
		}
		w.step()
	}
	w.fatal("bad setup: the store writes to no segment")
	return event.Effect{}
}

// tearAndVerify cuts the power during write, which destroys its first sector, and checks what recovery then finds.
func (w *world) tearAndVerify(write event.Effect) {
	w.crash(true)
	w.modifyFile(write.File, func(p []byte) []byte {
		copy(p[write.Offset:], w.disk.garbage())
		return p
	})
	w.reopenAndVerify()
}

func (w *world) reopenAndVerify() {
	if state := w.reopen(); state != Ready {
		w.fatal("the store is %v, want it ready: %s", state, w.store.Refusal().Text)
	}
	w.verify()
}

// tearBelowUnreadableCheckpoint makes recovery replay from the older checkpoint, and tears a block that it rewrites.
// The newer checkpoint, which covers that block, is readable again afterwards.
func tearBelowUnreadableCheckpoint(t testing.TB) {
	w := newIndexedWorld(t, 3, 900)
	w.checkpoint()
	w.crash(true)
	newest := checkpointFile(int64(1 - w.store.ckpt.nextCopy))
	w.disk.unreadable = map[blockAddr]bool{
		{newest, 0}: true, {newest, halfSize(int64(len(w.disk.volatile[newest])))}: true,
	}
	w.start()
	write := w.holdSegmentWrite()
	w.disk.unreadable = nil
	w.tearAndVerify(write)
}

// The journal has lost its copy of the block that the checkpoint ends in, so recovery must not rewrite that block.
func TestOpen_SurvivesATornWriteAfterTheLossOfAPrefix(t *testing.T) {
	w := newFilledWorld(t, 3, 900)
	w.checkpoint()
	w.appendAndFlush(9000)
	w.drainAndKill()
	for _, f := range journal.Scan(w.cfg.Secret, w.chunks()) {
		if f.Entries[0].Kind == journal.EntryPrefix {
			at := int(f.Offset) + f.HeaderLen
			w.modifyFile(chunkFile(event.Shard0, f.Chunk), corrupt(at, at+1))
		}
	}
	w.start()
	w.tearAndVerify(w.holdSegmentWrite())
	if w.disk.probes["store/segment-not-extended"] == 0 {
		t.Error("recovery has extended the segment, want a new one")
	}
}

func TestOpen_SurvivesTheReturnOfAnUnreadableCheckpoint(t *testing.T) {
	tearBelowUnreadableCheckpoint(t)
}

// cutPowerAtWrite runs the store until it has begun to publish a checkpoint, and cuts the power before a write to the
// given kind of file.
func (w *world) cutPowerAtWrite(kind event.FileKind) {
	isWrite := func(x inFlightOp) bool { return x.effect.Op == event.OpWriteFile && x.effect.File.Kind == kind }
	for w.store.ckpt.phase != checkpointSaving && w.store.State() != Opening ||
		!slices.ContainsFunc(w.disk.inFlight, isWrite) {
		w.step()
	}
	w.disk.inFlight = nil
	w.crash(true)
}

// interruptCheckpoint is cutPowerAtWrite for a new checkpoint, whose file it returns.
func (w *world) interruptCheckpoint(kind event.FileKind) event.File {
	next := checkpointFile(int64(w.store.ckpt.nextCopy))
	w.store.ckpt.begin(&w.out)
	w.turn()
	w.cutPowerAtWrite(kind)
	return next
}

func TestOpen_SurvivesTheReturnOfAnUnreadableIdentitySlot(t *testing.T) {
	w := newIndexedWorld(t, 3, 900)
	slot := int64(w.store.hard.identity.other) * slotSize
	next := w.interruptCheckpoint(event.FileHardState)
	w.disk.unreadable = map[blockAddr]bool{
		{next, 0}: true, {next, halfSize(int64(len(w.disk.volatile[next])))}: true, {identityFile, slot}: true,
	}
	w.start()
	write := w.holdSegmentWrite()
	w.disk.unreadable = nil
	w.tearAndVerify(write)
}

func TestOpen_SurvivesTheReturnOfACheckpointThatReadAsZeros(t *testing.T) {
	w := newIndexedWorld(t, 3, 900)
	w.checkpoint()
	w.crash(true)
	newest := checkpointFile(int64(1 - w.store.ckpt.nextCopy))
	w.disk.volatile[newest] = zeros(w.disk.volatile[newest])
	w.start()
	w.tearAndVerify(w.holdSegmentWrite())
}

func TestOpen_KeepsThePublishedCheckpointUntilTheNextIsPublished(t *testing.T) { tearNextCheckpoint(t) }

// tearNextCheckpoint interrupts two checkpoints in a row, and damages a half of each file in between.
func tearNextCheckpoint(t testing.TB) {
	w := newIndexedWorld(t, 3, 900)
	next := w.interruptCheckpoint(event.FileIdentity)
	w.modifyFile(checkpointFile(1-next.Base), oneHalf(0, corrupt(30, 31)))
	published := slices.Clone(w.disk.durable[checkpointFile(1-next.Base)])
	w.start()
	w.cutPowerAtWrite(event.FileIdentity)
	if !bytes.Equal(w.disk.durable[checkpointFile(1-next.Base)], published) {
		w.fatal("recovery has overwritten the published checkpoint")
	}
	w.modifyFile(next, oneHalf(0, corrupt(30, 31)))
	w.reopenAndVerify()
}

func TestOpen_RecreatesADeletedCheckpointFile(t *testing.T) {
	for i := range int64(2) {
		w := newIndexedWorld(t, 3, 900)
		w.checkpoint()
		w.crash(true)
		delete(w.disk.volatile, checkpointFile(i))
		delete(w.disk.durable, checkpointFile(i))
		w.reopenAndVerify()
	}
}

// tearTruncatedWrite truncates a log while its last block is rewritten, lets a checkpoint get as far as it can, and
// tears that write.
func tearTruncatedWrite(t testing.TB) {
	w, tp := newIndexedWorld(t, 1, 900), testTP(0)
	w.checkpoint()
	kept := w.model()[tp].end()
	w.appendAndFlush(900)
	w.store.ckpt.begin(&w.out)
	w.turn()
	write := w.holdSegmentWrite()
	w.do(op{kind: "truncate", tp: tp, to: kept, epoch: w.store.Get(tp).Log().LastEpoch()})
	w.turn()
	for range 200 {
		w.step()
	}
	w.tearAndVerify(write)
}

func TestCheckpoint_WaitsForATruncatedWrite(t *testing.T) { tearTruncatedWrite(t) }

// tearBelowInterruptedRecovery lets one recovery misread the last frame, and crash once it has written its checkpoint.
// The next one reads that frame, which has no copy of the partial block that this checkpoint ends in. Its rewrite of
// that block is torn.
func tearBelowInterruptedRecovery(t testing.TB) {
	w := newIndexedWorld(t, 3, 900)
	w.crash(true)
	chunk := event.File{Kind: event.FileChunk, Store: event.Shard0}
	intact := slices.Clone(w.disk.durable[chunk])
	lastFrame := bytes.LastIndex(intact, []byte("HWJF"))
	w.modifyFile(chunk, corrupt(lastFrame, lastFrame+64))
	w.start()
	w.cutPowerAtWrite(event.FileIdentity)

	w.modifyFile(chunk, func([]byte) []byte { return slices.Clone(intact) })
	w.start()
	w.tearAndVerify(w.holdSegmentWrite())
}

func TestOpen_SurvivesTheReturnOfAMisreadFrame(t *testing.T) { tearBelowInterruptedRecovery(t) }

// A crash has left the newest generation in one slot of the hard state. If recovery overwrote the previous checkpoint
// before the other slot, the loss of that one slot would leave a hard state without its checkpoint.
func TestOpen_SurvivesTheLossOfTheOnlyPublishingSlot(t *testing.T) {
	w := newIndexedWorld(t, 3, 900)
	slot := w.store.hard.firstSlot * slotSize
	w.store.ckpt.begin(&w.out)
	w.turn()
	isSecondSlot := func(x inFlightOp) bool { return x.effect.File == hardFile && x.effect.Offset != int64(slot) }
	for w.store.ckpt.phase != checkpointSaving || !slices.ContainsFunc(w.disk.inFlight, isSecondSlot) {
		w.step()
	}
	w.disk.inFlight = nil
	w.crash(true)

	w.start()
	w.runToCheckpointWrite()
	w.cutPowerAtWrite(event.FileHardState)
	w.modifyFile(hardFile, corrupt(slot, slot+64))
	w.reopenAndVerify()
}

// Recovery's checkpoint gets the generation of the unpublished one, so no write of that one may remain in the file.
func TestOpen_EmptiesAnUnpublishedCheckpoint(t *testing.T) {
	w := newIndexedWorld(t, 3, 900)
	next := w.interruptCheckpoint(event.FileHardState)
	w.start()
	w.runToCheckpointWrite()
	if size := len(w.disk.durable[next]); size != 0 {
		t.Errorf("got %d bytes in the file of the unpublished checkpoint, want none", size)
	}
}

// runToCheckpointWrite runs the store until it submits the write of a checkpoint.
func (w *world) runToCheckpointWrite() {
	for !slices.ContainsFunc(w.disk.inFlight, func(x inFlightOp) bool {
		return x.effect.Op == event.OpWriteFile && x.effect.File.Kind == event.FileCheckpoint
	}) {
		w.step()
	}
}
