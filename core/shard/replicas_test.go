package shard

import (
	"reflect"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// TestReplicas_Scripts runs golden scripts against the shards of several brokers. Messages are delivered only during
// "run". Commands:
//
//	brokers N [scrub]           start N empty brokers; scrub: scrub continuously and checkpoint often
//	corrupt NODE TOPIC...       flip a bit in the first segment
//	corrupt-at NODE TOPIC BYTE  the same, at the given position
//	lead NODE TOPIC...          start a new leader epoch with the same ISR
//	NODE: COMMAND...            run a TestShard_Scripts command on that node
//	run MS                      advance the clock
//	stall NODE                  stall the node's disk until "resume NODE"
//	block-metadata NODE         withhold metadata updates until "block-metadata 0"
//	boot NODE                   restart the node
//	bulk BYTES RATE             start again with these values of CatchUpBytes and CatchUpRate
//	lose                        drop all messages in flight
//	late                        deliver the dropped requests
//	forge-to NODE               alter the records in flight to the node, keeping their CRCs valid
//	show TOPIC                  print every replica's state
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
			lines := c.transcript
			c.transcript = nil
			return lines, nil
		}
	})
}

func (c *cluster) command(words []string) {
	c.commandStart = c.now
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
	case "stall", "resume":
		c.node(event.NodeID(n[0])).stalled = words[0] == "stall"
	case "block-metadata":
		c.metadataBlocked = event.NodeID(n[0])
	case "boot":
		c.boot(c.node(event.NodeID(n[0])))
	case "lose":
		c.lose(func(*packet) bool { return true })
	case "corrupt":
		for _, topic := range n[1:] {
			c.corrupt(n[0], topic, 100)
		}
	case "corrupt-at":
		c.corrupt(n[0], n[1], n[2])
	case "bulk":
		for _, r := range c.nodes {
			r.replication.CatchUpBytes = int64(n[0])
			r.replication.CatchUpRate = int64(n[1])
			r.disk = newFakeDisk()
			c.boot(r)
		}
	case "forge-to":
		c.forge(event.NodeID(n[0]))
	case "late":
		c.packets, c.lost = append(c.packets, c.lost...), nil
	case "show":
		c.show(n[0])
	default:
		c.t.Fatalf("unknown verb %q", words[0])
	}
}

// corrupt flips a bit in the first segment of a topic.
func (c *cluster) corrupt(node, topic, at int) {
	tp := partitionOf(topic)
	c.node(event.NodeID(node)).disk.files[event.File{
		Kind: event.FileSegment, Store: event.Shard0, Topic: tp.Topic, Partition: tp.Partition,
	}][at] ^= 1
}

// newIdleCluster returns two brokers that share n idle partitions, all led by broker 1.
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

// replicate produces one batch and runs until it is committed.
func (c *cluster) replicate(seq uint64, topic int) {
	r := c.node(1)
	r.now = c.now
	r.produce(1, seq, -1, batch(1, 950, -1, 0), topic)
	c.collect(r)
	c.run(event.Millisecond)
}

// Replicating a batch costs the same, on leader and follower, with 1 partition as with 1,000 mostly idle ones.
func TestReplicas_IdlePartitionsAddNoCost(t *testing.T) {
	costs := map[int][]map[event.Kind]int{}
	for _, n := range []int{1, 1000} {
		c := newIdleCluster(t, n)
		c.replicate(0, 1)
		c.run(20 * event.Millisecond)
		for _, r := range c.nodes {
			r.maxCost = map[event.Kind]int{}
		}
		c.replicate(1, 1)
		for _, r := range c.nodes {
			costs[n] = append(costs[n], r.maxCost)
		}
		if h, _ := c.node(2).s.Replica(partitionOf(1)); h.Log.Flushed() != 2 {
			t.Fatalf("follower flushed %d records, want 2", h.Log.Flushed())
		}
	}
	if !reflect.DeepEqual(costs[1], costs[1000]) {
		t.Errorf("maximum step costs differ: %v with 1 partition, %v with 1,000", costs[1], costs[1000])
	}
}
