package operator

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	corebackup "github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/sim/check/committed"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// The guide's tolerances for the timestamps of producers in a restore to a time, in milliseconds.
const (
	disorderMs = 1000
	aheadMs    = 60_000
)

// restoreCheck compares the cluster that a restore has filled with the history of the plan's.
type restoreCheck struct {
	*checker
	cmd     *Command
	options backup.RestoreOptions
	result  *backup.Restored
	target  *committed.History

	at event.Time // of the restored state
	// floor is the time of the last complete backup of all topics up to at, or 0.
	floor event.Time
	// neighbors are the times of the backups next to at, or at itself for a whole backup.
	neighbors []event.Time
}

// simulated converts a true wall time.
func (c *checker) simulated(t time.Time) event.Time {
	return event.Time(t.Sub(time.UnixMilli(c.operator.plan.Header.WallMs)))
}

func (c *checker) checkRestore(cmd *Command) {
	options := cmd.Options.(backup.RestoreOptions)
	result, succeeded := cmd.Result.(*backup.Restored)
	switch {
	case errors.Is(cmd.Err, backup.ErrInexact):
		c.cl.Hit("operator/restore-refused-inexact")
		return
	case !succeeded:
		isWrongName := len(options.Topics) > 0 &&
			(errors.Is(cmd.Err, backup.ErrNotEmpty) || strings.Contains(cmd.Err.Error(), "has no topic"))
		if !cmd.Disturbed && !isWrongName && !c.meetsPrune(cmd) {
			c.fail(property.CommandOutcome, cmd, nil, "it fails with %+v: %v", options, cmd.Err)
		}
		return
	case options.DryRun, len(cmd.Before) == 0, cmd.Before[0].Cluster != c.cl.Ledger().Image().ClusterID():
		return
	}

	r := &restoreCheck{checker: c, cmd: cmd, options: options, result: result, at: c.simulated(result.Time)}
	r.target = c.history.Fork()
	r.target.Build(cmd.Target.Ledger())
	r.findBackups()
	r.checkTopics()
	if len(options.Topics) == 0 {
		r.checkSettings()
		r.checkPositions()
	}
	if cmd.Disturbed {
		c.cl.Hit("operator/restored-despite-mishap")
	}
}

// findBackups sets floor and neighbors, from the backups that the location had throughout the restore.
func (r *restoreCheck) findBackups() {
	if r.options.Until.IsZero() {
		r.floor, r.neighbors = r.at, []event.Time{r.at}
		return
	}
	for _, e := range r.cmd.Before {
		if !hasBackup(r.cmd.After, e.Summary) {
			continue
		}
		at := r.simulated(e.Time)
		if at > r.at {
			r.neighbors = append(r.neighbors, at)
			return
		}
		r.neighbors = []event.Time{at}
		if !e.Partial && e.ExcludedTopics == 0 {
			r.floor = at
		}
	}
}

// warns reports whether the command has said that it may lack something of a partition, under any name of its topic.
// Partition -1 stands for any.
func (r *restoreCheck) warns(id event.UUID, partition int32) bool {
	names := []string{""}
	for _, im := range r.images {
		if t := im.value.Topic(id); t != nil && !slices.Contains(names, t.Name) {
			names = append(names, t.Name)
		}
	}
	return slices.ContainsFunc(r.result.Excluded, func(name string) bool { return slices.Contains(names, name) }) ||
		slices.ContainsFunc(r.result.Missing, func(o corebackup.Omission) bool {
			return slices.Contains(names, o.Topic) && (o.Partition == partition || min(o.Partition, partition) < 0)
		})
}

// existed reports whether a topic had a partition from the restored time to that of a neighboring backup. No backup can
// know of one that has come and gone between two.
func (r *restoreCheck) existed(tp event.TP) bool {
	return slices.ContainsFunc(r.neighbors, func(at event.Time) bool {
		return r.existsDuring(tp, min(at, r.at), max(at, r.at))
	})
}

// outlasted is like existed, but the partition must also remain until that backup has finished. A topic that is deleted
// during a backup may be left out of it.
func (r *restoreCheck) outlasted(tp event.TP) bool {
	return slices.ContainsFunc(r.neighbors, func(at event.Time) bool {
		return r.existsDuring(tp, min(at, r.at), max(r.backupEnd(at), r.at))
	})
}

