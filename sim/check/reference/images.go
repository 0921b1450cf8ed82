package reference

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

func (m *Model) latestImage() *metadata.Image { return m.images[len(m.images)-1] }

// Applying implements event.Observer. The first node to apply a batch extends the model's images.
func (m *Model) Applying(data []byte) {
	if len(m.images) == 0 {
		m.images = append(m.images, m.broker().Image())
	}
	before := m.latestImage()
	if record.Batch(data).BaseOffset() != before.Offset()+1 {
		return
	}
	edit := before.Edit()
	if broker.ApplyBatch(edit, data) != nil {
		return // the broker halts
	}
	m.images = append(m.images, edit.Image())
	m.checkImageChange(before, m.latestImage())
	m.checkDecisions(before, m.latestImage())
	m.checkLevelChange(before, m.latestImage(), data)
}

// observeImage compares a new image of the current node, which may come from a snapshot, with the model's.
func (m *Model) observeImage() {
	im := m.broker().Image()
	m.checkReplaceableShards(im)
	if im == m.node.image || im == nil || im.Offset() < 0 {
		return
	}
	if m.node.image == nil || !sameSettings(m.node.image, im, m.node.id) {
		m.node.generation++
	}
	m.node.image = im
	at, known := slices.BinarySearchFunc(m.images, im.Offset(), func(o *metadata.Image, offset int64) int {
		return cmp.Compare(o.Offset(), offset)
	})
	if !known && len(m.header.ShardCounts) > 0 {
		m.images = slices.Insert(m.images, at, im) // a snapshot of what resharding committed unobserved
		m.node.generation++
	} else if !known {
		m.node.generation++
		m.failf(property.ElectionRules, "metadata image ends at offset %d, where no committed batch ends", im.Offset())
	} else if d := m.diffImages(m.images[at], im); d != "" {
		m.node.generation++ // The comparison has not seen all changes.
		m.failf(property.ElectionRules, "metadata at offset %d differs from a replay of the log: %s", im.Offset(), d)
	} else {
		m.checkSameCredentials(im, m.images[at])
		m.checkSameAccess(im, m.images[at])
	}
}

// sameSettings reports whether two images have the same topics, and the same configs for them and for broker id.
func sameSettings(a, b *metadata.Image, id event.NodeID) bool {
	for t := range a.StoredTopics() {
		o := b.StoredTopic(t.ID)
		if o == nil || o.Name != t.Name || o.IsDeleted() != t.IsDeleted() ||
			!sameConfigs(a, b, event.ResourceTopic, t.Name) {
			return false
		}
	}
	return sameConfigs(a, b, event.ResourceBroker, "") && sameConfigs(a, b, event.ResourceBroker, strconv.Itoa(int(id)))
}

// equalTopic is a topic as it was in the last comparison of the model's image with that of a node.
type equalTopic struct {
	topics     [2]*metadata.Topic // of the model and of the node
	partitions [2][]*metadata.Partition
}

// diffImages describes a difference between the model's image a and the current node's image b without using their
// codec, or returns "".
func (m *Model) diffImages(a, b *metadata.Image) string {
	if a.TopicCount() != b.TopicCount() || a.BrokerCount() != b.BrokerCount() || a.Level() != b.Level() ||
		a.NextProducerID() != b.NextProducerID() || !sameConfigs(a, b, event.ResourceBroker, "") ||
		a.FeatureLevel(metadata.VersionFeature) != b.FeatureLevel(metadata.VersionFeature) {
		return "topic count, broker count, next producer ID, default configs or feature level"
	}
	for x := range a.Brokers() {
		if y := b.Broker(x.Node); !sameBroker(x, y) ||
			!sameConfigs(a, b, event.ResourceBroker, strconv.Itoa(int(x.Node))) {
			return pretty.Sprintf("broker %+v or its configs, expected %+v", y, x)
		}
	}
	if x, y := a.QuorumGoal(), b.QuorumGoal(); !slices.Equal(x.Voters, y.Voters) ||
		!slices.Equal(x.Removed, y.Removed) {
		return pretty.Sprintf("quorum goal %+v, expected %+v", y, x)
	}
	if len(a.Trash()) != len(b.Trash()) {
		return "number of deleted topics"
	}
	for t := range a.StoredTopics() {
		o, passed := cmp.Or(b.TopicNamed(t.Name), b.DeletedTopic(t.Name)), m.node.equalTopics[t.ID]
		// Builds with expensive invariants also detect a topic that was modified in place.
		if passed == nil || invariant.Expensive {
			passed = &equalTopic{}
			m.node.equalTopics[t.ID] = passed
		}
		if passed.topics == [2]*metadata.Topic{t, o} && sameConfigs(a, b, event.ResourceTopic, t.Name) {
			continue
		}
		if o == nil || *o.NameRecord(o.Name, o.DeletedMs) != *t.NameRecord(t.Name, t.DeletedMs) {
			return "ID, first name or deletion time of topic " + t.Name
		}
		if o.Count() != t.Count() || !sameConfigs(a, b, event.ResourceTopic, t.Name) {
			return "partition count or configs of topic " + t.Name
		}
		if d := m.diffPartitions(t, o, passed); d != "" {
			return d
		}
	}
	return ""
}

