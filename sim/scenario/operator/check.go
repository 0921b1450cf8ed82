package operator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	corebackup "github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/disks"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/sim/check/committed"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

// checker compares what the operator's commands have reported with the promises of the operating guides.
type checker struct {
	cl       *cluster.Cluster
	operator *Operator
	history  *committed.History // its data also has the batches of the operator's clusters

	images   []timed[*metadata.Image]             // each that the plan's cluster has committed
	served   []timed[int64]                       // the offsets of outdated images from which brokers have responded
	starts   map[*ledger.Partition][]timed[int64] // the log start offsets that leaders have chosen; never iterated
	voters   []timed[[]event.NodeID]              // those of each leader of the metadata quorum, when they changed
	refusals []event.Time                         // when the cluster has refused to take note of a backup
	moves    []requestedMove
}

// timed is a value, and the time from which it held.
type timed[T any] struct {
	at    event.Time
	value T
}

func (c *checker) onStepped(cl *cluster.Cluster, node int) {
	c.noteVoters(cl, node)
	if im, n := cl.Ledger().Image(), len(c.images); im != nil && (n == 0 || c.images[n-1].value != im) {
		c.images = append(c.images, timed[*metadata.Image]{cl.Now(), im})
	}
	for _, r := range cl.Ledger().Touched() {
		if p := r.Partition; p.Deletable() > 0 && p.Deletable() > c.startAt(p, cl.Now()) {
			c.starts[p] = append(c.starts[p], timed[int64]{cl.Now(), p.Deletable()})
		}
	}
}

// startAt returns the offset below which the records of p may have been deleted at a time.
func (c *checker) startAt(p *ledger.Partition, at event.Time) int64 {
	for _, s := range slices.Backward(c.starts[p]) {
		if s.at <= at {
			return s.value
		}
	}
	return 0
}

func (c *checker) onReply(cl *cluster.Cluster, node int, id event.RequestID, req, reply event.Body) {
	for i := range c.moves {
		if m := &c.moves[i]; m.node == node && m.id == id {
			m.answered = min(m.answered, cl.Now())
		}
	}
	switch req.(type) {
	case *event.ReportBackup:
		if r, ok := reply.(*event.AdminReply); ok && r.Code != event.CodeNone {
			c.refusals = append(c.refusals, cl.Now())
		}
	case *event.Fetch, *event.Produce:
	default:
		for _, worker := range cl.Broker(node).Workers() {
			if im, newest := worker.Image(), cl.Ledger().Image(); im != nil && im.Offset() < newest.Offset() {
				c.served = append(c.served, timed[int64]{cl.Now(), im.Offset()})
			}
		}
	}
}

// during returns the values that history has had from one time to another, oldest first.
func during[T any](history []timed[T], from, to event.Time) (values []T) {
	for i, x := range history {
		if x.at <= to && (i+1 == len(history) || history[i+1].at >= from) {
			values = append(values, x.value)
		}
	}
	return values
}

// imagesDuring returns the metadata that the cluster has had from one time to another, oldest first.
func (c *checker) imagesDuring(from, to event.Time) []*metadata.Image {
	return during(c.images, from, to)
}

// servedDuring is imagesDuring with the older metadata from which brokers have responded in that time.
func (c *checker) servedDuring(from, to event.Time) []*metadata.Image {
	return c.imagesDuring(c.oldestServed(from, to), to)
}

// oldestServed returns when the oldest metadata was committed from which a broker has responded from one time to
// another. It returns from if all brokers were current.
func (c *checker) oldestServed(from, to event.Time) event.Time {
	oldest := from
	for _, s := range c.served {
		if s.at < from || s.at > to {
			continue
		}
		i := slices.IndexFunc(c.images, func(im timed[*metadata.Image]) bool { return im.value.Offset() >= s.value })
		oldest = min(oldest, c.images[max(i, 0)].at)
	}
	return oldest
}

// fail reports a violation by a command, which lost metadata or a loss in one of the scopes would explain.
func (c *checker) fail(
	name property.Name, cmd *Command, scopes []waiver.Scope, format string, args ...any,
) {
	text := fmt.Sprintf("%s from %s to %s: ", cmd.Line.Do, time.Duration(cmd.Began), time.Duration(cmd.Ended))
	c.cl.Report(name, text+pretty.Sprintf(format, args...), append(scopes, ledger.MetadataLoss())...)
}

