package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// C-9.
func TestAlterPartition_Answers(t *testing.T) {
	im := happen(t, quorate(t, "2"), "-3 -2 +3") // led by 1, which is in sync alone; 3 is up, and 2 is not
	tp := event.TP{Topic: im.TopicNamed("t").ID}
	p := im.TopicNamed("t").Partition(0)
	if told(im) != "1 [1] [2]" {
		t.Fatal(told(im))
	}
	in := func(n event.NodeID) event.ISRMember { return event.ISRMember{Node: n, BrokerEpoch: im.Broker(n).Epoch} }
	ask := func(change func(*event.AlterPartition, *event.ISRProposal), isr ...event.ISRMember) *event.AlterPartition {
		req := &event.AlterPartition{Broker: 1, Epoch: im.Broker(1).Epoch, Partitions: []event.ISRProposal{
			{TP: tp, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: isr},
		}}
		if change != nil {
			change(req, &req.Partitions[0])
		}
		return req
	}
	type (
		all = *event.AlterPartition
		one = *event.ISRProposal
	)
	for name, c := range map[string]struct {
		req  *event.AlterPartition
		code event.Code
		want string
	}{
		"another one joins":      {ask(nil, in(1), in(3)), event.CodeNone, "1 [1 3] []"},
		"as it is":               {ask(nil, in(1)), event.CodeNone, "1 [1] [2]"},
		"the leader, as before":  {ask(nil, event.ISRMember{Node: 1, BrokerEpoch: -1}), event.CodeNone, "1 [1] [2]"},
		"no such topic":          {ask(func(_ all, q one) { q.TP.Topic = event.UUID{9} }, in(1)), event.CodeUnknownTopicID, ""},
		"no such partition":      {ask(func(_ all, q one) { q.TP.Partition = 1 }, in(1)), event.CodeUnknownTopicOrPartition, ""},
		"a later leader epoch":   {ask(func(_ all, q one) { q.LeaderEpoch++ }, in(1)), event.CodeNotController, ""},
		"a later change":         {ask(func(_ all, q one) { q.PartitionEpoch++ }, in(1)), event.CodeNotController, ""},
		"an earlier leadership":  {ask(func(_ all, q one) { q.LeaderEpoch-- }, in(1)), event.CodeFencedLeaderEpoch, ""},
		"before the last change": {ask(func(_ all, q one) { q.PartitionEpoch-- }, in(1)), event.CodeInvalidUpdateVersion, ""},
		"who does not lead":      {ask(func(r all, _ one) { r.Broker, r.Epoch = 3, im.Broker(3).Epoch }, in(3)), event.CodeFencedLeaderEpoch, ""},
		"nobody in sync":         {ask(nil), event.CodeIneligibleReplica, ""}, // who is eligible is fenced
		"without the leader":     {ask(nil, in(3)), event.CodeInvalidRequest, ""},
		"no replica":             {ask(nil, in(1), in(4)), event.CodeInvalidRequest, ""},
		"one twice":              {ask(nil, in(1), in(3), in(3)), event.CodeInvalidRequest, ""},
		"one who is fenced":      {ask(nil, in(1), in(2)), event.CodeIneligibleReplica, ""},
		"an earlier life":        {ask(nil, in(1), event.ISRMember{Node: 3, BrokerEpoch: in(3).BrokerEpoch - 1}), event.CodeIneligibleReplica, ""},
		"one who was not seen":   {ask(nil, in(1), event.ISRMember{Node: 3, BrokerEpoch: -1}), event.CodeIneligibleReplica, ""},
		"the partition twice":    {ask(func(r all, q one) { r.Partitions = append(r.Partitions, *q) }, in(1)), event.CodeInvalidRequest, ""},
	} {
		records, reply := controller().AlterPartition(im, c.req)
		if reply.Code != event.CodeNone || reply.Codes[0] != c.code {
			t.Errorf("%s: %+v, want %d", name, reply, c.code)
		}
		if c.code == event.CodeIneligibleReplica { // the set stays, and a copy of the proposal is too old from now on
			c.want = told(im)
		} else if c.code != event.CodeNone {
			if len(records) != 0 {
				t.Errorf("%s: refused, with %d records", name, len(records))
			}
			continue
		}
		after := Draft(im, records)
		now := after.TopicNamed("t").Partition(0)
		if told(after) != c.want || now.PartitionEpoch != p.PartitionEpoch+1 || now.LeaderEpoch != p.LeaderEpoch {
			t.Errorf("%s: %s, %+v, want %s", name, told(after), now, c.want)
		}
	}
	for name, req := range map[string]*event.AlterPartition{
		"an earlier registration": ask(func(r all, _ one) { r.Epoch-- }, in(1)),
		"a stranger":              ask(func(r all, _ one) { r.Broker = 9 }, in(1)),
	} {
		if records, reply := controller().AlterPartition(im, req); len(records) != 0 || reply.Code != event.CodeStaleBrokerEpoch {
			t.Errorf("%s: %d records, %+v", name, len(records), reply)
		}
	}
}

