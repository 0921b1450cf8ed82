package mirror

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror/failback"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/scenario/mirror/model"
)

const (
	standbyName  = "standby" // the mirror in the standby
	failbackName = "back"    // the mirror in the target
	aheadGroup   = "ahead"   // has read everything in the target before the failback
)

// standby is the third cluster, which mirrors the target until it is promoted by force.
type standby struct {
	*site
	run         *run
	began       event.Time
	promoted    bool // and has taken writes
	failingBack bool
	clients     runningClients
}

// accepted is a partition of a plan that the operator has confirmed.
type accepted struct {
	failback.Partition
	at event.Time
}

func newStandby(r *run) *standby {
	s := &standby{run: r, clients: runningClients{acknowledged: map[place]int64{}}}
	h := r.plan.Header
	h.Seed, h.Mirror = h.Seed+1, &fault.MirrorSetup{Nodes: 1}
	launched, _ := r.launch(Side{
		Name: Standby, Header: h.TargetHeader(), Hooks: model.Hooks(1).Then(external.Durability(nil)),
		CallMirror: func(call *event.MirrorCall, respond func(*event.MirrorResult)) {
			r.execute(s.site, r.target, call, respond)
		},
	})
	s.site = &site{Cluster: launched, brokers: 1}
	s.began = s.Now()
	return s
}

func (s *standby) step() {
	s.AdvanceTo(s.began + s.run.now)
	if checker, text := s.Failure(); checker != "" {
		s.run.fail(checker, "%s%s", verdictPrefix(Standby), text)
	}
}

// setMirror repeats a change of a mirror's configs until its state is the given one.
func setMirror(a *client, c *site, name, state string, configs ...string) {
	a.retry(property.Liveness, func() string {
		if c.mirror(name).State == state {
			return ""
		}
		code := a.tryMirror(c, name, state, configs...)
		return fmt.Sprintf("mirror %s is not %s: %d", name, state, code)
	})
}

func createMirror(a *client, c *site, name string) {
	setMirror(a, c, name, metadata.MirrorRunning, metadata.MirrorServers, "node-0:9092", metadata.MirrorRefresh, "300",
		metadata.MirrorTopics, a.topicPattern(), metadata.MirrorSkipDeleted, ".*",
		metadata.MirrorSkipCompacted, ".*", metadata.MirrorReplicas, strconv.Itoa(min(3, c.brokers)))
}

// follow mirrors the target, promotes the standby, and writes to it. The promotion waits until there is something to
// keep: any record if the plan has a time for it, and otherwise the open transactions of the target's own clients.
func (s *standby) follow(a *client) {
	promoteAt := a.plan.Header.Mirror.Failback.PromoteAt
	a.await(func() bool { return promoteAt > 0 || s.failingBack })
	createMirror(a, s.site, standbyName)
	if promoteAt > 0 {
		for a.now < promoteAt || !s.failingBack && !slices.ContainsFunc(a.places(s.site), s.hasRecords) {
			a.sleep(50 * ms)
		}
		a.awaitOpenTransaction(s.site)
	} else {
		a.retry(property.MirrorProgress, s.compareAccounts)
	}
	setMirror(a, s.site, standbyName, metadata.MirrorPromoted)
	s.write(a)
	s.promoted = true
}

func (s *standby) hasRecords(at place) bool {
	end := s.highWatermark(at)
	return end > 0
}

// compareAccounts returns "" if the standby has all of accountsTopic.
func (s *standby) compareAccounts() string {
	for _, at := range []place{{accountsTopic, 0}, {accountsTopic, 1}} {
		want := s.run.target.highWatermark(at)
		if got := s.highWatermark(at); got < want {
			return fmt.Sprintf("the standby has copied %s up to offset %d of %d", at, got, want)
		}
	}
	return ""
}

// write appends a few records to each partition of the standby.
func (s *standby) write(a *client) {
	for _, at := range a.places(s.site) {
		for range a.rand.IntN(4) {
			a.produce(s.site, at, standbyName)
		}
	}
}

