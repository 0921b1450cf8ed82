package mirroring

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// Scenario is what happens after a period of random faults.
type Scenario int

// Scenarios. Each of the last four stops a partition. The operator then has its topic copied again, and promotes.
const (
	Promoted      Scenario = iota // the clients stop, and the mirror is promoted
	PromotedLive                  // the promotion begins while clients and faults continue
	Forced                        // the source becomes unreachable, and the promotion is forced
	RecordsLost                   // the source deletes records that have not been copied
	Truncated                     // an unclean election at the source discards records that have been copied
	Recreated                     // a source topic is deleted and created again
	TombstoneLost                 // the source compacts a topic during an outage longer than delete.retention.ms
	Scenarios                     // their number; a seed selects one by its remainder
)

// String returns the name of s.
func (s Scenario) String() string {
	return [...]string{
		"promoted", "promoted-live", "forced", "records-lost", "truncated", "recreated", "tombstone-lost",
	}[s]
}

const (
	mirrorName  = "m"
	logTopic    = "log"   // is trimmed, and gets more partitions
	tableTopic  = "table" // is compacted
	lateTopic   = "late"  // is created after the mirror, with two replicas and LogAppendTime
	sourceGroup = "g"
	movedGroup  = "moved" // also commits in the target, at movedOffset
	movedOffset = 1_000_000
)

type scenario struct {
	*run
	chaos, writing bool
	background     []*actor // they end once both flags are false
	moved          bool     // movedGroup has committed in the target
}

func newScenario(r *run) *scenario { return &scenario{run: r, chaos: true, writing: true} }

func (s *scenario) places(c *cluster) []place { return c.places(logTopic, tableTopic, lateTopic) }

func (s *scenario) pick() place {
	if list := s.places(s.source); len(list) > 0 {
		return list[s.rand.IntN(len(list))]
	}
	return place{topic: logTopic}
}

// repeat starts an actor that calls body, with pauses of up to interval, while *flag is set.
func (s *scenario) repeat(flag *bool, interval event.Time, body func(*actor)) {
	s.background = append(s.background, s.spawn(func(a *actor) {
		for a.sleep(a.between(0, interval)); *flag; a.sleep(a.between(0, interval)) {
			body(a)
		}
	}))
}

func (s *scenario) play(a *actor) {
	a.createTopic(logTopic, 2, brokers, "segment.bytes", "16384")
	a.createTopic(tableTopic, 1, brokers, "cleanup.policy", "compact", "segment.bytes", "4096",
		"min.cleanable.dirty.ratio", "0.01")
	s.startClients()
	a.sleep(a.between(0, 3*event.Second)) // so that a copy can start from a trimmed or compacted log
	a.configure(s.target, event.ResourceMirror, mirrorName, metadata.MirrorServers, "source-0:9092",
		metadata.MirrorTopics, ".*", metadata.MirrorRefresh, "500", metadata.MirrorState, metadata.MirrorRunning,
		metadata.MirrorRate, fmt.Sprint([]int{0, 0, 40_000}[s.rand.IntN(3)]))
	s.repeat(&s.chaos, 3*event.Second, func(a *actor) { s.injectFault(a, s.source) })
	s.repeat(&s.chaos, 3*event.Second, func(a *actor) { s.injectFault(a, s.target) })
	s.repeat(&s.chaos, 6*event.Second, s.interrupt)
	s.repeat(&s.chaos, 500*ms, s.inspect)
	a.sleep(2 * event.Second)
	s.createLate(a)
	a.addPartitions(logTopic, 3)
	a.configure(s.source, event.ResourceTopic, logTopic, "retention.ms", "999999999")
	a.sleep(a.between(2*event.Second, 8*event.Second))
	if s.Scenario == PromotedLive {
		s.promoteLive(a)
		return
	}
	if s.Scenario == Forced {
		s.force(a)
		return
	}
	s.endChaos(a)
	s.awaitCaughtUp(a)
	if topic, reason := s.breakSource(a); topic != "" {
		s.awaitStopped(a, topic, reason)
		if s.Scenario == RecordsLost && a.rand.IntN(2) == 0 {
			s.skipDeleted(a)
		} else {
			a.deleteTopic(s.target, topic)
		}
	}
	s.stopClients(a)
	if s.Scenario == Truncated {
		a.abortHanging(place{lateTopic, 0})
	}
	s.promote(a)
}

