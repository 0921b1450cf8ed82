package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

// snapshotLoader rebuilds the image from a snapshot, at startup or after this broker fell behind the leader's log
// start offset.
type snapshotLoader struct {
	edit *metadata.Edit // nil if idle
	id   event.SnapshotID
	next int64 // next offset to read in the snapshot
}

// loadSnapshot reads the next part of the snapshot that precedes the log.
func (mm *metadataManager) loadSnapshot(out *event.Buf) bool {
	r := &mm.applier.loader
	if base := mm.log.Base(); r.edit == nil || r.id != base {
		out.Hit("broker/image-restored")
		*r = snapshotLoader{edit: metadata.New(mm.cluster).Edit(), id: base, next: base.End}
	}
	done, now, ended := mm.log.ReadBase(r.next, readBytes, out)
	switch {
	case ended:
		last := r.id.End - 1
		if mutant.Enabled(mutant.SnapshotSkips) {
			last++
		}
		r.edit.Advance(last, r.id.Epoch)
		mm.image, mm.publisher.all = r.edit.Image(), true
		*r = snapshotLoader{}
		mm.checkRegistered(out)
		return true
	case !now:
		return false
	}
	mm.forEachBatch(&done, func(b record.Batch) error {
		out.Touch(int(b.Count()))
		r.next = b.NextOffset()
		if b.Control() {
			return nil
		}
		return record.Walk(b.Records(), b.Count(), func(x *record.Record) error {
			rec, err := metadata.Decode(x.Value)
			if err != nil {
				return err
			}
			return r.edit.ApplySnapshotRecord(rec)
		})
	}, out)
	mm.moreWork = true // continue in the next step
	return false
}

// snapshotWriter writes an image to a snapshot over several steps.
type snapshotWriter struct {
	image   *metadata.Image // nil if idle
	next    metadata.SnapshotCursor
	batches []record.Batch // encoded but not yet written
	// tooSmall is the log that snapshotDue last found too small. It is asked at every poll, and measuring is slow.
	tooSmall logExtent
	dueAt    event.Time // when the log is old enough for a snapshot; 0 if that is not known yet
}

// logExtent is the start and end offset of a log.
type logExtent struct{ start, end int64 }

// snapshotRecords limits the snapshot records encoded in one step.
const snapshotRecords = 128

// maybeSnapshot starts or continues a snapshot if the log is large, old or corrupt, so that the log's prefix can be
// deleted.
func (mm *metadataManager) maybeSnapshot(out *event.Buf) {
	s, damaged := &mm.snapshot, mm.log.Damaged()
	if mm.damaged && !damaged {
		out.Hit("broker/metadata-repaired")
		mm.repairs++
	}
	mm.damaged = damaged
	if s.image == nil {
		mm.scheduleSnapshot()
		old := s.dueAt != 0 && mm.now >= s.dueAt && !mm.log.ServingDownload()
		if !damaged && !old && !mm.snapshotDue(out) || mm.store.Full() ||
			!mm.log.BeginSnapshot(event.SnapshotID{End: mm.image.Offset() + 1, Epoch: mm.image.Epoch()}, out) {
			return
		}
		s.image, s.next = mm.image, metadata.SnapshotCursor{}
	}
	if !mm.log.WritingSnapshot() { // superseded by a snapshot from the leader
		*s = snapshotWriter{}
		return
	}
	if len(s.batches) == 0 {
		var records []metadata.Record
		records, s.next = s.image.Records(s.next, snapshotRecords)
		out.Touch(len(records))
		if len(records) == 0 {
			if mm.log.EndSnapshot(out) {
				*s = snapshotWriter{}
			}
			return
		}
		s.batches = metadata.PackRecords(records, mm.wall, mm.maxBatch)
	}
	if mm.log.PutSnapshot(s.batches[0], out) {
		s.batches = s.batches[1:]
		mm.moreWork = true
	}
}

// scheduleSnapshot bounds the time for which the log keeps replaced records, such as the credentials of deleted users.
func (mm *metadataManager) scheduleSnapshot() {
	s, period := &mm.snapshot, mm.store.EraseAfter()
	switch {
	case period == 0 || mm.image.Offset() < mm.log.Partition().StagedStart():
		s.dueAt = 0
	case s.dueAt == 0:
		s.dueAt = mm.now + timer.UntilAligned(mm.wall, period, 0)
	}
}

// downloadGrowth is the factor by which the log may exceed its usual size while a replica downloads the snapshot.
const downloadGrowth = 8

// snapshotDue reports whether the log is large enough, relative to the last snapshot, to justify writing another.
func (mm *metadataManager) snapshotDue(out *event.Buf) bool {
	local := mm.log.Partition().Log()
	extent := logExtent{local.Start(), local.End()}
	if extent == mm.snapshot.tooSmall {
		return false
	}
	log, before := mm.log.Sizes()
	limit := max(mm.snapshotBytes, 2*before)
	if log >= limit && log/downloadGrowth < limit && mm.log.ServingDownload() {
		// Otherwise, a download that takes longer than the interval between snapshots would never finish.
		out.Hit("broker/snapshot-postponed")
		return false
	}
	if log < limit {
		mm.snapshot.tooSmall = extent
	}
	return log >= limit
}

// snapshotCanRepair reports whether every corrupt range of the log has already been applied, so that a snapshot can
// replace it without loss. The log accepts no appends until then.
func (mm *metadataManager) snapshotCanRepair() bool {
	for _, d := range mm.log.Partition().Damaged() {
		if mm.phase < serving || d.To > mm.image.Offset()+1 {
			return false
		}
	}
	return true
}
