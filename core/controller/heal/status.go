package heal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// The values of event.HealingNote.Kind, besides those of event.IsDegraded. They are stable, because scripts depend on
// them.
const (
	PauseDisabled    = "disabled"
	PauseUpgrade     = "upgrade"
	PauseMaintenance = "maintenance"
	PauseMassLoss    = "too-many-down"

	WaitOutage       = "broker-down"        // for less than the timeout
	WaitPaused       = "paused"             // there is something to heal
	WaitUnregister   = "broker-empty"       // a lost broker has no replicas left
	WaitNoBroker     = "no-spare-broker"    // none that lacks the partition may take it
	WaitNoSpace      = "no-space"           // those that may take it have no room
	WaitNoLeader     = "no-leader"          // there is nothing to copy from
	WaitNoReport     = "no-report"          // the size of the partition is not known yet
	WaitOperator     = "reassigned-by-hand" // an operator's reassignment is in progress, or was recently
	WaitQueued       = "queued"             // the target is busy with other copies
	WaitOutOfSync    = "replica-out-of-sync"
	WaitStalled      = "move-stalled" // it takes far longer than its size explains
	WaitNoRelief     = "nothing-to-move"
	WaitNoVoter      = "no-spare-voter"
	WaitVoterRefused = "voter-change-refused"
	WaitSlowLeader   = "slow-leader" // no other replica can lead

	WaitReplicaStalled = "replica-stalled"   // it is out of sync, and does not advance
	WaitVoterStalled   = "voter-stalled"     // its metadata log does not advance
	WaitLeaderDamaged  = "leader-damaged"    // the log to copy is corrupt
	WaitDiverged       = "replica-diverged"  // it may have the only copy of some records
	WaitVoterRacks     = "voters-share-rack" // the quorum would not survive the loss of one rack

	ActionReplace     = "replace-replica"
	ActionRelieve     = "relieve-disk"
	ActionBalance     = "balance"
	ActionWithdraw    = "withdraw-move"
	ActionRedirect    = "redirect-move"
	ActionSpread      = "spread-replicas"
	ActionFinish      = "move-finished"
	ActionAddVoter    = "add-voter"
	ActionRemoveVoter = "remove-voter"
	ActionDemote      = "demote-broker"
	ActionRestore     = "restore-broker"
	ActionMoveLeader  = "move-leader"
)

const (
	maxActions = 20  // latest actions that the status lists
	maxWaits   = 100 // reasons for waiting that the status lists
)

func (v *Pass) pause(kind, format string, args ...any) {
	v.status.Paused = event.HealingNote{Kind: kind, Broker: event.NoNode, Detail: fmt.Sprintf(format, args...)}
}

func findNote(notes []event.HealingNote, kind string, broker event.NodeID) int {
	return slices.IndexFunc(notes, func(n event.HealingNote) bool { return n.Kind == kind && n.Broker == broker })
}

// waitFor notes why something about a broker is not healed. Notes of one kind and broker add up their partitions, and
// keep the first text.
func (v *Pass) waitFor(kind string, broker event.NodeID, partitions int, format string, args ...any) {
	if i := findNote(v.status.Waits, kind, broker); i >= 0 {
		v.status.Waits[i].Count += int32(partitions)
	} else if len(v.status.Waits) < maxWaits {
		v.status.Waits = append(v.status.Waits, event.HealingNote{
			Kind: kind, Broker: broker, Count: int32(partitions), Detail: fmt.Sprintf(format, args...),
		})
	}
}

// keepWaits repeats the notes of the previous pass, in place of those that this one has not looked for.
func (v *Pass) keepWaits() {
	if v.h.status != nil {
		v.status.Waits = slices.Clone(v.h.status.Waits)
	}
}

// act logs an action. In the status, the actions of one pass are merged as in waitFor.
func (v *Pass) act(kind string, broker event.NodeID, partitions int, format string, args ...any) {
	note := event.HealingNote{
		Kind: kind, Broker: broker, Count: int32(partitions), Detail: fmt.Sprintf(format, args...), AtMs: v.WallMs,
	}
	v.actions++
	v.out.Audit(event.Audit{Request: "self-healing: " + kind, Detail: note.Detail})
	actions := v.status.Actions
	for i := len(actions) - 1; i >= 0 && actions[i].AtMs == v.WallMs; i-- {
		if actions[i].Kind == kind && actions[i].Broker == broker {
			actions[i].Count += note.Count
			return
		}
	}
	v.status.Actions = append(actions[max(0, len(actions)+1-maxActions):], note)
}

// publish makes the status of the pass the Healer's, and logs each pause and wait when it begins.
func (v *Pass) publish() {
	var old event.HealingStatus
	if v.h.status != nil {
		old = *v.h.status
	}
	switch paused := &v.status.Paused; paused.Kind {
	case old.Paused.Kind:
		paused.AtMs = old.Paused.AtMs
	case "":
		v.out.Audit(event.Audit{Request: "self-healing resumes", Detail: "it was paused: " + old.Paused.Kind})
	default:
		paused.AtMs = v.WallMs
		v.out.Audit(event.Audit{Request: "self-healing is paused: " + paused.Kind, Detail: paused.Detail})
	}
	for i := range v.status.Waits {
		w := &v.status.Waits[i]
		if k := findNote(old.Waits, w.Kind, w.Broker); k >= 0 {
			w.AtMs = old.Waits[k].AtMs
			continue
		}
		w.AtMs = v.WallMs
		if b := v.Image.Broker(w.Broker); w.Kind == WaitOutage && b != nil && b.InControlledShutdown {
			continue // A planned stop needs no warning.
		}
		v.out.Audit(event.Audit{Request: "self-healing waits: " + w.Kind, Detail: w.Detail})
	}
	v.h.status = new(v.status)
}

// String returns the partition's name as "topic-partition".
func (p *partition) String() string { return fmt.Sprintf("%s-%d", p.topic.Name, p.Number) }

func formatTime(t event.Time) string { return formatSeconds(int64(t / event.Second)) }

// formatOutage returns the words that say how long an outage has lasted. The controller knows only a lower bound,
// because it measures from the fencing, from its own start, or from the latest failure of a disk.
func formatOutage(measured event.Time) string {
	if measured < event.Second {
		return " for an unknown time"
	}
	return " for at least " + formatTime(measured)
}

func formatSeconds(s int64) string {
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	}
	return fmt.Sprintf("%dh%02dm", s/3600, s/60%60)
}
