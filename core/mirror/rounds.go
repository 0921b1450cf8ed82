package mirror

import (
	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// shortInterval replaces a longer refresh.interval.ms during a promotion, and after a round that has changed a topic or
// could not reach a group coordinator.
const shortInterval = 500 * event.Millisecond

// rounds schedules the work of a mirror's coordinator, and holds what one round leaves for the next. Every broker has
// one for each mirror, and the image determines which is active. Two may briefly overlap, which is harmless: their
// changes are idempotent, and fenced by revision.
type rounds struct {
	link         *link
	selectsTopic func(name string) bool
	selectsGroup func(name string) bool

	current   *round // nil between rounds
	nextAt    event.Time
	problems  []string // of the last round that was reported
	unsettled int      // consecutive rounds that were unsettled

	// Group offsets (round_groups.go). The maps are never iterated.
	withOffsets []event.GroupID          // groups that had offsets to copy in the last round
	copied      map[event.GroupID]uint64 // digest of each group's last copied offsets
	active      map[event.GroupID]bool   // groups whose members here have prevented the last commit
	allCopiedAt event.Time               // when even unchanged offsets were last committed

	agreed map[event.GroupID]configValues // the source's group configs when this broker last copied them

	quiet quiet
}

// reset abandons the current round, and starts again for a new revision of the mirror.
func (rs *rounds) reset() {
	def := &rs.link.def
	*rs = rounds{
		link:         rs.link,
		agreed:       rs.agreed,
		selectsTopic: selector(def.Topics, def.Exclude),
		selectsGroup: selector(def.Groups, def.ExcludeGroups),
	}
}

// selector returns a function that reports whether a name matches include, but not exclude.
func selector(include, exclude string) func(name string) bool {
	included, excluded := compile(include), compile(exclude)
	return func(name string) bool { return included(name) && !excluded(name) }
}

// compile returns a function that reports whether a whole name matches a pattern of a mirror. An empty pattern matches
// nothing. So does an invalid one, which the controller does not accept.
func compile(expr string) func(name string) bool {
	matches, _, err := coordinator.CompileRegex(expr)
	if err != nil || expr == "" {
		return func(string) bool { return false }
	}
	return matches
}

// coordinatorOf returns the broker that runs the rounds of a mirror, or event.NoNode.
func coordinatorOf(image *metadata.Image, name string) event.NodeID {
	var candidates []event.NodeID
	for broker := range image.Brokers() {
		if !broker.Fenced && !broker.InControlledShutdown && !broker.ControllerOnly() {
			candidates = append(candidates, broker.Node)
		}
	}
	if len(candidates) == 0 {
		return event.NoNode
	}
	return candidates[metadata.PartitionOfKey(name, int32(len(candidates)))]
}

// tick starts a round if one is due on this broker.
func (rs *rounds) tick() {
	l, m := rs.link, rs.link.manager
	if l.paused() || coordinatorOf(m.image, l.def.Name) != m.cfg.Node {
		// What the earlier rounds have found may be out of date by the time this broker runs another.
		rs.current = nil
		rs.problems = nil
		rs.copied = nil
		rs.withOffsets = nil
		rs.quiet = quiet{}
		l.copier.forget()
		return
	}
	l.copier.tick()
	if rs.current == nil && m.now >= rs.nextAt {
		rs.current = newRound(l)
		rs.current.advance()
	}
}

// scheduleNext ends the current round, and starts the next after delay.
func (rs *rounds) scheduleNext(delay event.Time) {
	rs.current = nil
	rs.nextAt = rs.link.manager.now + delay
}
