package clusterfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/textfile"
)

// Limits on a file.
const (
	maxFileBytes       = 16 << 20
	maxNodes           = 100
	maxTotalPartitions = 1_000_000
	maxPartitions      = 100_000 // of one topic
	maxStall           = 10 * time.Minute
)

// Load reads a cluster file. properties, unless it is "", names a configuration file of Highwater or Kafka, whose
// decisive keys replace the static configs of all nodes. For mistakes in the content of the files, the error is a
// config.Problems.
func Load(name, properties string) (*File, error) {
	data, err := textfile.Read(name, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("cluster file: %w", err)
	}
	var overrides []config.Setting
	if properties != "" {
		overrides, err = config.ReadProperties(properties)
		if err != nil {
			return nil, err
		}
	}
	return Parse(name, data, overrides)
}

// Parse is Load for the content of a file, and the settings of a properties file.
func Parse(name string, data []byte, overrides []config.Setting) (*File, error) {
	root, err := parseDocument(name, data)
	if err != nil {
		return nil, err
	}
	p := &parser{decoder: decoder{name: name}, settings: map[int32][]config.Setting{}}
	p.parse(root, overrides)
	if len(p.problems) > 0 {
		return nil, p.problems
	}
	return &p.file, nil
}

// parseDocument returns the only document of a file. That of an empty file is absent.
func parseDocument(name string, data []byte) (value, error) {
	var document, second yaml.Node
	in := yaml.NewDecoder(bytes.NewReader(data))
	err := in.Decode(&document)
	if errors.Is(err, io.EOF) {
		return value{line: 1}, nil
	}
	if err == nil {
		err = in.Decode(&second)
	}
	if err == nil {
		err = fmt.Errorf("line %d: a second document begins: remove the ---", second.Line)
	}
	if !errors.Is(err, io.EOF) {
		message := strings.TrimPrefix(err.Error(), "yaml: ") + pastingHint(data)
		return value{}, config.Problems{{Where: name, Message: message}}
	}
	return value{node: document.Content[0], line: 1}, nil
}

// pastingHint names a likely cause of a syntax error, of which the library reports only the effect.
func pastingHint(data []byte) string {
	for i, line := range strings.Split(string(data), "\n") {
		switch text := strings.TrimLeft(line, " "); {
		case strings.HasPrefix(text, "\t"):
			return fmt.Sprintf(". Line %d is indented with a tab: use spaces", i+1)
		case strings.HasPrefix(text, "```"):
			return fmt.Sprintf(". Line %d is a Markdown fence: remove it", i+1)
		case strings.Contains(text, "\u00a0"):
			return fmt.Sprintf(". Line %d has a no-break space: type it again", i+1)
		}
	}
	return ""
}

const (
	missingBrokers = "the file has no brokers: give their number, as in brokers: 3, or list them"
	tooManyNodes   = "the file has more than %d nodes, which is the most that can be simulated"
)

// parser builds a File.
type parser struct {
	decoder
	file     File
	settings map[int32][]config.Setting // those of single nodes, by ID
}

