package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// Plan is all that one seed simulates. It can be encoded as JSON.
type Plan struct {
	Seed    uint64
	Round   uint64 // how many earlier seeds have the same case
	Case    analysis.Case
	File    clusterfile.File // with only the decisive configs, and the topics that the run creates
	Targets []Target
	// LongestStall is the longest stall that an expectation allows in the case, and at least the default.
	LongestStall time.Duration
}

// Target is the partitions that stand for a class in a run.
type Target struct {
	Class        analysis.Class
	Name         string // of the member that they imitate, as TOPIC-NUMBER
	Topic        string // the simulated one
	First, Count int    // its partitions
}

// NewPlan returns the plan of a seed. The seeds from 1 to len(a.Cases) are the aimed ones.
func NewPlan(a *analysis.Analysis, seed uint64) *Plan {
	p := &Plan{Seed: seed, Round: (seed - 1) / uint64(len(a.Cases)), Case: a.Cases[a.CaseOf(seed)]}
	p.LongestStall = clusterfile.DefaultStall
	for _, t := range a.Topics {
		p.LongestStall = max(p.LongestStall, t.Expect.MaxStall[p.Case.Failure])
	}
	p.File.Dynamic = selectConfigs(a.File.Dynamic, clusterfile.IsDecisive)
	for _, n := range a.File.Nodes {
		n.Configs, n.Core, n.Dynamic = nil, n.DecisiveCore(), selectConfigs(n.Dynamic, clusterfile.IsDecisive)
		p.File.Nodes = append(p.File.Nodes, n)
	}
	random := rand.New(seed).Split("plan")
	classes, members := a.Classes(&p.Case)
	for _, class := range classes {
		if class.Internal != metadata.LogName {
			p.addTarget(a, class, members[class][random.IntN(len(members[class]))])
		}
	}
	return p
}

func selectConfigs(configs map[string]string, keep func(key string) bool) map[string]string {
	kept := map[string]string{}
	for key, value := range configs {
		if keep(key) {
			kept[key] = value
		}
	}
	return kept
}

func (p *Plan) addTarget(a *analysis.Analysis, class analysis.Class, member analysis.Partition) {
	from := member.Topic
	target := Target{Class: class, Name: fmt.Sprintf("%s-%d", from.Name, member.Number), Topic: from.Name}
	if !metadata.IsCoordinatorTopic(from.Name) { // This includes the schemas, which only the registry may write.
		target.Topic = fmt.Sprintf("class-%d", len(p.Targets))
	}
	switch {
	case class.Placed || p.Round == 0 || p.Case.Lagging != nil:
		t, placement := p.addTopic(target.Topic, from), p.aim(a.ReplicasOf(member, &p.Case))
		target.First, target.Count = t.Partitions, len(placement)
		t.Placement = append(t.Placement, placement...)
		t.Partitions += len(placement)
	case !from.Listed && len(a.Gaps) == 0: // The brokers create it on demand.
		target.Count = p.spreadPartitions()
	default:
		t := p.addTopic(target.Topic, from)
		target.Count = p.spreadPartitions()
		t.Partitions = target.Count
		if !from.DefaultReplicas || metadata.IsCoordinatorTopic(from.Name) {
			t.Replicas = from.Replicas
		}
	}
	p.Targets = append(p.Targets, target)
}

// spreadPartitions returns with how many partitions the controller gives each disk one to lead.
func (p *Plan) spreadPartitions() (partitions int) {
	for _, n := range p.File.Brokers() {
		partitions += shape.Disks(&n)
	}
	return partitions
}

// aim returns partitions with the given replicas: one for each as the leader. For the loss of a disk it repeats
// them, because a broker puts consecutive partitions on consecutive disks.
func (p *Plan) aim(nodes []int) (placement [][]int32) {
	copies := 1
	if p.Case.Failure == clusterfile.Disk {
		copies = shape.Disks(&p.File.Nodes[p.Case.Nodes[0]])
	}
	for leader, node := range nodes {
		if p.Case.Lagging != nil && !slices.Contains(p.Case.Nodes, node) {
			continue
		}
		var ids []int32
		for _, node := range slices.Concat(nodes[leader:], nodes[:leader]) {
			ids = append(ids, p.File.Nodes[node].ID)
		}
		placement = append(placement, slices.Repeat([][]int32{ids}, copies)...)
	}
	return placement
}

// addTopic returns the simulated topic with the given name. It is valid until the next call.
func (p *Plan) addTopic(name string, from *analysis.Topic) *clusterfile.Topic {
	if i := slices.IndexFunc(p.File.Topics, func(t clusterfile.Topic) bool { return t.Name == name }); i >= 0 {
		return &p.File.Topics[i]
	}
	configs := selectConfigs(from.Configs, func(key string) bool {
		return slices.Contains(analysis.DecisiveConfigs, key)
	})
	if from.Settings.Internal != "" {
		configs[metadata.UncleanElection] = cmp.Or(configs[metadata.UncleanElection], "false")
	}
	if metadata.IsCoordinatorTopic(name) { // The run tests the replicas that the file has.
		maps.Copy(configs, map[string]string{"cleanup.policy": "compact", metadata.AutoReplication: "false"})
	}
	p.File.Topics = append(p.File.Topics, clusterfile.Topic{Name: name, Configs: configs})
	return &p.File.Topics[len(p.File.Topics)-1]
}
