package check

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/committed"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/workload"
)

// untilsPerBackup is the number of earlier times to which each backup is also restored.
const untilsPerBackup = 4

// attachBackups replays every backup, whole and up to earlier times, and compares the result with the ledger.
func attachBackups(r *run) cluster.Hooks {
	h := committed.New()
	return h.Hooks().Then(cluster.Hooks{
		OnEnd: func(cl *cluster.Cluster) {
			h.Build(cl.Ledger())
			var earlier []*restore
			for _, b := range r.clients.Backups {
				earlier = append(earlier, checkBackup(cl, h, b, earlier))
			}
		},
	})
}

// checkBackup checks a backup, given the restores of those before it, and returns its own.
func checkBackup(cl *cluster.Cluster, h *committed.History, b workload.Backup, earlier []*restore) *restore {
	number := len(earlier) + 1
	whole := &restore{cl: cl, history: h, backup: b, snapshot: b.Snapshot, name: fmt.Sprint("backup ", number)}
	whole.check()
	archive := backupArchive(append(slices.Clip(earlier), whole))
	times := []int64{b.Snapshot.TimeMs - 1}
	for i := 1; i < untilsPerBackup && len(whole.markerTimes) > 0; i++ {
		times = append(times, whole.markerTimes[rand.Mix2(uint64(number), uint64(i))%uint64(len(whole.markerTimes))])
	}
	for _, ms := range times {
		if ms >= b.Snapshot.TimeMs {
			continue
		}
		req := backup.Request{Backup: whole.name, UntilMs: &ms, Selects: func(string) bool { return true }}
		chosen, err := backup.PlanRestore(archive, archive.headers(), req)
		if err != nil {
			cl.Fail(property.BackupContent, whole.name+": "+err.Error())
			break
		}
		if chosen.Backups[0] != whole.name { // It is the time of an earlier backup, which has been checked.
			continue
		}
		part := &restore{
			cl: cl, history: h, backup: b, snapshot: chosen.Snapshot, whole: whole,
			name: fmt.Sprint(whole.name, " until ", ms),
		}
		part.check()
		for _, before := range slices.Backward(earlier) {
			if before.snapshot.TimeMs <= ms {
				part.checkIncludes(before)
				break
			}
		}
	}
	return whole
}

// backupArchive is the backup.Archive of some backups, oldest first. Their names are their IDs.
type backupArchive []*restore

func (a backupArchive) headers() (headers []backup.Header) {
	for _, r := range a {
		s := r.snapshot
		headers = append(headers,
			backup.Header{ID: r.name, Cluster: s.Cluster, TimeMs: s.TimeMs, Partial: len(s.Missing) > 0})
	}
	return headers
}

func (a backupArchive) Load(id string) (*backup.Snapshot, error) {
	return a[slices.IndexFunc(a, func(r *restore) bool { return r.name == id })].snapshot, nil
}

func (a backupArchive) Read(c *backup.Chunk) ([]record.Batch, error) { return a[0].read(c) }
func (backupArchive) ReadAhead([]*backup.Chunk)                      {}

// checkIncludes checks that a restore to a time has every record of the last backup before that time.
func (r *restore) checkIncludes(before *restore) {
	for _, t := range before.snapshot.Topics {
		for i := range int32(len(t.Logs)) {
			log := r.history.Logs[event.TP{Topic: t.ID, Partition: i}]
			had, has := before.logs[log], r.logs[log]
			isReplaced := has == nil && r.snapshot.Topic(t.Name) != nil && r.snapshot.Lacks(t.Name, i)
			if had.partial || isReplaced {
				continue
			}
			if has == nil {
				r.cl.Failf(property.BackupContent, "%s lacks %s, which %s has", r.name, log.Partition, before.name)
				return
			}
			restored := map[int64]bool{}
			for _, rec := range has.visible {
				restored[rec.Offset] = rec.Offset >= has.Start
			}
			for _, rec := range had.visible {
				if rec.Offset >= had.Start && !restored[rec.Offset] {
					r.cl.Failf(property.BackupContent, "%s lacks offset %d of %s, which %s has",
						r.name, rec.Offset, log.Partition, before.name)
					return
				}
			}
		}
	}
}

// restore is the result of restoring one snapshot.
type restore struct {
	cl       *cluster.Cluster
	history  *committed.History
	backup   workload.Backup
	snapshot *backup.Snapshot
	name     string
	whole    *restore // nil unless the snapshot is of an earlier time

	logs        map[*committed.Log]*restoredLog
	markerTimes []int64
}

// restoredLog is what a read_committed consumer finds in a restored log.
type restoredLog struct {
	*backup.Log
	replay  *backup.Replay
	visible []committed.Record
	markers map[int64]bool // by offset
	stored  map[int64]bool // by offset: the batches in the chunks, whether the cut selects them or not
	inexact bool           // the operator has been told that records may be missing
	partial bool           // it is inexact, and takes no part in the cut of the other logs
}

