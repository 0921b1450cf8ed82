package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// journalEntry is an entry of the journal that the checkpoint does not cover.
type journalEntry struct {
	*journal.Entry
	seq     uint64       // its frame
	payload []byte       // for a direct entry, the batches that it refers to
	lost    error        // why the payload is missing although it may have been acknowledged, or nil
	direct  *directEntry // set for a direct entry, unless the journal has lost its payload
	torn    bool         // it was never acknowledged, and is not replayed
}

func (r *recovery) readJournal(out *event.Buf) {
	r.phase = recoveryPlanning
	r.journal.Recover(r.hard.durable.Super, r.validated.firstFrame(), out)
}

// checkJournal waits until the journal is read, and refuses the store unless it continues the checkpoint.
func (r *recovery) checkJournal(out *event.Buf) {
	rec, ok := r.journal.Recovery()
	m, first := r.validated.image, r.validated.hard.Super.First
	switch {
	case !ok:
		r.again = true
	case rec.Lost != "":
		r.refuse(event.HaltLost, r.describeJournalLoss(rec), out)
	case r.validated.older && isOverwritten(rec, m.seq):
		r.refuse(event.HaltLost,
			fmt.Sprintf("checkpoint %d is damaged, and the journal no longer has frame %d, which is needed to "+
				"recover from checkpoint %d. Restore the directory, or give the broker an empty one",
				r.hard.durable.Generation, m.seq, m.generation), out)
	case m != nil && m.seq < first:
		// Recovery reuses the generation of a checkpoint lost to a power loss, so a stale copy can have the right
		// generation. Only its frame number reveals it.
		r.refuse(event.HaltRefused, fmt.Sprintf("its checkpoint ends before frame %d, but its journal starts "+
			"at frame %d: the checkpoint is an older copy. Restore the one that belongs to this journal",
			m.seq, first), out)
	default:
		if r.validated.older {
			out.Hit("store/older-checkpoint")
		}
		r.listEntries(rec)
	}
}

// isOverwritten reports whether the journal has reused the space of frame seq. If so, recovery cannot fall back to an
// older checkpoint that replays from seq. The next frame may still list the overwritten entries, but replaying them as
// damage would discard data that is intact in the segments.
func isOverwritten(rec *journal.Recovery, seq uint64) bool {
	switch {
	case rec.Next <= seq:
		return false
	case len(rec.Frames) == 0 || rec.Frames[0].Seq > seq:
		return true
	}
	return len(rec.Damage) > 0 && rec.Damage[0].Seq == seq && errors.Is(rec.Damage[0].Err, journal.ErrHeader)
}

// describeJournalLoss describes data lost from the journal, and the remedy. An unreadable or missing block after the
// last frame may or may not have held an acknowledged frame, for any partition. Only the operator can give it up.
func (e *env) describeJournalLoss(rec *journal.Recovery) string {
	if missing := rec.Truncated; missing != nil {
		file := chunkFile(e.cfg.Machine, missing.Chunk).Path()
		return fmt.Sprintf("%s has %d of %d bytes, and the rest may have held acknowledged records. Restore the "+
			"directory, give the broker an empty one, or discard any such records by running 'truncate -c -s %d %s' "+
			"in the data directory that has the file", file, missing.From, missing.To, missing.To, file)
	}
	if !rec.LossUncertain || len(rec.Unreadable) != 1 {
		return "acknowledged data is missing from its journal: " + rec.Lost +
			". Restore the directory, or give the broker an empty one"
	}
	hole := rec.Unreadable[0]
	file := chunkFile(e.cfg.Machine, hole.Chunk).Path()
	atRisk := "It"
	if rec.Torn {
		atRisk = "An earlier frame is torn or corrupt. That frame, all later ones and the block"
	}
	return fmt.Sprintf("%s cannot be read at byte %d, after the last journal frame. %s may hold records "+
		"acknowledged just before the broker stopped. Restore the directory, or discard any such records by running "+
		"this in the data directory: dd if=/dev/zero of=%s bs=%d seek=%d count=%d conv=notrunc",
		file, hole.From, atRisk, file, event.BlockSize, hole.From/event.BlockSize, (hole.To-hole.From)/event.BlockSize)
}

