package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// quietPeriod is the shortest that the commands accept.
const quietPeriod = time.Second

type phase int

const (
	running phase = iota
	paused
	promoted // the target is the primary, and the source still accepts writes
)

// mirror is the latest mirror between the two clusters.
type mirror struct {
	name           string
	source, target *site
	phase          phase
	// replaced has the topics that may have different histories in the two clusters.
	replaced map[string]bool
}

// mirrorStatus is the output of the commands that show a mirror.
type mirrorStatus struct {
	Partitions []struct {
		Topic     string
		Partition int32
		End       int64 `json:"end_offset"`
		Final     bool
	}
}

// newMirror returns a mirror from the primary to s, and the arguments that create it.
func (m *machine) newMirror(s *site) (*mirror, string) {
	x := &mirror{name: fmt.Sprint("m", m.steps), source: m.primary, target: s, replaced: map[string]bool{}}
	return x, fmt.Sprintf("%s --source %s --topics %s --refresh 300ms --skip-deleted .*",
		x.name, m.primary.cluster.Bootstrap(), strings.Join(topicNames, "|"))
}

func (m *machine) createMirror(arguments) bool {
	if m.mirror != nil || len(m.primary.model.topics) == 0 {
		return false
	}
	x, definition := m.newMirror(m.startSite())
	m.require(m.run(x.target, "mirror create %s", definition))
	m.mirror = x
	m.awaitMirror()
	return true
}

// discardReplaced deletes the copies of deleted topics, as the mirror's status advises.
func (m *machine) discardReplaced() {
	for _, name := range slices.Sorted(maps.Keys(m.mirror.replaced)) {
		m.remove(m.mirror.target, name)
	}
	clear(m.mirror.replaced)
}

// awaitMirror requires that the standby comes to have the records of the primary.
func (m *machine) awaitMirror() {
	x := m.mirror
	m.discardReplaced()
	m.retry("see the mirror catch up", func(context.Context) error {
		copies := m.readTopics(x.target, topicNames...)
		for name, t := range m.readTopics(x.source, topicNames...) {
			for i, log := range t.logs {
				if copies[name] == nil || copies[name].logs[i].end != log.end {
					return fmt.Errorf("the copy of %s-%d does not end at offset %d", name, i, log.end)
				}
			}
		}
		return nil
	})
	m.expect(x.target, expectation{state: x.source.model, approximate: true, mayAdd: x.source.wasDeleted})
}

// wasDeleted reports whether a record lies before the start of its log. A copy may keep it for a while.
func (s *site) wasDeleted(r *record) bool {
	t := s.model.topics[r.topic]
	return t != nil && r.offset < t.logs[r.partition].start
}

func (m *machine) pauseOrResume(a arguments) bool {
	x := m.mirror
	if x == nil || x.phase == promoted || x.phase == paused && a.Variant >= 2 {
		return false
	}
	if x.phase == paused {
		m.discardReplaced()
		m.require(m.run(x.target, "mirror resume %s", x.name))
		x.phase = running
		m.awaitMirror()
		return true
	}
	m.awaitMirror()
	m.require(m.run(x.target, "mirror pause %s", x.name))
	x.phase = paused
	m.retry("see the mirror pause", func(ctx context.Context) error {
		target.Sleep(ctx, 300*time.Millisecond) // Each attempt starts a process.
		var status mirrorStatus
		m.decode(m.run(x.target, "mirror status %s", x.name), &status)
		for _, p := range status.Partitions {
			if !p.Final {
				return fmt.Errorf("%s-%d may still be copied", p.Topic, p.Partition)
			}
		}
		return nil
	})
	x.target.model = m.readState(x.target)
	return true
}

