package shard

import (
	"reflect"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// TestReplicas_Scripts walks the shards of a few brokers by hand. What they say to each other arrives while time passes. Verbs:
//
//	brokers N [scrub]     new ones, on empty disks; they look for rot all the time, and write everything behind soon
//	rot NODE TOPIC...     a bit changes in the first segment there
//	lead NODE TOPIC...    a new leader epoch; everybody who was in sync still is
//	NODE: COMMAND...      one of TestShard_Scripts, for the shard of that node
//	run MS                time passes for all
//	stick NODE            its disk completes nothing any more, until "free NODE"
//	deafen NODE           it hears nothing of what is committed, until "deafen 0"
//	boot NODE             a new incarnation
//	lose                  all that is under way; late: the questions that were lost arrive
//	forge-to NODE         the records on their way there are others from now on
//	show TOPIC
func TestReplicas_Scripts(t *testing.T) {
	golden.ScriptsIn(t, "testdata/replicas", func(t *testing.T) golden.Player {
		var c *cluster
		return func(words []string) ([]string, error) {
			if words[0] == "brokers" {
				c = newCluster(t, integer(words[1]), func(s *store.Config) {
					if len(words) > 2 {
						s.ScrubPeriod, s.ScrubRate, s.CheckpointAge = 10*event.Millisecond, 1<<30, 20*event.Millisecond
					}
				})
			} else {
				c.command(words)
			}
			said := c.said
			c.said = nil
			return said, nil
		}
	})
}

func (c *cluster) command(words []string) {
	c.begun = c.now
	if node, one := strings.CutSuffix(words[0], ":"); one {
		r := c.node(event.NodeID(integer(node)))
		r.now = c.now
		r.command(words[1], words[2:])
		c.collect(r)
		return
	}
	n := integers(words[1:])
	switch words[0] {
	case "lead":
		c.lead(event.NodeID(n[0]), n[1:]...)
	case "run":
		c.run(event.Time(n[0]) * event.Millisecond)
	case "stick", "free":
		c.node(event.NodeID(n[0])).stuck = words[0] == "stick"
	case "deafen":
		c.deaf = event.NodeID(n[0])
	case "boot":
		c.boot(c.node(event.NodeID(n[0])))
	case "lose":
		c.lose(func(*letter) bool { return true })
	case "rot":
		for _, topic := range n[1:] {
			c.rot(n[0], topic, 100)
		}
	case "rot-at":
		c.rot(n[0], n[1], n[2])
	case "bulk":
		for _, r := range c.nodes {
			r.s.cfg.Bulk, r.s.cfg.BulkRate = int64(n[0]), int64(n[1])
		}
	case "forge-to":
		c.forge(event.NodeID(n[0]))
	case "late":
		c.letters, c.lost = append(c.letters, c.lost...), nil
	case "show":
		c.show(n[0])
	default:
		c.t.Fatalf("unknown verb %q", words[0])
	}
}

// rot changes a byte of the first segment of a topic.
func (c *cluster) rot(node, topic, at int) {
	tp := partitionOf(topic)
	c.node(event.NodeID(node)).disk.files[event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: tp.Topic, Partition: tp.Partition}][at] ^= 1
}

// newIdleCluster is two brokers that share n partitions, led by the first one, and have nothing to say of them.
func newIdleCluster(t fataler, n int, configure ...func(*store.Config)) *cluster {
	c := newCluster(t, 2, configure...)
	c.mute = true
	topics := make([]int, n)
	for i := range topics {
		topics[i] = i + 1
	}
	c.lead(1, topics...)
	c.run(event.Second)
	return c
}

// replicate has a batch committed by both brokers.
func (c *cluster) replicate(seq uint64, topic int) {
	r := c.node(1)
	r.now = c.now
	r.produce(1, seq, -1, batch(1, 950, -1, 0), topic)
	c.collect(r)
	c.run(event.Millisecond)
}

// TestReplicas_QuietOnesCostNothing: a batch takes the same work among a thousand quiet partitions as alone, on both sides.
func TestReplicas_QuietOnesCostNothing(t *testing.T) {
	costs := map[int][]map[event.Kind]int{}
	for _, n := range []int{1, 1000} {
		c := newIdleCluster(t, n)
		c.replicate(0, 1)
		c.run(20 * event.Millisecond)
		for _, r := range c.nodes {
			r.dearest = map[event.Kind]int{}
		}
		c.replicate(1, 1)
		for _, r := range c.nodes {
			costs[n] = append(costs[n], r.dearest)
		}
		if h, _ := c.node(2).s.Replica(partitionOf(1)); h.Log.Flushed() != 2 {
			t.Fatalf("%d of 2 records are copied", h.Log.Flushed())
		}
	}
	if !reflect.DeepEqual(costs[1], costs[1000]) {
		t.Errorf("dearest steps of leader and follower by kind of event: %v alone, %v among 1,000", costs[1], costs[1000])
	}
}
