package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// HomeSays is the hard state of home on d, as far as it can be told: what a shell reads before it starts anything.
func HomeSays(d *disk.Disk) store.Hard {
	return store.Examine(smallFiles(d, event.MetadataManager)).Hard
}

// shards is how many the node's process of now has.
func (n *node) shards() int { return n.w.plan.Header.WorkersOf(n.life) }

// Shards is how many shards, and so cells, the process of a node has.
func (w *World) Shards(node int) int { return w.nodes[node].shards() }

// begin makes what the process runs next: a change of the number of shards as long as one is due, then the broker. It reports whether the
// plan's configuration was taken.
func (n *node) begin(home store.Hard) bool {
	life := rand.Mix2(uint64(n.id), uint64(n.life))
	draw := n.begun
	if draw > 0 {
		draw++ // the second one is the clock's
	}
	seed := fault.NewRand(n.w.plan.Header.Seed, fault.StreamIdentity, life).At(draw)
	n.begun++
	n.move, n.workers = nil, nil
	if broker.MoveDue(home, n.shards()) {
		m, err := broker.NewMove(n.config(seed, false), home)
		if err != nil {
			n.w.Fail("configuration", err.Error())
			return false
		}
		n.move, n.workers = m, []*worker{newCell(n, 0, 1, m, life)}
		return true
	}
	n.checkLives(&home)
	b, err := broker.New(n.config(seed, true))
	if err != nil {
		n.w.Fail("configuration", err.Error())
		return false
	}
	n.broker = b
	for i, c := range b.Workers() {
		n.workers = append(n.workers, newCell(n, i, len(b.Workers()), c, life))
	}
	return true
}

// checkLives holds the directory to what a shell refuses before it starts a broker: no crash makes a shard look like an older copy.
func (n *node) checkLives(home *store.Hard) {
	if n.displaced != nil || n.ruined() || n.w.plan.Header.Label == fault.LabelDetect {
		return // a hard state is an older copy, or may be gone
	}
	for i := range n.shards() {
		shard := store.Examine(smallFiles(n.disk, event.Machine{Role: event.RoleShard, Index: uint8(i)}))
		if reason := broker.OlderShard(home, &shard.Hard, i); reason != "" && shard.Refusal == nil {
			n.w.Fail("O33", reason)
		}
	}
}

// moved goes on behind a change of the number of shards. Nobody could connect before.
func (n *node) moved() {
	w := n.w
	w.trace.Note(w.event, w.now, n.id, n.life, "moved", uint64(n.shards()), 0, nil)
	if leaked := n.leaked(); leaked != 0 {
		w.Fail("O21", fmt.Sprintf("%d buffers are not given back by a change of the number of shards", leaked))
		return
	}
	if left := n.disk.Pending(); left != 0 {
		w.Fail("O21", fmt.Sprintf("%d operations are under way behind a change of the number of shards", left))
		return
	}
	if n.begin(HomeSays(n.disk)) {
		n.start()
	}
}
