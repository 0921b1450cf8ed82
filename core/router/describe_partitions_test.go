package router

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// readAllPages follows the cursor to the end and formats the pages, separated by " | ".
func readAllPages(t *testing.T, s *fixture, req event.DescribeTopicPartitions) string {
	t.Helper()
	var pages []string
	for range 20 {
		r := s.reply[s.request(&req)].(*event.DescribeTopicPartitionsReply)
		var page strings.Builder
		for _, topic := range r.Topics {
			fmt.Fprintf(&page, "%s", topic.Name)
			if topic.Code != event.CodeNone {
				fmt.Fprintf(&page, "!%d", topic.Code)
			}
			for _, p := range topic.Partitions {
				fmt.Fprintf(&page, " %d", p.Partition)
			}
			page.WriteString(";")
		}
		pages = append(pages, page.String())
		if r.Next == nil {
			return strings.Join(pages, " | ")
		}
		req.From = *r.Next
	}
	t.Fatal("pagination did not end after 20 pages")
	return ""
}

func TestDescribeTopicPartitions_Pages(t *testing.T) {
	s := ready(t)
	some := []string{"a", "absent", "b/d", "elsewhere"}
	for _, test := range []struct {
		req  event.DescribeTopicPartitions
		want string
	}{
		{event.DescribeTopicPartitions{All: true, Limit: 100}, "a 0 1 2 3 4 5 6 7;elsewhere 0 1;"},
		{event.DescribeTopicPartitions{All: true, Limit: 8}, "a 0 1 2 3 4 5 6 7; | elsewhere 0 1;"},
		{event.DescribeTopicPartitions{All: true, Limit: 3}, "a 0 1 2; | a 3 4 5; | a 6 7;elsewhere 0; | elsewhere 1;"},
		{event.DescribeTopicPartitions{Names: some, Limit: 9},
			"a 0 1 2 3 4 5 6 7;absent!3;b/d!17;elsewhere 0; | elsewhere 1;"},
		{event.DescribeTopicPartitions{Names: some, Limit: 8}, "a 0 1 2 3 4 5 6 7; | absent!3;b/d!17;elsewhere 0 1;"},
		{event.DescribeTopicPartitions{Names: some[1:2], Limit: 1}, "absent!3;"},
		// The cursor's topic may have changed since the previous page.
		{event.DescribeTopicPartitions{All: true, Limit: 9, From: event.TopicCursor{Name: "a", Partition: 99}},
			"a;elsewhere 0 1;"},
		{event.DescribeTopicPartitions{All: true, Limit: 9, From: event.TopicCursor{Name: "deleted", Partition: 1}},
			"elsewhere 0 1;"},
		{event.DescribeTopicPartitions{All: true, Limit: 9, From: event.TopicCursor{Name: "z"}}, ""},
	} {
		if got := readAllPages(t, s, test.req); got != test.want {
			t.Errorf("%+v:\ngot  %s\nwant %s", test.req, got, test.want)
		}
	}
}

func TestDescribeTopicPartitions_ReportsELR(t *testing.T) {
	s := ready(t)
	e := s.im.Edit()
	if err := e.Apply(s.im.Offset()+1, 1, &metadata.PartitionChangeRecord{
		Topic: event.UUID{0xb}, Leader: metadata.LeaderUnchanged, Recovering: metadata.RecoveringUnchanged,
		ELR: []event.NodeID{2},
	}); err != nil {
		t.Fatal(err)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: e.Image()})
	r := s.reply[s.request(&event.DescribeTopicPartitions{Names: []string{"elsewhere"},
		Limit: 9})].(*event.DescribeTopicPartitionsReply)
	led, orphan := r.Topics[0].Partitions[0], r.Topics[0].Partitions[1]
	if led.Leader.Node != 2 || fmt.Sprint(led.Replicas, led.ISR, led.ELR, led.Offline) != "[1 2] [1] [2] [2]" ||
		led.Code != event.CodeNone {
		t.Errorf("%+v", led)
	}
	if orphan.Leader.Node != -1 || orphan.Code != event.CodeLeaderNotAvailable {
		t.Errorf("%+v", orphan)
	}
}
