package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/wire"
)

const (
	// maxTasks is the number of requests that a round has in flight.
	maxTasks = 16
	// maxUnsettled is how many unsettled rounds are repeated after shortInterval, instead of being reported.
	maxUnsettled = 6
)

// round is one pass of the coordinator over the source's topics and groups. It runs its steps in order. A step adds
// tasks, whose responses may add more, and ends when all of them have.
type round struct {
	manager *Manager
	link    *link
	rounds  *rounds

	steps    []func() // not started yet
	tasks    []func() // not started yet; each sends one request, and calls endTask with its response
	inFlight int      // tasks
	failed   bool     // the remaining tasks and steps are pointless
	finished bool

	// The outcome.
	cluster      string   // the source's cluster ID, if the round has accepted it
	problems     []string // things that are not mirrored, which prevent a promotion
	notes        []string // things that are deliberately not mirrored
	waiting      string   // why the promotion cannot complete yet
	changedTopic bool     // a topic has been created or altered, so the next round follows soon
	// unsettled is set if a problem is that a group coordinator did not respond, as is normal while it moves or loads.
	unsettled bool

	// What each step leaves for the later ones.
	source      *event.MetadataReply
	topics      []*event.MetadataTopicReply // those of the source to mirror
	checkpoints map[event.TP]Checkpoint
	groups      []event.GroupID          // those of the source to mirror
	groupTypes  map[event.GroupID]string // of those, in lower case; never iterated
	configured  map[event.GroupID]bool   // the selected groups with configs; nil if the source does not list them
	movedGroup  event.GroupID            // a group whose offsets have changed since the last round, if any
	endsDigest  uint64                   // of the end offsets of all partitions
}

func newRound(l *link) *round {
	r := &round{manager: l.manager, link: l, rounds: &l.rounds, groupTypes: map[event.GroupID]string{}}
	r.steps = []func(){
		r.readSource, r.syncTopics, r.purgeReplaced, r.readProgress, r.listGroups, r.syncGroups, r.syncGroupConfigs,
		r.checkDrained,
	}
	return r
}

// abandoned reports whether the mirror has changed or ended, or has another coordinator, since the round began.
func (r *round) abandoned() bool { return r.rounds.current != r }

// advance starts further tasks, or the next step, until the round must wait for a response or has finished.
func (r *round) advance() {
	for {
		switch {
		case !r.failed && len(r.tasks) > 0 && r.inFlight < maxTasks:
			task := r.tasks[0]
			r.tasks = r.tasks[1:]
			r.inFlight++
			task()
		case r.inFlight > 0:
			return
		case !r.failed && len(r.steps) > 0:
			step := r.steps[0]
			r.steps = r.steps[1:]
			step()
		default:
			r.finish()
			return
		}
	}
}

// endTask ends a task. Unless the round has been abandoned, it calls apply and continues.
func (r *round) endTask(apply func()) {
	r.inFlight--
	if r.abandoned() {
		return
	}
	apply()
	r.advance()
}

// addCall adds a client request to the round. then receives either the response or an error message.
func addCall[R event.Body](r *round, req *event.MirrorCall, then func(reply R, failure string)) {
	r.tasks = append(r.tasks, func() {
		call(r.manager, req, func(reply R, failure string) {
			r.endTask(func() { then(reply, failure) })
		})
	})
}

// addRequiredCall adds a client request whose failure aborts the round. action completes the phrase "cannot ...".
func addRequiredCall[R event.Body](r *round, action string, req *event.MirrorCall, then func(R)) {
	addCall(r, req, func(reply R, failure string) {
		if failure != "" {
			r.abort("cannot " + action + ": " + failure)
			return
		}
		then(reply)
	})
}

// addControllerCall adds a request to this cluster's controller to the round.
func addControllerCall[R event.Body](r *round, req event.Body, then func(R)) {
	r.tasks = append(r.tasks, func() {
		send(r.manager, event.MetadataManager, req, func(reply R) {
			r.endTask(func() { then(reply) })
		})
	})
}

// abort skips the rest of the round. Only the first reason is reported, because the others usually repeat it.
func (r *round) abort(problem string) {
	if !r.failed {
		r.problems = append(r.problems, problem)
	}
	r.failed = true
}

