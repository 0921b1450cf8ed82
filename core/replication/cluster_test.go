package replication

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

const testUnit = 4 << 10

var testTP = event.TP{Topic: event.UUID{1}}

// cluster replicates one partition between Sets with real stores on in-memory disks. It is their network, and a
// controller that commits every proposal.
type cluster struct {
	nodes      []*node
	now        event.Time
	latency    event.Time // one way
	packets    []packet
	assignment event.Assignment
	throttle   event.ThrottleRates
	output     io.Writer
}

// packet is a message in flight.
type packet struct {
	from, to *node
	at       event.Time
	seq      uint64
	body     event.Body
}

// node is the least caller that a Set needs, and the Owner of its partition.
type node struct {
	cluster     *cluster
	id          event.NodeID
	brokerEpoch int64
	disk        *memdisk.Disk
	completions []event.Event
	store       *store.Store
	set         *Set
	p           *Partition

	rate      int64      // of its outgoing link, in bytes of records per second; 0 for no limit
	distance  event.Time // added to the latency of its messages in both directions
	busyUntil event.Time // of that link
	sent      int64      // bytes of records

	isolated  bool // it reaches neither brokers nor the controller
	stalled   bool // its disk completes nothing
	suspended bool
	leads     bool
	cutOff    bool
	committed int64
}

func newCluster(nodes int) *cluster {
	c := &cluster{now: event.Second, latency: 100 * event.Microsecond, output: io.Discard}
	c.assignment = event.Assignment{
		TP: testTP, Name: "orders", LeaderEpoch: -1, PartitionEpoch: -1,
		Limits: event.TopicLimits{SegmentBytes: 1 << 20, MinInsyncReplicas: 1},
	}
	for i := range nodes {
		n := &node{cluster: c, id: event.NodeID(i + 1), disk: memdisk.New()}
		c.nodes = append(c.nodes, n)
		c.assignment.Replicas = append(c.assignment.Replicas, n.id)
		n.boot()
	}
	return c
}

// newPair returns two idle replicas in the ISR.
func newPair() (c *cluster, leader, follower *node) {
	c = newCluster(2)
	c.elect(1, 1, 2)
	c.run(event.Second)
	return c, c.node(1), c.node(2)
}

func (c *cluster) node(id event.NodeID) *node { return c.nodes[id-1] }

// boot starts a new incarnation on the disk of n. Its replica has no assignment.
func (n *node) boot() {
	cfg := store.Config{
		Machine: event.Shard0, Directory: event.UUID{1}, Secret: [16]byte{2},
		ChunkSize: 256 << 10, MaxChunks: 4, MaxFrame: 64 << 10, InFlight: 1, Writing: 1, Reserve: 32 << 10,
		SealAfter: event.Millisecond, WriteBehind: 16 << 10, CheckpointAge: 3600 * event.Second, CheckpointAt: 50,
		TailBytes: 64 << 10, SegmentBytes: 1 << 20, IndexInterval: 4096, MaxReadBytes: 64 << 10,
		Alloc:      func(size int) *event.Buffer { return event.NewBuffer(make([]byte, size), event.Machine{}) },
		NewDerived: func(event.TP) store.Derived { return producer.New(producer.DefaultLimit) },
	}
	n.brokerEpoch++
	n.completions = nil
	n.leads = false
	n.store = store.New(cfg)
	n.set = New(Config{
		Node: n.id, Machine: cfg.Machine, Lag: 2 * event.Second, MaxFrame: cfg.MaxFrame, FlowUnit: testUnit,
		CatchUpBytes: 8 * testUnit,
	}, n.store)
	n.step(func(out *event.Buf) { n.store.Open(n.cluster.now, out) })
	n.completeIO()
	n.step(func(out *event.Buf) { n.p = n.set.Add(testTP, n, out) })
	n.completeIO()
}

// step runs one turn, in which handle passes an event to the store or the Set.
func (n *node) step(handle func(out *event.Buf)) {
	out := &event.Buf{}
	n.set.Begin(n.cluster.now)
	handle(out)
	n.poll(out)
	for again := true; again; {
		n.store.EndTurn(n.cluster.now, out)
		again = n.poll(out)
	}
	n.set.EndTurn(out)
	for i := range out.Effects() {
		n.execute(&out.Effects()[i])
	}
}

