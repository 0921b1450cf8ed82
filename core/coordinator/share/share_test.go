package share_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The cases follow Kafka 4.4.0, and note where it is known to differ. Acquired ranges are written {first last count}.

func TestAcquire_Modes(t *testing.T) {
	f := newFixture(t)
	f.produce(10, "v")
	f.produce(10, "v")
	a, b := f.join(), f.join()
	f.want(a.fetch(3), "[{0 9 1}]")
	b.strict = true
	f.want(b.fetch(3), "[{10 12 1}]")
	f.want(a.ack(4, 5, event.AckRelease), event.CodeNone)
	f.want(b.fetch(3), "[{4 5 2} {13 13 1}]")
}

func TestAcquire_LockLimit(t *testing.T) {
	f := newFixture(t, "share.partition.max.record.locks=100")
	f.produce(150, "v")
	f.produce(1, "v")
	a := f.join()
	f.want(a.fetch(500), "[{0 149 1}]")
	f.want(a.ack(1, 149, event.AckAccept), event.CodeNone)
	f.want(a.fetch(500), "[]")
	f.wantProgress(0, 2, "")
	f.want(a.ack(0, 0, event.AckAccept), event.CodeNone)
	f.wantProgress(150, 1, "") // Kafka's start offset trails by one acknowledgement
	f.want(a.fetch(500), "[{150 150 1}]")
}

// Markers beyond the lock limit are left for later, or they would enlarge the snapshot without bound.
func TestAcquire_StopsAtTheLockLimit(t *testing.T) {
	f := newFixture(t, "share.partition.max.record.locks=100")
	f.produce(100, "v")
	f.produce(1, "v")
	markers := &event.WriteTxnMarkers{Markers: []event.PartitionMarker{{Topic: "t"}}}
	f.want(f.call(0, markers).(*event.GroupReply).Items, "[NONE]")
	a := f.join()
	f.want(a.fetch(500), "[{0 99 1}]")
	f.wantProgress(0, 102, "")
	f.want(a.fetch(500), "[]")
	a.ack(0, 99, event.AckAccept)
	f.want(a.fetch(500), "[{100 100 1}]")
	f.wantProgress(100, 1, "")
}

func TestAcquire_SplitsRedeliveries(t *testing.T) {
	for limit, want := range map[int]string{
		2:  "0-7:1 0-7:2 end",
		5:  "0-7:1 0-7:2 0-7:3 0-3:4 0-0:5 1-1:5 2-2:5 3-3:5 4-7:4 4-4:5 5-5:5 6-6:5 7-7:5 end",
		10: "0-7:1 0-7:2 0-7:3 0-7:4 0-7:5 0-3:6 0-1:7 0-0:8 0-0:9 0-0:10 ",
	} {
		f, got := newFixture(t, fmt.Sprint("share.delivery.count.limit=", limit)), ""
		f.produce(8, "v")
		a := f.join()
		for held := a.fetch(500); len(held) > 0; held = a.fetch(500) {
			got += fmt.Sprintf("%d-%d:%d ", held[0].First, held[0].Last, held[0].Deliveries)
			a.ack(held[0].First, held[0].Last, event.AckRelease)
		}
		f.wantProgress(8, 0, "")
		if !strings.HasPrefix(got+"end", want) {
			t.Errorf("limit %d: got %s, want %s", limit, got, want)
		}
	}
}

func TestAcknowledge_NeedsTheLock(t *testing.T) {
	f := newFixture(t)
	f.produce(4, "v")
	a, b := f.join(), f.join()
	a.fetch(1)
	f.want(b.fetch(1), "[]")
	f.want(b.ack(1, 1, event.AckAccept), event.CodeInvalidRecordState)
	f.want(a.ack(1, 4, event.AckAccept), event.CodeInvalidRecordState)
	f.want(a.ack(1, 1, event.AckAccept), event.CodeNone)
	f.want(a.ack(1, 1, event.AckAccept), event.CodeInvalidRecordState)
	f.want(a.ack(0, 0, event.AckAccept), event.CodeNone)
	f.want(a.ack(1, 1, event.AckAccept), event.CodeNone)

	f.sleep(20 * event.Second)
	f.want(a.ack(3, 3, event.AckRenew), event.CodeNone)
	f.sleep(20 * event.Second)
	f.want(b.fetch(9), "[{2 2 2}]")
	f.configure(event.ResourceGroup, "g", "share.renew.acknowledge.enable=false")
	f.want(a.ack(3, 3, event.AckRenew), event.CodeInvalidRecordState)
}