func (r *round) addProblem(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

func (r *round) addNote(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// readProgress is the step that loads the checkpoints.
func (r *round) readProgress() {
	r.tasks = append(r.tasks, func() {
		r.link.checkpointer.readAll(func(found map[event.TP]Checkpoint, failure string) {
			r.endTask(func() { r.onProgress(found, failure) })
		})
	})
}

func (r *round) onProgress(found map[event.TP]Checkpoint, failure string) {
	if failure != "" {
		r.unsettled = true
		r.abort(failure)
		return
	}
	r.checkpoints = found
}

// finish reports the outcome, and promotes the mirror if that is due.
func (r *round) finish() {
	if r.finished || r.inFlight != 0 {
		invariant.Violated("MI-9: a round of mirror %s finishes twice, or with %d requests in flight",
			r.link.def.Name, r.inFlight)
	}
	r.finished = true

	rs := r.rounds
	if r.unsettled {
		rs.unsettled++
	} else {
		rs.unsettled = 0
	}
	if r.unsettled && rs.unsettled <= maxUnsettled {
		rs.quiet = quiet{}
		rs.scheduleNext(shortInterval)
		return
	}

	r.link.copier.report(r)
	rs.problems = shorten(r.problems)
	promote := false
	if r.link.promoting() {
		promote = r.advancePromotion()
	}
	if promote && (r.failed || len(r.steps) > 0 || len(r.problems) > 0) {
		invariant.Violated("MI-4: mirror %s is promoted by a round with %d steps left and the problems %q",
			r.link.def.Name, len(r.steps), r.problems)
	}
	r.storeOutcome(promote)
}

// storeOutcome reports the outcome to the controller if it has changed, and then ends the round.
func (r *round) storeOutcome(promote bool) {
	def := &r.link.def
	report := &event.ReportMirror{Mirror: def.Name, Promote: promote, Status: event.MirrorStatus{
		Revision: def.Revision, Problems: r.rounds.problems, Notes: shorten(r.notes), Waiting: r.waiting,
		Quiet: r.rounds.quiet.started, SourceCluster: cmp.Or(def.Status.SourceCluster, r.cluster),
	}}
	r.link.copier.addResult(report)
	sameStatus := slices.Equal(wire.Marshal(nil, &report.Status), wire.Marshal(nil, &def.Status))
	if sameStatus && report.Owned == nil && !promote {
		r.end()
		return
	}
	// The result is not needed, because the next round repeats a report that has failed.
	send(r.manager, event.MetadataManager, report, func(*event.AdminReply) { r.end() })
}

// end schedules the next round.
func (r *round) end() {
	if r.abandoned() {
		return
	}
	delay := r.link.def.Refresh
	if r.changedTopic || r.link.promoting() {
		delay = min(delay, shortInterval)
	}
	r.rounds.scheduleNext(delay)
}

// shorten sorts messages in place, and returns as much of them as a status may hold, with one line for each.
func shorten(messages []string) (lines []string) {
	const maxLines, maxLineBytes = 50, 600
	slices.Sort(messages)
	for _, text := range messages[:min(len(messages), maxLines)] {
		text = strings.ToValidUTF8(text[:min(len(text), maxLineBytes)], "")
		lines = append(lines, strings.ReplaceAll(text, "\n", " "))
	}
	if more := len(messages) - maxLines; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return lines
}

// digest hashes the text of some values, in the manner of FNV-1a. Callers add digests, so that the sum does not depend
// on the order in which the source lists things.
func digest(values ...any) uint64 {
	const prime = 1099511628211
	hash := uint64(1)
	for _, b := range fmt.Appendln(nil, values...) {
		hash = (hash ^ uint64(b)) * prime
	}
	// FNV is almost linear in its last bytes, so small changes of two offsets could cancel out in a sum. The finalizer
	// of SplitMix64 prevents that.
	hash = (hash ^ hash>>30) * 0xbf58476d1ce4e5b9
	hash = (hash ^ hash>>27) * 0x94d049bb133111eb
	return hash ^ hash>>31
}
