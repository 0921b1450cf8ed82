package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// cluster runs several brokers over a fake network.
type cluster struct {
	t        *testing.T
	all      []*world // indexed by node ID minus 1
	packets  []packet
	isolated map[event.NodeID]bool // nodes that can neither send nor receive
	stale    map[event.NodeID]bool // the next request to these nodes hits a broken connection
	hung     event.NodeID          // node that accepts data but never reads it
	order    *rand.Source
}

// packet is an in-flight request or response.
type packet struct {
	refused   bool
	from, to  event.NodeID
	isRequest bool
	address   string          // the address that a request was sent to
	requestID event.RequestID // assigned by the requester
	body      event.Body      // nil if the request failed
	status    event.Status    // the kind of failure
}

func newCluster(t *testing.T, n int) *cluster {
	c := &cluster{t: t, isolated: map[event.NodeID]bool{}, stale: map[event.NodeID]bool{}, order: rand.New(1)}
	var quorum []event.Voter
	for i := 1; i <= n; i++ {
		quorum = append(quorum, event.Voter{
			VoterID: event.VoterID{Node: event.NodeID(i)}, Address: fmt.Sprint("h:", i),
		})
	}
	for i := 1; i <= n; i++ {
		w := newWorld(t)
		w.seed = uint64(i) << 32
		w.peers = c
		w.change = func(cfg *Config) {
			cfg.Node, cfg.Quorum, cfg.Address = event.NodeID(i), quorum, quorum[i-1].Address
			cfg.Endpoints = []event.Endpoint{{Name: "PLAINTEXT", Host: "localhost", Port: uint16(9092 + i)}}
		}
		c.all = append(c.all, w)
	}
	return c
}

// start starts all brokers and waits until they are ready.
func (c *cluster) start() {
	c.t.Helper()
	for _, w := range c.all {
		w.boot()
	}
	c.run(c.ready)
}

func (c *cluster) ready() bool {
	return !slices.ContainsFunc(c.all, func(w *world) bool { return !w.down && !w.broker.Ready() })
}

// at returns broker n.
func (c *cluster) at(n event.NodeID) *world { return c.all[n-1] }

// controller returns the active controller, or nil.
func (c *cluster) controller() *world {
	for _, w := range c.all {
		if w.down {
			continue
		}
		if h := w.broker.manager; h.log != nil {
			if _, leads := h.log.Leads(); leads && h.image.Epoch() == h.log.Leader().Epoch {
				return w
			}
		}
	}
	return nil
}

// kill crashes a broker and, if wipe is set, erases its disk.
func (c *cluster) kill(w *world, wipe bool) {
	w.down = true
	if wipe {
		w.disk = memdisk.New()
	}
}

// run executes events in random order until done returns true, for at most a simulated minute.
func (c *cluster) run(done func() bool) {
	c.t.Helper()
	for end := c.all[0].now + 60*event.Second; !done(); {
		if !c.step(end) {
			for _, w := range c.all {
				if !w.down && w.broker.manager.log != nil {
					c.t.Logf("broker %d: %+v, leader %+v",
						w.broker.manager.node, w.broker.Status(), w.broker.manager.log.Leader())
				}
			}
			c.t.Fatal("cluster made no progress")
		}
	}
}

// step delivers a packet, completes a disk operation or advances the clock.
func (c *cluster) step(end event.Time) bool {
	if len(c.packets) > 0 && c.order.IntN(2) == 0 {
		l := c.packets[0]
		c.packets = c.packets[1:]
		c.setClock(c.all[0].now + 100*event.Microsecond)
		c.deliver(l)
		return true
	}
	if w := c.all[c.order.IntN(len(c.all))]; !w.down && len(w.completions) > 0 && !w.hold {
		ev := w.completions[0]
		w.completions = w.completions[1:]
		c.setClock(c.all[0].now + 20*event.Microsecond)
		w.step(ev)
		return true
	}
	busy := len(c.packets) > 0
	next := event.Never
	for _, w := range c.all {
		if !w.down {
			busy = busy || len(w.completions) > 0 && !w.hold
			next = min(next, w.nextDeadline())
		}
	}
	if busy {
		return true // work is pending; draw again
	}
	if next == event.Never || next > end {
		return false
	}
	c.setClock(max(next, c.all[0].now+1))
	for _, w := range c.all {
		if !w.down && w.nextDeadline() <= w.now {
			w.step(event.Event{Kind: event.KindTick})
		}
	}
	return true
}

func (c *cluster) setClock(now event.Time) {
	for _, w := range c.all {
		w.now = now
	}
}

// peerConn returns the connection on which other brokers receive broker n's requests. Of two workers, the first
// serves it.
func peerConn(n event.NodeID) event.ConnID { return 1000 + 2*event.ConnID(n) }