func TestSessions(t *testing.T) {
	f := newFixture(t)
	f.produce(4, "v")
	a, b := f.join(), f.join()
	f.want(a.send(0).Code, event.CodeInvalidShareSessionEpoch)
	a.epoch = 0
	a.fetch(1)
	a.epoch = 7
	f.want(a.send(1).Code, event.CodeInvalidShareSessionEpoch)
	f.queue = append(f.queue, event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: a.conn}})
	f.want(b.fetch(1), "[{0 3 2}]")
	f.want(a.send(1).Code, event.CodeShareSessionNotFound)

	// Kafka has no memory limit.
	wide := &event.ShareFetch{Group: "g", Member: "wide", Partitions: make([]event.ShareFetchPartition, 2000)}
	f.want(f.call(0, wide).(*event.ShareFetchReply).Code, event.CodeShareSessionLimitReached)
	for i, code := range []event.Code{event.CodeNone, event.CodeNone, event.CodeShareSessionLimitReached} {
		f.want((&member{fixture: f, conn: event.ConnID(100 + i)}).send(1).Code, code)
	}
}

func TestSessions_PrincipalLeavesRoom(t *testing.T) {
	f := newFixture(t)
	for i, c := range []struct {
		principal  string
		partitions int
		want       event.Code
	}{
		{"a", 600, event.CodeShareSessionLimitReached}, // 60% of the memory
		{"a", 1, event.CodeNone}, {"a", 1, event.CodeNone}, {"a", 1, event.CodeShareSessionLimitReached},
		{"b", 1, event.CodeNone},
	} {
		f.client = &event.Identity{Principal: c.principal}
		req := &event.ShareFetch{
			Group: "g", Member: fmt.Sprint(i), Partitions: make([]event.ShareFetchPartition, c.partitions),
		}
		f.want(f.call(event.ConnID(100+i), req).(*event.ShareFetchReply).Code, c.want)
	}
}

// A partition keeps its group's ID in memory after the session has closed.
func TestSessions_GroupIDsCountAsMemory(t *testing.T) {
	f, opened := newFixture(t), 0
	for code := event.CodeNone; code == event.CodeNone && opened < 100; opened++ {
		req := event.ShareFetch{
			Group: fmt.Sprintf("%32000d", opened), Member: "m", Partitions: []event.ShareFetchPartition{{TP: f.tp}},
		}
		code = f.call(1, &req).(*event.ShareFetchReply).Code
		f.call(1, &event.ShareFetch{Group: req.Group, Member: "m", Epoch: event.EpochLeave})
	}
	f.want(opened, 31) // of 1 MiB
	f.sleep(61 * event.Second)
	f.want(f.join().send(1).Code, event.CodeNone)
}

func TestMembership(t *testing.T) {
	f := newFixture(t)
	a := f.join()
	f.want(a.heartbeat(2).Epoch, 2)
	f.want(a.heartbeat(3).Code, event.CodeFencedMemberEpoch)
	f.join()
	f.join()
	f.restart()
	f.want(a.heartbeat(2).Assignment[0].Partitions, "[0]")
	f.want((&member{fixture: f}).heartbeat(0).Code, event.CodeGroupMaxSizeReached)
	f.want(f.call(0, &event.DeleteGroup{GroupID: "g"}).(*event.GroupReply).Code, event.CodeNonEmptyGroup)
	f.sleep(46 * event.Second)
	f.want(a.heartbeat(4).Code, event.CodeUnknownMemberID)

	consumer := &event.ConsumerHeartbeat{GroupID: "g", Topics: []string{"t"}, Owned: []event.TP{}}
	f.want(f.call(0, consumer).(*event.ConsumerHeartbeatReply).Code, event.CodeGroupIDNotFound)
	f.want(f.call(0, &event.DeleteGroup{GroupID: "g"}).(*event.GroupReply).Code, event.CodeNone)
	f.want(f.call(0, consumer).(*event.ConsumerHeartbeatReply).Code, event.CodeNone)
	f.restart()
	f.want(a.heartbeat(0).Code, event.CodeGroupIDNotFound)
}