// listEntries lists the intact and the damaged entries of rec in the order in which they were written. It omits those
// that the checkpoint covers, which are the first few of each partition in the first frame (WAL9).
func (r *recovery) listEntries(rec *journal.Recovery) {
	covered, count := r.validated.coveredEntries(), len(rec.Damage)
	for i := range rec.Frames {
		count += len(rec.Frames[i].Entries)
	}
	r.recovered, r.entries = rec, make([]journalEntry, 0, count)
	add := func(x journalEntry) {
		switch {
		case x.Kind == journal.EntrySeal:
		case x.seq == r.validated.firstFrame() && covered[x.TP] > 0:
			covered[x.TP]--
		default:
			r.entries = append(r.entries, x)
		}
	}
	damage := rec.Damage
	for _, f := range rec.Frames {
		for i := 0; i <= len(f.Entries); i++ {
			for ; len(damage) > 0 && damage[0].Seq == f.Seq && damage[0].Index <= i; damage = damage[1:] {
				add(journalEntry{Entry: &damage[0].Entry, seq: f.Seq, lost: damage[0].Err})
			}
			if i < len(f.Entries) {
				add(journalEntry{Entry: &f.Entries[i], seq: f.Seq, payload: f.Payload[i]})
			}
		}
	}
}

// firstFrame returns the first frame that the checkpoint does not wholly cover.
func (v *validation) firstFrame() uint64 {
	if v.image == nil {
		return 0
	}
	return v.image.seq
}

// coveredEntries returns how many entries of that frame the checkpoint covers for each partition. The counts add up,
// because each starts at zero when its partition is created.
func (v *validation) coveredEntries() map[event.TP]int32 {
	covered := map[event.TP]int32{}
	if v.image == nil {
		return covered
	}
	for _, x := range v.image.deleted {
		covered[x.tp] += x.count
	}
	for i := range v.image.parts {
		if x := &v.image.parts[i]; x.count > 0 {
			covered[x.tp] += x.count
			if mutant.Enabled(mutant.ReplayTwice) {
				covered[x.tp]--
			}
		}
	}
	return covered
}

// checkUnread returns an error if the replay has lost records to a failed read. That failure may pass, but no later
// read could bring the records back once recovery has ended the journal's incarnation. The store's owner tries again,
// or rebuilds the store once other brokers lead its partitions.
func (r *recovery) checkUnread() error {
	if !r.cfg.KeepUnread || !r.disk.reads.inRecovery {
		return nil
	}
	for _, x := range r.entries {
		hasLoss := func(p *Partition) bool { return p.tp == x.TP && !p.deleted && len(p.damage) > 0 }
		switch holes := r.recovered.Unreadable; {
		case x.lost == nil || !slices.ContainsFunc(r.gapped, hasLoss):
		case errors.As(x.lost, new(readError)):
			return unreadError(x.direct.File(r.cfg.Machine, x.TP), x.direct.From(), x.direct.To())
		case len(holes) > 0 && (errors.Is(x.lost, journal.ErrUnreadable) || errors.Is(x.lost, journal.ErrHeader)):
			return unreadError(chunkFile(r.cfg.Machine, holes[0].Chunk), holes[0].From, holes[0].To)
		}
	}
	return nil
}

// unreadError describes blocks that cannot be read. Its command zeroes only those for which that is still true.
func unreadError(file event.File, from, to int64) error {
	return fmt.Errorf("%[1]s cannot be read at byte %[2]d, where it may hold acknowledged records. Restore "+
		"the path to the disk, or discard the unreadable records by running this in the data directory: "+
		"dd if=%[1]s of=%[1]s bs=%[3]d skip=%[4]d seek=%[4]d count=%[5]d conv=noerror,sync,notrunc",
		file.Path(), from, event.BlockSize, from/event.BlockSize, (to-from)/event.BlockSize)
}

// checkTerm detects a hard state that is older than the metadata log: a term is always saved before records of that
// term are appended.
func (r *recovery) checkTerm() error {
	for _, p := range r.parts.live {
		if epoch := p.log.LastEpoch(); r.cfg.Machine == event.MetadataManager && epoch > r.hard.durable.Term {
			return fmt.Errorf(
				"its hard state has term %d, but its log has records of term %d: the hard state is an older copy. "+
					"Restore the data directory from a single backup", r.hard.durable.Term, epoch)
		}
	}
	return nil
}
