package shape_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/shape/analysis"
	"github.com/highwater-log/highwater/sim/shape/remedy"
	"github.com/highwater-log/highwater/sim/shape/report"
)

// model is a cluster that is judged by trying every placement, every set of in-sync replicas and every failure. It
// shares no code with the sweep, which gets it as text.
type model struct {
	racks           map[int]string // by node ID
	brokers, voters set
	disks           int
	kafka           bool
	static, stored  int // min.insync.replicas; stored may be 0
	topics          map[string]*modelTopic
	expected        []string // the failures that a rule names
}

type modelTopic struct {
	replicas         int
	placement        []set // replaces replicas
	minISR           int   // 0 for the cluster's
	acks             string
	unclean, flushes bool
	implicit         bool // The file does not list it.
	mayLose          bool
}

// set has a bit for each node ID.
type set uint

func (s set) size() int { return bits.OnesCount(uint(s)) }

func (s set) ids() (ids []int) {
	for ; s != 0; s &= s - 1 {
		ids = append(ids, bits.TrailingZeros(uint(s)))
	}
	return ids
}

func (s set) subsets() (all []set) {
	for sub := s; sub != 0; sub = (sub - 1) & s {
		all = append(all, sub)
	}
	return all
}

func (s set) String() string { return strings.ReplaceAll(fmt.Sprint(s.ids()), " ", ", ") }

func drawSet(t *rapid.T, from set, size int) (s set) {
	for _, id := range rapid.Permutation(from.ids()).Draw(t, "nodes")[:min(size, from.size())] {
		s |= 1 << id
	}
	return s
}

func drawModel(t *rapid.T) *model {
	pick := func(label string, values ...int) int { return rapid.SampledFrom(values).Draw(t, label) }
	m := &model{
		racks: map[int]string{}, topics: map[string]*modelTopic{}, disks: pick("disks", 1, 1, 2, 3),
		kafka: pick("kafka", 0, 0, 1) == 1, static: pick("static", 2, 1, 3), stored: pick("stored", 0, 2, 1, 3),
	}
	brokers, racks := pick("brokers", 5, 4, 3, 6, 7, 2, 1), pick("racks", 3, 4, 0, 2, 1)
	var nodes set
	for id := range brokers + pick("controllers", 0, 3, 1, 2) {
		nodes |= 1 << id
		m.racks[id] = ""
		if id < racks {
			m.racks[id] = fmt.Sprint("r", id)
		} else if racks > 0 {
			m.racks[id] = fmt.Sprint("r", rapid.IntRange(0, racks-1).Draw(t, "rack"))
		}
	}
	m.brokers, m.voters = 1<<brokers-1, nodes&0b111
	if pick("other voters", 0, 1) == 1 {
		m.voters = drawSet(t, nodes, pick("voters", 3, 5, 1, 2, 4))
	}
	for _, name := range []string{"__consumer_offsets", "__transaction_state", "a", "b", "c"} {
		topic := &modelTopic{replicas: min(brokers, pick("replicas", 3, 4, 5, 2, 1)), acks: "all"}
		m.topics[name] = topic
		topic.implicit = name == "__consumer_offsets" && pick("implicit", 1, 0) == 1
		if topic.implicit {
			continue
		}
		for range pick("placed partitions", 0, 1, 3) {
			topic.placement = append(topic.placement, drawSet(t, m.brokers, topic.replicas+pick("extra", 0, 0, 1)))
		}
		topic.minISR, topic.flushes = pick("min ISR", 0, 2, 1, 3, 4), pick("flushes", 0, 1) == 1
		if name[0] != '_' {
			topic.acks = rapid.SampledFrom([]string{"all", "all", "1", "0"}).Draw(t, "acks")
			topic.unclean, topic.mayLose = pick("unclean", 0, 0, 1) == 1, pick("may lose", 0, 0, 1) == 1
		}
	}
	for _, kind := range []string{"split", "power", "restart"} {
		if pick(kind, 1, 0) == 1 && m.failures(kind) != nil {
			m.expected = append(m.expected, kind)
		}
	}
	return m
}

