package shard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// cluster is a few shards with the real store, each of another broker, wired by what they ask and answer. Who leads is decided by the test, and every
// in-sync set that a leader proposes is committed at once.
type cluster struct {
	t       fataler
	nodes   []*rig // node n is at n-1
	now     event.Time
	topics  []*leadership // in order
	letters []letter      // under way, in order
	open    []letter      // questions without an answer
	lost    []letter      // questions that never arrived
	late    event.Time    // how long one is under way
	begun   event.Time    // the last command
	said    []string
	mute    bool
	deaf    event.NodeID // hears nothing of what is committed: the disk of its metadata hangs
}

// leadership is what the controller has committed of partition 0 of a topic.
type leadership struct {
	topic   int
	leader  event.NodeID
	granted int64 // registration of the leader
	epoch   int32
	part    int32
	isr     []event.NodeID
}

// letter is a question under way to a leader, or an answer under way to who asked.
type letter struct {
	from, to event.NodeID
	at       event.Time // when it is there
	seq      uint64     // of the question
	body     event.Body // nil: there is no answer
}

func newCluster(t fataler, n int, configure ...func(*store.Config)) *cluster {
	c := &cluster{t: t, now: event.Second, late: 100 * event.Microsecond}
	for i := range n {
		r := newRig(t)
		r.node = event.NodeID(i + 1)
		for _, f := range configure {
			f(&r.cfg)
		}
		c.nodes = append(c.nodes, r)
		c.boot(r)
	}
	return c
}

func (c *cluster) node(n event.NodeID) *rig { return c.nodes[n-1] }