// diffPartitions compares the partitions of two topics of equal size that have changed since passed, and updates
// passed. It makes checkAssignments look at their local replicas again.
func (m *Model) diffPartitions(t, o *metadata.Topic, passed *equalTopic) string {
	want, got := slices.AppendSeq(m.scratch[0][:0], t.Partitions()), slices.AppendSeq(m.scratch[1][:0], o.Partitions())
	m.scratch = [2][]*metadata.Partition{want, got}
	for i, p := range want {
		if i < len(passed.partitions[0]) && p == passed.partitions[0][i] && got[i] == passed.partitions[1][i] {
			continue
		}
		if p.Number != got[i].Number || !samePartition(p, got[i]) {
			return pretty.Sprintf("topic %s has %+v, expected %+v", t.Name, got[i], p)
		}
		local := slices.Contains(p.Replicas, m.node.id)
		if !local && i < len(passed.partitions[0]) {
			local = slices.Contains(passed.partitions[0][i].Replicas, m.node.id)
		}
		if local {
			m.partition(t.TP(p.Number), t.FirstName()).on(m.node.id).assignedIn = 0
		}
	}
	passed.topics = [2]*metadata.Topic{t, o}
	passed.partitions[0] = append(passed.partitions[0][:0], want...)
	passed.partitions[1] = append(passed.partitions[1][:0], got...)
	return ""
}

func sameConfigs(a, b *metadata.Image, kind int8, name string) bool {
	return slices.Equal(a.Configs(kind, name), b.Configs(kind, name))
}

// keepsBrokers reports whether im, which is derived from before, has the same brokers and broker configs.
func keepsBrokers(before, im *metadata.Image) bool {
	for b := range im.Brokers() {
		if b != before.Broker(b.Node) || !sameConfigs(before, im, event.ResourceBroker, strconv.Itoa(int(b.Node))) {
			return false
		}
	}
	return before.BrokerCount() == im.BrokerCount() && sameConfigs(before, im, event.ResourceBroker, "")
}

func sameBroker(a, b *metadata.Broker) bool {
	return b != nil && a.Node == b.Node && a.Epoch == b.Epoch && a.Incarnation == b.Incarnation && a.Rack == b.Rack &&
		a.Fenced == b.Fenced && a.InControlledShutdown == b.InControlledShutdown && a.Slow == b.Slow &&
		slices.Equal(a.Endpoints, b.Endpoints) && slices.Equal(a.Features, b.Features) &&
		slices.Equal(a.Directories, b.Directories) && slices.Equal(a.Offline, b.Offline) &&
		(a.Layout == b.Layout || reflect.DeepEqual(a.Layout, b.Layout))
}

func samePartition(p, q *metadata.Partition) bool {
	return p.Leader == q.Leader && p.LeaderEpoch == q.LeaderEpoch && p.LeaderBrokerEpoch == q.LeaderBrokerEpoch &&
		p.PartitionEpoch == q.PartitionEpoch && p.Recovering == q.Recovering && slices.Equal(p.Replicas, q.Replicas) &&
		slices.Equal(p.ISR, q.ISR) && slices.Equal(p.ELR, q.ELR) && slices.Equal(p.LastELR, q.LastELR) &&
		slices.Equal(p.Adding, q.Adding) && slices.Equal(p.Removing, q.Removing) &&
		slices.Equal(p.Directories, q.Directories) && p.Cause == q.Cause && p.SpreadGoal == q.SpreadGoal &&
		p.UncleanEpoch == q.UncleanEpoch && p.Handover == q.Handover && p.AwaitsISR == q.AwaitsISR &&
		slices.Equal(p.Diverged, q.Diverged)
}

// isTransition reports whether a partition has changed in a way that its replicas must learn of. Only the controller
// uses the spread goal, which an operator drops by reassigning a partition to its present replicas.
func isTransition(old, p *metadata.Partition) bool {
	withGoal := *old
	withGoal.SpreadGoal = p.SpreadGoal
	return !samePartition(&withGoal, p)
}

