package model

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// maxUnsettled is how many consecutive rounds may withhold their status while a group coordinator is unavailable.
const maxUnsettled = 6

// The limits on the problems in a status, and on its notes.
const maxLines, maxLineBytes = 50, 600

// coordinator is what a broker's rounds have found at one revision of a mirror.
type coordinator struct {
	current   *round
	nextAt    event.Time
	unsettled int
	problems  messages

	// These have the offsets of each group as text: those of the last round, and those that this cluster has accepted.
	seen, copied map[event.GroupID]string

	// Since quietAt, every round has found the copy complete, with the ends in quietEnds.
	quiet     bool
	quietAt   event.Time
	quietEnds map[event.TP]int64

	access accessCopy
}

// accessCopy follows the copies of users, ACLs, quotas and schemas.
type accessCopy struct {
	busy     bool
	nextAt   event.Time
	last     *event.MirrorCopied
	revision int64 // at which last began
}

// messages describes the lines of a status. Each element has the phrases that one line must contain.
type messages [][]string

func (m *messages) add(phrases ...string) { *m = append(*m, phrases) }

// match reports whether lines are as many as the messages, and have each of them.
func (m messages) match(lines []string) bool {
	if len(m) > maxLines {
		return len(lines) == maxLines+1 // The last line counts the others.
	}
	for _, phrases := range m {
		if !slices.ContainsFunc(lines, func(line string) bool { return hasPhrases(line, phrases) }) {
			return false
		}
	}
	return len(lines) == len(m)
}

// hasPhrases reports whether a line has each phrase, or may have had before it was cut.
func hasPhrases(line string, phrases []string) bool {
	for _, phrase := range phrases {
		if !strings.Contains(line, strings.ReplaceAll(strings.ToValidUTF8(phrase, ""), "\n", " ")) {
			return len(line) > maxLineBytes-utf8.UTFMax
		}
	}
	return true
}

// round is one pass of the coordinator.
type round struct {
	*link
	inFlight int
	due      map[task]func(req event.Body) // the requests that must follow, each with its check or nil
	stored   []event.ConfigOp              // the request that ends the round, if the step has sent it

	failed, unsettled, changedTopic bool
	problems, notes                 messages

	source      *event.MetadataReply
	selected    []*event.MetadataTopicReply
	checkpoints map[event.TP]mirror.Checkpoint
	groups      groupSync
	ends        endCheck
}

// task identifies a request of a round, or one item of it.
type task struct{ action, subject string }

// coordinates reports whether the image makes this broker the mirror's coordinator.
func (l *link) coordinates() bool {
	var live []int
	for b := range l.image.Brokers() {
		if !b.Fenced && !b.InControlledShutdown && !b.ControllerOnly() {
			live = append(live, int(b.Node))
		}
	}
	return len(live) > 0 && live[metadata.PartitionOfKey(l.def.name, int32(len(live)))] == l.node
}

// resign forgets what may change while the broker runs no rounds.
func (l *link) resign() {
	c := &l.coordinator
	c.current, c.problems, c.seen, c.copied, c.quiet = nil, nil, nil, nil, false
	if !l.coordinates() {
		c.access.last = nil
	}
}

func (l *link) checkRoundDue() {
	c := &l.coordinator
	roundDue := c.current == nil && l.now >= c.nextAt
	accessDue := l.def.copiesAccess() && !c.access.busy && (!l.hasCopiedAccess() || l.now >= c.access.nextAt)
	if (roundDue || accessDue) && !l.def.paused() && l.coordinates() {
		l.failf(property.MirrorSchedule, "the coordinator does not read the source, although that is due")
	}
}

func (l *link) startRound() func(event.Body) {
	c := &l.coordinator
	if l.def.paused() || !l.coordinates() || c.current != nil || l.now < c.nextAt {
		l.failf(property.MirrorSchedule, "a round starts while the mirror is %s, although none is due on this broker",
			l.def.state)
	}
	c.current = &round{link: l, due: map[task]func(event.Body){}}
	return c.current.await(onResult(c.current.onSource))
}