// backupEnd returns when the backup of the given time had finished.
func (r *restoreCheck) backupEnd(at event.Time) event.Time {
	end := at
	for _, cmd := range r.operator.Commands {
		if cmd.Line.Do == fault.DoBackupCreate && cmd.Began <= at+event.Millisecond && at <= cmd.Ended {
			end = max(end, cmd.Ended)
		}
	}
	return end
}

// floorOf returns the time before which all records of tp are promised, whatever their timestamps. A topic that has
// been undeleted since the backup at floor is not in that backup.
func (r *restoreCheck) floorOf(tp event.TP) event.Time {
	if r.options.Until.IsZero() || r.existsDuring(tp, r.floor, r.backupEnd(r.floor)) {
		return r.floor
	}
	return 0
}

func (r *restoreCheck) existsDuring(tp event.TP, from, to event.Time) bool {
	return !slices.ContainsFunc(r.imagesDuring(from, to+event.Millisecond), func(im *metadata.Image) bool {
		t := im.Topic(tp.Topic)
		return t == nil || t.IsDeleted() || t.Count() <= tp.Partition
	})
}

func (r *restoreCheck) checkTopics() {
	restored := map[event.TP]bool{} // by the source's IDs
	for _, listed := range r.result.Topics {
		t := r.cmd.Image.TopicNamed(listed.Name)
		if t == nil || r.cmd.Image.IsMirrored(t.Name) {
			r.fail(property.CommandOutcome, r.cmd, nil, "topic %s is missing or read-only", listed.Name)
			return
		}
		origin, _ := r.cmd.Image.Origin(t.Name)
		for p := range t.Partitions() {
			from := event.TP{Topic: origin.Topic, Partition: p.Number}
			restored[from] = true
			if r.history.Logs[from] == nil {
				r.fail(property.RestoreContent, r.cmd, nil, "%s-%d has never existed", t.Name, p.Number)
				return
			}
			r.checkLog(r.history.Logs[from], r.target.Logs[t.TP(p.Number)], t.Name)
		}
	}
	for _, p := range r.cl.Ledger().Partitions() {
		if len(r.options.Topics) == 0 && !metadata.IsCoordinatorTopic(p.Name) && !restored[p.TP] &&
			r.outlasted(p.TP) && !r.warns(p.TP.Topic, p.TP.Partition) {
			r.fail(property.RestoreContent, r.cmd, nil, "it silently lacks %s, which existed at %s", p, r.time())
		}
	}
}

func (r *restoreCheck) time() time.Duration { return time.Duration(r.at) }

// checkLog compares a restored log with its source.
func (r *restoreCheck) checkLog(source, target *committed.Log, name string) {
	p := source.Partition
	r.cl.Count(property.RestoreContent)
	scopes := r.cl.Ledger().TransactionLoss(p)
	fail := func(format string, args ...any) { r.fail(property.RestoreContent, r.cmd, scopes, format, args...) }

	has, start := map[int64]bool{}, target.Partition.Deletable()
	for _, got := range target.Records {
		i, found := slices.BinarySearchFunc(source.Records, got.Offset, func(rec committed.Record, offset int64) int {
			return cmp.Compare(rec.Offset, offset)
		})
		if got.Offset < start {
			continue
		}
		if !found || !bytes.Equal(source.Records[i].Key, got.Key) || !bytes.Equal(source.Records[i].Value, got.Value) {
			fail("offset %d of %s is not a committed record of %s", got.Offset, name, p)
			return
		}
		has[got.Offset] = true
	}
	if len(has) > 0 && r.options.Until.IsZero() {
		r.cl.Hit("operator/restored-whole")
	} else if len(has) > 0 {
		r.cl.Hit("operator/restored-until")
	}
	if !r.existed(p.TP) || r.warns(p.TP.Topic, p.TP.Partition) {
		return
	}

	deleted := max(r.startAt(p, r.at+event.Millisecond), r.expirable(source, target, name))
	for i := range source.Records {
		rec := &source.Records[i]
		if rec.Offset >= deleted && has[rec.Offset] && rec.Offset < r.startAt(p, r.cmd.Began) {
			r.cl.Hit("operator/restored-deleted-records")
		}
		if rec.Offset < deleted || has[rec.Offset] || !r.isPromised(source, i) || isDisplaced(source, i, has) {
			continue
		}
		fail("%s, with the offsets from %d, silently lacks offset %d of %s, which was committed before %s",
			name, start, rec.Offset, p, r.time())
		return
	}
}