// caller implements failback.Cluster.
type caller struct {
	client *client
	site   *site
}

func (c caller) Call(broker event.NodeID, req event.Body) event.MirrorResult {
	c.client.standby.clients.interfere(c.client, req)
	resp := c.client.exchange(c.site.Dial, c.client.route(c.site, broker, req), protocol.EncodeFailback(req))
	if resp == nil {
		return event.MirrorResult{Error: "no response"}
	}
	return protocol.DecodeFailback(req, resp)
}

func (s *standby) request(a *client, refused map[string]bool) *failback.Request {
	return &failback.Request{
		Local: caller{a, a.target}, Source: caller{a, s.site}, Mirror: failbackName, NowMs: a.wallMs(),
		Selects:      func(topic string) bool { return !refused[topic] },
		SelectsGroup: func(string) bool { return true },
		Each: func(n int, do func(int) error) (err error) {
			for i := 0; i < n && err == nil; i++ {
				err = do(i)
			}
			return err
		},
	}
}

// diverge starts clients in the target, which keep writing after the standby has been promoted.
func (s *standby) diverge(a *client) {
	c := &s.clients
	c.createTopics(a)
	c.begin(a, "copied-1", true)
	c.begin(a, "copied-2", true)
	s.failingBack = true
	a.await(func() bool { return s.promoted })
	if a.rand.IntN(2) == 0 {
		c.commitOne(a)
	}
	for _, at := range a.places(a.target) {
		c.write(a, at)
	}
	c.begin(a, "late", true)
	c.begin(a, "processor", false)
	s.commitEnds(a)
	if a.rand.IntN(2) == 0 {
		a.spawn(c.keepWriting)
	}
}

// failBack makes the target, which has been promoted, a copy of the standby.
func (s *standby) failBack(a *client) {
	s.diverge(a)
	injector := a.spawn(s.injectFaults)
	createMirror(a, a.target, failbackName)
	planned, refused := map[place]accepted{}, map[string]bool{}
	s.repeatCommand(a, planned, refused)
	s.write(a)
	a.await(func() bool { return injector.ended })
	if _, found := planned[place{accountsTopic, 0}]; found && !refused[accountsTopic] {
		checkAborted(a)
	}
	s.clients.finish(a)
	a.await(func() bool { return a.target.LatestImage() != nil })
	for _, at := range a.places(a.target) {
		if p, found := planned[at]; found && !refused[at.topic] {
			s.clients.check(a, at, p)
			s.checkConverged(a, at, p.Divergence)
		}
	}
}

// repeatCommand runs the failback until it is complete. The clients can change the topics until those are fenced, so
// the first plan may be out of date. The operator may then cancel the failback once, which lets that happen again.
func (s *standby) repeatCommand(a *client, planned map[place]accepted, refused map[string]bool) {
	cancels, began := a.rand.IntN(3) == 0, a.now
	done := s.runCommand(a, planned, refused, true)
	if !done && cancels {
		s.cancel(a)
		a.sleep(100 * ms)
		done = s.runCommand(a, planned, refused, true)
	}
	if !done {
		a.sleep(100 * ms)
		s.runCommand(a, planned, refused, false)
	}
	if a.now > began+retryLimit {
		a.source.Hit("mirroring/failback-rounds-are-slow")
	}
}

// runCommand tries the failback for retryLimit, and reports whether it is complete. Like an operator, it excludes the
// topics that are refused. If the topics have changed, it returns if that is expected, or else takes a new plan.
func (s *standby) runCommand(
	a *client, planned map[place]accepted, refused map[string]bool, expectsChange bool,
) (done bool) {
	var plan *failback.Plan
	a.retry(property.Liveness, func() string {
		request := s.request(a, refused)
		if plan == nil {
			shown, err := failback.Examine(request)
			if err != nil {
				return err.Error()
			}
			for _, r := range shown.Refused {
				s.checkRefusal(a, r)
				refused[r.Topic] = true
			}
			if len(shown.Refused) > 0 {
				return "topics are refused"
			}
			s.checkPlan(a, shown, planned)
			plan = shown
		}
		fenced, err := plan.Fence(request)
		if err == nil {
			err = fenced.Apply(request.Local)
		}
		if err == nil {
			done = true
			return ""
		}
		if errors.Is(err, failback.ErrChanged) {
			a.source.Hit("mirroring/failback-changed")
			if expectsChange {
				return ""
			}
			plan = nil
		}
		return err.Error()
	})
	return done
}