// await returns a continuation that calls then unless the round has been abandoned.
func (r *round) await(then func(event.Body)) func(event.Body) {
	r.inFlight++
	return func(reply event.Body) {
		r.inFlight--
		r.round = r
		if r.coordinator.current == r {
			then(reply)
		}
	}
}

// abort ends the round with a problem.
func (r *round) abort(phrases ...string) {
	if !r.failed {
		r.problems.add(phrases...)
	}
	r.failed = true
}

// perform checks that a request is due.
func (r *round) perform(t task, req event.Body) {
	check, isDue := r.due[t]
	delete(r.due, t)
	if !isDue {
		r.failf(property.MirrorRounds, "the coordinator must not %s %s, but sends %v", t.action, t.subject, req)
	} else if check != nil {
		check(req)
	}
}

// onRequest checks a request of the round, and returns the continuation for its response.
func (r *round) onRequest(body event.Body) func(event.Body) {
	if r.coordinator.current != r {
		r.failf(property.MirrorRounds, "a round continues after a change of the mirror or of its coordinator")
		return nil
	}
	call, isCall := body.(*event.MirrorCall)
	if !isCall {
		return r.onControllerRequest(body)
	}
	r.checkSource(call)
	switch req := call.Request.(type) {
	case *event.DescribeConfigs:
		return r.await(r.onDescribe(req))
	case *event.ListGroups:
		return r.await(r.onListGroups(call.Broker))
	case *event.OffsetFetch:
		if call.Source != nil {
			return r.await(r.onReadOffsets(req))
		}
		r.perform(task{"read the checkpoints in", string(req.GroupID)}, req)
		return r.await(onResult(r.onCheckpoints))
	case *event.OffsetCommit:
		return r.await(r.onCommit(req))
	case *event.ListOffsets:
		return r.await(r.onReadEnds(call.Broker, req))
	}
	r.failf(property.MirrorSchedule, "a round sends %s", pretty.Name(call.Request))
	return nil
}

func (r *round) onCheckpoints(reply *event.OffsetFetchReply) {
	r.checkpoints = r.checkpointsIn(reply)
	if r.checkpoints == nil {
		r.unsettled = true
		r.abort("cannot read the mirror's checkpoints")
	}
}

// afterStep checks the outcome of the round if the step has ended it.
func (r *round) afterStep() {
	c := &r.coordinator
	if c.current != r || r.inFlight > 0 {
		return
	}
	if len(r.due) > 0 && !r.failed {
		t := slices.MinFunc(slices.Collect(maps.Keys(r.due)), func(a, b task) int {
			return strings.Compare(a.action+a.subject, b.action+b.subject)
		})
		r.failf(property.MirrorSchedule, "a round ends, but does not %s %s", t.action, t.subject)
	}
	if r.checkpoints != nil {
		r.endGroups()
	}

	c.unsettled++
	if !r.unsettled {
		c.unsettled = 0
	}
	if r.unsettled && c.unsettled <= maxUnsettled && r.stored == nil {
		c.quiet, c.current, c.nextAt = false, nil, r.now+shortInterval
		return
	}
	if r.def.copiesAccess() && r.hasCopiedAccess() {
		for _, text := range c.access.last.Problems {
			r.problems.add(text)
		}
		for _, text := range c.access.last.Notes {
			r.notes.add(text)
		}
	}
	c.problems = r.problems
	r.checkStatus()
	if r.stored == nil {
		r.end()
	}
}

// end schedules the next round.
func (r *round) end() {
	delay := r.def.refresh()
	if r.changedTopic || r.def.promoting() {
		delay = min(delay, shortInterval)
	}
	if c := &r.coordinator; c.current == r {
		c.current, c.nextAt = nil, r.now+delay
	}
}