// promote is a planned promotion. The clients end their transactions and are idle, but keep running.
func (m *machine) promote(a arguments) bool {
	x := m.mirror
	if x == nil || x.phase == promoted || len(x.source.model.topics) == 0 {
		return false
	}
	if x.phase == paused {
		m.pauseOrResume(arguments{})
	}
	m.discardReplaced()
	for _, p := range slices.Concat(m.producers, x.source.producers) {
		if p.open != nil {
			m.commit(p)
		}
		if p.id != "" && (p.client == nil || p.last != x.source) {
			// A new incarnation aborts what an earlier one has left open.
			p.close()
			m.startProducer(p)
			client := p.client
			m.request(p, func(ctx context.Context) error {
				_, _, err := client.ProducerID(ctx)
				return err
			})
		}
	}
	m.checkPrimary()
	// A mirror without topics is not promoted, and it makes a deleted copy again only at its next refresh.
	m.retry("see the mirror have a topic", func(context.Context) error {
		if len(m.readTopics(x.target, topicNames...)) == 0 {
			return fmt.Errorf("the standby has none of %v", topicNames)
		}
		return nil
	})
	r := m.require(m.run(x.target, "mirror promote %s --quiet-period %s --wait %s", x.name, quietPeriod, timeout/2))
	want := &state{topics: x.source.model.topics, configs: m.readConfigs(x.target)}
	for key, value := range x.source.model.configs {
		if !strings.Contains(r.Stdout, key) { // A config that a note names need not be copied.
			want.configs[key] = value
		}
	}
	m.expect(x.target, expectation{state: want, mayAdd: x.source.wasDeleted})
	x.phase = promoted
	m.moveAddress(x.target)
	for _, p := range m.producers {
		p.mayFail = p.mayFail || p.id != "" // A transactional producer may have to initialize again.
	}
	// A cluster uses a topic ID only once, so a copy that was deleted and made again has another than its source.
	for _, name := range topicNames {
		if m.replaced[name] && m.readID(x.source, name) != m.readID(x.target, name) {
			m.allowErrors()
		}
	}
	return true
}

// promoteByForce must keep what the standby had, and what lies before the ends that it reports.
func (m *machine) promoteByForce(a arguments) bool {
	x := m.mirror
	if x == nil || x.phase == promoted {
		return false
	}
	if x.phase == running && len(x.replaced) > 0 {
		m.awaitMirror() // Otherwise the model cannot know which topic of a name the standby has.
	}
	var status mirrorStatus
	m.decode(m.require(m.runDuring(m.traffic(a), x.target, "mirror promote %s --force", x.name)), &status)
	had := x.target.model
	want := expectation{state: had, approximate: true}
	if x.phase == running {
		want.state, want.mayAdd = x.source.model, x.source.wasDeleted
		want.mayLack = func(r *record) bool {
			copied := had.has(r)
			for _, p := range status.Partitions {
				below := p.Topic == r.topic && p.Partition == r.partition && r.offset < p.End
				copied = copied || below && r.transaction == nil
			}
			return !copied
		}
	}
	m.expect(x.target, want)
	if slices.ContainsFunc(topicNames, func(name string) bool {
		return lacksRecords(x.target.model.topics[name], x.source.model.topics[name])
	}) {
		m.counts.add(promotionLost)
	}
	for _, name := range topicNames {
		if (x.source.model.topics[name] == nil) != (x.target.model.topics[name] == nil) {
			x.replaced[name] = true
		}
	}
	x.phase = promoted
	m.moveAddress(x.target)
	m.allowErrors()
	return true
}

// failbackPlan is the output of mirror failback.
type failbackPlan struct {
	Topics []struct {
		Name       string
		Partitions []struct {
			Divergence int64 `json:"divergence_offset"`
			End        int64 `json:"end_offset"`
			Records    int64 `json:"discarded_records"`
			Commits    int64 `json:"discarded_commits"`
			Expired    int64 `json:"expired_offsets"`
		}
	}
	Refused   []struct{ Topic, Reason string }
	Unmatched []string `json:"unmatched_topics"`
}

// compactedDivergence returns the point of divergence of each partition of the compacted topic.
func (plan failbackPlan) compactedDivergence() (offsets []int64) {
	for _, t := range plan.Topics {
		for _, p := range t.Partitions {
			if t.Name == compactedTopic {
				offsets = append(offsets, p.Divergence)
			}
		}
	}
	return offsets
}

