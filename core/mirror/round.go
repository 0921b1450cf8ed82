package mirror

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// promotingInterval replaces a longer refresh.interval.ms during a promotion, and after a round that has
// created partitions.
const promotingInterval = 500 * event.Millisecond

// rounds schedules the work of a mirror's coordinator. Every broker has one for each mirror, and the image determines
// which is active. Two may briefly overlap, which is harmless: their changes are idempotent, and fenced by revision.
type rounds struct {
	current  *round // nil between rounds
	at       event.Time
	problems []string // of the last round
	// unsettled counts the consecutive rounds that were unsettled.
	unsettled int

	topics, groups func(name string) bool // whether the mirror selects one

	copied   map[event.GroupID]uint64 // digest of each group's last copied offsets; never iterated
	active   map[event.GroupID]bool   // groups whose members here have prevented the last commit; never iterated
	copiedAt event.Time               // when all offsets were last committed
	quiet    quiet
}

// reset starts again for a new revision.
func (x *rounds) reset(def *metadata.Mirror) {
	selects := func(include, exclude string) func(string) bool {
		included, excluded := compile(include), compile(exclude)
		return func(name string) bool { return included(name) && !excluded(name) }
	}
	*x = rounds{topics: selects(def.Topics, def.Exclude), groups: selects(def.Groups, def.ExcludeGroups)}
}

// compile returns a function that reports whether a whole name matches a pattern of a mirror.
func compile(expr string) func(name string) bool {
	matches, _, err := coordinator.CompileRegex(expr)
	if err != nil || expr == "" { // the controller has validated it
		return func(string) bool { return false }
	}
	return matches
}

// coordinatorOf returns the broker that runs the rounds of a mirror, or event.NoNode.
func coordinatorOf(im *metadata.Image, name string) event.NodeID {
	var nodes []event.NodeID
	for b := range im.Brokers() {
		if !b.Fenced && !b.InControlledShutdown && !b.ControllerOnly() {
			nodes = append(nodes, b.Node)
		}
	}
	if len(nodes) == 0 {
		return event.NoNode
	}
	return nodes[metadata.PartitionOfKey(name, int32(len(nodes)))]
}

func (x *rounds) tick(l *link) {
	m := l.m
	switch {
	case l.State == metadata.MirrorPaused || coordinatorOf(m.image, l.Name) != m.cfg.Node:
		x.current, x.problems, x.copied, x.quiet = nil, nil, nil, quiet{}
	case x.current == nil && m.now >= x.at:
		r := &round{link: l}
		r.steps = []func(){r.readSource, r.syncTopics, r.readProgress, r.listGroups, r.syncGroups, r.checkDrained}
		x.current = r
		r.next()
	}
}

// round is one pass of the coordinator over the source's topics and groups. It runs its steps in order. Each step ends
// when all of its tasks have.
type round struct {
	link     *link
	steps    []func()
	tasks    []func() // each starts one request
	inFlight int
	failed   bool // the remaining steps are pointless
	hurry    bool
	// unsettled is set if a problem is that a group coordinator did not respond, as is normal while it moves or loads.
	unsettled bool

	problems []string // things that are not mirrored, which prevent a promotion
	notes    []string // things that are deliberately not mirrored
	waiting  string   // why the promotion cannot complete yet

	cluster     *event.MetadataReply
	topics      []*event.MetadataTopicReply // those to mirror
	checkpoints map[event.TP]Checkpoint
	groups      []event.GroupID
	moved       event.GroupID // a group whose offsets have changed since the last round, if any
	ends        uint64        // digest of the source's high watermarks
}

// maxTasks is the number of requests that a round has in flight.
const maxTasks = 16

// next starts further tasks, or the next step.
func (r *round) next() {
	for r.link.rounds.current == r {
		switch {
		case len(r.tasks) > 0 && r.inFlight < maxTasks && !r.failed:
			task := r.tasks[0]
			r.tasks = r.tasks[1:]
			r.inFlight++
			task()
		case r.inFlight > 0:
			return
		case len(r.steps) > 0 && !r.failed:
			step := r.steps[0]
			r.steps = r.steps[1:]
			step()
		default:
			r.finish()
			return
		}
	}
}