// boot starts an incarnation of a node, and tells it what is committed. What it was asked before has no answer.
func (c *cluster) boot(r *rig) {
	r.now = c.now
	r.boot()
	c.letters = slices.DeleteFunc(c.letters, func(l letter) bool { return l.from == r.node || l.to == r.node })
	c.open = slices.DeleteFunc(c.open, func(l letter) bool { return l.from == r.node })
	for _, l := range c.open {
		if l.to == r.node {
			c.letters = append(c.letters, letter{l.to, l.from, c.now + c.late, l.seq, nil})
		}
	}
	m := &event.ShardAssign{Full: true, BrokerEpoch: r.broker}
	for _, x := range c.topics {
		m.Assign = append(m.Assign, c.assignment(x))
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
	r.settle()
	c.collect(r)
}

// lead has a node lead topics under their next epoch. Everybody who was in sync still is.
func (c *cluster) lead(n event.NodeID, topics ...int) {
	for _, topic := range topics {
		i := slices.IndexFunc(c.topics, func(x *leadership) bool { return x.topic == topic })
		if i < 0 {
			i = len(c.topics)
			c.topics = append(c.topics, &leadership{topic: topic, epoch: -1, part: -1})
			for k := range c.nodes {
				c.topics[i].isr = append(c.topics[i].isr, event.NodeID(k+1))
			}
		}
		x := c.topics[i]
		x.leader, x.granted, x.epoch, x.part = n, c.node(n).broker, x.epoch+1, x.part+1
	}
	c.tell(topics...)
}

// tell has everybody hear what is committed of topics.
func (c *cluster) tell(topics ...int) {
	for _, r := range c.nodes {
		if r.node == c.deaf {
			continue
		}
		m := &event.ShardAssign{BrokerEpoch: r.broker}
		for _, x := range c.topics {
			if slices.Contains(topics, x.topic) {
				m.Assign = append(m.Assign, c.assignment(x))
			}
		}
		c.step(r, event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
	}
}

func (c *cluster) assignment(x *leadership) event.Assignment {
	a := c.nodes[0].assignment(x.topic)
	a.Leader, a.LeaderEpoch, a.LeaderBrokerEpoch, a.PartitionEpoch, a.ISR = x.leader, x.epoch, x.granted, x.part, slices.Clone(x.isr)
	a.LeaderAddress = fmt.Sprint("node-", x.leader)
	a.Replicas = nil
	for i := range c.nodes {
		a.Replicas = append(a.Replicas, event.NodeID(i+1))
	}
	return a
}

// step steps one node, and takes up what it has to say to others.
func (c *cluster) step(r *rig, ev event.Event) {
	r.now = c.now
	r.step(ev)
	c.collect(r)
}

// collect sends the questions and answers of a node on their way, and notes the rest.
func (c *cluster) collect(r *rig) {
	for _, e := range r.take() {
		switch m := e.Body.(type) {
		case *event.ReplicaFetch:
			c.say(r, "asks %d%s", e.Peer, renderFetch(m))
			l := letter{r.node, e.Peer, c.now + c.late, e.RequestID.Seq, m}
			c.letters, c.open = append(c.letters, l), append(c.open, l)
		case *event.ReplicaFetched:
			if to := c.connected(e.RequestID.Conn); to != nil {
				c.say(r, "answers %d%s", to.node, renderFetched(m))
				c.letters = append(c.letters, letter{r.node, to.node, c.now + c.late, e.RequestID.Seq, received(m)})
			}
			if len(m.Held) > 0 {
				c.step(r, event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ReturnBuffers{Held: m.Held}})
			}
		case *event.AlterPartition:
			c.alter(r, m)
		case *event.ShardAssigned, *event.ShardReady:
		default:
			c.say(r, "%s", render(&e))
		}
	}
}

// connection is that of an incarnation, to everybody.
func (r *rig) connection() event.ConnID { return event.ConnID(r.broker<<8 | int64(r.node)) }

// connected is who has a connection; nil if its incarnation is over.
func (c *cluster) connected(conn event.ConnID) *rig {
	if r := c.node(event.NodeID(conn & 255)); r.connection() == conn {
		return r
	}
	return nil
}

// received is an answer as it comes out of a socket: in memory of its own.
func received(m *event.ReplicaFetched) *event.ReplicaFetched {
	got := *m
	got.Held, got.Partitions = nil, slices.Clone(m.Partitions)
	for i := range got.Partitions {
		if a := &got.Partitions[i]; len(a.Records) > 0 {
			a.Records = [][]byte{bytes.Join(a.Records, nil)}
		}
	}
	return &got
}

// forge makes the batches that are on their way to a node others, with checksums that say that they are right.
func (c *cluster) forge(to event.NodeID) {
	for _, l := range c.letters {
		m, ok := l.body.(*event.ReplicaFetched)
		for i := 0; ok && l.to == to && i < len(m.Partitions); i++ {
			for _, b := range m.Partitions[i].Records {
				b[len(b)-1] ^= 1
				binary.BigEndian.PutUint32(b[17:], record.Batch(b).ComputeCRC())
			}
		}
	}
}

// alter commits what a leader proposes.
func (c *cluster) alter(r *rig, m *event.AlterPartition) {
	for i := range m.Partitions {
		p := &m.Partitions[i]
		for _, x := range c.topics {
			if partitionOf(x.topic) == p.TP && x.part == p.PartitionEpoch {
				x.part, x.isr = x.part+1, nil
				for _, member := range p.ISR {
					x.isr = append(x.isr, member.Node)
				}
				if slices.Contains(x.isr, r.node) {
					c.say(r, "has %d in sync with it at %d", x.isr, x.topic)
					c.tell(x.topic)
					continue
				}
				if x.leader == r.node {
					x.leader, x.granted = x.isr[0], c.node(x.isr[0]).broker
				}
				x.epoch++
				c.say(r, "lacks a part of %d: %d in sync, led by %d", x.topic, x.isr, x.leader)
				c.tell(x.topic)
			}
		}
	}
	c.step(r, event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.AlterPartitionReply{Codes: make([]event.Code, len(m.Partitions))}})
}

func (c *cluster) say(r *rig, format string, args ...any) {
	if c.mute {
		return
	}
	when := ""
	if d := c.now - c.begun; d > 0 {
		when = fmt.Sprintf("%3d.%d ms: ", d/event.Millisecond, d/(100*event.Microsecond)%10)
	}
	c.said = append(c.said, when+fmt.Sprintf("%d ", r.node)+fmt.Sprintf(format, args...))
}

// lose takes letters away: each question that has no answer any more is told so.
func (c *cluster) lose(which func(*letter) bool) {
	letters := c.letters
	c.letters = nil
	for i := range letters {
		l := &letters[i]
		if !which(l) {
			c.letters = append(c.letters, *l)
			continue
		}
		asker := l.to
		if _, ok := l.body.(*event.ReplicaFetch); ok {
			asker, c.lost = l.from, append(c.lost, *l)
		}
		c.letters = append(c.letters, letter{0, asker, c.now + c.late, l.seq, nil})
	}
}

