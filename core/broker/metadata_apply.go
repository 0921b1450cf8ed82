package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/wait"
)

// imageApplier builds the next image, from a snapshot or from the log.
type imageApplier struct {
	loader snapshotLoader
	task   wait.TaskSlot
}

// readBytes limits the metadata log bytes read and applied in one step.
const readBytes = 64 << 10

// applyCommitted applies up to readBytes of committed records to the image (K-2). It reports whether the caller
// must start over, as it must after a halt: the image may then lack this broker.
func (mm *metadataManager) applyCommitted(out *event.Buf) bool {
	applied := mm.applyNext(out)
	if !applied && mm.phase == stopping {
		out.Hit("broker/halted-while-applying")
		return true
	}
	return applied
}

// applyNext does one read of the snapshot or the log. It reports whether the image is current, or has been replaced.
func (mm *metadataManager) applyNext(out *event.Buf) bool {
	switch {
	case mm.applier.task.IsBusy():
		if !mm.applier.task.Collect(out) {
			return false
		}
	case mm.log.IsTrimmed(mm.image.Offset() + 1):
		return mm.loadSnapshot(out)
	case !mm.log.CanRead(mm.image.Offset() + 1):
		return false
	default:
		done, now := mm.log.Read(mm.image.Offset()+1, readBytes, out)
		if !now {
			return false
		}
		mm.applyRead(&done, out)
		if mm.applier.task.IsBusy() {
			out.Hit("broker/applied-in-task")
			return false
		}
	}
	behind := mm.image.Offset()+1 < mm.log.HighWatermark()
	mm.moreWork = mm.moreWork || behind // continue in the next step
	return !behind
}

// applyRead applies the batches of a read, now or in a task. One record, such as a broker config, can affect every
// partition.
func (mm *metadataManager) applyRead(done *store.ReadDone, out *event.Buf) {
	var batches []record.Batch
	records := 0
	keep := func(b record.Batch) error {
		batches = append(batches, slices.Clone(b)) // The memory of the read is released before a task returns.
		records += int(b.Count())
		return nil
	}
	if !mm.forEachBatch(done, keep, out) {
		return
	}
	edit := mm.image.Edit()
	var touched, removed []event.TP
	var err error
	mm.applier.task.Compute(records+mm.image.PartitionCount(), func(notes *event.Buf) {
		notes.Touch(records)
		for i := 0; i < len(batches) && err == nil; i++ {
			err = ApplyBatch(edit, batches[i])
		}
		touched, removed = edit.Touched(), edit.Removed()
	}, func(out *event.Buf) {
		for i := 0; i < len(batches) && out.Observer != nil; i++ {
			out.Observer.Applying(batches[i])
		}
		if err != nil {
			mm.haltOnBadRecord(err, out)
			return
		}
		mm.publisher.recordChanges(touched, removed)
		before := mm.image
		mm.image = edit.Image()
		if mm.phase == serving && !mm.isStale() { // Otherwise the records may be of any age.
			mm.load.outages.ObserveChange(mm.now, before, mm.image)
		}
		mm.checkRegistered(out)
	}, out)
}

// checkRegistered halts a serving broker whose registration is no longer in the image.
func (mm *metadataManager) checkRegistered(out *event.Buf) {
	switch me := mm.image.Broker(mm.node); {
	case mm.phase != serving:
	case me == nil:
		mm.halt(event.HaltRefused,
			fmt.Sprintf("broker %d was unregistered while it was fenced. Restart it to register again", mm.node), out)
	case me.Incarnation != mm.incarnation:
		mm.halt(event.HaltRefused,
			fmt.Sprintf("another process has registered as broker %d. Give each broker a unique node.id", mm.node), out)
	}
}

// forEachBatch calls apply for each batch of a completed read. On any error it halts the broker and returns false.
func (mm *metadataManager) forEachBatch(done *store.ReadDone, apply func(record.Batch) error, out *event.Buf) bool {
	defer done.Drop(out)
	if done.Code != event.CodeNone || len(done.Batches) == 0 {
		text := fmt.Sprintf("cannot read the metadata log at offset %d (%s). Restore the data directory from a backup",
			done.From, done.Code)
		mm.haltOnUnreadableLog(store.Refusal{Code: event.HaltLost, Text: text}, out)
		return false
	}
	for _, piece := range done.Batches {
		for len(piece) > 0 {
			b, rest, err := record.Parse(piece)
			if err == nil {
				err = apply(b)
			}
			if err != nil {
				mm.haltOnBadRecord(err, out)
				return false
			}
			piece = rest
		}
	}
	return true
}

// ApplyBatch applies the records of one metadata batch to edit, in order (K-2). A control batch only advances the
// offset.
func ApplyBatch(edit *metadata.Edit, b record.Batch) error {
	if b.Control() {
		edit.Advance(b.NextOffset()-1, b.LeaderEpoch())
		return nil
	}
	return record.Walk(b.Records(), b.Count(), func(r *record.Record) error {
		rec, err := metadata.Decode(r.Value)
		if err != nil {
			return err
		}
		return edit.Apply(b.BaseOffset()+int64(r.Index), b.LeaderEpoch(), rec)
	})
}

// haltOnBadRecord halts the broker because a committed record cannot be applied. Skipping the record would make this
// broker's metadata diverge (M-3).
func (mm *metadataManager) haltOnBadRecord(err error, out *event.Buf) {
	mm.halt(event.HaltRefused, fmt.Sprintf(
		"this version cannot apply a record in the metadata log: %v. Start the version that wrote it", err), out)
}
