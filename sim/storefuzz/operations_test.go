package storefuzz

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/fault"
)

// operate applies a random operation to a random log.
func (f *fuzzer) operate() {
	f.reportSpace()
	h := fault.Pick(f.rand, f.logs...)
	if h.latest().exists {
		fault.Pick(f.rand, f.workload.operations...)(f, h, f.store.Get(h.tp))
		return
	}
	if !f.store.CanRecreate() {
		return
	}
	base := int64(f.rand.Below(3) * 100)
	f.store.Create(h.tp, base, &f.out)
	f.record(h, "create", version{exists: true, start: base, end: base}, nil)
}

// reportSpace sometimes tells the store of little free space, which need not be true. It draws no random
// number, so that the seeds without reports keep their meaning.
func (f *fuzzer) reportSpace() {
	if f.reportsSpace && f.serial%16 == 15 {
		f.store.SetFreeSpace(1 << (12 + f.serial%13))
	}
}

// record makes v the latest state of h.
func (f *fuzzer) record(h *history, operation string, v version, isDurable func(*log.Log) bool) {
	f.serial++
	v.serial, v.isDurable = f.serial, isDurable
	h.versions = append(h.versions, v)
	if *trace {
		f.tracef("%s: partition %d is [%d, %d)", operation, h.tp.Partition, v.start, v.end)
	}
}

// noteRemoval precedes a truncation or a deletion, after which the offsets of the log prove nothing about the past.
func (h *history) noteRemoval() {
	h.removals++
	for i := range h.versions {
		h.versions[i].isDurable = nil
	}
}

// A label is labelMagic and the index of a batch in fuzzer.batches, twice. It starts and ends the batch's records.
const (
	labelMagic = "\xffLABEL\xfe\xfd"
	labelSize  = 16
)

// newBatch returns a batch of the given size with random contents.
func (f *fuzzer) newBatch(size int, timestamp int64) record.Batch {
	b, be, count := record.Batch(f.memory.arena.Take(size)), binary.BigEndian, f.rand.Between(1, 4)
	clear(b[:record.HeaderSize])
	copy(b[record.HeaderSize:], f.memory.noise[f.rand.Below(len(f.memory.noise)-size):])
	label := be.AppendUint32(be.AppendUint32([]byte(labelMagic), uint32(len(f.batches))), ^uint32(len(f.batches)))
	copy(b[record.HeaderSize:], label)
	copy(b[size-labelSize:], label)
	be.PutUint32(b[8:], uint32(size-12))
	b[16] = 2
	be.PutUint32(b[23:], uint32(count-1))
	be.PutUint64(b[35:], uint64(timestamp))
	be.PutUint64(b[43:], ^uint64(0))
	be.PutUint32(b[57:], uint32(count))
	be.PutUint32(b[17:], b.ComputeCRC())
	f.batches = append(f.batches, b)
	return b
}

// appendBatch appends a batch of a little more than size bytes, if the store admits it.
func (f *fuzzer) appendBatch(h *history, p *store.Partition, size int, newEpoch bool) {
	size += record.HeaderSize + 2*labelSize
	if f.rand.OneIn(16) {
		size += -(int(p.Log().Active().Size) + size) & (event.BlockSize - 1) // The batch ends at a block boundary.
	}
	timestamp := int64(f.rand.Below(1000))
	if f.store.PrepareAppend(f.now, p, size, timestamp, &f.out) != store.Admitted {
		return
	}
	v, b := h.latest(), f.newBatch(size, timestamp)
	epoch := max(v.lastEpoch(), 0)
	if newEpoch {
		epoch++
	}
	b.Stamp(v.end, epoch)
	f.store.Append(p, b, &f.out)
	v.append(b)
	f.record(h, "append", v, func(l *log.Log) bool { return l.Flushed() >= b.NextOffset() })
}

func (f *fuzzer) appendOne(h *history, p *store.Partition) {
	limit := 400
	if f.cfg.LargestBatch > 0 && f.rand.OneIn(20) {
		limit = int(f.cfg.LargestBatch) - 2*event.BlockSize
	} else if f.rand.OneIn(f.workload.largeOneIn) {
		limit = 9000
	}
	f.appendBatch(h, p, f.rand.Below(limit), f.rand.OneIn(8))
}

// appendBurst appends small batches of one epoch, which the store may coalesce into a direct write.
func (f *fuzzer) appendBurst(h *history, p *store.Partition) {
	for range f.rand.Below(24) {
		f.appendBatch(h, p, f.rand.Between(200, 1700), false)
	}
}