// poll passes on the store's progress, and reports whether that has staged more writes.
func (n *node) poll(out *event.Buf) bool {
	n.set.PollFlushes(out)
	for _, done := range n.store.TakeReads() {
		n.set.OnRead(&done, out)
	}
	appended := n.set.ResumeAppend(out)
	assigned := n.set.ResumeAssignments(out)
	n.set.PollRepairs(out)
	return appended || assigned
}

func (n *node) execute(e *event.Effect) {
	c := n.cluster
	x := packet{from: n, to: n, at: c.now + c.latency, seq: e.RequestID.Seq, body: e.Body}
	switch m := e.Body.(type) {
	case nil:
		if e.Op != event.OpRelease {
			n.completions = append(n.completions, n.disk.Do(e))
		}
		return
	case *event.ReplicaFetch:
		x.to = c.node(e.Peer)
	case *event.ReplicaFetched:
		x.to = c.node(event.NodeID(e.RequestID.Conn))
		for i := range m.Partitions { // A socket would copy the records too.
			if a := &m.Partitions[i]; len(a.Records) > 0 {
				a.Records = [][]byte{bytes.Join(a.Records, nil)}
			}
		}
		n.sent += responseBytes(m)
		x.at += n.transmit(responseBytes(m))
	}
	x.at += n.distance + x.to.distance
	c.packets = append(c.packets, x)
}

// transmit queues bytes for the outgoing link, and returns the time until they have left.
func (n *node) transmit(bytes int64) event.Time {
	now := n.cluster.now
	n.busyUntil = max(n.busyUntil, now)
	if n.rate > 0 {
		n.busyUntil += event.Time(bytes) * event.Second / event.Time(n.rate)
	}
	return n.busyUntil - now
}

// completeIO delivers disk completions until none remain.
func (n *node) completeIO() {
	for len(n.completions) > 0 && !n.stalled {
		ev := n.completions[0]
		ev.Now = n.cluster.now
		n.completions = n.completions[1:]
		n.step(func(out *event.Buf) { n.store.OnIO(&ev, out) })
	}
}

func (n *node) deadline() event.Time { return min(n.store.NextDeadline(), n.set.NextDeadline()) }

func (n *node) tick(out *event.Buf) {
	n.store.OnTick(n.cluster.now, out)
	n.set.OnTick(out)
}

// run advances the clock by d. Disk I/O takes no time.
func (c *cluster) run(d event.Time) {
	end := c.now + d
	for range 1_000_000 {
		next := event.Never
		for _, n := range c.nodes {
			if n.deadline() <= c.now {
				n.step(n.tick)
			}
			n.completeIO()
			next = min(next, n.deadline())
		}
		slices.SortStableFunc(c.packets, func(a, b packet) int { return cmp.Compare(a.at, b.at) })
		if len(c.packets) > 0 && c.packets[0].at <= min(next, end) {
			x := c.packets[0]
			c.packets = c.packets[1:]
			c.now = max(c.now, x.at)
			c.deliver(x)
			continue
		}
		c.now = max(c.now, min(next, end))
		if next > end {
			return
		}
	}
	panic("the cluster does not become idle")
}

func (c *cluster) deliver(x packet) {
	lost := x.from.isolated || x.to.isolated
	ev := &event.Event{RequestID: event.RequestID{Conn: event.ConnID(x.from.id), Seq: x.seq}}
	switch m := x.body.(type) {
	case *event.ReplicaFetch:
		if lost {
			x.from.step(func(out *event.Buf) { x.from.set.OnFetchResponse(ev, out) })
			return
		}
		x.to.step(func(out *event.Buf) { x.to.set.OnFetch(ev, m, out) })
	case *event.ReplicaFetched:
		if !lost {
			ev.Body = m
		}
		x.to.step(func(out *event.Buf) { x.to.set.OnFetchResponse(ev, out) })
	case *event.AlterPartition:
		reply := &event.AlterPartitionReply{Code: event.CodeRequestTimedOut}
		if !lost {
			reply = &event.AlterPartitionReply{Codes: []event.Code{c.decide(x.from, &m.Partitions[0])}}
		}
		x.from.step(func(out *event.Buf) { x.from.set.OnAlterPartitionReply(reply, out) })
	}
}

