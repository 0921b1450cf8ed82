package fault

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// MirrorSetup configures a second cluster, the target, which mirrors topics of the plan's cluster. The lines of a plan
// that concern the target have Target set, and are due at their NotBefore. Package mirror runs them.
type MirrorSetup struct {
	Nodes  int    `json:"nodes"`
	Topics string `json:"topics"`           // a regular expression for the names of the mirrored topics
	Tiered bool   `json:"tiered,omitempty"` // the target has an object store too
	// LateCommits is how long a group of the source keeps committing after the last promotion has been requested.
	LateCommits event.Time     `json:"late_commits_ns,omitempty"`
	Failback    *FailbackSetup `json:"failback,omitempty"`
	// Second is how long a second mirror of the target runs before its operator ends it. Its source is scripted, and
	// the seed determines what happens to it. A third mirror runs a fixed scenario. With 0, there is neither.
	Second event.Time `json:"second_ns,omitempty"`
}

// FailbackSetup adds a third cluster, the standby, which mirrors the target and is promoted by force. At the end of the
// run, the target fails back from it.
type FailbackSetup struct {
	// PromoteAt is the earliest time of the standby's promotion. With 0, it follows the target's, once the standby has
	// copied open transactions of the target's own clients.
	PromoteAt event.Time `json:"promote_at_ns"`
	Faults    int        `json:"faults,omitempty"` // of the target and the link, during the failback
}

// Operations of the mirror's operator. The first one of a plan also creates the mirror.
const (
	DoConfigure    = "configure"     // sets the mirror's config Op.Key to Op.Value
	DoSetState     = "set-state"     // pauses, resumes or promotes the mirror; Op.Value is the state
	DoCommitOffset = "commit-offset" // commits Op.Percent of a partition's high watermark at the source
	DoInspect      = "inspect"       // reads and checks the copy of a partition, and tries to write to it
	DoRepair       = "repair"        // lets the copies that have stopped continue or start again
	DoForce        = "force"         // promotes the mirror by force, with the source unreachable
)

// DoOutage makes the source unreachable from the target for a while.
const DoOutage = "outage"

// MirrorFaults is the family of the faults of the target and the link.
const MirrorFaults Family = "mirror"

// LongRetentionMs is a retention time that no run reaches.
const LongRetentionMs = 86_400_000

// mirrorSpan is the part of a run over which the mirror's lines are spread.
const mirrorSpan = 6 * event.Second

// MarkerWait is how long a simulated mirror waits for the marker of a transaction that its source may have forgotten.
const MarkerWait = 3 * event.Second

// IsMirror reports whether p has a second cluster.
func (p *Plan) IsMirror() bool { return p.Header.Mirror != nil }

// SplitMirror returns the lines of p that concern the target, and the others. Both plans have the header of p.
func (p *Plan) SplitMirror() (target, source *Plan) {
	target, source = &Plan{Header: p.Header}, &Plan{Header: p.Header}
	side := func(isTarget bool) *Plan {
		if isTarget {
			return target
		}
		return source
	}
	for _, op := range p.Ops {
		side(op.Target).Ops = append(side(op.Target).Ops, op)
	}
	for _, f := range p.Faults {
		side(f.Target).Faults = append(side(f.Target).Faults, f)
	}
	return target, source
}

// TargetHeader returns the configuration of the mirror's target, which has the source's devices and store settings.
func (h *Header) TargetHeader() Header {
	t := Header{
		Seed: h.Seed + 1, Label: LabelSurvive, Nodes: h.Mirror.Nodes, Shards: h.Shards, MessageDelay: h.MessageDelay,
		Turn: h.Turn, WallMs: h.WallMs, Disk: h.Disk, Net: h.Net, PeerNet: h.Net, Store: h.Store, Cleaner: h.Cleaner,
		MirrorTarget: true,
		ACLs:         h.Mirror.Second > 0,
		Topics:       []Topic{{Replicas: int16(h.Mirror.Nodes)}}, // stands for the topics that the mirror creates
	}
	t.Net.Buffer, t.Net.Split = 1<<20, 0
	t.PeerNet = t.Net
	t.Store.ScrubPeriod = 0
	t.Store.keepJournal()
	if h.Mirror.Second > 0 { // A mirror needs the trash to replace an automatically created topic.
		t.Trash = &TrashLimits{RetentionMs: 24 * 3_600_000, MaxPartitions: 10_000}
	}
	if l := h.Tier; l != nil && h.Mirror.Tiered {
		t.Tier = &TierLimits{
			IntervalMs: l.IntervalMs, Memory: l.Memory, BlockBytes: l.BlockBytes, PageKeys: l.PageKeys,
			Latency: l.Latency,
		}
	}
	return t
}

