package broker

import (
	"math/bits"
	"slices"

	"github.com/highwater-log/highwater/core/controller/heal"
	"github.com/highwater-log/highwater/core/event"
)

// loadReporter is every broker's part of self-healing. It collects the load of the shards for the next heartbeat, and
// measures the outages of the other brokers in case this one becomes the active controller.
type loadReporter struct {
	measured event.LoadReport  // from the shards, since the last DiskSpace
	awaited  int               // responses from the shards
	ready    *event.LoadReport // for the next heartbeat
	readyAt  event.Time        // when the free space in ready was measured
	outages  heal.Outages
	spares   spareSpace
	// preallocated is freed before the disk is full, so it is no reason to purge a deleted topic.
	preallocated spareSpace
	demand       [MaxShards]int64 // the last ShardLoad.SpaceDemand of each shard
}

// reportedPartitions is about the number of partitions that a broker measures for one report.
const reportedPartitions = 4096

// onDiskSpace completes a load report, and begins the next.
func (mm *metadataManager) onDiskSpace(m *event.DiskSpace, out *event.Buf) {
	if mm.phase != serving || mm.readOnly || mm.shutdownDeadline != 0 || mm.image.Broker(mm.node) == nil {
		return
	}
	l := &mm.load
	report, stores := new(l.measured), mm.directories()[1:]
	l.measured = event.LoadReport{}
	if l.awaited == 0 {
		l.awaited = mm.shards
		for i := range mm.shards {
			out.SendMachine(event.Machine{Role: event.RoleShard, Index: uint8(i)}, event.RequestID{},
				&event.MeasureLoad{
					Limit: reportedPartitions / mm.shards, LowSpace: mm.now < l.spares[i].lowUntil,
					FreeShare: l.freeShare(m.Dirs, i),
				})
		}
	}
	if mm.standalone() { // its shards measure their traffic only for DescribeLogDirs
		return
	}
	settings := mm.settings.At(mm.image, mm.node)
	for _, d := range m.Dirs {
		if heal.IsFilling(settings, d) {
			d.Free += l.spares.reclaim(mm.now, d)
		}
		disk := event.DiskLoad{Free: max(0, min(d.Free, d.Size)), Size: d.Size}
		for _, shard := range d.Shards {
			disk.Stores = append(disk.Stores, stores[shard])
		}
		if d.Size > 0 {
			report.Disks = append(report.Disks, disk)
		}
	}
	l.outages.Observe(mm.now, mm.image, !mm.isStale())
	if _, leads := mm.log.Leads(); leads {
		mm.active.ReportLoad(mm.controllerInput(), report)
		l.ready = nil
	} else {
		l.ready = report
		l.readyAt = mm.now
	}
}

// baseDemandDivisor sets the demand that is added to that of every shard, as a fraction of an equal share. It lets an
// idle shard start, and keeps the shares nearly equal on a disk with ample space.
const baseDemandDivisor = 16

// freeShare returns MeasureLoad.FreeShare for a shard. It divides the free space of a directory in proportion to the
// demand of its shards.
func (l *loadReporter) freeShare(dirs []event.DirSpace, shard int) int64 {
	for _, d := range dirs {
		if d.Size <= 0 || !slices.Contains(d.Shards, shard) {
			continue
		}
		base := max(d.Free/int64(len(d.Shards))/baseDemandDivisor, 1)
		var total int64
		for _, i := range d.Shards {
			total += base + l.demand[i]
		}
		hi, lo := bits.Mul64(uint64(max(d.Free, 0)), uint64(base+l.demand[shard]))
		share, _ := bits.Div64(hi, lo, uint64(total))
		return max(int64(share), 1)
	}
	return 0
}

func (l *loadReporter) onShardLoad(store event.UUID, m *event.ShardLoad) {
	l.awaited--
	l.measured.Flush = max(l.measured.Flush, m.Flush)
	l.measured.Partitions = append(l.measured.Partitions, m.Partitions...)
	l.measured.Diverged = l.measured.Diverged || m.Diverged
	l.measured.Full = l.measured.Full || m.Full
	addWork(&l.measured.Work, &m.Work)
	if m.Hung > 0 {
		l.measured.Hung = append(l.measured.Hung, event.HungStore{Store: store, For: m.Hung})
	}
}

// addWork adds the work of a shard to sum. It weights the delays of each follower by their bytes.
func addWork(sum, shard *event.Work) {
	sum.Written += shard.Written
	sum.Read += shard.Read
	for _, f := range shard.Followers {
		i := slices.IndexFunc(sum.Followers, func(o event.FollowerWork) bool { return o.Node == f.Node })
		if i < 0 {
			sum.Followers = append(sum.Followers, f)
			continue
		}
		total := &sum.Followers[i]
		total.Bytes += f.Bytes
		permille := event.Time(1000 * f.Bytes / max(total.Bytes, 1))
		total.Delay += (f.Delay - total.Delay) * permille / 1000
		total.LeastDelay += (f.LeastDelay - total.LeastDelay) * permille / 1000
		total.RoundTrip = min(total.RoundTrip, f.RoundTrip)
	}
}

// takeReport returns the report that has not been sent yet, or nil. It drops one whose successor is overdue, because
// the controller dates a report by its arrival.
func (l *loadReporter) takeReport(now event.Time) *event.LoadReport {
	report := l.ready
	l.ready = nil
	if now-l.readyAt > 2*event.LoadInterval {
		return nil
	}
	return report
}
