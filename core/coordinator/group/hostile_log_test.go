package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// A log that this coordinator would never write must not violate an invariant, during the load or afterwards.
func TestReplay_InconsistentLogViolatesNothing(t *testing.T) {
	testsize.Require(t, testsize.CI, "replays many random logs")
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &randomWalk{rng: rand.New(seed), consumerShare: seed % 4, harness: newHarness(t)}
			scratch := newHarness(t)
			for range 300 {
				w.step()
				if w.rng.Chance(1, 10) {
					w.reloadWithForgedRecords(scratch.c)
				}
			}
			w.Failure = 0
			w.Advance(300 * event.Second)
		})
	}
}

// reloadWithForgedRecords appends old values under other keys, some with a changed byte. It omits those that scratch
// cannot decode, because they would stop the load.
func (w *randomWalk) reloadWithForgedRecords(scratch *Coordinator) {
	w.Failure = 0
	w.Advance(event.Second)
	records := w.Records()
	for range min(len(records), 8) {
		key := records[w.rng.IntN(len(records))].Key
		source := records[w.rng.IntN(len(records))]
		if source.Key[1] != key[1] { // the record types differ
			key = source.Key
		}
		value := slices.Clone(source.Value)
		if len(value) > 0 && w.rng.Chance(1, 2) {
			value[w.rng.IntN(len(value))] ^= 1 << w.rng.IntN(8)
		}
		if err := scratch.Replay(key, value); err == nil {
			w.c.runtime.Write(key, value)
		}
	}
	w.Advance(event.Millisecond)
	w.Reload()
}

// G-4: the stored classic members of a KIP-848 group may have no protocol in common, or may list one twice.
func TestDowngrade_StoredProtocolsDisagree(t *testing.T) {
	x, y := event.GroupProtocol{Name: "x"}, event.GroupProtocol{Name: "y"}
	for name, test := range map[string]struct {
		members  []protocols
		wantType string
	}{
		"none in common": {[]protocols{{x}, {y}}, "consumer"},
		"listed twice":   {[]protocols{{x, x}, {x}}, "classic"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			last := h.consumer("last", "")
			h.is("join", last.heartbeat(), event.CodeNone)
			for i, list := range test.members {
				m := memberMetadata{protocols: list, sessionMs: 10_000, rebalanceMs: 10_000}
				h.c.runtime.Write(groupKey(keyMember, "g", fmt.Sprint(i)), new(consumerGroup).encodeMetadata(&m))
			}
			h.Advance(event.Millisecond)
			h.Reload()

			last.Epoch = event.EpochLeave
			h.is("leave", last.heartbeat(), event.CodeNone)
			h.is("group type", h.c.groups["g"].membership.listing().Type, test.wantType)
		})
	}
}

// G-14: a stored classic group may list a member ID twice. An upgrade would lose track of one member's partitions.
func TestUpgrade_RefusesRepeatedMemberID(t *testing.T) {
	h := newHarness(t)
	stored := newClassicGroup(&group{coordinator: h.c})
	stored.protocolType = consumerProtocolType
	stored.protocol = assignorRange
	emptySubscription := make([]byte, 10)
	for range 2 {
		stored.add(&classicMember{
			Member: event.Member{MemberID: "a"}, sessionMs: 10_000, rebalanceMs: 10_000,
			protocols: protocols{{Name: assignorRange, Metadata: emptySubscription}},
		})
	}
	h.c.runtime.Write(groupKey(keyClassicGroup, "g"), stored.encode())
	h.Advance(event.Millisecond)
	h.Reload()

	h.is("join", h.consumer("b", "").heartbeat(), event.CodeGroupIDNotFound)
}
