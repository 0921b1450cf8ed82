package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// dump prints the state that the log must reproduce. It returns false while a classic group is rebalancing.
func (h *harness) dump() (string, bool) {
	var b strings.Builder
	for _, id := range slices.Sorted(maps.Keys(h.c.groups)) {
		for _, t := range h.c.groups[id].offsets {
			for _, o := range t.offsets {
				fmt.Fprintln(&b, id, t.name, o.describe(), o.committedAt, o.attrs.expiresAt)
				if o.attrs.expiresAt < 0 {
					fmt.Fprintln(&b, o.attrs.topicID)
				}
			}
		}
		switch g := h.c.groups[id].membership.(type) {
		case *consumerGroup:
			fmt.Fprintln(&b, g.listing(), g.epoch, g.topicsHash, g.assignmentEpoch, g.assignedAt, g.classics, g.support,
				g.size, len(g.owners), len(g.byInstance))
			for _, m := range g.sortedMembers() {
				fmt.Fprintln(&b, m.memberMetadata, m.epoch, m.previousEpoch, m.state, m.target, m.assigned, m.revoking,
					m.since)
			}
		case *classicGroup:
			if g.state == statePreparing || g.state == stateCompleting {
				return "", false
			}
			if g.generation > 0 {
				fmt.Fprintln(&b, g.listing(), g.generation, g.protocol, g.stateChangedAt)
			}
			for _, m := range g.members {
				fmt.Fprintln(&b, m.Member, m.client, m == g.leader, m.sessionMs, m.rebalanceMs, m.protocols,
					string(m.assignment))
			}
		}
	}
	return b.String(), true
}

// G-2: after random requests, timeouts and write failures, a reload changes nothing. Once the clients stop, every call
// has a response, and no record, group or timer is left.
func TestReplay_ReproducesState(t *testing.T) {
	for seed := range testsize.Pick[uint64](16, 100, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &randomWalk{rng: rand.New(seed), consumerShare: seed % 4, harness: newHarness(t,
				"offsets.retention.minutes", "1", "offsets.retention.check.interval.ms", "7000")}
			for range 400 {
				w.step()
				w.checkOwners()
				if w.rng.Chance(1, 12) {
					w.checkReload()
				}
			}
			w.checkConverges()
			w.Advance(300 * event.Second)
			w.Compact(false)
			w.is("records and groups left", []int{len(w.Records()), len(w.c.groups)}, "[0 0]")
			w.is("next deadline", w.Runtime.NextDeadline(), event.Never)
			w.is("a call waits", slices.ContainsFunc(w.calls, func(r *result) bool { return r.Reply == nil }), false)
		})
	}
}

type randomWalk struct {
	*harness
	rng           *rand.Source
	classics      [3]*classicClient
	consumers     [3]*consumerClient
	consumerShare uint64 // the square of this, in ninths, is the share of KIP-848 steps
	calls         []*result
}

func (w *randomWalk) checkReload() {
	w.Failure = 0
	w.Advance(event.Second)
	before, comparable := w.dump()
	if w.rng.Chance(1, 2) {
		w.Compact(w.rng.Chance(1, 2))
	}
	w.Reload()
	if after, _ := w.dump(); comparable {
		w.is("state after reload", after, before)
	}
}