func (r *restore) read(c *backup.Chunk) ([]record.Batch, error) {
	return c.Batches(r.backup.Objects[c.Object][c.At : c.At+c.Size])
}

// report reports a violation, which a loss in one of the logs or in the internal topics would explain.
func (r *restore) report(name property.Name, logs []*committed.Log, format string, args ...any) {
	scopes := r.cl.Ledger().InTopics((*ledger.Partition).Loss, metadata.OffsetsTopic, metadata.TransactionsTopic)
	for _, l := range logs {
		scopes = append(scopes, l.Partition.Loss())
	}
	report(r.cl, violated(name, "%s: %s", r.name, pretty.Sprintf(format, args...)), scopes...)
}

func (r *restore) check() {
	r.logs = map[*committed.Log]*restoredLog{}
	var logs []*committed.Log
	for _, t := range r.snapshot.Topics {
		for i, l := range t.Logs {
			log := r.history.Logs[event.TP{Topic: t.ID, Partition: int32(i)}]
			r.logs[log] = r.replay(log, l)
			r.logs[log].inexact = r.snapshot.Lacks(t.Name, int32(i))
			r.logs[log].partial = r.logs[log].inexact && !r.isContinued(log)
			logs = append(logs, log)
		}
	}
	for _, txn := range r.history.Txns {
		r.checkAtomic(txn)
	}
	for _, log := range logs {
		if r.logs[log].inexact {
			r.cl.Exempt(property.BackupContent, "partial-backup")
		}
		if r.logs[log].partial {
			continue
		}
		r.checkComplete(log)
		if r.logs[log].inexact {
			continue
		}
		if log.Partition.Name == metadata.OffsetsTopic {
			r.checkOffsets(log)
			r.checkShareOffsets(log)
		} else {
			r.checkContent(log)
		}
	}
}

// isContinued reports whether the restore is to a time, and the backup after that time continues its copy of a log.
func (r *restore) isContinued(log *committed.Log) bool {
	if r.whole == nil {
		return false
	}
	later := r.whole.logs[log]
	return later != nil && !later.partial && later.Start >= r.logs[log].Start
}

// replay restores a log, and reads it as a consumer would.
func (r *restore) replay(log *committed.Log, l *backup.Log) *restoredLog {
	to := &restoredLog{Log: l, replay: backup.NewReplay(l), markers: map[int64]bool{}, stored: map[int64]bool{}}
	var batches []record.Batch
	for i := range l.Chunks {
		stored, err := r.read(&l.Chunks[i])
		if err != nil {
			r.cl.Fail(property.BackupContent, r.name+": "+err.Error())
		}
		for _, b := range stored {
			to.stored[b.BaseOffset()] = true
		}
		batches = append(batches, to.replay.Add(stored)...)
	}
	end, open := int64(0), map[int64][]committed.Record{}
	for _, b := range append(batches, to.replay.Finish()...) {
		if b.BaseOffset() != end {
			r.cl.Failf(property.BackupContent, "%s: %s continues at %d after %d",
				r.name, log.Partition, b.BaseOffset(), end)
		}
		end = b.NextOffset()
		switch marker, isMarker := b.Marker(); {
		case isMarker:
			if marker.Commit {
				to.visible = append(to.visible, open[b.ProducerID()]...)
			}
			delete(open, b.ProducerID())
			to.markers[b.BaseOffset()] = true
			r.markerTimes = append(r.markerTimes, b.MaxTimestamp())
		case b.Transactional():
			open[b.ProducerID()] = append(open[b.ProducerID()], committed.Decode(r.history.Codec, b)...)
		default:
			to.visible = append(to.visible, committed.Decode(r.history.Codec, b)...)
		}
	}
	if len(open) > 0 {
		r.report(property.BackupAtomic, []*committed.Log{log}, "%s has %d open transactions", log.Partition, len(open))
	}
	return to
}

// hasPart reports whether the cut selects a part of a transaction. known is false if the backup cannot have it, because
// its topic or its marker has been deleted.
func (r *restore) hasPart(part *committed.Part) (has, known bool) {
	l, marker := r.logs[part.Log], part.Marker
	if l == nil || marker.Base < l.Start {
		return false, false
	}
	if r.whole != nil {
		inWhole, known := r.whole.hasPart(part)
		isCompacted := inWhole && !r.whole.logs[part.Log].markers[marker.Base]
		isDeleted := !known && l.inexact
		if (isCompacted || isDeleted) && !l.stored[marker.Base] { // The earlier backup may have it.
			return marker.Base < l.Cut.End, false
		}
	}
	converted, _ := mirror.Convert(slices.Clone(r.history.Data[marker]))
	from, omits := l.Cut.Omit[record.Batch(converted[0]).ProducerID()]
	return marker.Base < l.Cut.End && (!omits || marker.Base < from), true
}

