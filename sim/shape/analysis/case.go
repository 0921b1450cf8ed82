package analysis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
)

// Case is one failure that a cluster can have.
type Case struct {
	Failure clusterfile.Failure
	Text    string // such as "rack a is lost"
	Nodes   []int  // by index in the file: those that fail, or in a power cut the one that fails first
	Disk    int
	// LostVoters of all Voters fail at once. It is 0 in a power cut, after which all return.
	LostVoters, Voters int
	// Lagging, if not nil, is the only class of the case. Its replicas on the other nodes are behind when it begins.
	Lagging *Class

	handsOver      bool  // The leaders let their successors catch up, which those of Kafka do not.
	worstPlacement []int // all brokers; the first n are the worst placement of n replicas
}

// Destroys reports whether the failed disks do not return.
func (c *Case) Destroys() bool { return c.Failure == clusterfile.Disk || c.Failure == clusterfile.Rack }

// HasQuorum reports whether the remaining voters are a majority.
func (c *Case) HasQuorum() bool { return 2*c.LostVoters < c.Voters }

// Struck returns how many of the given nodes fail at once.
func (c *Case) Struck(nodes []int) (struck int) {
	if c.Failure == clusterfile.Power {
		return len(nodes)
	}
	for _, node := range nodes {
		if slices.Contains(c.Nodes, node) {
			struck++
		}
	}
	if c.Failure == clusterfile.Restart {
		return min(struck, 1)
	}
	return struck
}

func newCase(f *clusterfile.File, kind clusterfile.Failure, nodes []int, disk int, text string) Case {
	c := Case{Failure: kind, Text: text, Nodes: nodes, Disk: disk, worstPlacement: placeWorst(f, nodes)}
	c.handsOver = kind == clusterfile.Restart && f.Origin != clusterfile.Kafka
	var voters []int
	for _, id := range f.Voters() {
		voters = append(voters, f.Index(id))
	}
	c.Voters = len(voters)
	if kind != clusterfile.Power && disk == 0 { // The first disk has the metadata.
		c.LostVoters = c.Struck(voters)
	}
	return c
}

// placeWorst orders the brokers so that each is in a rack with the fewest of the earlier ones, as the controller places
// replicas (KIP-36). Among equal brokers, the failed ones come first.
func placeWorst(f *clusterfile.File, failed []int) (order []int) {
	inRack, earlier := map[string]int{}, make([]int, len(f.Nodes))
	for _, fails := range []bool{true, false} {
		for node, n := range f.Brokers() {
			if slices.Contains(failed, node) == fails {
				order = append(order, node)
				earlier[node] = inRack[n.Rack]
				inRack[n.Rack]++
			}
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return earlier[a] - earlier[b] })
	return order
}

func nodesIn(f *clusterfile.File, rack string) (nodes []int) {
	for node, n := range f.Nodes {
		if n.Rack == rack {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// restartedNodes is how many nodes one seed restarts.
const restartedNodes = 3

// listCases returns every failure of f. The kinds alternate, so that a few consecutive seeds have all of them.
func listCases(f *clusterfile.File) (cases []Case) {
	byKind := map[clusterfile.Failure][]Case{}
	add := func(kind clusterfile.Failure, nodes []int, disk int, format string, args ...any) {
		if f.CanHave(kind) {
			byKind[kind] = append(byKind[kind], newCase(f, kind, nodes, disk, fmt.Sprintf(format, args...)))
		}
	}
	var all []int
	for _, rack := range f.Racks() {
		nodes := nodesIn(f, rack)
		add(clusterfile.Rack, nodes, 0, "rack %s is lost", rack)
		if len(nodes) > 1 && len(nodes) < len(f.Nodes) {
			add(clusterfile.Split, nodes, 0, "rack %s is cut off", rack)
		}
	}
	for node := range f.Nodes {
		name, one := NameNodes(f, node), []int{node}
		add(clusterfile.Broker, one, 0, "%s fails", name)
		add(clusterfile.Split, one, 0, "%s is cut off", name)
		add(clusterfile.Power, one, 0, "all nodes lose power, %s first", name)
		for disk := range shape.Disks(&f.Nodes[node]) {
			add(clusterfile.Disk, one, disk, "disk %d of %s is destroyed", disk+1, name)
		}
		all = append(all, node)
	}
	for nodes := range slices.Chunk(all, restartedNodes) {
		add(clusterfile.Restart, nodes, 0, "rolling restart of %s", NameNodes(f, nodes...))
	}
	for i := range shape.MaxDisks*len(f.Nodes) + 1 {
		for _, kind := range clusterfile.Failures() {
			if i < len(byKind[kind]) {
				cases = append(cases, byKind[kind][i])
			}
		}
	}
	return cases
}

// CaseOf returns the index of the case that a seed simulates. Seed 1 has the first.
func (a *Analysis) CaseOf(seed uint64) int { return int((seed - 1) % uint64(len(a.Cases))) }

// NameNodes returns a phrase such as "brokers 1, 2" for nodes, which are indexes in the file.
func NameNodes(f *clusterfile.File, nodes ...int) string {
	noun, ids := "broker", []string{}
	for _, node := range nodes {
		if f.Nodes[node].Dedicated {
			noun = "node"
		}
		ids = append(ids, strconv.Itoa(int(f.Nodes[node].ID)))
	}
	if len(nodes) > 1 {
		noun += "s"
	}
	return noun + " " + strings.Join(ids, ", ")
}
