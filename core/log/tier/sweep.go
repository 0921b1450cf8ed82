package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Both periods are in units of Config.Interval. With its default they are an hour and ten minutes. A deposed leader
// can still write objects for a while, so one listing is not enough.
const (
	sweepPeriod = 120 // between two full sweeps of a partition
	purgeDelay  = 20  // from the first listing of a deleted topic to the last
)

// sweep deletes the objects of a partition that the committed manifest does not name, one page of a listing at a time.
// Objects of later leader epochs are left alone. No other object can become referenced (TS-3): the commits of earlier
// epochs are fenced, this leader has none undecided, and later manifests add only objects of their own epochs.
type sweep struct {
	nextFull event.Time // 0 at first, so that each leader starts with a full sweep
	after    string     // position of the full sweep
	front    bool       // deleted segments wait at the front of the listing
	ranLast  bool       // a page has run since the last upload
	running  bool       // the partition's task is a page
	problem  string     // why the last page failed
}

func (s *sweep) isDue(now event.Time) bool { return s.front || now >= s.nextFull }

// restart makes a full sweep due now, from the first key.
func (s *sweep) restart() {
	s.nextFull = 0
	s.after = ""
}

// onReplaced deletes the old manifest, and schedules the deletion of the segments that next omits. If either manifest
// is not in memory, it leaves both jobs to a full sweep.
func (s *sweep) onReplaced(p *Partition, old event.ObjectRef, next *Manifest) {
	if !p.state.Active || p.manifest == nil || next == nil || !p.manager.owned {
		s.restart()
		return
	}
	if segments := p.manifest.Segments; len(segments) > 0 && !next.HasSegment(segments[0].Index.ID) {
		s.front = true
	}
	if old == (event.ObjectRef{}) {
		return
	}

	keys := []string{ManifestKey(p.remote, old.ID), ProducersKey(p.remote, old.ID)}
	remove := &event.ObjectRequest{Op: event.ObjectDelete, Keys: keys}
	p.manager.send(remove, func(result *event.ObjectResult) {
		if result.Error != "" {
			s.restart()
		}
	})
}

// sweepPage is the task that lists one page of keys and deletes the garbage among them.
func (p *Partition) sweepPage() {
	m := p.manager
	s := &p.sweep
	s.ranLast = true
	s.running = true

	front := s.front
	list := &event.ObjectRequest{Op: event.ObjectList, Key: PartitionPrefix(p.remote), Limit: m.cfg.PageKeys}
	if !front {
		list.After = s.after
	}
	m.send(list, func(result *event.ObjectResult) {
		if result.Error != "" || p.closed || p.manifest == nil || !m.owned {
			p.endTask(result.Error)
			return
		}
		garbage := p.findGarbage(result)
		m.remove(garbage, func(problem string) {
			switch {
			case problem != "":
				// The next sweep task repeats this page.
			case front:
				s.front = len(garbage) == list.Limit
			case s.after != list.After:
				// The sweep was restarted while this page was in flight.
			case len(result.Objects) == list.Limit:
				s.after = result.Objects[list.Limit-1].Key
			default:
				s.after = ""
				s.nextFull = m.now + sweepPeriod*m.cfg.Interval
			}
			p.endTask(problem)
		})
	})
}

// findGarbage returns the keys in a listing that may be deleted.
func (p *Partition) findGarbage(listing *event.ObjectResult) (garbage []string) {
	undecided := p.uploaded != nil || p.proposal != nil && p.proposal.manifest != nil
	if mutant.Enabled(mutant.TierSweepsUndecided) {
		undecided = false
	}
	if undecided {
		invariant.Violated("TS-3: %s is swept while a manifest of leader epoch %d is undecided", p.tp, p.epoch)
	}

	for _, object := range listing.Objects {
		if p.isGarbage(object.Key) {
			garbage = append(garbage, object.Key)
		}
	}
	p.manager.out.Touch(len(listing.Objects) / 8)
	return garbage
}

func (p *Partition) isGarbage(key string) bool {
	id, ok := ParseKey(p.remote, key)
	ofLaterLeader := id.Epoch > p.epoch
	if mutant.Enabled(mutant.TierSweepsLaterEpochs) {
		ofLaterLeader = false
	}
	if mutant.Enabled(mutant.TierKeepsOrphans) {
		ofLaterLeader = id.Epoch != p.epoch
	}
	referenced := id == p.state.Manifest.ID || p.manifest.HasSegment(id)
	return ok && !ofLaterLeader && !referenced
}

// remove deletes objects and calls then with the error, or "".
func (m *Manager) remove(keys []string, then func(problem string)) {
	if len(keys) == 0 {
		then("")
		return
	}
	m.out.Hit("tier/objects-deleted")
	m.send(&event.ObjectRequest{Op: event.ObjectDelete, Keys: keys}, func(r *event.ObjectResult) { then(r.Error) })
}

// purger deletes the objects of deleted topics, one topic at a time. The metadata log lists a topic until a listing
// that started at least purgeDelay after the first has found nothing.
type purger struct {
	topics  []*purge
	running bool
	problem string
}

// purge is the progress of one deleted topic.
type purge struct {
	topic   event.UUID
	nextAt  event.Time // when the next listing is due
	finalAt event.Time // an empty listing that starts at this time or later ends the purge
}

// set replaces the list of deleted topics. Those that stay on it keep their progress.
func (pg *purger) set(m *Manager, topics []event.UUID) {
	old := pg.topics
	pg.topics = nil
	for _, id := range topics {
		if i := slices.IndexFunc(old, func(t *purge) bool { return t.topic == id }); i >= 0 {
			pg.topics = append(pg.topics, old[i])
		} else {
			pg.topics = append(pg.topics, &purge{topic: id, finalAt: m.now + purgeDelay*m.cfg.Interval})
		}
	}
	if len(topics) == 0 {
		pg.problem = ""
	}
	pg.start(m)
}

// start lists and deletes one page of the first topic that is due, unless a page is in progress.
func (pg *purger) start(m *Manager) {
	i := slices.IndexFunc(pg.topics, func(t *purge) bool { return t.nextAt <= m.now })
	if pg.running || !m.owned || i < 0 {
		return
	}
	pg.running = true
	target := pg.topics[i]
	startedAt := m.now

	list := &event.ObjectRequest{Op: event.ObjectList, Key: TopicPrefix(target.topic), Limit: m.cfg.PageKeys}
	m.send(list, func(result *event.ObjectResult) {
		// A topic that the metadata no longer lists as deleted may have been restored.
		if result.Error != "" || !m.owned || !slices.Contains(pg.topics, target) {
			pg.endPage(m, result.Error)
			return
		}

		var keys []string
		for _, object := range result.Objects {
			keys = append(keys, object.Key)
		}
		if len(keys) == 0 {
			target.nextAt = max(target.finalAt, startedAt+m.cfg.Interval)
			if startedAt >= target.finalAt {
				m.out.Hit("tier/topic-purged")
				m.commits.purged = append(m.commits.purged, target.topic)
			}
		}
		m.remove(keys, func(problem string) { pg.endPage(m, problem) })
	})
}

// endPage continues with the next page. After a problem, the purger waits for the next pass instead.
func (pg *purger) endPage(m *Manager, problem string) {
	pg.running = false
	pg.problem = problem
	if problem == "" {
		pg.start(m)
	}
}
