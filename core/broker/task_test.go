package broker

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// newTaskCluster returns three brokers that leave all work on their 6 partitions to tasks.
func newTaskCluster(t *testing.T) *cluster {
	c := newCluster(t, 3)
	for _, w := range c.all {
		change := w.change
		w.change = func(cfg *Config) {
			change(cfg)
			cfg.ChangesPerStep = 2
		}
	}
	c.start()
	call[*event.CreateTopicsReply](c.at(1), &event.CreateTopics{
		TimeoutMs: 20_000, Topics: []event.CreateTopic{{Name: "a", Partitions: 6, Replicas: 3}},
	})
	c.wait(event.Second)
	return c
}

func createTopic(name string) *event.CreateTopics {
	return &event.CreateTopics{
		TimeoutMs: 50_000, Topics: []event.CreateTopic{{Name: name, Partitions: 1, Replicas: -1}},
	}
}

// sendAndHold sends a request to the controller w, and holds the task that decides it.
func sendAndHold(w *world, body event.Body) event.RequestID {
	w.run(w.broker.ControllerIdle) // The next round then has nothing to decide before the request.
	w.holdTasks = true
	sent := w.send(body)
	w.run(func() bool { return len(w.tasks) > 0 && w.broker.manager.active.Queued() > 0 })
	return sent
}

func TestCluster_SlowFencingDelaysNoHeartbeat(t *testing.T) {
	c := newTaskCluster(t)
	lead := c.controller()
	mm := lead.broker.manager
	victim, epoch := 1+mm.node%3, mm.image.Epoch()
	lead.holdTasks = true
	c.kill(c.at(victim), false)
	c.wait(10 * event.Second)
	if mm.image.Broker(victim).Fenced || len(lead.tasks) != 1 {
		t.Fatalf("got %+v with %d tasks, want a fencing that waits for one", mm.image.Broker(victim), len(lead.tasks))
	}
	lead.holdTasks = false
	c.wait(event.Second)
	for b := range mm.image.Brokers() {
		if b.Fenced != (b.Node == victim) || mm.image.Epoch() != epoch {
			t.Errorf("got %+v in epoch %d, want only broker %d fenced in epoch %d", b, mm.image.Epoch(), victim, epoch)
		}
	}
	for p := range mm.image.TopicNamed("a").Partitions() {
		if p.Leader == victim || slices.Contains(p.ISR, victim) {
			t.Errorf("partition %d has leader %d and ISR %v after the fencing of %d", p.Number, p.Leader, p.ISR, victim)
		}
	}
}

func TestCluster_SlowApplicationDelaysNoHeartbeat(t *testing.T) {
	c := newTaskCluster(t)
	lead := c.controller()
	slow := c.at(1 + lead.broker.manager.node%3)
	slow.holdTasks = true
	c.create(lead, "b", 1)
	c.wait(10 * event.Second)
	if mm := slow.broker.manager; mm.image.TopicNamed("b") != nil || lead.broker.Image().Broker(mm.node).Fenced {
		t.Fatalf("broker %d has applied the new topic without its task, or is fenced", mm.node)
	}
	slow.holdTasks = false
	c.run(func() bool { return slow.broker.Workers()[0].Image().TopicNamed("b") != nil })
}

func TestCluster_DeposedControllerDropsItsDecision(t *testing.T) {
	c := newTaskCluster(t)
	old := c.controller()
	sent := sendAndHold(old, createTopic("b"))
	c.isolated[old.broker.manager.node] = true
	c.wait(10 * event.Second)
	clear(c.isolated)
	old.holdTasks = false
	c.run(func() bool { return old.replies[sent] != nil })
	if r := old.replies[sent].(*event.CreateTopicsReply).Topics[0]; r.Code != event.CodeNone {
		t.Errorf("got %+v, want the next controller to create the topic", r)
	}
}

func TestCluster_RequestIsCanceledDuringItsDecision(t *testing.T) {
	c := newTaskCluster(t)
	lead := c.controller()
	sent := sendAndHold(lead, createTopic("b"))
	lead.step(event.Event{Kind: event.KindConnClosed, RequestID: sent})
	lead.holdTasks = false
	c.create(lead, "c", 1)
	if lead.broker.Image().TopicNamed("b") != nil {
		t.Error("the request of a closed connection has taken effect")
	}
}

// stepTimer drives an active controller whose other brokers exist only as requests, and times its steps.
type stepTimer struct {
	broker  *Broker
	disk    *memdisk.Disk
	now     event.Time
	seq     uint64
	silent  event.NodeID // sends no heartbeats
	longest time.Duration
}

const timedBrokers = 50

// step applies an event and all that follow from it without a passing of time.
func (s *stepTimer) step(first event.Event) {
	var out event.Buf
	for queue := []event.Event{first}; len(queue) > 0; queue = queue[1:] {
		queue[0].Now = s.now
		out.Reset()
		began := time.Now()
		s.broker.Workers()[0].Step(&queue[0], &out)
		s.longest = max(s.longest, time.Since(began))
		for _, e := range out.Effects() {
			if e.Op == event.OpRunTask {
				queue = append(queue, e.Body.(*event.Task).Run())
			} else if e.Op <= event.OpSyncFs {
				queue = append(queue, s.disk.Do(&e))
			}
		}
	}
}