// expirable returns the offset below which the restored cluster may have deleted records because of retention.bytes. A
// compacted log must keep all, because its backup may be larger than it ever was.
func (r *restoreCheck) expirable(source, target *committed.Log, name string) int64 {
	images := r.imagesDuring(min(r.floor, r.at), r.cmd.Began)
	mayExpire := slices.ContainsFunc(images, func(im *metadata.Image) bool {
		t := im.Topic(source.Partition.TP.Topic)
		return t != nil && !strings.Contains(im.Override(event.ResourceTopic, t.Name, "cleanup.policy"), "compact")
	})
	limit, err := strconv.Atoi(r.cmd.Image.Override(event.ResourceTopic, name, "retention.bytes"))
	if !mayExpire || err != nil || limit < 0 {
		return 0
	}
	for _, b := range slices.Backward(target.Partition.Newest().Committed) {
		if limit <= 0 {
			return b.Next
		}
		limit -= len(r.history.Data[b])
	}
	return 0
}

// isDisplaced reports whether compaction may have removed record i of a log, given the offsets that are restored.
func isDisplaced(log *committed.Log, i int, has map[int64]bool) bool {
	rec := &log.Records[i]
	return rec.Offset < log.Partition.Rewritten && (rec.Key == nil || rec.Value == nil ||
		slices.ContainsFunc(log.Records[i+1:], func(later committed.Record) bool {
			return later.Key != nil && bytes.Equal(later.Key, rec.Key) && (has[later.Offset] || later.Value == nil)
		}))
}

// isPromised reports whether record i of a log was committed in time, by the rules of the guide.
func (r *restoreCheck) isPromised(log *committed.Log, i int) bool {
	rec, untilMs := &log.Records[i], r.result.Time.UnixMilli()
	floor := r.floorOf(log.Partition.TP)
	if rec.Part != nil {
		at := r.history.CommittedAt[rec.Part.Marker]
		inTime := at < floor || at < r.at && rec.Part.Marker.Header.MaxTimestamp() <= untilMs
		return inTime && !slices.ContainsFunc(r.result.Missing, func(o corebackup.Omission) bool {
			return o.Topic == metadata.TransactionsTopic
		})
	}
	if at := r.history.CommittedAt[rec.Batch]; at < floor || at >= r.at {
		return at < floor
	}
	// A later timestamp ends the log. That needs no warning if it is only a little ahead.
	ownMs := rec.Batch.Header.MaxTimestamp()
	latestMs := r.operator.plan.Header.WallMs + int64(r.cmd.Began/event.Millisecond) + aheadMs
	return !slices.ContainsFunc(log.Records[:i+1], func(earlier committed.Record) bool {
		ms := earlier.Batch.Header.MaxTimestamp()
		return earlier.Part == nil && r.history.CommittedAt[earlier.Batch] >= floor && ms > untilMs &&
			ms <= latestMs && (ms < ownMs+disorderMs || ownMs > untilMs)
	})
}

// position identifies the offset of a consumer group, or the start offset of a share group, in one partition.
type position struct {
	group string
	share bool
	tp    event.TP
}

// eachPosition calls visit for each record of a cluster that sets a position, or deletes it with a negative offset. The
// records of one position are in order. im resolves the names of topics.
func eachPosition(
	l *ledger.Ledger, h *committed.History, im *metadata.Image, visit func(position, *committed.Record, int64),
) {
	for _, p := range l.Partitions() {
		for i := 0; p.Name == metadata.OffsetsTopic && i < len(h.Logs[p.TP].Records); i++ {
			rec := &h.Logs[p.TP].Records[i]
			if group, tp, start, ok := rec.AsShareStart(); ok {
				visit(position{group, true, tp}, rec, start)
			} else if o, ok := rec.AsOffset(); ok && im.TopicNamed(o.Key.Topic) != nil {
				t, offset := im.TopicNamed(o.Key.Topic), o.Value.Offset
				if o.Deleted || o.Value.TopicID != t.ID {
					offset = -1
				}
				visit(position{o.Key.Group, false, t.TP(o.Key.Partition)}, rec, offset)
			}
		}
	}
}

