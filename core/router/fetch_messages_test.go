package router

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// reuseChecks are the rules for what fetches use again. Each returns how the router has broken it, or nil.
var reuseChecks = map[string]func(t *testing.T) error{
	"a stalled read keeps its message":  checkStalledReadKeepsMessage,
	"a late report is not the first":    checkLateReportIsNotFirst,
	"a new image locates the partition": checkNewImageLocatesAgain,
}

func TestFetch_Reuse(t *testing.T) {
	for name, check := range reuseChecks {
		if err := check(t); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// F-6: the router responds without a read that hangs, but the shard still has that message.
func checkStalledReadKeepsMessage(t *testing.T) error {
	s := ready(t)
	var reads [2]*event.ShardRead
	for i := range reads {
		id, m := s.startFetch(500, 1, 1000, 1000)
		s.watched(2)
		s.state(m[0], id, 0, 0, 100)
		s.state(m[1], id, 1, 0, 0)
		for _, sent := range s.sent {
			if read, ok := sent.Body.(*event.ShardRead); ok {
				reads[i] = read
			}
		}
		s.sent = nil
		s.advance(stalledReadInterval)
		if s.reply[id] == nil || len(reads[i].Items) != 1 || !reads[i].LeasedTo(id) {
			return fmt.Errorf("got %+v and %+v, want a response and an intact read", s.reply[id], reads[i])
		}
	}
	if reads[0] == reads[1] {
		return fmt.Errorf("two reads in progress are both %p", reads[0])
	}
	return nil
}

// The first report of a watch can have changes that the shard never repeats, so a fetch must wait for it.
func checkLateReportIsNotFirst(t *testing.T) error {
	s := ready(t)
	id, m := s.startFetch(2000, 1, 1000, 1000)
	s.state(m[0], id, 0, 0, 100)
	s.state(m[1], id, 1, 0, 0)
	s.sent = nil
	s.from(m[0], id, &event.ShardData{Index: []int{0}, Results: make([]event.FetchPartitionReply, 1), Loading: true})
	s.watched(2)
	s.from(m[1], id, &event.ShardState{Items: []event.ShardFetchState{{Index: 1, Bytes: 10}}})
	s.state(m[0], id, 0, 0, 100)
	if len(s.sent) > 0 {
		return fmt.Errorf("got a %T, want none before the first report of each shard", s.sent[0].Body)
	}
	return nil
}

func checkNewImageLocatesAgain(t *testing.T) error {
	s := newSessionFixture(t, 100)
	s.fetch(3, fresh, want(0))
	edit := s.im.Edit()
	if err := edit.Apply(s.im.Offset()+1, 1, &metadata.RemoveTopicRecord{Topic: topicA}); err != nil {
		t.Fatal(err)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: edit.Image()})
	if got, want := s.fetch(3, next(1, 1), nil), "1 0:-1/0!3"; got != want {
		return fmt.Errorf("got %q, want %q", got, want)
	}
	return nil
}

func TestMessagePool_TakesBackOnlyFromOwner(t *testing.T) {
	var p messagePool[event.ShardRead, *event.ShardRead]
	w := &fetchWait{requestID: event.RequestID{Conn: 1}, shards: make([]watchState, 1)}
	m := p.to(0, w)
	p.takeUnsent(0)
	violation.Expect(t, "F-6", func() { p.put(m, event.RequestID{Conn: 2}) })
	p.put(m, w.requestID)
	violation.Expect(t, "F-6", func() { p.put(m, w.requestID) })
}

func TestMessagePool_Bounds(t *testing.T) {
	for items, want := range map[int]int{1: maxSpareMessages, maxSpareItems / 4: 4, maxSpareItems + 1: 0} {
		var p messagePool[event.ShardRead, *event.ShardRead]
		for range 2 * maxSpareMessages {
			p.put(&event.ShardRead{Items: make([]event.ShardGrant, items)}, event.RequestID{})
		}
		if len(p.spare) != want {
			t.Errorf("got %d spare messages of %d items, want %d", len(p.spare), items, want)
		}
		if got := p.takeSpare(1).Capacity(); got > 1 {
			t.Errorf("a fetch of one partition got a message for %d", got)
		}
	}
}
