package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/sim/waiver"
)

// damage is an upper bound on the data that one fault destroys. Its waivers permit only this:
//
//	damaged block             allowed consequence
//	segment                   its log may lose data from the segment's base offset
//	journal frame payload     its log may lose data from the entry's base offset
//	journal frame header      the same for every log in this frame and in the previous one, whose entries
//	                          the header repeats; the broker may halt
//	metadata or other files   any log may lose anything; the broker may halt
//
// The bound comes from the block's content at injection time, not from what the broker reports.
type damage struct {
	logs        []damagedLog
	blocks      []blockRef
	segments    []event.File // the damage to these may outlast the content of the blocks
	lasting     bool         // the simulator cannot tell when it is gone
	mayHalt     bool
	unbounded   bool // anything may be lost
	quorum      bool // the metadata store is affected
	metadataLog bool // a segment of the metadata log is affected
}

type damagedLog struct {
	tp   event.TP
	from int64 // first offset that may be missing
}

func (h *damage) add(tp event.TP, from int64) {
	if i := slices.IndexFunc(h.logs, func(l damagedLog) bool { return l.tp == tp }); i >= 0 {
		h.logs[i].from = min(h.logs[i].from, from)
	} else {
		h.logs = append(h.logs, damagedLog{tp, from})
	}
}

// onlyRecords reports whether h is limited to the records of some logs.
func (h *damage) onlyRecords() bool { return len(h.logs) > 0 && !h.mayHalt && !h.unbounded }

// waiveDamage issues the waivers for damage to the disk of n, just after it. The cluster may lose data only with
// Expectations.DestroyData; otherwise the other replicas must make up for it. The waivers end when the damage
// is repaired, unless it is unbounded.
func (n *node) waiveDamage(h *damage) {
	n.damaged = true
	detect, lasting := n.cl.cfg.Faults.DestroyData, h.lasting || h.unbounded
	n.damages.haltsEver = n.damages.haltsEver || h.unbounded || h.mayHalt && lasting
	var blocks []damagedBlock
	for _, at := range h.blocks {
		blocks = append(blocks, damagedBlock{at, n.disk.BlockDigest(at.file, at.off)})
	}
	untilRepaired := func(tp event.TP, ofCluster bool, waivers ...*waiver.Waiver) {
		if !lasting {
			n.damages.repairable = append(n.damages.repairable, repairableDamage{
				tp: tp, blocks: blocks, segments: h.segments, mayHalt: h.mayHalt && !ofCluster, ofCluster: ofCluster,
				waivers: waivers,
			})
		}
	}
	if detect {
		if h.unbounded {
			n.cl.waive(waiver.Damaged, n.scope(waiver.Damage))
		}
		if h.quorum {
			n.cl.waive(waiver.Damaged, n.scope(waiver.Quorum))
		}
		for _, l := range h.logs {
			lost := n.scope(waiver.Damage).In(l.tp).Offsets(l.from, waiver.Unbounded)
			untilRepaired(l.tp, true, n.cl.waive(waiver.Damaged, lost))
		}
	}
	if !h.onlyRecords() {
		untilRepaired(event.TP{}, false, n.waiveFiles(n.scope(h.nodeWideLoss(detect))))
		return
	}
	inChunk := slices.ContainsFunc(h.blocks, func(at blockRef) bool { return at.file.Kind == event.FileChunk })
	for _, l := range h.logs {
		loss := waiver.Files
		if detect && inChunk && n.retainsChunks() && len(n.cfg.Shards) > 1 {
			loss |= waiver.Halt // Resharding is refused while a retained chunk cannot be copied.
		}
		untilRepaired(l.tp, false, n.waiveFiles(n.scope(loss).In(l.tp)),
			n.waiveFiles(n.scope(waiver.Copy).In(l.tp).Offsets(l.from, waiver.Unbounded)))
	}
}

// nodeWideLoss returns what the node may lose in any of its logs through damage to more than records.
func (h *damage) nodeWideLoss(mayDestroy bool) waiver.Loss {
	loss := waiver.Files
	if h.metadataLog {
		loss |= waiver.MetadataLog
	}
	if h.mayHalt || h.unbounded {
		loss |= waiver.Copy
		if mayDestroy {
			loss |= waiver.Halt
		}
	}
	return loss
}

// addBlockDamage adds the data in a block to h. It must be called before the block is damaged.
func (n *node) addBlockDamage(h *damage, at blockRef) {
	h.blocks = append(h.blocks, at)
	switch f := at.file; {
	case f.Store == event.MetadataManager:
		h.unbounded, h.quorum = true, true
		h.metadataLog = h.metadataLog || f.Kind == event.FileSegment
	case f.Kind == event.FileSegment:
		h.add(f.TP(), f.Base)
		if n.segmentSize(f) < at.off+event.BlockSize {
			// An append rewrites the last block with the bytes that recovery found there.
			h.segments = append(h.segments, f)
		}
	case f.Kind == event.FileChunk:
		n.addFrameDamage(h, at)
	default:
		h.unbounded = true
	}
}

// addFrameDamage is addBlockDamage for a journal block, which belongs to the newest frame covering it.
func (n *node) addFrameDamage(h *damage, at blockRef) {
	data, _ := n.disk.Image(at.file)
	secret := store.Examine(readControlFiles(n.disk, at.file.Store)).Hard.Super.Secret
	frames := journal.Scan(secret, []journal.ChunkImage{{Number: at.file.Base, Data: data}})
	for i := len(frames) - 1; i >= 0; i-- {
		f := &frames[i]
		from := f.Offset + int64(f.HeaderLen)
		switch {
		case at.off < f.Offset || at.off >= f.Offset+int64(f.Size()):
			continue
		case at.off < from:
			h.mayHalt = true
			for _, e := range append(f.Entries, f.Copy...) {
				if e.Kind != journal.EntrySeal { // A seal has no log, and a waiver without one would cover them all.
					h.add(e.TP, e.Base)
				}
			}
		default:
			for _, e := range f.Entries {
				if to := from + int64(e.Len); e.Kind.HasPayload() {
					if from < at.off+event.BlockSize && at.off < to {
						h.add(e.TP, n.firstAffected(at.file, &e))
					}
					from = to
				}
			}
		}
		return
	}
	h.unbounded = true // no valid frame: the block was already damaged
}