func (m *Model) checkImageChange(before, im *metadata.Image) {
	if im.NextProducerID() < before.NextProducerID() {
		m.failf(property.ElectionRules, "next producer ID fell from %d to %d", before.NextProducerID(),
			im.NextProducerID())
	}
	m.checkFenced(before, im)
	for t := range before.Topics() {
		if im.TopicNamed(t.Name) == nil && len(im.Configs(event.ResourceTopic, t.Name)) > 0 {
			m.failf(property.ElectionRules, "deleted topic %s still has configs", t.Name)
		}
	}
	m.checkTrashChange(before, im)
	m.checkChangedACLs(before, im)
	brokersKept := keepsBrokers(before, im)
	for t := range im.StoredTopics() {
		oldTopic := before.StoredTopic(t.ID)
		kept := brokersKept && sameConfigs(before, im, event.ResourceTopic, t.Name)
		if kept && t == oldTopic {
			continue // The same inputs have passed in the previous image.
		}
		if !m.creatable[t.ClientName()] && !metadata.InternalTopic(t.Name) {
			m.failf(property.AdminResponse, "topic %s exists, but no request could create it", t.Name)
		}
		oldConfigs := configsByID(before, t.ID)
		for _, c := range im.Configs(event.ResourceTopic, t.Name) {
			had := slices.Contains(oldConfigs, c)
			if !had && !m.settable[[2]string{t.ClientName(), c.Key}] && !metadata.InternalTopic(t.Name) {
				m.failf(property.AdminResponse, "topic %s has config %s, but no request could set it", t.Name, c.Key)
			}
		}
		minISR := int(configsOf(im, m.node.id, t.Name).number("min.insync.replicas", 1))
		for p := range t.Partitions() {
			var old *metadata.Partition
			if oldTopic != nil {
				old = oldTopic.Partition(p.Number)
			}
			if kept && p == old && t.Name == oldTopic.Name {
				continue
			}
			part := m.partition(event.TP{Topic: t.ID, Partition: p.Number}, t.FirstName())
			need := min(minISR, len(p.Replicas)-len(p.Adding))
			m.checkStoreChanges(before, im, part.TP, old, p)
			m.checkShardChoice(before, im, part, old, p)
			var causes []waiver.Scope
			m.cl.Count(property.ElectionRules)
			rule := brokenRule(im, part.TP, p, need)
			if rule == "" && old != nil && old != p && isTransition(old, p) {
				rule, causes = m.brokenTransition(im, part, old, p, need)
				for _, id := range old.Replicas {
					part.on(id).removed = part.on(id).removed || !slices.Contains(p.Replicas, id)
				}
				if !part.excluded {
					m.checkElectable(part, nil)
				}
			}
			if rule != "" {
				m.unless(causes...).failf(property.ElectionRules,
					"%s at metadata offset %d: %s: it %s", part.String(), im.Offset(), rule, describeChange(old, p))
			}
		}
	}
}

func isFenced(im *metadata.Image, id event.NodeID) bool {
	return im.Broker(id) == nil || im.Broker(id).Fenced
}

func isElectable(p *metadata.Partition, id event.NodeID) bool {
	return slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
}

// isAwaited reports whether p may stay without a leader because the brokers of its ISR have yet to return.
func isAwaited(im *metadata.Image, p *metadata.Partition) bool {
	isBack := func(id event.NodeID) bool { return !isFenced(im, id) && !im.Broker(id).InControlledShutdown }
	return p.AwaitsISR && !slices.ContainsFunc(p.ISR, isBack)
}

// brokenRule names a rule that the state of p violates, or returns "". Simulated clusters are small enough for each
// controller decision to fit in one batch.
func brokenRule(im *metadata.Image, tp event.TP, p *metadata.Partition, minISR int) string {
	electable := 0
	for _, id := range p.Replicas {
		if !isElectable(p, id) {
			continue
		}
		electable++
		switch fenced := isDown(im, id, tp); {
		case fenced && (id == p.Leader || len(p.ISR) > 1 && slices.Contains(p.ISR, id)):
			return "a fenced or offline replica leads or stays in the ISR"
		case !fenced && !im.Broker(id).InControlledShutdown && p.Leader == metadata.NoLeader && !isAwaited(im, p):
			return "there is no leader although an ISR or ELR member is active"
		case id == p.Leader && p.LeaderBrokerEpoch != im.Broker(id).Epoch:
			return "the leader epoch belongs to an earlier incarnation"
		}
	}
	switch {
	case electable != len(p.ISR)+len(p.ELR):
		return "ISR and ELR are not disjoint sets of replicas"
	case p.Leader != metadata.NoLeader && !slices.Contains(p.ISR, p.Leader):
		return "the leader is not in the ISR"
	case len(p.ELR) > 0 && len(p.ISR) >= minISR:
		return "the ELR is not empty although the ISR can commit"
	}
	return ""
}

