package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Both periods are in units of Config.Interval. With its default they are an hour and ten minutes.
const (
	sweepPeriod = 120 // between two full sweeps of a partition, which find what deposed leaders wrote late
	purgeDelay  = 20  // from the first purge of a deleted topic to the last, which does the same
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

func (s *sweep) restart() { s.nextFull, s.after = 0, "" }

// onReplaced deletes the old manifest, and schedules the deletion of the segments that next omits.
func (s *sweep) onReplaced(p *Partition, old event.ObjectRef, next *Manifest) {
	if !p.state.Active || p.manifest == nil || next == nil || !p.m.owned {
		s.restart()
		return
	}
	s.front = s.front || len(p.manifest.Segments) > 0 && !next.HasSegment(p.manifest.Segments[0].Index.ID)
	if old != (event.ObjectRef{}) {
		remove := &event.ObjectRequest{Op: event.ObjectDelete, Keys: []string{ManifestKey(p.tp, old.ID)}}
		p.m.send(remove, func(r *event.ObjectResult) {
			if r.Error != "" {
				s.restart()
			}
		})
	}
}

func (p *Partition) sweepPage() {
	s, m := &p.sweep, p.m
	front := s.front
	list := &event.ObjectRequest{Op: event.ObjectList, Key: PartitionPrefix(p.tp), Limit: m.cfg.PageKeys}
	s.ranLast, s.running = true, true
	if !front {
		list.After = s.after
	}
	m.send(list, func(r *event.ObjectResult) {
		if r.Error != "" || p.closed || p.manifest == nil || !m.owned {
			p.endTask(r.Error)
			return
		}
		var garbage []string
		for _, o := range r.Objects {
			if p.isGarbage(o.Key) {
				garbage = append(garbage, o.Key)
			}
		}
		m.out.Touch(len(r.Objects) / 8)
		m.remove(garbage, func(problem string) {
			switch {
			case problem != "":
			case front:
				s.front = len(garbage) == list.Limit
			case s.after != list.After: // restarted
			case len(r.Objects) == list.Limit:
				s.after = r.Objects[list.Limit-1].Key
			default:
				s.after, s.nextFull = "", m.now+sweepPeriod*m.cfg.Interval
			}
			p.endTask(problem)
		})
	})
}

func (p *Partition) isGarbage(key string) bool {
	id, ok := ParseKey(p.tp, key)
	later := id.Epoch > p.epoch
	if mutant.Enabled(mutant.TierSweepsLaterEpochs) {
		later = false
	}
	if mutant.Enabled(mutant.TierKeepsOrphans) {
		later = id.Epoch != p.epoch
	}
	return ok && !later && id != p.state.Manifest.ID && !p.manifest.HasSegment(id)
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

type purge struct {
	topic    event.UUID
	at, last event.Time // when the next listing is due, and the last one
}

func (g *purger) set(m *Manager, topics []event.UUID) {
	old := g.topics
	g.topics = nil
	for _, id := range topics {
		if i := slices.IndexFunc(old, func(x *purge) bool { return x.topic == id }); i >= 0 {
			g.topics = append(g.topics, old[i])
		} else {
			g.topics = append(g.topics, &purge{topic: id, last: m.now + purgeDelay*m.cfg.Interval})
		}
	}
	if len(topics) == 0 {
		g.problem = ""
	}
	g.start(m)
}

func (g *purger) start(m *Manager) {
	i := slices.IndexFunc(g.topics, func(x *purge) bool { return x.at <= m.now })
	if g.running || !m.owned || i < 0 {
		return
	}
	x, started := g.topics[i], m.now
	done := func(problem string) {
		g.running, g.problem = false, problem
		if problem == "" {
			g.start(m)
		}
	}
	g.running = true
	list := &event.ObjectRequest{Op: event.ObjectList, Key: TopicPrefix(x.topic), Limit: m.cfg.PageKeys}
	m.send(list, func(r *event.ObjectResult) {
		// A topic that is no longer listed may have been restored.
		if r.Error != "" || !m.owned || !slices.Contains(g.topics, x) {
			done(r.Error)
			return
		}
		var keys []string
		for _, o := range r.Objects {
			keys = append(keys, o.Key)
		}
		if len(keys) == 0 {
			x.at = max(x.last, started+m.cfg.Interval)
		}
		if len(keys) == 0 && started >= x.last {
			m.out.Hit("tier/topic-purged")
			m.commits.purged = append(m.commits.purged, x.topic)
		}
		m.remove(keys, done)
	})
}