// has reports whether the cut selects a record of a log in the snapshot.
func (r *restore) has(log *committed.Log, rec *committed.Record) bool {
	if rec.Part == nil {
		return rec.Batch.Base < r.logs[log].Cut.End
	}
	has, _ := r.hasPart(rec.Part)
	return has
}

// maySplit reports whether the backup has warned of incomplete transactions, and txn was not complete when it began.
func (r *restore) maySplit(txn *committed.Txn) bool {
	warned := slices.ContainsFunc(r.snapshot.Missing, func(o backup.Omission) bool {
		return o.Topic == metadata.TransactionsTopic
	})
	return warned && slices.ContainsFunc(txn.Parts, func(part *committed.Part) bool {
		return r.history.CommittedAt[part.Marker] >= r.backup.BeganAt
	})
}

func (r *restore) checkAtomic(txn *committed.Txn) {
	if r.maySplit(txn) {
		r.cl.Exempt(property.BackupAtomic, "partial-backup")
		return
	}
	r.cl.Count(property.BackupAtomic)
	var in, out *committed.Part
	for _, part := range txn.Parts {
		switch has, known := r.hasPart(part); {
		case known && r.logs[part.Log].partial:
		case known && has:
			in = part
		case known:
			out = part
		}
	}
	if in != nil && out != nil {
		r.report(property.BackupAtomic, []*committed.Log{in.Log, out.Log},
			"a transaction of producer %d is in %s, with its marker at offset %d, but not in %s, at offset %d",
			txn.Producer, in.Log.Partition, in.Marker.Base, out.Log.Partition, out.Marker.Base)
	}
}

// checkComplete checks that the cut has what was committed before the backup began. For an earlier time, that is the
// transactions which had committed by then.
func (r *restore) checkComplete(log *committed.Log) {
	p, l := log.Partition, r.logs[log]
	if l.Start > p.Deletable() {
		r.report(property.BackupContent, []*committed.Log{log}, "%s starts at offset %d, which no leader chose",
			p, l.Start)
	}
	for i := range log.Records {
		rec := &log.Records[i]
		if rec.Offset >= l.Start && r.isRequired(log, rec) && !r.has(log, rec) {
			r.report(property.BackupContent, []*committed.Log{log}, "the cut of %s lacks offset %d", p, rec.Offset)
			return
		}
	}
}

func (r *restore) isRequired(log *committed.Log, rec *committed.Record) bool {
	switch {
	case r.whole == nil && rec.Part == nil:
		return r.history.CommittedAt[rec.Batch] < r.backup.BeganAt
	case rec.Part != nil && r.maySplit(rec.Part.Txn):
		return false
	case r.whole == nil:
		return slices.ContainsFunc(rec.Part.Txn.Parts, func(part *committed.Part) bool {
			return r.history.CommittedAt[part.Marker] < r.backup.BeganAt
		})
	case rec.Part == nil:
		return false
	}
	marker := rec.Part.Marker
	return r.whole.logs[log].markers[marker.Base] && marker.Header.MaxTimestamp() <= r.snapshot.TimeMs
}

// checkContent compares the restored records with those that the cut selects.
func (r *restore) checkContent(log *committed.Log) {
	p, l, logs := log.Partition, r.logs[log], []*committed.Log{log}
	restored := map[int64]*committed.Record{}
	for i, rec := range l.visible {
		if rec.Offset >= l.Start {
			restored[rec.Offset] = &l.visible[i]
		}
	}
	last := map[string]*committed.Record{} // by key, among the selected records after the current one
	lastIsRestored := map[string]bool{}
	for i := len(log.Records) - 1; i >= 0 && log.Records[i].Offset >= l.Start; i-- {
		rec := &log.Records[i]
		if !r.has(log, rec) {
			continue
		}
		r.cl.Count(property.BackupContent)
		got, later := restored[rec.Offset], last[string(rec.Key)]
		delete(restored, rec.Offset)
		removable := rec.Offset < p.Rewritten && (later != nil || rec.Value == nil || rec.Key == nil)
		switch {
		case got == nil && !removable:
			r.report(property.BackupContent, logs, "%s lacks offset %d, which nothing in the cut displaces",
				p, rec.Offset)
		case got == nil:
		case !bytes.Equal(got.Key, rec.Key) || !bytes.Equal(got.Value, rec.Value):
			r.report(property.BackupContent, logs, "%s has another record at offset %d", p, rec.Offset)
		case rec.Key != nil && rec.Value != nil && later != nil && !lastIsRestored[string(rec.Key)]:
			r.report(property.BackupContent, logs, "%s has the value at offset %d, but not its tombstone at %d",
				p, rec.Offset, later.Offset)
		}
		if rec.Key == nil { // It replaces nothing, not even a record whose key is empty.
			continue
		}
		if later == nil {
			last[string(rec.Key)] = rec
		}
		// A restored tombstone deletes the earlier values, even if the key's last tombstone has expired.
		isFinal := later == nil || rec.Value == nil
		lastIsRestored[string(rec.Key)] = lastIsRestored[string(rec.Key)] || got != nil && isFinal
	}
	for _, rec := range l.visible {
		if restored[rec.Offset] != nil {
			r.report(property.BackupContent, logs, "%s has offset %d, which is not committed in the cut", p, rec.Offset)
			return
		}
	}
}

