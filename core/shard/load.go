package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// trafficWindow is the time over which the traffic of a replica is averaged.
const trafficWindow = 60 * event.Second

// trafficMeter keeps moving averages of a replica's traffic.
type trafficMeter struct {
	appended int64      // replication.Partition.AppendedBytes at the last update
	read     int64      // bytes since the last update
	at       event.Time // of the last update; 0 before the first
	window   event.Time // the time that rates covers, at most trafficWindow
	rates    event.Traffic
}

// update includes the bytes since the previous update in the rates. appended is a running total.
func (m *trafficMeter) update(now event.Time, appended int64) {
	elapsed := now - m.at
	switch {
	case m.at == 0: // the bytes so far belong to an unknown time
	case elapsed < event.Millisecond:
		return
	default:
		kept := max(0, min(m.window, trafficWindow-elapsed))
		average := func(rate, bytes int64) int64 {
			return (rate*int64(kept/event.Millisecond) + bytes*1000) / int64((kept+elapsed)/event.Millisecond)
		}
		m.rates.WriteRate = average(m.rates.WriteRate, appended-m.appended)
		m.rates.ReadRate = average(m.rates.ReadRate, m.read)
		m.window = min(kept+elapsed, trafficWindow)
	}
	m.appended = appended
	m.read = 0
	m.at = now
}

// loadMeter answers MeasureLoad. Each response continues with the partition after the last one of the previous.
type loadMeter struct {
	next         int
	at           event.Time // of the last measurement
	stalledSince event.Time // the store's StalledSince then
	hung         event.Time
	copied       uint64 // replication.Stats.CopiedBytes at the last measurement
	sizes        sizeMeter
}

// measureReplication returns what the shard has copied from leaders, and what its followers have copied from it.
func (l *loadMeter) measureReplication(s *Shard) event.Work {
	copied := s.replicas.Stats().CopiedBytes
	work := event.Work{Written: int64(copied - l.copied)}
	l.copied = copied
	work.Followers = s.replicas.TakeFollowerWork()
	return work
}

// measureHang returns for how long the same write has been overdue. A pause of the process does not count.
func (l *loadMeter) measureHang(s *Shard) event.Time {
	since := s.store.StalledSince()
	if since == l.stalledSince && since <= s.now-store.StalledFlush && !s.store.Full() {
		l.hung += min(s.now-l.at, 2*event.LoadInterval)
	} else {
		l.hung = 0
	}
	l.at, l.stalledSince = s.now, since
	return l.hung
}

func (l *loadMeter) measure(s *Shard, m *event.MeasureLoad, out *event.Buf) *event.ShardLoad {
	load := &event.ShardLoad{}
	if s.readySent {
		l.sizes.measure(s, m.Limit)
	}
	if s.readOnly || !s.readySent {
		return load
	}
	load.Flush = s.store.TakeFlushTime()
	load.Hung = l.measureHang(s)
	load.Diverged = s.replicas.Stats().Diverged > 0
	load.Full = s.store.Full()
	load.Work = l.measureReplication(s)
	load.SpareBytes = s.store.SpareBytes()
	load.PreallocatedBytes = max(s.store.PreallocatedBytes()-load.SpareBytes, 0)
	if m.FreeShare > 0 {
		load.SpaceDemand = s.store.SpaceDemand()
		s.store.SetFreeSpace(m.FreeShare)
	}
	s.store.SetLowSpace(m.LowSpace, out)
	all := s.store.Partitions()
	n := min(m.Limit, len(all))
	out.Touch(n)
	for range n {
		l.next = (l.next + 1) % len(all)
		p := s.partitions[all[l.next].TP()]
		if p == nil {
			continue
		}
		load.Work.Read += p.traffic.read
		if p.Replica().Role() == replica.Leader {
			load.Work.Written += p.AppendedBytes() - p.traffic.appended
		}
		p.traffic.update(s.now, p.AppendedBytes())
		if p.deleted && !p.isFuture() {
			load.Trash = append(load.Trash, event.PartitionLoad{
				TP: p.TP(), Bytes: p.localBytes(), DeletedMs: p.deletedMs,
			})
		}
		if p.Replica().Role() == replica.Follower { // The ISR check probes the disk only in a shard that leads.
			s.store.ProbeDisk(s.now, out)
		}
		if p.Replica().Role() == replica.Leader {
			load.Partitions = append(load.Partitions, event.PartitionLoad{
				TP: p.TP(), Bytes: p.localBytes(), Traffic: p.traffic.rates,
				Lagging: p.Replica().LaggingFollowers(s.now), Damaged: len(p.Stored().Damaged()) > 0,
				DeletedMs: p.deletedMs,
			})
		}
	}
	return load
}
