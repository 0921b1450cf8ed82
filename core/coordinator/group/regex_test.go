package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestRegex_LongScanSpansSteps(t *testing.T) {
	h := newHarness(t)
	create := func(i int) { h.CreateTopic(fmt.Sprint(strings.Repeat("x", 200), i), 1) }
	for i := range 4 {
		create(i)
	}
	a := h.consumer("a", "")
	a.Topics, a.HasRegex, a.Regex = nil, true, "x{1,1000}."
	a.expect("1 [] Assigning")
	h.wait(1)
	a.expect("2 [0 0 0 0] Stable")
	h.Reload()
	a.expect("2 [0 0 0 0] Stable") // nothing is revoked during the scan
	create(4)
	for range 2 { // the scan in progress does not include the new topic
		a.expect("2 [0 0 0 0] Stable")
		h.wait(1)
	}
	a.expect("3 [0 0 0 0 0] Stable")
	h.CreateTopic("other", 1)
	a.expect("3 [0 0 0 0 0] Stable")
}

func TestRegex_UnicodeIsLimited(t *testing.T) {
	a := newHarness(t).consumer("a", "")
	for _, class := range []string{`\pL`, `\PL`, `[a-\x{100}]`, "[a-é]"} {
		a.HasRegex, a.Regex = true, strings.Repeat(class, 8)
		a.h.is(a.Regex, a.heartbeat(), event.CodeNone)
		a.Regex += class
		a.h.is(a.Regex, a.heartbeat(), event.CodeInvalidRegularExpression)
	}
}

// All members can expire in one step, so removing one must not visit the others.
func TestConsumer_RemovalCostIsIndependentOfSize(t *testing.T) {
	h := newHarness(t)
	for i := range 500 {
		c := h.consumer(fmt.Sprint(i), "")
		h.is("join", c.heartbeat(), event.CodeNone)
	}
	g := h.c.groups["g"].membership.(*consumerGroup)
	members := g.sortedMembers()
	if n := testing.AllocsPerRun(10, func() { g.fence(members[len(g.members)-1]) }); n > 100 {
		t.Errorf("removing one of 500 members takes %v allocations", n)
	}
}
