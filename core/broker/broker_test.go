package broker

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// world runs one broker with an in-memory disk and a fake clock.
type world struct {
	t            *testing.T
	seed         uint64
	disk         *memdisk.Disk
	broker       *Broker
	now          event.Time
	out          event.Buf
	completions  []event.Event // undelivered disk completions
	replies      map[event.RequestID]event.Body
	seq          uint64
	halted       *event.Effect
	conn         event.ConnID  // connection for subsequent requests
	hold         bool          // withhold disk completions
	messages     []event.Event // undelivered messages between workers, in send order
	tasks        []*event.Task // not run yet
	holdTasks    bool          // the test runs the tasks itself
	order        *rand.Source  // picks the delivery order
	manual       bool          // the test delivers the messages itself
	change       func(*Config)
	down         bool
	clockErrorMs int64
	peers        *cluster          // nil for a standalone broker
	peerRequests map[uint64]packet // pending inter-broker requests, by sequence number
}

const trueWallMs = 1_700_000_000_000

func newWorld(t *testing.T) *world {
	return &world{t: t, seed: 1, disk: memdisk.New(), now: event.Second, order: rand.New(1), conn: 7}
}

// start (re)starts the broker and waits until it is ready.
func (w *world) start() {
	w.t.Helper()
	w.boot()
	w.run(func() bool { return w.broker.Ready() || w.halted != nil })
	if w.halted != nil {
		w.t.Fatalf("halted with %d: %s", w.halted.Halt, w.halted.Text)
	}
}

func (w *world) boot() {
	w.t.Helper()
	cfg := Tiny(rand.New(w.seed))
	w.seed++
	cfg.Node, cfg.Endpoints = 1, []event.Endpoint{{Name: "PLAINTEXT", Host: "localhost", Port: 9092}}
	if w.change != nil {
		w.change(&cfg)
	}
	b, err := New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	w.broker, w.completions, w.messages, w.replies, w.halted = b, nil, nil, map[event.RequestID]event.Body{}, nil
	w.tasks = nil
	w.down, w.peerRequests = false, map[uint64]packet{}
	w.step(event.Event{Kind: event.KindStart})
}

// step delivers an event to the workers it concerns.
func (w *world) step(ev event.Event) {
	w.t.Helper()
	n := len(w.broker.Workers())
	switch ev.Kind {
	case event.KindStart, event.KindStop, event.KindTick:
		for i := range n {
			w.stepWorker(i, ev)
		}
	case event.KindIODone:
		w.stepWorker(WorkerOf(ev.IO.Machine()), ev)
	case event.KindMessage:
		w.stepWorker(WorkerOf(ev.To), ev)
	case event.KindResponse:
		w.stepWorker(WorkerOf(ev.RequestID.Sender()), ev)
	default:
		w.stepWorker(int(ev.RequestID.Conn)%n, ev)
	}
	for !w.manual && len(w.messages) > 0 {
		w.deliver()
	}
	if !w.holdTasks && len(w.tasks) > 0 {
		w.runTask()
	}
}

func (w *world) runTask() {
	w.t.Helper()
	t := w.tasks[0]
	w.tasks = w.tasks[1:]
	w.step(t.Run())
}

// deliver delivers a random message, preserving order within each pair of workers.
func (w *world) deliver() {
	w.t.Helper()
	at := w.order.IntN(len(w.messages))
	for i := range w.messages[:at] {
		if WorkerOf(w.messages[i].From) == WorkerOf(w.messages[at].From) &&
			WorkerOf(w.messages[i].To) == WorkerOf(w.messages[at].To) {
			at = i
			break
		}
	}
	ev := w.messages[at]
	w.messages = slices.Delete(w.messages, at, at+1)
	w.stepWorker(WorkerOf(ev.To), ev)
}