// brokenTransition names a rule that the change from old to p violates, and the losses that would explain it.
// The rule is "" if there is none.
func (m *Model) brokenTransition(
	im *metadata.Image, part *partition, old, p *metadata.Partition, minISR int,
) (rule string, causes []waiver.Scope) {
	switch {
	case p.PartitionEpoch <= old.PartitionEpoch || p.LeaderEpoch < old.LeaderEpoch:
		return "an epoch did not advance", nil
	case p.LeaderEpoch == old.LeaderEpoch && (p.Leader != old.Leader || len(p.Replicas) < len(old.Replicas)):
		return "a new leader or a removed replica needs a new leader epoch", nil
	case p.PartitionEpoch == old.PartitionEpoch+1 && !p.IsReassigning() &&
		slices.ContainsFunc(old.Adding, func(id event.NodeID) bool {
			return slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id)
		}):
		return "a reassignment finished before its new replicas were in sync", nil
	case p.PartitionEpoch > old.PartitionEpoch+1 || !slices.Equal(p.Replicas, old.Replicas):
		return "", nil
	case old.Recovering && !p.Recovering && len(p.ISR) < len(p.Replicas):
		return "the recovery from an unclean election ends before every replica follows the new leader", nil
	}
	unclean := m.uncleanElection(part)
	for _, id := range p.Replicas {
		switch was := isElectable(old, id); {
		case !was && id == p.Leader && old.Leader != metadata.NoLeader && part.hasAllRecordsOf(id, old.Leader):
			// It is at least as safe as the leader that it replaces.
		case !was && (id == p.Leader || slices.Contains(p.ELR, id)):
			return "the leader or an ELR member was in neither the ISR nor the ELR", []waiver.Scope{unclean}
		case was && !isElectable(p, id) && len(p.ISR) < minISR &&
			(p.LeaderEpoch == old.LeaderEpoch || isFenced(im, id)) && im.Broker(id) != nil:
			return "a replica with all committed records is missing from the ELR",
				append(m.cl.RollbackLoss(id),
					unclean, m.lostCopy(id, part), waiver.Of(waiver.Disk|waiver.Writes).On(id))
		}
	}
	return "", nil
}

// hasAllRecordsOf reports whether the replica on node id has flushed every committed record that the one on other has.
func (p *partition) hasAllRecordsOf(id, other event.NodeID) bool {
	s, o := p.on(id).last, p.on(other).last
	return s != nil && o != nil && s.Path.Below(s.Flushed).HasPrefix(o.Path.Common(p.BranchAt(o.Epoch).Committed))
}

// checkAssignments checks that a worker's shard has applied the image that its router adopts.
func (m *Model) checkAssignments(im *metadata.Image) {
	if im != m.broker().Image() {
		return // the shard may be further ahead
	}
	configs := configsOf(im, m.node.id, "")
	generation := m.node.generation
	if im != m.node.image { // observeImage has yet to find out what has changed.
		generation = -1
	}
	for _, r := range m.node.workers[m.worker].replicas {
		if r.assignedIn == generation {
			continue
		}
		s := r.current()
		if s.Role == replica.Offline || s.Stopping || r.excluded {
			continue
		}
		t, p := im.StoredPartition(r.TP)
		if p == nil || !slices.Contains(p.Replicas, m.node.id) || s.leader != p.Leader || s.Epoch != p.LeaderEpoch ||
			s.PartitionEpoch != p.PartitionEpoch || !slices.Equal(s.isr, p.ISR) {
			m.failf(property.ElectionRules, "%s: the shard has %s, but the metadata has %s", r, s, describePartition(p))
			continue
		}
		configs.topic = im.Configs(event.ResourceTopic, t.Name)
		m.checkLimits(r, configs, t, p)
		r.assignedIn = max(0, generation)
	}
}

// limitInputs is everything that checkLimits depends on.
type limitInputs struct {
	configs          dynamicConfigs
	limits           event.TopicLimits
	replicas, adding int
	deleted          bool
}

func (a *limitInputs) equal(b *limitInputs) bool {
	return a.limits == b.limits && a.replicas == b.replicas && a.adding == b.adding && a.deleted == b.deleted &&
		slices.Equal(a.configs.topic, b.configs.topic) && slices.Equal(a.configs.broker, b.configs.broker) &&
		slices.Equal(a.configs.cluster, b.configs.cluster)
}

// checkLimits checks that a replica enforces the limits that its configs give, unless the same inputs have passed.
func (m *Model) checkLimits(r *replicaModel, configs dynamicConfigs, t *metadata.Topic, p *metadata.Partition) {
	in := limitInputs{configs, r.current().Limits, len(p.Replicas), len(p.Adding), t.IsDeleted()}
	if in.equal(&r.passedLimits) {
		return
	}
	if want := limitsOf(configs, t, p, in.limits); want != in.limits {
		m.failf(property.ElectionRules, "%s: the shard's limits differ from the configs: %s",
			r, pretty.Diff(want, in.limits))
		return
	}
	r.passedLimits = in
}