func (s *stepTimer) request(body event.Body) {
	s.seq++
	s.step(event.Event{Kind: event.KindRequest, RequestID: event.RequestID{Conn: 1, Seq: s.seq}, Body: body})
}

func (s *stepTimer) heartbeat(n event.NodeID, wantShutdown bool) {
	if im := s.broker.Image(); im != nil && im.Broker(n) != nil {
		s.request(&event.BrokerHeartbeat{
			Broker: n, Epoch: im.Broker(n).Epoch, Offset: im.Offset(), WantShutdown: wantShutdown,
		})
	}
}

func (s *stepTimer) register(n event.NodeID, incarnation byte) {
	id := lifecycle.Identity{
		Node: n, Incarnation: event.UUID{byte(n), incarnation}, Shards: 1,
		Endpoints: []event.Endpoint{{Name: "PLAINTEXT", Host: "h", Port: 1}},
	}
	q := lifecycle.New(id).Registration(s.broker.Cluster(), []event.UUID{{1, byte(n)}, {2, byte(n)}})
	q.Previous = s.broker.Image().Offset()
	s.request(q)
}

// runUntil advances the clock until done returns true and the controller is idle.
func (s *stepTimer) runUntil(b *testing.B, done func() bool) {
	for end := s.now + 60*event.Second; !done() || !s.broker.ControllerIdle(); s.now += 50 * event.Millisecond {
		if s.now > end {
			b.Fatalf("the controller made no progress: %+v", s.broker.Status())
		}
		for n := event.NodeID(2); n < 2+timedBrokers; n++ {
			if n != s.silent {
				s.heartbeat(n, false)
			}
		}
		s.step(event.Event{Kind: event.KindTick})
	}
}

// createTopics creates topics of 10,000 partitions, with three replicas each on the other brokers.
func (s *stepTimer) createTopics(b *testing.B, count int) {
	var assignment []event.PartitionAssignment
	for p := range int32(10_000) {
		replica := func(i int32) event.NodeID { return event.NodeID(2 + (p+i)%timedBrokers) }
		assignment = append(assignment, event.PartitionAssignment{
			Partition: p, Replicas: []event.NodeID{replica(0), replica(1), replica(2)},
		})
	}
	for i := range count {
		topic := event.CreateTopic{Name: fmt.Sprint("t", i), Partitions: -1, Replicas: -1, Assignment: assignment}
		s.request(&event.CreateTopics{TimeoutMs: 60_000, Topics: []event.CreateTopic{topic}})
		s.runUntil(b, func() bool { return s.broker.Image().TopicNamed(topic.Name) != nil })
	}
}

// BenchmarkLongestStep reports the longest step of worker 0 during each kind of change to a cluster with 300,000
// partitions on 50 brokers, with tasks and without.
func BenchmarkLongestStep(b *testing.B) {
	b.Run("tasks", func(b *testing.B) { timeLongestSteps(b, 0) })
	b.Run("inline", func(b *testing.B) { timeLongestSteps(b, 1<<30) })
}

func timeLongestSteps(b *testing.B, changesPerStep int) {
	for b.Loop() {
		cfg := Production(rand.New(1))
		cfg.Node, cfg.Address, cfg.ChangesPerStep = 1, "h:1", changesPerStep
		cfg.Quorum = []event.Voter{{VoterID: event.VoterID{Node: 1}, Address: cfg.Address}}
		cfg.Endpoints = []event.Endpoint{{Name: "PLAINTEXT", Host: "h", Port: 2}}
		broker, err := New(cfg)
		if err != nil {
			b.Fatal(err)
		}
		s := &stepTimer{broker: broker, disk: memdisk.New(), now: event.Second}
		s.step(event.Event{Kind: event.KindStart})
		s.runUntil(b, broker.Ready)
		for n := range event.NodeID(timedBrokers) {
			s.register(2+n, 1)
		}
		s.runUntil(b, func() bool { return broker.Image().BrokerCount() == 1+timedBrokers })
		measure := func(name string, begin func(), done func() bool) {
			s.longest = 0
			begin()
			s.runUntil(b, done)
			b.ReportMetric(s.longest.Seconds()*1000, name+"-ms")
		}
		always := func() bool { return true }
		measure("create", func() { s.createTopics(b, 30) }, always)
		measure("register", func() { s.register(2, 2) },
			func() bool { return broker.Image().Broker(2).Incarnation[1] == 2 })
		measure("fence", func() { s.silent = 3 }, func() bool { return broker.Image().Broker(3).Fenced })
		measure("shutdown", func() { s.heartbeat(10, true) },
			func() bool { return broker.Image().Broker(10).InControlledShutdown })
		report := event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: &event.DiskSpace{}}
		measure("heal", func() { s.step(report) }, func() bool { return broker.Workers()[0].Stats().Healing != nil })
		measure("metadata", func() { s.request(&event.Metadata{All: true}) }, always) // never a task
	}
}
