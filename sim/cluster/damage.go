package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// blockRef identifies a block of a file.
type blockRef struct {
	file event.File
	off  int64
}

// injectDamage damages one block, or one in each of f.Copies redundant copies or f.Frames journal frames.
func (n *node) injectDamage(f *fault.Fault) (applied bool) {
	for copy := range max(1, f.Copies, f.Frames) {
		at, ok := n.pickBlock(f, uint64(copy))
		if !ok {
			continue
		}
		var destroyed *damage
		if f.DestroysData() {
			destroyed = n.damageOf(f, at)
		}
		if n.corruptBlock(f, at) {
			if destroyed != nil {
				n.waiveDamage(destroyed)
			}
			n.recordRepairable(f, at)
			applied = true
		}
	}
	return applied
}

// damageOf returns the effect of f on the given block.
func (n *node) damageOf(f *fault.Fault, at blockRef) *damage {
	h := &damage{}
	n.addBlockDamage(h, at)
	if f.Do == fault.DoMisdirect {
		if other, ok := n.pickBlock(f, misdirectDraw); ok {
			n.addBlockDamage(h, other)
		}
	}
	return h
}

// misdirectDraw keys the random choice of the block that a misdirected write lands on.
const misdirectDraw = 7

// corruptBlock applies f to one block and reports whether that changed anything.
func (n *node) corruptBlock(f *fault.Fault, at blockRef) bool {
	before := n.disk.BlockDigest(at.file, at.off)
	switch f.Do {
	case fault.DoBitFlip:
		n.disk.FlipBit(at.file, at.off+int64(rand.Mix2(f.Seed, 1)%event.BlockSize), uint8(rand.Mix2(f.Seed, 2)))
	case fault.DoZero:
		n.disk.Zero(at.file, at.off)
	case fault.DoStale:
		n.disk.RevertBlock(at.file, at.off)
	case fault.DoMisdirect:
		other, ok := n.pickBlock(f, misdirectDraw)
		return ok && other != at && n.disk.Misdirect(at.file, at.off, other.file, other.off)
	case fault.DoReadError:
		return n.disk.FailReads(at.file, at.off, f.Times)
	}
	return n.disk.BlockDigest(at.file, at.off) != before
}

// pickBlock picks a written block in the kind of file that f targets. try distinguishes several picks for one fault.
func (n *node) pickBlock(f *fault.Fault, try uint64) (blockRef, bool) {
	switch f.Where {
	case fault.InJournal:
		return n.pickJournalBlock(f, try)
	case fault.InPayload:
		return n.pickPayloadBlock(f)
	case fault.InHardState:
		return n.pickSlot(f, event.FileHardState, try)
	case fault.InSidecar:
		return n.pickSlot(f, event.FileIdentity, try)
	case fault.InCheckpoint:
		return n.pickCheckpointBlock(f, try)
	case fault.InIndex:
		if at, ok := n.pickChunkIndexBlock(f, try); ok && f.Seed>>9%2 == 0 {
			return at, true
		}
		return n.pickFileBlock(f, event.FileIndex, try)
	case fault.InDirect:
		return n.pickDirectBlock(f)
	case fault.InRecord:
		return n.pickReplicatedBlock(f)
	}
	return n.pickFileBlock(f, event.FileSegment, try)
}

// targetStore returns the store that f targets: the metadata store or a random shard.
func (n *node) targetStore(f *fault.Fault) event.Machine {
	if f.Metadata {
		return event.MetadataManager
	}
	return event.Machine{Role: event.RoleShard, Index: uint8(rand.Mix2(f.Seed, 5) % uint64(n.shards()))}
}

// pickFileBlock picks a block in any file of the given kind, in the metadata store or in any shard.
func (n *node) pickFileBlock(f *fault.Fault, kind event.FileKind, draw uint64) (blockRef, bool) {
	var files []event.FileInfo
	for _, info := range n.disk.Files() {
		if info.File.Kind == kind && (info.File.Store == event.MetadataManager) == f.Metadata && info.Size > 0 {
			files = append(files, info)
		}
	}
	for try := range uint64(64) {
		if len(files) == 0 {
			break
		}
		info := files[rand.Mix3(f.Seed, 3, try+64*draw)%uint64(len(files))]
		at, ok := n.randomBlock(info.File, rand.Mix3(f.Seed, 4, try+64*draw))
		if ok && !n.hasUnprovenWrite(at, at.off+event.BlockSize) {
			return at, true
		}
	}
	return blockRef{}, false
}

