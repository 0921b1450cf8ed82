package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// C-9.
func TestAlterPartition_Responses(t *testing.T) {
	im := applyEvents(t, replicatedCluster(t, "2"), "-3 -2 +3") // 1 is leader and the only ISR member; 2 is fenced
	tp := event.TP{Topic: im.TopicNamed("t").ID}
	p := im.TopicNamed("t").Partition(0)
	if formatLeadership(im) != "1 [1] [2]" {
		t.Fatal(formatLeadership(im))
	}
	in := func(n event.NodeID) event.ISRMember { return event.ISRMember{Node: n, BrokerEpoch: im.Broker(n).Epoch} }
	request := func(
		change func(*event.AlterPartition, *event.ISRProposal), isr ...event.ISRMember,
	) *event.AlterPartition {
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
		"expand":               {request(nil, in(1), in(3)), event.CodeNone, "1 [1 3] []"},
		"unchanged":            {request(nil, in(1)), event.CodeNone, "1 [1] [2]"},
		"member without epoch": {request(nil, event.ISRMember{Node: 1, BrokerEpoch: -1}), event.CodeNone, "1 [1] [2]"},
		"no such topic": {request(func(_ all, q one) { q.TP.Topic = event.UUID{9} }, in(1)),
			event.CodeUnknownTopicID, ""},
		"no such partition": {request(func(_ all, q one) { q.TP.Partition = 1 }, in(1)),
			event.CodeUnknownTopicOrPartition, ""},
		"newer leader epoch": {request(func(_ all, q one) { q.LeaderEpoch++ }, in(1)), event.CodeNotController, ""},
		"newer partition epoch": {request(func(_ all, q one) { q.PartitionEpoch++ }, in(1)), event.CodeNotController,
			""},
		"stale leader epoch": {request(func(_ all, q one) { q.LeaderEpoch-- }, in(1)), event.CodeFencedLeaderEpoch,
			""},
		"stale partition epoch": {request(func(_ all, q one) { q.PartitionEpoch-- }, in(1)),
			event.CodeInvalidUpdateVersion, ""},
		"not the leader": {request(func(r all, _ one) { r.Broker, r.Epoch = 3, im.Broker(3).Epoch }, in(3)),
			event.CodeFencedLeaderEpoch, ""},
		"empty ISR":          {request(nil), event.CodeIneligibleReplica, ""}, // the ELR member is fenced
		"without the leader": {request(nil, in(3)), event.CodeInvalidRequest, ""},
		"not a replica":      {request(nil, in(1), in(4)), event.CodeInvalidRequest, ""},
		"duplicate member":   {request(nil, in(1), in(3), in(3)), event.CodeInvalidRequest, ""},
		"fenced member":      {request(nil, in(1), in(2)), event.CodeIneligibleReplica, ""},
		"stale broker epoch": {request(nil, in(1), event.ISRMember{Node: 3, BrokerEpoch: in(3).BrokerEpoch - 1}),
			event.CodeIneligibleReplica, ""},
		"joiner without epoch": {request(nil, in(1), event.ISRMember{Node: 3, BrokerEpoch: -1}),
			event.CodeIneligibleReplica, ""},
		"duplicate partition": {request(func(r all, q one) { r.Partitions = append(r.Partitions, *q) }, in(1)),
			event.CodeInvalidRequest, ""},
	} {
		records, reply := controller().AlterPartition(im, c.req)
		if reply.Code != event.CodeNone || reply.Codes[0] != c.code {
			t.Errorf("%s: %+v, want %d", name, reply, c.code)
		}
		if c.code == event.CodeIneligibleReplica { // same ISR, new partition epoch
			c.want = formatLeadership(im)
		} else if c.code != event.CodeNone {
			if len(records) != 0 {
				t.Errorf("%s: rejected, but got %d records", name, len(records))
			}
			continue
		}
		after := Draft(im, records)
		now := after.TopicNamed("t").Partition(0)
		if formatLeadership(after) != c.want || now.PartitionEpoch != p.PartitionEpoch+1 ||
			now.LeaderEpoch != p.LeaderEpoch {
			t.Errorf("%s: %s, %+v, want %s", name, formatLeadership(after), now, c.want)
		}
	}
	for name, req := range map[string]*event.AlterPartition{
		"an earlier registration": request(func(r all, _ one) { r.Epoch-- }, in(1)),
		"unregistered broker":     request(func(r all, _ one) { r.Broker = 9 }, in(1)),
	} {
		if records, reply := controller().AlterPartition(im, req); len(records) != 0 ||
			reply.Code != event.CodeStaleBrokerEpoch {
			t.Errorf("%s: %d records, %+v", name, len(records), reply)
		}
	}
}

