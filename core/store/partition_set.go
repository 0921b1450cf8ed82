package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
)

// partitionSet holds the partitions of a store. It is the data that all components work on, and does no I/O.
type partitionSet struct {
	*env

	live          []*Partition       // sorted by TP
	deleted       []*pendingDeletion // oldest first
	unwritten     int64              // bytes of batches that are not yet in their segment files
	damageChanges uint64             // incremented whenever the damage of a partition changes
}

// blocksCheckpoint reports whether some partition cannot be captured yet: it is resolving a truncation,
// or waiting for the removal of a deleted partition with the same name.
func (ps *partitionSet) blocksCheckpoint() bool {
	for _, g := range ps.deleted {
		if _, recreated := ps.search(g.p.tp); recreated && g.step != deletionDone {
			return true
		}
	}
	return slices.ContainsFunc(ps.live, (*Partition).hasUnresolvedTruncation)
}

// hasPendingDeletion reports whether the files of a deleted partition named tp still have to be removed.
func (ps *partitionSet) hasPendingDeletion(tp event.TP) bool {
	return slices.ContainsFunc(ps.deleted, func(g *pendingDeletion) bool {
		return g.p.tp == tp && g.step != deletionDone
	})
}

// segmentBytes returns the total size of the segments of all logs.
func (ps *partitionSet) segmentBytes() (n int64) {
	for _, p := range ps.live {
		for _, f := range p.files {
			n += f.Size()
		}
	}
	return n
}

// pruneDeletions forgets finished deletions whose entries are in frames below seq.
func (ps *partitionSet) pruneDeletions(seq uint64) {
	ps.deleted = slices.DeleteFunc(ps.deleted, func(g *pendingDeletion) bool {
		return g.step == deletionDone && g.applied.Seq < seq
	})
}

// isObsolete reports whether f belongs to a dropped segment or a deleted partition.
func (ps *partitionSet) isObsolete(f event.File) bool {
	if f.Kind != event.FileSegment && f.Kind != event.FileIndex || ps.state == Opening {
		return false
	}
	p := ps.get(f.TP())
	return p == nil || p.fileNamed(f) == nil || ps.hasPendingDeletion(f.TP())
}

// isSealedSegment is used by the LostAtRoll mutant, which treats sealed segments as obsolete.
func (ps *partitionSet) isSealedSegment(f event.File) bool {
	if f.Kind != event.FileSegment || ps.state == Opening {
		return false
	}
	segment := ps.get(f.TP()).file(f.Base)
	return segment.sealed && segment.exists
}

// newPartition returns an empty partition that starts at offset base. It does not insert it.
func (ps *partitionSet) newPartition(tp event.TP, base int64) *Partition {
	p := &Partition{tp: tp, hw: -1, hwRecorded: -1, damageChanges: &ps.damageChanges}
	p.log = log.New(ps.settings(), base)
	p.openSegment(base)
	if ps.cfg.NewDerived != nil {
		p.derived.current = ps.cfg.NewDerived(tp)
	}
	return p
}

// insert adds p, replacing any partition with the same TP.
func (ps *partitionSet) insert(p *Partition) {
	i, found := ps.search(p.tp)
	if found {
		ps.live[i] = p
		return
	}
	ps.live = slices.Insert(ps.live, i, p)
}

func (ps *partitionSet) search(tp event.TP) (int, bool) {
	return searchParts(ps.live, tp)
}

func (ps *partitionSet) get(tp event.TP) *Partition {
	i, found := ps.search(tp)
	if !found || ps.state == Opening {
		return nil
	}
	return ps.live[i]
}

// checkInvariants checks S-4, S-11 and S-23 to S-25.
func (ps *partitionSet) checkInvariants() {
	unwritten := int64(0)
	for _, p := range ps.live {
		for _, d := range p.damage {
			if d.To > p.log.End() {
				invariant.Violated("S-23: damage [%d, %d) of %s-%d extends past the log end offset %d",
					d.From, d.To, p.tp.Topic, p.tp.Partition, p.log.End())
			}
		}
		for i, f := range p.files {
			f.checkFlags(p)
			if f.sealed == (f == p.active()) {
				invariant.Violated("S-25: segment %d of %s-%d is file %d of %d, and sealed is %t",
					f.base, p.tp.Topic, p.tp.Partition, i+1, len(p.files), f.sealed)
			}
			unwritten += f.Unwritten()
			if ps.state == Ready && f.Written() > f.Durable() {
				invariant.Violated("S-4: segment %d of %s-%d: written %d, durable %d, size %d",
					f.base, p.tp.Topic, p.tp.Partition, f.Written(), f.Durable(), f.Size())
			}
		}
	}
	if unwritten != ps.unwritten {
		invariant.Violated("S-11: segments have %d unwritten bytes, but the counter is %d", unwritten, ps.unwritten)
	}
}

// searchParts finds tp in a list that is sorted by TP.
func searchParts(list []*Partition, tp event.TP) (int, bool) {
	low, high := 0, len(list)
	for low < high { // unlike slices.BinarySearchFunc, this stops at an equal key and makes no indirect call
		middle := (low + high) / 2
		switch order := list[middle].tp.Compare(tp); {
		case order < 0:
			low = middle + 1
		case order > 0:
			high = middle
		default:
			return middle, true
		}
	}
	return low, false
}