// deliver hands over the first letter that is there. It reports whether there was one.
func (c *cluster) deliver() bool {
	i := slices.IndexFunc(c.letters, func(l letter) bool { return l.at <= c.now })
	if i < 0 {
		return false
	}
	l := c.letters[i]
	c.letters = slices.Delete(c.letters, i, i+1)
	if m, ok := l.body.(*event.ReplicaFetch); ok {
		requestID := event.RequestID{Conn: c.node(l.from).connection(), Seq: l.seq}
		c.step(c.node(l.to), event.Event{Kind: event.KindMessage, From: event.MetadataManager, RequestID: requestID, Body: m})
		return true
	}
	c.open = slices.DeleteFunc(c.open, func(q letter) bool { return q.from == l.to && q.seq == l.seq })
	ev := event.Event{Kind: event.KindResponse, Peer: l.from, RequestID: event.RequestID{Seq: l.seq}, Body: l.body}
	if l.body == nil {
		ev.Status = event.StatusIOError
	}
	c.step(c.node(l.to), ev)
	if m, ok := l.body.(*event.ReplicaFetched); ok {
		for i := range m.Partitions {
			for _, records := range m.Partitions[i].Records {
				clear(records) // the shell uses the memory again
			}
		}
	}
	return true
}

// work has one disk complete one order, unless it is held up.
func (c *cluster) work() bool {
	for _, r := range c.nodes {
		if len(r.done) > 0 && !r.stuck {
			ev := r.done[0]
			r.done = r.done[1:]
			c.step(r, ev)
			return true
		}
	}
	return false
}

// run lets time pass. Disks need none of it.
func (c *cluster) run(d event.Time) {
	end := c.now + d
	for n := 0; ; n++ {
		if n > 100_000 {
			c.t.Fatal("the cluster never rests")
		}
		if c.work() || c.deliver() {
			continue
		}
		next := event.Never
		for i := range c.letters {
			next = min(next, c.letters[i].at)
		}
		for _, r := range c.nodes {
			next = min(next, r.s.NextDeadline())
		}
		if next > end {
			break
		}
		c.now = max(c.now, next)
		for _, r := range c.nodes {
			if r.s.NextDeadline() <= c.now {
				c.step(r, event.Event{Kind: event.KindTick})
			}
		}
	}
	c.now = end
}

// show says what each node has of a topic.
func (c *cluster) show(topic int) {
	for _, r := range c.nodes {
		h, ok := r.s.Replica(partitionOf(topic))
		if !ok {
			c.say(r, "has nothing")
			continue
		}
		c.say(r, "%s of epoch %d: [%d, %d), flushed %d, committed %d", h.Replica.Role(), h.Replica.Epoch(), h.Log.Start(), h.Log.End(), h.Log.Flushed(),
			h.Replica.HighWatermark())
	}
	for _, r := range c.nodes {
		for _, x := range r.s.Stats().Unlike {
			c.say(r, "has other records than %d in [%d, %d) of %d", x.Node, x.From, x.To, topicOf(x.TP))
		}
	}
}

// topicOf is the topic that partitionOf gave tp.
func topicOf(tp event.TP) int { return int(tp.Topic[0]) | int(tp.Topic[1])<<8 }

// renderFetch says in a line what a follower asks: the session, the question in it, and of each partition its log with its last epoch, and what
// it knows to be committed.
func renderFetch(m *event.ReplicaFetch) string {
	var s strings.Builder
	fmt.Fprintf(&s, " %d.%d", m.Session, m.Epoch)
	for i := range m.Partitions {
		p := &m.Partitions[i]
		fmt.Fprintf(&s, ", %d: [%d, %d)e%d", topicOf(p.TP), p.LogStart, p.Offset, p.LastEpoch)
		if p.Flushed < p.Offset {
			fmt.Fprintf(&s, " flushed %d", p.Flushed)
		}
		fmt.Fprintf(&s, " committed %d", p.HighWatermark)
	}
	for _, x := range m.Ranges {
		fmt.Fprintf(&s, ", compare %d: [%d, %d)", topicOf(x.TP), x.From, x.To)
	}
	return s.String()
}

// renderFetched says in a line what a leader answers.
func renderFetched(m *event.ReplicaFetched) string {
	var s strings.Builder
	if m.Code != event.CodeNone {
		fmt.Fprintf(&s, " error %d", m.Code)
	}
	for i := range m.Partitions {
		a := &m.Partitions[i]
		fmt.Fprintf(&s, ", %d:", topicOf(a.TP))
		switch {
		case a.Code != event.CodeNone:
			fmt.Fprintf(&s, " error %d", a.Code)
		case a.Diverging:
			fmt.Fprintf(&s, " parts at %de%d", a.DivergingEnd, a.DivergingEpoch)
		default:
			fmt.Fprintf(&s, "%s committed %d", offsets(a.Records), a.HighWatermark)
		}
		if a.LogStart > 0 {
			fmt.Fprintf(&s, " from %d on", a.LogStart)
		}
	}
	return s.String()
}
