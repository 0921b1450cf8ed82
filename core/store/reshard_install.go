package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// readStaged reads the staged images, which are the only source of truth after the commit point.
func (m *Reshard) readStaged(out *event.Buf) {
	m.step = reshardReading
	m.images = make([]*image, m.cfg.To)
	for i, s := range m.shards[:m.cfg.To] {
		s.disk.list(s.dir(event.DirStore), func(files []event.FileInfo, out *event.Buf) {
			for _, f := range files {
				if f.File.Kind == event.FileCheckpoint && f.File.Base >= stagedFirst && f.Size > 0 {
					m.readCopy(i, f, out)
				}
			}
		}, out)
	}
}

func (m *Reshard) readCopy(i int, f event.FileInfo, out *event.Buf) {
	s := m.shards[i]
	s.disk.readVerified(f.File, 0, f.Size, format.IntactFunc(format.MagicCheckpoint),
		func(data []byte, _ error, out *event.Buf) { // A failed read has no data.
			img, err := decodeImage(s.settings(), data)
			switch {
			case err != nil:
				out.Hit("store/staged-copy-corrupt")
			case img.directory == SetDirectory(m.set, i):
				m.images[i] = img
			}
		}, out)
}

// createStores writes each new store's control files and lists the partitions to move. It removes the old journals,
// which the images fully cover.
func (m *Reshard) createStores(out *event.Buf) {
	m.step = reshardCreating
	m.moves, m.next, m.total = nil, 0, 0
	for i, s := range m.shards[:m.cfg.To] {
		if m.images[i] == nil {
			m.refuse(event.HaltLost, "cannot finish the change from %d to %d shards: both %s and %s are missing or "+
				"corrupt. Restore the data directory from a copy",
				m.from, m.cfg.To, s.stagedFile(0).Path(), s.stagedFile(1).Path())
			return
		}
		for _, p := range m.images[i].parts {
			if from := m.cfg.Place(p.tp, m.from); from != i {
				m.moves = append(m.moves, partitionMove{p.tp, from, i})
			}
		}
		s.disk.remove(s.dir(event.DirJournal), func(out *event.Buf) { m.writeControlFiles(i, out) }, out)
	}
	m.total = len(m.moves)
}

// writeControlFiles makes shard i look like a store that stopped cleanly after its first checkpoint.
func (m *Reshard) writeControlFiles(i int, out *event.Buf) {
	s := m.shards[i]
	directory := SetDirectory(m.set, i)
	hard := HardState{
		Directory: directory, Node: -1, Vote: -1, Generation: 1, Clean: true,
		Super: journal.Superblock{Secret: s.cfg.Secret, Incarnation: 1, First: 1, Durable: 1},
	}
	image, other := s.checkpointFile(0), s.checkpointFile(1)
	s.disk.overwrite(s.dir(event.FileHardState),
		fillBothSlots(format.Wrap(format.MagicHardState, encodeHard(&hard, 1))), proceed, out)
	s.disk.overwrite(s.dir(event.FileIdentity),
		fillBothSlots(format.Wrap(format.MagicIdentity, encodeIdentity(identity{directory, 1}))), proceed, out)
	s.disk.create(image, func(out *event.Buf) {
		s.disk.writeMirrored(image, format.Wrap(format.MagicCheckpoint, m.images[i].encode()), proceed, out)
	}, out)
	s.disk.create(other, func(out *event.Buf) { s.disk.truncate(other, 0, proceed, out) }, out)
}

func fillBothSlots(slot []byte) []byte {
	p := make([]byte, slotsSize)
	copy(p, slot)
	copy(p[slotSize:], slot)
	return p
}

const maxConcurrentRenames = 32

// submitRenames keeps up to maxConcurrentRenames in flight. The destination stores exist by now, so "not found" can
// only mean that the partition was moved before a crash or has no files.
func (m *Reshard) submitRenames(out *event.Buf) {
	for m.waiting < maxConcurrentRenames && m.next < len(m.moves) && m.step == reshardRenaming {
		c := m.moves[m.next]
		m.next++
		m.waiting++
		s := m.shards[c.from]
		from := event.File{Kind: event.DirPartition, Store: s.cfg.Machine, Topic: c.tp.Topic, Partition: c.tp.Partition}
		to := from
		to.Store = m.shards[c.to].cfg.Machine
		s.disk.rename(from, to, func(out *event.Buf) {
			m.waiting--
			m.submitRenames(out)
		}, out)
	}
}

// removeOldStores removes the shards beyond the new count. The renames out of them are durable by now (S-17).
func (m *Reshard) removeOldStores(out *event.Buf) {
	m.step = reshardRemoving
	for i := m.cfg.To; i < m.from; i++ {
		m.shards[i].disk.remove(m.shards[i].dir(event.DirStore), proceed, out)
	}
}