// C-8: a follower that lost records can remove itself from the ISR and ELR, which bumps the leader epoch. It cannot
// propose any other change.
func TestAlterPartition_FollowerLeavesISR(t *testing.T) {
	im := replicatedCluster(t, "2")
	request := func(proposer event.NodeID, isr ...event.NodeID) event.Code {
		p := im.TopicNamed("t").Partition(0)
		q := event.ISRProposal{
			TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		}
		for _, n := range isr {
			q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: -1})
		}
		records, reply := controller().AlterPartition(im, &event.AlterPartition{
			Broker: proposer, Epoch: im.Broker(proposer).Epoch, Partitions: []event.ISRProposal{q},
		})
		im = Draft(im, records)
		if now := im.TopicNamed("t").Partition(0); len(records) > 0 && proposer != 1 &&
			now.LeaderEpoch != p.LeaderEpoch+1 {
			t.Errorf("got leader epoch %d, want %d + 1", now.LeaderEpoch, p.LeaderEpoch)
		}
		return reply.Codes[0]
	}
	for _, c := range []struct {
		by   event.NodeID
		isr  []event.NodeID
		code event.Code
		want string
	}{
		{4, []event.NodeID{1, 2, 3}, event.CodeFencedLeaderEpoch, "1 [1 2 3] []"}, // not a replica
		{2, []event.NodeID{1, 2, 3}, event.CodeFencedLeaderEpoch, "1 [1 2 3] []"},
		{2, []event.NodeID{1}, event.CodeFencedLeaderEpoch, "1 [1 2 3] []"},
		{2, []event.NodeID{1, 3}, event.CodeNone, "1 [1 3] []"},
		{1, []event.NodeID{1}, event.CodeNone, "1 [1] [3]"}, // 3 lags
		{3, []event.NodeID{1}, event.CodeNone, "1 [1] []"},  // 3 leaves the ELR too
	} {
		if code := request(c.by, c.isr...); code != c.code || formatLeadership(im) != c.want {
			t.Errorf("%d proposes %v: %d, %s, want %d, %s", c.by, c.isr, code, formatLeadership(im), c.code, c.want)
		}
	}
}

// A leader with an intact log stays eligible when it hands over, so the partition survives the loss of its successor.
func TestAlterPartition_IntactLeaderEntersELR(t *testing.T) {
	im := replicatedCluster(t, "2")
	for _, c := range []struct {
		q    event.ISRProposal
		want string
	}{
		{event.ISRProposal{ISR: []event.ISRMember{{Node: 1, BrokerEpoch: -1}}}, "1 [1] [2 3]"},
		{event.ISRProposal{Intact: true}, "2 [2] [1 3]"},
	} {
		topic, q := im.TopicNamed("t"), c.q
		q.TP, q.LeaderEpoch, q.PartitionEpoch = topic.TP(0), topic.Partition(0).LeaderEpoch,
			topic.Partition(0).PartitionEpoch
		records, _ := controller().AlterPartition(im,
			&event.AlterPartition{Broker: 1, Epoch: im.Broker(1).Epoch, Partitions: []event.ISRProposal{q}})
		im = Draft(im, records)
		if got := formatLeadership(im); got != c.want {
			t.Fatalf("after %+v: got %s, want %s", q, got, c.want)
		}
	}
}

