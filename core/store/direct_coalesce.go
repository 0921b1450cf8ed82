package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Small batches that arrive quickly are coalesced into one direct write. While journal frames are in flight, a busy
// partition collects its batches in a run: a buffer laid out like the segment. The run is flushed when it is full or
// the next frame is submitted:
//
//	Append, Append, Append ...          full, or the frame closes
//	   |       |       |                  |
//	   v       v       v                  +-- large enough --> direct write and one direct entry
//	 [ batch | batch | batch |      ]-----+
//	   shared with the tail               +-- too small -----> one inline entry; coalescing may stop
//
// The batches of an open run are in the log state but not in any frame. The run must therefore be closed before
// anything else is staged for its partition, and before a checkpoint captures it (S-19).

// run is the batches being coalesced for one partition. It is open if memory is not nil.
type run struct {
	memory   *event.Buffer
	capacity int64 // usable bytes of memory, which starts at floorBlock(pos)
	pos      int64 // position of the first batch in the segment
	length   int64 // bytes of batches so far
	count    int   // number of batches
	base     int64 // first offset
	epoch    int32 // leader epoch of all batches
	crc      uint32
	full     bool
}

// runSet tracks the open runs of a store.
type runSet struct {
	open    []*Partition
	bytes   int64  // total length of the open runs
	scratch []byte // buffer for encodeDescriptor
}

// Limits on a run's buffer. The factors are multiples of Config.DirectBytes.
const (
	minRunFactor = 2
	maxRunFactor = 8
	minRunBytes  = 4 * event.BlockSize
)

// at converts a segment position to an index into the run's memory.
func (r *run) at(pos int64) int64 { return pos - floorBlock(r.pos) }

func (r *run) batches() []byte {
	return r.memory.Bytes[r.at(r.pos):r.at(r.pos+r.length):r.at(r.pos+r.length)]
}

func (r *run) fits(n int64) bool { return r.at(r.pos+r.length)+n <= r.capacity }

// noteInlineAppend counts an inline append. Once a partition has put Config.DirectBytes into one frame, its further
// batches are coalesced.
func (dw *directWriter) noteInlineAppend(p *Partition, size int64) {
	if seq := dw.journal.Open(); p.rate.seq != seq {
		p.rate.seq, p.rate.bytes = seq, 0
	}
	p.rate.bytes += size
	p.rate.coalescing = dw.cfg.DirectBytes > 0 && p.rate.bytes >= int64(dw.cfg.DirectBytes)
}

// appendRate tracks how fast batches arrive for a partition.
type appendRate struct {
	seq        uint64 // frame being counted
	bytes      int64  // bytes appended inline to that frame
	coalescing bool
	typicalRun int64 // size of recent runs, in bytes
	// largeLead is the bytes of batches that are large enough for direct writes, less those of other batches. Each
	// checkpoint halves it.
	largeLead int64
}

// noteSize counts an append of size bytes.
func (dw *directWriter) noteSize(p *Partition, size int64) {
	if dw.cfg.DirectBytes == 0 || size < int64(dw.cfg.DirectBytes) {
		size = -size
	}
	p.rate.largeLead += size
}

// shouldCoalesce reports whether a batch of size bytes should go into a run.
func (dw *directWriter) shouldCoalesce(p *Partition, size int64) bool {
	if !p.rate.coalescing || dw.retain.deferring || size >= int64(dw.cfg.DirectBytes) {
		return false
	}
	f := p.active()
	f.wantsDirect = true
	return f.dirSynced && event.BlockSize+size <= dw.runCapacity(p)
}

// runCapacity returns the buffer size for the next run of p: about the size of recent runs, and at most what fits in
// a frame.
func (dw *directWriter) runCapacity(p *Partition) int64 {
	capacity := max(minRunFactor*int64(dw.cfg.DirectBytes), minRunBytes)
	upper := max(maxRunFactor*int64(dw.cfg.DirectBytes), minRunBytes)
	for capacity < min(p.rate.typicalRun, upper) {
		capacity *= 2
	}
	return floorBlock(min(capacity, upper, dw.writer.maxBatch()))
}

// appendToRun appends batch to the open run of p, starting a new run if necessary.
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
	stored := r.memory.Bytes[from : from+int64(len(batch))]
	copy(stored, batch)
	r.crc = batch.ExtendChecksum(r.crc)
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
		memory: dw.cfg.Alloc(int(capacity)), capacity: capacity, pos: p.active().Size(), base: first.BaseOffset(),
		epoch: first.LeaderEpoch(),
	}
	dw.runs.open = append(dw.runs.open, p)
}

// closeRuns closes all runs, in the order in which they were opened.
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

// flushRun writes the run of p directly if that is possible and worthwhile, and through the journal otherwise.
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

// stageRunInline stages the whole run as one journal entry.
func (dw *directWriter) stageRunInline(p *Partition, r *run, out *event.Buf) {
	if p.needPrefix {
		dw.writer.stagePrefix(p, r.pos, out)
	}
	seq, _, _ := dw.writer.stage(p, journal.Entry{
		Kind: journal.EntryAppend, Epoch: r.epoch, Base: r.base, End: p.log.End(), CRC: r.crc,
	}, r.batches())
	dw.retain.noteJournaled(r.length, r.count)
	dw.writer.trackInFlight(p, seq, r.base)
}

// checkNoOpenRun checks S-19.
func (p *Partition) checkNoOpenRun(what any) {
	if p.run.memory != nil {
		invariant.Violated("S-19: %v for partition %s-%d while its run from offset %d is still open",
			what, p.tp.Topic, p.tp.Partition, p.run.base)
	}
}