func (p *parser) parse(root value, overrides []config.Setting) {
	top := p.fields(root,
		"brokers", "controllers", "voters", "configs", "topics", "expect", "dynamic_configs", "origin", "incomplete",
		"acls", "quotas") // The last two are for ParseResources.
	if origin := top["origin"]; origin.isSet() {
		p.file.Origin = oneOf(&p.decoder, origin, p.text(origin), Highwater, Kafka)
	}
	for _, item := range p.list(top["incomplete"], "what the file lacks") {
		p.file.Incomplete = append(p.file.Incomplete, p.text(item))
	}
	p.parseNodes(top["brokers"], false)
	if len(p.file.Nodes) == 0 {
		p.failf(value{key: "brokers", line: max(1, top["brokers"].line)}, missingBrokers)
		return
	}
	p.parseNodes(top["controllers"], true)
	p.parseVoters(top["voters"])
	var shared []config.Setting
	p.file.Configs, shared = p.parseBrokerConfigs(top["configs"])
	p.file.Dynamic = p.parseStoredConfigs(top["dynamic_configs"], ParseDynamicConfig)
	overrides = p.applyProperties(overrides)
	for i := range p.file.Nodes {
		n := &p.file.Nodes[i]
		p.resolveConfigs(n, slices.Concat(shared, p.settings[n.ID], overrides))
	}
	metricNames, partitions := map[string]string{}, 0
	for _, e := range p.entries(top["topics"], "topic names to their settings") {
		metricName := strings.ReplaceAll(e.name, ".", "_")
		if other, taken := metricNames[metricName]; taken {
			p.failf(e.value, "the name collides with %s, because '.' and '_' count as equal: rename one", other)
		}
		metricNames[metricName] = e.name
		t := p.parseTopic(e)
		p.file.Topics = append(p.file.Topics, t)
		partitions += t.Partitions
		if partitions > maxTotalPartitions {
			p.failf(e.value, "the topics have more than %d partitions in total: remove some", maxTotalPartitions)
			return
		}
	}
	slices.SortFunc(p.file.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	for _, item := range p.list(top["expect"], "rules") {
		p.file.Rules = append(p.file.Rules, p.parseRule(item))
	}
}

// parseNodes adds a list of nodes, or a number of them with the next IDs.
func (p *parser) parseNodes(v value, dedicated bool) {
	f, first := &p.file, len(p.file.Nodes)
	if v.isScalar() && v.node.Tag != "!!null" {
		id := int32(0)
		count := p.number(v, 1, maxNodes, 0)
		if first+count > maxNodes {
			p.failf(v, tooManyNodes, maxNodes)
			return
		}
		for range count {
			for id++; f.Index(id) >= 0; {
				id++
			}
			f.Nodes = append(f.Nodes, Node{ID: id, Dedicated: dedicated, Disks: 1})
		}
		return
	}
	for _, item := range p.list(v, "nodes, or their number") {
		if len(f.Nodes) == maxNodes {
			p.failf(item, tooManyNodes, maxNodes)
			break
		}
		fields := p.fields(item, "id", "rack", "disks", "configs", "dynamic_configs")
		n := Node{
			ID: int32(p.number(fields["id"], 0, math.MaxInt32, -1)), Rack: p.text(fields["rack"]), Dedicated: dedicated,
			Disks: p.number(fields["disks"], 1, broker.MaxShards, 1),
		}
		if n.ID < 0 {
			p.failf(item, "the node has no id: write it as {id: 1, rack: a}")
		} else if f.Index(n.ID) >= 0 {
			p.failf(fields["id"], "another node has the ID %d: give each its own", n.ID)
		}
		n.Configs, p.settings[n.ID] = p.parseBrokerConfigs(fields["configs"])
		n.Dynamic = p.parseStoredConfigs(fields["dynamic_configs"], ParseDynamicConfig)
		f.Nodes = append(f.Nodes, n)
	}
	slices.SortFunc(f.Nodes[first:], func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
}

// parseVoters marks the voters. By default they are the dedicated controllers, or else the first three brokers.
func (p *parser) parseVoters(v value) {
	nodes, brokers := p.file.Nodes, len(p.file.Brokers())
	if !v.isSet() {
		for i := range nodes {
			nodes[i].Voter = nodes[i].Dedicated || brokers == len(nodes) && i < 3
		}
		return
	}
	for _, id := range p.parseIDs(v, nodes, "node") {
		nodes[p.file.Index(id)].Voter = true
	}
}

// parseIDs returns a list of different IDs, each of which is that of one of nodes.
func (p *parser) parseIDs(v value, nodes []Node, noun string) (ids []int32) {
	items := p.list(v, noun+" IDs, such as [1, 2, 3]")
	if len(items) == 0 && (v.node.Kind == yaml.SequenceNode || v.node.Tag == "!!null") {
		p.failf(v, "the list is empty: name at least one of the %ss %s", noun, formatIDs(idsOf(nodes)))
	}
	for _, item := range items {
		switch id := int32(p.number(item, 0, math.MaxInt32, 0)); {
		case !slices.ContainsFunc(nodes, func(n Node) bool { return n.ID == id }):
			p.failf(item, "there is no %s %s: the IDs are %s", noun, p.text(item), formatIDs(idsOf(nodes)))
		case slices.Contains(ids, id):
			p.failf(item, "%s %d is listed twice", noun, id)
		default:
			ids = append(ids, id)
		}
	}
	return ids
}

func idsOf(nodes []Node) (ids []int32) {
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// topicFields checks the name and the keys of a topic.
func (p *parser) topicFields(e entry) map[string]value {
	if reason := metadata.BadTopicName(e.name); reason != "" {
		p.failf(e.value, "the topic name is illegal: %s", reason)
	} else if e.name == metadata.LogName {
		p.failf(e.value, "the metadata log is not a topic: set voters instead")
	}
	fields := p.fields(e.value, "partitions", "replicas", "placement", "configs")
	if fields["placement"].isSet() && (fields["partitions"].isSet() || fields["replicas"].isSet()) {
		p.failf(fields["placement"], "the topic also has partitions or replicas: keep either those or the placement")
	}
	return fields
}

func (p *parser) parseTopic(e entry) Topic {
	fields, brokers := p.topicFields(e), p.file.Brokers()
	t := Topic{
		Name: e.name, Partitions: p.number(fields["partitions"], 1, maxPartitions, 1),
		Replicas: p.number(fields["replicas"], 1, len(brokers), 0),
		Configs:  p.parseStoredConfigs(fields["configs"], ParseTopicConfig),
	}
	if placement := fields["placement"]; placement.isSet() {
		for _, item := range p.list(placement, "replica lists, one for each partition") {
			t.Placement = append(t.Placement, p.parseIDs(item, brokers, "broker"))
		}
		t.Partitions = len(t.Placement)
		if t.Partitions == 0 {
			p.failf(placement, "expected a replica list for each partition, such as [[1, 2, 3], [2, 3, 1]]")
		}
	} else if byDefault := p.defaultReplicas(); t.Replicas == 0 && byDefault > len(brokers) {
		p.failf(e.value, "%s is %d, which exceeds the number of brokers: lower it, or set replicas from 1 to %d",
			metadata.DefaultReplicas, byDefault, len(brokers))
	}
	return t
}

// defaultReplicas returns the largest default.replication.factor that a node sets, or 0.
func (p *parser) defaultReplicas() (most int) {
	for _, n := range p.file.Nodes {
		for _, e := range n.Core {
			if e.Key == metadata.DefaultReplicas {
				replicas, _ := strconv.Atoi(e.Value) // config.Load has validated it.
				most = max(most, replicas)
			}
		}
	}
	return most
}

func (p *parser) parseRule(v value) (r Rule) {
	fields := p.fields(v, "topics", "acks", "no_loss", "max_stall")
	if topics := fields["topics"]; topics.isSet() {
		r.Topics = p.parsePatterns(topics)
	}
	if acks := fields["acks"]; p.text(acks) == "-1" { // Kafka's other name for it
		r.Acks = AcksAll
	} else if acks.isSet() {
		r.Acks = oneOf(&p.decoder, acks, p.text(acks), AcksAll, AcksLeader, AcksNone)
	}
	if noLoss := fields["no_loss"]; noLoss.isSet() {
		r.NoLoss = []Failure{}
		if noLoss.node.Tag == "!!null" { // A forgotten value must not turn the check off.
			p.failf(noLoss, "the value is missing: list failures, such as [broker, disk], or write [] for none")
		}
	}
	for _, item := range p.list(fields["no_loss"], "failures, such as [broker, disk]") {
		r.NoLoss = append(r.NoLoss, p.parseFailure(item, p.text(item)))
	}
	switch stall := fields["max_stall"]; {
	case stall.isScalar():
		r.MaxStall = p.file.stallLimits(p.parseStall(stall))
	case stall.isSet():
		r.MaxStall = map[Failure]time.Duration{}
		for _, e := range p.entries(stall, "failures to durations, or one duration") {
			r.MaxStall[p.parseFailure(e.value, e.name)] = p.parseStall(e.value)
		}
	}
	return r
}

// parsePatterns returns a list of patterns. One that matches no topic is a mistake, because it would test nothing.
func (p *parser) parsePatterns(v value) (patterns []string) {
	names := []string{metadata.OffsetsTopic, metadata.TransactionsTopic, metadata.LogName}
	for _, t := range p.file.Topics {
		names = append(names, t.Name)
	}
	items := []value{v}
	if !v.isScalar() {
		items = p.list(v, "topic names or patterns")
	}
	if len(items) == 0 {
		p.failf(v, "the list is empty: name a topic, or remove the key to select all")
	}
	for _, item := range items {
		pattern := p.text(item)
		if !slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) }) {
			p.failf(item, "%q matches no topic of the file%s", pattern, config.DidYouMean(pattern, names))
		}
		patterns = append(patterns, pattern)
	}
	return patterns
}

func (p *parser) parseFailure(v value, text string) Failure {
	kind := oneOf(&p.decoder, v, text, Failures()...)
	switch {
	case p.file.CanHave(kind):
	case kind == Rack:
		p.failf(v, "the cluster has fewer than two racks: give each node its rack, or expect power instead")
	default:
		p.failf(v, "a cluster of one node cannot be split: remove %s", kind)
	}
	return kind
}

func (p *parser) parseStall(v value) time.Duration {
	limit, err := time.ParseDuration(p.text(v))
	if err != nil || limit < 100*time.Millisecond || limit > maxStall {
		p.failf(v, "%q is not a duration from 100ms to 10m, such as 10s", p.text(v))
	}
	return limit
}
