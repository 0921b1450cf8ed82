package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// The hard state and the identity file each consist of two one-block slots with the same content. A save writes one
// slot durably, then the other. It starts with the slot that recovery did not use, since that one may be torn and the
// other may be the only good copy. One slot is therefore intact at all times.
//
//	hard-state         | slot 0: envelope, zeros | slot 1: envelope, zeros |
//	topics/identity    | slot 0: envelope, zeros | slot 1: envelope, zeros |
const (
	slotSize  = event.BlockSize
	slotsSize = 2 * slotSize
)

// voterSize is the minimum encoded size of a voter, in bytes.
const voterSize = 24

// encodeHard encodes the payload of a slot. The slot with the higher save number is the newer one.
func encodeHard(h *HardState, save uint64) []byte {
	const fixedSize, usualVoterSize = 176, 48
	size := fixedSize + 8*len(h.ShardIncarnations) + usualVoterSize*len(h.BootstrapVoters)
	p := format.AppendInt64(make([]byte, 0, size), int64(save))
	p = append(p, h.Directory[:]...)
	p = append(p, h.Cluster[:]...)
	p = format.AppendUint32(p, uint32(h.Node))
	p = format.AppendUint32(p, uint32(h.Term))
	p = format.AppendUint32(p, uint32(h.Vote))
	p = append(p, h.Super.Secret[:]...)
	p = format.AppendInt64(p, int64(h.Super.Incarnation), int64(h.Super.First), int64(h.Super.Durable),
		int64(h.Generation))
	p = format.AppendBool(p, h.HasJournal)
	p = format.AppendBool(p, h.Clean)
	p = format.AppendUint32(p, uint32(h.Shards))
	p = format.AppendUint32(append(p, h.Set[:]...), uint32(h.ReshardTo))
	p = format.AppendUint32(format.AppendInt64(p, h.Super.ChunkSize, h.Super.Chunks), uint32(len(h.ShardIncarnations)))
	for _, incarnation := range h.ShardIncarnations {
		p = format.AppendInt64(p, int64(incarnation))
	}
	p = format.AppendBool(append(p, h.VoteDirectory[:]...), h.LostHardState)
	p = format.AppendUint32(p, uint32(len(h.BootstrapVoters)))
	for _, v := range h.BootstrapVoters {
		p = format.AppendBytes(append(format.AppendUint32(p, uint32(v.Node)), v.Directory[:]...), []byte(v.Address))
	}
	return p
}

// decodeHard decodes one slot.
func decodeHard(slot []byte) (h HardState, save uint64, err error) {
	p, err := format.Unwrap(format.MagicHardState, slot)
	if err != nil {
		return h, 0, err
	}
	f := format.Decoder{Rest: p}
	save = f.Uint64()
	h.Directory, h.Cluster = f.UUID(), f.UUID()
	h.Node, h.Term, h.Vote = event.NodeID(f.Int32()), f.Int32(), event.NodeID(f.Int32())
	copy(h.Super.Secret[:], f.Take(len(h.Super.Secret)))
	h.Super = journal.Superblock{
		Secret: h.Super.Secret, Incarnation: f.Uint64(), First: f.Uint64(), Durable: f.Uint64(),
	}
	h.Generation = f.Uint64()
	h.HasJournal, h.Clean = f.Bool(), f.Bool()
	h.Shards, h.Set, h.ReshardTo = f.Int32(), f.UUID(), f.Int32()
	h.Super.ChunkSize, h.Super.Chunks = f.Int64(), f.Int64()
	for range f.Count(8) {
		h.ShardIncarnations = append(h.ShardIncarnations, f.Uint64())
	}
	h.VoteDirectory, h.LostHardState = f.UUID(), f.Bool()
	voters := f.Count(voterSize)
	h.BootstrapVoters = slices.Grow(h.BootstrapVoters, voters)
	for range voters {
		h.BootstrapVoters = append(h.BootstrapVoters, event.Voter{
			VoterID: event.VoterID{Node: event.NodeID(f.Int32()), Directory: f.UUID()}, Address: string(f.Bytes()),
		})
	}
	if level := format.LevelOf(slot); level > event.BaseLevel {
		h.Level = level
	}
	if f.Err != nil {
		return h, save, f.Err
	}
	return h, save, checkBaseLevel(&h, format.VersionOf(slot))
}