func (s *scenario) createLate(a *actor) {
	a.createTopic(lateTopic, 1, 2, "message.timestamp.type", "LogAppendTime", "min.insync.replicas", "1")
}

func (s *scenario) startClients() {
	s.repeat(&s.writing, 60*ms, func(a *actor) { a.produce(s.source, s.pick(), a.fill(record.NewBuilder()), nil) })
	for _, id := range []string{"t1", "t2"} {
		s.background = append(s.background, s.spawn(func(a *actor) {
			a.transact(id, s.pick, func() bool { return !s.writing })
		}))
	}
	s.repeat(&s.writing, 300*ms, func(a *actor) {
		at := place{logTopic, a.rand.Int32N(2)}
		end, _ := s.source.highWatermark(at)
		a.commit(s.source, sourceGroup, at, end-a.rand.Int64N(2)*a.rand.Int64N(end+1))
		a.commit(s.source, movedGroup, place{logTopic, 0}, a.rand.Int64N(5))
	})
	s.repeat(&s.chaos, 2*event.Second, func(a *actor) { // deletes only what the mirror no longer needs
		at := place{logTopic, a.rand.Int32N(2)}
		end, _ := s.source.highWatermark(at)
		if im := s.target.LatestImage(); im == nil || len(im.Configured(event.ResourceMirror)) > 0 {
			end, _ = s.target.highWatermark(at)
		}
		a.deleteRecords(s.source, at, end-a.rand.Int64N(2)*a.rand.Int64N(end+1))
	})
}

// injectFault disturbs one broker of c, and returns when it runs again.
func (s *scenario) injectFault(a *actor, c *cluster) {
	node, d := a.rand.IntN(brokers), a.between(50*ms, 4*event.Second)
	kind := a.rand.IntN(6)
	s.countFault([...]string{
		fault.DoPowerLoss, fault.DoKill, fault.DoKill, fault.DoPause, fault.DoPartition, fault.DoPartition,
	}[kind])
	switch kind {
	case 0, 1, 2:
		c.Crash(node, kind == 0, a.rand.Uint64())
		defer func() {
			if !s.done && s.Checker == "" {
				c.Boot(node)
			}
		}()
	case 3:
		c.Pause(node, d)
	case 4:
		c.PartitionBrokers(node, d)
	default:
		c.PartitionClients(node, d)
	}
	a.sleep(d)
}

// interrupt takes the link down for a while, or pauses the mirror.
func (s *scenario) interrupt(a *actor) {
	d := a.between(100*ms, 2*event.Second)
	if a.rand.IntN(3) > 0 || s.Scenario == PromotedLive || s.Scenario == Forced {
		s.countFault(fault.DoPartition)
		s.outageUntil = max(s.outageUntil, s.now+d)
		a.sleep(d)
		return
	}
	a.setState(metadata.MirrorPaused)
	a.sleep(d)
	a.setState(metadata.MirrorRunning)
}

// mirrorState returns the configured state of the mirror in the target's newest metadata, or "".
func (r *run) mirrorState() string {
	im := r.target.LatestImage()
	if im == nil {
		return ""
	}
	m, _ := im.Mirror(mirrorName)
	return m.State
}

func (r *run) isPromoted() bool { return r.mirrorState() == metadata.MirrorPromoted }