// decide commits a proposal of the current leader epoch.
func (c *cluster) decide(from *node, proposal *event.ISRProposal) event.Code {
	if proposal.LeaderEpoch != c.assignment.LeaderEpoch {
		return event.CodeFencedLeaderEpoch
	}
	var isr []event.NodeID
	for _, member := range proposal.ISR {
		isr = append(isr, member.Node)
	}
	slices.Sort(isr)
	from.printf("proposes the ISR %d", isr)
	if len(isr) > 0 && !slices.Contains(isr, c.assignment.Leader) {
		c.elect(isr[0], isr...)
	} else {
		c.setISR(isr...)
	}
	return event.CodeNone
}

// elect begins a leader epoch.
func (c *cluster) elect(leader event.NodeID, isr ...event.NodeID) {
	c.assignment.Leader = leader
	c.assignment.LeaderAddress = fmt.Sprint("broker-", leader)
	c.assignment.LeaderBrokerEpoch = c.node(leader).brokerEpoch
	c.assignment.LeaderEpoch++
	c.setISR(isr...)
}

func (c *cluster) setISR(isr ...event.NodeID) {
	c.assignment.ISR = isr
	c.assignment.PartitionEpoch++
	c.publish()
}

// publish gives the committed assignment to the nodes that are not isolated.
func (c *cluster) publish() {
	for _, n := range c.nodes {
		if !n.isolated {
			n.step(func(out *event.Buf) {
				n.set.Configure(n.brokerEpoch, c.throttle)
				n.set.Assign(n.p, &c.assignment, out)
			})
		}
	}
}

// append appends batch on the leader n, whose store must have space once its disk has caught up.
func (n *node) append(batch record.Batch) {
	for range 100 {
		var admission store.Admission
		n.step(func(out *event.Buf) {
			admission = n.store.PrepareAppend(n.cluster.now, n.p.Stored(), len(batch), batch.MaxTimestamp(), out)
			if admission == store.Admitted {
				n.set.Append(n.p, batch, out)
			}
		})
		if admission == store.Admitted {
			return
		}
		n.cluster.run(event.Millisecond)
	}
	panic("the store does not admit the batch")
}

// batchOf returns a batch with one record. A producer ID of -1 makes it non-idempotent.
func batchOf(producerID int64, value string) record.Batch {
	b := record.NewBuilder()
	if producerID >= 0 {
		b = &record.Builder{ProducerID: producerID}
	}
	b.Add(0, nil, []byte(value))
	return b.Build()
}

func batchOfSize(bytes int) record.Batch { return batchOf(-1, strings.Repeat("x", bytes)) }

// show prints the state and the records of every replica.
func (c *cluster) show() {
	for _, n := range c.nodes {
		r := n.p.Replica()
		n.printf("is %s in epoch %d: %s from offset %d, high watermark %d",
			r.Role(), r.Epoch(), n.values(), n.p.Log().Start(), r.HighWatermark())
	}
}

// values returns the values in the log of n, which must still be in memory.
func (n *node) values() (values []string) {
	for offset := n.p.Log().Start(); offset < n.p.Log().End(); offset++ {
		b := n.p.Stored().Buffered(offset)
		err := record.Walk(b.Records(), b.Count(), func(r *record.Record) error {
			values = append(values, string(r.Value))
			return nil
		})
		if err != nil {
			panic(err)
		}
	}
	return values
}

func (n *node) printf(format string, args ...any) {
	fmt.Fprintf(n.cluster.output, "%d %s\n", n.id, fmt.Sprintf(format, args...))
}

func (n *node) OnAssigned(_ *event.Assignment, deposed bool, out *event.Buf) {
	if deposed && n.leads {
		n.OnDeposed(out)
	}
	n.leads = n.p.Replica().Role() == replica.Leader
}

func (n *node) OnProgress(*event.Buf) {
	hw := n.p.Replica().HighWatermark()
	if n.leads && hw > n.committed {
		n.printf("has committed up to offset %d", hw)
	}
	n.committed = hw
}

func (n *node) OnDeposed(*event.Buf) {
	n.printf("is deposed")
	n.leads = n.p.Replica().Role() == replica.Leader
}

func (n *node) OnCutOff(*event.Buf) {
	if !n.cutOff {
		n.printf("is cut off")
	}
	n.cutOff = true
}

func (n *node) OnDamageForgotten()       {}
func (n *node) IsSuspended() bool        { return n.suspended }
func (n *node) AwaitsLowWatermark() bool { return false }
func (n *node) IsCounted() bool          { return true }
