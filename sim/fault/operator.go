package fault

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// OperatorSetup configures the operator, who runs the operations that have Op.Operator set. See package operator.
type OperatorSetup struct {
	// StoreErrors is the percentage of requests to the location of the backups that fail, until the faults end.
	StoreErrors int `json:"store_errors,omitempty"`
}

// Operations of the operator. Op.Key names a topic, and Op.Variant seeds the options that no field gives.
const (
	// Applications, and the mistakes that lose their data.
	DoTopicCreate   = "topic-create" // Op.Value is cleanup.policy, and Op.Bytes retention.bytes unless it is 0
	DoTopicWrite    = "topic-write"  // Op.Records batches; the first is Op.Timestamp milliseconds ahead of the clock
	DoTopicTrim     = "topic-trim"   // deletes all records
	DoTopicRetain   = "topic-retain" // sets retention.ms to Op.Value
	DoTopicDelete   = "topic-delete"
	DoTopicUndelete = "topic-undelete"
	DoAccessChange  = "access-change" // sets or deletes a user, an ACL, a quota or a group's config

	// Backups.
	DoBackupCreate  = "backup-create"
	DoBackupPrune   = "backup-prune"
	DoBackupVerify  = "backup-verify"
	DoBackupRestore = "backup-restore" // into another cluster; up to a time if Op.Value is RestoreUntil
	DoForeignObject = "foreign-object" // another program writes to the location of the backups

	// The standby.
	DoStandbyStart = "standby-start" // a new cluster begins to copy the users, ACLs and quotas
	DoAddressReuse = "address-reuse" // for a while, an empty cluster has the address of the plan's

	// Placement.
	DoDrain       = "drain"
	DoRebalance   = "rebalance"
	DoMove        = "move"
	DoMoveCancel  = "move-cancel"
	DoElect       = "elect"
	DoDiskBalance = "disk-balance"
	DoDiskSkew    = "disk-skew" // moves two replicas off a disk, which leaves work for DoDiskBalance
	DoVoterToggle = "voter-toggle"

	// DoAwaitRecovery waits until the faults have ended and the cluster has converged. The standby must then catch up,
	// and is shut down.
	DoAwaitRecovery = "await-recovery"
)

// RestoreUntil is the Op.Value of a restore to a time.
const RestoreUntil = "until"

// OperatorPrefix begins the names of the operator's topics, users and groups.
const OperatorPrefix = "operator-"

// The values of Op.Mishap. Those that interrupt a command do so after Op.Extra steps of I/O.
const (
	MishapKill       = "kill"        // the command is killed halfway
	MishapKillRepeat = "kill-repeat" // likewise, and is then repeated
	MishapInterrupt  = "interrupt"   // it gets an interrupt halfway, and is then repeated
	MishapPowerLoss  = "power-loss"  // the cluster that a restore fills loses power halfway, and starts again
	MishapTwice      = "twice"       // it runs twice at once
	MishapOverlap    = "overlap"     // the next operation does not wait for it
	MishapFirewall   = "firewall"    // it cannot connect to the broker whose ID is Op.Extra
)

var (
	operatorOperations = []string{
		DoTopicCreate, DoTopicWrite, DoTopicTrim, DoTopicRetain, DoTopicDelete, DoTopicUndelete, DoAccessChange,
		DoBackupCreate, DoBackupPrune, DoBackupVerify, DoBackupRestore, DoForeignObject, DoStandbyStart, DoAddressReuse,
		DoDrain, DoRebalance, DoMove, DoMoveCancel, DoElect, DoDiskBalance, DoDiskSkew, DoVoterToggle, DoAwaitRecovery,
	}
	// mishaps has those that are drawn for any command.
	mishaps = []string{MishapKill, MishapKillRepeat, MishapInterrupt, MishapPowerLoss, MishapTwice, MishapOverlap}
)

// validate accepts a nil setup.
func (x *OperatorSetup) validate(h *Header) error {
	if x == nil {
		return nil
	}
	if len(h.Topics) == 0 {
		return errors.New("an operator needs a topic in the header, whose settings its own topics get")
	}
	return within("operator.store_errors", 0, 100, x.StoreErrors)
}

