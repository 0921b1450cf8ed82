package remedy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// Remedy is a list of changes, and the analysis of the file to which all have been applied.
type Remedy struct {
	Steps  []Step
	Result *analysis.Analysis
}

// Step is one change.
type Step struct {
	Text   string   `json:"text"`
	Topics []string `json:"topics,omitempty"` // sorted; none for a change of the whole cluster
}

// maxNewBrokers ends the search. Two more always suffice for three brokers in three racks, but a default replication
// factor may need more.
const maxNewBrokers = 4

// Find returns a remedy for all misses of a, or nil if there are none or it finds none.
func Find(a *analysis.Analysis) *Remedy {
	misses := a.Misses(a.Topics...)
	for brokers := 0; len(misses) > 0 && brokers <= maxNewBrokers; brokers++ {
		d := &draft{file: clone(a.File)}
		for range brokers {
			n := d.addNode(false, d.racksBySize()[0])
			d.addStep("", "Add broker %d%s", n.ID, inRack(n.Rack))
		}
		if slices.ContainsFunc(misses, func(r analysis.Risk) bool { return r.Cause.ConcernsQuorum() }) {
			d.chooseVoters()
		}
		if grown := d.analyze(); grown == nil || !d.changeTopics(a, grown) {
			continue
		}
		if result := d.analyze(); result != nil && len(result.Misses(result.Topics...)) == 0 {
			return &Remedy{d.steps, result}
		}
	}
	return nil
}

// draft is a file that is being changed.
type draft struct {
	file  *clusterfile.File
	steps []Step
}

// clone returns a copy that shares only the maps of the nodes and topics with f.
func clone(f *clusterfile.File) *clusterfile.File {
	c := *f
	c.Nodes, c.Topics, c.Rules = slices.Clone(f.Nodes), slices.Clone(f.Topics), slices.Clone(f.Rules)
	c.Configs, c.Dynamic = maps.Clone(f.Configs), maps.Clone(f.Dynamic)
	return &c
}

// analyze reads the draft as a user's file would be read. It returns nil if the draft is invalid.
func (d *draft) analyze() *analysis.Analysis {
	f, err := clusterfile.Parse("remedy", []byte(d.file.Format()), nil)
	if err != nil {
		return nil
	}
	f.Rules = d.file.Rules
	return analysis.New(f)
}

// addStep records a change of a topic or, if topic is "", of the cluster.
func (d *draft) addStep(topic, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(d.steps, func(s Step) bool { return s.Text == text })
	if i < 0 {
		i = len(d.steps)
		d.steps = append(d.steps, Step{Text: text})
	}
	if topic != "" {
		d.steps[i].Topics = append(d.steps[i].Topics, topic)
	}
}

// newRack names the rack that a remedy adds to two, one of which always holds at least half of anything.
const newRack = "third"

func inRack(rack string) string {
	switch rack {
	case "":
		return ""
	case newRack:
		return " in a third rack"
	}
	return " in rack " + rack
}

// racksBySize returns the racks that can take a new node, starting with the one that has the fewest brokers.
func (d *draft) racksBySize() []string {
	racks, brokers := d.file.Racks(), map[string]int{}
	switch len(racks) {
	case 0:
		return []string{""}
	case 2:
		name := newRack
		for slices.Contains(racks, name) {
			name += "-new"
		}
		racks = append(racks, name)
	}
	for _, n := range d.file.Brokers() {
		brokers[n.Rack]++
	}
	slices.SortStableFunc(racks, func(a, b string) int { return brokers[a] - brokers[b] })
	return racks
}

// addNode adds a node with the lowest free ID. The result is valid until the next call.
func (d *draft) addNode(dedicated bool, rack string) *clusterfile.Node {
	f, n := d.file, clusterfile.Node{ID: 1, Rack: rack, Dedicated: dedicated, Disks: 1}
	for f.Index(n.ID) >= 0 {
		n.ID++
	}
	at := len(f.Brokers()) // Brokers end and controllers begin there.
	f.Nodes = slices.Insert(f.Nodes, at, n)
	return &f.Nodes[at]
}

// chooseVoters makes three nodes the voters, in three racks if there are several. It prefers the present voters, and
// keeps a quorum of dedicated controllers dedicated.
func (d *draft) chooseVoters() {
	f, before := d.file, d.file.Voters()
	combined := slices.ContainsFunc(f.Brokers(), func(n clusterfile.Node) bool { return n.Voter })
	var racks []string // of the chosen voters
	isFree := func(rack string) bool {
		return !f.CanHave(clusterfile.Rack) || rack != "" && !slices.Contains(racks, rack)
	}
	for _, votes := range []bool{true, false} {
		for i := range f.Nodes {
			if n := &f.Nodes[i]; slices.Contains(before, n.ID) == votes {
				n.Voter = len(racks) < 3 && isFree(n.Rack) && (combined || n.Dedicated)
				if n.Voter {
					racks = append(racks, n.Rack)
				}
			}
		}
	}
	for len(racks) < 3 {
		candidates := d.racksBySize()
		n := d.addNode(true, candidates[slices.IndexFunc(candidates, isFree)])
		n.Voter = true
		racks = append(racks, n.Rack)
		d.addStep("", "Add controller %d%s", n.ID, inRack(n.Rack))
	}
	after, also := f.Voters(), ""
	if slices.ContainsFunc(before, func(id int32) bool { return !slices.Contains(after, id) }) {
		also = " and remove-voter"
	}
	d.addStep("", "Make nodes %d, %d and %d the voters with highwater cluster add-voter%s", after[0], after[1],
		after[2], also)
}

// putTopic replaces or adds a topic.
func (d *draft) putTopic(t clusterfile.Topic) {
	i, found := slices.BinarySearchFunc(d.file.Topics, t.Name, func(t clusterfile.Topic, name string) int {
		return cmp.Compare(t.Name, name)
	})
	if found {
		d.file.Topics[i] = t
	} else {
		d.file.Topics = slices.Insert(d.file.Topics, i, t)
	}
}