func (c *checker) check(cl *cluster.Cluster) {
	c.cl = cl
	c.history.Build(cl.Ledger())
	for _, cmd := range c.operator.Commands {
		if cmd.Ended == 0 { // The run has ended early.
			continue
		}
		if len(cmd.Unanswered) > 0 && cmd.Target == nil && cmd.Err == nil {
			cl.Hit("operator/succeeded-despite-fault")
		}
		cl.Count(property.CommandOutcome)
		c.checkLocation(cmd)
		switch cmd.Line.Do {
		case fault.DoBackupCreate:
			c.checkCreate(cmd)
		case fault.DoBackupPrune:
			c.checkPrune(cmd)
		case fault.DoBackupRestore:
			c.checkRestore(cmd)
		default:
			c.checkResult(cmd)
		}
	}
	if s := c.operator.Standby; s != nil {
		c.checkStandby(s)
	}
}

// backupsIn returns the IDs of the backups whose manifests are among keys.
func backupsIn(keys []string) (ids []string) {
	for _, key := range keys {
		if id, ok := strings.CutSuffix(strings.TrimPrefix(key, "backups/"), "Z.manifest"); ok {
			ids = append(ids, id+"Z")
		}
	}
	return ids
}

// isSameBackup reports whether a and b describe one backup. The ID is not enough, because a backup gets the ID of one
// that was made and pruned earlier in the same second.
func isSameBackup(a, b backup.Summary) bool { return a.ID == b.ID && a.Time.Equal(b.Time) }

// hasBackup reports whether entries contains the backup s.
func hasBackup(entries []backup.Entry, s backup.Summary) bool {
	return slices.ContainsFunc(entries, func(e backup.Entry) bool { return isSameBackup(e.Summary, s) })
}

// checkLocation checks what any command may do to the location of the backups, and find there.
func (c *checker) checkLocation(cmd *Command) {
	for _, key := range slices.Concat(cmd.Deleted, cmd.Written) {
		c.cl.Count(property.BackupLocation)
		if slices.Contains(c.operator.Foreign, key) {
			c.fail(property.BackupLocation, cmd, nil, "it has deleted or replaced %s, which no backup wrote", key)
		}
	}
	if removed := backupsIn(cmd.Deleted); len(removed) > 0 && cmd.Line.Do != fault.DoBackupPrune {
		c.fail(property.BackupLocation, cmd, nil, "it has removed the backups %v", removed)
	}
	if slices.ContainsFunc(cmd.After, func(e backup.Entry) bool { return e.Cluster != cmd.After[0].Cluster }) {
		c.fail(property.BackupLocation, cmd, nil, "the location has backups of several clusters: %+v", cmd.After)
	}
	if errors.Is(cmd.Err, backup.ErrDamaged) && !c.meetsPrune(cmd) {
		c.fail(property.BackupLocation, cmd, nil, "%v", cmd.Err)
	}
}

// meetsPrune reports whether a backup was pruned during a command that takes no lock.
func (c *checker) meetsPrune(cmd *Command) bool {
	options, _ := cmd.Options.(backup.PruneOptions)
	locks := cmd.Line.Do == fault.DoBackupCreate || cmd.Line.Do == fault.DoBackupPrune && !options.DryRun
	return !locks && slices.ContainsFunc(c.operator.Commands, func(other *Command) bool {
		return len(backupsIn(other.Deleted)) > 0 && other.Began <= cmd.Ended && other.Ended >= cmd.Began
	})
}

func (c *checker) checkCreate(cmd *Command) {
	if created, ok := cmd.Result.(*backup.Created); ok {
		if !slices.Equal(backupsIn(cmd.Written), []string{created.ID}) {
			c.fail(property.CommandOutcome, cmd, nil, "it reports backup %s, but wrote %v", created.ID, cmd.Written)
		}
		c.cl.Hit("operator/backup-created")
		if created.Partial {
			c.cl.Hit("operator/backup-partial")
		}
		if created.Resumed {
			c.cl.Hit("operator/backup-resumed")
		}
	}
	switch {
	case errors.Is(cmd.Err, corebackup.ErrOtherCluster):
		c.cl.Hit("operator/backup-refused-other-cluster")
	case errors.Is(cmd.Err, backup.ErrLocked):
		c.cl.Hit("operator/location-locked")
	case errors.Is(cmd.Err, corebackup.ErrUnavailable) && !cmd.Disturbed && c.wasAvailable(cmd):
		c.fail(property.CommandOutcome, cmd, nil, "brokers and controller were available, but it saved nothing: %v",
			cmd.Err)
	}
}

