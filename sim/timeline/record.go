package timeline

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// MetadataLog is the partition name of the metadata log. Its ISR is the voter set.
const MetadataLog = "__cluster_metadata-0"

// Kind classifies an Entry.
type Kind string

// Kinds of entries.
const (
	KindFault    Kind = "fault"
	KindDown     Kind = "down"     // a process ended or removed its replica
	KindUp       Kind = "up"       // a process restarted
	KindCluster  Kind = "cluster"  // a controller election, fencing or a new phase
	KindChange   Kind = "change"   // a new role, epoch or ISR, a truncation, or damage
	KindProgress Kind = "progress" // offsets advanced
	KindClient   Kind = "client"   // a client request or its response
	KindRecord   Kind = "record"   // a marker, a coordinator's record, keyed records, or a share group's progress
	KindStorage  Kind = "storage"  // compaction, an upload, or a deletion of objects
	KindAudit    Kind = "audit"    // a denied request or an administrative change
	KindOperator Kind = "operator" // the start or the end of a command
)

// controllerElected is the Text of an entry about a new leader of the metadata quorum.
const controllerElected = "becomes the active controller"

// allBrokers is the Broker of an entry about the whole cluster.
const allBrokers = -1

// Entry is one thing that happened.
type Entry struct {
	Time      event.Time `json:"time_ns"`
	Event     uint64     `json:"event"`               // as in traces and histories
	Broker    int        `json:"broker"`              // -1 for the whole cluster
	Partition string     `json:"partition,omitempty"` // "" if it concerns all partitions
	Key       string     `json:"key,omitempty"`       // "group NAME" or "transactional ID NAME"
	Kind      Kind       `json:"kind"`
	Text      string     `json:"text"`
	State     *State     `json:"state,omitempty"`    // of the replica afterwards
	Involved  bool       `json:"involved,omitempty"` // the verdict names this operation
	Priority  int        `json:"priority"`           // a timeline of n entries has those with a priority below n

	about   []string          // the partitions of topics that the entry of a group or transaction concerns
	writer  string            // the Key of the transactional ID that wrote the batch, marker or offset
	share   bool              // it is about the records of a share group
	fetch   bool              // it is a response to Fetch
	offsets []span            // of Partition, or of the partitions in about
	records []keyedRecord     // that were appended or removed
	saved   *event.ShareState // that was written, saved or loaded
	final   bool              // it happened during or after the final shutdown
}

// State is the state of one replica, as its broker sees it.
type State struct {
	Role          string         `json:"role"`
	Leader        event.NodeID   `json:"leader"`
	Epoch         int32          `json:"leader_epoch"`
	ISR           []event.NodeID `json:"isr"`
	ELR           []event.NodeID `json:"elr,omitempty"`
	Proposed      []event.NodeID `json:"proposed_isr,omitempty"`
	MinISR        int            `json:"min_isr,omitempty"`
	Start         int64          `json:"log_start"`
	End           int64          `json:"log_end"`
	Flushed       int64          `json:"flushed"`
	HighWatermark int64          `json:"high_watermark"`
	Damaged       int            `json:"damaged_ranges,omitempty"`
}

// Offsets formats the offsets of s.
func (s *State) Offsets() string {
	text := fmt.Sprintf("end=%d flushed=%d hw=%d", s.End, s.Flushed, s.HighWatermark)
	if s.Start > 0 {
		return fmt.Sprintf("start=%d %s", s.Start, text)
	}
	return text
}

// Recorder collects the entries of one run. The zero value is ready to use.
type Recorder struct {
	cl      *cluster.Cluster
	entries []Entry
	nodes   map[int]*nodeState
	phase   cluster.Phase
	final   bool                         // the final shutdown has begun
	image   *metadata.Image              // the newest that any broker has applied
	node    int                          // whose step is running
	step    uint64                       // its event number
	topics  map[string]string            // names by ID, including deleted topics; never iterated
	tiers   map[event.TP]event.TierState // never iterated

	coordinators coordinatorState
	compaction   compactionState
}

// nodeState is what was last recorded of one process.
type nodeState struct {
	replicas map[string]*State
	active   bool             // it leads the metadata quorum
	loads    map[string]*load // in progress, by partition
	calls    map[call]Entry   // awaiting their responses
}

// Hooks returns the hooks that attach r to a run.
func (r *Recorder) Hooks() cluster.Hooks {
	r.nodes = map[int]*nodeState{}
	r.topics, r.tiers = map[string]string{}, map[event.TP]event.TierState{}
	r.coordinators = coordinatorState{
		homes: map[string]string{}, transactionalIDs: map[int64]string{}, heartbeats: map[string]string{},
		open: map[openTransaction][]Entry{},
	}
	r.compaction = newCompactionState()
	return cluster.Hooks{
		Observer:  observer{r: r},
		OnObject:  r.onObject,
		OnBoot:    r.onBoot,
		OnStepped: r.onStepped,
		OnEvent:   r.onEvent,
		OnReply:   r.onReply,
		OnFault: func(_ *cluster.Cluster, node int, f *fault.Fault) {
			r.add(node, "", KindFault, "%s",
				f.Describe())
		},
		OnOperator: func(_ *cluster.Cluster, text string) { r.add(allBrokers, "", KindOperator, "%s", text) },
		OnCrash:    func(_ *cluster.Cluster, node int, _ bool) { r.add(node, "", KindDown, "is down") },
		OnEffect: func(_ *cluster.Cluster, node int, e *event.Effect) {
			if e.Op == event.OpHalt {
				r.add(node, "", KindDown, "exits (%s) %s", e.Halt, e.Text)
			}
		},
	}
}

