package mirror

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/pretty"
)

// The mirror of the scenario, and what it must not copy.
const (
	walkthroughName = "scenario"
	excludedTopic   = firstTopic + ".excluded"
	excludedGroup   = "excluded"
)

// walkthrough takes a mirror through the situations of docs/operating/mirroring.md, under the target's faults. Only the
// walkthrough changes the mirror and its scripted source, so each change has one right outcome. The scenario waits for
// that outcome as an operator would, for up to retryLimit.
type walkthrough struct {
	*client
	script          *scriptedSource
	orders, changes *scriptedTopic
	group           *scriptedGroup
	queues          []*scriptedGroup // the share groups
	auto            autoCreation
	state           string // that the mirror should have
}

func (r *run) startWalkthrough() *walkthrough {
	script := &scriptedSource{run: r, rand: rand.New(rand.NewPCG(r.plan.Header.Seed, 2))}
	s := &walkthrough{script: script, state: metadata.MirrorRunning}
	s.client = r.spawn(func(*client) {
		s.createSource()
		s.changeSource()
		s.addShareGroups()
		pick(script.rand, s.removeTombstone, s.removeTombstone, s.replaceTransaction)()
		pick(script.rand, s.deleteTopic, s.deleteTopic, s.pause)()
		s.promote()
	})
	return s
}

// expect waits until check returns "". Meanwhile it keeps the mirror in s.state, because a request that timed out may
// take effect at any time.
func (s *walkthrough) expect(name property.Name, check func() (obstacle string)) {
	s.retry(name, func() string {
		if state := s.currentState(); state != s.state && state != metadata.MirrorPromoted {
			s.requestState()
			return fmt.Sprintf("mirror %s is %q instead of %s", walkthroughName, state, s.state)
		}
		return check()
	})
}

// requestState tries once to give the mirror s.state, and creates it if necessary.
func (s *walkthrough) requestState() {
	s.tryMirror(s.target, walkthroughName, s.state,
		metadata.MirrorServers, scriptedServer, metadata.MirrorTopics, ".*", metadata.MirrorExclude, excludedTopic,
		metadata.MirrorExcludeGroups, excludedGroup, metadata.MirrorReplicas, "1", metadata.MirrorRefresh, "300",
		metadata.MirrorQuietPeriod, strconv.Itoa(int(quietPeriod/ms)))
}

// write appends a record to a partition of the source. A nil value is a tombstone.
func (s *walkthrough) write(l *scriptedLog, key string, value []byte) {
	w := record.NewBuilder()
	w.Add(s.wallMs(), []byte(key), value)
	l.append(w.Build())
}

// setOffset commits an offset at the source, in the first partition of s.orders.
func (s *walkthrough) setOffset(g *scriptedGroup, offset int64) {
	g.offsets = []event.TopicOffsets{{
		MetadataTopic: event.MetadataTopic{Name: s.orders.name}, Partitions: []event.PartitionOffset{{Offset: offset}},
	}}
}

func (s *walkthrough) createSource() {
	for _, name := range []string{metadata.OffsetsTopic, "__canary-1", "__remote_log_metadata", excludedTopic} {
		s.script.addTopic(name, 1)
	}
	s.orders = s.script.addTopic(firstTopic+".orders", 1)
	s.orders.configs = []event.Config{
		{Key: "retention.ms", Value: "1209600000", Source: event.SourceDefault},
		{Key: metadata.DeletionProtection, Value: "true", Source: event.SourceTopic},
	}
	s.write(s.orders.partitions[0], "first", []byte("value"))
	for _, id := range []string{excludedGroup, "billing"} {
		g := &scriptedGroup{ListedGroup: event.ListedGroup{ID: id, Type: "classic"}}
		s.setOffset(g, 1)
		s.script.groups = append(s.script.groups, g)
	}
	s.group = s.script.groups[1]
	s.expect(property.MirrorFollows, func() string { return s.compareTopic(s.orders) })
}

// scenarioTombstoneMs is the shorter delete.retention.ms that scenario.changes may have.
const scenarioTombstoneMs = 200

// changeSource adds a topic and a partition, changes a config, and writes and deletes records.
func (s *walkthrough) changeSource() {
	retention := pick(s.script.rand, scenarioTombstoneMs, 3_600_000)
	s.createAutomatically(firstTopic + ".changes")
	s.changes = s.script.addTopic(firstTopic+".changes", 1)
	s.changes.configs = []event.Config{
		{Key: "delete.retention.ms", Value: strconv.Itoa(retention), Source: event.SourceTopic},
	}
	s.write(s.changes.partitions[0], "deleted", []byte("value"))
	s.script.addPartition(s.orders)
	for _, l := range s.orders.partitions {
		s.write(l, "second", []byte("value"))
	}
	s.orders.partitions[0].start = 1
	s.orders.configs[0] = event.Config{Key: "retention.ms", Value: "-1", Source: event.SourceTopic}

	s.awaitReplacement()
	for _, t := range []*scriptedTopic{s.orders, s.changes} {
		s.expect(property.MirrorFollows, func() string { return s.compareTopic(t) })
		s.expect(property.MirrorStatus, func() string { return s.compareStatus(t, mirror.Copying) })
	}
	s.expect(property.MirrorFollows, s.compareGroups)
}