// C-8: a follower that lacks a part of what it had is in neither set from now on, and its leader has another epoch. It cannot say anything else, nor of others.
func TestAlterPartition_AFollowerResigns(t *testing.T) {
	im := quorate(t, "2")
	ask := func(by event.NodeID, isr ...event.NodeID) event.Code {
		p := im.TopicNamed("t").Partition(0)
		q := event.ISRProposal{TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
		for _, n := range isr {
			q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: -1})
		}
		records, reply := controller().AlterPartition(im, &event.AlterPartition{Broker: by, Epoch: im.Broker(by).Epoch, Partitions: []event.ISRProposal{q}})
		im = Draft(im, records)
		if now := im.TopicNamed("t").Partition(0); len(records) > 0 && by != 1 && now.LeaderEpoch != p.LeaderEpoch+1 {
			t.Errorf("leader epoch %d behind %d", now.LeaderEpoch, p.LeaderEpoch)
		}
		return reply.Codes[0]
	}
	for _, c := range []struct {
		by   event.NodeID
		isr  []event.NodeID
		code event.Code
		want string
	}{
		{4, []event.NodeID{1, 2, 3}, event.CodeFencedLeaderEpoch, "1 [1 2 3] []"}, // no replica
		{2, []event.NodeID{1, 2, 3}, event.CodeFencedLeaderEpoch, "1 [1 2 3] []"},
		{2, []event.NodeID{1}, event.CodeFencedLeaderEpoch, "1 [1 2 3] []"},
		{2, []event.NodeID{1, 3}, event.CodeNone, "1 [1 3] []"},
		{1, []event.NodeID{1}, event.CodeNone, "1 [1] [3]"}, // 3 lags
		{3, []event.NodeID{1}, event.CodeNone, "1 [1] []"},  // and is not eligible either
	} {
		if code := ask(c.by, c.isr...); code != c.code || told(im) != c.want {
			t.Errorf("%d proposes %v: %d, %s, want %d, %s", c.by, c.isr, code, told(im), c.code, c.want)
		}
	}
}

// The last one in sync, which lacks a part, leaves the partition to who is eligible, if any of them is up: they have what is committed.
func TestAlterPartition_TheLastOneYields(t *testing.T) {
	im := quorate(t, "2")
	ask := func(isr ...event.ISRMember) event.Code {
		p := im.TopicNamed("t").Partition(0)
		records, reply := controller().AlterPartition(im, &event.AlterPartition{Broker: 1, Epoch: im.Broker(1).Epoch, Partitions: []event.ISRProposal{{
			TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: isr,
		}}})
		im = Draft(im, records)
		return reply.Codes[0]
	}
	if code := ask(); code != event.CodeInvalidRequest {
		t.Errorf("others are in sync: %d, %s", code, told(im))
	}
	if code := ask(event.ISRMember{Node: 1, BrokerEpoch: -1}); code != event.CodeNone || told(im) != "1 [1] [2 3]" && told(im) != "1 [1] [3]" {
		t.Fatalf("it is the last one: %d, %s", code, told(im))
	}
	standing := im
	im = Draft(im, controller().Fence(im, 2, true))
	im = Draft(im, controller().Fence(im, 3, true))
	if code := ask(); code != event.CodeIneligibleReplica || !strings.HasPrefix(told(im), "1 [1] ") {
		t.Errorf("nobody eligible is up: %d, %s", code, told(im))
	}
	im = standing
	if code := ask(); code != event.CodeNone || strings.HasPrefix(told(im), "1 ") || strings.Contains(told(im), "1") {
		t.Errorf("it yields: %d, %s", code, told(im))
	}
}

// REPL16: a broker that is registered anew does not lead yet what it led before, although the rest of its registration is still to come.
func TestAlterPartition_NotUnderAnEarlierRegistration(t *testing.T) {
	c, im := controller(), quorate(t, "2")
	records, reply := c.Register(im, &event.RegisterBroker{Broker: 1, Incarnation: event.UUID{0xff}, Directories: im.Broker(1).Directories, Previous: heard(im, 1)})
	im = Draft(im, records[:1])
	p := im.TopicNamed("t").Partition(0)
	_, says := c.AlterPartition(im, &event.AlterPartition{Broker: 1, Epoch: reply.Epoch, Partitions: []event.ISRProposal{{
		TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		ISR: []event.ISRMember{{Node: 1, BrokerEpoch: reply.Epoch}},
	}}})
	if p.Leader != 1 || says.Code != event.CodeNone || says.Codes[0] != event.CodeFencedLeaderEpoch {
		t.Errorf("%+v is answered with %+v", p, says)
	}
}

// What a batch has no room for is asked for again, and the rest holds.
func TestAlterPartition_FitsOneBatch(t *testing.T) {
	c, im := controller(), cluster(1)
	req := &event.AlterPartition{Broker: 1, Epoch: im.Broker(1).Epoch}
	topic := im.TopicNamed("taken.1")
	for p := range topic.Partitions() {
		req.Partitions = append(req.Partitions, event.ISRProposal{
			TP: event.TP{Topic: topic.ID, Partition: p.Number}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
			ISR: []event.ISRMember{{Node: 1, BrokerEpoch: req.Epoch}},
		})
	}
	for left := 2; left >= 0; left-- {
		records, reply := c.AlterPartition(im, req)
		want := slices.Repeat([]event.Code{event.CodeRequestTimedOut}, 2)
		clear(want[:left])
		if len(records) != left || !slices.Equal(reply.Codes, want) || left > 0 && size(records) > c.cfg.MaxBytes {
			t.Fatalf("%d records in %d bytes, %+v", len(records), c.cfg.MaxBytes, reply)
		}
		c.cfg.MaxBytes = size(records) - 1
	}
}
