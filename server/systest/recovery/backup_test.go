package recovery

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// location holds the backups of one cluster.
type location struct {
	flags   string // the URL, and the endpoint if there is one
	store   objectstore.Store
	backups []*backup // oldest first
	foreign []string  // the keys of objects that no backup wrote; each contains its key
}

// backup is a backup whose cut lies between two states.
type backup struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`

	before, after *state
	started       time.Time
	partial       bool
}

func (m *machine) newLocation() *location {
	config := objectstore.Config{URL: "file://" + m.t.TempDir()}
	flags := config.URL
	if m.s3 != nil {
		config = objectstore.Config{URL: "s3://" + s3.Bucket + "/" + rand.Text(), Endpoint: m.s3.Endpoint()}
		flags = config.URL + " --endpoint " + config.Endpoint
	}
	return &location{flags: flags, store: target.Value(objectstore.Open(config))}
}

// createBackup runs the command, and adds the backup to the model if the command reports one.
func (m *machine) createBackup(meanwhile func(context.Context), flags string) result {
	s := m.primary
	b := &backup{before: s.model.clone(), started: time.Now()}
	r := m.runDuring(meanwhile, s, "backup create --to %s %s", s.location.flags, flags)
	if r.Code == 0 || r.Code == exitPartial {
		m.decode(r, b)
		b.after, b.partial = s.model.clone(), r.Code == exitPartial
		s.location.backups = append(s.location.backups, b)
	}
	return r
}

func (m *machine) backUp(a arguments) bool {
	m.require(m.createBackup(m.traffic(a), map[int]string{7: "--full"}[a.Variant]))
	return true
}

// scratchTopic exists only during an outage.
const scratchTopic = "scratch"

// backUpDuringOutage stops a broker that has the only replica of a partition in a further topic.
func (m *machine) backUpDuringOutage(a arguments) bool {
	s := m.primary
	if m.brokers == 1 {
		return false
	}
	var leader int32
	m.retry("create "+scratchTopic, func(ctx context.Context) error {
		_, createErr := s.admin.CreateTopic(ctx, 1, 1, nil, scratchTopic)
		topics, err := s.listTopics(ctx)
		if len(topics[scratchTopic].Partitions) == 0 {
			return fmt.Errorf("it is not listed: %w, %w", createErr, err)
		}
		leader = topics[scratchTopic].Partitions[0].Replicas[0]
		return nil
	})
	m.awaitReplicas(s)
	broker := s.cluster.Brokers[leader-1]
	broker.Stop(m.t)
	s.stopped = leader
	m.connect(s) // The old client would keep asking the stopped coordinator; see findings.
	m.checkPrimary()
	flags, want := "--retry-for 3s", exitPartial
	if a.Variant >= 6 {
		flags, want = "--exclude "+scratchTopic, 0
	}
	switch r := m.createBackup(nil, flags); r.Code {
	case want:
	case 0, exitPartial:
		m.violate(honestExit, "want %d for a partition without a leader, but %s", want, r)
	default:
		m.violate(notBlocked, "with one partition without a leader, %s", r)
	}
	broker.Start(m.t)
	s.stopped = 0
	m.awaitReplicas(s)
	m.remove(s, scratchTopic)
	return true
}

func (m *machine) backUpAnotherCluster(a arguments) bool {
	for _, s := range m.sites {
		if s == m.primary || len(s.location.backups) == 0 {
			continue
		}
		r := m.run(m.primary, "backup create --to %s %s", s.location.flags, []string{"", "--full"}[a.Variant%2])
		if r.Code != exitError {
			m.abandon(onlyOurs, "the location belongs to cluster %s, but %s", s.name, r)
		}
		m.checkLocation(s.location)
		return true
	}
	return false
}

func (m *machine) addForeignFile(a arguments) bool {
	l := m.primary.location
	if len(l.backups) == 0 {
		return false
	}
	keys := []string{"notes.txt", "data/shard-0/00000000", "data/archive/1.log", "backups/README", "locks/owner"}
	key := keys[a.Percent%len(keys)]
	target.Must(m.t, l.store.Put(m.t.Context(), key, []byte(key), objectstore.PutOptions{}))
	l.foreign = append(l.foreign, key)
	return true
}

func (m *machine) prune(a arguments) bool {
	l, keep := m.primary.location, 1+a.Client
	if len(l.backups) < 2 {
		return false
	}
	var pruned struct{ Removed []string }
	m.decode(m.require(m.run(nil, "backup prune --from %s --keep-last %d", l.flags, keep)), &pruned)
	complete := 0
	for i, b := range slices.Backward(l.backups) {
		if !b.partial {
			complete++
		}
		if slices.Contains(pruned.Removed, b.ID) {
			m.counts.add(backupPruned)
			if i == len(l.backups)-1 || !b.partial && complete <= keep {
				m.violate(backupsKept, "--keep-last %d removed backup %s", keep, b.ID)
			}
		}
	}
	l.backups = slices.DeleteFunc(l.backups, func(b *backup) bool { return slices.Contains(pruned.Removed, b.ID) })
	m.checkLocation(l)
	return true
}

// checkLocation requires that the foreign objects and the backups are intact.
func (m *machine) checkLocation(l *location) {
	for _, key := range l.foreign {
		content := make([]byte, len(key))
		if _, err := l.store.Get(m.t.Context(), key, 0, content); err != nil || string(content) != key {
			m.violate(onlyOurs, "object %s, which no backup wrote, is gone or changed: %v", key, err)
		}
	}
	line := "backup verify --from " + l.flags
	want := 0
	for _, b := range l.backups {
		line += " " + b.ID
		if b.partial {
			want = exitPartial
		}
	}
	if r := m.run(nil, "%s", line); r.Code != want {
		m.violate(backupsKept, "%s", r)
	}
}

// restorePoint is what a restore is asked for.
type restorePoint struct {
	flags   string
	want    expectation
	whole   *state // has the transactions that must not be split
	earlier *state // of the last backup before the time
	until   bool
	partial bool // the backup is partial
}

// choosePoint selects the newest backup, any backup, or a time before the newest. It returns nil without backups.
func (m *machine) choosePoint(a arguments) *restorePoint {
	s := m.primary
	backups, flags := s.location.backups, "--from "+s.location.flags
	if len(backups) == 0 {
		return nil
	}
	b := backups[len(backups)-1]
	if a.Variant >= 3 {
		times := slices.DeleteFunc(slices.Clone(s.history), func(at moment) bool { return at.time.After(b.started) })
		// An operator mostly wants to return to just before a loss.
		var beforeLoss []moment
		for i, at := range times[:len(times)-1] {
			if lacksRecords(times[i+1].state.topics[a.Topic], at.state.topics[a.Topic]) {
				beforeLoss = append(beforeLoss, at)
			}
		}
		if a.Variant >= 5 && len(beforeLoss) > 0 {
			times = beforeLoss
		}
		return pointAt(times[a.Percent*len(times)/100], s.location)
	}
	if a.Variant == 2 {
		b = backups[a.Percent*len(backups)/100]
		flags += " --backup " + b.ID
	}
	want := expectation{state: b.before.clone(), mayAdd: b.after.has}
	return &restorePoint{flags: flags, want: want, whole: b.after, partial: b.partial}
}

// lacksRecords reports whether t lacks a record of another topic. Both may be nil.
func lacksRecords(t, other *topic) bool {
	return other != nil && len(expectation{}.missing(other, t)) > 0
}

// pointAt expects the records of a time that are in one of the backups around it.
func pointAt(at moment, l *location) *restorePoint {
	next := slices.IndexFunc(l.backups, func(b *backup) bool { return b.started.After(at.time) })
	earlier, later := newState(), l.backups[next].before
	if next > 0 {
		earlier = l.backups[next-1].before
	}
	want := expectation{state: at.state.clone(), approximate: true}
	want.mayLack = func(r *record) bool { return !earlier.has(r) && !later.has(r) }
	want.mayAdd = func(r *record) bool {
		if r.transaction != nil {
			return r.transaction.commitSent.Before(at.time)
		}
		return r.sent.Add(min(r.skew, 0)).Before(at.time)
	}
	return &restorePoint{
		flags: fmt.Sprintf("--from %s --until %s", l.flags, at.time.UTC().Format(time.RFC3339Nano)),
		want:  want, whole: newState(), earlier: earlier, until: true,
	}
}

// narrow keeps one topic, and reports whether p, which may be nil, must restore it.
func (p *restorePoint) narrow(name string) bool {
	if p == nil || p.want.topics[name] == nil {
		return false
	}
	p.want.state = &state{topics: map[string]*topic{name: p.want.topics[name]}}
	return !p.until || len(p.want.missing(p.want.topics[name], nil)) > 0
}

// restore restores into s, and reports whether it did. If the command finds the result inexact, restore accepts that.
// selection has the arguments that select the topics with the given names.
func (m *machine) restore(s *site, a arguments, p *restorePoint, selection string, names ...string) bool {
	r := m.despiteAutoCreation(s, a, func() result { return m.run(s, "backup restore %s %s", selection, p.flags) })
	if p.until {
		m.action += " to a time"
		m.counts.add(restoredUntil)
	}
	want := 0
	if p.partial && slices.Contains(names, scratchTopic) && !p.until {
		want = exitPartial
	}
	if r.Code == exitFinding && p.until {
		m.counts.add(restoreRefused)
		doubtful := func(name string) bool {
			return name == compactedTopic || m.trimmed[name] || m.replaced[name] || m.hasSkew(name)
		}
		if !slices.ContainsFunc(names, doubtful) {
			m.violate(honestExit, "nothing was lost or out of order, but %s", r)
		}
		want = exitPartial
		r = m.run(s, "backup restore %s %s --allow-inexact", selection, p.flags)
	}
	if r.Code != 0 && r.Code != exitPartial {
		m.violate(topicsKept, "the backups have the records, but %s", r)
		return false
	}
	if r.Code != want {
		m.violate(honestExit, "want exit code %d, but %s", want, r)
	}
	var restored struct{ Missing []struct{ Topic string } }
	m.decode(r, &restored)
	for _, missing := range restored.Missing {
		if p.until {
			m.acceptOmission(p, missing.Topic)
		}
	}
	return true
}

// acceptOmission expects of a topic only what the backup before the time has. If the name has had several histories,
// the result may be any of them.
func (m *machine) acceptOmission(p *restorePoint, name string) {
	if t := p.want.topics[name]; t != nil && m.replaced[name] {
		p.want.topics[name] = newTopic()
	} else if t != nil {
		maps.DeleteFunc(t.records, func(r *record, _ int64) bool { return !p.earlier.has(r) })
	}
}

// checkRestored compares a topic of the primary with the restore point of the topic original, and returns it.
func (m *machine) checkRestored(p *restorePoint, original, name string) *topic {
	// A group that has no config may get that of the backup.
	if configs := m.primary.model.configs; configs[groupConfig] == "" {
		maps.Copy(configs, m.readConfigs(m.primary))
	}
	return m.await(p.want, func() *state {
		return &state{topics: map[string]*topic{original: m.readTopics(m.primary, name)[name]}}
	}).topics[original]
}

// restoreCopy restores a topic under another name, and deletes it again.
func (m *machine) restoreCopy(a arguments) bool {
	s, p := m.primary, m.choosePoint(a)
	if !p.narrow(a.Topic) {
		return false
	}
	name := fmt.Sprintf("copy-%d-%s", m.steps, a.Topic)
	if m.restore(s, arguments{}, p, a.Topic+" --as "+name, a.Topic) {
		if lacksRecords(s.model.topics[a.Topic], m.checkRestored(p, a.Topic, name)) {
			m.counts.add(restoreRecovered)
		}
		m.remove(s, name)
	}
	return true
}

// restoreInPlace replaces a topic. The producers keep running, but the command requires that its groups are stopped.
func (m *machine) restoreInPlace(a arguments) bool {
	s, p := m.primary, m.choosePoint(a)
	if !p.narrow(a.Topic) {
		return false
	}
	m.consumer.close()
	m.removeMembers(s)
	m.deleteTopic(a)
	if !m.restore(s, a, p, a.Topic, a.Topic) {
		m.remove(s, a.Topic)
	} else if t := m.checkRestored(p, a.Topic, a.Topic); t != nil {
		s.model.topics[a.Topic] = t
	}
	return true
}

// restoreCluster restores everything into a new cluster. Without a standby, that may replace the primary.
func (m *machine) restoreCluster(a arguments) bool {
	p := m.choosePoint(a)
	if p == nil {
		return false
	}
	a.Busy = a.Busy && p.want.topics[a.Topic] != nil && !p.until
	s := m.startSite()
	if m.restore(s, a, p, "", append([]string{scratchTopic}, topicNames...)...) {
		m.expect(s, p.want)
		if visible, missing := findSplit(p.whole, s.model); visible != nil {
			m.violate(atomicCommit, "%s is restored without %s", visible, missing)
		}
		if m.mirror == nil {
			m.primary.destroy()
			m.moveAddress(s)
			m.allowErrors()
			return true
		}
	}
	s.destroy()
	return true
}
