package router

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// withReservedTopics returns a ready fixture that also has the internal topics, and "copy", which a mirror writes.
func withReservedTopics(t *testing.T) *fixture {
	t.Helper()
	s := newFixture(t)
	im := image(t, "copy", metadata.OffsetsTopic, metadata.TransactionsTopic, metadata.SchemasTopic)
	origin := event.Origin{Mirror: "m", MirrorID: 1, Topic: event.UUID{1}}
	edit := im.Edit()
	for i, r := range []metadata.Record{
		&metadata.MirrorRecord{Name: "m", Definition: &event.MirrorDefinition{ID: 1}},
		&metadata.OriginRecord{Topic: im.TopicNamed("copy").ID, Origin: origin},
	} {
		if err := edit.Apply(im.Offset()+1+int64(i), 1, r); err != nil {
			t.Fatal(err)
		}
	}
	s.im = edit.Image()
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im})
	return s
}

func TestReserved_ProduceAndDeleteRecords(t *testing.T) {
	user := &event.Identity{Principal: "User:admin"}
	broker := &event.Identity{Principal: event.BrokerPrincipal}
	for _, c := range []struct {
		topic  string
		client *event.Identity
		want   event.Code
	}{
		{"a", user, event.CodeNone},
		{"copy", user, event.CodePolicyViolation},
		{"copy", broker, event.CodePolicyViolation},
		{metadata.OffsetsTopic, user, event.CodeInvalidTopic},
		{metadata.TransactionsTopic, broker, event.CodeInvalidTopic},
		{metadata.SchemasTopic, user, event.CodeInvalidTopic},
		{metadata.SchemasTopic, nil, event.CodeInvalidTopic},
		{metadata.SchemasTopic, broker, event.CodeNone},
	} {
		s := withReservedTopics(t)
		for _, req := range []event.Body{
			&event.Produce{Acks: 1, Partitions: []event.ProducePartition{{Name: c.topic}}},
			&event.Produce{Acks: 1, Partitions: []event.ProducePartition{{ID: s.im.TopicNamed(c.topic).ID}}},
			&event.DeleteRecords{Partitions: []event.DeleteRecordsPartition{{Name: c.topic}}},
		} {
			id := event.RequestID{Conn: 3, Seq: s.seq}
			s.seq++
			s.sent = nil
			s.step(event.Event{Kind: event.KindRequest, RequestID: id, Client: c.client, Body: req})
			got := event.CodeNone
			switch reply := s.reply[id].(type) {
			case *event.ProduceReply:
				got = reply.Partitions[0].Code
			case *event.DeleteRecordsReply:
				got = reply.Partitions[0].Code
			}
			if routed := len(s.sent) > 0; got != c.want || routed != (c.want == event.CodeNone) {
				t.Errorf("%T for %s by %+v: got %s and routed=%t, want %s", req, c.topic, c.client, got, routed, c.want)
			}
		}
	}
}

func TestReserved_CreatePartitionsFailsOnlyTheMirroredTopic(t *testing.T) {
	s := withReservedTopics(t)
	id := s.request(&event.CreatePartitions{TimeoutMs: 1000, Topics: []event.CreatePartitionsTopic{
		{Name: "a", Count: 9}, {Name: "copy", Count: 2}, {Name: "elsewhere", Count: 3},
	}})
	forwarded, _ := take[*event.CreatePartitions](s)
	response := &event.CreatePartitionsReply{}
	for _, topic := range forwarded.Topics {
		response.Topics = append(response.Topics, event.CreatePartitionsResult{Name: topic.Name})
	}
	s.from(event.MetadataManager, id, response)

	var got []string
	for _, topic := range s.reply[id].(*event.CreatePartitionsReply).Topics {
		got = append(got, topic.Name+" "+topic.Code.String())
	}
	if want := []string{"a NONE", "copy POLICY_VIOLATION", "elsewhere NONE"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReserved_ClientCreatesNoTopicForAMirrorWithASource(t *testing.T) {
	s := withReservedTopics(t)
	id := s.request(&event.CreateMirrorTopic{Name: "forged", Origin: event.Origin{Mirror: "m", MirrorID: 1}})
	s.expectNoMessages()
	if got := s.reply[id].(*event.AdminReply); got.Code != event.CodeResourceNotFound {
		t.Errorf("got %+v, want a refusal", got)
	}
}

func TestReserved_RestoreWritesOnlyRestoringTopics(t *testing.T) {
	s := withReservedTopics(t)
	want := func(topic string, restore bool, want event.Code) {
		t.Helper()
		s.sent = nil
		id := s.request(&event.Produce{Acks: -1, Restore: restore, Partitions: []event.ProducePartition{{Name: topic}}})
		got := event.CodeNone
		if reply, ok := s.reply[id].(*event.ProduceReply); ok {
			got = reply.Partitions[0].Code
		}
		if routed := len(s.sent) > 0; got != want || routed != (want == event.CodeNone) {
			t.Errorf("%s with restore=%t: got %s and routed=%t, want %s", topic, restore, got, routed, want)
		}
	}
	for _, topic := range []string{"a", "copy", metadata.OffsetsTopic, metadata.SchemasTopic} {
		want(topic, true, event.CodePolicyViolation)
	}

	edit := s.im.Edit()
	if err := edit.Apply(s.im.Offset()+1, 1, &metadata.MirrorRecord{
		Name: "m", Definition: &event.MirrorDefinition{ID: 1, State: metadata.MirrorRestoring},
	}); err != nil {
		t.Fatal(err)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: edit.Image()})
	want("copy", true, event.CodeNone)
	want("copy", false, event.CodePolicyViolation)
}