// lists reports whether the plan announces the loss of a record of the given state.
func (plan failbackPlan) lists(r *record, s *state) bool {
	for _, t := range plan.Topics {
		if t.Name == r.topic {
			p, had := t.Partitions[r.partition], s.topics[r.topic]
			offset := had.records[r]
			return p.Records > 0 && p.Divergence <= offset && offset < p.End ||
				p.Commits > 0 && r.transaction != nil ||
				offset < had.logs[r.partition].start+p.Expired
		}
	}
	return false
}

// failBack makes the old source the standby. It must list every acknowledged record that it discards.
func (m *machine) failBack(a arguments) bool {
	if m.mirror == nil || m.mirror.phase != promoted || len(m.primary.model.topics) == 0 {
		return false
	}
	old := m.mirror.source
	m.removeMembers(old)
	m.expect(old, expectation{state: old.model})
	x, definition := m.newMirror(old)
	plans := m.runFailback(a, old, definition)
	for _, name := range topicNames {
		if old.model.topics[name] != nil && m.primary.model.topics[name] == nil {
			m.violate(honestExit, "the plan does not mention topic %s, which the promoted cluster lacks", name)
			m.remove(old, name)
		}
	}
	m.require(m.run(m.primary, "mirror delete %s", m.mirror.name))
	had := old.model
	m.mirror = x
	m.awaitMirror()

	listed := expectation{mayLack: func(r *record) bool {
		return slices.ContainsFunc(plans, func(plan failbackPlan) bool { return plan.lists(r, had) })
	}}
	for name, t := range had.topics {
		if missing := listed.missing(t, old.model.topics[name]); len(missing) > 0 {
			m.violate(recordsKept, "acknowledged records were discarded without being listed: %v", missing)
		}
		if lacksRecords(old.model.topics[name], t) {
			m.counts.add(failbackDiscarded)
		}
		m.replaced[name] = true
	}
	for _, p := range old.producers {
		p.mayFail = true
	}
	return true
}

// runFailback repeats the command, with the remedies that it asks for, until it succeeds. It returns the plans.
func (m *machine) runFailback(a arguments, old *site, definition string) (plans []failbackPlan) {
	// A forgotten producer wakes up at about the time when the command stops watching for one.
	wrote := false
	unexplained := "" // the last run, if it was refused although nothing was written
	forgotten := func(running context.Context) {
		target.Sleep(running, quietPeriod+time.Duration(a.Percent)*time.Millisecond)
		for pause := time.Millisecond; a.Busy && target.Sleep(running, pause); pause *= 2 {
			a.Busy = m.send(old.producers[0], a.Topic, a.Partition, 0)
			wrote = wrote || a.Busy
		}
	}
	for {
		r := m.runDuring(forgotten, old, "mirror failback %s --quiet-period %s --yes", definition, quietPeriod)
		if r.Code != exitFinding {
			m.require(r)
		}
		var plan failbackPlan
		m.decode(r, &plan)
		// The cleaner changes a log too. The next plan must then show that it has moved the point of divergence.
		if unexplained != "" && slices.Equal(plan.compactedDivergence(), plans[len(plans)-1].compactedDivergence()) {
			m.abandon(honestExit, "nothing was written or compacted, but %s", unexplained)
		}
		unexplained = ""
		plans = append(plans, plan)
		if r.Code == 0 {
			return plans
		}
		m.counts.add(failbackRefused)
		if !wrote && len(plan.Refused)+len(plan.Unmatched) == 0 {
			unexplained = r.String()
		}
		a.Busy, wrote = false, false
		for _, name := range plan.Unmatched {
			if lacksRecords(m.readTopics(old, name)[name], old.model.topics[name]) {
				m.violate(recordsKept, "topic %s was left out, but has lost records", name)
			}
			m.remove(old, name)
		}
		for _, refusal := range plan.Refused {
			if !m.mirror.replaced[refusal.Topic] {
				m.violate(honestExit, "topic %s was never replaced, but is refused: %s", refusal.Topic, refusal.Reason)
			}
			m.remove(old, refusal.Topic)
		}
	}
}