func (w *world) stepWorker(worker int, ev event.Event) {
	w.t.Helper()
	if w.halted != nil {
		return // a halt of any worker ends the process
	}
	ev.Now, ev.Wall = w.now, trueWallMs+int64(w.now/event.Millisecond)+w.clockErrorMs
	w.out.Reset()
	w.broker.Workers()[worker].Step(&ev, &w.out)
	for i, e := range w.out.Effects() {
		switch e.Op {
		case event.OpSendMachine:
			if WorkerOf(e.From) != worker || WorkerOf(e.Machine) == worker {
				w.t.Fatalf("worker %d emitted a misrouted message from %s to %s", worker, e.From, e.Machine)
			}
			w.messages = append(w.messages, event.Event{
				Kind: event.KindMessage, From: e.From, To: e.Machine, RequestID: e.RequestID, Body: e.Body,
			})
		case event.OpSendRequest:
			if e.RequestID.Sender().Role == event.RoleMirror {
				break // The source never responds.
			}
			w.peers.packets = append(w.peers.packets, packet{
				from: w.broker.manager.node, to: e.Peer, isRequest: true, requestID: e.RequestID, body: e.Body,
				address: e.Text,
			})
		case event.OpReply:
			if l, ok := w.peerRequests[e.RequestID.Seq]; ok {
				delete(w.peerRequests, e.RequestID.Seq)
				w.peers.packets = append(w.peers.packets, packet{
					from: l.to, to: l.from, requestID: l.requestID, body: e.Body,
				})
				break
			}
			if w.replies[e.RequestID] != nil {
				w.t.Fatalf("request %v got two responses", e.RequestID)
			}
			w.replies[e.RequestID] = e.Body
		case event.OpHalt:
			if w.halted != nil {
				w.t.Fatal("halted twice")
			}
			w.halted = &event.Effect{Halt: e.Halt, Text: e.Text}
		case event.OpCloseConn:
			for seq, l := range w.peerRequests {
				if peerConn(l.from) == e.RequestID.Conn {
					delete(w.peerRequests, seq)
					w.peers.packets = append(w.peers.packets, packet{from: l.to, to: l.from, requestID: l.requestID})
				}
			}
		case event.OpRunTask:
			w.tasks = append(w.tasks, e.Body.(*event.Task))
		case event.OpRelease:
			for i := range e.Memory.Bytes {
				e.Memory.Bytes[i] = 0xdb // poison, to expose use after release
			}
		default:
			w.completions = append(w.completions, w.disk.Do(&w.out.Effects()[i]))
		}
	}
}

func (w *world) nextDeadline() event.Time {
	next := event.Never
	for _, c := range w.broker.Workers() {
		next = min(next, c.NextDeadline())
	}
	return next
}

// run advances the disk and the clock until done returns true, for at most a simulated minute.
func (w *world) run(done func() bool) {
	w.t.Helper()
	if w.peers != nil {
		w.peers.run(done)
		return
	}
	for end := w.now + 60*event.Second; !done(); {
		if len(w.completions) > 0 && !w.hold {
			ev := w.completions[0]
			w.completions = w.completions[1:]
			w.now += 20 * event.Microsecond
			w.step(ev)
			continue
		}
		next := w.nextDeadline()
		if next == event.Never || next > end {
			w.t.Fatalf("broker made no progress: %+v", w.broker.Status())
		}
		w.now = max(next, w.now+1)
		w.step(event.Event{Kind: event.KindTick})
	}
}

// call sends a request and waits for its response.
func call[R event.Body](w *world, body event.Body) R {
	w.t.Helper()
	t := w.send(body)
	w.run(func() bool { return w.replies[t] != nil })
	r, ok := w.replies[t].(R)
	if !ok {
		w.t.Fatalf("%T: unexpected response type %T", body, w.replies[t])
	}
	return r
}

func (w *world) send(body event.Body) event.RequestID {
	w.t.Helper()
	t := event.RequestID{Conn: w.conn, Seq: w.seq}
	w.seq++
	w.step(event.Event{Kind: event.KindRequest, RequestID: t, Body: body})
	return t
}

func (w *world) create(name string, partitions int32) *event.CreateTopicsReply {
	w.t.Helper()
	return call[*event.CreateTopicsReply](w, &event.CreateTopics{
		TimeoutMs: 1000, Topics: []event.CreateTopic{{Name: name, Partitions: partitions, Replicas: -1}},
	})
}

func batch(values ...string) []byte {
	b := record.NewBuilder()
	for _, v := range values {
		b.Add(1000, nil, []byte(v))
	}
	return b.Build()
}

func (w *world) produce(topic string, partition int32, values ...string) event.ProducePartitionReply {
	w.t.Helper()
	r := call[*event.ProduceReply](w, &event.Produce{Acks: -1, TimeoutMs: 1000, Partitions: []event.ProducePartition{
		{Name: topic, Partition: partition, Batch: batch(values...)},
	}})
	return r.Partitions[0]
}

