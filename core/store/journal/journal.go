package journal

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Journal is the write-ahead log of one store. It runs inside the store's state machine: it emits disk effects, and
// the store passes it their completions. It is not safe for concurrent use.
type Journal struct {
	cfg     Config
	super   Superblock // set by Begin
	began   bool
	ready   bool   // at least two chunks are prepared
	ended   bool   // Close was called
	failure string // first failure; never cleared
	reader  *recoveryReader
	ring    ring
	prepare preparer
	eraser  eraser
	// unregistered chunks are prepared, but cannot hold frames until the superblock records them.
	unregistered []freeChunk
	layout       Layout  // as recovered
	recycled     []int64 // chunks that join the ring at the next Reuse
	chunks       int64   // one more than the highest number prepared in this incarnation

	submittedBytes int64

	// Sequence numbers, all exclusive bounds: durable <= submitted <= open.
	durable   uint64 // frames below are durable
	submitted uint64 // frames below were submitted
	reuse     uint64 // frames below may be overwritten
	content   uint64 // one past the last submitted frame that is not a seal
	claimed   uint64 // highest Header.Durable submitted
	proven    uint64 // highest Header.Durable in a durable frame
	expedited uint64 // frames below may use the first half of the reserve
	forced    uint64 // frames below may use the whole reserve

	open     group // receives staged entries; has no buffer until the first
	closed   []group
	inFlight []inFlightFrame

	sealAt      event.Time
	previous    uint32  // CRC of the last submitted frame's header
	lastEntries []Entry // its directory, for the copy in the next frame
	spare       []Entry // reusable directory slice
	slab        slab
	// Moving averages of group size, used to size buffers.
	avgEntries, avgBody int // entries, payload bytes

	retired []*event.Buffer // replaced buffers, released at the end of the turn
}

// inFlightFrame is a frame that has been submitted but is not yet durable.
type inFlightFrame struct {
	seq        uint64
	io         event.IOID
	chunk      int64
	offset     int64
	size       int64  // of the write
	fills      bool   // the write continues with zeros, where the next frames go
	claim      uint64 // its Header.Durable
	memory     *event.Buffer
	done       bool // its own write has completed
	dependents int  // outstanding dependent writes
}

// New returns a journal, ready for Recover or Begin. cfg must pass Config.Check.
func New(cfg Config) *Journal {
	if err := cfg.Check(); err != nil {
		invariant.Violated("J-7: %v", err)
	}
	return &Journal{cfg: cfg, ring: ring{size: cfg.ChunkSize, newest: -1}}
}

// Begin starts the incarnation described by super with an empty ring, and discards the recovery result. The caller
// must already have made super and all recovered data durable, because every existing chunk becomes free. Entries may
// be staged once Ready returns true.
func (j *Journal) Begin(now event.Time, super Superblock, out *event.Buf) {
	if j.began {
		invariant.Violated("J-7: Begin called for incarnation %d while incarnation %d is active",
			super.Incarnation, j.super.Incarnation)
	}
	if r := j.reader; r != nil {
		fresh := r.result != nil && super.Incarnation > r.super.Incarnation && super.First >= r.result.Next
		if mutant.Enabled(mutant.TornFrameReturns) {
			fresh = true
		}
		if !fresh {
			invariant.Violated("J-8: incarnation %d with first frame %d is not newer than the recovered journal",
				super.Incarnation, super.First)
		}
		j.prepare.adoptFiles(r.found, &j.cfg)
		for _, number := range j.prepare.numbers {
			j.eraser.adopt(number, j.cfg.ChunkSize)
		}
		j.reader = nil
	}
	j.super, j.began = super, true
	j.durable, j.submitted, j.reuse = super.First, super.First, super.First
	j.content, j.claimed, j.proven = super.First, super.First, super.First
	j.open.seq = super.First
	j.prepareChunks(now, out)
}

// Ready reports whether two chunks are prepared, so that entries may be staged. Once true, it stays true. One would not
// do even on a full disk: a checkpoint keeps a chunk that gets frames, and no frame may overwrite the newest ones.
func (j *Journal) Ready() bool { return j.ready }

// Chunks returns the number below which every chunk has been prepared. It is 0 until the first is.
func (j *Journal) Chunks() int64 { return j.chunks }