func (c *cluster) deliver(l packet) {
	w := c.at(l.to)
	if l.to == c.hung {
		return
	}
	if w.down || c.isolated[l.from] || c.isolated[l.to] || l.isRequest && l.address != w.broker.manager.address {
		if l.isRequest {
			status := event.StatusNotFound
			if c.stale[l.to] {
				status = event.StatusIOError
			}
			delete(c.stale, l.to)
			c.packets = append(c.packets, packet{
				from: l.to, to: l.from, requestID: l.requestID, status: status,
				refused: status == event.StatusNotFound && !c.isolated[l.from] && !c.isolated[l.to],
			})
		} else if !w.down {
			if l.status == event.StatusOK {
				l.status = event.StatusIOError
			}
			w.step(event.Event{Kind: event.KindResponse, Peer: l.from, RequestID: l.requestID, Status: l.status})
		}
		return
	}
	if l.isRequest {
		w.peerRequests[w.seq] = l
		w.seq++
		conn := peerConn(l.from)
		if fetch, ok := l.body.(*event.ReplicaFetch); ok {
			conn += event.ConnID(fetch.To)
		}
		w.step(event.Event{
			Kind: event.KindRequest, RequestID: event.RequestID{Conn: conn, Seq: w.seq - 1}, Body: l.body,
		})
		return
	}
	w.step(event.Event{
		Kind: event.KindResponse, Peer: l.from, RequestID: l.requestID, Body: l.body, Status: l.status,
		Refused: l.refused,
	})
}

// create creates a topic through broker w.
func (c *cluster) create(w *world, name string, partitions int32) {
	c.t.Helper()
	r := call[*event.CreateTopicsReply](w, &event.CreateTopics{
		TimeoutMs: 20_000, Topics: []event.CreateTopic{{Name: name, Partitions: partitions, Replicas: -1}},
	}).Topics[0]
	if r.Code != event.CodeNone {
		c.t.Fatalf("%s through broker %d: %+v", name, w.broker.manager.node, r)
	}
}

// A new cluster agrees on its ID and accepts requests through every broker.
func TestCluster_OneQuorum(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	id := c.at(1).broker.Status().Cluster
	for _, w := range c.all {
		if s := w.broker.Status(); s.Cluster != id || s.Cluster == "" {
			t.Errorf("%+v", s)
		}
	}
	for i, w := range c.all {
		name := fmt.Sprint("t", i)
		c.create(w, name, 6)
		leaders := map[event.NodeID]int{}
		for _, p := range call[*event.MetadataReply](w, &event.Metadata{All: true}).Topics[0].Partitions {
			leaders[p.Leader.Node]++
		}
		if len(leaders) != 3 {
			t.Errorf("got leader counts %v, want 3 leaders", leaders)
		}
	}
}

// The cluster survives the loss of any one broker. That broker is fenced, and regains its partitions when it returns.
func TestCluster_SurvivesSingleFailure(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.create(c.at(1), "before", 6)
	for round := range 4 {
		victim := c.controller()
		if round%2 == 1 {
			victim = c.at(1 + victim.broker.manager.node%3)
		}
		gone := victim.broker.manager.node
		other := c.at(1 + gone%3)
		c.kill(victim, false)
		name := fmt.Sprint("without", round)
		c.create(other, name, 4)
		c.run(func() bool { return other.broker.manager.image.Broker(gone).Fenced })
		for topic := range other.broker.manager.image.Topics() {
			for p := range topic.Partitions() {
				if p.Leader == gone {
					t.Errorf("broker %d is fenced and leads %s-%d", gone, topic.Name, p.Number)
				}
			}
		}
		victim.boot()
		c.run(c.ready)
		for topic := range victim.broker.manager.image.Topics() {
			for p := range topic.Partitions() {
				if p.Leader != p.Replicas[0] {
					t.Errorf("%s-%d is led by %d, its replica is %d", topic.Name, p.Number, p.Leader, p.Replicas[0])
				}
			}
		}
		if victim.broker.manager.image.TopicNamed(name) == nil {
			t.Errorf("broker %d lacks the topic created while it was down", gone)
		}
	}
}

// Metadata survives a simultaneous crash of all brokers.
func TestCluster_FullRestart(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.create(c.at(2), "a", 3)
	for range 3 {
		for _, w := range c.all {
			c.kill(w, false)
		}
		c.start()
		for _, w := range c.all {
			if w.broker.manager.image.TopicNamed("a") == nil {
				t.Fatalf("broker %d has lost a topic", w.broker.manager.node)
			}
		}
	}
}

// An isolated controller acknowledges nothing that the majority has not committed.
func TestCluster_IsolatedControllerCommitsNothing(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	old := c.controller()
	c.isolated[old.broker.manager.node] = true
	alone := old.send(&event.CreateTopics{
		TimeoutMs: 20_000, Topics: []event.CreateTopic{{Name: "alone", Partitions: 1, Replicas: -1}},
	})
	other := c.at(1 + old.broker.manager.node%3)
	c.create(other, "together", 1)
	c.isolated[old.broker.manager.node] = false
	c.run(func() bool {
		return old.replies[alone] != nil && old.broker.manager.image.TopicNamed("together") != nil
	})
	create := other.broker.manager.image.TopicNamed("alone") != nil
	if r := old.replies[alone].(*event.CreateTopicsReply).Topics[0]; r.Code == event.CodeNone && !create {
		t.Errorf("an uncommitted topic was acknowledged: %+v", r)
	}
}