// wasAvailable reports whether the cluster has responded to a backup, has had a controller, and has kept its topics.
func (c *checker) wasAvailable(cmd *Command) bool {
	if slices.ContainsFunc(cmd.Unanswered, isNeededForBackup) ||
		slices.ContainsFunc(c.refusals, func(at event.Time) bool { return cmd.Began <= at && at <= cmd.Ended }) {
		return false
	}
	images := c.servedDuring(cmd.Began, cmd.Ended)
	sameTopic := func(a, b *metadata.Topic) bool { return a.ID == b.ID && a.Name == b.Name }
	serves := func(b *metadata.Broker) bool { return !b.Fenced && !b.ControllerOnly() }
	return len(images) > 0 && !slices.ContainsFunc(images, func(im *metadata.Image) bool {
		return !slices.EqualFunc(slices.Collect(im.Topics()), slices.Collect(images[0].Topics()), sameTopic) ||
			!slices.ContainsFunc(slices.Collect(im.Brokers()), serves)
	})
}

// isNeededForBackup reports whether a backup may fail if req gets no response. Only the configs of a single broker,
// which may be down, are optional.
func isNeededForBackup(req kmsg.Request) bool {
	describe, ok := req.(*kmsg.DescribeConfigsRequest)
	return !ok || slices.ContainsFunc(describe.Resources, func(r kmsg.DescribeConfigsRequestResource) bool {
		return r.ResourceType != kmsg.ConfigResourceTypeBroker || r.ResourceName == ""
	})
}

func (c *checker) checkPrune(cmd *Command) {
	o, removed := cmd.Options.(backup.PruneOptions), backupsIn(cmd.Deleted)
	if o.DryRun && len(cmd.Deleted) > 0 {
		c.fail(property.BackupLocation, cmd, nil, "a dry run has deleted %v", cmd.Deleted)
	}
	for _, e := range cmd.Before {
		if !slices.Contains(removed, e.ID) {
			continue
		}
		newer, newerComplete := c.countNewer(cmd, e.ID)
		kept := newer < max(o.KeepLast, 1) || !e.Partial && newerComplete < max(o.KeepLast, 1) ||
			!o.KeepSince.IsZero() && !e.Time.Before(o.KeepSince)
		if len(o.IDs) > 0 {
			kept = !slices.Contains(o.IDs, e.ID)
		}
		if kept {
			c.fail(property.BackupLocation, cmd, nil, "it has removed backup %s despite %+v", e.ID, o)
		}
	}
	if len(o.IDs) == 0 {
		c.checkLastCopies(cmd, removed)
	}
	if result, ok := cmd.Result.(*backup.Pruned); ok && !o.DryRun {
		if !slices.Equal(result.Removed, removed) {
			c.fail(property.CommandOutcome, cmd, nil, "it reports the removal of %v, not %v", result.Removed, removed)
		}
		if len(removed) > 0 {
			c.cl.Hit("operator/backup-pruned")
		}
		if len(removed) > 0 && len(c.operator.Foreign) > 0 {
			c.cl.Hit("operator/pruned-beside-foreign")
		}
	}
}

// checkLastCopies checks that a prune by rules has kept the newest backup that has all of each partition.
func (c *checker) checkLastCopies(cmd *Command, removed []string) {
	isNew := func(e backup.Entry) bool { return !hasBackup(cmd.Before, e.Summary) }
	if len(removed) == 0 || slices.ContainsFunc(cmd.After, isNew) {
		return // It may have seen a newer backup.
	}
	for t := range c.imagesDuring(cmd.Began, cmd.Began)[0].Topics() {
		if t.Name == metadata.TransactionsTopic { // A backup asks its coordinators, but has no copy of it.
			continue
		}
		for p := range t.Partitions() {
			id := c.lastCopy(cmd.Before, t, p.Number)
			if id != "" && id != cmd.Before[len(cmd.Before)-1].ID {
				c.cl.Hit("operator/last-copy-kept")
			}
			if slices.Contains(removed, id) {
				c.fail(property.BackupLocation, cmd, nil, "it has removed backup %s, the newest with all of %s-%d", id,
					t.Name, p.Number)
			}
		}
	}
}

