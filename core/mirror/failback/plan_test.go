package failback

import (
	"errors"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestCheckCovers_AllowsOnlyNewAbortMarkers(t *testing.T) {
	w := record.NewBuilder()
	w.Add(0, nil, nil)
	data := w.Build()
	abort, commit := record.NewMarker(event.Marker{}, 0), record.NewMarker(event.Marker{Commit: true}, 0)
	discarding := func(epoch int32, batches ...record.Batch) *Plan {
		var p Partition
		for offset, b := range batches {
			b.Stamp(int64(offset), epoch)
			p.discard(b, 0)
		}
		return &Plan{Topics: []*Topic{{Partitions: []Partition{p}, local: &event.MetadataTopicReply{}}}}
	}
	accepted := discarding(1, data)
	if err := accepted.checkCovers(discarding(1, data, abort)); err != nil {
		t.Errorf("an abort marker: %v", err)
	}
	for name, later := range map[string]*Plan{
		"a record":            discarding(1, data, data),
		"a commit":            discarding(1, data, commit, abort),
		"an unclean election": discarding(2, data),
	} {
		if err := accepted.checkCovers(later); !errors.Is(err, ErrChanged) {
			t.Errorf("%s: got %v, want ErrChanged", name, err)
		}
	}
}

// noAutoCreated is a cluster in which an operator has created every topic.
type noAutoCreated struct{}

func (noAutoCreated) Call(event.NodeID, event.Body) event.MirrorResult {
	return event.MirrorResult{Reply: &event.ListAutoCreatedTopicsReply{}}
}

func TestSelectTopics_ListsWhatTheSourceLacks(t *testing.T) {
	x := &examination{
		request: &Request{Local: noAutoCreated{}, Selects: func(name string) bool { return name != "excluded" }},
		local: &event.MetadataReply{Topics: []event.MetadataTopicReply{
			{Name: "__consumer_offsets"}, {Name: "excluded"}, {Name: "purged"},
		}},
		source: &event.MetadataReply{},
	}
	if err := x.selectTopics(); err != nil || !slices.Equal(x.plan.Unmatched, []string{"purged"}) {
		t.Errorf("got %q and the error %v, want the purged topic", x.plan.Unmatched, err)
	}
}

// twoCoordinators is a cluster in which broker n leads partition n of two.
type twoCoordinators struct{}

func (twoCoordinators) Call(broker event.NodeID, _ event.Body) event.MirrorResult {
	return event.MirrorResult{Reply: &event.EnforceFencesReply{Partitions: []int32{int32(broker)}, Total: 2}}
}

func TestEndTransactions_NeedsEveryCoordinator(t *testing.T) {
	brokers := []event.Broker{{Node: 0}, {Node: 1}}
	for n := range 3 {
		x := &examination{request: &Request{Local: twoCoordinators{}}}
		x.local = &event.MetadataReply{Brokers: brokers[:n]}
		if err := x.endTransactions(); (err == nil) != (n == 2) {
			t.Errorf("with %d of 2 coordinators, got the error %v", n, err)
		}
	}
}
