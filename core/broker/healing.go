package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/heal"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// loadReporter is every broker's part of self-healing. It collects the load of the shards for the next heartbeat, and
// measures the outages of the other brokers in case this one becomes the active controller.
type loadReporter struct {
	measured event.LoadReport  // from the shards, since the last DiskSpace
	awaited  int               // responses from the shards
	ready    *event.LoadReport // for the next heartbeat
	outages  heal.Outages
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
				&event.MeasureLoad{Limit: reportedPartitions / mm.shards})
		}
	}
	if mm.standalone() { // its shards measure their traffic only for DescribeLogDirs
		return
	}
	for _, d := range m.Dirs {
		disk := event.DiskLoad{Free: max(0, min(d.Free, d.Size)), Size: d.Size}
		for _, shard := range d.Shards {
			disk.Stores = append(disk.Stores, stores[shard])
		}
		if d.Size > 0 {
			report.Disks = append(report.Disks, disk)
		}
	}
	l.outages.Observe(mm.now, mm.image, mm.freshness.intervals < staleAfter)
	if _, leads := mm.log.Leads(); leads {
		mm.healer().Report(mm.now, mm.image.Broker(mm.node), report)
		mm.active.healingDue = true
	} else {
		l.ready = report
	}
}

func (l *loadReporter) onShardLoad(store event.UUID, m *event.ShardLoad) {
	l.awaited--
	l.measured.Flush = max(l.measured.Flush, m.Flush)
	l.measured.Partitions = append(l.measured.Partitions, m.Partitions...)
	l.measured.Diverged = l.measured.Diverged || m.Diverged
	if m.Hung > 0 {
		l.measured.Hung = append(l.measured.Hung, event.HungStore{Store: store, For: m.Hung})
	}
}

// takeReport returns the report that has not been sent yet, or nil.
func (l *loadReporter) takeReport() *event.LoadReport {
	report := l.ready
	l.ready = nil
	return report
}

// healer returns the active controller's Healer.
func (mm *metadataManager) healer() *heal.Healer {
	if mm.active.healer == nil {
		mm.active.healer = heal.New(mm.active.controller, mm.now)
	}
	return mm.active.healer
}

// heal runs a pass of the Healer on the committed image, if one is due. It returns records, or appends a voter change.
func (mm *metadataManager) heal(out *event.Buf) []metadata.Record {
	if !mm.active.healingDue {
		return nil
	}
	mm.active.healingDue = false
	return mm.healer().Run(heal.Input{
		Now: mm.now, WallMs: mm.wall, Image: mm.image, Settings: mm.settings.At(mm.image, mm.node),
		Outages: &mm.load.outages, Quorum: healedQuorum{mm, out},
		Isolated: slices.Concat(mm.active.links.Demoted, mm.active.links.Stuck),
		Links: controller.Links{
			Broken: mm.active.links.Broken, Demoted: slices.Concat(mm.recentlyDemoted(), mm.active.links.Stuck),
		},
	}, out)
}

// healedQuorum implements heal.Quorum during one step.
type healedQuorum struct {
	mm  *metadataManager
	out *event.Buf
}

func (q healedQuorum) Members() (members []heal.Member) {
	recent := max(q.mm.now-q.mm.times.fetch, 0)
	for _, r := range q.mm.log.Replicas() {
		members = append(members, heal.Member{
			ID: r.ID, IsVoter: r.IsVoter, CaughtUp: r.LastCaughtUp >= recent, LastFetch: r.LastFetch, End: r.End,
		})
	}
	return members
}

func (q healedQuorum) Rejoining() []event.NodeID { return q.mm.log.RejoiningVoters() }

func (q healedQuorum) Change(id event.VoterID, add bool) (refusal string) {
	var change event.Body = &event.RemoveVoter{Voter: id}
	if add {
		change = &event.AddVoter{Voter: event.Voter{VoterID: id}}
	}
	return q.mm.changeVoters(change, q.out).Reason
}