func (m *model) String() string {
	var brokers, controllers, topics, rules string
	for _, id := range slices.Sorted(maps.Keys(m.racks)) {
		line := fmt.Sprintf("- {id: %d, rack: %q, disks: %d}\n", id, m.racks[id], m.disks)
		if m.brokers>>id&1 == 1 {
			brokers += line
		} else {
			controllers += line
		}
	}
	for _, kind := range m.expected {
		rules += fmt.Sprintf("- {no_loss: [%s], max_stall: {%[1]s: 20s}}\n", kind)
	}
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		t := m.topics[name]
		rules += fmt.Sprintf("- {topics: %s, acks: %s%s}\n", name, t.acks, when(t.mayLose, ", no_loss: []"))
		shape := fmt.Sprint("replicas: ", t.replicas)
		if t.placement != nil {
			shape = "placement: " + strings.ReplaceAll(fmt.Sprint(t.placement), "] [", "], [")
		}
		topics += when(!t.implicit, fmt.Sprintf("  %s: {%s, configs: {%s%s%s}}\n", name, shape,
			when(t.unclean, "unclean.leader.election.enable: true, "), when(t.flushes, "flush.messages: 1, "),
			when(t.minISR > 0, fmt.Sprint("min.insync.replicas: ", t.minISR))))
	}
	return when(m.kafka, "origin: kafka\n") +
		when(m.stored > 0, fmt.Sprintf("dynamic_configs: {min.insync.replicas: %d}\n", m.stored)) +
		fmt.Sprintf("configs: {min.insync.replicas: %d, offsets.topic.replication.factor: %d}\n", m.static,
			m.topics["__consumer_offsets"].replicas) +
		fmt.Sprintf("brokers:\n%scontrollers:\n%svoters: %s\ntopics:\n%sexpect:\n%s", brokers, controllers, m.voters,
			topics, rules)
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func (m *model) rackSets() []set {
	racks := map[string]set{}
	for id, rack := range m.racks {
		racks[rack] |= 1 << id
	}
	return slices.Collect(maps.Values(racks))
}

// failures returns the sets of nodes that can fail together.
func (m *model) failures(kind string) (sets []set) {
	if kind == "power" {
		return []set{^set(0)}
	}
	if racks := m.rackSets(); len(racks) > 1 && (kind == "rack" || kind == "split") {
		sets = racks
	}
	for id := range m.racks {
		if kind != "rack" && (kind != "split" || len(m.racks) > 1) {
			sets = append(sets, 1<<id)
		}
	}
	return sets
}

// placements returns the given ones, or all in which no replica could move to a rack that has two fewer.
func (m *model) placements(t *modelTopic) []set {
	if t.placement != nil {
		return t.placement
	}
	racks := m.rackSets()
	return slices.DeleteFunc(m.brokers.subsets(), func(s set) bool {
		for _, from := range racks {
			for _, to := range racks {
				if (s&from).size() > (s&to).size()+1 && to&m.brokers&^s != 0 {
					return true
				}
			}
		}
		return s.size() != t.replicas
	})
}

// predict returns whether a kind of failure can lose records of a topic, or stall it. t is nil for the quorum. Unless
// anyLag is set, several replicas lag only if a write needs no follower.
func (m *model) predict(t *modelTopic, kind string, anyLag bool) (loses, stalls bool) {
	destroys := kind == "disk" || kind == "rack"
	for _, failed := range m.failures(kind) {
		down, up := (m.voters & failed).size(), (m.voters &^ failed).size()
		stalls = stalls || up <= down
		loses = loses || destroys && up < down
		if t == nil {
			continue
		}
		for _, replicas := range m.placements(t) {
			needed := min(cmp.Or(t.minISR, m.stored, m.static), replicas.size())
			stalls = stalls || (replicas&^failed).size() < needed
			forgets := destroys || m.kafka && !t.flushes && (kind == "power" || kind == "broker")
			for _, copies := range (replicas & failed).subsets() { // all that have some record
				behind := (replicas &^ copies).size()
				committed := copies.size() >= needed && (anyLag || behind <= 1 || needed == 1)
				loses = loses || t.acks == "0" || t.acks == "1" && behind > 0 && (kind != "restart" || m.kafka) ||
					committed && (forgets || t.unclean && behind > 0)
			}
		}
	}
	return loses, stalls && kind != "power"
}

func (m *model) misses(t *modelTopic, kind string) bool {
	loses, stalls := m.predict(t, kind, false)
	expected := slices.Contains(append([]string{"broker", "disk", "rack"}, m.expected...), kind)
	return expected && (stalls || loses && (t == nil || !t.mayLose))
}

var numberPattern = regexp.MustCompile(`\b\d+\b`)

// follow does what the text of a step says, as an operator would.
func (m *model) follow(t *rapid.T, step remedy.Step) {
	says := func(phrase string) bool { return strings.Contains(step.Text, phrase) }
	var n []int
	for _, digits := range numberPattern.FindAllString(step.Text, -1) {
		number, _ := strconv.Atoi(digits)
		n = append(n, number)
	}
	switch {
	case says("Add "):
		_, rack, _ := strings.Cut(step.Text, " in ")
		m.racks[n[0]] = strings.TrimPrefix(rack, "rack ")
		if says("Add broker") {
			m.brokers |= 1 << n[0]
		}
	case says("the voters"):
		m.voters = 1<<n[0] | 1<<n[1] | 1<<n[2]
	case says("cluster config set"):
		m.stored = n[0]
	case step.Topics == nil:
		t.Fatalf("the step %q is unknown", step.Text)
	}
	for _, name := range step.Topics {
		topic := m.topics[name]
		topic.implicit = false
		switch {
		case says("cluster reassign"), says("replication.factor="):
			topic.replicas, topic.placement = n[0], nil
		case says("min.insync.replicas="):
			topic.minISR = n[0]
		case says("unclean.leader.election.enable=false"):
			topic.unclean = false
		case says("flush.messages=1"):
			topic.flushes = true
		case says("acks=all"):
			topic.acks = "all"
		default:
			t.Fatalf("the step %q is unknown", step.Text)
		}
	}
}

