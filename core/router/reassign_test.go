package router

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestReassign_RelaysResponseOrTimesOut(t *testing.T) {
	a := event.PartitionNamed{Name: "a", Partition: 3}
	for _, c := range []struct {
		req, reply event.Body
		late       string
	}{
		{
			&event.AlterPartitionReassignments{TimeoutMs: 100, Partitions: []event.Reassignment{{PartitionNamed: a}}},
			&event.AlterPartitionReassignmentsReply{},
			"&{[{{a 3} REQUEST_TIMED_OUT The request timed out but may still take effect.}]}",
		},
		{&event.ElectLeaders{TimeoutMs: 100, Partitions: []event.PartitionNamed{a}}, &event.ElectLeadersReply{},
			"&{NONE [{{a 3} REQUEST_TIMED_OUT The request timed out but may still take effect.}]}"},
		{&event.ElectLeaders{TimeoutMs: 100, All: true}, &event.ElectLeadersReply{}, "&{REQUEST_TIMED_OUT []}"},
	} {
		s := ready(t)
		in := s.request(c.req)
		if len(s.sent) != 1 || s.sent[0].To != event.MetadataManager || s.sent[0].Body != c.req {
			t.Fatalf("%T: %+v", c.req, s.sent)
		}
		s.from(event.MetadataManager, in, c.reply)
		if s.reply[in] != c.reply {
			t.Errorf("%T: the controller's response was not relayed", c.req)
		}
		late := s.request(c.req)
		s.advance(100 * event.Millisecond)
		if got := fmt.Sprint(s.reply[late]); got != c.late {
			t.Errorf("%T: %s, want %s", c.req, got, c.late)
		}
	}
}

func TestListReassignments(t *testing.T) {
	s := ready(t)
	e := s.im.Edit()
	if err := e.Apply(s.im.Offset()+1, 1, &metadata.PartitionChangeRecord{
		Topic: topicA, Partition: 3, Leader: metadata.LeaderUnchanged, Recovering: metadata.RecoveringUnchanged,
		Replicas: []event.NodeID{3, 1, 2}, Adding: []event.NodeID{3}, Removing: []event.NodeID{2},
	}); err != nil {
		t.Fatal(err)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: e.Image()})
	list := func(names ...event.PartitionNamed) string {
		return fmt.Sprint(s.reply[s.request(&event.ListPartitionReassignments{All: names == nil, Partitions: names})])
	}
	on := event.PartitionNamed{Name: "a", Partition: 3}
	for got, want := range map[string]string{
		list():   "&{NONE  [{{a 3} [3 1 2] [3] [2]}]}",
		list(on): "&{NONE  [{{a 3} [3 1 2] [3] [2]}]}",
		list(event.PartitionNamed{Name: "a", Partition: 2}, event.PartitionNamed{Name: "a", Partition: 99},
			event.PartitionNamed{Name: "x"}): "&{NONE  []}",
	} {
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
