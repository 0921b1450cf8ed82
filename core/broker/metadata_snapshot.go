package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// snapshotLoader rebuilds the image from a snapshot, at startup or after this broker fell behind the leader's log
// start offset.
type restoring struct {
	edit *metadata.Edit // nil if idle
	of   event.SnapshotID
	next int64 // next offset to read in the snapshot
}

// loadSnapshot reads the next part of the snapshot that precedes the log.
func (h *home) restore(out *event.Buf) bool {
	r := &h.restoring
	if base := h.log.Base(); r.edit == nil || r.of != base {
		out.Hit("broker/image-restored")
		*r = restoring{edit: metadata.New(h.cluster).Edit(), of: base, next: base.End}
	}
	done, now, ended := h.log.ReadBase(r.next, readBytes, out)
	switch {
	case ended:
		last := r.of.End - 1
		if mutant.Enabled(mutant.SnapshotSkips) {
			last++
		}
		r.edit.Advance(last, r.of.Epoch)
		h.image, h.publishing.all = r.edit.Image(), true
		*r = restoring{}
		return true
	case !now:
		return false
	}
	h.each(&done, func(b record.Batch) error {
		r.next = b.NextOffset()
		if b.Control() {
			return nil
		}
		return record.Walk(b.Records(), b.Count(), func(x *record.Record) error {
			rec, err := metadata.Decode(x.Value)
			if err != nil {
				return err
			}
			return r.edit.Lay(rec)
		})
	}, out)
	h.eager = true // continue in the next step
	return false
}

// snapshotWriter writes an image to a snapshot over several steps.
type snapshot struct {
	image   *metadata.Image // nil if idle
	next    metadata.Place
	batches []record.Batch // encoded but not yet written
}

// snapshotRecords limits the snapshot records encoded in one step.
const snapshotRecords = 128

// maybeSnapshot starts or continues a snapshot if the log is large or corrupt, so that the log's prefix can be
// deleted.
func (h *home) note(out *event.Buf) {
	s, hurt := &h.snapshot, h.log.Hurt()
	if h.hurt && !hurt {
		out.Hit("broker/metadata-healed")
		h.healed++
	}
	h.hurt = hurt
	if s.image == nil {
		if !hurt && !h.grown() || h.store.Full() || !h.log.BeginSnapshot(event.SnapshotID{End: h.image.Offset() + 1, Epoch: h.image.Epoch()}, out) {
			return
		}
		s.image, s.next = h.image, metadata.Place{}
	}
	if !h.log.Drafting() { // superseded by a snapshot from the leader
		*s = snapshot{}
		return
	}
	if len(s.batches) == 0 {
		var records []metadata.Record
		if records, s.next = s.image.Records(s.next, snapshotRecords); len(records) == 0 {
			if h.log.EndSnapshot(out) {
				*s = snapshot{}
			}
			return
		}
		s.batches = h.batches(records)
	}
	if h.log.PutSnapshot(s.batches[0], out) {
		s.batches = s.batches[1:]
		h.eager = true
	}
}

// snapshotDue reports whether the log is large enough, relative to the last snapshot, to justify writing another.
func (h *home) grown() bool {
	log, before := h.log.Sizes()
	return log >= max(h.snapshotBytes, 2*before)
}

// snapshotCanRepair reports whether every corrupt range of the log has already been applied, so that a snapshot can
// replace it without loss. The log accepts no appends until then.
func (h *home) heals() bool {
	for _, d := range h.log.Partition().Damaged() {
		if h.phase < serving || d.To > h.image.Offset()+1 {
			return false
		}
	}
	return true
}