// check compares the report of m, before any seed, with the model. Seeds can only make a verdict worse.
func (m *model) check(t *rapid.T) *report.Report {
	r, text := sweep(parse(t, m.String()), 1, 0, false)
	for _, kind := range []string{"broker", "disk", "rack", "split", "power", "restart"} {
		if m.failures(kind) == nil {
			continue
		}
		for _, name := range append(slices.Sorted(maps.Keys(m.topics)), "__cluster_metadata") {
			got := cell(t, r, kind, name)
			loses, stalls := m.predict(m.topics[name], kind, false)
			missed := m.misses(m.topics[name], kind)
			// In a split without a quorum, the analysis also expects unclean elections on the other side.
			if kind == "split" && stalls && m.topics[name] != nil && m.topics[name].unclean {
				loses = loses || got.Loses
			}
			if got.Loses != loses || got.Lasting != stalls || (got.Verdict == report.Missed) != missed {
				t.Fatalf("%s: got %+v, want loss %t, stall %t, missed %t:\n%s\n%s", kind, got, loses, stalls, missed, m,
					text)
			}
			if possible, _ := m.predict(m.topics[name], kind, true); !loses && got.LosesIfLagging != possible {
				t.Fatalf("%s: got %+v, want loss with lagging replicas %t:\n%s", kind, got, possible, m)
			}
		}
	}
	return r
}

// followRemedy changes m as the report says, after which it must miss nothing.
func (m *model) followRemedy(t *rapid.T, r *report.Report) {
	if r.Verdict != report.Missed {
		return
	}
	before := m.String()
	for _, step := range r.Remedy.Steps {
		m.follow(t, step)
	}
	if m.check(t).Verdict == report.Missed {
		t.Fatalf("the remedy %+v does not help:\n%s\nbecame\n%s", r.Remedy, before, m)
	}
	for _, f := range r.Findings {
		if f.Missed && f.Causes[0].Remedy == "" {
			t.Fatalf("%+v has no remedy:\n%s", f, before)
		}
	}
}

// setFlag changes a flag until the end of the test.
func setFlag(t *testing.T, name string, value int) {
	before := flag.Lookup(name).Value.String()
	t.Cleanup(func() { _ = flag.Set(name, before) }) // The flag has had this value.
	if err := flag.Set(name, strconv.Itoa(value)); err != nil {
		t.Fatal(err)
	}
}

// checkFiles checks a property for a number of generated files. They are new in each run only at the nightly size, so
// that a rare bug in the broker does not fail an unrelated change. -rapid.seed chooses others.
func checkFiles(t *testing.T, files int, property func(*rapid.T, *model)) {
	if testing.Short() { // rapid then runs a fifth of its checks.
		files *= 5
	}
	setFlag(t, "rapid.checks", files)
	if !testsize.AtLeast(testsize.Nightly) && flag.Lookup("rapid.seed").Value.String() == "0" {
		setFlag(t, "rapid.seed", 1)
	}
	rapid.Check(t, func(t *rapid.T) { property(t, drawModel(t)) })
}

func TestVerdictsAndRemedies_MatchTheModel(t *testing.T) {
	checkFiles(t, testsize.Pick(40, 200, 5000), func(t *rapid.T, m *model) { m.followRemedy(t, m.check(t)) })
}

// An aimed or a random seed agrees with the analysis, and one of the remedied file misses nothing.
func TestSeeds_AgreeWithTheAnalysis(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates many clusters")
	checkFiles(t, testsize.Pick(5, 30, 1000), func(t *rapid.T, m *model) {
		for _, remedied := range []bool{false, true} {
			f := parse(t, m.String())
			seed := 1 + rand.Mix2(rapid.Uint64().Draw(t, "seed"), 1)%uint64(2*len(analysis.New(f).Cases))
			r, text := sweep(f, seed, seed, false)
			if len(r.Bugs)+len(r.Unknown) > 0 || remedied && r.Verdict == report.Missed {
				t.Fatalf("seed %d fails:\n%s\n%s", seed, m, text)
			}
			m.followRemedy(t, m.check(t))
		}
	})
}