// observer passes the inside of steps to a Recorder.
type observer struct {
	cluster.NopObserver
	r *Recorder
}

// Appending implements event.Observer.
func (o observer) Appending(tp event.TP, batch []byte) { o.r.onAppend(tp, batch) }

// Stepped implements event.Observer.
func (o observer) Stepped(ev *event.Event, effects []event.Effect) {
	if call, ok := ev.Body.(*event.CoordinatorCall); ok {
		o.r.noteServing(call.Request)
	}
	if topic := coordinatorTopics[ev.To.Role]; topic != "" {
		o.r.onCoordinatorStep(topic, ev, effects)
	}
}

func (r *Recorder) onStepped(cl *cluster.Cluster, node int) {
	for _, a := range cl.Audits() {
		switch {
		case isACLChange(&a): // sampleACLs records its effect
		case a.Client == nil:
			r.add(node, "", KindCluster, "%s: %s", a.Request, a.Detail)
		case a.Denied:
			r.add(node, "", KindAudit, "denies %s to %s: %s", a.Request, a.Client.Principal, a.Detail)
		default:
			r.add(node, "", KindAudit, "allows %s to %s: %s", a.Request, a.Client.Principal, a.Detail)
		}
	}
	r.sample(node)
}

// add appends an entry. The result is valid until the next call.
func (r *Recorder) add(node int, partition string, kind Kind, format string, args ...any) *Entry {
	r.entries = append(r.entries, Entry{
		Time: r.cl.Now(), Event: r.cl.Event(), Broker: node, Partition: partition, Kind: kind,
		Text: strings.TrimSpace(fmt.Sprintf(format, args...)), final: r.final,
	})
	return &r.entries[len(r.entries)-1]
}

func (r *Recorder) onBoot(cl *cluster.Cluster, node int) {
	r.cl = cl
	r.nodes[node] = &nodeState{replicas: map[string]*State{}, loads: map[string]*load{}, calls: map[call]Entry{}}
	if n := cl.Process(node).Incarnation; n > 1 {
		r.add(node, "", KindUp, "restarts (incarnation %d)", n)
	}
}

var phaseTexts = map[cluster.Phase]string{
	cluster.PhaseLiveness: "a minority of the brokers breaks, and clients must still progress",
	cluster.PhaseHeal:     "all faults end",
	cluster.PhaseStop:     "final shutdown and restart of all brokers",
	cluster.PhaseRead:     "final read of every log",
}

// sample records what has changed on a node since the last call.
func (r *Recorder) sample(node int) {
	if phase := r.cl.Phase(); phase != r.phase && phaseTexts[phase] != "" {
		r.phase = phase
		r.final = r.final || phase == cluster.PhaseStop || phase == cluster.PhaseRead
		r.add(allBrokers, "", KindCluster, "%s", phaseTexts[phase])
	}
	if r.cl.Broker(node) == nil {
		return
	}
	r.sampleQuorum(node)
	r.sampleImage(r.cl.Image(node))
	hosted := map[string]bool{MetadataLog: true}
	for v := range r.cl.Replicas(node) {
		a := v.Replica.Assignment()
		if a.Name == "" {
			continue // recovered, but not yet assigned
		}
		s := State{
			Role: v.Replica.Role().String(), Leader: a.Leader, Epoch: v.Replica.Epoch(), ISR: a.ISR, ELR: a.ELR,
			MinISR: int(a.Limits.MinInsyncReplicas), Start: v.Log.Start(), End: v.Log.End(), Flushed: v.Log.Flushed(),
			HighWatermark: v.Replica.HighWatermark(), Damaged: len(v.Damage),
		}
		if proposal, ok := v.Replica.PendingProposal(); ok {
			for _, member := range proposal.ISR {
				s.Proposed = append(s.Proposed, member.Node)
			}
		}
		name := partitionName(a.Name, v.TP.Partition)
		hosted[name] = true
		r.observe(node, name, s)
		r.sampleCompaction(node, name, &v)
		r.sampleTier(node, name, v.TP, *v.Tier)
	}
	for _, name := range slices.Sorted(maps.Keys(r.nodes[node].replicas)) {
		if !hosted[name] {
			delete(r.nodes[node].replicas, name)
			r.add(node, name, KindDown, "removes its replica")
		}
	}
}