// checkPositions checks the positions that did not change between the last complete backup and the restore.
func (r *restoreCheck) checkPositions() {
	if slices.ContainsFunc(r.result.Missing, func(o corebackup.Omission) bool {
		return o.Topic == "" || metadata.IsCoordinatorTopic(o.Topic)
	}) || r.floor == 0 {
		return
	}
	got, ends := map[position]int64{}, map[event.TP]int64{}
	eachPosition(r.cmd.Target.Ledger(), r.target, r.cmd.Image, func(at position, _ *committed.Record, offset int64) {
		if t := r.cmd.Image.Topic(at.tp.Topic); t != nil {
			origin, _ := r.cmd.Image.Origin(t.Name)
			end := r.target.Logs[at.tp].Partition.Newest().Committed.End()
			at.tp.Topic = origin.Topic
			got[at], ends[at.tp] = offset, end
		}
	})
	var order []position
	want := map[position]int64{}
	then := r.imagesDuring(r.at, r.at)[0]
	eachPosition(r.cl.Ledger(), r.history, then, func(at position, rec *committed.Record, n int64) {
		written, decided := rec.Batch.AppendedAt, r.history.CommittedAt[rec.Batch]
		if rec.Part != nil {
			decided = r.history.CommittedAt[rec.Part.Marker]
		}
		if _, known := want[at]; written <= r.cmd.Ended && !known {
			order = append(order, at)
		}
		if decided < r.floor {
			want[at] = n
		} else if written <= r.cmd.Ended {
			want[at] = -1
		}
	})
	for _, at := range order {
		if want[at] < 0 || !r.outlasted(at.tp) || r.warns(at.tp.Topic, at.tp.Partition) {
			continue
		}
		r.cl.Count(property.BackupOffsets)
		r.cl.Hit("operator/restored-group-offset")
		if offset, found := got[at]; !found || offset != min(want[at], ends[at.tp]) {
			scopes := r.cl.Ledger().InTopics((*ledger.Partition).Loss, metadata.OffsetsTopic,
				metadata.TransactionsTopic)
			r.fail(property.BackupOffsets, r.cmd, scopes, "%+v is %d (restored: %t), not %d",
				at, offset, found, want[at])
		}
	}
}

// checkSettings checks that the users, ACLs, quotas and group configs are of the time from that of the newest backup
// that was used to the end of the command that made it.
func (r *restoreCheck) checkSettings() {
	for _, made := range slices.Backward(r.operator.Commands) {
		i := slices.IndexFunc(made.After, func(e backup.Entry) bool { return e.ID == r.result.Backup })
		if made.Began > r.cmd.Ended || i < 0 || !slices.Contains(backupsIn(made.Written), r.result.Backup) {
			continue
		}
		isOther := func(e backup.Entry) bool {
			return e.ID == r.result.Backup && !isSameBackup(e.Summary, made.After[i].Summary)
		}
		if slices.ContainsFunc(r.cmd.Before, isOther) {
			r.cl.Hit("operator/backup-id-reused")
			continue
		}
		wanted := func(key string) bool {
			return !made.Options.(backup.CreateOptions).WithoutUsers || !strings.HasPrefix(key, "user ")
		}
		got := settingsOf(r.cmd.Image)
		if len(got) > 0 {
			r.cl.Count(property.RestoreSettings)
			r.cl.Hit("operator/restored-settings")
		}
		images := r.imagesDuring(r.simulated(made.After[i].Time), made.Ended)
		if text := findUnexplained(got, images, wanted); text != "" {
			r.fail(property.RestoreSettings, r.cmd, nil, "from backup %s, %s", r.result.Backup, text)
		}
		return
	}
}