// fetch returns the record values starting at offset.
func (w *world) fetch(topic string, partition int32, offset int64) []string {
	w.t.Helper()
	r := call[*event.FetchReply](w, &event.Fetch{ReplicaID: -1, MaxWaitMs: 100, MinBytes: 1, MaxBytes: 1 << 20,
		Partitions: []event.FetchPartition{
			{
				Name: topic, Partition: partition, Offset: offset, MaxBytes: 1 << 20,
				CurrentEpoch: -1, LastFetchedEpoch: -1,
			},
		}})
	p := r.Partitions[0]
	if p.Code != event.CodeNone {
		w.t.Fatalf("fetch of %s-%d at %d: code %d", topic, partition, offset, p.Code)
	}
	var out []string
	for rest := bytes.Join(p.Records, nil); len(rest) > 0; {
		b, next, err := record.Parse(rest)
		if err != nil {
			w.t.Fatal(err)
		}
		if err := record.Walk(b.Records(), b.Count(), func(r *record.Record) error {
			out = append(out, string(r.Value))
			return nil
		}); err != nil {
			w.t.Fatal(err)
		}
		rest = next
	}
	return out
}

func (w *world) stop() {
	w.t.Helper()
	w.step(event.Event{Kind: event.KindStop})
	w.run(func() bool { return w.halted != nil })
	if w.halted.Halt != event.HaltClean {
		w.t.Fatalf("stopped with %d: %s", w.halted.Halt, w.halted.Text)
	}
}

// shards returns a configuration hook that sets n shards.
func shards(n int) func(*Config) {
	return func(c *Config) {
		for i := 1; i < n; i++ {
			s := c.Shards[0]
			s.Directory[0] ^= byte(i)
			c.Shards = append(c.Shards, s)
		}
	}
}

func TestBroker_CreateProduceFetchRestartFetch(t *testing.T) {
	for i, restart := range []string{"clean", "kill", "clean", "kill"} {
		t.Run(fmt.Sprintf("%s, %d shards", restart, 1+i/2*2), func(t *testing.T) {
			w := newWorld(t)
			w.change = shards(1 + i/2*2)
			w.start()
			if r := w.create("a", 3); r.Topics[0].Code != event.CodeNone || r.Topics[0].Partitions != 3 {
				t.Fatalf("create: %+v", r.Topics[0])
			}
			var want []string
			for i := range 20 {
				v := fmt.Sprintf("value-%d", i)
				if r := w.produce("a", 1, v); r.Code != event.CodeNone || r.BaseOffset != int64(i) {
					t.Fatalf("produce %d: %+v", i, r)
				}
				want = append(want, v)
			}
			if got := w.fetch("a", 1, 0); !slices.Equal(got, want) {
				t.Fatalf("before the restart: %v", got)
			}
			before := w.broker.Status()
			if restart == "clean" {
				w.stop()
			}
			w.start()
			after := w.broker.Status()
			if after.Topics != 1 || after.Partitions != 3 || after.Cluster != before.Cluster {
				t.Errorf("status %+v, before %+v", after, before)
			}
			if after.Epoch <= before.Epoch || after.Term != before.Term+1 {
				t.Errorf("broker epoch %d after %d, term %d after %d", after.Epoch, before.Epoch, after.Term,
					before.Term)
			}
			if got := w.fetch("a", 1, 0); !slices.Equal(got, want) {
				t.Fatalf("after the restart: %v", got)
			}
			if r := w.produce("a", 1, "more"); r.Code != event.CodeNone || r.BaseOffset != 20 {
				t.Fatalf("produce after the restart: %+v", r)
			}
		})
	}
}

// REPL16: a restarted broker never appends in a leader epoch from before the restart.
func TestBroker_ARestartRaisesEveryLeaderEpoch(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 2)
	epochs := func() (out []int32) {
		r := call[*event.MetadataReply](w, &event.Metadata{All: true})
		for _, p := range r.Topics[0].Partitions {
			out = append(out, p.Leader.Epoch)
		}
		return out
	}
	for i := range int32(4) {
		if got, want := epochs(), []int32{i, i}; !slices.Equal(got, want) {
			t.Fatalf("leader epochs %v, want %v", got, want)
		}
		w.start()
	}
}

