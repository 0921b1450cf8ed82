package shard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// cluster connects one shard per broker, each with a real store, through an in-memory network. The test picks the
// leaders, and every proposed ISR change is committed immediately.
type cluster struct {
	t               fataler
	nodes           []*harness // node n is at index n-1
	now             event.Time
	topics          []*leadership // in creation order
	packets         []packet      // in flight, in send order
	open            []packet      // requests without a response
	lost            []packet      // requests that were dropped
	latency         event.Time    // one-way network delay
	commandStart    event.Time    // start time of the current command
	transcript      []string
	mute            bool
	objects         map[string][]byte // remote storage, by key
	metadataBlocked event.NodeID      // receives no metadata updates, as if its metadata disk hung
}

// leadership is the committed controller state for partition 0 of a topic.
type leadership struct {
	topic          int
	leader         event.NodeID
	brokerEpoch    int64 // broker epoch of the leader
	epoch          int32
	partitionEpoch int32
	isr            []event.NodeID
	tier           event.TierAssignment
}

// packet is a replica fetch request or response in flight.
type packet struct {
	from, to event.NodeID
	at       event.Time // delivery time
	seq      uint64     // sequence number of the request
	body     event.Body // nil signals a failed request
}

func newCluster(t fataler, n int, configure ...func(*store.Config)) *cluster {
	c := &cluster{t: t, now: event.Second, latency: 100 * event.Microsecond, objects: map[string][]byte{}}
	for i := range n {
		r := newHarness(t)
		r.node = event.NodeID(i + 1)
		for _, f := range configure {
			f(&r.cfg)
		}
		c.nodes = append(c.nodes, r)
		c.boot(r)
	}
	return c
}

func (c *cluster) node(n event.NodeID) *harness { return c.nodes[n-1] }