// inspect uses the target as its clients would before a promotion.
func (s *scenario) inspect(a *actor) {
	at := s.pick()
	if s.target.topic(at.topic) == nil || s.isPromoted() {
		return
	}
	if s.Scenario != PromotedLive && s.Scenario != Forced { // there, a promotion could overtake these requests
		a.checkCopy(at, math.MaxInt64)
		if _, code := a.produce(s.target, at, a.fill(record.NewBuilder()), nil); code == event.CodeNone {
			s.fail(property.MirrorReadOnly, "%s has accepted a client's batch", at)
		}
		if a.deleteRecords(s.target, at, event.HighWatermark) == event.CodeNone {
			s.fail(property.MirrorReadOnly, "%s has accepted DeleteRecords", at)
		}
	}
	a.checkOffsets()
	first := place{logTopic, 0}
	if !s.moved {
		s.moved = a.commit(s.target, movedGroup, first, movedOffset)
	} else if o, ok := a.offsets(s.target, movedGroup)[first]; ok && o.Offset != movedOffset {
		s.fail(property.MirrorOffsets, "%s: a local consumer committed offset %d, but its offset is now %d",
			first, movedOffset, o.Offset)
	}
}

func (s *scenario) endChaos(a *actor) {
	s.chaos = false
	a.await(func() bool { return s.running() <= writers })
	a.retry(property.Liveness, func() string {
		for _, c := range []*cluster{s.source, s.target} {
			for _, at := range s.places(c) {
				if p := c.topic(at.topic).Partition(at.partition); len(p.ISR) < len(p.Replicas) {
					return fmt.Sprintf("%s is under-replicated in the %s", at, c.name)
				}
			}
		}
		return ""
	})
}

// writers is the number of background actors that follow scenario.writing.
const writers = 4

func (s *scenario) running() int {
	s.background = slices.DeleteFunc(s.background, func(a *actor) bool { return a.ended })
	return len(s.background)
}

func (s *scenario) stopClients(a *actor) {
	s.writing, s.chaos = false, false
	a.retry(property.Liveness, func() string {
		if s.running() > 0 {
			return "the source's clients cannot finish"
		}
		return ""
	})
}

// sourceEnds returns the committed end of each source partition.
func (s *scenario) sourceEnds() map[place]int64 {
	ends := map[place]int64{}
	for _, at := range s.places(s.source) {
		ends[at] = s.history.log(event.TP{Topic: s.source.topic(at.topic).ID, Partition: at.partition}).end()
	}
	return ends
}

// awaitCaughtUp waits until the target reports everything that the source has now (mirror-progress).
func (s *scenario) awaitCaughtUp(a *actor) {
	ends := s.sourceEnds()
	for _, at := range s.places(s.source) {
		a.retry(property.MirrorProgress, func() string {
			if s.mirrorState() == metadata.MirrorPaused {
				// A request to pause that timed out may take effect after its retry, and after the request to resume.
				a.setState(metadata.MirrorRunning)
			}
			c := a.checkpoint(at)
			if c.State == mirror.Stopped {
				s.fail(property.MirrorProgress, "%s has stopped without cause: %s", at, c.Reason)
			}
			if c.State != mirror.Copying || c.End < ends[at] {
				return fmt.Sprintf("%s has not reached offset %d: %+v", at, ends[at], c)
			}
			return ""
		})
	}
}

// awaitStopped checks that partition 0 of a topic stops with the given words in its reason, also across a failover.
func (s *scenario) awaitStopped(a *actor, topic, reason string) {
	at := place{topic, 0}
	for round := range 2 {
		since := startMs + int64(s.now/ms) + 100
		a.retry(property.MirrorProgress, func() string {
			a.checkCopy(at, math.MaxInt64)
			c := a.checkpoint(at)
			if c.State != mirror.Stopped || !strings.Contains(c.Reason, reason) || c.WrittenMs < since {
				return fmt.Sprintf("%s has not stopped with %q: %+v", at, reason, c)
			}
			return ""
		})
		if round == 0 {
			s.restartLeader(a, at)
		}
	}
	if topic == tableTopic {
		a.configure(s.source, event.ResourceTopic, tableTopic, "delete.retention.ms", "86400000")
	}
}

