package check

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/footprint"
)

// attachGrowth measures the brokers of an aged run at the end of each day (memory-growth, disk-growth). It checks their
// sum, because replicas and leaderships move between them. A restart hides a leak, so it also checks the memory of each
// broker that has had none.
func attachGrowth(r *run) cluster.Hooks {
	var memory, files dailySizes
	brokers := make([]dailySizes, r.header.NodeCount())
	return cluster.Hooks{OnStepped: onAudit(func(cl *cluster.Cluster) {
		if cl.Now() < event.Time(len(memory))*fault.Day+fault.AgedSampleAt {
			return
		}
		memory = append(memory, footprint.Sizes{})
		files = append(files, footprint.Sizes{})
		for node := range brokers {
			sizes := measureMemory(cl, node)
			brokers[node] = append(brokers[node], sizes)
			for part, bytes := range sizes {
				memory.last()[part] += bytes
			}
			if cl.Process(node).Incarnation == 1 {
				report(cl, brokers[node].checkParts(property.MemoryGrowth, fmt.Sprint("broker ", node)))
			}
			addFiles(files.last(), cl, node, r.header.Store.MaxChunks)
		}
		if len(memory) == fault.AgedLoadDays {
			cl.Count(property.MemoryGrowth, property.DiskGrowth)
		}
		report(cl, memory.checkParts(property.MemoryGrowth, "all brokers"))
		report(cl, memory.checkTotal(property.MemoryGrowth))
		report(cl, files.checkParts(property.DiskGrowth, "all brokers"))
		report(cl, files.checkTotal(property.DiskGrowth))
		switch len(memory) {
		case fault.AgedLoadDays:
			cl.Hit("check/growth-ended")
		case fault.AgedDays:
			cl.Hit("check/growth-undone")
		}
	})}
}

// measureMemory returns what a broker keeps alive, apart from one entry for each leader epoch that has batches in a log
// (KIP-101). A compacted log must keep those for good, so they grow with the number of elections. The same goes for
// the filter of removed topic IDs in the broker's image, as long as that is within its own bound.
func measureMemory(cl *cluster.Cluster, node int) footprint.Sizes {
	sizes := footprint.Sizes{}
	sizes.Add(cl.Broker(node), "github.com/highwater-log/highwater/sim/")
	if im := cl.Image(node); im != nil {
		filter := measureFilter(im)
		report(cl, checkFilter(node, filter.Total()-filter[footprint.Spare], countRemovedTopics(cl)))
		for part, bytes := range filter {
			sizes[part] -= bytes
		}
	}
	for _, p := range cl.Ledger().Partitions() {
		r, epoch := p.On(event.NodeID(node)), int32(-1)
		for _, b := range r.Path.From(r.Start) {
			if b.Epoch != epoch {
				sizes["log.Log.epochs"] -= int64(reflect.TypeFor[log.EpochEntry]().Size())
			}
			epoch = b.Epoch
		}
	}
	return sizes
}

// The bound on the filter of removed topic IDs.
const (
	maxFilterWords     = 16_384
	filterBytesPerWord = 16  // the word, its number and its share of the tree that holds them
	fixedFilterBytes   = 128 // the first node of that tree
)

// measureFilter returns the memory that a copy of the filter of removed topic IDs in im adds to an empty image.
func measureFilter(im *metadata.Image) footprint.Sizes {
	empty := metadata.New(event.UUID{})
	edit := empty.Edit()
	records, _ := im.Records(metadata.SnapshotCursor{}, math.MaxInt)
	for _, r := range records {
		if _, ok := r.(*metadata.RemovedIDsRecord); ok {
			_ = edit.ApplySnapshotRecord(r) // A record that is left out makes the other checks stricter.
		}
	}
	with, without := footprint.Sizes{}, footprint.Sizes{}
	with.Add(edit.Image(), "")
	without.Add(empty, "")
	for part, bytes := range without {
		with[part] -= bytes
	}
	return with
}

func countRemovedTopics(cl *cluster.Cluster) (n int) {
	for _, p := range cl.Ledger().Partitions() {
		if p.TP.Partition == 0 && cl.Ledger().Image().StoredTopic(p.TP.Topic) == nil {
			n++
		}
	}
	return n
}

