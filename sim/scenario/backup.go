package scenario

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/workload"
)

// Backups makes backups during the faults, and one that must succeed after them (backup-progress).
type Backups struct {
	Base
	client    *workload.Client
	id        int
	healed    bool
	requested bool // the last backup
	checked   bool // its result
}

// Step implements Scenario.
func (sc *Backups) Step(r *Run) {
	if sc.client == nil {
		sc.id = r.NextClientID()
		sc.client = workload.NewBackupClient(sc.id, r.Header())
		r.StartClient(sc.client)
	}
	if r.Phase() != cluster.PhaseChaos && !sc.healed {
		sc.healed = true
		sc.client.EndBackupSchedule()
	}
}

// Pending implements Scenario.
func (sc *Backups) Pending(r *Run) string {
	completed, busy, failure := sc.client.Backups()
	switch {
	case busy:
		return "a backup is in progress"
	case r.Skips(property.BackupProgress, ledger.MetadataLoss()): // The brokers may disagree about the topics.
	case !sc.requested && !r.CanAct():
		return "a pause must end before the last backup"
	case !sc.requested && startPurge(r):
		return "a deleted topic is being purged"
	case !sc.requested:
		sc.requested = true
		sc.client.RequestBackup()
		r.TickClient(sc.id)
		return "a backup is about to start"
	case failure != nil:
		r.Fail(property.BackupProgress, "a backup fails without faults: "+failure.Error())
	case !sc.checked:
		r.Count(property.BackupProgress)
		sc.checked = true
		if len(completed) > 1 {
			r.Hit("world/backup-incremental")
		}
		checkOmissions(r, completed[len(completed)-1])
	}
	return ""
}

// checkOmissions requires a loss in each partition that the last backup lacks. The checker of backups compares the
// other partitions with the ledger.
func checkOmissions(r *Run, last workload.Backup) {
	s := last.Snapshot
	for _, o := range s.Missing {
		// A transaction waits for any partition, and a broker lists those of all its coordinators or none.
		explains := func(p *ledger.Partition) bool {
			concerns := o.Transaction != "" ||
				p.Name == o.Topic && (p.TP.Partition == o.Partition || o.Topic == metadata.TransactionsTopic)
			if t := s.Topic(o.Topic); t != nil { // An undelete may have changed its name.
				concerns = p.TP == event.TP{Topic: t.ID, Partition: o.Partition}
			}
			return concerns && (r.PartitionLost(p.TP) || r.MayHaveLost(p.Damage()))
		}
		if !slices.ContainsFunc(r.Ledger().Partitions(), explains) {
			r.Fail(property.BackupProgress, "a backup without faults lacks something intact: "+o.String())
		}
		r.Hit("world/last-backup-partial")
	}
}

// startPurge simulates an operator who purges a deleted topic that has lost a partition, and reports whether there is
// one. No leader can be elected for it, so its open transactions and the backups that wait for them could never end.
func startPurge(r *Run) bool {
	for _, t := range r.Image(0).Trash() {
		for p := range t.Partitions() {
			if r.PartitionLost(t.TP(p.Number)) {
				r.StartClient(workload.NewPurger(r.NextClientID(), r.Header(), t))
				return true
			}
		}
	}
	return false
}

// Completed returns the backups that have been completed, oldest first.
func (sc *Backups) Completed() []workload.Backup {
	if sc.client == nil {
		return nil
	}
	completed, _, _ := sc.client.Backups()
	return completed
}
