package share_test

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// limitHistory fills a new topic with one old batch in each partition. It then sets a bandwidth at which the first read
// waits for over a second.
func (f *fixture) limitHistory(partitions int32) (items []event.ShareFetchPartition) {
	id := f.call(0, &event.CreateTopics{
		TimeoutMs: 5000, Topics: []event.CreateTopic{{Name: "old", Partitions: partitions, Replicas: 1}},
	}).(*event.CreateTopicsReply).Topics[0].ID
	for i := range partitions {
		b := record.NewBuilder()
		b.Add(f.wall(), nil, make([]byte, 15_000))
		f.want(f.call(0, &event.Produce{Acks: -1, TimeoutMs: 5000, Partitions: []event.ProducePartition{
			{Name: "old", Partition: i, Batch: b.Build(), Earliest: -1},
		}}).(*event.ProduceReply).Partitions[0].Code, event.CodeNone)
		items = append(items, event.ShareFetchPartition{TP: event.TP{Topic: id, Partition: i}})
	}
	f.sleep(3 * event.Second)

	f.want(f.alter(event.ResourceBroker, "", metadata.NetworkBandwidth+"=125000"), event.CodeNone)
	usage := &event.BulkUsage{Bytes: 125_000}
	f.queue = append(f.queue, event.Event{Kind: event.KindMessage, To: event.Shard0, Body: usage})
	return items
}

// fetchHistory returns the number of partitions with acquired records, and the time until the response.
func (m *member) fetchHistory(items []event.ShareFetchPartition, maxWaitMs int32) (n int, took event.Time) {
	join := &event.ShareHeartbeat{GroupID: "g", MemberID: fmt.Sprint(m.conn), Topics: []string{"old"}}
	m.want(m.call(0, join).(*event.ConsumerHeartbeatReply).Code, event.CodeNone)
	began := m.now
	reply := m.call(m.conn, &event.ShareFetch{
		Group: "g", Member: fmt.Sprint(m.conn), MaxWaitMs: maxWaitMs, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100,
		Partitions: items,
	}).(*event.ShareFetchReply)
	m.want(reply.Code, event.CodeNone)
	for _, p := range reply.Partitions {
		m.want(p.Code, event.CodeNone)
		n += min(len(p.Acquired), 1)
	}
	return n, m.now - began
}

func TestShareFetch_ReadsDeferredHistoryAgain(t *testing.T) {
	m := newFixture(t).join()
	if n, took := m.fetchHistory(m.limitHistory(1), 8000); n != 1 || took < event.Second {
		t.Errorf("got records of %d partitions after %s, want 1 after a wait of over a second", n, took)
	}
}

func TestShareFetch_DoesNotAddUpTheWaitsForHistory(t *testing.T) {
	m := newFixture(t).join()
	n, took := m.fetchHistory(m.limitHistory(8), 100)
	if n != 0 || took < event.Second || took > 1500*event.Millisecond {
		t.Errorf("got records of %d partitions after %s, want none after 1 to 1.5 s", n, took)
	}
}