func (op *Op) validateForOperator(h *Header) error {
	if h.Operator == nil {
		return errors.New("it is for the operator, but the header has none")
	}
	interrupts := []string{MishapKill, MishapKillRepeat, MishapInterrupt, MishapPowerLoss}
	switch {
	case op.Key != "" && !strings.HasPrefix(op.Key, OperatorPrefix):
		return fmt.Errorf("the operator's topic is %q, but its name must begin with %s", op.Key, OperatorPrefix)
	case op.Do == DoBackupRestore && op.Value != "" && op.Value != RestoreUntil:
		return fmt.Errorf("the value of a restore is %q, but must be empty or %s", op.Value, RestoreUntil)
	case slices.Contains(interrupts, op.Mishap) && op.Extra <= 0:
		return fmt.Errorf("the mishap %s needs a positive number of steps in extra", op.Mishap)
	}
	return cmp.Or(
		oneOf("operation of the operator", op.Do, operatorOperations),
		oneOf("mishap", op.Mishap, append([]string{"", MishapFirewall}, mishaps...)),
		within("partition", 0, maxPartitions, op.Partition),
		within("records", 0, 1000, op.Records),
		within("bytes", 0, maxBytes, op.Bytes),
		within("pause_ns", 0, maxTime, op.Pause),
	)
}

// DrawOperator gives a third of the scripted default plans an operator, and all those of the profile Backup. Some
// unscripted plans get one who makes no backups.
func DrawOperator(p *Plan, profile *Profile) {
	h := &p.Header
	s := KnobOperator.Rand(h.Seed).Seq()
	if profile.Unscripted && h.Replicated() && s.OneIn(2) {
		drawPlacementOperator(p, s)
	}
	if profile.Unscripted || profile.Name != Backup && (!profile.drawsAllFeatures() || !s.OneIn(3)) {
		return
	}
	h.Operator = &OperatorSetup{StoreErrors: Pick(s, 0, 0, 0, 2)}
	g := &operatorGenerator{Seq: s, plan: p, firewalled: h.BrokerCount() > 1 && s.OneIn(4)}
	for _, name := range operatorTopics {
		g.add(DoTopicCreate, name)
		g.add(DoTopicWrite, name)
	}
	g.add(DoAccessChange, "")
	g.add(DoAccessChange, "")
	menu := g.drawMenu()
	for range s.Between(12, 24) {
		name := Pick(s, operatorTopics...)
		if s.OneIn(20) {
			name += "-misspelled"
		}
		line := g.add(Pick(s, menu...), name)
		if next := followUpOf(line.Do, h); next != "" && s.OneIn(2) {
			g.add(next, name).Pause = 0
		}
	}
	g.add(DoAwaitRecovery, "")
	g.add(DoBackupCreate, "").Mishap = ""
	if profile.Name == Mixed && s.OneIn(3) { // The restore then has a mistake to undo.
		g.add(DoTopicTrim, Pick(s, operatorTopics...))
	}
	g.add(DoBackupRestore, Pick(s, operatorTopics...))
	for i := 0; g.firewalled && i < 2; i++ {
		line := g.add(DoBackupCreate, "")
		line.Mishap, line.Extra = MishapFirewall, g.Below(h.BrokerCount())
	}
	g.add(DoBackupPrune, "")
	g.add(DoBackupVerify, "").Mishap = ""
}

// followUpOf returns an operation that only has an effect soon after do, or "".
func followUpOf(do string, h *Header) string {
	switch {
	case do == DoMove, do == DoDrain:
		return DoMoveCancel
	case do == DoTopicDelete && h.Trash != nil:
		return DoTopicUndelete
	case do == DoAddressReuse:
		return DoBackupCreate
	}
	return ""
}

var operatorTopics = []string{OperatorPrefix + "a", OperatorPrefix + "b"}

type operatorGenerator struct {
	*Seq
	plan *Plan
	// firewalled makes most commands miss a broker, so that partial backups follow each other.
	firewalled bool
}

// drawMenu returns the operations of one plan, each as often as it should be drawn.
func (g *operatorGenerator) drawMenu() []string {
	h := &g.plan.Header
	menu := slices.Concat(slices.Repeat([]string{DoBackupCreate, DoTopicWrite}, 6), []string{
		DoTopicCreate, DoTopicTrim, DoTopicRetain, DoTopicDelete, DoAccessChange, DoAccessChange, DoBackupRestore,
		DoBackupPrune, DoBackupPrune, DoBackupVerify, DoForeignObject, DoForeignObject,
	})
	if h.Trash != nil {
		menu = append(menu, DoTopicDelete, DoTopicUndelete, DoTopicUndelete)
	}
	if g.OneIn(3) {
		g.add(DoStandbyStart, "").Mishap = ""
		menu = append(menu, DoAccessChange, DoAccessChange, DoAddressReuse, DoAddressReuse)
	}
	if h.Replicated() {
		menu = slices.Concat(menu, slices.Repeat(placementMenu(h), Pick(g.Seq, 1, 3)))
	}
	return menu
}

