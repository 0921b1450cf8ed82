package share_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// fixture is a whole broker on a virtual clock, with the topic t and the share group g.
type fixture struct {
	*testing.T
	disk   *memdisk.Disk
	worker *broker.Worker
	queue  []event.Event
	now    event.Time
	seq    uint64
	tp     event.TP
	client *event.Identity     // the sender of the next requests
	static []event.ConfigEntry // further broker configs
	hung   bool                // the disk completes nothing
}

func newFixture(t *testing.T, configs ...string) *fixture {
	f := &fixture{T: t, disk: memdisk.New(), now: event.Second}
	f.restart()
	f.tp.Topic = f.createTopic("t")
	f.call(0, &event.FindCoordinator{Keys: []string{"g"}})
	f.configure(event.ResourceGroup, "g", append([]string{"share.auto.offset.reset=earliest"}, configs...)...)
	f.sleep(event.Second)
	return f
}

// restart replaces the broker, as after a kill.
func (f *fixture) restart() {
	cfg := brokertest.Tiny(rand.New(1))
	cfg.Node, cfg.Endpoints = 1, []event.Endpoint{{Host: "localhost", Port: 9092}}
	cfg.Incarnation[0], cfg.Rand, cfg.ShareBytes = byte(f.seq), rand.New(f.seq), 1<<20
	cfg.Pools.Share = 50
	cfg.FlowUnit = 1 // A read of any size can then be history.
	cfg.Configs = []event.ConfigEntry{
		{Key: "offsets.topic.num.partitions", Value: "1"}, {Key: "group.share.max.size", Value: "3"},
		{Key: "group.share.max.share.sessions", Value: "3"},
	}
	cfg.Configs = append(cfg.Configs, f.static...)
	b, err := broker.New(cfg)
	if err != nil {
		f.Fatal(err)
	}
	f.worker, f.queue = b.Workers()[0], []event.Event{{Kind: event.KindStart}}
	f.sleep(event.Second)
}

// sleep runs the broker for d, or until it responds.
func (f *fixture) sleep(d event.Time) (reply event.Body) {
	for end := f.now + d; f.now < end && reply == nil; {
		ev, out := event.Event{Kind: event.KindTick}, event.Buf{}
		if len(f.queue) > 0 {
			ev, f.queue = f.queue[0], f.queue[1:]
		} else {
			f.now = min(max(f.now+1, f.worker.NextDeadline()), end)
		}
		ev.Now, ev.Wall = f.now, f.wall()
		f.worker.Step(&ev, &out)
		for _, e := range out.Effects() {
			switch e.Op {
			case event.OpReply:
				reply = e.Body
				event.Return(event.HeldBy(reply), func(ev event.Event) { f.queue = append(f.queue, ev) })
			case event.OpHalt, event.OpCloseConn:
				f.Fatal(e.String())
			case event.OpRelease:
			default:
				if !f.hung {
					f.queue = append(f.queue, f.disk.Do(&e))
				}
			}
		}
	}
	return reply
}

func (f *fixture) wall() int64 { return 1e12 + int64(f.now/event.Millisecond) }

func (f *fixture) call(conn event.ConnID, req event.Body) event.Body {
	f.seq++
	id := event.RequestID{Conn: conn, Seq: f.seq}
	f.queue = append(f.queue, event.Event{Kind: event.KindRequest, RequestID: id, Body: req, Client: f.client})
	return f.sleep(10 * event.Second)
}

func (f *fixture) want(got, want any) {
	f.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.Fatalf("got %v, want %v", got, want)
	}
}

func (f *fixture) createTopic(name string) event.UUID {
	req := &event.CreateTopics{TimeoutMs: 5000, Topics: []event.CreateTopic{{Name: name, Partitions: 1, Replicas: 1}}}
	return f.call(0, req).(*event.CreateTopicsReply).Topics[0].ID
}

func (f *fixture) alter(kind int8, name, config string) event.Code {
	key, value, _ := strings.Cut(config, "=")
	return f.call(0, &event.AlterConfigs{Resources: []event.ConfigAlteration{
		{Type: kind, Name: name, Ops: []event.ConfigOp{{Key: key, Value: value}}},
	}}).(*event.AlterConfigsReply).Resources[0].Code
}