// removeTombstone deletes a copied key, and compacts its tombstone away before the mirror can fetch it. The copy must
// stop. Once the operator has deleted it, it must start again.
func (s *walkthrough) removeTombstone() {
	l, at := s.changes.partitions[0], place{s.changes.name, 0}
	l.electKnown(event.NoNode)
	s.write(l, "deleted", nil)
	s.sleep(2 * scenarioTombstoneMs * ms)
	l.batches = nil
	if s.changes.configs[0].Value != strconv.Itoa(scenarioTombstoneMs) {
		// The time does not reveal the removal, but a Highwater source reports it.
		l.clean, l.purged = l.end, l.end
	}
	s.write(l, "kept", []byte("value"))
	l.electKnown(0)

	s.expect(property.MirrorStatus, func() string {
		if got := s.read(s.target, at); got != nil && got.end > 1 {
			s.fail(property.MirrorTombstones, "%s has continued to offset %d without the tombstone at offset 1", at,
				got.end)
		}
		return cmp.Or(s.compareStatus(s.changes, mirror.Stopped), s.compareStoppedMetric(1))
	})
	s.copyAgain(at)
}

// replaceTransaction has an unclean election replace an open transaction that has been copied, and deletes its offsets
// before the mirror can notice. The copy must stop, because its read_committed consumers can never continue. It must
// first wait for a marker, because a source that has only forgotten the transaction looks the same.
func (s *walkthrough) replaceTransaction() {
	l, at := s.changes.partitions[0], place{s.changes.name, 0}
	began := s.now
	l.open = []openTransaction{{producer: 1, first: l.end}}
	l.append(s.transactionalBatch(event.Producer{ID: 1}))
	s.expect(property.MirrorFollows, func() string { return s.compareTopic(s.changes) })

	l.electKnown(0)
	l.batches = nil
	l.open = nil
	l.start = l.end
	s.write(l, "blocked", []byte("value"))
	s.expect(property.MirrorStatus, func() string {
		if c := s.checkpoint(at); c.Cause != event.StopHanging {
			return pretty.Sprintf("%s has a transaction that will never end, but reports %+v", at, c)
		}
		if waited := s.now - began; waited < fault.MarkerWait {
			s.fail(property.MirrorProgress, "%s has stopped after %d ms, but a marker could still come", at, waited/ms)
		}
		return s.compareStoppedMetric(1)
	})
	s.copyAgain(at)
}

// copyAgain deletes the copy of s.changes, which has stopped, and waits for a new one.
func (s *walkthrough) copyAgain(at place) {
	stopped := s.target.Ledger().Image().TopicNamed(at.topic).ID
	s.expect(property.MirrorProgress, func() string {
		if s.checkpoint(at).State == mirror.Stopped {
			s.deleteCopy(at.topic)
		}
		if t := s.target.topic(at.topic); t != nil && t.ID == stopped { // It may have all of the source's records.
			return fmt.Sprintf("the stopped copy of topic %s has not been deleted", at.topic)
		}
		return s.compareTopic(s.changes)
	})
}

// deleteTopic deletes a topic at the source, and then undeletes it. The copy must stay, and the status must tell.
func (s *walkthrough) deleteTopic() {
	s.orders.deleted = true
	s.expect(property.MirrorStatus, func() string {
		if !s.reportsProblem(s.orders.name) {
			return fmt.Sprintf("the source has deleted topic %s, but no problem names it", s.orders.name)
		}
		if c := s.checkpoint(place{s.orders.name, 0}); c.Failure != event.FailMissing {
			return pretty.Sprintf("the source has deleted topic %s, but its copy reports %+v", s.orders.name, c)
		}
		return s.compareStatus(s.orders, mirror.Failing)
	})
	s.orders.deleted = false
}

// pause writes to the source of a paused mirror, which must still measure its lag.
func (s *walkthrough) pause() {
	s.state = metadata.MirrorPaused
	s.expect(property.MirrorStatus, func() string { return s.compareStatus(s.orders, mirror.Paused) })
	s.write(s.orders.partitions[0], "paused", []byte("value"))
	s.expect(property.MirrorStatus, func() string { return s.compareStatus(s.orders, mirror.Paused) })
}

// promote requests a promotion while the source withholds something that the target lacks. The source recovers after a
// few quiet periods. Whenever the mirror is promoted, the target must have everything.
func (s *walkthrough) promote() {
	records := s.orders.partitions[0]
	s.setOffset(s.group, records.end)
	s.advanceShareGroup()
	offline := s.script.topic(metadata.OffsetsTopic).partitions[0]
	if s.script.oneIn(4) {
		offline = records
		s.write(records, "last", []byte("value"))
	}
	offline.electKnown(event.NoNode)

	s.state = metadata.MirrorPromoting
	s.expect(property.MirrorProgress, func() string { return "" })
	s.sleep(3 * quietPeriod)
	offline.electKnown(0)
	s.expect(property.MirrorProgress, func() string {
		if s.currentState() != metadata.MirrorPromoted {
			return fmt.Sprintf("mirror %s has not been promoted: %s", walkthroughName,
				s.target.mirror(walkthroughName).Status.Waiting)
		}
		return ""
	})
	s.expect(property.PromotionComplete, func() string {
		return cmp.Or(s.compareGroups(), s.compareShareGroups(), s.compareTopic(s.orders), s.compareTopic(s.changes))
	})

	im := s.target.Ledger().Image()
	m, _ := im.Mirror(walkthroughName)
	for _, t := range im.TopicsOf(&m) {
		if !slices.Contains([]string{s.orders.name, s.changes.name}, t.Name) {
			s.fail(property.MirrorFollows, "topic %s is copied, although it is internal or excluded", t.Name)
		}
	}
}
