package healing

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
)

// This file models the disk space that the brokers report to self-healing. It is separate from the capacity of
// sim/disk, which the full-disk faults limit.

// diskRef is one reported disk of a node.
type diskRef struct {
	run   *scenario.Run
	node  int
	shard int // allShards if the node has one disk
}

const allShards = -1

// disksOf returns the disks that a running node reports.
func disksOf(r *scenario.Run, node int) (disks []diskRef) {
	if h := r.Header(); !h.LogDirs || !h.ServerDefaults {
		return []diskRef{{r, node, allShards}}
	}
	for i := range r.Status(node).Workers {
		disks = append(disks, diskRef{r, node, i})
	}
	return disks
}

func (d diskRef) shards() (shards []int) {
	s := d.run.Status(d.node)
	for i := 0; s.Listening && i < s.Workers; i++ {
		if d.shard == i || d.shard == allShards {
			shards = append(shards, i)
		}
	}
	return shards
}

// logs calls visit with each replica on d and its size in bytes.
func (d diskRef) logs(visit func(tp event.TP, bytes int64)) {
	for _, i := range d.shards() {
		for held := range d.run.Broker(d.node).Shard(i).Replicas() {
			visit(held.TP, cluster.SizeOf(held))
		}
	}
}

func (d diskRef) logBytes() (total int64) {
	d.logs(func(_ event.TP, bytes int64) { total += bytes })
	return total
}

// measure returns what the server would report about the disks of a node.
func (sc *Scenario) measure(r *scenario.Run, node int) (dirs []event.DirSpace) {
	size := r.Header().Healing.DiskBytes
	for _, d := range disksOf(r, node) {
		dirs = append(dirs, event.DirSpace{Shards: d.shards(), Size: size, Free: size - sc.used(d)})
	}
	return dirs
}

// used returns the bytes in use on a disk.
func (sc *Scenario) used(d diskRef) int64 {
	r := d.run
	x, other := r.Header().Healing, sc.otherFiles[d]
	switch {
	case r.Phase() == cluster.PhaseChaos && d.node == x.Victim && x.FillAt > 0 && r.Now() >= x.FillAt:
		other = x.DiskBytes / 100 * (fullPercent + 1)
	case other == 0 && x.Cramped != nil && d.node == *x.Cramped:
		other = x.DiskBytes / 100 * crampedPercent
	}
	return other + d.logBytes()
}

func (sc *Scenario) setOtherFiles(d diskRef, bytes int64) {
	if sc.otherFiles == nil {
		sc.otherFiles = map[diskRef]int64{}
	}
	sc.otherFiles[d] = max(0, bytes)
}

// tightDisks describes disks that have room for just one or two of the largest logs.
type tightDisks struct {
	limit      int64      // bytes in use up to which the controller may fill a disk
	reportedAt event.Time // by when the controller knows of the other files

	// The state when the lasting fault began. Moves that the controller has decided earlier did not know the limit.
	room  map[diskRef]int64              // bytes that each disk could receive; never iterated
	sizes map[event.TP]int64             // of each partition's smallest replica; never iterated
	logs  map[diskRef]map[event.TP]int64 // never iterated
}

// tighten fills the disks with other files, so that replicas compete for the remaining room.
func (sc *Scenario) tighten(r *scenario.Run) {
	x, largest := r.Header().Healing, int64(0)
	eachDisk(r, func(d diskRef) {
		d.logs(func(_ event.TP, bytes int64) { largest = max(largest, bytes) })
	})
	percent := int64(replacePercent)
	if x.Fault == fault.HealFilling {
		percent = roomyPercent
	}
	sc.tight = &tightDisks{
		limit: x.DiskBytes / 100 * percent, reportedAt: r.Now() + 4*reportInterval + 4*r.PeerRoundTrip(),
	}
	eachDisk(r, func(d diskRef) { sc.setOtherFiles(d, sc.tight.limit-largest*x.TightPercent/100-d.logBytes()) })
}

// measureRoom records the state of the tight disks, if there are any.
func (sc *Scenario) measureRoom(r *scenario.Run) {
	t := sc.tight
	if t == nil {
		return
	}
	t.room, t.sizes, t.logs = map[diskRef]int64{}, map[event.TP]int64{}, map[diskRef]map[event.TP]int64{}
	eachDisk(r, func(d diskRef) {
		t.room[d], t.logs[d] = max(0, t.limit-sc.used(d)), map[event.TP]int64{}
		d.logs(func(tp event.TP, bytes int64) {
			if least, known := t.sizes[tp]; !known || bytes < least {
				t.sizes[tp] = bytes
			}
			t.logs[d][tp] = bytes
		})
	})
}

// forgetSizes drops the sizes that are lost with the active controller: those of the moving partitions that it leads.
// The next controller learns a size only from a leader, and does not hold up other moves for it. t may be nil.
func (t *tightDisks) forgetSizes(im *metadata.Image, controller event.NodeID) {
	for topic := range im.StoredTopics() {
		for p := range topic.Partitions() {
			if t != nil && p.IsHealing() && p.Leader == controller {
				delete(t.sizes, topic.TP(p.Number))
			}
		}
	}
}

func eachDisk(r *scenario.Run, visit func(diskRef)) {
	for node := range r.NodeCount() {
		for _, d := range disksOf(r, node) {
			visit(d)
		}
	}
}

// checkRoom checks that no disk has received more than it had room for (healing-cautious). It leaves out what the logs
// have grown since measureRoom, and credits what they have shrunk.
func (sc *Scenario) checkRoom(r *scenario.Run) {
	t := sc.tight
	if t == nil {
		return
	}
	eachDisk(r, func(d diskRef) {
		before, received, freed := t.logs[d], int64(0), int64(0)
		for _, p := range r.Ledger().Partitions() {
			freed += before[p.TP]
		}
		d.logs(func(tp event.TP, bytes int64) {
			if old, had := before[tp]; had {
				freed -= min(old, bytes)
			} else {
				received += min(t.sizes[tp], bytes)
			}
		})
		if before != nil && received > t.room[d]+freed {
			r.Failf(property.HealingCautious, "a disk of broker %d has received replicas with %d bytes, although it "+
				"had room for %d and has freed %d", d.node, received, t.room[d], freed)
		}
		if 2*received > t.room[d] {
			r.Hit("world/tight-disk-filled")
		}
	})
}
