package analysis

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// CoordinatorTopics is indexed by the key type of FindCoordinator.
var CoordinatorTopics = []string{metadata.OffsetsTopic, metadata.TransactionsTopic}

// Topic is a topic with the values in effect. The metadata quorum is the topic metadata.LogName, without replicas.
type Topic struct {
	clusterfile.Topic // Replicas is 0 only with a Placement, and for the quorum.

	Settings Settings
	Expect   clusterfile.Expectation
	Listed   bool // The file has it. Otherwise the brokers create it on demand.
	// DefaultReplicas means that Replicas is a default of the cluster, on which all voters agree.
	DefaultReplicas bool
}

// Settings are all that decides what a failure does to a partition, besides its replicas.
type Settings struct {
	Internal string // the name of an internal topic, or else ""
	Acks     string
	// MinISRLow and MinISRHigh bound min.insync.replicas over the nodes. They may exceed the replication factor.
	MinISRLow, MinISRHigh int
	Unclean               bool // Some voter would hold an unclean election.
	Unflushed             bool // Some broker acknowledges records from the page cache.
}

// DecisiveConfigs are the topic configs from which Settings derive.
var DecisiveConfigs = []string{metadata.MinInsyncReplicas, metadata.UncleanElection, clusterfile.FlushMessages}

func (a *Analysis) addTopics() {
	f := a.File
	for _, t := range f.Topics {
		a.Topics = append(a.Topics, &Topic{Topic: t, Listed: true})
	}
	for _, name := range CoordinatorTopics {
		if slices.ContainsFunc(f.Topics, func(t clusterfile.Topic) bool { return t.Name == name }) {
			continue
		}
		t := clusterfile.Topic{Name: name, Partitions: len(f.Brokers()), Configs: map[string]string{}}
		if name == metadata.TransactionsTopic {
			if minISR, _ := a.controllerValue(clusterfile.TransactionMinISR, 0); minISR > 0 {
				t.Configs[metadata.MinInsyncReplicas] = fmt.Sprint(minISR)
			}
		}
		a.Topics = append(a.Topics, &Topic{Topic: t})
	}
	for _, t := range a.Topics {
		if t.Placement == nil && t.Replicas == 0 {
			a.setDefaultReplicas(t)
		}
	}
	a.Topics = append(a.Topics, &Topic{Topic: clusterfile.Topic{Name: metadata.LogName}})
	slices.SortFunc(a.Topics, func(s, t *Topic) int { return cmp.Compare(s.Name, t.Name) })
	for _, t := range a.Topics {
		t.Expect = f.Expectation(t.Name)
		t.Settings = a.resolve(t)
	}
}

// ReplicasKey returns the broker config that has the default replication factor of a topic.
func ReplicasKey(topic string) string {
	if metadata.IsCoordinatorTopic(topic) {
		return metadata.TopicConfigPrefix(topic) + metadata.SuffixReplicationFactor
	}
	return metadata.DefaultReplicas
}

func (a *Analysis) setDefaultReplicas(t *Topic) {
	key, brokers := ReplicasKey(t.Name), len(a.File.Brokers())
	t.Replicas, t.DefaultReplicas = a.controllerValue(key, metadata.New(event.UUID{}).InternalReplicas(brokers))
	if t.Replicas > brokers {
		a.addGap("", "the brokers are too few to create %s with %d replicas: lower %s", t.Name, t.Replicas, key)
		t.Replicas, t.DefaultReplicas = brokers, false
	}
}

// controllerValue returns the lowest value that a voter has for a config with which the controller creates topics.
// unset replaces the value 0.
func (a *Analysis) controllerValue(key string, unset int) (lowest int, agreed bool) {
	a.consulted[key] = true
	var values []int
	for node, n := range a.File.Nodes {
		if n.Voter {
			values = append(values, cmp.Or(int(a.settings[node].Int32(key)), unset))
		}
	}
	lowest = slices.Min(values)
	if slices.Max(values) != lowest {
		a.addGap("", "the voters disagree about %s, so a topic depends on which creates it: give all one value", key)
		return lowest, false
	}
	return lowest, true
}

