package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// restoring is an image on its way out of a snapshot: at a start, or because the log went on without this broker for so long that it begins with
// a newer one.
type restoring struct {
	edit *metadata.Edit // nil: nothing is
	of   event.SnapshotID
	next int64 // offset in the snapshot from which it is read on
}

// restore reads the snapshot that the log begins with, a part in each step.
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
	h.eager = true // the rest in steps of its own: none may be long
	return false
}

// snapshot is an image on its way into one.
type snapshot struct {
	image   *metadata.Image // nil: none is
	next    metadata.Place
	batches []record.Batch // that are made, and not in it yet
}

// snapshotRecords is how many records of a snapshot are made in one step.
const snapshotRecords = 128

// note writes the image down when the log has grown long, so that the log may begin behind that.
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
	if !h.log.Drafting() { // a newer one came from the leader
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

// grown reports whether the log is long enough for a snapshot: one costs its own size, so it has to take the place of more than that.
func (h *home) grown() bool {
	log, before := h.log.Sizes()
	return log >= max(h.snapshotBytes, 2*before)
}

// heals reports whether the rot that was found in the log is all in what the image knows: then a snapshot of that takes its place, and nothing is
// missed. Until then the log takes no append.
func (h *home) heals() bool {
	for _, d := range h.log.Partition().Damaged() {
		if h.phase < serving || d.To > h.image.Offset()+1 {
			return false
		}
	}
	return true
}