// cancel ends the failback, after which a topic that has not been truncated must take writes (failback-fenced).
func (s *standby) cancel(a *client) {
	a.retry(property.FailbackFenced, func() string {
		a.tryOperation(a.target, &event.RemoveFences{Mirror: failbackName})
		if a.target.Ledger().Image().IsMirrored(accountsTopic) {
			return ""
		}
		return s.clients.write(a, place{accountsTopic, 0})
	})
}

// commitEnds commits the end of each partition of the target for aheadGroup.
func (s *standby) commitEnds(a *client) {
	for _, at := range a.places(a.target) {
		end := a.target.highWatermark(at)
		a.retry(property.Liveness, func() string {
			if a.target.topic(at.topic) != nil && !a.commit(a.target, aheadGroup, at, end) {
				return "a group cannot commit its offset in " + at.String()
			}
			return ""
		})
	}
}

// injectFaults injects one fault after the other. Most of them begin just after a topic has been fenced or
// truncated.
func (s *standby) injectFaults(a *client) {
	actions := []string{fault.DoKill, fault.DoPowerLoss, fault.DoOutage}
	if a.target.brokers > 1 {
		actions = append(actions, fault.DoPause, fault.DoPartition)
	}
	injector := newInjector(a.run)
	fences := func() (n int) {
		for t := range a.target.Ledger().Image().Topics() {
			if t.IsFenced() {
				n++
			}
		}
		return n
	}
	for range a.plan.Header.Mirror.Failback.Faults {
		before, limit := fences(), a.now+a.between(0, 4*event.Second)
		a.await(func() bool { return fences() != before || a.now >= limit })
		f := fault.Fault{
			Do: actions[a.rand.IntN(len(actions))], On: fault.Trigger{Node: a.rand.IntN(a.target.brokers)},
			For: a.between(50*ms, 2*event.Second), Seed: a.rand.Uint64(), All: a.rand.IntN(4) == 0,
		}
		injector.inject(a, &f)
	}
}

// isCopy reports whether the standby's topic was copied from the one that the target has now.
func (s *standby) isCopy(topic string) bool {
	origin, _ := s.LatestImage().Origin(topic)
	own := s.run.target.Ledger().Image().TopicNamed(topic)
	return own != nil && own.ID == origin.Topic
}

// checkRefusal checks that the ledger explains why a topic cannot fail back (failback-exact).
func (s *standby) checkRefusal(a *client, r failback.Refusal) {
	a.source.Hit("mirroring/failback-refused")
	im := a.target.Ledger().Image()
	own := im.TopicNamed(r.Topic)
	if own == nil || !s.isCopy(r.Topic) || own.Count() > s.topic(r.Topic).Count() || im.IsProtected(r.Topic) {
		return
	}
	for p := range own.Partitions() {
		if p.Tier.End > 0 {
			return
		}
	}
	a.fail(property.FailbackExact, "topic %s is refused without cause: %s", r.Topic, r.Reason)
}

// committed returns the ledger's history of a partition, and the batches that it has committed.
func (c *site) committed(at place) (*ledger.Partition, ledger.Path) {
	p := c.Ledger().Partition(c.Ledger().Image().TopicNamed(at.topic).TP(at.partition))
	return p, p.Newest().Committed
}

// copiedEnd returns the end of the last batch with records that the standby has copied, from its ledger.
func (s *standby) copiedEnd(at place) (end int64) {
	_, path := s.committed(at)
	for _, b := range path {
		if b.Header.Count() > 0 && b.Header.BaseSequence() < -1 {
			end = b.Next
		}
	}
	return end
}