// A request forwarded to a hung controller times out even though the connection stays open.
func TestCluster_AHungControllerIsNotWaitedFor(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	old := c.controller()
	other := c.at(1 + old.broker.manager.node%3)
	c.hung = old.broker.manager.node
	end := other.now + event.Second
	sent := other.send(&event.CreateTopics{
		TimeoutMs: 500, Topics: []event.CreateTopic{{Name: "a", Partitions: 1, Replicas: -1}},
	})
	c.run(func() bool { return other.now >= end })
	if r, ok := other.replies[sent].(*event.CreateTopicsReply); !ok || r.Topics[0].Code != event.CodeRequestTimedOut ||
		len(other.broker.manager.forwarded) > 0 {
		t.Errorf("after 1s: got %+v with %d forwarded requests pending, want a timeout and 0",
			r, len(other.broker.manager.forwarded))
	}
}

// An isolated controller must not reject a request based on its stale image either.
func TestCluster_IsolatedControllerRejectsNothing(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.create(c.at(1), "a", 1)
	old := c.controller()
	c.run(func() bool { return old.broker.manager.image.TopicNamed("a") != nil })
	c.isolated[old.broker.manager.node] = true
	other := c.at(1 + old.broker.manager.node%3)
	if r := call[*event.DeleteTopicsReply](other, &event.DeleteTopics{TimeoutMs: 20_000,
		Topics: []event.MetadataTopic{{Name: "a"}}}); r.Topics[0].Code != event.CodeNone {
		t.Fatalf("%+v", r)
	}
	again := old.send(&event.CreateTopics{
		TimeoutMs: 20_000, Topics: []event.CreateTopic{{Name: "a", Partitions: 1, Replicas: -1}},
	})
	c.run(func() bool {
		return old.replies[again] != nil || old.now > other.now+event.Second || c.controller() == other
	})
	c.isolated[old.broker.manager.node] = false
	c.run(func() bool { return old.replies[again] != nil })
	if r := old.replies[again].(*event.CreateTopicsReply).Topics[0]; r.Code == event.CodeTopicAlreadyExists {
		t.Errorf("a deleted topic is reported to exist: %+v", r)
	}
}

// A broker with an erased disk is an observer and does not count toward the majority.
func TestCluster_AWipedDirectoryHasNoVote(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.create(c.at(1), "a", 3)
	c.kill(c.at(2), false)
	c.kill(c.at(3), true)
	c.at(3).boot()
	stuck := c.at(1).send(&event.CreateTopics{
		TimeoutMs: 10_000, Topics: []event.CreateTopic{{Name: "b", Partitions: 1, Replicas: -1}},
	})
	c.run(func() bool { return c.at(1).replies[stuck] != nil })
	if r := c.at(1).replies[stuck].(*event.CreateTopicsReply).Topics[0]; r.Code == event.CodeNone ||
		c.at(3).broker.manager.log == nil {
		t.Errorf("one voter and a wiped broker committed a topic: %+v", r)
	}
	c.at(2).boot()
	c.run(c.ready)
	if c.at(3).broker.manager.image.TopicNamed("a") == nil {
		t.Error("the log was not fetched again")
	}
	for p := range c.at(1).broker.manager.image.TopicNamed("a").Partitions() {
		if lost := p.Replicas[0] == 3; lost != (p.Leader == event.NoNode) || lost != (len(p.ISR) == 0) {
			t.Errorf("got %+v, want no leader and an empty ISR exactly if the only replica was wiped", p)
		}
	}
}

// A broker whose log ends before the leader's log start catches up from a snapshot, with or without its old disk.
func TestCluster_CatchesUpFromSnapshot(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		c := newCluster(t, 3)
		for _, w := range c.all {
			change := w.change
			w.change = func(cfg *Config) { change(cfg); cfg.SnapshotBytes = 2 << 10 }
		}
		c.start()
		away := c.at(1 + c.controller().broker.manager.node%3)
		c.kill(away, wiped)
		at := c.at(1 + away.broker.manager.node%3)
		for i := range 30 {
			c.create(at, fmt.Sprint("t", i), 4)
		}
		c.run(func() bool { return at.broker.manager.log.Base().End > away.broker.manager.log.End() })
		away.boot()
		c.run(c.ready)
		known := away.broker.manager.image
		if known.TopicCount() != 30 || known.Broker(2) == nil {
			t.Fatalf("wiped %v: %d topics", wiped, known.TopicCount())
		}
		c.create(away, "after", 3)
		for _, w := range c.all {
			c.kill(w, false)
		}
		c.start()
		if n := away.broker.manager.image.TopicCount(); n != 31 {
			t.Errorf("wiped %v: got %d topics after a full restart, want 31", wiped, n)
		}
	}
}

// Resharding starts the broker offline with its old shard count, which a cluster member cannot do.
func TestCluster_RejectsResharding(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	w := c.at(2)
	if m, err := NewReshard(w.config(2), w.hard()); err == nil ||
		!strings.Contains(err.Error(), "cannot be resharded") {
		t.Fatalf("%v, %v", m, err)
	}
}