// lastCopy returns the ID of the newest of backups whose command has not reported that it lacks a partition. It returns
// "" if there is none, or if a killed command or a change of the topic leaves that open.
func (c *checker) lastCopy(backups []backup.Entry, t *metadata.Topic, partition int32) string {
	lacks := func(im *metadata.Image) bool {
		same := im.TopicNamed(t.Name)
		return same == nil || same.ID != t.ID || same.Count() <= partition
	}
	concerns := func(o corebackup.Omission) bool {
		covers := o.Partition == partition || o.Partition == corebackup.AllPartitions
		return o.Topic == "" || o.Topic == t.Name && covers
	}
	for _, e := range slices.Backward(backups) {
		i := slices.IndexFunc(c.operator.Commands, func(cmd *Command) bool {
			created, ok := cmd.Result.(*backup.Created)
			return ok && isSameBackup(created.Summary, e.Summary)
		})
		if i < 0 {
			return ""
		}
		cmd := c.operator.Commands[i]
		created := cmd.Result.(*backup.Created)
		if created.Resumed || slices.ContainsFunc(c.servedDuring(cmd.Began, cmd.Ended), lacks) {
			return ""
		}
		if !slices.Contains(created.Excluded, t.Name) && !slices.ContainsFunc(created.Missing, concerns) {
			return e.ID
		}
	}
	return ""
}

// countNewer counts the backups after the given one that the location had during a command, and the complete ones.
func (c *checker) countNewer(cmd *Command, id string) (all, complete int) {
	seen := map[string]bool{}
	for _, e := range slices.Concat(cmd.Before, cmd.After) {
		if e.ID <= id || seen[e.ID] {
			continue
		}
		seen[e.ID] = true
		all++
		if !e.Partial {
			complete++
		}
	}
	return all, complete
}

// checkResult checks that one of the other commands has had the effect that it reports.
func (c *checker) checkResult(cmd *Command) {
	held := func(holds func(*metadata.Image) bool) bool {
		return slices.ContainsFunc(c.servedDuring(cmd.Began, cmd.Ended), holds)
	}
	switch result := cmd.Result.(type) {
	case []backup.Verdict:
		c.cl.Hit("operator/backups-verified")
		for _, v := range result {
			if len(v.Problems) > 0 && !c.meetsPrune(cmd) {
				c.fail(property.BackupLocation, cmd, nil, "backup %s is damaged: %v", v.ID, v.Problems)
			}
		}
	case []backup.Canceled:
		for _, canceled := range result {
			c.cl.Hit("operator/restore-canceled")
			if slices.ContainsFunc(canceled.Topics, func(t string) bool { return cmd.Image.TopicNamed(t) != nil }) {
				c.fail(property.CommandOutcome, cmd, nil, "some of the topics %v remain", canceled.Topics)
			}
		}
	case Undeleted:
		c.cl.Hit("operator/undeleted")
		if !held(func(im *metadata.Image) bool {
			t := im.TopicNamed(result.Name)
			return t != nil && metadata.IDString(t.ID) == result.ID
		}) {
			c.fail(property.CommandOutcome, cmd, nil, "topic %s has not got the name %s", result.ID, result.Name)
		}
	case []admin.DeleteRecordsResult:
		for _, r := range result {
			if r.Start <= 0 {
				continue
			}
			c.cl.Hit("operator/records-deleted")
			if !held(func(im *metadata.Image) bool {
				t := im.TopicNamed(cmd.Line.Key)
				return t != nil && t.Count() > r.Partition &&
					c.startAt(c.cl.Ledger().Partition(t.TP(r.Partition)), cmd.Ended) >= r.Start
			}) {
				c.fail(property.CommandOutcome, cmd, nil, "partition %d starts before offset %d", r.Partition, r.Start)
			}
		}
	case []admin.Assignment:
		c.checkMoves(cmd, result)
	case []admin.PartitionResult:
		c.checkElections(cmd, result)
	case []disks.Move:
		c.checkDiskMoves(cmd, result)
	case CanceledMoves:
		c.checkCanceled(cmd, result)
	case VoterChange:
		c.checkVoterChange(cmd, result)
	}
}
