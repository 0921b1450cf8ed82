//go:build mutants

package group

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_SkippedNewPartitionIsFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for m, want := range map[mutant.ID]int64{mutant.None: 0, mutant.ShareSkipsNewPartition: -1} {
		mutant.Enable(m)
		h := newHarness(t)
		join := &event.ShareHeartbeat{GroupID: "g", MemberID: "a", Epoch: event.EpochJoin, Topics: []string{"later"}}
		h.is("heartbeat", h.code(join), event.CodeNone)
		h.CreateTopic("later", 1)
		load := &event.ShareOp{GroupID: "g", Kind: event.ShareLoad, TP: h.Image.TopicNamed("later").TP(0)}
		h.is("start with "+m.String(), h.Call(load).Reply.(*event.ShareResult).State.Start, want)
	}
}