func TestBroker_ACreatedTopicCanBeUsedAtOnce(t *testing.T) {
	w := newWorld(t)
	w.start()
	for i := range 10 {
		name := fmt.Sprintf("t%d", i)
		if r := w.create(name, 1); r.Topics[0].Code != event.CodeNone {
			t.Fatalf("create: %+v", r.Topics[0])
		}
		if r := w.produce(name, 0, "x"); r.Code != event.CodeNone {
			t.Fatalf("the first produce to %s: code %d %s", name, r.Code, r.Reason)
		}
	}
}

func TestBroker_AutoCreate(t *testing.T) {
	w := newWorld(t)
	w.start()
	query := func(allow bool, names ...string) []event.MetadataTopicReply {
		req := &event.Metadata{AllowAutoCreate: allow}
		for _, n := range names {
			req.Topics = append(req.Topics, event.MetadataTopic{Name: n})
		}
		return call[*event.MetadataReply](w, req).Topics
	}
	if r := query(false, "a"); r[0].Code != event.CodeUnknownTopicOrPartition {
		t.Errorf("not allowed: %+v", r[0])
	}
	r := query(true, "a", "b b", "c")
	if r[0].Code != event.CodeNone || len(r[0].Partitions) != 1 || r[1].Code != event.CodeInvalidTopic ||
		r[2].Code != event.CodeNone {
		t.Errorf("allowed: %+v", r)
	}
	if r := w.produce("c", 0, "x"); r.Code != event.CodeNone {
		t.Errorf("produce: %+v", r)
	}
}

func TestBroker_RecreatedTopicGetsNewID(t *testing.T) {
	w := newWorld(t)
	w.start()
	id := w.create("a", 1).Topics[0].ID
	w.produce("a", 0, "old")
	w.start() // recovery writes the segment
	if !hasTopic(w.disk, id) {
		t.Fatal("test setup: the topic has no files on disk")
	}
	if r := call[*event.DeleteTopicsReply](w, &event.DeleteTopics{TimeoutMs: 1000,
		Topics: []event.MetadataTopic{{Name: "a"}}}); r.Topics[0].Code != event.CodeNone {
		t.Fatalf("delete: %+v", r.Topics[0])
	}
	if r := w.produce("a", 0, "x"); r.Code != event.CodeUnknownTopicOrPartition {
		t.Errorf("produce to a deleted topic: got %+v, want UNKNOWN_TOPIC_OR_PARTITION", r)
	}
	again := w.create("a", 1).Topics[0].ID
	if again == id {
		t.Error("the new topic has the old id")
	}
	if r := w.produce("a", 0, "new"); r.BaseOffset != 0 {
		t.Errorf("recreated topic: got base offset %d, want 0", r.BaseOffset)
	}
	call[*event.AdminReply](w, &event.PurgeTopic{Name: "a", ID: id})
	w.run(func() bool { return !hasTopic(w.disk, id) })
	w.start()
	if got := w.fetch("a", 0, 0); !slices.Equal(got, []string{"new"}) {
		t.Errorf("after a restart: %v", got)
	}
	if r := call[*event.FetchReply](w, &event.Fetch{MaxBytes: 100,
		Partitions: []event.FetchPartition{{ID: id, MaxBytes: 100,
			CurrentEpoch: -1}}}); r.Partitions[0].Code != event.CodeUnknownTopicID {
		t.Errorf("fetch by the old id: code %d", r.Partitions[0].Code)
	}
}

func TestBroker_ProducerIDsAreNeverGivenTwice(t *testing.T) {
	w := newWorld(t)
	seen := map[int64]bool{}
	for range 3 {
		w.start()
		for range 5 {
			r := call[*event.InitProducerIDReply](w, &event.InitProducerID{ProducerID: -1, ProducerEpoch: -1})
			if r.Code != event.CodeNone || seen[r.ProducerID] {
				t.Fatalf("producer id %d, code %d; seen %v", r.ProducerID, r.Code, seen)
			}
			seen[r.ProducerID] = true
		}
	}
}