// checkPlan compares a plan with the ledgers of both clusters (failback-exact), and adds its partitions to planned.
func (s *standby) checkPlan(a *client, plan *failback.Plan, planned map[place]accepted) {
	for _, t := range plan.Topics {
		if a.target.Ledger().Image().IsMirrored(t.Name) {
			continue // An earlier request has taken effect since, so the controller refuses this one.
		}
		if !s.isCopy(t.Name) {
			a.fail(property.FailbackExact, "topic %s would be truncated, but the standby has copied another", t.Name)
			return
		}
		for _, p := range t.Partitions {
			at := place{t.Name, p.Partition}
			planned[at] = accepted{p, a.now}
			s.checkPartition(a, at, p)
		}
	}
}

func (s *standby) checkPartition(a *client, at place, p failback.Partition) {
	a.source.Count(property.FailbackExact)
	own, path := a.target.committed(at)
	copied, _ := s.committed(at)
	want := s.copiedEnd(at)
	compacted := own.Rewritten > 0 || copied.Rewritten > 0
	deleted := max(own.Trimmed, own.Expired, copied.Trimmed)
	mayLackEarlier := max(own.Trimmed, own.Expired) > 0 // The standby may have kept records that are deleted here.
	records := int64(0)
	for _, b := range path.Below(p.End).From(p.Divergence) {
		if !b.Header.Control() {
			records += int64(b.Header.Count())
		}
	}
	switch {
	case p.Recopy == "" && p.Divergence > want, !compacted && deleted < want && p.Divergence != want:
		a.fail(property.FailbackExact, "%s diverges at offset %d, but the plan is %+v", at, want, p)
	case !compacted && deleted < want && p.Recopy != "" && !mayLackEarlier:
		a.fail(property.FailbackExact, "%s is copied again without cause: %+v", at, p)
	case !compacted && deleted <= p.Divergence && p.Records != records:
		a.fail(property.FailbackExact, "%s loses %d records, but the plan is %+v", at, records, p)
	}
}

// checkConverged waits until a partition of the target has what the standby's has (failback-converges). The target's
// own checkers then compare its replicas.
func (s *standby) checkConverged(a *client, at place, divergence int64) {
	a.retry(property.FailbackConverges, func() string {
		want, got := a.read(s.site, at), a.read(a.target, at)
		offsets := a.offsets(a.target, aheadGroup)
		switch {
		case want == nil || got == nil || offsets == nil:
			return at.String() + " cannot be read"
		case offsets[at].Offset > divergence:
			return fmt.Sprintf("%s diverges at offset %d, but a group is at %d", at, divergence, offsets[at].Offset)
		case hasForeignMetadata(offsets[at]):
			return pretty.Sprintf("%s: a group has the metadata of another offset: %+v", at, offsets[at])
		case got.end != want.end || got.stable != got.end:
			return pretty.Sprintf("%s ends at offset %d and is stable up to %d, but the standby's ends at %d: %+v", at,
				got.end, got.stable, want.end, a.offsets(a.target, metadata.MirrorGroupPrefix+failbackName)[at])
		}
		return s.compareRecords(a, at, got, want)
	})
	a.source.Hit("mirroring/failed-back")
}

// compareRecords returns how the target's records differ from the standby's, or "". Each cluster compacts on its own.
func (s *standby) compareRecords(a *client, at place, got, want *contents) string {
	own, _ := a.target.committed(at)
	copied, _ := s.committed(at)
	for _, e := range got.records {
		i, found := slices.BinarySearchFunc(want.records, e.offset, func(e entry, offset int64) int {
			return int(e.offset - offset)
		})
		// The standby may also have copied a filler, if the target's leader had compacted more than this replica.
		removed := e.offset < max(want.start, copied.Rewritten, own.Rewritten)
		if found && want.records[i] != e || !found && !removed {
			return pretty.Sprintf("%s has %+v, which the standby does not", at, e)
		}
	}
	for _, e := range want.records {
		if e.offset >= max(got.start, own.Rewritten) && !slices.Contains(got.records, e) {
			return pretty.Sprintf("%s lacks %+v", at, e)
		}
	}
	return ""
}