// AddMirror adds a target to p, with its operations and faults. It also spreads the source's writes and deletions over
// the run, so that they overlap with those.
func (p *Plan) AddMirror() {
	h := &p.Header
	g := &generator{Seq: KnobMirror.Rand(h.Seed).Seq(), faults: p.Faults}
	g.spec = &familySpec{family: MirrorFaults, base: 14_000}
	var names []string
	for i := range h.Topics {
		names = append(names, h.Topics[i].Name)
		if c := h.Topics[i].Compacted; c != nil {
			c.DeleteRetentionMs = Pick(g.Seq, c.DeleteRetentionMs, 1000, LongRetentionMs)
		}
	}
	h.Mirror = &MirrorSetup{
		Nodes: Pick(g.Seq, 1, 3), Topics: strings.Join(append(names, Pick(g.Seq, "dlq.*", SharedPrefix+".*")), "|"),
		Tiered: g.OneIn(2),
	}
	p.spreadForMirror(g.Seq)
	first := len(p.Ops)
	diverges := slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Family == StaleLeader })
	p.Ops = append(p.Ops, drawMirrorOps(h, diverges, g.Seq)...)
	slices.SortStableFunc(p.Ops[first:], func(a, b Op) int { return cmp.Compare(a.NotBefore, b.NotBefore) })
	g.addMirrorFaults(h, p.Ops[first:])
	p.Faults = g.faults
	h.Mirror.LateCommits = Pick(g.Seq, 0, 3*event.Second)
	if g.OneIn(2) {
		h.Mirror.Failback = &FailbackSetup{PromoteAt: event.Second + drawMirrorTime(g.Seq)/2, Faults: g.Below(5)}
	}
	h.Mirror.Second = Pick(g.Seq, 3*event.Second, 4*event.Second, 6*event.Second)
	if f := h.Mirror.Failback; f != nil && !g.OneIn(4) {
		f.PromoteAt = 0
	}
}

// drawMirrorTime returns a time within mirrorSpan, after the clusters have started.
func drawMirrorTime(s *Seq) event.Time {
	return 500*event.Millisecond + event.Time(s.Below(int(mirrorSpan/event.Millisecond)))*event.Millisecond
}

func (p *Plan) spreadForMirror(s *Seq) {
	h, counts := &p.Header, make([]int, len(p.Header.Clients))
	for i := range p.Ops {
		counts[p.Ops[i].Client]++
	}
	for i := range p.Ops {
		if op := &p.Ops[i]; h.Clients[op.Client].Role == Producer {
			op.Pause = max(op.Pause, event.Time(s.Below(2*int(mirrorSpan)/counts[op.Client])))
		}
	}
	if s.OneIn(2) && h.Transactions == nil {
		return
	}
	admin := h.Clients[slices.IndexFunc(h.Clients, func(c Client) bool { return c.Role == Admin })]
	n := s.Between(4, 12)
	for range n {
		p.Ops = append(p.Ops, Op{
			Client: len(h.Clients), Do: "delete-records", Partition: int32(s.Below(int(h.Topics[0].Partitions))),
			Percent: Pick(s, 50, 90, 100), Pause: event.Time(s.Below(2 * int(mirrorSpan) / n)),
		})
	}
	h.Clients = append(h.Clients, admin)
}

// drawMirrorOps returns the operator's operations. If the source diverges, the operator waits for that.
func drawMirrorOps(h *Header, diverges bool, s *Seq) (ops []Op) {
	add := func(at event.Time, op Op) {
		op.Target, op.NotBefore = true, at
		ops = append(ops, op)
	}
	onPartition := func(do string) Op {
		t := Pick(s, 0, s.Below(len(h.Topics)))
		return Op{Do: do, Topic: t, Partition: int32(s.Below(int(h.Topics[t].Partitions)))}
	}
	// A late start lets the copy begin from a trimmed or compacted log.
	start := Pick(s, 0, 0, drawMirrorTime(s)/2)
	add(start, Op{Do: DoConfigure, Key: metadata.MirrorRate, Value: Pick(s, "0", "0", "10000", "40000")})
	later := func() event.Time { return max(start, drawMirrorTime(s)) }
	for range 10 {
		commit := onPartition(DoCommitOffset)
		commit.Percent = Pick(s, 0, 50, 100, 100)
		add(later(), commit)
		add(later(), onPartition(DoInspect))
	}
	if s.OneIn(3) || h.Transactions != nil && s.OneIn(2) {
		add(later(), Op{Do: DoConfigure, Key: metadata.MirrorSkipDeleted, Value: ".*"})
	}
	for range s.Below(3) {
		at := later()
		add(at, Op{Do: DoSetState, Value: metadata.MirrorPaused})
		add(at+drawMirrorTime(s)/3, Op{Do: DoSetState, Value: metadata.MirrorRunning})
		add(later(), Op{Do: DoRepair})
	}
	switch at := mirrorSpan/2 + drawMirrorTime(s)/2; {
	case diverges:
	case h.Transactions != nil && s.OneIn(3): // while transactions are open
		add(at-mirrorSpan/3, Op{Do: DoForce})
	case s.OneIn(4):
		add(at, Op{Do: DoForce})
	case s.OneIn(3):
		add(at, Op{Do: DoSetState, Value: metadata.MirrorPromoting})
	}
	return ops
}