// K-3: no request is acknowledged before it is durable.
func TestBroker_NoAckWhileDiskIsStalled(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 1)
	w.run(func() bool { return len(w.completions) == 0 })
	w.hold = true
	create := w.send(&event.CreateTopics{TimeoutMs: 60_000, Topics: []event.CreateTopic{{Name: "b", Partitions: 1,
		Replicas: 1}}})
	sent := w.send(&event.Produce{Acks: 1, TimeoutMs: 60_000,
		Partitions: []event.ProducePartition{{Name: "a", Batch: batch("x")}}})
	for range 50 {
		w.now += event.Millisecond
		w.step(event.Event{Kind: event.KindTick})
	}
	if w.replies[create] != nil || w.replies[sent] != nil {
		t.Fatal("got a response while the disk was stalled")
	}
	if r := call[*event.MetadataReply](w, &event.Metadata{All: true}); len(r.Topics) != 1 {
		t.Fatal("an uncommitted topic is visible")
	}
	w.hold = false
	w.run(func() bool { return w.replies[create] != nil && w.replies[sent] != nil })
}

func TestBroker_RequestsBeforeReadinessWait(t *testing.T) {
	w := newWorld(t)
	w.boot()
	early := w.send(&event.Metadata{All: true})
	if w.replies[early] != nil {
		t.Fatal("got a response before the broker was ready")
	}
	w.run(func() bool { return w.replies[early] != nil })
	if r := w.replies[early].(*event.MetadataReply); len(r.Brokers) != 1 || r.ClusterID == "" || r.Controller != 1 {
		t.Fatalf("%+v", r)
	}
}

// Shards receive their assignments before any request that was queued during startup.
func TestBroker_AProduceThatWaitedForTheStartSucceeds(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 1)
	w.boot()
	early := w.send(&event.Produce{
		Acks: -1, TimeoutMs: 60_000, Partitions: []event.ProducePartition{{Name: "a", Batch: batch("x")}},
	})
	w.run(func() bool { return w.replies[early] != nil })
	if p := w.replies[early].(*event.ProduceReply).Partitions[0]; p.Code != event.CodeNone {
		t.Fatalf("code %d %s", p.Code, p.Reason)
	}
}

func TestBroker_RefusesAnotherBrokersDirectory(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.stop()
	w.change = func(c *Config) { c.Node = 2 }
	w.boot()
	w.run(func() bool { return w.halted != nil })
	if w.halted.Halt != event.HaltRefused || !strings.Contains(w.halted.Text, "belongs to broker 1") {
		t.Fatalf("%+v", w.halted)
	}
	if w.broker.Ready() || w.broker.Status().State != "stopped" || w.nextDeadline() != event.Never {
		t.Errorf("got status %+v, want stopped", w.broker.Status())
	}
}

// K-6: a different shard count would map partitions to the wrong shards.
func TestBroker_RefusesAnotherNumberOfShards(t *testing.T) {
	for _, n := range [][2]int{{1, 2}, {2, 1}} {
		w := newWorld(t)
		w.change = shards(n[0])
		w.start()
		w.create("a", 8)
		for p := range int32(8) {
			w.produce("a", p, "x")
		}
		w.stop()
		w.change = shards(n[1])
		w.boot()
		w.run(func() bool { return w.halted != nil })
		want := fmt.Sprintf("used with %d shards", n[0])
		if w.halted.Halt != event.HaltRefused || !strings.Contains(w.halted.Text, want) {
			t.Fatalf("%+v", w.halted)
		}
		w.change = shards(n[0])
		w.start()
		for p := range int32(8) {
			if got := w.fetch("a", p, 0); !slices.Equal(got, []string{"x"}) {
				t.Fatalf("partition %d after the refusal: %v", p, got)
			}
		}
	}
}

// K-6, WAL8: a missing store is recreated with a new ID, which must be detected as data loss.
func TestBroker_RefusesAMissingStore(t *testing.T) {
	for _, missing := range []struct {
		store event.Machine
		want  string
	}{{event.Shard0, "shard-0 is missing"}, {event.MetadataManager, "home is missing"}} {
		w := newWorld(t)
		w.start()
		w.create("a", 1)
		w.produce("a", 0, "x")
		w.stop()
		kept := w.disk
		w.disk = memdisk.New()
		for f, content := range kept.Files {
			if f.Store != missing.store {
				w.disk.Files[f] = slices.Clone(content)
			}
		}
		for d := range kept.Dirs {
			if d.Store != missing.store {
				w.disk.Dirs[d] = true
			}
		}
		w.boot()
		w.run(func() bool { return w.halted != nil })
		if w.halted.Halt != event.HaltRefused || !strings.Contains(w.halted.Text, missing.want) {
			t.Fatalf("%+v", w.halted)
		}
		w.disk = kept
		w.start()
		if got := w.fetch("a", 0, 0); !slices.Equal(got, []string{"x"}) {
			t.Fatalf("after restoring the store: got %v, want [x]", got)
		}
	}
}