// boot restarts a node and sends it the committed assignments. Requests to its previous incarnation fail.
func (c *cluster) boot(r *harness) {
	r.now = c.now
	r.boot()
	c.packets = slices.DeleteFunc(c.packets, func(l packet) bool { return l.from == r.node || l.to == r.node })
	c.open = slices.DeleteFunc(c.open, func(l packet) bool { return l.from == r.node })
	for _, l := range c.open {
		if l.to == r.node {
			c.packets = append(c.packets, packet{l.to, l.from, c.now + c.latency, l.seq, nil})
		}
	}
	m := &event.ShardAssign{Full: true, BrokerEpoch: r.broker, Cluster: "test"}
	for _, x := range c.topics {
		m.Assign = append(m.Assign, c.assignment(x))
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
	r.drainIO()
	c.collect(r)
}

// lead makes node n the leader of topics in a new leader epoch. The ISR is unchanged.
func (c *cluster) lead(n event.NodeID, topics ...int) {
	for _, topic := range topics {
		i := slices.IndexFunc(c.topics, func(x *leadership) bool { return x.topic == topic })
		if i < 0 {
			i = len(c.topics)
			c.topics = append(c.topics, &leadership{topic: topic, epoch: -1, partitionEpoch: -1})
			for k := range c.nodes {
				c.topics[i].isr = append(c.topics[i].isr, event.NodeID(k+1))
			}
		}
		x := c.topics[i]
		x.leader, x.brokerEpoch, x.epoch, x.partitionEpoch = n, c.node(n).broker, x.epoch+1, x.partitionEpoch+1
	}
	c.publish(topics...)
}

// publish sends the committed assignments of topics to the nodes.
func (c *cluster) publish(topics ...int) {
	for _, r := range c.nodes {
		if r.node == c.metadataBlocked {
			continue
		}
		m := &event.ShardAssign{BrokerEpoch: r.broker, Cluster: "test"}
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
	a.Leader, a.LeaderEpoch, a.LeaderBrokerEpoch, a.PartitionEpoch, a.ISR = x.leader, x.epoch, x.brokerEpoch,
		x.partitionEpoch, slices.Clone(x.isr)
	a.LeaderAddress = fmt.Sprint("node-", x.leader)
	a.Tier = x.tier
	a.Replicas = nil
	for i := range c.nodes {
		a.Replicas = append(a.Replicas, event.NodeID(i+1))
	}
	return a
}

// step delivers one event to a node and collects its output.
func (c *cluster) step(r *harness, ev event.Event) {
	r.now = c.now
	r.step(ev)
	c.collect(r)
}

// collect puts a node's fetch requests and responses on the network, and records its output in the transcript.
func (c *cluster) collect(r *harness) {
	for _, e := range r.take() {
		switch m := e.Body.(type) {
		case *event.ReplicaFetch:
			c.logf(r, "fetches from %d%s", e.Peer, renderFetch(m))
			l := packet{r.node, e.Peer, c.now + c.latency, e.RequestID.Seq, m}
			c.packets, c.open = append(c.packets, l), append(c.open, l)
		case *event.ReplicaFetched:
			if to := c.connOwner(e.RequestID.Conn); to != nil {
				c.logf(r, "responds to %d%s", to.node, renderFetched(m))
				c.packets = append(c.packets,
					packet{r.node, to.node, c.now + c.latency, e.RequestID.Seq, cloneResponse(m)})
			}
			if len(m.Held) > 0 {
				c.step(r, event.Event{
					Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ReturnBuffers{Held: m.Held},
				})
			}
		case *event.AlterPartition:
			c.alterPartition(r, m)
		case *event.ObjectRequest:
			c.serveObject(r, m)
		case *event.CommitTier:
			c.commitTier(r, m)
		case *event.ShardAssigned, *event.ShardReady:
		default:
			c.logf(r, "%s", render(&e))
		}
	}
}

// connection returns the connection ID that this incarnation uses with all peers.
func (r *harness) connection() event.ConnID { return event.ConnID(r.broker<<8 | int64(r.node)) }

// connOwner returns the node that owns conn, or nil if that node has since restarted.
func (c *cluster) connOwner(conn event.ConnID) *harness {
	if r := c.node(event.NodeID(conn & 255)); r.connection() == conn {
		return r
	}
	return nil
}

// cloneResponse copies a response into fresh memory, as reading it from a socket would.
func cloneResponse(m *event.ReplicaFetched) *event.ReplicaFetched {
	got := *m
	got.Held, got.Partitions = nil, slices.Clone(m.Partitions)
	for i := range got.Partitions {
		if a := &got.Partitions[i]; len(a.Records) > 0 {
			a.Records = [][]byte{bytes.Join(a.Records, nil)}
		}
	}
	return &got
}

// forge alters the batches in flight to a node and recomputes their CRCs, so that they still verify.
func (c *cluster) forge(to event.NodeID) {
	for _, l := range c.packets {
		m, ok := l.body.(*event.ReplicaFetched)
		for i := 0; ok && l.to == to && i < len(m.Partitions); i++ {
			for _, b := range m.Partitions[i].Records {
				b[len(b)-1] ^= 1
				binary.BigEndian.PutUint32(b[17:], record.Batch(b).ComputeCRC())
			}
		}
	}
}

// alterPartition commits the proposed ISR changes.
func (c *cluster) alterPartition(r *harness, m *event.AlterPartition) {
	for i := range m.Partitions {
		p := &m.Partitions[i]
		if len(p.ISR) == 0 { // The report of a diverged follower, for example, changes no ISR.
			continue
		}
		for _, x := range c.topics {
			if partitionOf(x.topic) == p.TP && x.partitionEpoch == p.PartitionEpoch {
				x.partitionEpoch, x.isr = x.partitionEpoch+1, nil
				for _, member := range p.ISR {
					x.isr = append(x.isr, member.Node)
				}
				if slices.Contains(x.isr, r.node) {
					c.logf(r, "sets ISR %d for topic %d", x.isr, x.topic)
					c.publish(x.topic)
					continue
				}
				if x.leader == r.node {
					x.leader, x.brokerEpoch = x.isr[0], c.node(x.isr[0]).broker
				}
				x.epoch++
				c.logf(r, "leaves the ISR of topic %d: ISR %d, leader %d", x.topic, x.isr, x.leader)
				c.publish(x.topic)
			}
		}
	}
	c.step(r, event.Event{
		Kind: event.KindMessage, From: event.MetadataManager,
		Body: &event.AlterPartitionReply{Codes: make([]event.Code, len(m.Partitions))},
	})
}

// commitTier commits the progress of tiered storage.
func (c *cluster) commitTier(r *harness, m *event.CommitTier) {
	for _, commit := range m.Commits {
		for _, x := range c.topics {
			if partitionOf(x.topic) == commit.TP && x.epoch == commit.LeaderEpoch {
				x.tier = event.TierAssignment{State: commit.State, Partitions: 1}
				c.publish(x.topic)
			}
		}
	}
	c.step(r, event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.CommitTierReply{}})
}

// serveObject responds to a request to remote storage. Every listing has one page.
func (c *cluster) serveObject(r *harness, m *event.ObjectRequest) {
	result := &event.ObjectResult{ID: m.ID}
	switch data, found := c.objects[m.Key]; {
	case m.Op == event.ObjectPut:
		c.objects[m.Key] = slices.Clone(m.Data)
	case m.Op == event.ObjectGet && found:
		result.N = copy(m.Data, data[m.Offset:])
	case m.Op == event.ObjectGet:
		result.Error, result.NotFound = "not found", true
	case m.Op == event.ObjectList:
		for _, key := range slices.Sorted(maps.Keys(c.objects)) {
			if strings.HasPrefix(key, m.Key) && key > m.After {
				result.Objects = append(result.Objects, event.ObjectInfo{Key: key, Size: int64(len(c.objects[key]))})
			}
		}
	default:
		maps.DeleteFunc(c.objects, func(key string, _ []byte) bool { return slices.Contains(m.Keys, key) })
	}
	c.step(r, event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: result})
}

