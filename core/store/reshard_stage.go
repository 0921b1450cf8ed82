package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// scanOldStores reads the control files of the old shards.
func (m *Reshard) scanOldStores(out *event.Buf) {
	m.step = reshardScanning
	for _, s := range m.shards[:m.from] {
		s.recovery = s.newRecovery()
		s.recovery.readControlFiles(out)
	}
}

// redistribute builds the new shards' images from the old checkpoints, and stages them.
func (m *Reshard) redistribute(out *event.Buf) {
	m.images = make([]*image, m.cfg.To)
	for i := range m.images {
		m.images[i] = &image{directory: SetDirectory(m.set, i), generation: 1, seq: 1}
	}
	for i, s := range m.shards[:m.from] {
		if reason := m.redistributeShard(i, s); reason != "" {
			m.refuse(event.HaltRefused,
				"the number of shards cannot be changed from %d to %d: %s. Nothing was changed; start with %d "+
					"shards, or fix the problem first", m.from, m.cfg.To, reason, m.from)
			return
		}
		s.recovery = nil
	}
	for _, img := range m.images {
		slices.SortFunc(img.parts, func(a, b imagePartition) int { return a.tp.Compare(b.tp) })
	}
	m.writeStaged(out)
}

// redistributeShard adds the partitions of old shard i to the new images. It returns why it cannot, or "".
func (m *Reshard) redistributeShard(i int, s *Store) string {
	o := s.recovery
	v := validateDir(&o.contents)
	dir := o.contents.dir
	clean := v.hard.Clean
	if mutant.Enabled(mutant.ShardsUndrained) {
		clean = true
	}
	switch {
	case v.refusal != nil:
		return v.refusal.Text
	case v.needsFormat || v.image == nil:
		return dir + " is missing, or holds no store"
	case !clean || v.older:
		return dir + " was not stopped cleanly"
	case slices.ContainsFunc(v.image.retained.Segments, func(g retained.Segment) bool { return len(g.Ranges) > 0 }):
		return dir + " has records in journal chunks that could not be copied to their segments, because they are " +
			"damaged or the disk is full"
	case i >= m.cfg.To && o.foreign:
		return dir + " would be removed, but contains files that the broker did not create"
	}
	for k := range v.image.parts {
		p := v.image.parts[k]
		if at := m.cfg.Place(p.tp, m.from); at != i {
			return fmt.Sprintf("%s holds partition %s-%d, which belongs to shard-%d",
				dir, p.tp.Topic, p.tp.Partition, at)
		}
		p.count = 0
		img := m.images[m.cfg.Place(p.tp, m.cfg.To)]
		img.parts = append(img.parts, p)
	}
	for _, f := range o.dirs {
		known := func(p imagePartition) bool { return p.tp == f.File.TP() }
		if i >= m.cfg.To && !slices.ContainsFunc(v.image.parts, known) {
			return fmt.Sprintf("%s would be removed, but contains the directory %s, which is not in its checkpoint",
				dir, f.File.Path())
		}
	}
	return ""
}

// writeStaged writes two copies of each new image, under names that Open ignores.
func (m *Reshard) writeStaged(out *event.Buf) {
	m.step = reshardStaging
	// These stores are not open, so none would shrink its reserve for another. The next start allocates them again.
	for _, s := range m.shards[:m.from] {
		s.disk.removeReserve(proceed, out)
	}
	for i, img := range m.images {
		s := m.shards[i]
		data := format.Wrap(format.MagicCheckpoint, img.encode())
		for k := range stagedCopies {
			s.disk.overwrite(s.stagedFile(k), data, proceed, out)
		}
	}
	m.images = nil
}