// RegisterChunks makes the given number of chunks usable. Call it once the durable superblock records them (J-10).
func (j *Journal) RegisterChunks(chunks int64) {
	for len(j.unregistered) > 0 && j.unregistered[0].number < chunks {
		j.ring.free = append(j.ring.free, j.unregistered[0])
		j.unregistered = slices.Delete(j.unregistered, 0, 1)
	}
}

// Failed reports whether a disk operation has failed, and why. After a failure the journal emits no I/O and no frame
// becomes durable, until a restart recovers from the disk (DISK6).
func (j *Journal) Failed() (failed bool, reason string) { return j.failure != "", j.failure }

// Fail puts the journal into the failed state on behalf of the store. Frames in flight will not become durable.
func (j *Journal) Fail(reason string) { j.fail(reason) }

// fail records the first failure.
func (j *Journal) fail(reason string) {
	if j.failure == "" {
		j.failure = reason
	}
}

// MaxPayload returns the maximum payload of one entry in bytes.
func (j *Journal) MaxPayload() int { return j.cfg.MaxPayload() }

// Open returns the sequence number of the open group.
func (j *Journal) Open() uint64 { return j.open.seq }

// Submitted returns the sequence number below which all frames have been submitted to the disk.
func (j *Journal) Submitted() uint64 { return j.submitted }

// Durable returns the sequence number below which all frames are durable. Writes may complete in any order, but this
// advances only over a contiguous prefix (WAL1).
func (j *Journal) Durable() uint64 {
	if mutant.Enabled(mutant.AckBeforeFlush) {
		return j.submitted
	}
	return j.durable
}

// Idle reports whether the journal is healthy, has nothing staged or in flight, and needs no seal.
func (j *Journal) Idle() bool {
	return j.failure == "" && !j.staged() && len(j.inFlight) == 0 && j.content <= j.claimed
}

// InFlight returns the number of frames submitted but not yet durable.
func (j *Journal) InFlight() int { return len(j.inFlight) }

// staged reports whether any entries are waiting to be submitted.
func (j *Journal) staged() bool { return len(j.closed) > 0 || len(j.open.entries) > 0 }

// Stage adds an entry to the open group, with the concatenation of payload as its data. It sets e.Len, and e.CRC if
// that is zero. It returns the frame's sequence number and the journal's copy of the payload, which is read-only and
// stays valid while the caller holds a reference to memory.
//
// Check Available before staging a payload. Control entries may always be staged.
func (j *Journal) Stage(e Entry, payload ...[]byte) (seq uint64, stored []byte, memory *event.Buffer) {
	n := 0
	for _, p := range payload {
		n += len(p)
	}
	if !j.ready || n > j.cfg.MaxPayload() || (n > 0 && !e.Kind.HasPayload()) {
		invariant.Violated("J-7: invalid Stage call: kind %v, %d payload bytes, ready %t", e.Kind, n, j.ready)
	}
	j.KeepTogether(1, n)
	g := &j.open
	if g.buf == nil {
		j.initGroup(n)
	}
	j.growGroup(n)
	return g.seq, g.add(e, payload), g.memory
}

// KeepTogether ensures that the next entries, with the given total payload bytes, go into the same frame. They must
// fit in an empty frame.
func (j *Journal) KeepTogether(entries, bytes int) {
	if g := &j.open; len(g.entries)+entries > j.cfg.maxEntries() || g.body+bytes > j.cfg.MaxPayload() {
		if len(g.entries) == 0 {
			invariant.Violated("J-3: %d entries with %d payload bytes exceed the frame size of %d",
				entries, bytes, j.cfg.MaxFrame)
		}
		j.closeGroup()
	}
}

// copied returns the size of the previous frame's directory, which the open group must repeat.
func (j *Journal) copied() int {
	if n := len(j.closed); n > 0 {
		return len(j.closed[n-1].entries)
	}
	return len(j.lastEntries)
}

// closeGroup queues the open group for submission and opens the next.
func (j *Journal) closeGroup() {
	j.avgEntries = (3*j.avgEntries + len(j.open.entries)) / 4
	j.avgBody = (3*j.avgBody + j.open.body) / 4
	j.slab.used += j.open.head + alignUp(j.open.body)
	j.closed = append(j.closed, j.open)
	j.open = group{seq: j.open.seq + 1}
}