func TestOffsetReset(t *testing.T) {
	for reset, start := range map[string]int{"latest": 2, "by_duration:PT5.5S": 1, "by_duration:PT0S": 2} {
		f := newFixture(t, "share.auto.offset.reset="+reset)
		for range 2 {
			f.produce(1, "v")
			f.sleep(4 * event.Second)
		}
		f.join().fetch(9)
		f.restart() // Kafka stores the start offset only with the first acknowledgement
		f.produce(1, "v")
		f.want(f.join().fetch(9), fmt.Sprintf("[{%d 2 1}]", start))
	}
}

func TestConfigs_RejectBadValues(t *testing.T) {
	f := newFixture(t)
	for _, config := range []string{
		"share.auto.offset.reset=none", "share.auto.offset.reset=by_duration:-PT1S", "share.isolation.level=x",
		"share.auto.offset.reset=by_duration:PT", "share.delivery.count.limit=11", "share.record.lock.duration.ms=1",
		"errors.deadletterqueue.topic.name=__x",
	} {
		if code := f.alter(event.ResourceGroup, "g", config); code != event.CodeInvalidConfig {
			t.Errorf("%s: got %s, want %s", config, code, event.CodeInvalidConfig)
		}
	}
}

// A leader that still has the old state in memory neither uses nor stores it after an operator's change.
func TestOffsets_ChangesFenceTheLeader(t *testing.T) {
	f := newFixture(t)
	f.produce(4, "v")
	a := f.join()
	a.fetch(9)
	f.want(f.offsets(event.AlterOffsets, 2).Code, event.CodeNonEmptyGroup)
	a.heartbeat(event.EpochLeave)
	f.want(f.offsets(event.AlterOffsets, 2).Code, event.CodeNone)
	f.want(a.ack(0, 3, event.AckAccept), event.CodeNotLeaderOrFollower)
	f.want(a.fetch(9), "[{2 3 1}]")
	f.want(a.ack(2, 3, event.AckAccept), event.CodeNone)
	f.want(f.offsets(event.DeleteOffsets, 0).Topics[0].Code, event.CodeNone)
	f.wantProgress(-1, -1, "")
	b := f.join()
	f.want(append(b.fetch(9), b.fetch(9)...), "[{0 3 1}]")
}

// One message for each entry would fill the relay, which the saves of all groups need.
func TestOffsets_RepeatedPartitionIsLookedUpOnce(t *testing.T) {
	f := newFixture(t)
	f.produce(4, "v")
	f.join().fetch(9)
	topic := event.ShareTopicOffsets{Partitions: make([]event.ShareOffset, 1<<16+1)}
	topic.Name = "t"
	req := &event.ShareOffsets{GroupID: "g", Action: event.DescribeOffsets, Topics: []event.ShareTopicOffsets{topic}}
	f.want(f.call(0, req).(*event.ShareOffsetsReply).Topics[0].Partitions[1<<16].Lag, 4)
}

const (
	toDLQ    = "errors.deadletterqueue.topic.name=dlq.t"
	rejected = " .topic=t .topic.id=t .partition=0 .offset=%d .group=g .delivery.count=1 " +
		".message=Offset rejected by client."
)