// resolve returns the settings of t. The value of a topic replaces that of a node.
func (a *Analysis) resolve(t *Topic) Settings {
	s := Settings{Acks: t.Expect.Acks, MinISRLow: math.MaxInt}
	if metadata.InternalTopic(t.Name) {
		s.Internal, s.Acks = t.Name, clusterfile.AcksAll
	}
	if t.Name == metadata.LogName {
		return Settings{Internal: s.Internal, Acks: s.Acks}
	}
	var own []event.ConfigEntry
	for _, key := range DecisiveConfigs {
		if value, set := t.Configs[key]; set {
			own = append(own, event.ConfigEntry{Key: key, Value: value})
		}
	}
	key := fmt.Sprint(s, own)
	if known, ok := a.resolved[key]; ok {
		return known
	}
	for node, n := range a.File.Nodes {
		at := a.settings[node]
		minISR := int(at.Limits(own).MinInsyncReplicas)
		s.MinISRLow, s.MinISRHigh = min(s.MinISRLow, minISR), max(s.MinISRHigh, minISR)
		unclean := at.AllowsUncleanElection(metadata.New(event.UUID{}), &metadata.Topic{Name: t.Name})
		if a.File.Origin == clusterfile.Kafka { // Kafka makes no exception for internal topics.
			unclean = at.Bool(metadata.UncleanElection)
			flush := cmp.Or(t.Configs[clusterfile.FlushMessages], at.String(clusterfile.BrokerFlushMessages))
			s.Unflushed = s.Unflushed || !n.Dedicated && flush != "1"
		}
		s.Unclean = s.Unclean || n.Voter && unclean
	}
	if value, set := t.Configs[metadata.UncleanElection]; set {
		s.Unclean = value == "true"
	}
	a.resolved[key] = s
	return s
}

// UnusedConfig is a config that is set, but has no effect on the verdict.
type UnusedConfig struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// Unused returns the configs of the file and of the properties that have no effect, sorted by reason and key.
func (a *Analysis) Unused() []UnusedConfig {
	f := a.File
	static, dynamic, ofTopics := map[string]string{}, map[string]string{}, map[string]string{}
	maps.Copy(static, f.Configs)
	maps.Copy(dynamic, f.Dynamic)
	for _, n := range f.Nodes {
		maps.Copy(static, n.Configs)
		maps.Copy(dynamic, n.Dynamic)
	}
	for _, t := range f.Topics {
		maps.Copy(ofTopics, t.Configs)
	}
	unused := []UnusedConfig{}
	for _, key := range slices.AppendSeq(slices.Clone(f.Properties), maps.Keys(static)) {
		unused = append(unused, UnusedConfig{key, cmp.Or(a.whyUnused(key), a.whyOverridden(key))})
	}
	for key := range dynamic {
		unused = append(unused, UnusedConfig{key, a.whyUnused(key)})
	}
	for key := range ofTopics {
		if key == clusterfile.FlushMessages && f.Origin != clusterfile.Kafka {
			unused = append(unused, UnusedConfig{key, alwaysFlushes})
		} else if !slices.Contains(DecisiveConfigs, key) {
			unused = append(unused, UnusedConfig{key, "the sweep does not apply these topic configs"})
		}
	}
	slices.SortFunc(unused, func(u, v UnusedConfig) int {
		return cmp.Or(cmp.Compare(u.Reason, v.Reason), cmp.Compare(u.Key, v.Key))
	})
	return slices.DeleteFunc(slices.Compact(unused), func(u UnusedConfig) bool { return u.Reason == "" })
}

const alwaysFlushes = "Highwater flushes every record, and the file does not say origin: kafka"

// whyUnused returns why a broker config has no effect from any source, or "".
func (a *Analysis) whyUnused(key string) string {
	switch key {
	case metadata.DefaultReplicas, clusterfile.OffsetsReplicas, clusterfile.TransactionReplicas,
		clusterfile.TransactionMinISR:
		if !a.consulted[key] {
			return "the sweep takes the topics as the file lists them, and creates none with these defaults"
		}
	case metadata.MinInsyncReplicas:
		inherits := func(t *Topic) bool { return t.Name != metadata.LogName && t.Configs[key] == "" }
		if !slices.ContainsFunc(a.Topics, inherits) {
			return "every topic has its own value"
		}
	case clusterfile.BrokerFlushMessages:
		if a.File.Origin != clusterfile.Kafka {
			return alwaysFlushes
		}
	}
	if !a.File.Uses(key) {
		return "the sweep does not apply these broker configs"
	}
	return ""
}

// whyOverridden returns which stored value takes precedence over a static broker config, or "".
func (a *Analysis) whyOverridden(key string) string {
	const remedy = ", which takes precedence: change it with highwater cluster config set, and in dynamic_configs"
	if value, set := a.File.Dynamic[key]; set {
		return "the cluster stores the value " + value + remedy
	}
	for _, n := range a.File.Nodes {
		if value, set := n.Dynamic[key]; set {
			return fmt.Sprintf("the cluster stores the value %s for node %d%s", value, n.ID, remedy)
		}
	}
	return ""
}
