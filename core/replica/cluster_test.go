package replica

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// cluster is a world with the real controller. What that decides is committed record by record, and every broker hears of each record in its time:
//
//	controller ---> told: [e0 p0] [e0 p1] [e1 p2] [e1 p3]
//	                        ^ node 2        ^ node 1    ^ node 3
type cluster struct {
	*world
	con   *controller.Controller
	set   *metadata.Settings
	im    *metadata.Image
	tp    event.TP
	told  []event.Assignment // every one that was committed
	heard []int              // by node, the place in told
	homes []event.UUID       // by node, the id of the directory
	names int                // of incarnations and directories so far
	wiped bool               // somebody has lost a disk
}

// newCluster has three brokers, and a topic with one partition, of which each has a replica.
func newCluster(minISR int) *cluster {
	settings, err := metadata.NewSettings(nil, 1<<20)
	if err != nil {
		panic(err)
	}
	c := &cluster{
		world: &world{now: event.Second, floors: map[event.NodeID]int64{}},
		set:   settings,
		con:   controller.New(controller.Config{Settings: settings, Rand: rand.New(1), MaxBytes: 64 << 10, MaxPartitions: 1, MaxTopics: 1}),
		im:    metadata.New(event.UUID{1}), heard: make([]int, 4), homes: make([]event.UUID, 4),
	}
	c.decide = c.onProposal
	replicas := []event.NodeID{1, 2, 3}
	for _, id := range replicas {
		c.nodes = append(c.nodes, &node{id: id})
		c.wipe(id)
		c.start(id)
	}
	records, _ := c.con.CreateTopics(c.im, &event.CreateTopics{Topics: []event.CreateTopic{{
		Name: "t", Partitions: -1, Replicas: -1, Assignment: []event.PartitionAssignment{{Replicas: replicas}},
		Configs: []event.ConfigEntry{{Key: "min.insync.replicas", Value: strconv.Itoa(minISR)}},
	}}})
	c.commit(records...)
	c.tp.Topic = c.im.TopicNamed("t").ID
	c.commit()
	for _, n := range c.nodes {
		n.r.Assign(c.now, c.a, n.brokerEpoch)
	}
	c.wiped = false
	return c
}

// commit puts records into force at once, and brokers will hear of them together.
func (c *cluster) commit(records ...metadata.Record) {
	c.im = controller.Draft(c.im, records)
	if a, there := c.im.Assignment(c.tp, c.set); there {
		_, p := c.im.Partition(c.tp)
		c.told, c.a, c.elr = append(c.told, a), a, p.ELR
	}
}

// oneByOne commits records in batches of their own.
func (c *cluster) oneByOne(records []metadata.Record) {
	for _, r := range records {
		c.commit(r)
	}
}

// start registers another incarnation of a node that is down. It begins with what was committed when that was, and hears of the rest later.
func (c *cluster) start(id event.NodeID) {
	n := c.node(id)
	r := &event.RegisterBroker{Broker: id, Incarnation: c.name(), Directories: []event.UUID{c.homes[id]}}
	if old := c.im.Broker(id); old != nil {
		r.Previous = old.Epoch
	}
	records, reply := c.con.Register(c.im, r)
	if reply.Code != event.CodeNone {
		panic(reply.Reason)
	}
	for _, r := range records {
		if c.commit(r); len(c.told) > 0 && c.im.Broker(id).Epoch == reply.Epoch && c.im.Offset() == reply.Epoch {
			c.heard[id] = len(c.told) - 1
		}
	}
	n.up, n.brokerEpoch, n.stopped = true, reply.Epoch, false
	n.r = New(Config{Self: id, Lag: 2 * event.Second}, n.book, n.book.hwDisk)
	c.floors[id] = 0
	if len(c.told) > 0 {
		n.r.Assign(c.now, c.told[c.heard[id]], n.brokerEpoch)
	}
}

// wipe gives a node that is down an empty directory.
func (c *cluster) wipe(id event.NodeID) {
	c.homes[id], c.node(id).book, c.wiped = c.name(), &book{}, true
}

// name is one that nobody had.
func (c *cluster) name() event.UUID {
	c.names++
	return event.UUID{byte(c.names >> 8), byte(c.names)}
}

// fence has the controller take a node for lost, or for alive again.
func (c *cluster) fence(id event.NodeID, fence bool) {
	if c.im.Broker(id).Fenced != fence {
		c.oneByOne(c.con.Fence(c.im, id, fence))
	}
}

// surrender has a node lead though it may lack what is committed, if nobody leads. That is what it has on its disk from now on.
func (c *cluster) surrender(id event.NodeID) bool {
	records, reply := c.con.ElectLeaders(c.im, &event.ElectLeaders{Unclean: true, Leader: id, Partitions: []event.PartitionNamed{{Name: "t"}}})
	if reply.Partitions[0].Code != event.CodeNone {
		return false
	}
	c.commit(records...)
	b := c.node(id).book
	has, same := b.disk, int(min(b.hwDisk, int64(len(b.disk)))) // what it takes for committed is so again
	for same < min(len(has), len(c.committed)) && has[same] == c.committed[same] {
		same++
	}
	c.committed, c.lossy = slices.Clone(has[:same]), c.a.LeaderEpoch
	return true
}

// learn lets a node hear of the next thing that was committed.
func (c *cluster) learn(id event.NodeID) bool {
	n := c.node(id)
	if !n.up || c.heard[id]+1 == len(c.told) {
		return false
	}
	c.heard[id]++
	n.r.Assign(c.now, c.told[c.heard[id]], n.brokerEpoch)
	c.note() // with the next one it may lead no more
	return true
}

// configure sets min.insync.replicas.
func (c *cluster) configure(minISR int) {
	records, _ := c.con.AlterConfigs(c.im, &event.AlterConfigs{Resources: []event.ConfigAlteration{{
		Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{{Key: "min.insync.replicas", Value: strconv.Itoa(minISR)}},
	}}})
	c.commit(records...)
}

// onProposal asks the controller for another in-sync set.
func (c *cluster) onProposal(p packet) string {
	req := &event.AlterPartition{Broker: p.from, Epoch: p.brokerEpoch, Partitions: []event.ISRProposal{*p.proposal}}
	records, reply := c.con.AlterPartition(c.im, req)
	if reply.Code != event.CodeNone {
		return fmt.Sprintf("code %d", reply.Code)
	}
	c.oneByOne(records)
	c.packets = append(c.packets, packet{to: p.from, verdict: &ProposalResponse{
		LeaderEpoch: p.proposal.LeaderEpoch, PartitionEpoch: p.proposal.PartitionEpoch, Code: reply.Codes[0],
	}})
	return fmt.Sprintf("%v code %d", p.proposal.ISR, reply.Codes[0])
}

// command is a line of a script, where it is another one than in a world with the toy controller.
func (c *cluster) command(t *testing.T, words []string) []string {
	id := event.NodeID(number(words, 1))
	switch words[0] {
	case "fence", "unfence":
		c.fence(id, words[0] == "fence")
	case "on":
		c.start(id)
	case "off":
		c.crash(id)
	case "wipe":
		c.wipe(id)
	case "surrender":
		c.surrender(id)
	case "learn":
		for _, n := range c.nodes {
			for (id == 0 || id == n.id) && c.learn(n.id) {
				continue
			}
		}
		return c.show()
	default:
		return c.world.command(t, words)
	}
	return []string{fmt.Sprintf("leader %d, isr %v, eligible %v", c.a.Leader, c.a.ISR, c.elr)}
}