func (w *randomWalk) step() {
	topic := []string{"t", "u"}[w.rng.IntN(2)]
	switch n := w.rng.IntN(50); {
	case n < 4:
		w.Failure = 0
		w.Advance(event.Time(w.rng.IntN(8000)) * event.Millisecond)
	case n < 7:
		req := commitOf(event.Member{}, -1, topic, int64(w.rng.IntN(99)), int32(w.rng.IntN(7)), int32(w.rng.IntN(7)))
		req.GroupID = []event.GroupID{"g", "other", ""}[w.rng.IntN(3)]
		req.Topics[0].Partitions[0].Metadata = strings.Repeat("m", w.rng.IntN(3))
		if n == 4 {
			req.RetentionMs = 20_000
		} else {
			req.Topics[0].Partitions[1].LeaderEpoch = int32(n)
		}
		w.Call(req)
	case n == 7:
		w.Call(&event.OffsetDelete{GroupID: "g", Topics: firstPartition(topic)})
	case n == 8:
		w.Call(&event.DeleteGroup{GroupID: "g"})
	case n == 9:
		w.Apply(&metadata.RemoveTopicRecord{Topic: w.Image.TopicNamed("u").ID})
		w.CreateTopic("u", int32(1+w.rng.IntN(4)))
	case n == 10:
		w.Failure = []event.Code{event.CodeRequestTimedOut, event.CodeNotEnoughReplicas}[w.rng.IntN(2)]
	case w.rng.Chance(w.consumerShare*w.consumerShare, 9):
		w.stepConsumer(w.rng.IntN(len(w.consumers)))
	default:
		w.stepClassic(w.rng.IntN(len(w.classics)), topic)
	}
}

func (w *randomWalk) stepClassic(i int, topic string) {
	switch c, n := w.classics[i], w.rng.IntN(20); {
	case c == nil || n == 0 || c.joining != nil && code(c.joining) == event.CodeUnknownMemberID:
		w.classics[i] = w.classic([]string{"", "", "a", "b"}[w.rng.IntN(4)])
		w.classics[i].RequireMemberID = w.rng.Chance(1, 2)
	case n == 1:
		c.leave()
	case n < 5:
		c.commit(topic, int64(n))
	case c.heartbeat() != event.CodeNone || n == 5:
		c.join()
		w.calls = append(w.calls, c.joining)
	default:
		w.calls = append(w.calls, c.sync())
	}
}

func (w *randomWalk) stepConsumer(i int) {
	c := w.consumers[i]
	switch n := w.rng.IntN(20); {
	case c == nil || n == 0:
		c = w.consumer(fmt.Sprint("m", w.rng.Uint64()), []string{"", "", "a", "b"}[w.rng.IntN(4)])
		c.Assignor, c.Rack = []string{"", assignorRange}[w.rng.IntN(2)], "rack"
	case n < 4:
		c.Epoch = -1 - int32(w.rng.IntN(2))
	case n == 4:
		c.HasRegex, c.Regex = true, []string{"", "u", "."}[w.rng.IntN(3)]
	case n == 5:
		new(*c).heartbeat() // the response is lost
	}
	w.consumers[i] = c
	if code := c.heartbeat(); c.Epoch < 0 || code != 0 && code != event.CodeCoordinatorNotAvailable {
		w.consumers[i] = nil
	}
}

// checkOwners checks G-5 from the clients' view: no two current members believe that they own the same partition.
func (w *randomWalk) checkOwners() {
	g, _ := findAs[*consumerGroup](w.c, "g", "")
	var all []event.TP
	for _, c := range w.consumers {
		if g != nil && c != nil && g.members[c.MemberID] != nil {
			all = append(all, c.Owned...)
		}
	}
	w.is("distinct owned partitions", len(newPartitions(all)), len(all))
}

// checkConverges lets only the KIP-848 clients continue. They must end up with all of "t".
func (w *randomWalk) checkConverges() {
	w.Failure = 0
	clients := slices.DeleteFunc(w.consumers[:], func(c *consumerClient) bool { return c == nil })
	for range 20 {
		w.Advance(5 * event.Second)
		clients = slices.DeleteFunc(clients, func(c *consumerClient) bool { return c.heartbeat() != 0 })
	}
	owned, id := 0, w.Image.TopicNamed("t").ID
	for _, c := range clients {
		owned += len(partitions(c.Owned).without(func(tp event.TP) bool { return tp.Topic != id }))
	}
	if len(clients) > 0 {
		w.is("final state", fmt.Sprint(w.state(), owned), "Stable6")
	}
}
