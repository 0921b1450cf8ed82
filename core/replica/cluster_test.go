package replica

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// cluster is a world with the real controller. Decisions are committed record by record, and each broker applies them
// at its own pace:
//
//	controller ---> history: [e0 p0] [e0 p1] [e1 p2] [e1 p3]
//	                           ^ node 2        ^ node 1    ^ node 3
type cluster struct {
	*world
	con         *controller.Controller
	set         *metadata.Settings
	im          *metadata.Image
	tp          event.TP
	history     []event.Assignment // all committed assignments
	applied     []int              // index into history, by node
	directories []event.UUID       // by node
	uuids       int                // number of UUIDs generated
	wiped       bool               // a node has lost its disk
}

// newCluster creates three brokers and one partition replicated on all of them.
func newCluster(minISR int) *cluster {
	settings, err := metadata.NewSettings(nil, 1<<20)
	if err != nil {
		panic(err)
	}
	c := &cluster{
		world: &world{now: event.Second, lastHW: map[event.NodeID]int64{}},
		set:   settings,
		con: controller.New(controller.Config{
			Settings: settings, Rand: rand.New(1), MaxBytes: 64 << 10, MaxPartitions: 1, MaxTopics: 1,
		}),
		im: metadata.New(event.UUID{1}), applied: make([]int, 4), directories: make([]event.UUID, 4),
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

// commit applies records as one batch.
func (c *cluster) commit(records ...metadata.Record) {
	c.im = controller.Draft(c.im, records)
	if a, there := c.im.Assignment(c.tp, c.set); there {
		_, p := c.im.Partition(c.tp)
		c.history, c.a, c.elr = append(c.history, a), a, p.ELR
	}
}

// commitEach applies each record as a separate batch.
func (c *cluster) commitEach(records []metadata.Record) {
	for _, r := range records {
		c.commit(r)
	}
}

// start registers a new incarnation of a stopped node, which starts with the metadata as of its registration record.
func (c *cluster) start(id event.NodeID) {
	n := c.node(id)
	r := &event.RegisterBroker{Broker: id, Incarnation: c.nextUUID(), Directories: []event.UUID{c.directories[id]}}
	if old := c.im.Broker(id); old != nil {
		r.Previous = old.Epoch
	}
	records, reply := c.con.Register(c.im, r)
	if reply.Code != event.CodeNone {
		panic(reply.Reason)
	}
	for _, r := range records {
		c.commit(r)
		if len(c.history) > 0 && c.im.Broker(id).Epoch == reply.Epoch && c.im.Offset() == reply.Epoch {
			c.applied[id] = len(c.history) - 1
		}
	}
	n.up, n.brokerEpoch, n.stopped = true, reply.Epoch, false
	n.r = New(Config{Self: id, Lag: 2 * event.Second}, n.log, n.log.hwDisk)
	c.lastHW[id] = 0
	if len(c.history) > 0 {
		n.r.Assign(c.now, c.history[c.applied[id]], n.brokerEpoch)
	}
}

// wipe gives a node that is down an empty directory.
func (c *cluster) wipe(id event.NodeID) {
	c.directories[id], c.node(id).log, c.wiped = c.nextUUID(), &memLog{}, true
}

func (c *cluster) nextUUID() event.UUID {
	c.uuids++
	return event.UUID{byte(c.uuids >> 8), byte(c.uuids)}
}

// fence fences or unfences a node.
func (c *cluster) fence(id event.NodeID, fence bool) {
	if c.im.Broker(id).Fenced != fence {
		c.commitEach(c.con.Fence(c.im, id, fence))
	}
}

// electUnclean attempts an unclean election of id, and drops the records that it lacks from the committed history.
func (c *cluster) electUnclean(id event.NodeID) bool {
	records, reply := c.con.ElectLeaders(c.im, &event.ElectLeaders{
		Unclean: true, Leader: id, Partitions: []event.PartitionNamed{{Name: "t"}},
	})
	if reply.Partitions[0].Code != event.CodeNone {
		return false
	}
	c.commit(records...)
	c.uncleanEpoch = c.a.LeaderEpoch
	c.uncleanWinner = c.node(id)
	c.beforeUnclean = c.committed
	c.recordCommitted()
	return true
}

// applyNextAssignment delivers the next committed assignment to a node and reports whether there was one.
func (c *cluster) applyNextAssignment(id event.NodeID) bool {
	n := c.node(id)
	if !n.up || c.applied[id]+1 == len(c.history) {
		return false
	}
	c.applied[id]++
	a, epoch := c.history[c.applied[id]], n.r.Epoch()
	n.r.Assign(c.now, a, n.brokerEpoch)
	if a.Recovering && a.Leader == id && a.LeaderEpoch > epoch {
		// The winner of an unclean election lowers its high watermark to what it has flushed at this moment.
		c.lastHW[id] = min(c.lastHW[id], n.log.flushed)
	}
	c.recordCommitted() // the next assignment may end its leadership
	return true
}

// configure sets min.insync.replicas.
func (c *cluster) configure(minISR int) {
	records, _ := c.con.AlterConfigs(c.im, &event.AlterConfigs{Resources: []event.ConfigAlteration{{
		Type: event.ResourceTopic, Name: "t",
		Ops: []event.ConfigOp{{Key: "min.insync.replicas", Value: strconv.Itoa(minISR)}},
	}}})
	c.commit(records...)
}

// onProposal passes an ISR change to the controller.
func (c *cluster) onProposal(p packet) string {
	req := &event.AlterPartition{Broker: p.from, Epoch: p.brokerEpoch, Partitions: []event.ISRProposal{*p.proposal}}
	records, reply := c.con.AlterPartition(c.im, req)
	if reply.Code != event.CodeNone {
		return fmt.Sprintf("code %d", reply.Code)
	}
	c.commitEach(records)
	c.packets = append(c.packets, packet{to: p.from, proposalResponse: &ProposalResponse{
		LeaderEpoch: p.proposal.LeaderEpoch, PartitionEpoch: p.proposal.PartitionEpoch, Code: reply.Codes[0],
	}})
	return fmt.Sprintf("%v code %d", p.proposal.ISR, reply.Codes[0])
}

// command runs the script commands that differ from those for the fake controller.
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
	case "elect-unclean":
		c.electUnclean(id)
	case "learn":
		for _, n := range c.nodes {
			for (id == 0 || id == n.id) && c.applyNextAssignment(n.id) {
				continue
			}
		}
		return c.show()
	default:
		return c.world.command(t, words)
	}
	return []string{fmt.Sprintf("leader %d, isr %v, eligible %v", c.a.Leader, c.a.ISR, c.elr)}
}
