package mirror

import "github.com/highwater-log/highwater/core/event"

// copier schedules the copies of users, ACLs, quotas and schemas on a mirror's coordinator. They run beside
// the rounds, so that a slow registry does not delay group offsets. The rounds store their results.
type copier struct {
	link   *link
	busy   bool
	nextAt event.Time

	last     *event.MirrorCopied // nil if this broker has made no copy since it became the coordinator
	revision int64               // of the mirror, when the last copy began
}

// tick starts a copy if one is due. The first waits until the source's cluster ID is stored, so that every later
// coordinator knows which cluster the entries came from.
func (c *copier) tick() {
	l, m := c.link, c.link.manager
	if !l.def.Copies() || l.def.Status.SourceCluster == "" || c.busy || c.isCurrent() && m.now < c.nextAt {
		return
	}
	req := l.def.CopyRequest()
	if c.last != nil { // It may not have been stored yet.
		req.Owned = c.last.Owned
	}

	c.busy = true
	began, revision := m.now, l.def.Revision
	call(m, l.toSource(event.NoNode, req), func(reply *event.MirrorCopied, failure string) {
		if failure != "" {
			reply = &event.MirrorCopied{
				Summary: "unknown", Owned: req.Owned,
				Problems: []string{"cannot copy users, ACLs, quotas or schemas: " + failure},
			}
		}
		if !c.isCurrent() || c.last.Owned != reply.Owned {
			l.rounds.nextAt = m.now
		}
		c.busy, c.last, c.revision = false, reply, revision
		// A large source is read for at most a fifth of the time.
		c.nextAt = m.now + max(l.def.Refresh, 4*(m.now-began))
	})
}

// isCurrent reports whether the last copy began at the mirror's current revision.
func (c *copier) isCurrent() bool { return c.last != nil && c.revision == c.link.def.Revision }

// forget drops the last result if another broker may make a later copy.
func (c *copier) forget() {
	l := c.link
	if coordinatorOf(l.manager.image, l.def.Name) != l.manager.cfg.Node {
		c.last = nil
	}
}

// report adds the result of the last copy to a round. A promotion waits for a copy that began after it was requested.
func (c *copier) report(r *round) {
	switch {
	case !c.link.def.Copies():
	case c.isCurrent():
		r.problems = append(r.problems, c.last.Problems...)
		r.notes = append(r.notes, c.last.Notes...)
	case c.link.promoting():
		r.delayPromotion("users, ACLs, quotas or schemas are being copied")
	}
}

// addResult adds the result of the last copy to the report of a round.
func (c *copier) addResult(report *event.ReportMirror) {
	def := &c.link.def
	if !def.Copies() {
		return
	}
	if c.isCurrent() {
		report.Status.Copied = c.last.Summary
	} else if report.Status.SourceCluster == "" { // No copy can begin, so clients must not wait for one.
		report.Status.Copied = "unknown"
	}
	if c.last != nil && c.last.Owned != def.Owned {
		report.Owned = new(c.last.Owned)
	}
}