// K-7: a stale metadata store lacks recent leader epochs and topics. Every start must fail, without raising the
// epochs, and restoring the current store must recover all data.
func TestBroker_RefusesStaleMetadata(t *testing.T) {
	w := newWorld(t)
	w.change = shards(2)
	w.start()
	w.create("a", 2)
	older := cloneDisk(w.disk)
	w.start()
	w.create("b", 1)
	w.produce("a", 1, "x")
	w.produce("b", 0, "y")
	right := cloneDisk(w.disk)
	swapStore(w.disk, event.MetadataManager, older)
	for i := range 4 {
		w.boot()
		w.run(func() bool { return w.halted != nil || w.broker.Ready() })
		if w.halted == nil || w.halted.Halt != event.HaltRefused || !strings.Contains(w.halted.Text, "home is stale") {
			t.Fatalf("start %d with stale metadata: got %+v, want a refusal", i, w.halted)
		}
	}
	swapStore(w.disk, event.MetadataManager, right)
	w.start()
	if a, b := w.fetch("a", 1, 0), w.fetch("b", 0, 0); !slices.Equal(a, []string{"x"}) ||
		!slices.Equal(b, []string{"y"}) {
		t.Fatalf("with current metadata: got %v, %v; want [x], [y]", a, b)
	}
}

// K-8: a stale copy of a shard is detected before it is opened, and a crash at any point of startup is not mistaken
// for one.
func TestBroker_DetectsStaleShard(t *testing.T) {
	w := newWorld(t)
	w.change = shards(2)
	w.start()
	w.create("a", 2)
	older := cloneDisk(w.disk)
	second := event.Machine{Role: event.RoleShard, Index: 1}
	reason := func() string {
		meta, shardHard := w.hard(), w.hardOf(second)
		return CheckStaleShard(&meta, &shardHard, 1)
	}
	w.boot()
	w.run(func() bool {
		if got := reason(); got != "" {
			t.Fatalf("a crash during startup would make the shard look stale: %s", got)
		}
		return w.broker.Ready()
	})
	swapStore(w.disk, second, older)
	if got := reason(); !strings.Contains(got, "shard-1 is stale") {
		t.Fatalf("got %q, want a stale shard error", got)
	}
}

// Replaying a metadata log that takes several steps yields the same image.
func TestBroker_ReplaysALongMetadataLog(t *testing.T) {
	w := newWorld(t)
	w.start()
	for i := range 60 {
		if r := w.create(fmt.Sprintf("topic-%03d", i), 20); r.Topics[0].Code != event.CodeNone {
			t.Fatalf("create %d: %+v", i, r.Topics[0])
		}
	}
	before := call[*event.MetadataReply](w, &event.Metadata{All: true})
	w.start()
	after := call[*event.MetadataReply](w, &event.Metadata{All: true})
	for i := range before.Topics {
		for p := range before.Topics[i].Partitions {
			before.Topics[i].Partitions[p].Leader.Epoch++ // the one thing that a restart changes
		}
	}
	if fmt.Sprintf("%+v", before) != fmt.Sprintf("%+v", after) {
		t.Errorf("before %+v\nafter %+v", before, after)
	}
}

// The metadata store records a clean shutdown only after every shard has stopped.
func TestBroker_StopsTheShardsFirst(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 1)
	w.produce("a", 0, "x")
	w.run(func() bool { return len(w.completions) == 0 })
	w.step(event.Event{Kind: event.KindStop})
	isMetadata := func(ev event.Event) bool { return ev.IO.Machine() == event.MetadataManager }
	for i := slices.IndexFunc(w.completions, isMetadata); i >= 0; i = slices.IndexFunc(w.completions, isMetadata) {
		ev := w.completions[i]
		w.completions = slices.Delete(w.completions, i, i+1)
		w.step(ev)
	}
	if w.halted != nil {
		t.Fatal("halted while a shard was stopping")
	}
	w.run(func() bool { return w.halted != nil })
	if w.halted.Halt != event.HaltClean || w.broker.Status().State != "stopped" {
		t.Fatalf("%+v, %+v", w.halted, w.broker.Status())
	}
}

