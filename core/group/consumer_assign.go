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
	if !g.regexes.update(g.rt, members) {
		return nil, false
	}
	byTopic = map[string][]int{}
	visible := map[regexViewer][]string{}
	for i, m := range members {
		for _, name := range slices.Concat(m.topics, g.visibleMatches(m, visible)) {
			if list := byTopic[name]; len(list) == 0 || list[len(list)-1] != i {
				byTopic[name] = append(list, i)
			}
		}
	}
	return byTopic, true
}

type regexViewer struct {
	regex  string
	client event.Identity
}

// visibleMatches returns the topics that match m's expression and that m may describe. After a coordinator change, m's
// principal is unknown until its next heartbeat, and it keeps the topics that it has.
func (g *consumerGroup) visibleMatches(m *consumerMember, cache map[regexViewer][]string) []string {
	matches, im := g.regexes.results[m.regex].topics, g.rt.Image()
	if g.cfg.policy == nil || len(matches) == 0 {
		return matches
	}
	if m.identity == nil {
		var kept []string
		for _, tp := range m.target {
			if t := im.Topic(tp.Topic); t != nil {
				kept = append(kept, t.Name)
			}
		}
		return kept
	}
	key := regexViewer{m.regex, *m.identity}
	if cache[key] == nil {
		cache[key] = slices.DeleteFunc(slices.Clone(matches), func(name string) bool {
			return !g.cfg.policy.Operations(im, m.identity, event.ACLTopic, name).Has(event.ACLDescribe)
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
	byTopic, known := g.subscribers(members)
	g.imageOffset, g.regexes.changed = g.rt.Image().Offset(), false
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		if t := g.rt.Image().TopicNamed(name); t != nil {
			topics = append(topics, subscribedTopic{id: t.ID, partitions: t.Count(), subscribers: byTopic[name]})
			hash = int64(rand.Mix3(uint64(hash), rand.Label(string(t.ID[:])), uint64(t.Count())))
		}
	}
	return topics, hash, known
}

// bumpEpoch marks the targets as out of date. It takes constant time, because all members can expire in one step.
func (g *consumerGroup) bumpEpoch() {
	g.epoch++
	g.writeEpoch()
}

// refreshTopics starts a new epoch if a subscribed topic was created, deleted or extended since the last assignment.
func (g *consumerGroup) refreshTopics() {
	if g.epoch != g.assignmentEpoch || g.imageOffset == g.rt.Image().Offset() && !g.regexes.changed {
		return
	}
	if _, hash, known := g.resolveTopics(g.sortedMembers()); known && hash != g.topicsHash {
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
	age := g.rt.Wall() - g.assignedAt
	if g.epoch == g.assignmentEpoch || g.assignedAt != 0 && age >= 0 && age < int64(intervalMs) {
		return event.Failure{}
	}
	members := g.sortedMembers()
	topics, hash, known := g.resolveTopics(members)
	if !known {
		return event.Failure{}
	}
	if hash != g.topicsHash {
		g.topicsHash = hash
		g.writeEpoch()
	}
	var targets []partitions
	if g.selectAssignor(members) == assignorRange {
		targets = assignRange(topics, len(members))
	} else {
		for _, m := range members {
			targets = append(targets, m.target)
		}
		targets = assignUniform(topics, targets)
	}
	for _, target := range targets {
		if target.size() > g.rt.MaxRecord()/2 {
			return failure(event.CodeUnknownServer,
				"An assignment of %d partitions is too large to store: add members to the group.", len(target))
		}
	}
	for i, m := range members {
		if !slices.Equal(m.target, targets[i]) {
			m.target = targets[i]
			g.writeTarget(m)
		}
	}
	g.assignmentEpoch, g.assignedAt = g.epoch, g.rt.Wall()
	g.writeAssignmentEpoch() // last, so that a partly written assignment is computed again
	return event.Failure{}
}

// reconcile moves m towards its target, given the partitions that it reports to own (nil if unreported). It returns
// whether the assigned partitions changed.
func (g *consumerGroup) reconcile(m *consumerMember, owned partitions) bool {
	mayOwn := func(ps partitions) bool { return len(ps) > 0 && (owned == nil || slices.ContainsFunc(ps, owned.has)) }
	blocked := m.state == memberUnreleased && m.epoch == g.assignmentEpoch && !slices.ContainsFunc(m.target, g.isFree)
	if mutant.Enabled(mutant.GroupIgnoresRelease) {
		blocked = m.state == memberUnreleased && m.epoch == g.assignmentEpoch
	}
	if g.reconciled(m) || blocked || mayOwn(m.revoking) {
		return false
	}
	g.release(m, m.revoking)
	g.rt.Cancel(&m.rebalance)
	before, lost := m.assigned, m.assigned.without(m.target.has)
	m.previousEpoch = m.epoch
	if mayOwn(lost) {
		m.state, m.assigned, m.revoking = memberRevoking, m.assigned.without(lost.has), lost
		g.startRebalanceTimer(m)
	} else {
		g.release(m, lost)
		m.state, m.epoch, m.revoking = memberStable, g.assignmentEpoch, nil
		m.assigned = g.acquire(m, m.target)
		if len(m.assigned) < len(m.target) {
			m.state = memberUnreleased
		}
	}
	g.writeAssignment(m)
	return !slices.Equal(before, m.assigned)
}

func (g *consumerGroup) isFree(tp event.TP) bool { return g.owners[tp] == nil }

// acquire gives m the free partitions of ps (G-5), and returns the partitions of ps that it then owns.
func (g *consumerGroup) acquire(m *consumerMember, ps partitions) partitions {
	if m.since == nil {
		m.since = map[event.TP]int32{}
	}
	for _, tp := range ps {
		if mutant.Enabled(mutant.GroupSkipsRevocation) {
			delete(g.owners, tp)
		}
		if g.isFree(tp) {
			g.owners[tp], m.since[tp] = m, m.epoch
		}
	}
	return ps.without(func(tp event.TP) bool { return g.owners[tp] != m })
}

func (g *consumerGroup) release(m *consumerMember, ps partitions) {
	for _, tp := range ps {
		delete(g.owners, tp)
		delete(m.since, tp)
	}
}