// hasUnprovenWrite reports whether one of the blocks from first up to byte end belongs to a direct write that no later
// journal frame proves durable yet. Damage there is indistinguishable from a torn write (see pickFrameBlock).
func (n *node) hasUnprovenWrite(first blockRef, end int64) (unproven bool) {
	frames := 0
	n.disk.Recent(func(f event.File, off, length int64) bool {
		if f.Kind == event.FileChunk && f.Store == first.file.Store {
			frames++
		}
		unproven = unproven || f == first.file && off < end && first.off < off+length
		return !unproven && frames < n.protectedFrames()
	})
	if unproven || first.file.Kind != event.FileSegment {
		return unproven
	}
	// The writes of other stores may have displaced this one from the recent writes.
	_, entries := n.directEntries(first.file.Store)
	return mayHoldEntry(first.file, end, entries)
}

// protectedFrames returns how many of a store's newest journal frames no fault may damage.
func (n *node) protectedFrames() int { return n.stores.InFlight + 2 }

// randomBlock picks a block of a file and reports whether it has been written.
func (n *node) randomBlock(file event.File, draw uint64) (blockRef, bool) {
	size, ok := n.disk.Size(file)
	if !ok || size == 0 {
		return blockRef{}, false
	}
	blocks := (size + event.BlockSize - 1) / event.BlockSize
	at := n.storedAt(blockRef{file, int64(draw%uint64(blocks)) * event.BlockSize})
	return at, n.disk.Written(at.file, at.off)
}

// pickSlot picks a slot of a two-slot file. If f damages both copies, try selects the slot. Otherwise the store must
// be able to recover from the other slot. So if a crash already tore one slot, that one is picked: damaging the other
// would be a double fault.
func (n *node) pickSlot(f *fault.Fault, kind event.FileKind, try uint64) (blockRef, bool) {
	file := event.File{Kind: kind, Store: n.targetStore(f)}
	first := int64(rand.Mix2(f.Seed, 6)+try) & 1
	for _, slot := range []int64{first, 1 - first} {
		at := blockRef{file, slot * event.BlockSize}
		isOtherSlot := func(other blockRef) bool { return other.file == at.file && other.off != at.off }
		if !n.disk.Written(at.file, at.off) || f.Copies <= 1 && n.hasUnrepaired(isOtherSlot) {
			continue
		}
		without := n.disk.Clone()
		without.Zero(at.file, at.off)
		if otherSlot := event.BlockSize - at.off; n.disk.Unreadable(at.file, otherSlot) {
			without.Zero(at.file, otherSlot)
		}
		survives := store.Examine(readControlFiles(without, file.Store)).Refusal == nil
		if f.Do == fault.DoStale { // a stale slot may make the whole file look like an old backup
			without.RevertBlock(at.file, at.off)
			survives = survives && store.Examine(readControlFiles(without, file.Store)).Refusal == nil
		}
		if survives && !survivesWhenReadable(without, file.Store) {
			n.cl.Hit("world/slot-of-hidden-store-spared")
			survives = false
		}
		without.LosePower(disk.Crash{})
		if survives { // the other slot may not be durable yet
			survives = store.Examine(readControlFiles(without, file.Store)).Refusal == nil &&
				!n.mayTear(blockRef{file, event.BlockSize - at.off})
			if !survives && f.Copies <= 1 {
				n.cl.Hit("world/only-durable-slot-spared")
			}
		}
		if f.Copies > 1 || survives {
			return at, true
		}
	}
	return blockRef{}, false
}

// survivesWhenReadable reports whether a store opens once its read errors have ended. An unreadable hard state can make
// a new store look unformatted, and so hide that it needs its only identity slot.
func survivesWhenReadable(d *disk.Disk, m event.Machine) bool {
	readable := d.Clone()
	readable.ClearReadErrors()
	return store.Examine(readControlFiles(readable, m)).Refusal == nil
}