// K-5: the batches of one turn are flushed together.
func TestBroker_OneTurnIsOneFlush(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 4)
	w.run(func() bool { return len(w.completions) == 0 })
	flushes := 0
	for i := range 8 {
		body := &event.Produce{Acks: 1, TimeoutMs: 1000, Partitions: []event.ProducePartition{{Name: "a",
			Partition: int32(i % 4), Batch: batch("x")}}}
		w.step(event.Event{Kind: event.KindRequest, More: i < 7, RequestID: event.RequestID{Conn: 9, Seq: uint64(i)},
			Body: body})
		for _, e := range w.out.Effects() {
			if e.Op == event.OpWriteFile && e.File.Kind == event.FileChunk {
				flushes++
			}
		}
		if i < 7 && flushes > 0 {
			t.Fatalf("flushed after %d of 8 requests of one turn", i+1)
		}
	}
	if flushes != 1 {
		t.Fatalf("got %d flushes in one turn, want 1", flushes)
	}
	w.run(func() bool { return len(w.replies) >= 8 })
}

// Shutdown is clean at any point of startup.
func TestBroker_StopsCleanlyAtAnyMomentOfItsStart(t *testing.T) {
	for n := 0; ; n++ {
		w := newWorld(t)
		w.start()
		w.create("a", 1)
		w.produce("a", 0, "x")
		w.boot()
		for range n {
			if len(w.completions) > 0 {
				ev := w.completions[0]
				w.completions = w.completions[1:]
				w.step(ev)
			}
		}
		served := w.broker.Ready()
		w.stop()
		w.start()
		if got := w.fetch("a", 0, 0); !slices.Equal(got, []string{"x"}) {
			t.Fatalf("stopped after %d completions: %v", n, got)
		}
		if served {
			if n < 5 {
				t.Fatalf("test setup: ready after %d completions, want at least 5", n)
			}
			return
		}
	}
}

// After a crash between any two events, acknowledged data survives and topic creation is atomic.
func TestBroker_KilledAtAnyMoment(t *testing.T) {
	for n := 0; n < 1000; n += 3 {
		w := newWorld(t)
		w.boot()
		created, produced := w.killedAfter(n)
		w.start()
		topics := call[*event.MetadataReply](w, &event.Metadata{All: true}).Topics
		if len(topics) > 1 || created && len(topics) == 0 || len(topics) == 1 && len(topics[0].Partitions) != 5 {
			t.Fatalf("killed after %d events, created %v: %+v", n, created, topics)
		}
		if produced {
			if got := w.fetch("a", 0, 0); !slices.Equal(got, []string{"x"}) {
				t.Fatalf("killed after %d events: %v", n, got)
			}
			return
		}
	}
	t.Fatal("nothing was ever acknowledged")
}

// killedAfter runs n events of a create-then-produce workload and reports what was acknowledged.
func (w *world) killedAfter(n int) (created, produced bool) {
	w.t.Helper()
	var create, sent event.RequestID
	for range n {
		switch {
		case w.broker.Ready() && create.Conn == 0:
			create = w.send(&event.CreateTopics{
				TimeoutMs: 60_000, Topics: []event.CreateTopic{{Name: "a", Partitions: 5, Replicas: 1}},
			})
		case w.replies[create] != nil && sent.Conn == 0:
			sent = w.send(&event.Produce{
				Acks: -1, TimeoutMs: 60_000, Partitions: []event.ProducePartition{{Name: "a", Batch: batch("x")}},
			})
		case len(w.completions) > 0:
			ev := w.completions[0]
			w.completions = w.completions[1:]
			w.step(ev)
		default:
			w.now = max(w.now+1, min(w.nextDeadline(), w.now+event.Second))
			w.step(event.Event{Kind: event.KindTick})
		}
	}
	return w.replies[create] != nil, w.replies[sent] != nil
}

// The same events give the same effects.
func TestBroker_IsDeterministic(t *testing.T) {
	run := func() string {
		w := newWorld(t)
		w.start()
		w.create("a", 2)
		w.produce("a", 0, "x", "y")
		w.stop()
		w.start()
		var paths []string
		for f, content := range w.disk.Files {
			paths = append(paths, fmt.Sprintf("%s %x", f.Path(), record.Checksum(content)))
		}
		slices.Sort(paths)
		return strings.Join(paths, "\n")
	}
	if a, b := run(), run(); a != b {
		t.Errorf("two runs of one seed differ:\n%s\n%s", a, b)
	}
}

