package mirror

import (
	"errors"

	"github.com/highwater-log/highwater/core/autocreated"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// isTaken reports whether this cluster has a topic with the name that a copy can never replace.
func (r *round) isTaken(name string) bool {
	t := r.manager.image.TopicNamed(name)
	return t != nil && !t.IsAutoCreated()
}

// createOrReplace sends req. If an automatically created topic has the name, it first checks that this is empty.
func (r *round) createOrReplace(req *event.CreateMirrorTopic, then func(*event.AdminReply)) {
	existing := r.manager.image.TopicNamed(req.Name)
	if existing == nil {
		addControllerCall(r, req, then)
		return
	}
	req.Replace = existing.ID
	r.ifEmpty(existing, func() { addControllerCall(r, req, then) })
}

// purgeReplaced is the step that purges the empty topics which copies have replaced, and reports the others. It depends
// only on the image, so it also finishes the work of an earlier coordinator.
func (r *round) purgeReplaced() {
	for _, t := range r.manager.image.Trash() {
		name := t.ClientName()
		if !t.IsAutoCreated() || !r.owns(name) {
			continue
		}
		purge := func() { // The next round repeats a purge that has failed.
			addControllerCall(r, &event.PurgeTopic{Name: name, ID: t.ID}, func(*event.AdminReply) {})
		}
		if mutant.Enabled(mutant.MirrorPurgesUnchecked) {
			purge()
			continue
		}
		r.ifEmpty(t, purge)
	}
}

// ifEmpty calls then if the automatically created topic t is empty, and otherwise adds a problem.
func (r *round) ifEmpty(t *metadata.Topic, then func()) {
	described := t.DescribeAutoCreated()
	r.sendQueries(&described, autocreated.Queries(&described), then)
}

func (r *round) sendQueries(t *event.AutoCreatedTopic, queries []autocreated.Query, then func()) {
	if len(queries) == 0 {
		then()
		return
	}
	q := queries[0]
	req := &event.MirrorCall{Broker: q.Broker, Request: q.Request}
	addCall(r, req, func(reply *event.ListOffsetsReply, failure string) {
		if err := q.Check(event.MirrorResult{Reply: reply, Error: failure}); err != nil {
			r.unsettled = r.unsettled || !errors.Is(err, autocreated.ErrWritten)
			r.addProblem("%s", autocreated.Explain(t, err))
			return
		}
		r.sendQueries(t, queries[1:], then)
	})
}