func (c *cluster) logf(r *harness, format string, args ...any) {
	if c.mute {
		return
	}
	when := ""
	if d := c.now - c.commandStart; d > 0 {
		when = fmt.Sprintf("%3d.%d ms: ", d/event.Millisecond, d/(100*event.Microsecond)%10)
	}
	c.transcript = append(c.transcript, when+fmt.Sprintf("%d ", r.node)+fmt.Sprintf(format, args...))
}

// lose drops the matching packets and fails the affected requests.
func (c *cluster) lose(which func(*packet) bool) {
	packets := c.packets
	c.packets = nil
	for i := range packets {
		l := &packets[i]
		if !which(l) {
			c.packets = append(c.packets, *l)
			continue
		}
		requester := l.to
		if _, ok := l.body.(*event.ReplicaFetch); ok {
			requester, c.lost = l.from, append(c.lost, *l)
		}
		c.packets = append(c.packets, packet{0, requester, c.now + c.latency, l.seq, nil})
	}
}

// deliver delivers the first packet that is due, and reports whether there was one.
func (c *cluster) deliver() bool {
	i := slices.IndexFunc(c.packets, func(l packet) bool { return l.at <= c.now })
	if i < 0 {
		return false
	}
	l := c.packets[i]
	c.packets = slices.Delete(c.packets, i, i+1)
	if m, ok := l.body.(*event.ReplicaFetch); ok {
		requestID := event.RequestID{Conn: c.node(l.from).connection(), Seq: l.seq}
		c.step(c.node(l.to), event.Event{
			Kind: event.KindMessage, From: event.MetadataManager, RequestID: requestID, Body: m,
		})
		return true
	}
	c.open = slices.DeleteFunc(c.open, func(q packet) bool { return q.from == l.to && q.seq == l.seq })
	ev := event.Event{Kind: event.KindResponse, Peer: l.from, RequestID: event.RequestID{Seq: l.seq}, Body: l.body}
	if l.body == nil {
		ev.Status = event.StatusIOError
	}
	c.step(c.node(l.to), ev)
	if m, ok := l.body.(*event.ReplicaFetched); ok {
		for i := range m.Partitions {
			for _, records := range m.Partitions[i].Records {
				clear(records) // the I/O layer reuses this memory
			}
		}
	}
	return true
}

// completeOneIO delivers one completion from a disk that is not stalled, and reports whether there was one.
func (c *cluster) completeOneIO() bool {
	for _, r := range c.nodes {
		if len(r.done) > 0 && !r.stalled {
			ev := r.done[0]
			r.done = r.done[1:]
			c.step(r, ev)
			return true
		}
	}
	return false
}

// run advances the clock by d. Disk I/O takes no time.
func (c *cluster) run(d event.Time) {
	end := c.now + d
	for n := 0; ; n++ {
		if n > 100_000 {
			c.t.Fatal("cluster did not become idle")
		}
		if c.completeOneIO() || c.deliver() {
			continue
		}
		next := event.Never
		for i := range c.packets {
			next = min(next, c.packets[i].at)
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

// show records each node's replica state for a topic in the transcript.
func (c *cluster) show(topic int) {
	for _, r := range c.nodes {
		h, ok := r.s.Replica(partitionOf(topic))
		if !ok {
			c.logf(r, "has no replica")
			continue
		}
		c.logf(r, "%s of epoch %d: [%d, %d), flushed %d, committed %d",
			h.Replica.Role(), h.Replica.Epoch(), h.Log.Start(), h.Log.End(), h.Log.Flushed(),
			h.Replica.HighWatermark())
	}
	for _, r := range c.nodes {
		for _, x := range r.s.Mismatches() {
			c.logf(r, "mismatch with node %d in [%d, %d) of topic %d", x.Node, x.From, x.To, topicOf(x.TP))
		}
	}
}

// topicOf is the inverse of partitionOf.
func topicOf(tp event.TP) int { return int(tp.Topic[0]) | int(tp.Topic[1])<<8 }

// renderFetch formats a replica fetch request: session ID and epoch, then each partition's offset range, last epoch
// and high watermark.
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

// renderFetched formats a replica fetch response.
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
			fmt.Fprintf(&s, " diverges at %de%d", a.DivergingEnd, a.DivergingEpoch)
		default:
			fmt.Fprintf(&s, "%s committed %d", renderBatches(a.Records), a.HighWatermark)
		}
		if a.LogStart > 0 {
			fmt.Fprintf(&s, " log start %d", a.LogStart)
		}
	}
	return s.String()
}
