package analysis

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// Analysis is what follows from a cluster file. It does not change after New, so it is safe for concurrent use.
type Analysis struct {
	File   *clusterfile.File
	Topics []*Topic // sorted by name; they include the coordinators' topics and the quorum
	Cases  []Case
	Gaps   []Gap

	layouts   []*layout
	settings  []*metadata.Settings // by node
	resolved  map[string]Settings  // the results of resolve
	consulted map[string]bool      // the arguments of controllerValue
}

// Gap is something that the file leaves open, so that no expectation counts as met.
type Gap struct {
	Failure clusterfile.Failure `json:"failure,omitempty"` // "" for all
	Text    string              `json:"text"`
}

// Class is a set of partitions to which a case does the same.
type Class struct {
	Settings
	Replicas int
	Struck   int  // how many replicas fail at once; without a placement, the most that can
	Placed   bool // The file gives their placement.
}

// layout is a set of partitions that have the same settings and the same brokers.
type layout struct {
	class   Class       // without Struck
	nodes   []int       // nil without a placement
	members []Partition // one of each topic
}

// Partition names a partition. Its Number is 0 if the topic has no placement.
type Partition struct {
	Topic  *Topic
	Number int
}

// New analyzes f, which must be a result of clusterfile.Load.
func New(f *clusterfile.File) *Analysis {
	a := &Analysis{
		File: f, Cases: listCases(f), settings: f.Settings(), resolved: map[string]Settings{},
		consulted: map[string]bool{},
	}
	a.addTopics()
	a.layouts = a.listLayouts(a.Topics)
	a.addLaggingCases()
	for _, missing := range f.Incomplete {
		a.addGap("", "the file lacks %s (see its key incomplete)", missing)
	}
	if key := metadata.MinInsyncReplicas; f.Origin == "" && f.Dynamic[key] == "" && slices.Contains(f.Replaced, key) {
		a.addGap("", "the properties change %s, which a cluster stores when it is created: move the file's value to "+
			"dynamic_configs if the cluster exists, or else remove it", key)
	}
	if rackless := nodesIn(f, ""); rackless != nil && len(f.Racks()) > 0 {
		kind := clusterfile.Rack
		if !f.CanHave(kind) { // The report has no such failure, but the cluster may have a second rack.
			kind = ""
		}
		a.addGap(kind, "the file gives no rack for %s: add it", NameNodes(f, rackless...))
	}
	return a
}

func (a *Analysis) addGap(kind clusterfile.Failure, format string, args ...any) {
	if gap := (Gap{kind, fmt.Sprintf(format, args...)}); !slices.Contains(a.Gaps, gap) {
		a.Gaps = append(a.Gaps, gap)
	}
}

func (a *Analysis) listLayouts(topics []*Topic) (layouts []*layout) {
	type key struct {
		class Class
		nodes string
	}
	known := map[key]*layout{}
	add := func(p Partition, replicas int, nodes []int) {
		k := key{Class{Settings: p.Topic.Settings, Replicas: replicas, Placed: nodes != nil}, fmt.Sprint(nodes)}
		if known[k] == nil {
			known[k] = &layout{class: k.class, nodes: nodes}
			layouts = append(layouts, known[k])
		}
		if l := known[k]; l.members == nil || l.members[len(l.members)-1].Topic != p.Topic {
			l.members = append(l.members, p)
		}
	}
	for _, t := range topics {
		if t.Placement == nil {
			add(Partition{Topic: t}, t.Replicas, nil)
		}
		for number, ids := range t.Placement {
			add(Partition{t, number}, len(ids), slices.Sorted(slices.Values(a.indexes(ids))))
		}
	}
	return layouts
}

func (a *Analysis) indexes(ids []int32) (nodes []int) {
	for _, id := range ids {
		nodes = append(nodes, a.File.Index(id))
	}
	return nodes
}

// ReplicasOf returns the nodes of p, as indexes in the file. Without a placement, they are the worst for c.
func (a *Analysis) ReplicasOf(p Partition, c *Case) []int {
	if p.Topic.Placement == nil {
		return slices.Clone(c.worstPlacement[:p.Topic.Replicas])
	}
	return a.indexes(p.Topic.Placement[p.Number])
}

func (l *layout) struckBy(c *Case) int {
	if l.nodes == nil {
		return c.Struck(c.worstPlacement[:l.class.Replicas])
	}
	return c.Struck(l.nodes)
}

