package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
)

// subscribers returns, for each subscribed topic name, the indexes of its subscribers in members. known is false until
// each of their regular expressions has been matched once.
func (g *consumerGroup) subscribers(members []*consumerMember) (byTopic map[string][]int, known bool) {
	known = g.regexes.update(g.runtime, members)
	if !known {
		return nil, false
	}

	byTopic = map[string][]int{}
	visible := map[regexViewer][]string{}
	for i, m := range members {
		for _, name := range slices.Concat(m.topics, g.visibleMatches(m, visible)) {
			list := byTopic[name]
			alreadyListed := len(list) > 0 && list[len(list)-1] == i // by name, and now by expression
			if !alreadyListed {
				byTopic[name] = append(list, i)
			}
		}
	}
	return byTopic, true
}

// regexViewer is the key under which members with the same expression and principal share a result.
type regexViewer struct {
	regex  string
	client event.Identity
}

// visibleMatches returns the topics that match m's expression and that m may describe. After a coordinator change, m's
// principal is unknown until its next heartbeat, and it keeps the topics that it has.
func (g *consumerGroup) visibleMatches(m *consumerMember, cache map[regexViewer][]string) []string {
	matches := g.regexes.results[m.regex].topics
	if g.cfg.policy == nil || len(matches) == 0 {
		return matches
	}

	image := g.runtime.Image()
	if m.identity == nil {
		var kept []string
		for _, tp := range m.target {
			if topic := image.Topic(tp.Topic); topic != nil {
				kept = append(kept, topic.Name)
			}
		}
		return kept
	}

	key := regexViewer{m.regex, *m.identity}
	if cache[key] == nil {
		cache[key] = slices.DeleteFunc(slices.Clone(matches), func(name string) bool {
			return !g.cfg.policy.Operations(image, m.identity, event.ACLTopic, name).Has(event.ACLDescribe)
		})
	}
	return cache[key]
}

func (g *consumerGroup) subscriptions() (topics map[string]bool, known bool) {
	byTopic, known := g.subscribers(g.sortedMembers())
	topics = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		topics[name] = true
	}
	return topics, known
}

// resolveTopics returns the subscribed topics that exist, and their hash, once they are known.
func (g *consumerGroup) resolveTopics(members []*consumerMember) (topics []subscribedTopic, hash int64, known bool) {
	image := g.runtime.Image()
	byTopic, known := g.subscribers(members)
	g.imageOffset = image.Offset()
	g.regexes.changed = false

	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		topic := image.TopicNamed(name)
		if topic == nil {
			continue
		}
		topics = append(topics, subscribedTopic{id: topic.ID, partitions: topic.Count(), subscribers: byTopic[name]})
		hash = int64(rand.Mix3(uint64(hash), rand.Label(string(topic.ID[:])), uint64(topic.Count())))
	}
	return topics, hash, known
}

// refreshTopics starts a new epoch if a subscribed topic was created, deleted or extended since the last assignment.
func (g *consumerGroup) refreshTopics() {
	assignmentDue := g.epoch != g.assignmentEpoch
	mayHaveChanged := g.imageOffset != g.runtime.Image().Offset() || g.regexes.changed
	if assignmentDue || !mayHaveChanged {
		return
	}
	_, hash, known := g.resolveTopics(g.sortedMembers())
	if known && hash != g.topicsHash {
		g.bumpEpoch()
	}
}

// selectAssignor returns the assignor that most members request. Ties go to the first that is configured.
func (g *consumerGroup) selectAssignor(members []*consumerMember) string {
	votes := map[string]int{}
	for _, m := range members {
		votes[m.assignor]++
	}
	return slices.MaxFunc(g.cfg.assignors, func(a, b string) int { return votes[a] - votes[b] })
}

// assignIfDue computes new targets if they are out of date and at least intervalMs old.
func (g *consumerGroup) assignIfDue(intervalMs int32) event.Failure {
	g.refreshTopics()
	if g.epoch == g.assignmentEpoch || g.assignedRecently(intervalMs) {
		return event.Failure{}
	}

	members := g.sortedMembers()
	g.checkTotals(members)
	topics, hash, known := g.resolveTopics(members)
	if !known {
		return event.Failure{}
	}
	if hash != g.topicsHash {
		g.topicsHash = hash
		g.writeEpoch()
	}

	targets := g.computeTargets(members, topics)
	checkTargets(g.group.id, topics, targets)
	for _, target := range targets {
		if target.size() > g.runtime.MaxRecord()/2 {
			return failure(event.CodeUnknownServer,
				"An assignment of %d partitions is too large to store: add members to the group.", len(target))
		}
	}

	g.storeTargets(members, targets)
	return event.Failure{}
}

// computeTargets runs the group's assignor, and returns the target of each of members.
func (g *consumerGroup) computeTargets(members []*consumerMember, topics []subscribedTopic) []partitions {
	if g.selectAssignor(members) == assignorRange {
		return assignRange(topics, len(members))
	}
	previous := make([]partitions, len(members))
	for i, m := range members {
		previous[i] = m.target
	}
	return assignUniform(topics, previous)
}

func (*consumerGroup) keeps(m *consumerMember, tp event.TP) bool { return m.target.has(tp) }

func (*consumerGroup) replace(m *consumerMember) partitions { return m.assigned }

func (g *consumerGroup) isFree(_ *consumerMember, tp event.TP) bool { return g.owners[tp] == nil }

func (g *consumerGroup) own(m *consumerMember, tp event.TP) { g.owners[tp] = m }

func (g *consumerGroup) acquire(m *consumerMember, wanted partitions) partitions {
	if m.since == nil {
		m.since = map[event.TP]int32{}
	}
	for _, tp := range wanted {
		if mutant.Enabled(mutant.GroupSkipsRevocation) {
			delete(g.owners, tp)
		}
		if g.isFree(m, tp) {
			g.own(m, tp)
			m.since[tp] = m.epoch
		}
	}
	return wanted.without(func(tp event.TP) bool { return g.owners[tp] != m })
}

func (g *consumerGroup) release(m *consumerMember, released partitions) {
	for _, tp := range released {
		delete(g.owners, tp)
		delete(m.since, tp)
	}
}