func (f *fixture) configure(kind int8, name string, configs ...string) {
	f.Helper()
	for _, config := range configs {
		f.want(f.alter(kind, name, config), event.CodeNone)
	}
}

// produce appends one batch of n records.
func (f *fixture) produce(n int, value string) {
	b := record.NewBuilder()
	for range n {
		b.Add(f.wall(), []byte("k"), []byte(value), record.Header{Key: "h", Value: []byte("1")},
			record.Header{Key: event.DeadLetterTopic})
	}
	f.want(f.call(0, &event.Produce{
		Acks: -1, TimeoutMs: 5000, Partitions: []event.ProducePartition{{Name: "t", Batch: b.Build(), Earliest: -1}},
	}).(*event.ProduceReply).Partitions[0].Code, event.CodeNone)
}

func (f *fixture) offsets(action event.ShareOffsetsAction, start int64) *event.ShareOffsetsReply {
	t := event.ShareTopicOffsets{MetadataTopic: event.MetadataTopic{Name: "t"}}
	if action != event.DeleteOffsets {
		t.Partitions = []event.ShareOffset{{Start: start}}
	}
	req := &event.ShareOffsets{GroupID: "g", Action: action, Topics: []event.ShareTopicOffsets{t}}
	return f.call(0, req).(*event.ShareOffsetsReply)
}

func (f *fixture) wantProgress(start, lag int64, blocked string) {
	f.Helper()
	o := f.offsets(event.DescribeOffsets, 0).Topics[0].Partitions[0]
	if o.Start != start || o.Lag != lag || !strings.Contains(o.Blocked, blocked) || blocked == "" && o.Blocked != "" {
		f.Fatalf("got %+v, want start %d, lag %d and blocked %q", o, start, lag, blocked)
	}
}

// letters returns the records of dlq.t as text.
func (f *fixture) letters() (list []string) {
	f.sleep(event.Second)
	reply := f.call(0, &event.Fetch{ReplicaID: -1, MaxBytes: 1 << 20, Partitions: []event.FetchPartition{
		{Name: "dlq.t", CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1 << 20},
	}}).(*event.FetchReply)
	for b := range record.Batches(reply.Partitions[0].Records) {
		f.want(b.WalkStored(b.Records(), func(r *record.Record) error {
			text := fmt.Sprintf("%s:%s", r.Key, r.Value)
			for key, value := range r.Headers() {
				if string(value) == metadata.IDString(f.tp.Topic) {
					value = []byte("t")
				}
				text += fmt.Sprintf(" %s=%s", strings.Replace(string(key), "__dlq.errors", "", 1), value)
			}
			list = append(list, text)
			return nil
		}), nil)
	}
	return list
}

type member struct {
	*fixture
	conn   event.ConnID
	epoch  int32
	strict bool
	quota  event.FetchQuota
}

func (f *fixture) join() *member {
	m := &member{fixture: f, conn: event.ConnID(f.seq)}
	f.want(m.heartbeat(event.EpochJoin).Code, event.CodeNone)
	return m
}

func (m *member) heartbeat(epoch int32) *event.ConsumerHeartbeatReply {
	req := &event.ShareHeartbeat{GroupID: "g", MemberID: fmt.Sprint(m.conn), Epoch: epoch, Topics: []string{"t"}}
	return m.call(0, req).(*event.ConsumerHeartbeatReply)
}

func (m *member) send(maxRecords int32, acks ...event.Ack) *event.ShareFetchReply {
	m.epoch++
	return m.call(m.conn, &event.ShareFetch{
		Group: "g", Member: fmt.Sprint(m.conn), Epoch: m.epoch - 1, MaxWaitMs: 100, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: maxRecords, Strict: m.strict, AcknowledgeOnly: maxRecords == 0, Quota: m.quota,
		Partitions: []event.ShareFetchPartition{{TP: m.tp, Acks: acks}},
	}).(*event.ShareFetchReply)
}

func (m *member) fetch(n int32) []event.Acquired { return m.send(n).Partitions[0].Acquired }

func (m *member) ack(first, last int64, kind event.AckType) event.Code {
	return m.send(0, event.Ack{First: first, Last: last, Type: kind}).Partitions[0].Ack.Code
}