// Classes returns the classes that a seed of c must simulate, and at least one member from each of their topics.
func (a *Analysis) Classes(c *Case) (classes []Class, members map[Class][]Partition) {
	members = map[Class][]Partition{}
	for _, l := range a.layouts {
		class := l.class
		class.Struck = l.struckBy(c)
		if c.Lagging != nil && class != *c.Lagging {
			continue
		}
		if members[class] == nil {
			classes = append(classes, class)
		}
		members[class] = append(members[class], l.members...)
	}
	return classes, members
}

// forEachClass calls visit with the first case of each sort, so that it sees every prediction for l.
func (a *Analysis) forEachClass(l *layout, visit func(*Case, Class)) {
	type sort struct {
		struck, voters int
		failure        clusterfile.Failure
	}
	var seen []sort
	for i := range a.Cases {
		c, class := &a.Cases[i], l.class
		class.Struck = l.struckBy(c)
		if class.Struck == 0 && c.HasQuorum() {
			continue
		}
		if s := (sort{class.Struck, c.LostVoters, c.Failure}); !slices.Contains(seen, s) {
			seen = append(seen, s)
			visit(c, class)
		}
	}
}

// addLaggingCases adds a case for each class that loses records only if its other replicas lag.
func (a *Analysis) addLaggingCases() {
	var added []Case
	for _, l := range a.layouts {
		a.forEachClass(l, func(c *Case, class Class) {
			same := func(other Case) bool { return other.Failure == c.Failure && *other.Lagging == class }
			if needsLag(c, class) && !slices.ContainsFunc(added, same) {
				lagging := *c
				lagging.Lagging, lagging.Text = new(class), c.Text+" while the other replicas lag"
				added = append(added, lagging)
			}
		})
	}
	a.Cases = append(a.Cases, added...)
}

// The values of Risk.Effect.
const (
	Loss  = "loss"  // Acknowledged records can be lost.
	Stall = "stall" // Writes can stall for as long as the failure lasts.
)

// Risk is a harm that a case can do to a partition, for one cause.
type Risk struct {
	Partition
	Case   *Case
	Effect string
	Cause  Cause
}

// Missed reports whether the expectation for the topic forbids r.
func (r *Risk) Missed() bool {
	if r.Effect == Loss {
		return slices.Contains(r.Topic.Expect.NoLoss, r.Case.Failure)
	}
	return r.Topic.Expect.MaxStall[r.Case.Failure] > 0
}

// Risks returns the risks of some topics, with one example for each topic, kind of failure, effect and cause. The
// topics may be changed copies of those in a.Topics.
func (a *Analysis) Risks(topics ...*Topic) (risks []Risk) {
	type key struct {
		topic   *Topic
		failure clusterfile.Failure
		effect  string
		cause   Cause
	}
	seen := map[key]bool{}
	add := func(l *layout, c *Case, effect string, causes []Cause) {
		for _, cause := range causes {
			for _, p := range l.members {
				if k := (key{p.Topic, c.Failure, effect, cause}); !seen[k] {
					seen[k] = true
					risks = append(risks, Risk{p, c, effect, cause})
				}
			}
		}
	}
	for _, l := range a.listLayouts(topics) {
		a.forEachClass(l, func(c *Case, class Class) {
			p := Predict(c, class)
			add(l, c, Loss, p.Loss)
			add(l, c, Stall, p.Stall)
		})
	}
	return risks
}

// Misses returns those of Risks that an expectation forbids.
func (a *Analysis) Misses(topics ...*Topic) []Risk {
	return slices.DeleteFunc(a.Risks(topics...), func(r Risk) bool { return !r.Missed() })
}

// DependentOnLag returns the topics that lose records in a kind of failure if several replicas lag: all those outside
// the failed rack. Risks leaves that out, because no cluster with brokers in two sites could avoid it.
func (a *Analysis) DependentOnLag(kind clusterfile.Failure) map[*Topic]bool {
	topics := map[*Topic]bool{}
	for _, l := range a.layouts {
		for i := range a.Cases {
			c, class := &a.Cases[i], l.class
			if c.Failure != kind || len(c.Nodes) == 1 {
				continue
			}
			class.Struck = l.struckBy(c)
			if losesIfSeveralLag(c, class) {
				for _, p := range l.members {
					topics[p.Topic] = true
				}
			}
		}
	}
	return topics
}