// checkBaseLevel rejects the hard state of a broker that ran below event.BaseLevel. Formats 8 to 10 stand for the
// levels from 1, except that a shard has format 8 at every level, as has a metadata store that has not caught up yet.
// Neither of those records incarnations.
func checkBaseLevel(h *HardState, version uint32) error {
	level := event.Level(version-format.Oldest) + 1
	if level >= event.BaseLevel || version == format.Oldest && len(h.ShardIncarnations) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s %d, this build needs %d", format.ErrOlderVersion, event.LevelFeature, level,
		event.BaseLevel)
}

// hardStateWriter saves the hard state and the identity file. Changes made during a save are batched into the next one.
type hardStateWriter struct {
	*env
	journal *journal.Journal
	disk    *diskIO

	durable   HardState // last value saved
	wanted    HardState // includes all requested changes
	saveSeq   uint64    // number of the last save
	firstSlot int       // slot that a save writes first
	busy      bool
	dirty     bool   // wanted has changed since the last save began
	requested uint64 // number of SaveHard calls
	done      uint64 // number of those calls whose change is durable
	waiting   []func(*event.Buf)

	identity identityState
	boundAt  event.Time // when to save the durable bound; Never if it is up to date
	lagging  laggingBound
}

// Hard returns the last durable hard state.
func (s *Store) Hard() HardState { return s.hard.durable }

// HardSaves returns the number of SaveHard calls whose changes are durable. They become durable in call order.
func (s *Store) HardSaves() uint64 { return s.hard.done }

// SaveHard applies change to the hard state and saves it. The change is durable once HardSaves reaches the returned
// number.
func (s *Store) SaveHard(change func(*HardState), out *event.Buf) (number uint64) {
	s.hard.requested++
	number = s.hard.requested
	s.hard.save(change, nil, out)
	return number
}

// save applies change and, once it is durable, calls then unless it is nil.
func (hs *hardStateWriter) save(change func(*HardState), then func(*event.Buf), out *event.Buf) {
	change(&hs.wanted)
	hs.dirty = true
	if then != nil {
		hs.waiting = append(hs.waiting, then)
	}
	hs.startWrite(out)
}

func (hs *hardStateWriter) startWrite(out *event.Buf) {
	if hs.busy || hs.state == Failed || hs.state == ReadOnly {
		return
	}
	hs.busy, hs.dirty = true, false
	hs.saveSeq++
	hs.wanted.Super.Chunks = max(hs.wanted.Super.Chunks, hs.journal.Chunks())
	want, requested, waiting := hs.wanted, hs.requested, hs.waiting
	hs.waiting = nil
	payload := encodeHard(&want, hs.saveSeq)
	if mutant.Enabled(mutant.VoteUnsaved) {
		without := want
		without.VoteDirectory = event.UUID{}
		payload = encodeHard(&without, hs.saveSeq)
	}
	file := hs.dir(event.FileHardState)
	slot := format.WrapLevel(format.MagicHardState, max(want.Level, event.BaseLevel), payload)
	hs.disk.writeSlots(file, hs.firstSlot, slot, func(out *event.Buf) {
		hs.busy = false
		hs.durable, hs.done = want, requested
		if out.Observer != nil {
			out.Observer.Saved(hs.cfg.Machine, want)
		}
		hs.journal.RegisterChunks(want.Super.Chunks)
		for _, then := range waiting {
			then(out)
		}
		if hs.dirty {
			hs.startWrite(out)
		}
	}, out)
}

// writeSlots writes an envelope durably to both slots of file, one after the other.
func (d *diskIO) writeSlots(file event.File, first int, slot []byte, then func(*event.Buf), out *event.Buf) {
	if mutant.Enabled(mutant.OneSlot) {
		d.writePadded(file, 0, slot, true, then, out)
		return
	}
	d.writePadded(file, int64(first)*slotSize, slot, true, func(out *event.Buf) {
		d.writePadded(file, int64(1-first)*slotSize, slot, true, then, out)
	}, out)
}

// restore adopts the hard state and identity file that recovery found on disk.
func (hs *hardStateWriter) restore(v *validation) {
	hs.durable, hs.wanted, hs.saveSeq = v.hard, v.hard, v.save
	hs.firstSlot, hs.identity = v.hardFirst, v.identity
}

// initialize sets the hard state of a newly formatted store, without saving it.
func (hs *hardStateWriter) initialize() {
	hs.wanted = HardState{
		Directory: hs.cfg.Directory, Node: -1, Vote: -1,
		Super: journal.Superblock{Secret: hs.cfg.Secret, Incarnation: 1, First: 1, Durable: 1},
	}
}

// DurableLevel returns the Level of Hard, without copying the rest.
func (s *Store) DurableLevel() event.Level { return s.hard.durable.Level }