func (f *fuzzer) startEpoch(h *history, p *store.Partition) {
	v := h.latest()
	v.startEpoch(v.lastEpoch() + 1)
	f.store.EpochStart(p, v.lastEpoch(), v.end, &f.out)
	f.record(h, "start epoch", v, nil)
}

func (f *fuzzer) truncate(h *history, p *store.Partition) {
	if !f.store.CanTruncate(p) {
		return
	}
	v := h.latest()
	to := v.end
	if n := len(v.batches); n > 0 {
		to = v.batches[n-f.rand.LogBetween(1, min(n, 40))].BaseOffset()
	}
	if to < max(v.start, p.Log().Rewritten()) { // A replica resets its log instead.
		to = v.end
	}
	h.noteRemoval()
	f.store.Truncate(p, to, v.lastEpoch(), &f.out)
	v.truncate(to)
	f.record(h, "truncate", v, nil)
}

func (f *fuzzer) delete(h *history, _ *store.Partition) {
	h.noteRemoval()
	f.store.Delete(h.tp, &f.out)
	f.record(h, "delete", version{}, nil)
}

func (f *fuzzer) trim(h *history, p *store.Partition) {
	v, flushed := h.latest(), p.Log().Flushed()
	if flushed <= v.start || !f.store.CanTrim() {
		return
	}
	anywhere := v.start + 1 + int64(f.rand.Below(int(flushed-v.start)))
	segmentEnd := min(flushed, p.Log().Segments()[p.Log().Find(v.start)].End)
	to := fault.Pick(f.rand, anywhere, anywhere, segmentEnd, flushed)
	f.store.Trim(p, to, &f.out)
	v.trim(to)
	f.record(h, "trim", v, func(l *log.Log) bool { return l.Start() >= to })
}

func (f *fuzzer) commit(_ *history, p *store.Partition) {
	f.store.HighWater(p, p.Log().Flushed(), &f.out)
}

func (f *fuzzer) toggleFullDisk(*history, *store.Partition) {
	f.disk.SetCapacity(fault.Pick(f.rand, 0, f.disk.Used()+int64(f.rand.Below(48<<10))))
}

// replacement is a copy of sealed segments without their trimmed batches, as the cleaner makes one.
type replacement struct {
	history         *history
	removals        int
	base, next, end int64
}

func (f *fuzzer) beginReplacement(h *history, p *store.Partition) {
	v, segments := h.latest(), p.Log().Segments()
	sealed := segments[:len(segments)-1]
	if f.replacement != nil || len(sealed) == 0 || p.Rebuilding() {
		return
	}
	first := f.rand.Below(len(sealed))
	end := sealed[min(first+f.rand.Below(2), len(sealed)-1)].End
	batches := v.between(max(sealed[first].Base, p.Log().Start()), end)
	if len(batches) == 0 || end > p.Log().Flushed() {
		return
	}
	base := batches[0].BaseOffset()
	f.store.Rewriter().Begin(p, base)
	f.replacement = &replacement{history: h, removals: h.removals, base: base, next: base, end: end}
}

func (f *fuzzer) advanceReplacement() {
	r, rewriter := f.replacement, f.store.Rewriter()
	h := r.history
	v, p := h.latest(), f.store.Get(h.tp)
	if f.store.State() != store.Ready || f.store.Full() || h.removals != r.removals ||
		p.Log().Start() > r.next || p.Log().Segments()[0].Base > r.base {
		f.abandonReplacement()
		return
	}
	status := store.RewriteDone
	for _, b := range v.between(r.next, r.end) {
		status = rewriter.Write(&f.out)
		if status != store.RewriteDone {
			break
		}
		rewriter.Add(b)
		r.next = b.NextOffset()
	}
	if r.next == r.end {
		state := p.Log().Compaction()
		state.Rewritten = max(state.Rewritten, r.end)
		status = rewriter.Commit(state, r.base%2 == 0, &f.out)
	}
	switch status {
	case store.RewriteNoSpace:
		f.abandonReplacement()
	case store.RewriteDone:
		f.tracef("replace: [%d, %d) of partition %d", r.base, r.end, h.tp.Partition)
		f.replacement = nil
	}
}

func (f *fuzzer) abandonReplacement() {
	f.store.Rewriter().Abandon()
	f.replacement = nil
}
