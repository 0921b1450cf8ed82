package trial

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
	Text    string // such as "rack a loses power"

	nodes []int // by index in the file: those that fail, or in a power cut the one that fails first
	disk  int
}

// restartedNodes is how many nodes one seed restarts.
const restartedNodes = 3

// Cases returns every failure of f. The kinds alternate, so that a few consecutive seeds have all of them.
func Cases(f *clusterfile.File) (cases []Case) {
	byKind := map[clusterfile.Failure][]Case{}
	add := func(kind clusterfile.Failure, nodes []int, disk int, format string, args ...any) {
		if f.CanHave(kind) {
			byKind[kind] = append(byKind[kind], Case{kind, fmt.Sprintf(format, args...), nodes, disk})
		}
	}
	var all []int
	for _, rack := range f.Racks() {
		var nodes []int
		for node, n := range f.Nodes {
			if n.Rack == rack {
				nodes = append(nodes, node)
			}
		}
		add(clusterfile.Rack, nodes, 0, "rack %s loses power", rack)
		if len(nodes) > 1 && len(nodes) < len(f.Nodes) {
			add(clusterfile.Split, nodes, 0, "rack %s is cut off", rack)
		}
	}
	for node := range f.Nodes {
		name, one := nameNodes(f, node), []int{node}
		add(clusterfile.Broker, one, 0, "%s fails", name)
		add(clusterfile.Split, one, 0, "%s is cut off", name)
		add(clusterfile.Power, one, 0, "all nodes lose power, %s first", name)
		for disk := range shape.Disks(&f.Nodes[node]) {
			add(clusterfile.Disk, one, disk, "disk %d of %s is destroyed", disk+1, name)
		}
		all = append(all, node)
	}
	for nodes := range slices.Chunk(all, restartedNodes) {
		add(clusterfile.Restart, nodes, 0, "rolling restart of %s", nameNodes(f, nodes...))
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

// CaseOf returns which of count cases a seed simulates. Seed 1 has the first.
func CaseOf(seed uint64, count int) int { return int((seed - 1) % uint64(count)) }

// nameNodes returns a phrase such as "brokers 1, 2" for nodes, which are indexes in the file.
func nameNodes(f *clusterfile.File, nodes ...int) string {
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
