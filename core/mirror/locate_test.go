package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

func TestLocate_NeverReturnsToADeposedLeader(t *testing.T) {
	p := newPartition(newLink(New(Config{Shards: 1})), "t", event.TP{}, 0, event.Origin{})
	for _, step := range []struct{ named, want event.Leader }{
		{event.Leader{Node: 0, Epoch: 3}, event.Leader{Node: 0, Epoch: 3}},
		{event.Leader{Node: 1, Epoch: 2}, event.Leader{Node: 0, Epoch: 3}},
		{event.Leader{Node: 1, Epoch: 4}, event.Leader{Node: 1, Epoch: 4}},
	} {
		p.locate(&event.MetadataTopicReply{Partitions: []event.MetadataPartition{{Leader: step.named}}})
		if p.sourceLeader != step.want {
			t.Errorf("after metadata with %+v: got leader %+v, want %+v", step.named, p.sourceLeader, step.want)
		}
	}
}

func TestLocate_IgnoresACopyAtTheSourcesAddress(t *testing.T) {
	l := newLink(New(Config{Shards: 1}))
	p := newPartition(l, "t", event.TP{}, 0, event.Origin{Topic: event.UUID{1}, Clusters: []string{"source"}})
	topics := []event.MetadataTopicReply{{Name: "t", ID: event.UUID{1}, Partitions: []event.MetadataPartition{{}}}}
	for _, cluster := range []string{"source", "copy", "source"} {
		l.onRefreshed([]*partition{p}, &event.MetadataReply{ClusterID: cluster, Topics: topics}, "")
		if (p.sourceLeader.Node >= 0) != (cluster == "source") {
			t.Errorf("got the leader %+v from cluster %s", p.sourceLeader, cluster)
		}
	}
}

// A broker with old metadata can report an earlier topic of the same name, however often it is asked.
func TestLocate_ContinuesWhenTheSourceNamesTheTopicAgain(t *testing.T) {
	own := &event.MetadataTopicReply{Partitions: []event.MetadataPartition{{}}}
	other := *own
	own.ID, other.ID = event.UUID{1}, event.UUID{2}
	p := newPartition(newLink(New(Config{Shards: 1})), "t", event.TP{}, 0, event.Origin{Topic: own.ID})
	for range recreatedAfter {
		p.locate(&other)
	}
	p.locate(nil)
	if !p.stopped() {
		t.Fatal("the copy of a recreated topic has not stopped")
	}
	p.locate(own)
	if p.stopped() {
		t.Errorf("the copy is still stopped: %s", p.progress.Reason)
	}
	p.stop(event.StopDiverged, "the source was truncated")
	p.locate(own)
	if !p.stopped() {
		t.Error("a copy that has stopped for another reason continues")
	}
}

func TestPartition_StopsOnlyAtAConfirmedTruncation(t *testing.T) {
	p := newPartition(newLink(New(Config{Shards: 1})), "t", event.TP{}, 0, event.Origin{})
	p.probed, p.position, p.queueEnd = true, 9, 9
	for range 2 {
		for range truncatedAfter - 1 {
			p.onOutOfRange(0)
		}
		p.accept(&event.FetchPartitionReply{HighWatermark: 10}, 1) // from the current leader
	}
	if p.stopped() {
		t.Fatalf("a deposed leader has stopped the copy: %s", p.progress.Reason)
	}
	for range truncatedAfter {
		p.onOutOfRange(0)
	}
	if !p.stopped() {
		t.Errorf("the copy continues after %d reports of a truncation", truncatedAfter)
	}
}

// A copy whose log is empty gets the source's leader epoch from its checkpoint. Without that epoch, it could not tell a
// deposed leader from a truncation.
func TestPartition_EmptiesItsLogOnlyAfterACheckpoint(t *testing.T) {
	m := New(Config{Shards: 1})
	m.out = &event.Buf{}
	p := newPartition(newLink(m), "t", event.TP{}, 0, event.Origin{})
	p.sourceStart, p.progress.End = 9, 9
	p.trim()
	if p.trimming {
		t.Fatal("the log is emptied before the checkpoint has its end")
	}
	p.saved = p.progress
	p.trim()
	if !p.trimming {
		t.Error("the log is not emptied after the checkpoint")
	}
}

// A copy that has only skipped offsets has no batch with a leader epoch of the source.
func TestPartition_FencesADeposedLeaderWithoutAnyBatch(t *testing.T) {
	m := New(Config{Shards: 1})
	m.out = &event.Buf{}
	l := newLink(m)
	first := newPartition(l, "t", event.TP{}, 0, event.Origin{})
	first.probed, first.position, first.queueEnd, first.lastEpoch, first.progress.End = true, 9, 9, -1, 9
	s := &stream{manager: m, link: l}
	s.applyResults(&sentFetch{items: []fetchItem{{partition: first, sourceEpoch: 5}}},
		[]event.FetchPartitionReply{{HighWatermark: 9, LastStable: 9}})

	next := newPartition(l, "t", event.TP{}, 1, event.Origin{})
	next.restore(first.checkpoint())
	next.inFlight = 1
	next.onProbed(&event.MirrorProbed{Start: 9, End: 9})
	next.sourceLeader = event.Leader{Epoch: 4}
	s.partitions = []*partition{next}
	if req, _ := s.buildFetch(1); req.Partitions[0].CurrentEpoch != 5 {
		t.Errorf("the next leader fetches in epoch %d, want 5", req.Partitions[0].CurrentEpoch)
	}
}

func TestPartition_KeepsTheEpochOfARewrittenFiller(t *testing.T) {
	p := newPartition(newLink(New(Config{Shards: 1})), "t", event.TP{}, 0, event.Origin{})
	p.progress.End, p.progress.Epoch = 9, 3
	p.fitProgressToLog(&event.MirrorProbed{End: 9, Last: record.Filler(4, 9, 0)})
	if p.progress.Epoch != 3 {
		t.Errorf("got epoch %d, want the checkpoint's", p.progress.Epoch)
	}
}

// The copy begins at a replica that still has a value, and continues at one that has removed it and its tombstone.
func TestPartition_StopsAtALeaderThatHasPurgedMore(t *testing.T) {
	settings, err := metadata.NewSettings(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		clean, purged int64 // of the first leader, and of the second
		stops         bool
	}{{0, 0, false}, {0, 1, false}, {0, 5, true}, {4, 5, true}, {5, 5, false}} {
		m := New(Config{Shards: 1})
		m.settings = settings
		p := newPartition(newLink(m), "t", event.TP{}, 0, event.Origin{})
		p.probed, p.fresh, p.tombstoneMs = true, true, 1000
		p.accept(&event.FetchPartitionReply{Records: [][]byte{batch(0, 0, -1)}, HighWatermark: 9, Clean: test.clean}, 0)
		p.accept(&event.FetchPartitionReply{
			Records: [][]byte{batch(8, 0, -1)}, HighWatermark: 9, Clean: 8, Purged: test.purged,
		}, 0)
		if (p.progress.Cause == event.StopCompacted) != test.stops {
			t.Errorf("%+v: got the stop reason %q", test, p.progress.Reason)
		}
	}
}