// inputOf returns the log that an offset refers to and the name of its topic, or nil if the snapshot does not have it.
func (r *restore) inputOf(o *committed.Offset) (input *committed.Log, topic string) {
	for _, t := range r.snapshot.Topics {
		matches := o.Value.TopicID == t.ID || o.Value.TopicID == [16]byte{} && o.Key.Topic == t.Name
		if matches && !o.Deleted && int(o.Key.Partition) < len(t.Logs) {
			return r.history.Logs[event.TP{Topic: t.ID, Partition: o.Key.Partition}], t.Name
		}
	}
	return nil, ""
}

// checkOffsets checks the restored offsets against one partition of the offsets topic, which it walks backwards. A cut
// may or may not have the records outside transactions that were written during the backup.
func (r *restore) checkOffsets(log *committed.Log) {
	mustFollow, mayFollow := map[string]bool{}, map[string]bool{} // by key: a later record is in the cut, or may be
	for i := len(log.Records) - 1; i >= 0; i-- {
		rec := &log.Records[i]
		o, isOffset := rec.AsOffset()
		if !isOffset {
			continue
		}
		key, selected := string(rec.Key), r.has(log, rec)
		required := selected && (rec.Part != nil || r.isRequired(log, rec))
		if selected && rec.Part != nil {
			r.checkCausal(log, rec, &o)
		}

		input, topic := r.inputOf(&o)
		got := r.restoredOffset(o.Key.Group, topic, o.Key.Partition)
		switch {
		case input == nil:
			mayFollow[key] = mayFollow[key] || selected
		case got != nil && got.Position == rec.Offset:
			r.cl.Count(property.BackupOffsets)
			isValid := selected && !mustFollow[key] && got.Offset == o.Value.Offset &&
				string(got.Metadata) == o.Value.Metadata
			if replay := r.logs[input].replay; !isValid || replay.Clamp(got.Offset) > replay.End {
				r.report(property.BackupOffsets, []*committed.Log{log}, "%+v is not the cut's last commit", *got)
			}
		case required && !mustFollow[key] && !mayFollow[key] && (got == nil || got.Position < rec.Offset):
			r.report(property.BackupOffsets, []*committed.Log{log},
				"the record for group %s and %s-%d at offset %d of %s is not restored",
				o.Key.Group, o.Key.Topic, o.Key.Partition, rec.Offset, log.Partition)
		}
		isRestored := got != nil && got.Position == rec.Offset
		mustFollow[key] = mustFollow[key] || required || isRestored
	}
}

func (r *restore) restoredOffset(group, topic string, partition int32) *backup.Offset {
	for i := range r.snapshot.Offsets {
		if o := &r.snapshot.Offsets[i]; !o.Share && o.Group == group && o.Topic == topic && o.Partition == partition {
			return o
		}
	}
	return nil
}

// checkCausal checks that the cut has what a transaction in it can have read: the records below its offset that were
// committed when it wrote that offset.
func (r *restore) checkCausal(log *committed.Log, commit *committed.Record, o *committed.Offset) {
	input, _ := r.inputOf(o)
	if _, known := r.hasPart(commit.Part); input == nil || !known || r.logs[input].inexact {
		return
	}
	wasCommitted := func(b *ledger.Batch) bool { return r.history.CommittedAt[b] < commit.Batch.AppendedAt }
	if read := input.Partition.Newest().Committed.From(o.Value.Offset - 1); len(read) == 0 || !wasCommitted(read[0]) {
		return // The offset was beyond the log, so the transaction has not read up to it.
	}
	r.cl.Count(property.BackupCausal)
	for i := range input.Records {
		rec := &input.Records[i]
		if rec.Offset < r.logs[input].Start || rec.Offset >= o.Value.Offset || r.has(input, rec) {
			continue
		}
		if rec.Part == nil || wasCommitted(rec.Part.Marker) {
			r.report(property.BackupCausal, []*committed.Log{log, input},
				"a transaction commits offset %d of %s for group %s, but the cut lacks offset %d",
				o.Value.Offset, input.Partition, o.Key.Group, rec.Offset)
			return
		}
	}
}