// done ends a task. It calls then unless the round has been abandoned.
func (r *round) done(then func()) {
	r.inFlight--
	if r.link.rounds.current == r {
		then()
		r.next()
	}
}

// ask adds a client request to the round. If it fails, so does the round; action completes the phrase "cannot ...".
func ask[R event.Body](r *round, action string, c *event.MirrorCall, then func(R)) {
	r.tasks = append(r.tasks, func() {
		call(r.link.m, c, func(reply R, failure string) {
			r.done(func() {
				if failure == "" {
					then(reply)
				} else {
					r.abort("cannot " + action + ": " + failure)
				}
			})
		})
	})
}

// submit adds a controller request to the round.
func submit[R event.Body](r *round, req event.Body, then func(R)) {
	r.tasks = append(r.tasks, func() {
		send(r.link.m, event.MetadataManager, req, func(reply R) { r.done(func() { then(reply) }) })
	})
}

func (r *round) abort(problem string) {
	if !r.failed {
		r.problems = append(r.problems, problem)
	}
	r.failed = true
}

func (r *round) problem(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

func (r *round) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// readProgress loads the checkpoints.
func (r *round) readProgress() {
	r.tasks = append(r.tasks, func() {
		r.link.readCheckpoints(func(found map[event.TP]Checkpoint, failure string) {
			r.done(func() {
				r.checkpoints = found
				if failure != "" {
					r.abort(failure)
					r.unsettled = true
				}
			})
		})
	})
}

// maxUnsettled is how many unsettled rounds are repeated at once, instead of being reported.
const maxUnsettled = 6

// finish stores the outcome in the mirror's configs, and promotes the mirror if that is due.
func (r *round) finish() {
	l, m := r.link, r.link.m
	l.rounds.unsettled++
	if !r.unsettled {
		l.rounds.unsettled = 0
	} else if l.rounds.unsettled <= maxUnsettled {
		l.rounds.current, l.rounds.at, l.rounds.quiet = nil, m.now+promotingInterval, quiet{}
		return
	}
	l.rounds.problems = limit(r.problems)
	promote := r.mayPromote()
	revision := strconv.FormatInt(l.Revision, 10)
	var ops []event.ConfigOp
	set := func(key, value string) {
		if !slices.Contains(m.image.Configs(event.ResourceMirror, l.Name), event.ConfigEntry{Key: key, Value: value}) {
			ops = append(ops, event.ConfigOp{Key: key, Value: value})
		}
	}
	set(metadata.MirrorChecked, revision)
	set(metadata.MirrorProblems, strings.Join(l.rounds.problems, "\n"))
	set(metadata.MirrorNotes, strings.Join(limit(r.notes), "\n"))
	set(metadata.MirrorWaiting, r.waiting)
	if promote {
		set(metadata.MirrorState, metadata.MirrorPromoted)
	}
	end := func(*event.AlterConfigsReply) { // the next round repeats a change that failed
		if l.rounds.current != r {
			return
		}
		l.rounds.current, l.rounds.at = nil, m.now+l.Refresh
		if r.hurry || l.State == metadata.MirrorPromoting {
			l.rounds.at = min(l.rounds.at, m.now+promotingInterval)
		}
	}
	if len(ops) == 0 {
		end(nil)
		return
	}
	send(m, event.MetadataManager, &event.AlterConfigs{Resources: []event.ConfigAlteration{{
		Type: event.ResourceMirror, Name: l.Name,
		Ops: append(ops, event.ConfigOp{Key: metadata.MirrorRevision, Value: revision}),
	}}}, end)
}

// limit sorts messages, and shortens them to fit in a config.
func limit(messages []string) (lines []string) {
	const maxLines, maxBytes = 50, 600
	slices.Sort(messages)
	for _, text := range messages[:min(len(messages), maxLines)] {
		text = strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
		lines = append(lines, strings.ReplaceAll(text, "\n", " "))
	}
	if more := len(messages) - maxLines; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return lines
}

// digest extends a 64-bit FNV-1a hash by the text of some values.
func digest(h uint64, values ...any) uint64 {
	for _, c := range fmt.Appendln(nil, values...) {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return h
}
