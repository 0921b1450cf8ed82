package share_test

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// No sequence of requests that server/api accepts violates SG-1, SG-5, SG-6, SG-7, SG-8, SG-9 or SG-10. Requests
// overlap, acknowledge offsets that they do not hold, and meet closed connections, deleted records and new configs.
func TestManager_SurvivesHostileMembers(t *testing.T) {
	delivered := 0
	for seed := range uint64(10) {
		f, rng := newFixture(t, toDLQ), rand.New(seed)
		f.configure(event.ResourceBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true")
		members := []*member{f.join(), f.join()}
		end := 0
		for range 300 {
			m := members[rng.IntN(len(members))]
			switch rng.IntN(16) {
			case 0, 1:
				f.drain()
				n := 1 + rng.IntN(4)
				f.produce(n, "v")
				end += n
			case 2:
				closed := event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: m.conn}}
				f.queue = append(f.queue, closed)
				f.drain()
				m.epoch = 0
			case 3:
				f.drain()
				f.call(0, &event.DeleteRecords{TimeoutMs: 5000, Partitions: []event.DeleteRecordsPartition{
					{Name: "t", Offset: int64(rng.IntN(end + 1))},
				}})
			case 4:
				f.drain()
				f.configure(event.ResourceGroup, "g", fmt.Sprint("share.delivery.count.limit=", 2+rng.IntN(4)))
			default:
				m.startHostileFetch(rng, end)
				if reply, ok := f.sleep(event.Time(rng.IntN(3)) * event.Second).(*event.ShareFetchReply); ok {
					for _, p := range reply.Partitions {
						delivered += len(p.Acquired)
					}
				}
			}
		}
		for _, m := range members {
			f.queue = append(f.queue, event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: m.conn}})
		}
		f.drain()
		f.sleep(70 * event.Second) // The idle partition is dropped, which checks that no memory is still counted.
	}
	if delivered < 100 {
		t.Errorf("only %d ranges were delivered", delivered)
	}
}

// drain runs the broker until it has answered the fetches in progress.
func (f *fixture) drain() {
	for reply := f.sleep(event.Second); reply != nil; {
		reply = f.sleep(event.Second)
	}
}

// startHostileFetch queues a request with random limits, and with random acknowledgements near the end of the log.
func (m *member) startHostileFetch(rng *rand.Source, end int) {
	req := &event.ShareFetch{
		Group: "g", Member: fmt.Sprint(m.conn), Epoch: m.epoch, MaxWaitMs: int32(rng.IntN(500)),
		MinBytes: int32(rng.IntN(300)) - 1, MaxBytes: int32(rng.IntN(500)) - 1, MaxRecords: int32(rng.IntN(6)) - 1,
		Strict: rng.IntN(2) == 0, Partitions: []event.ShareFetchPartition{{TP: m.tp}},
	}
	next := int64(max(end-rng.IntN(10), 0))
	for i := rng.IntN(3); i > 0 && m.epoch > 0; i-- {
		ack := event.Ack{First: next, Last: next + int64(rng.IntN(2)), Type: event.AckType(rng.IntN(5))}
		req.Partitions[0].Acks = append(req.Partitions[0].Acks, ack)
		next = ack.Last + 1
	}
	m.epoch++
	if rng.IntN(20) == 0 {
		req.Epoch = event.EpochLeave
		m.epoch = 0
	}
	m.seq++
	id := event.RequestID{Conn: m.conn, Seq: m.seq}
	m.queue = append(m.queue, event.Event{Kind: event.KindRequest, RequestID: id, Body: req})
}
