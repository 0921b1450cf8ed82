package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Recovery ends the journal's incarnation, after which no later read can bring back an entry that it has given up. A
// read error may pass, so recovery refuses the store instead. Its owner then tries again, or rebuilds it once other
// brokers lead its partitions.

// unreadRange is a range of whole blocks that holds records of the partitions in affected, and has failed to be read.
type unreadRange struct {
	file     event.File
	from, to int64
	affected []event.TP
}

// findUnread returns the ranges whose read errors may explain damaged entries of the journal.
func (r *recovery) findUnread() (ranges []unreadRange) {
	if !r.cfg.KeepUnread || !r.disk.reads.inRecovery {
		return nil
	}
	var affected []event.TP
	for _, d := range r.recovered.Damage {
		if d.Reason == journal.ReasonUnreadable || d.Reason == journal.ReasonHeader {
			affected = append(affected, d.Entry.TP)
		}
		i := slices.IndexFunc(r.directEntries, func(a directEntry) bool { return a.unreadable && a.reason == d.Reason })
		if i >= 0 {
			x, tp := &r.directEntries[i].d, d.Entry.TP
			ranges = append(ranges, unreadRange{x.File(r.cfg.Machine, tp), x.From(), x.To(), []event.TP{tp}})
		}
	}
	for _, h := range r.recovered.Unreadable {
		file := event.File{Kind: event.FileChunk, Store: r.cfg.Machine, Base: h.Chunk}
		ranges = append(ranges, unreadRange{file, h.From, h.To, affected})
	}
	return ranges
}

// describeUnread returns the reason for a refusal if the replay has lost records in one of the ranges, or "".
// Its command zeroes only the blocks that still cannot be read.
func (r *recovery) describeUnread(ranges []unreadRange) string {
	for _, x := range ranges {
		hasLoss := func(p *Partition) bool {
			return !p.deleted && len(p.damage) > 0 && slices.Contains(x.affected, p.tp)
		}
		if slices.ContainsFunc(r.gapped, hasLoss) {
			return fmt.Sprintf("%[1]s cannot be read at byte %[2]d, where it may hold acknowledged records. Restore "+
				"the path to the disk, or discard the unreadable records by running this in the data directory: "+
				"dd if=%[1]s of=%[1]s bs=%[3]d skip=%[4]d seek=%[4]d count=%[5]d conv=noerror,sync,notrunc",
				x.file.Path(), x.from, event.BlockSize, x.from/event.BlockSize, (x.to-x.from)/event.BlockSize)
		}
	}
	return ""
}