// checkStatus checks the configs with which the round leaves the mirror.
func (r *round) checkStatus() {
	after, revision := maps.Clone(r.def.configs), r.def.configs[metadata.MirrorRevision]
	after.apply(r.stored)
	lines := func(key string) []string {
		return strings.FieldsFunc(after[key], func(c rune) bool { return c == '\n' })
	}
	obstacle, state := "it has not been requested", r.def.state
	if r.def.promoting() {
		obstacle = r.advancePromotion()
	}
	if obstacle == "" {
		state = metadata.MirrorPromoted
	}

	switch waiting := after[metadata.MirrorWaiting]; {
	case after[metadata.MirrorState] != state:
		r.failf(property.MirrorRounds, "the round leaves the mirror %s, waiting for %q. The obstacle to a promotion "+
			"is %q", after[metadata.MirrorState], waiting, obstacle)
	case r.stored != nil && !slices.Contains(r.stored, event.ConfigOp{Key: metadata.MirrorRevision, Value: revision}):
		r.failf(property.MirrorRounds, "the round's outcome %v is not conditional on its revision", r.stored)
	case after[metadata.MirrorChecked] != revision || waiting != "" != (state == metadata.MirrorPromoting):
		r.failf(property.MirrorStatus, "the status is of revision %s and waits for %q, but revision %s is %s",
			after[metadata.MirrorChecked], waiting, revision, state)
	case strings.HasPrefix(waiting, "confirming") && !r.coordinator.quiet:
		r.failf(property.MirrorStatus, "the quiet period of the promotion runs despite an obstacle: %s", obstacle)
	case !r.problems.match(lines(metadata.MirrorProblems)):
		r.failf(property.MirrorStatus, "the problems are %q, expected %v", after[metadata.MirrorProblems], r.problems)
	case !r.notes.match(lines(metadata.MirrorNotes)):
		r.failf(property.MirrorStatus, "the notes are %q, expected %v", after[metadata.MirrorNotes], r.notes)
	case r.def.copiesAccess():
		r.checkAccessStatus(after)
	}
}

func (l *link) hasCopiedAccess() bool {
	a := &l.coordinator.access
	return a.last != nil && a.revision == l.def.revision
}

// ownedIn returns what the configs of a mirror record as its own users, ACLs, quotas and schemas.
func ownedIn(c configs) (owned string) {
	for _, part := range metadata.MirrorOwnedConfigs("") {
		owned += c[part.Key]
	}
	return owned
}

func (r *round) checkAccessStatus(after configs) {
	last, summary := r.coordinator.access.last, ""
	if r.hasCopiedAccess() {
		summary = last.Summary
	}
	if after[metadata.MirrorCopied] != summary || last != nil && ownedIn(after) != last.Owned {
		r.failf(property.MirrorStatus, "the status has %q and the entries %q, but the last copy gave %v",
			after[metadata.MirrorCopied], ownedIn(after), last)
	}
}

// onCopyAccess checks a request to copy users, ACLs, quotas and schemas, and returns the continuation for its response.
func (l *link) onCopyAccess(req *event.MirrorCopy) func(event.Body) {
	a, parts := &l.coordinator.access, strings.Split(l.def.configs[metadata.MirrorCopy], ",")
	want := event.MirrorCopy{
		Users: slices.Contains(parts, "users"), ACLs: slices.Contains(parts, "acls"),
		Quotas: slices.Contains(parts, "quotas"), Local: l.def.configs[metadata.MirrorLocal],
		Owned: ownedIn(l.def.configs),
	}
	if a.last != nil {
		want.Owned = a.last.Owned
	}
	early := a.busy || l.hasCopiedAccess() && l.now < a.nextAt
	if *req != want || early || !l.def.copiesAccess() || l.def.paused() || !l.coordinates() {
		l.failf(property.MirrorSchedule, "%v is sent, expected %v when it is due on this broker", *req, want)
	}
	a.busy = true
	began, revision := l.now, l.def.revision
	return onResult(func(reply *event.MirrorCopied) {
		if reply == nil {
			reply = &event.MirrorCopied{Summary: "unknown", Owned: want.Owned, Problems: []string{"cannot copy users"}}
		}
		if !l.hasCopiedAccess() || a.last.Owned != reply.Owned {
			l.coordinator.nextAt = l.now
		}
		*a = accessCopy{last: reply, revision: revision, nextAt: l.now + max(l.def.refresh(), 4*(l.now-began))}
	})
}