// drawPlacementOperator adds an operator who only runs the placement commands that few topologies allow, which costs
// little. Most of them fail while a broker is down, so the first round races with the first faults.
func drawPlacementOperator(p *Plan, s *Seq) {
	h := &p.Header
	menu := placementMenu(h)
	commands := slices.DeleteFunc([]string{DoVoterToggle, DoDiskBalance, DoDrain, DoRebalance}, func(do string) bool {
		return !slices.Contains(menu, do)
	})
	if len(commands) == 0 {
		return
	}
	h.Operator = &OperatorSetup{}
	g := &operatorGenerator{Seq: s, plan: p}
	g.add(DoTopicCreate, operatorTopics[0]).Pause = 0 // This waits for the cluster to start.
	var skew Op
	if h.LogDirs {
		line := g.add(DoDiskSkew, "")
		line.Mishap, line.Extra = "", 0
		skew = *line
	}
	for round := range 4 {
		for _, do := range commands {
			line := g.add(do, "")
			if do == DoDiskBalance {
				line.Variant = skew.Variant // This selects the same broker.
			}
			if round == 0 {
				line.Pause, line.Mishap, line.Extra = 0, "", 0
			}
		}
	}
}

// placementMenu returns the operations that move replicas, leaders and votes.
func placementMenu(h *Header) []string {
	menu := []string{DoElect, DoMove, DoMoveCancel}
	// Clients expect CreatePartitions to succeed, which it does not during a reassignment.
	if !slices.ContainsFunc(h.Topics, func(t Topic) bool { return t.GrowsTo > 0 }) {
		menu = append(menu, DoDrain, DoRebalance, DoRebalance)
		if int(h.Topics[0].Replicas) < h.BrokerCount() { // Only then can a drain succeed.
			menu = append(menu, slices.Repeat([]string{DoDrain}, 6)...)
		}
	}
	if h.LogDirs {
		menu = append(menu, slices.Repeat([]string{DoDiskBalance}, 6)...)
	}
	if h.VoterChanges {
		menu = append(menu, DoVoterToggle, DoVoterToggle)
	}
	return menu
}

func (g *operatorGenerator) add(do, topic string) *Op {
	op := Op{
		Operator: true, Do: do, Key: topic, Variant: uint32(g.Next()),
		Pause: event.Time(g.LogBetween(5, 200*g.plan.Header.NodeCount())) * event.Millisecond,
	}
	switch do {
	case DoTopicCreate:
		op.Partition, op.Value = Pick[int32](g.Seq, 1, 1, 2), Pick(g.Seq, "delete", "compact,delete")
		op.Bytes = Pick(g.Seq, 0, 2000, 5000)
	case DoTopicWrite:
		op.Records, op.Timestamp = g.Between(2, 6), Pick[int64](g.Seq, 0, 0, 0, 0, 500, 1_800_000)
	case DoTopicRetain:
		op.Value = Pick(g.Seq, "1", "1", "-1")
	case DoAccessChange, DoForeignObject, DoAddressReuse, DoAwaitRecovery:
	case DoBackupRestore:
		op.Value = Pick(g.Seq, "", RestoreUntil, RestoreUntil)
		if g.OneIn(2) {
			op.Mishap = Pick(g.Seq, Pick(g.Seq, mishaps...), MishapKill, MishapKill, MishapPowerLoss)
			op.Extra = g.Between(20, 300)
		}
	default:
		if g.firewalled && !g.OneIn(4) {
			op.Mishap, op.Extra = MishapFirewall, g.Below(g.plan.Header.BrokerCount())
		} else if g.OneIn(3) {
			op.Mishap, op.Extra = Pick(g.Seq, mishaps...), g.LogBetween(2, 200)
		}
	}
	g.plan.Ops = append(g.plan.Ops, op)
	return &g.plan.Ops[len(g.plan.Ops)-1]
}