func TestDeadLetters_Content(t *testing.T) {
	f := newFixture(t, toDLQ, "share.delivery.count.limit=2")
	f.configure(event.ResourceBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true",
		"message.max.bytes=1000")
	f.produce(3, "v")
	f.produce(1, strings.Repeat("v", 850))
	a := f.join()
	a.fetch(9)
	a.ack(0, 0, event.AckReject)
	want := []string{fmt.Sprintf(":"+rejected, 0)}
	f.want(f.letters(), want)

	f.configure(event.ResourceGroup, "g", "errors.deadletterqueue.copy.record.enable=true")
	a.ack(2, 3, event.AckReject)
	a.ack(1, 1, event.AckRelease)
	a.fetch(9)
	f.sleep(31 * event.Second)
	f.want(f.letters(), append(want, fmt.Sprintf("k:v h=1"+rejected, 2), // Kafka omits h
		fmt.Sprintf(":"+rejected, 3)+" .copy.omitted=the record exceeds the size limit of the dead-letter topic",
		"k:v h=1 .topic=t .topic.id=t .partition=0 .offset=1 .group=g .delivery.count=2 "+
			".message=Offset delivery count exceeded the threshold."))
	f.wantProgress(4, 0, "")
}

// Kafka drops the dead letter in each of these states (SG-4).
func TestDeadLetters_WaitForTheirTopic(t *testing.T) {
	f := newFixture(t, "errors.deadletterqueue.topic.name=other")
	f.produce(2, "v")
	a := f.join()
	a.fetch(9)
	f.want(a.ack(0, 0, event.AckReject), event.CodeNone)
	f.want(a.ack(1, 1, event.AckAccept), event.CodeNone)
	blocked := func(reason string) {
		t.Helper()
		f.sleep(3 * event.Second)
		f.wantProgress(0, 1, reason)
	}
	blocked(`must start with "dlq."`)
	f.configure(event.ResourceGroup, "g", toDLQ)
	blocked("does not exist")
	f.want(a.fetch(9), "[]")
	f.restart() // no consumer connects from here on
	f.createTopic("dlq.t")
	blocked("does not accept")
	f.configure(event.ResourceTopic, "dlq.t", "cleanup.policy=compact", "errors.deadletterqueue.group.enable=true")
	blocked("compaction")
	f.configure(event.ResourceTopic, "dlq.t", "max.message.bytes=100", "cleanup.policy=delete")
	blocked("max.message.bytes")
	f.configure(event.ResourceTopic, "dlq.t", "max.message.bytes=1000")
	f.want(f.letters(), []string{fmt.Sprintf(":"+rejected, 0)})
	f.wantProgress(2, 0, "")
}

// A client leaves a replaced leader only between its requests, and franz-go gives one up after 5 s without looking for
// another leader.
func TestAcknowledge_WaitsLessWithStaleImage(t *testing.T) {
	for stale, want := range map[bool]event.Time{false: 5 * event.Second, true: event.Second} {
		f := newFixture(t)
		f.produce(1, "x")
		m := f.join()
		m.fetch(1)

		f.hung = true
		f.queue = append(f.queue, event.Event{
			Kind: event.KindMessage, To: event.Machine{Role: event.RoleShare}, Body: &event.ImageStale{Stale: stale},
		})
		began := f.now
		f.want(m.ack(0, 0, event.AckAccept), event.CodeRequestTimedOut)
		f.want(f.now-began, want)
	}
}

// fixedQuota allows records while it has bytes left.
type fixedQuota struct{ bytes int }

func (q *fixedQuota) Take(_ event.Time, bytes int) bool {
	if bytes > q.bytes {
		return false
	}
	q.bytes -= bytes
	return true
}

func TestQuota_DeniedRecordsAreNeitherLockedNorCounted(t *testing.T) {
	f := newFixture(t)
	f.produce(3, "value")
	throttled, other := f.join(), f.join()
	throttled.quota, other.quota = &fixedQuota{10}, &fixedQuota{1000}
	f.want(throttled.fetch(10), []event.Acquired{})
	f.want(other.fetch(10), []event.Acquired{{First: 0, Last: 2, Deliveries: 1}})
}