// mayTear reports whether a power loss could leave a block with neither its old nor its new content.
func (n *node) mayTear(at blockRef) bool {
	return n.cl.cfg.Faults.TearBlocks && !n.disk.IsDurable(at.file, at.off, event.BlockSize)
}

// readControlFiles reads a store's hard state, identity file and checkpoints, as the server does before startup.
func readControlFiles(d *disk.Disk, m event.Machine) *store.Files {
	image := func(kind event.FileKind, base int64) []byte {
		f := event.File{Kind: kind, Store: m, Base: base}
		p := d.View(f)
		for at := 0; at < len(p); at += event.BlockSize {
			if d.PermanentlyUnreadable(f, int64(at)) {
				p = slices.Clone(p)
				clear(p[at:min(at+event.BlockSize, len(p))])
			}
		}
		return p
	}
	files := &store.Files{Machine: m, Hard: image(event.FileHardState, 0), Identity: image(event.FileIdentity, 0)}
	for i := range files.Checkpoints {
		files.Checkpoints[i] = image(event.FileCheckpoint, int64(i))
	}
	for _, info := range d.List(event.File{Kind: event.DirJournal, Store: m}) {
		if info.File.Kind == event.FileChunk {
			files.Chunks = append(files.Chunks, journal.ChunkImage{Number: info.File.Base})
		}
	}
	for _, info := range d.List(event.File{Kind: event.DirTopics, Store: m}) {
		if info.File.Kind == event.DirPartition || info.File.Kind == event.DirTombstone {
			files.Partitions++
		}
	}
	return files
}

// frameLookback limits journal damage to this many recent frames. Older frames are rarely read again.
const frameLookback = 8

// pickJournalBlock picks a block in a recent journal frame of the metadata store or of a shard. It tries the shards
// in turn, starting at a random one.
func (n *node) pickJournalBlock(f *fault.Fault, try uint64) (blockRef, bool) {
	seed := rand.Mix2(f.Seed, try)
	if try == 0 || f.Frames > 0 {
		seed = f.Seed
	}
	age, inHeader := int(rand.Mix2(seed, 3)%frameLookback), rand.Mix2(seed, 8)%3 == 0 // Damage matters most there.
	if f.Frames > 0 {
		age, inHeader = age/2+int(try), true
	}
	if f.Metadata {
		return n.pickFrameBlock(event.MetadataManager, seed, age, inHeader)
	}
	workers := n.shards()
	for i := range workers {
		shard := event.Machine{Role: event.RoleShard, Index: uint8((rand.Mix2(seed, 5) + uint64(i)) % uint64(workers))}
		if at, ok := n.pickFrameBlock(shard, seed, age, inHeader); ok {
			return at, true
		}
	}
	return blockRef{}, false
}

// pickFrameBlock picks a block in a journal frame of store m. It skips age frames, and before those the newest: no
// later frame proves them durable yet, so by design damage to them is indistinguishable from a torn tail.
func (n *node) pickFrameBlock(m event.Machine, seed uint64, age int, inHeader bool) (blockRef, bool) {
	protected := n.protectedFrames()
	file, off, length, ok := n.disk.DurableWrite(event.FileChunk, m, protected+age)
	if !ok {
		return blockRef{}, false
	}
	if !inHeader {
		off += int64(rand.Mix2(seed, 4)%uint64(length/event.BlockSize)) * event.BlockSize
	}
	for newer := range protected {
		g, at, n, ok := n.disk.DurableWrite(event.FileChunk, m, newer)
		if ok && g == file && at < off+event.BlockSize && off < at+n {
			return blockRef{}, false // the ring wrapped and a protected frame is there now
		}
	}
	return blockRef{file, off}, n.disk.Written(file, off)
}

// pickPayloadBlock is pickJournalBlock for a block that holds records and no frame header.
func (n *node) pickPayloadBlock(f *fault.Fault) (blockRef, bool) {
	for try := range uint64(16) {
		if at, ok := n.pickJournalBlock(f, try); ok {
			h := &damage{}
			n.addBlockDamage(h, at)
			if h.onlyRecords() {
				return at, true
			}
		}
	}
	return blockRef{}, false
}