func TestNew_RejectsInvalidConfig(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"negative node":   func(c *Config) { c.Node = -1 },
		"no listener":     func(c *Config) { c.Endpoints = nil },
		"no shard":        func(c *Config) { c.Shards = nil },
		"one chunk":       func(c *Config) { c.Shards[0].MaxChunks = 1 },
		"frame too large": func(c *Config) { c.Metadata.MaxFrame = int(c.Metadata.ChunkSize) * 2 },
		"unknown config":  func(c *Config) { c.Configs = []event.ConfigEntry{{Key: "x", Value: "y"}} },
	} {
		for label, cfg := range map[string]Config{"tiny": Tiny(rand.New(5)), "production": Production(rand.New(5))} {
			cfg.Endpoints = []event.Endpoint{{Host: "h", Port: 1}}
			if _, err := New(cfg); err != nil {
				t.Fatalf("%s: %v", label, err)
			}
			change(&cfg)
			if _, err := New(cfg); err == nil {
				t.Errorf("%s with %s is accepted", label, name)
			}
		}
	}
}

// log.segment.bytes defaults to the store's segment size.
func TestConfig_SegmentBytesDefaultsToStore(t *testing.T) {
	cfg := Tiny(rand.New(1))
	cfg.Shards[0].SegmentBytes = 5000
	set := func() int64 {
		s, err := cfg.settings()
		if err != nil {
			t.Fatal(err)
		}
		return s.Limits(nil).SegmentBytes
	}
	if got := set(); got != 5000 {
		t.Errorf("got segment size %d, want the store's 5000", got)
	}
	cfg.Configs = []event.ConfigEntry{{Key: "log.segment.bytes", Value: "8192"}}
	if got := set(); got != 8192 {
		t.Errorf("got segment size %d, want the configured 8192", got)
	}
}

func TestTiny_IsAlwaysValid(t *testing.T) {
	for seed := range uint64(500) {
		cfg := Tiny(rand.New(seed))
		cfg.Endpoints = []event.Endpoint{{Host: "h", Port: 1}}
		if _, err := New(cfg); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// Status is a summary of a broker's state for tests.
type Status struct {
	State      string // name of the lifecycle.State
	Cluster    string // cluster ID; "" until known
	Epoch      int64  // broker epoch; -1 until registered
	Term       int32  // metadata leader epoch; -1 until known
	Offset     int64  // last applied metadata offset; -1 for none
	Topics     int
	Partitions int
}

// Status returns the current status. Call it on worker 0's thread.
func (b *Broker) Status() Status {
	h := b.manager
	s := Status{State: h.lifecycle.State().String(), Epoch: -1, Term: -1, Offset: -1}
	if h.image == nil {
		return s
	}
	s.Cluster, s.Term, s.Offset, s.Topics = h.image.ClusterID(), h.image.Epoch(), h.image.Offset(), h.image.TopicCount()
	if me := h.image.Broker(h.node); me != nil && me.Incarnation == h.incarnation {
		s.Epoch = me.Epoch
	}
	for t := range h.image.Topics() {
		s.Partitions += int(t.Count())
	}
	return s
}

// cloneDisk returns a deep copy of d.
func cloneDisk(d *memdisk.Disk) *memdisk.Disk {
	c := memdisk.New()
	for f, content := range d.Files {
		c.Files[f] = slices.Clone(content)
	}
	maps.Copy(c.Dirs, d.Dirs)
	return c
}

// swapStore replaces the store of state machine m with a copy of that store from another disk.
func swapStore(d *memdisk.Disk, m event.Machine, from *memdisk.Disk) {
	of := func(f event.File) bool { return f.Store == m }
	maps.DeleteFunc(d.Files, func(f event.File, _ []byte) bool { return of(f) })
	maps.DeleteFunc(d.Dirs, func(f event.File, _ bool) bool { return of(f) })
	for f, content := range from.Files {
		if of(f) {
			d.Files[f] = slices.Clone(content)
		}
	}
	for f := range from.Dirs {
		if of(f) {
			d.Dirs[f] = true
		}
	}
}

// hasTopic reports whether any file or directory of topic exists.
func hasTopic(d *memdisk.Disk, topic event.UUID) bool {
	for f := range d.Files {
		if f.Topic == topic {
			return true
		}
	}
	for f := range d.Dirs {
		if f.Topic == topic {
			return true
		}
	}
	return false
}
