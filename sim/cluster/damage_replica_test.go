package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Broker 0 leaves the ISR while broker 1 has corruption at offsets [5, 10).
func TestUncleanElection_WaivesOnlyLastIntactCopy(t *testing.T) {
	tp, replicas := event.TP{Topic: event.UUID{2}}, []event.NodeID{0, 1, 2}
	image := func(isr []event.NodeID, shard uint8) *metadata.Image {
		return controller.Draft(metadata.New(event.UUID{1}), []metadata.Record{
			&metadata.TopicRecord{Name: "t", ID: tp.Topic},
			&metadata.PartitionRecord{
				Topic: tp.Topic, Replicas: replicas, ISR: isr, Leader: metadata.NoLeader,
				Directories: []event.UUID{metadata.ShardDirectory(shard), {}, {}},
			},
		})
	}
	chunk := event.File{Kind: event.FileChunk, Store: event.Machine{Role: event.RoleShard}}
	corrupt := func(n *node, offsets offsetRange) {
		createWithOneBlock(n, chunk)
		n.disk.FlipBit(chunk, 0, 0)
		n.addCorruption(n.newCorruption(tp, blockRef{chunk, 0}, offsets))
	}
	for _, tc := range []struct {
		name           string
		shard          uint8       // of broker 0, which starts in shard 0
		other          offsetRange // corrupt on broker 2
		repaired, want bool
		elected        event.NodeID // uncleanly, if not 0
	}{
		{name: "a move of the last intact copy is not waived", shard: 1, other: offsetRange{5, 10}},
		{name: "no move", other: offsetRange{5, 10}},
		{name: "intact on broker 2", shard: 1, other: offsetRange{10, 15}},
		{name: "repaired on broker 2", shard: 1, other: offsetRange{5, 10}, repaired: true},
		{name: "corrupt replica elected", elected: 1, want: true},
		{name: "intact replica elected", elected: 2, other: offsetRange{5, 10}, repaired: true},
	} {
		cl := newTestCluster(3)
		corrupt(cl.nodes[1], offsetRange{5, 10})
		corrupt(cl.nodes[2], tc.other)
		if tc.repaired {
			cl.nodes[2].disk.FlipBit(chunk, 0, 0)
		}
		before, after := image(replicas, 0), image(replicas[1:], tc.shard)
		if tc.elected != 0 {
			before = image(replicas[:1], 0)
			after = controller.Draft(before, []metadata.Record{&metadata.PartitionChangeRecord{
				Topic: tp.Topic, Leader: tc.elected, ISR: []event.NodeID{tc.elected}, Recovering: 1,
			}})
		}
		cl.waiveDiscardedCopies(before, after)
		if got := cl.isDamaged(tp); got != tc.want {
			t.Errorf("%s: got waived=%t, want %t", tc.name, got, tc.want)
		}
		if cl.waivers.Covers(waiver.Of(waiver.Damage).Offsets(0, 5)) || cl.isDamaged(event.TP{Topic: event.UUID{3}}) {
			t.Errorf("%s: earlier records or another partition are waived", tc.name)
		}
	}
}

// A run must not end before the repair of any byte of a batch, whether or not its checksum covers that byte.
func TestCorruption_AltersOnlyLiveBatches(t *testing.T) {
	var builder record.Builder
	builder.Add(0, nil, []byte("value"))
	batch := builder.Build()
	segment := event.File{Kind: event.FileSegment, Store: event.Machine{Role: event.RoleShard}, Topic: event.UUID{2}}
	for pos := range len(batch) + 1 {
		n := newTestCluster(1).nodes[0]
		createWithOneBlock(n, segment, batch...)
		d := n.newCorruption(segment.TP(), blockRef{segment, 0}, offsetRange{0, 1})
		n.disk.FlipBit(segment, int64(pos), 0)
		if got, want := d.alters(n.disk, segment, 0), pos < len(batch); got != want {
			t.Errorf("byte %d, in a batch of %d bytes: got %t, want %t", pos, len(batch), got, want)
		}
		if d.alters(n.disk, segment, 1) {
			t.Errorf("byte %d alters a log that starts after the batch", pos)
		}
	}
}