func (r *Recorder) sampleQuorum(node int) {
	l, _ := r.cl.Broker(node).Quorum()
	if l == nil {
		return
	}
	local, leader := l.Partition().Log(), l.Leader()
	s := State{
		Role: "follower", Leader: leader.Node, Epoch: leader.Epoch, Start: local.Start(), End: local.End(),
		Flushed: local.Flushed(), HighWatermark: l.HighWatermark(),
	}
	for _, v := range l.Voters() {
		s.ISR = append(s.ISR, v.Node)
	}
	_, active := l.Leads()
	if active {
		s.Role = "leader"
		if !r.nodes[node].active && len(r.nodes) > 1 {
			r.add(node, "", KindCluster, controllerElected)
		}
	}
	r.nodes[node].active = active
	r.observe(node, MetadataLog, s)
}

// sampleImage records the controller's decisions when the first broker applies them.
func (r *Recorder) sampleImage(im *metadata.Image) {
	old := r.image
	if im == nil || old != nil && im.Offset() <= old.Offset() {
		return
	}
	r.image = im
	for t := range im.Topics() {
		r.topics[t.ID.String()] = t.Name
	}
	if old == nil {
		return
	}
	r.sampleACLs(old, im)
	for b := range im.Brokers() {
		if was := old.Broker(b.Node); was != nil && b.Fenced && !was.Fenced {
			r.add(int(b.Node), "", KindCluster, "is fenced by the controller")
		}
	}
	for t := range im.Topics() {
		if old.Topic(t.ID) == nil {
			r.add(allBrokers, MetadataLog, KindChange, "controller creates topic %s", t.Name)
		}
		r.sampleConfigs(old, im, t)
		for p := range t.Partitions() {
			_, was := old.Partition(event.TP{Topic: t.ID, Partition: p.Number})
			if was != nil && was.PartitionEpoch != p.PartitionEpoch {
				r.add(allBrokers, partitionName(t.Name, p.Number), KindChange,
					"controller sets leader %d, epoch %d, ISR %v, ELR %v", p.Leader, p.LeaderEpoch, p.ISR, p.ELR)
			}
		}
	}
	for t := range old.Topics() {
		if im.Topic(t.ID) == nil {
			r.add(allBrokers, "", KindCluster, "controller deletes topic %s", t.Name)
		}
	}
}

func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", topic, partition)
}

// observe adds an entry if s differs from the replica's previous state.
func (r *Recorder) observe(node int, partition string, s State) {
	old := r.nodes[node].replicas[partition]
	kind, text := KindChange, describeChange(partition, old, &s)
	if text == "" {
		kind, text = KindProgress, describeProgress(old, &s)
		if text == "" {
			return
		}
	}
	s.ISR, s.ELR = slices.Clone(s.ISR), slices.Clone(s.ELR)
	r.nodes[node].replicas[partition] = &s
	e := r.add(node, partition, kind, "%s", text)
	e.State = &s
	if old != nil {
		e.offsets = []span{{s.End, old.End}, {old.Start, s.Start}} // what the replica has removed
	}
}

func describeChange(partition string, old, s *State) string {
	switch {
	case old == nil || old.Role != s.Role || old.Epoch != s.Epoch || old.Leader != s.Leader ||
		!slices.Equal(old.ISR, s.ISR) || old.MinISR != s.MinISR:
		return describeRole(partition, s)
	case s.End < old.End:
		return fmt.Sprintf("truncates from %d to %d", old.End, s.End)
	case s.HighWatermark < old.HighWatermark:
		return fmt.Sprintf("lowers the high watermark from %d", old.HighWatermark)
	case s.Damaged != old.Damaged:
		return fmt.Sprintf("has %d damaged ranges", s.Damaged)
	case s.Proposed == nil && old.Proposed != nil:
		return "drops its ISR proposal"
	case !slices.Equal(old.Proposed, s.Proposed):
		return fmt.Sprintf("proposes ISR %v", s.Proposed)
	}
	return ""
}

func describeRole(partition string, s *State) string {
	members := fmt.Sprintf("ISR %v", s.ISR)
	if partition == MetadataLog {
		members = fmt.Sprintf("voters %v", s.ISR)
	} else if s.Role == "leader" {
		members += fmt.Sprintf(" (min %d)", s.MinISR)
	}
	switch {
	case s.Role == "leader":
		return fmt.Sprintf("leads epoch %d, %s", s.Epoch, members)
	case s.Leader < 0:
		return fmt.Sprintf("has no leader in epoch %d, %s", s.Epoch, members)
	case s.Role == "follower":
		return fmt.Sprintf("follows broker %d in epoch %d, %s", s.Leader, s.Epoch, members)
	}
	return fmt.Sprintf("is offline in epoch %d, %s", s.Epoch, members)
}

func describeProgress(old, s *State) string {
	var verbs []string
	note := func(changed bool, verb string) {
		if changed {
			verbs = append(verbs, verb)
		}
	}
	note(s.End != old.End, "appends")
	note(s.Flushed != old.Flushed, "flushes")
	note(s.HighWatermark != old.HighWatermark, "commits")
	note(s.Start != old.Start, "deletes old records")
	return strings.Join(verbs, ", ")
}
