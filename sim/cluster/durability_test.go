package cluster

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A node holds a batch if that would survive a power loss on its own disk, or a fault has corrupted it there.
func TestHoldsDurably(t *testing.T) {
	block := make([]byte, event.BlockSize)
	copy(block[100:], strings.Repeat("this is a batch, though a short one, and it is acknowledged", 2))
	batch := record.Batch(block[100:210])
	write := func(n *node, durable bool) {
		f := event.File{Kind: event.FileHardState, Store: event.MetadataManager}
		for i, e := range []event.Effect{
			{Op: event.OpCreateFile, File: f},
			{Op: event.OpWriteFile, File: f, Data: block, Length: event.BlockSize, Durable: durable},
			{Op: event.OpSyncDir, File: f.Dir()},
		} {
			e.IO = event.IOID(i + 1)
			n.disk.Submit(&e)
			n.disk.Complete(e.IO, &event.Event{})
		}
	}
	corrupt := func(tp event.TP, end int64) func(n, _ *node) {
		return func(n, _ *node) { n.corruptions = []corruption{{tp: tp, affected: offsetRange{0, end}}} }
	}
	swap := func(n, other *node) {
		n.swapped, other.swapped = other, n
		n.disk, other.disk = other.disk, n.disk
	}
	for name, tc := range map[string]struct {
		prepare func(n, other *node)
		want    bool
	}{
		"durable":                   {func(n, _ *node) { write(n, true) }, true},
		"unflushed":                 {func(n, _ *node) { write(n, false) }, false},
		"corrupted":                 {corrupt(event.TP{}, 8), true},
		"earlier offsets corrupted": {corrupt(event.TP{}, 7), false},
		"other partition corrupted": {corrupt(event.TP{Partition: 1}, 8), false},
		"own disk in another node":  {func(n, other *node) { write(n, true); swap(n, other) }, true},
		"disk of another node":      {func(n, other *node) { write(other, true); swap(n, other) }, false},
	} {
		cl := newTestCluster(2)
		tc.prepare(cl.nodes[0], cl.nodes[1])
		if got := cl.HoldsDurably(0, event.TP{}, 7, batch); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
