package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/fault"
)

// extent is a block-aligned range of a file.
type extent struct {
	file event.File
	off  int64
	data []byte
}

// checkpointPairs returns the mirrored copies of a store's checkpoints: the two halves of each checkpoint file and,
// during resharding, the two staged files.
func (n *node) checkpointPairs(m event.Machine) (pairs [][2]extent) {
	image := func(base int64) extent {
		file := event.File{Kind: event.FileCheckpoint, Store: m, Base: base}
		data, _ := n.disk.Image(file)
		return extent{file: file, data: data}
	}
	for base := range int64(2) {
		a := image(base)
		half := len(a.data) / 2 &^ (event.BlockSize - 1)
		pairs = append(pairs, [2]extent{{a.file, 0, a.data[:half]}, {a.file, int64(half), a.data[half:]}})
	}
	if a, b := image(2), image(3); len(a.data) > 0 && len(b.data) > 0 {
		pairs = append(pairs, [2]extent{a, b})
	}
	return pairs
}

// damagedBlock is a damaged block that has a redundant copy, with its digest just after the damage.
type damagedBlock struct {
	blockRef
	digest uint64
}

// recordRepairable remembers damage to one of several copies, so that later faults leave the others intact.
func (n *node) recordRepairable(f *fault.Fault, at blockRef) {
	switch f.Where {
	case fault.InRecord:
		n.recordCorruption(f)
	case fault.InCheckpoint, fault.InHardState, fault.InSidecar:
		if f.Copies <= 1 {
			n.unrepaired = append(n.unrepaired, damagedBlock{at, n.disk.BlockDigest(at.file, at.off)})
		}
	}
}

// hasUnrepaired reports whether a matching block still has damage from an earlier fault. Damaging its other copy
// would be a double fault.
func (n *node) hasUnrepaired(match func(blockRef) bool) bool {
	n.unrepaired = slices.DeleteFunc(n.unrepaired, func(h damagedBlock) bool {
		return n.disk.BlockDigest(h.file, h.off) != h.digest
	})
	return slices.ContainsFunc(n.unrepaired, func(h damagedBlock) bool { return match(h.blockRef) })
}

// checkpointDamaged reports whether any checkpoint of m has unrepaired damage.
func (n *node) checkpointDamaged(m event.Machine) bool {
	return n.hasUnrepaired(func(at blockRef) bool { return at.file.Kind == event.FileCheckpoint && at.file.Store == m })
}

// pickCheckpointBlock picks a block of a checkpoint. One damaged block is always recoverable, whatever crashes came
// before, so a single-copy fault is skipped if another block is still damaged.
func (n *node) pickCheckpointBlock(f *fault.Fault, try uint64) (blockRef, bool) {
	m := n.targetStore(f)
	pairs := n.checkpointPairs(m)
	first := rand.Mix2(f.Seed, 6)
	if f.Copies > 1 { // both halves of one checkpoint, then both halves of the other
		pair := pairs[(first+try/2)%2]
		return n.randomBlockIn(pair[try%2], f.Seed)
	}
	if len(pairs) > 2 {
		pairs = pairs[2:] // the staged files supersede the checkpoints
	}
	for i := range uint64(2 * len(pairs)) {
		pair := pairs[(first+i)%uint64(len(pairs))]
		if at, ok := n.randomBlockIn(pair[(first>>32+i/uint64(len(pairs)))%2], f.Seed); ok && !n.checkpointDamaged(m) {
			return at, true
		}
	}
	return blockRef{}, false
}

// randomBlockIn picks a block of s and reports whether it has been written.
func (n *node) randomBlockIn(s extent, draw uint64) (blockRef, bool) {
	blocks := uint64(len(s.data)) / event.BlockSize
	if blocks == 0 {
		return blockRef{}, false
	}
	at := blockRef{s.file, s.off + int64(draw%blocks)*event.BlockSize}
	return at, n.disk.Written(at.file, at.off)
}