func (s *scenario) restartLeader(a *actor, at place) {
	a.await(func() bool { return s.target.leader(at.topic, at.partition) >= 0 })
	node := s.target.leader(at.topic, at.partition)
	s.target.Crash(node, false, a.rand.Uint64())
	a.sleep(a.between(0, event.Second))
	s.target.Boot(node)
}

// write appends records to the source until the partition has n more.
func (s *scenario) write(a *actor, at place, n int32, fill func(*record.Builder) record.Batch) {
	for n > 0 {
		a.retry(property.Liveness, func() string {
			b := fill(record.NewBuilder())
			if _, code := a.produce(s.source, at, b, nil); code != event.CodeNone {
				return fmt.Sprintf("%s in the source rejects writes with %d", at, code)
			}
			n -= b.Count()
			return ""
		})
	}
}

// breakSource makes a copy impossible to continue. It returns the topic and a part of the expected reason.
func (s *scenario) breakSource(a *actor) (topic, reason string) {
	defer func() { s.outageUntil = 0 }()
	switch s.Scenario {
	case RecordsLost:
		s.outageUntil = event.Never
		s.write(a, place{logTopic, 0}, 10, a.fill)
		a.retry(property.Liveness, func() string {
			if code := a.deleteRecords(s.source, place{logTopic, 0}, event.HighWatermark); code != event.CodeNone {
				return fmt.Sprintf("DeleteRecords fails with %d", code)
			}
			return ""
		})
		return logTopic, "before they were copied"
	case Truncated:
		s.truncate(a)
		return lateTopic, "truncated"
	case Recreated:
		a.deleteTopic(s.source, lateTopic)
		s.createLate(a)
		return lateTopic, "recreated"
	case TombstoneLost:
		s.loseTombstone(a)
		return tableTopic, "tombstones"
	}
	return "", ""
}

// truncate elects a replica that lacks copied records. By the time that the mirror can look, the source has other
// records at those offsets, and the target may have another leader.
func (s *scenario) truncate(a *actor) {
	at := place{lateTopic, 0}
	a.configure(s.source, event.ResourceTopic, lateTopic, metadata.UncleanElection, "true")
	leader, replicas := s.source.leader(lateTopic, 0), s.source.topic(lateTopic).Partition(0).Replicas
	follower := int(replicas[0]+replicas[1]) - leader
	s.source.Crash(follower, false, 0)
	s.write(a, at, 10, a.fill)
	s.awaitCaughtUp(a)
	s.outageUntil = event.Never
	end := s.sourceEnds()[at]
	s.source.Crash(leader, false, 0)
	s.source.Boot(follower)
	single := func(w *record.Builder) record.Batch { // so that no batch boundary gives the truncation away
		w.Add(startMs, []byte("key"), []byte("replacement"))
		return w.Build()
	}
	for s.write(a, at, 5, single); s.sourceEnds()[at] < end+5; {
		s.write(a, at, 5, single)
	}
	s.source.Boot(leader)
	if a.rand.IntN(3) > 0 {
		s.restartLeader(a, at)
	}
}

// loseTombstone deletes a copied value at the source, and waits until compaction has removed the tombstone too.
func (s *scenario) loseTombstone(a *actor) {
	at := place{tableTopic, 0}
	put := func(value []byte) {
		s.write(a, at, 1, func(w *record.Builder) record.Batch {
			w.Add(startMs, []byte("victim"), value)
			return w.Build()
		})
	}
	a.configure(s.source, event.ResourceTopic, tableTopic, "delete.retention.ms", "2000")
	put([]byte("value"))
	s.awaitCaughtUp(a)
	a.sleep(2 * event.Second) // for the config to be copied
	s.outageUntil = event.Never
	put(nil)
	a.retry(property.Liveness, func() string {
		s.write(a, at, 10, a.fill)
		if got := a.read(s.source, at); got == nil || slices.ContainsFunc(got.records, func(e entry) bool {
			return e.key == "victim"
		}) {
			return "the source has not removed the tombstone"
		}
		return ""
	})
	if a.rand.IntN(2) == 0 {
		s.restartLeader(a, at)
	}
}