// If the last ISR member loses records, it hands the partition over to an active ELR member.
func TestAlterPartition_LastISRMemberYieldsToELR(t *testing.T) {
	im := replicatedCluster(t, "2")
	request := func(isr ...event.ISRMember) event.Code {
		p := im.TopicNamed("t").Partition(0)
		records, reply := controller().AlterPartition(im,
			&event.AlterPartition{Broker: 1, Epoch: im.Broker(1).Epoch, Partitions: []event.ISRProposal{{
				TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch,
				ISR:            isr,
			}}})
		im = Draft(im, records)
		return reply.Codes[0]
	}
	if code := request(); code != event.CodeInvalidRequest {
		t.Errorf("empty proposal with a full ISR: got %d, %s, want INVALID_REQUEST", code, formatLeadership(im))
	}
	if code := request(event.ISRMember{Node: 1, BrokerEpoch: -1}); code != event.CodeNone ||
		formatLeadership(im) != "1 [1] [2 3]" && formatLeadership(im) != "1 [1] [3]" {
		t.Fatalf("shrink to the leader: got %d, %s, want success", code, formatLeadership(im))
	}
	saved := im
	im = Draft(im, controller().Fence(im, 2, true))
	im = Draft(im, controller().Fence(im, 3, true))
	if code := request(); code != event.CodeIneligibleReplica || !strings.HasPrefix(formatLeadership(im), "1 [1] ") {
		t.Errorf("ELR is fenced: got %d, %s, want INELIGIBLE_REPLICA", code, formatLeadership(im))
	}
	im = saved
	if code := request(); code != event.CodeNone || strings.HasPrefix(formatLeadership(im), "1 ") ||
		strings.Contains(formatLeadership(im), "1") {
		t.Errorf("handover: got %d, %s, want broker 1 removed", code, formatLeadership(im))
	}
}

// REPL16: while its registration is partly committed, a restarted broker cannot act as leader of its old epochs.
func TestAlterPartition_NotUnderAnEarlierRegistration(t *testing.T) {
	c, im := controller(), replicatedCluster(t, "2")
	records, reply := c.Register(im, &event.RegisterBroker{
		Broker: 1, Incarnation: event.UUID{0xff}, Directories: im.Broker(1).Directories,
		Previous: lastBrokerEpoch(im, 1),
	})
	im = Draft(im, records[:1])
	p := im.TopicNamed("t").Partition(0)
	_, resp := c.AlterPartition(im,
		&event.AlterPartition{Broker: 1, Epoch: reply.Epoch, Partitions: []event.ISRProposal{{
			TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
			ISR: []event.ISRMember{{Node: 1, BrokerEpoch: reply.Epoch}},
		}}})
	if p.Leader != 1 || resp.Code != event.CodeNone || resp.Codes[0] != event.CodeFencedLeaderEpoch {
		t.Errorf("%+v: got %+v, want FENCED_LEADER_EPOCH", p, resp)
	}
}

// Proposals that do not fit in the batch get a retriable error, and the others succeed.
func TestAlterPartition_FitsOneBatch(t *testing.T) {
	c, im := controller(), cluster(1)
	req := &event.AlterPartition{Broker: 1, Epoch: im.Broker(1).Epoch}
	topic := im.TopicNamed("taken.1")
	for p := range topic.Partitions() {
		req.Partitions = append(req.Partitions, event.ISRProposal{
			TP: event.TP{Topic: topic.ID, Partition: p.Number}, LeaderEpoch: p.LeaderEpoch,
			PartitionEpoch: p.PartitionEpoch,
			ISR:            []event.ISRMember{{Node: 1, BrokerEpoch: req.Epoch}},
		})
	}
	for left := 2; left >= 0; left-- {
		records, reply := c.AlterPartition(im, req)
		want := slices.Repeat([]event.Code{event.CodeRequestTimedOut}, 2)
		clear(want[:left])
		if len(records) != left || !slices.Equal(reply.Codes, want) ||
			left > 0 && encodedSize(records) > c.cfg.MaxBytes {
			t.Fatalf("%d records in %d bytes, %+v", len(records), c.cfg.MaxBytes, reply)
		}
		c.cfg.MaxBytes = encodedSize(records) - 1
	}
}
