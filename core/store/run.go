package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/record"
)

// Small batches that come fast go direct together. While frames are on their way to the disk, the batches of a brisk partition
// gather in one piece of memory, laid out as in the segment; it goes the way of a large batch when it is full, or when the journal takes
// the next frame:
//
//	Append, Append, Append ...          full, or the frame closes
//	   |       |       |                  |
//	   v       v       v                  +-- large enough --> direct write + one entry: descriptor, headers, ends
//	 [ batch | batch | batch |      ]-----+
//	   the tail's memory                  +-- not ---------> one entry with all of it, and the next ones are staged singly again
//
// So each batch is written once, and has a share in one line of the journal's directory. A run is in the log's books like anything that
// is appended, and in no frame yet: whatever else is to be staged for its partition, or taken as an image of it, closes it first (S-19).

// run is the batches of one partition that gather; none while memory is nil.
type run struct {
	memory   *event.Buffer
	capacity int64 // bytes of memory that may be used, from the block on that the first batch begins in
	pos      int64 // byte of the segment at which the first batch begins
	length   int64 // bytes of batches so far
	count    int   // of them
	base     int64 // offset of the first
	epoch    int32 // of all
	crc      uint32
	full     bool
}

// runs is the books of all runs of a store.
type runSet struct {
	open    []*Partition
	bytes   int64  // of batches in them
	scratch []byte // of the payload of a direct entry: its descriptor with the headers
}

// Sizes of a run's memory: in multiples of Config.DirectBytes, and what it has at least, in bytes.
const (
	minRunFactor = 2
	maxRunFactor = 8
	minRunBytes  = 4 * event.BlockSize
)

// at is where byte pos of the segment lies in the run's memory.
func (r *run) at(pos int64) int64 { return pos - floorBlock(r.pos) }

// batches are the bytes of all batches.
func (r *run) batches() []byte {
	return r.memory.Bytes[r.at(r.pos):r.at(r.pos+r.length):r.at(r.pos+r.length)]
}

// fits reports whether n bytes more find room.
func (r *run) fits(n int64) bool { return r.at(r.pos+r.length)+n <= r.capacity }

// brisk notes that a batch of so many bytes is staged singly into the open group: with DirectBytes of them in one group, those that
// follow gather.
func (dw *directWriter) noteInlineAppend(p *Partition, size int64) {
	if seq := dw.journal.Open(); p.rate.seq != seq {
		p.rate.seq, p.rate.bytes = seq, 0
	}
	p.rate.bytes += size
	p.rate.coalescing = dw.cfg.DirectBytes > 0 && p.rate.bytes >= int64(dw.cfg.DirectBytes)
}

// pace is how fast batches come to a partition.
type appendRate struct {
	seq        uint64 // the group that bytes are of
	bytes      int64  // staged singly
	coalescing bool   // the next batches gather
	typicalRun int64  // bytes of a run, of late
}

// gathers reports whether a batch of size bytes joins, or begins, the run of p.
func (dw *directWriter) shouldCoalesce(p *Partition, size int64) bool {
	if !p.rate.coalescing || size >= int64(dw.cfg.DirectBytes) {
		return false
	}
	f := p.active()
	f.wantsDirect = true
	return f.dirSynced && event.BlockSize+size <= dw.runCapacity(p)
}

// runRoom is how much memory the next run of p gets: about as much as the last ones used, and never more than a frame can take.
func (dw *directWriter) runCapacity(p *Partition) int64 {
	capacity, upper := max(minRunFactor*int64(dw.cfg.DirectBytes), minRunBytes), max(maxRunFactor*int64(dw.cfg.DirectBytes), minRunBytes)
	for capacity < min(p.rate.typicalRun, upper) {
		capacity *= 2
	}
	return floorBlock(min(capacity, upper, dw.writer.maxBatch()))
}

// join is Append for a batch that gathers.
func (dw *directWriter) appendToRun(p *Partition, batch record.Batch, out *event.Buf) {
	r := &p.run
	if r.memory != nil && (r.epoch != batch.LeaderEpoch() || !r.fits(int64(len(batch)))) {
		r.full = r.epoch == batch.LeaderEpoch()
		dw.closeRun(p, out)
	}
	if r.memory == nil {
		dw.openRun(p, batch)
	}
	from := r.at(r.pos + r.length)
	stored := r.memory.Bytes[from : from+int64(len(batch)) : from+int64(len(batch))]
	copy(stored, batch)
	r.crc = batch.SumBehind(r.crc)
	r.length += int64(len(batch))
	r.count++
	dw.runs.bytes += int64(len(batch))
	dw.parts.unwritten += int64(len(batch))
	dw.writer.applyAppend(p, stored, r.memory)
	if dw.runs.bytes > dw.writer.maxBatch()/2 {
		dw.closeRuns(out)
	}
}

func (dw *directWriter) openRun(p *Partition, first record.Batch) {
	capacity := dw.runCapacity(p)
	p.run = run{
		memory: dw.cfg.Alloc(int(capacity)), capacity: capacity, pos: p.active().size, base: first.BaseOffset(), epoch: first.LeaderEpoch(),
	}
	dw.runs.open = append(dw.runs.open, p)
}

// closeRuns closes all of them, in the order in which they were opened.
func (dw *directWriter) closeRuns(out *event.Buf) {
	for i, p := range dw.runs.open {
		dw.flushRun(p, out)
		dw.runs.open[i] = nil
	}
	dw.runs.open = dw.runs.open[:0]
}

// closeRun closes the run of p, if there is one.
func (dw *directWriter) closeRun(p *Partition, out *event.Buf) {
	if p.run.memory != nil {
		dw.runs.open = slices.DeleteFunc(dw.runs.open, func(q *Partition) bool { return q == p })
		dw.flushRun(p, out)
	}
}

// endRun gives the run of p the way that its size asks for.
func (dw *directWriter) flushRun(p *Partition, out *event.Buf) {
	r := p.run
	p.run = run{}
	dw.runs.bytes -= r.length
	p.rate.typicalRun = max(r.length, p.rate.typicalRun/2)
	if r.full {
		p.rate.typicalRun = 2 * r.capacity
	}
	if d, ok := dw.planWrite(p, r.pos, r.length, out); ok && r.count*record.HeaderSize*4 <= int(r.length) {
		out.Hit("store/run-direct")
		dw.stageAndWrite(p, &r, &d, out)
	} else {
		out.Hit("store/run-inline")
		p.rate.coalescing = r.length >= int64(dw.cfg.DirectBytes)/2
		dw.stageRunInline(p, &r, out)
	}
	out.Drop(r.memory)
}

// stageRun puts the whole run into the journal.
func (dw *directWriter) stageRunInline(p *Partition, r *run, out *event.Buf) {
	if p.needPrefix {
		dw.writer.stagePrefix(p, r.pos, out)
	}
	seq, _, _ := dw.writer.stage(p, journal.Entry{
		Kind: journal.EntryAppend, Epoch: r.epoch, Base: r.base, End: p.log.End(), CRC: r.crc,
	}, r.batches())
	dw.writer.trackInFlight(p, seq, r.base)
}

// closed checks S-19.
func (p *Partition) checkNoOpenRun(what any) {
	if p.run.memory != nil {
		invariant.Violated("S-19: %v of partition %s-%d, whose batches from %d on are in no frame", what, p.tp.Topic, p.tp.Partition, p.run.base)
	}
}
