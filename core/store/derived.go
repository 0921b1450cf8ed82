package store

import (
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// derivedState maintains a partition's Derived, and the snapshots from which a truncation restores it
// (docs/internals/design/coordinators.md#producer-state).
//
//	log         [ start ........................ high watermark ...... truncation ...... end )
//	snapshots                           base                     next              newest
//	replayed                                                     [.....)
//
// Committed records are not truncated, so snapshots before the base are dropped.
type derivedState struct {
	current   Derived           // nil without Config.NewDerived; only approximate while stale or partial
	stale     bool              // current must be rebuilt
	partial   bool              // the last rebuild stopped at damage
	rebuild   *derivedRebuild   // rebuild in progress, or nil
	repair    *derivedRepair    // repair in progress, or nil
	snapshots []derivedSnapshot // by offset; at most maxSnapshots
	appended  int64             // bytes of batches after the newest snapshot
}

// derivedSnapshot is the encoded state after all batches below offset.
type derivedSnapshot struct {
	offset int64
	state  []byte
}

const (
	maxSnapshots = 3
	// snapshotSpacing is the minimum distance between snapshots as a multiple of their size. It keeps the cost of
	// encoding a small fraction of the cost of appending.
	snapshotSpacing = 16
	// derivedTag starts the encoding in a checkpoint.
	derivedTag = 0xff
)

func (d *derivedState) isExact() bool { return !d.stale && !d.partial }

// committedEnd returns the offset below which no truncation is expected. An unreplicated partition has no recorded
// high watermark.
func (p *Partition) committedEnd() int64 {
	if p.hw < 0 {
		return p.log.End()
	}
	return p.hw
}

// apply adds an appended batch. interval is the minimum distance between snapshots, in bytes.
func (d *derivedState) apply(b record.Batch, committed, interval int64) {
	if d.current == nil {
		return
	}
	d.current.Apply(b)
	if d.isExact() {
		d.maybeSnapshot(d.current, b, committed, interval)
	}
}

// maybeSnapshot takes a snapshot of state, whose last batch is b, if one is due.
func (d *derivedState) maybeSnapshot(state Derived, b record.Batch, committed, interval int64) {
	if n := len(d.snapshots); n > 0 {
		interval = max(interval, snapshotSpacing*int64(len(d.snapshots[n-1].state)))
	}
	d.appended += int64(len(b))
	if d.appended >= interval {
		d.addSnapshot(derivedSnapshot{b.NextOffset(), state.AppendTo(nil)}, committed)
	}
}

// addSnapshot makes s the newest snapshot. At the limit it replaces the previous newest, so that a lagging high
// watermark still reaches the one after the base.
func (d *derivedState) addSnapshot(s derivedSnapshot, committed int64) {
	d.dropSnapshotsAbove(s.offset - 1)
	d.snapshots, d.appended = append(d.snapshots, s), 0
	for len(d.snapshots) > 1 && d.snapshots[1].offset <= committed {
		d.snapshots = slices.Delete(d.snapshots, 0, 1)
	}
	if len(d.snapshots) > maxSnapshots {
		d.snapshots = slices.Delete(d.snapshots, maxSnapshots-1, maxSnapshots)
	}
}

func (d *derivedState) dropSnapshotsAbove(offset int64) {
	d.snapshots = slices.DeleteFunc(d.snapshots, func(s derivedSnapshot) bool { return s.offset > offset })
}

// truncate marks the state for a rebuild. Until then it stays as accurate as Keep allows, because it is the only
// record of batches that are trimmed before the rebuild reads them.
func (d *derivedState) truncate(to int64) {
	if d.current == nil {
		return
	}
	d.current.Keep(to)
	d.stale, d.rebuild = true, nil
	if mutant.Enabled(mutant.SnapshotUntruncated) {
		return
	}
	d.dropSnapshotsAbove(to)
}

// load replaces the state with its encoding at the log end offset end. Invalid state is marked for a rebuild.
func (d *derivedState) load(state []byte, end int64) {
	if d.current == nil {
		return
	}
	d.stale = d.current.Load(state) != nil || d.stale
	if !d.stale {
		d.addSnapshot(derivedSnapshot{end, slices.Clone(state)}, -1)
	}
}

func expectPages(d Derived) {
	if paged, ok := d.(PagedDerived); ok {
		paged.ExpectPages()
	}
}

// merge adds a page to the state at the log end offset end. Earlier snapshots lack the page, so they are dropped.
func (d *derivedState) merge(page []byte, end int64) bool {
	paged, ok := d.current.(PagedDerived)
	if !ok {
		return false
	}
	complete, ok := paged.Merge(page)
	if ok {
		d.snapshots = nil
	}
	if complete && d.isExact() {
		d.addSnapshot(derivedSnapshot{end, d.current.AppendTo(nil)}, -1)
	}
	return ok
}

// capture encodes the state and its base snapshot for a checkpoint. The encoded state also becomes a snapshot, so a
// fully committed partition needs no separate base.
func (d *derivedState) capture(end, committed int64) []byte {
	if d.current == nil {
		return nil
	}
	state := d.current.AppendTo(nil)
	if d.isExact() {
		d.addSnapshot(derivedSnapshot{end, state}, committed)
	}
	const fixedSize = 21
	size := fixedSize + len(state)
	hasBase := len(d.snapshots) > 0 && (d.snapshots[0].offset < end || !d.isExact())
	if hasBase {
		size += len(d.snapshots[0].state)
	}
	p := append(make([]byte, 0, size), derivedTag)
	p = format.AppendBytes(format.AppendBool(p, !d.isExact()), state)
	if hasBase {
		p = format.AppendBytes(format.AppendInt64(p, d.snapshots[0].offset), d.snapshots[0].state)
	}
	return p
}

// restore is the inverse of capture.
func (d *derivedState) restore(p []byte, end int64) {
	if d.current == nil || len(p) == 0 || p[0] != derivedTag {
		d.load(p, end)
		return
	}
	f := format.Decoder{Rest: p[1:]}
	d.stale = f.Bool()
	state := f.Bytes()
	if base := (derivedSnapshot{f.Int64(), slices.Clone(f.Bytes())}); f.Err == nil && base.offset <= end {
		d.snapshots = append(d.snapshots, base)
	}
	d.load(state, end)
}

// derivedRebuild replays the batches from an offset to the log end, including those appended meanwhile, into a new
// Derived that then replaces the partition's.
type derivedRebuild struct {
	reader *logReader
	p      *Partition
	state  Derived
	from   int64
}

// ReplayDerived rebuilds the derived state of p, and applies at least the batches at and after offset again. That
// restores what the caller has released from the state because those batches were committed. Without a snapshot at or
// below offset, it reads the whole log. Partition.Rebuilding returns true until the replay has ended.
func (s *Store) ReplayDerived(p *Partition, offset int64, out *event.Buf) {
	s.ckpt.captureBeforeChange(p)
	p.derived.stale = true
	p.derived.rebuild = nil
	p.derived.dropSnapshotsAbove(offset)
	s.reader.rebuildDerived(p, out)
}

// rebuildDerived starts a rebuild if the derived state of p is stale. It begins at the newest snapshot, or at the log
// start offset if that is higher or if compaction may have removed markers that follow the snapshot.
func (lr *logReader) rebuildDerived(p *Partition, out *event.Buf) {
	d := &p.derived
	if !d.stale || d.rebuild != nil || p.hasUnresolvedTruncation() {
		return
	}
	r := &derivedRebuild{reader: lr, p: p, state: lr.cfg.NewDerived(p.tp), from: p.log.Start()}
	d.rebuild, d.partial, d.appended = r, false, 0
	if d.repair != nil {
		d.snapshots = nil
		expectPages(r.state)
	} else if n := len(d.snapshots) - 1; n >= 0 && d.snapshots[n].offset >= max(r.from, p.log.Compaction().Purged) &&
		r.state.Load(d.snapshots[n].state) == nil {
		out.Hit("store/derived-from-snapshot")
		r.from = d.snapshots[n].offset
	} else if r.state.Load(d.current.AppendTo(nil)) == nil {
		out.Hit("store/derived-rebuilt")
		r.state.Keep(r.from)
	}
	if mutant.Enabled(mutant.SnapshotNotReplayed) {
		if lr.cfg.Machine != event.MetadataManager {
			r.from = p.log.End()
		}
	}
	if r.from >= p.log.End() {
		r.finish(nil, out)
		return
	}
	lr.locate(p, r.from, r.replay, out)
}

func (r *derivedRebuild) replay(base, pos int64, err error, out *event.Buf) {
	if r.from < r.p.log.Start() {
		err = errInvalidated
	}
	if err != nil {
		r.finish(err, out)
		return
	}
	c := r.reader.newCursor(r.p, base, pos)
	c.yields = true // a checkpoint may be waiting for the truncated file
	c.visit = func(b record.Batch, _, _ int64) bool {
		if r.p.derived.rebuild != r {
			return false // A superseded rebuild must add no snapshots.
		}
		if b.NextOffset() > r.from {
			r.state.Apply(b)
			r.p.derived.maybeSnapshot(r.state, b, r.p.committedEnd(), r.reader.cfg.MaxReadBytes)
		}
		return true
	}
	c.done = r.finish
	c.run(out)
}

func (r *derivedRebuild) finish(err error, out *event.Buf) {
	d := &r.p.derived
	if d.rebuild != r {
		return // superseded by a later truncation or replay
	}
	d.rebuild = nil
	switch {
	case err == nil:
		d.current, d.stale = r.state, false
		if d.repair != nil {
			r.reader.ckpt.saveRepair()
		}
	case errors.Is(err, errInvalidated) && !r.p.deleted:
		r.reader.rebuildDerived(r.p, out)
	case errors.Is(err, errPrevented): // The state stays stale until the store is reopened.
		r.reader.disk.failIfPrevented(err, out)
	default:
		d.stale, d.partial = false, true // damage takes the partition offline
	}
}

// isRebuilding reports whether the derived state of any partition is stale.
func (ps *partitionSet) isRebuilding() bool {
	return slices.ContainsFunc(ps.live, (*Partition).Rebuilding)
}