func (g *generator) addMirrorFaults(h *Header, ops []Op) {
	nodes := h.Mirror.Nodes
	millis := func(low, high int) event.Time { return event.Time(g.Between(low, high)) * event.Millisecond }
	add := func(on Trigger, do string, length event.Time) *Fault {
		on.Point, on.Node = AtEvent, g.Below(nodes)
		return g.add(Fault{Target: true, On: on, Do: do, For: length, Seed: g.Next()})
	}
	actions := []string{DoKill, DoKill, DoPowerLoss, DoPause, DoPartition}[:min(5, 3+nodes)]
	for _, f := range slices.Clone(g.faults) {
		// When the mirror looks again after an unclean election, the source may have other records at its last
		// offsets, and the partition may have another leader in the target.
		if f.Family == StaleLeader && f.On.Role == RoleLastInSync {
			add(Trigger{After: f.ID}, DoOutage, millis(2000, 7000))
			add(Trigger{After: f.ID}, DoKill, millis(50, 500)).All = true
		}
	}
	if h.Transactions != nil { // the source may then delete a marker that the copy needs
		add(Trigger{NotBefore: drawMirrorTime(g.Seq) / 3, Txn: true}, DoOutage, millis(1000, 3000))
	}
	for range g.Between(1, 2) {
		add(Trigger{NotBefore: drawMirrorTime(g.Seq)}, DoOutage, millis(100, 2500))
	}
	for range g.Below(4) {
		add(Trigger{NotBefore: drawMirrorTime(g.Seq)}, Pick(g.Seq, actions...), millis(50, 2000))
	}
	for i := range ops {
		if op := &ops[i]; (op.Do == DoForce || op.Value == metadata.MirrorPromoting) && g.OneIn(2) {
			add(Trigger{NotBefore: op.NotBefore + millis(0, 1200)}, Pick(g.Seq, actions...), millis(50, 2000))
		}
	}
}

func (m *MirrorSetup) validate() error {
	if _, err := regexp.Compile(m.Topics); err != nil {
		return fmt.Errorf("mirror.topics: %w", err)
	}
	failback := cmp.Or(m.Failback, &FailbackSetup{})
	return cmp.Or(
		within("mirror.failback.promote_at_ns", 0, maxTime, failback.PromoteAt),
		within("mirror.failback.faults", 0, 100, failback.Faults),
		within("mirror.nodes", 1, maxNodes, m.Nodes),
		within("mirror.second_ns", 0, 60*event.Second, m.Second),
		within("mirror.late_commits_ns", 0, 10*event.Second, m.LateCommits),
	)
}

var errNoMirror = errors.New("it is for the target, but the header has no mirror")

func (op *Op) validateForTarget(h *Header) error {
	if h.Mirror == nil {
		return errNoMirror
	}
	if op.Do == DoSetState {
		states := []string{metadata.MirrorRunning, metadata.MirrorPaused, metadata.MirrorPromoting}
		if err := oneOf("mirror state", op.Value, states); err != nil {
			return err
		}
	}
	names := []string{DoConfigure, DoSetState, DoCommitOffset, DoInspect, DoRepair, DoForce}
	return cmp.Or(
		oneOf("mirror operation", op.Do, names),
		within("topic", 0, len(h.Topics)-1, op.Topic),
		within("partition", 0, maxPartitions, op.Partition),
		within("percent", 0, 100, op.Percent),
		within("not_before_ns", 0, maxTime, op.NotBefore),
	)
}

func (f *Fault) validateForTarget(h *Header) error {
	if h.Mirror == nil {
		return errNoMirror
	}
	return cmp.Or(
		oneOf("action on the target", f.Do, []string{DoKill, DoPowerLoss, DoPause, DoPartition, DoOutage}),
		within("trigger node", 0, h.Mirror.Nodes-1, f.On.Node),
		checkNumbers("", reflect.ValueOf(f)),
	)
}