// checkFilter checks that the filter grows by at most one word for each removed topic, up to its fixed size.
func checkFilter(node int, bytes int64, removed int) violation {
	if limit := int64(fixedFilterBytes + filterBytesPerWord*min(removed, maxFilterWords)); bytes > limit {
		return violated(property.MemoryGrowth, "the filter of removed topic IDs of broker %d takes %d bytes, "+
			"expected at most %d after the removal of %d topics", node, bytes, limit, removed)
	}
	return violation{}
}

// addFiles adds the files of a node to sizes: the segments of partitions by the first word of their topic, and the
// others by their kind. It leaves out as many chunks as the ring of each journal may have.
func addFiles(sizes footprint.Sizes, cl *cluster.Cluster, node, maxChunks int) {
	chunks := map[event.Machine]int{} // never iterated
	for _, info := range cl.Disk(node).Files() {
		switch f, p := info.File, cl.Ledger().Partition(info.File.TP()); {
		case f.Kind == event.FileChunk:
			chunks[f.Store]++
			if chunks[f.Store] > maxChunks {
				sizes["retained chunks"] += info.Size
			}
		case f.Store.Role != event.RoleShard:
			sizes["the metadata store"] += info.Size
		case f.Kind == event.FileSegment && p != nil:
			word, _, _ := strings.Cut(p.Name, "-")
			sizes["topic "+word] += info.Size
		case f.Kind == event.FileIndex:
			sizes["indexes"] += info.Size
		case info.Size == 0:
			sizes["directories and empty files"] += event.BlockSize
		default:
			sizes["control files"] += info.Size
		}
	}
}

// dailySizes has the sizes at the end of each day so far.
type dailySizes []footprint.Sizes

func (d dailySizes) last() footprint.Sizes { return d[len(d)-1] }

// checkParts checks the last day, if it ends the load or the run. Buffers come and go, and would hide a small leak in
// the total. So each part that has followed the load must stop growing, and then shrink again.
func (d dailySizes) checkParts(name property.Name, owner string) violation {
	const load = fault.AgedLoadDays - 1 // index of its last day
	if len(d) != fault.AgedLoadDays && len(d) != fault.AgedDays {
		return violation{}
	}
	for _, part := range slices.Sorted(maps.Keys(d[load])) {
		bytes, growth := make([]int64, len(d)), make([]int64, len(d))
		for day := range d {
			bytes[day] = d[day][part]
			growth[day] = bytes[day] - bytes[max(0, day-1)]
		}
		// A part that has dropped, as when a coordinator loads it again, may grow for a whole lifetime from then on.
		neverDropped := slices.Min(growth) >= 0
		switch rate := steadyRate(growth[1:7]); {
		case rate == 0 || part == footprint.Spare: // Slices keep their capacity, which only the total limits.
		case len(d) == fault.AgedLoadDays && neverDropped && slices.Min(growth[7:]) > rate/2 && growth[load] > rate*3/4:
			return violated(name, "%s of %s keeps growing after the longest lifetime; bytes by day: %v", part, owner,
				bytes)
		case len(d) == fault.AgedDays && d.last()[part] > (bytes[0]+slices.Max(bytes))/2:
			return violated(name, "%s of %s has not shrunk although everything has expired; bytes by day: %v", part,
				owner, bytes)
		}
	}
	return violation{}
}

// leastRate is the growth in bytes per day below which a part is not checked on its own.
const leastRate = 128

// steadyRate returns the median of growth if all days but one are within a factor of two of it, and otherwise 0.
func steadyRate(growth []int64) int64 {
	rate, unusual := slices.Sorted(slices.Values(growth))[len(growth)/2], 0
	for _, bytes := range growth {
		if bytes < rate/2 || bytes > 2*rate {
			unusual++
		}
	}
	if rate < leastRate || unusual > 1 {
		return 0
	}
	return rate
}

// checkTotal compares the end of the run with the first day.
func (d dailySizes) checkTotal(name property.Name) violation {
	if first, last := d[0].Total(), d.last().Total(); len(d) == fault.AgedDays && last > first+first/4 {
		return violated(name, "the brokers hold %d bytes although everything has expired, but held only %d after the "+
			"first day", last, first)
	}
	return violation{}
}
